#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/data/cache_layout.hpp"
#include "sgd/data/dataset.hpp"
#include "sgd/data/loading.hpp"
#include "sgd/data/row_room.hpp"
#include "sgd/data/training_rows.hpp"

namespace hogwild::sgd {

/// Maps and checks a cache (`.hwd`), and returns the set that it was made of, to the bit.
///
/// The rows are used where they are mapped. So training starts as soon as the hashes are checked,
/// N processes share one copy, and rows that exceed the memory are read again from the file. A file
/// that another process cuts short while it is mapped ends this process.
///
/// Every count, hash and index is checked before it is used: what passes is safe to train on,
/// whoever wrote it (cache_fuzz_test.cpp). A forged file may still name a feature twice in a row.
/// Errors, with the reason: not a cache, of another version or byte order, cut short, damaged.
/// Cost: one reading of the file, at about 10 GB/s per thread if it is in memory. With `on_damage`,
/// entries of rows are read and checked only when they are first used. `progress` may be null.
[[nodiscard]] Loaded<TrainingSet> open_cache(const std::string& path, unsigned threads,
                                             LoadProgress* progress = nullptr,
                                             const OnDamage& on_damage = {});

/// The rows of `set` in the order and the numbers of their source. Labels of a row ascend, and line
/// numbers are lost. Cost: a copy of all rows. If that exceeds the memory it is made on disk, with
/// one pass over `set` for each part that fits.
[[nodiscard]] Dataset dataset_of(const TrainingSet& set, unsigned threads,
                                 const RowRoom& room = {});
/// Labels, weights and where each row begins, in the order of `set`. No entry is read.
[[nodiscard]] Dataset dataset_without_entries(const TrainingSet& set);

/// True if a file that begins with `bytes` is a cache, perhaps a damaged one.
[[nodiscard]] inline bool looks_like_cache(std::string_view bytes) {
  return bytes.starts_with(kCacheMagic.substr(0, 4));
}

/// Takes the next bytes of a file; an error stops the writing.
using ByteSink = std::function<std::expected<void, std::string>(std::string_view)>;

/// Writes a training set as a cache. Errors: those of the sink.
[[nodiscard]] std::expected<void, std::string> write_cache(const TrainingSet& set, unsigned threads,
                                                           const ByteSink& sink);

/// Makes a whole cache of a file in which the rows of `set` have been laid out, see
/// TrainingBuilder::finish(). Throws std::system_error.
void complete_cache(const TrainingSet& set, unsigned threads, int file);

/// The bytes of a cache file that is not there: any piece of it is put together from the arrays in
/// memory. Equal sets give equal bytes, on every node.
///
/// Views its set, which outlives it. Threads: const, any.
class CacheImage {
 public:
  /// `feature_count` and `names` stand in for those of the set. Cost: a hash of all rows, about
  /// 0.1 ns per byte and thread, unless they are those of a cache.
  CacheImage(const TrainingSet& set, std::uint32_t feature_count, std::string_view names,
             unsigned threads);

  [[nodiscard]] std::uint64_t file_bytes() const { return layout_.file_bytes; }
  [[nodiscard]] const CacheLayout& layout() const { return layout_; }
  /// Equal for equal contents.
  [[nodiscard]] std::uint64_t id() const { return header_.header_hash; }
  /// The bytes from `offset` on. REQUIRES: offset + out.size() <= file_bytes().
  void read(std::uint64_t offset, std::span<std::byte> out) const;

 private:
  std::vector<std::uint64_t> row_hashes_;
  CacheHeader header_{};
  CacheLayout layout_;
  std::array<std::span<const std::byte>, kCacheSections> sections_;
};

/// CacheImage::id() of the cache that begins with `bytes`, or nothing if they are too few or
/// begin no cache.
[[nodiscard]] std::optional<std::uint64_t> cache_id(std::span<const std::byte> bytes);

}  // namespace hogwild::sgd
