#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/data/cache_layout.hpp"
#include "sgd/data/dataset.hpp"
#include "sgd/data/feature_order.hpp"
#include "sgd/data/input.hpp"
#include "sgd/data/labels.hpp"
#include "sgd/data/loading.hpp"
#include "sgd/data/training_rows.hpp"

namespace hogwild::sgd {

/// A data set in a file, laid out for training: our binary cache, `.hwd`.
///
/// The file is mapped and its rows are used where they lie: training starts as soon as the hashes
/// have been checked, N processes share one copy, and what is larger than the memory is read again
/// from the file. A file that another process cuts short while it is mapped ends this process.
/// Owns the mapping, which what it gives shares. Threads: const, any.
class Cache {
 public:
  /// Maps and checks a file. Every count is checked before it is used, each hash, and every number
  /// that is an index: what passes is safe to train on, whoever wrote it. (That it is a data set is
  /// for the hashes to say: a forged one may name a feature twice in a row.)
  /// `progress` may be null.
  /// Errors, with the reason: not a cache, of another version or byte order, cut short, damaged.
  /// Cost: one reading of the file, at about 10 GB/s a thread where it is in memory. With
  /// `on_damage`, entries of rows are read and checked only when they are first used; it is told
  /// why they cannot be, and must not return.
  [[nodiscard]] static std::expected<Cache, DataError> open(const std::string& path,
                                                            unsigned threads,
                                                            LoadProgress* progress = nullptr,
                                                            const OnDamage& on_damage = {});

  /// The set as it was when the cache was made, alike to the bit; rows in the mapping.
  [[nodiscard]] TrainingSet training_set() const;
  /// The rows in the order and the numbers of the source: labels of a row ascend, line numbers are
  /// lost. Cost: a copy of all rows.
  [[nodiscard]] Dataset dataset(unsigned threads) const;
  /// Labels and weights, and where each row begins, in the order of the cache. Nothing of the rows'
  /// entries is read.
  [[nodiscard]] Dataset dataset_without_entries() const;
  /// Of memory that dataset() takes for rows.
  [[nodiscard]] std::uint64_t dataset_bytes() const {
    return 8 * (header_.rows + header_.nonzeros + 1);
  }

 private:
  Cache(std::string path, MappedFile file) : path_(std::move(path)), file_(std::move(file)) {}

  // Each check stands on those before it.
  [[nodiscard]] Checked read_header();
  [[nodiscard]] bool are_counts_possible() const;
  [[nodiscard]] Checked check_sections(unsigned threads, LoadProgress& progress) const;
  [[nodiscard]] bool are_features_sound() const;
  [[nodiscard]] bool are_labels_sound() const;

  /// A section as an array.
  template <class T>
  [[nodiscard]] std::span<const T> array(CacheSection section) const;
  [[nodiscard]] SparseRows rows() const;
  /// A data set without rows.
  [[nodiscard]] Dataset dataset_of(const TrainingSet& set, const RowLabels& labels) const;

  std::string path_;
  MappedFile file_;
  CacheHeader header_{};
  CacheLayout layout_;
  std::shared_ptr<const RowCheck> check_;
};

/// True where a file that begins with `bytes` is a cache, perhaps a damaged one.
[[nodiscard]] inline bool looks_like_cache(std::string_view bytes) {
  return bytes.starts_with(kCacheMagic.substr(0, 4));
}

/// True where `path` names a cache, by its first bytes or by the ending `.hwd`.
[[nodiscard]] bool is_cache_file(const std::string& path);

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
  /// 0.1 ns a byte and thread, unless they are those of a cache.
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

/// CacheImage::id() of the cache that begins with `bytes`, or nothing where they are too few or
/// begin no cache.
[[nodiscard]] std::optional<std::uint64_t> cache_id(std::span<const std::byte> bytes);

}  // namespace hogwild::sgd
