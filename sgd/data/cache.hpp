#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "sgd/data/loading.hpp"
#include "sgd/data/training_rows.hpp"

namespace hogwild::sgd {

/// A cache file (`.hwd`) is a header and some arrays. Numbers lie there as they lie in memory, so
/// that rows are trained on where they are mapped: little-endian, IEEE 754.
///
///   header   CacheHeader, then zeros
///   section  at the next multiple of 4,096, each followed by 64 zero bytes at least
///
/// Where a section lies and how long it is follows from the counts in the header. Hashes are those
/// of hash_bytes(), but those of ranks and values are by stretches of rows, so that each stretch
/// can be checked when it is first read. A change of anything here, of the training order, of the
/// numbering of features or of a hash is a new version.
enum class CacheSection : std::size_t {
  kStarts,       ///< u64, rows + 1: where each row begins in the next two
  kIndices,        ///< u32, nonzeros: in a row by ascending feature
  kValues,       ///< f32, nonzeros: scaled
  kFeatures,     ///< u32, ranks: the feature of each rank
  kMeanSquares,  ///< f64, ranks
  kLabels,       ///< f32, labels: what the file calls the classes
  kTargets,        ///< f32, rows if there are two classes, or numbers; else none
  kLabelStarts,  ///< u64, rows + 1 if there are more, else none
  kPositives,    ///< u32, positives: columns
  kWeights,      ///< f32, rows if they do not all count alike, else none
  kSource,       ///< bytes: how to make the data again, `synth:…`, or nothing
  kNames,        ///< bytes: TrainingSet::names
  kBlockHashes,    ///< u64, one per stretch: stretch_hash()
  kCount
};

inline constexpr std::size_t kCacheSections = static_cast<std::size_t>(CacheSection::kCount);
/// As PNG's: a transfer that changes line ends, or cuts the eighth bit, spoils it.
inline constexpr std::string_view kCacheMagic = "\x89HWD\r\n\x1a\n";
inline constexpr std::uint32_t kCacheByteOrder = 0x01020304U;
inline constexpr std::uint32_t kCacheVersion = 7;
inline constexpr std::size_t kCachePage = 4096;
inline constexpr std::size_t kCachePadding = 64;

/// What stands at the beginning of a cache file.
struct CacheHeader {
  std::array<char, 8> magic{'\x89', 'H', 'W', 'D', '\r', '\n', '\x1a', '\n'};
  std::uint32_t byte_order = kCacheByteOrder;
  std::uint32_t version = kCacheVersion;
  std::uint64_t file_bytes{};
  std::uint64_t fingerprint{};
  std::uint64_t rows{};
  std::uint64_t nonzeros{};
  std::uint64_t positives{};
  std::uint64_t source_bytes{};
  std::uint64_t names_bytes{};
  double median_norm{};
  double max_norm{};
  float scale{};
  std::uint32_t index_count{};
  std::uint32_t feature_count{};  ///< the largest id
  std::uint32_t labels{};         ///< 0: they are numbers
  std::uint32_t is_multilabel{};
  std::uint32_t has_weights{};
  std::array<std::uint64_t, kCacheSections> section_hash{};
  std::uint64_t header_hash{};  ///< of all before it
};
static_assert(std::is_trivially_copyable_v<CacheHeader>);
static_assert(sizeof(CacheHeader) == 112 + 8 * kCacheSections + 8);

/// Whether a section is checked by kRowHashes; its own hash is then 0.
[[nodiscard]] constexpr bool has_block_hashes(std::size_t section) {
  return section == static_cast<std::size_t>(CacheSection::kIndices) ||
         section == static_cast<std::size_t>(CacheSection::kValues);
}

/// Where a section lies.
struct SectionExtent {
  std::uint64_t offset = 0;
  std::uint64_t bytes = 0;
};

/// The places of all sections, and the size of the file.
struct CacheLayout {
  std::array<SectionExtent, kCacheSections> extents{};
  std::uint64_t file_bytes = 0;

  /// None if the counts are more than any file can hold.
  [[nodiscard]] static std::optional<CacheLayout> from_header(const CacheHeader& header);
  [[nodiscard]] const SectionExtent& operator[](CacheSection section) const {
    return extents[static_cast<std::size_t>(section)];
  }
  /// A section of the file that is mapped at `file`.
  template <class T>
  [[nodiscard]] std::span<const T> array(const char* file, CacheSection section) const {
    // Written from an array of T, at a multiple of a page: the objects are there.
    const auto [offset, bytes] = (*this)[section];
    return {reinterpret_cast<const T*>(file + offset), bytes / sizeof(T)};
  }
  /// The rows of that file. They keep `owner` alive.
  [[nodiscard]] CsrMatrix view_rows(const char* file,
                                   const std::shared_ptr<const void>& owner) const;
};

/// The hash that belongs into `header`.
[[nodiscard]] std::uint64_t hash_header(const CacheHeader& header);

/// The hash of the entries of stretch `index`: kStretchRows rows.
[[nodiscard]] std::uint64_t hash_checksum_block(const CsrMatrix& rows, std::uint64_t index);

/// Maps and checks a cache (`.hwd`), and returns the set that it was made of, to the bit.
///
/// The rows are used where they are mapped. So training starts as soon as the hashes are checked,
/// N processes share one copy, and rows that exceed the memory are read again from the file. A file
/// that another process cuts short while it is mapped ends this process.
///
/// Every count, hash and index is checked before it is used: what passes is safe to train on,
/// whoever wrote it (fuzz_test.cpp). A forged file may still name a feature twice in a row.
/// Errors, with the reason: not a cache, of another version or byte order, cut short, damaged.
/// Cost: one reading of the file. With `on_damage`,
/// entries of rows are read and checked only when they are first used. `progress` may be null.
[[nodiscard]] Result<TrainingSet> open_cache(const std::string& path, unsigned threads,
                                             LoadProgress* progress = nullptr,
                                             const CorruptionHandler& on_corruption = {});

/// True if a file that begins with `bytes` is a cache, perhaps a damaged one.
[[nodiscard]] inline bool looks_like_cache(std::string_view bytes) {
  return bytes.starts_with(kCacheMagic.substr(0, 4));
}

/// Writes a training set as a cache. Errors: those of the sink.
[[nodiscard]] WriteResult write_cache(const TrainingSet& set, unsigned threads, const ByteSink& sink);

/// Makes a whole cache of a file in which the rows of `set` have been laid out, see
/// TrainingBuilder::finish(). Throws std::system_error.
void complete_cache(const TrainingSet& set, unsigned threads, int file);

/// The bytes of a cache file that is not there: any piece of it is put together from the arrays in
/// memory. Equal sets give equal bytes, on every node.
///
/// Views its set, which outlives it. Threads: const, any.
class VirtualCacheFile {
 public:
  /// `feature_count` and `names` stand in for those of the set. Cost: a hash of all rows,
  /// unless they are those of a cache.
  VirtualCacheFile(const TrainingSet& set, std::uint32_t feature_count, std::string_view names,
             unsigned threads);

  [[nodiscard]] std::uint64_t file_bytes() const { return layout_.file_bytes; }
  [[nodiscard]] const CacheLayout& layout() const { return layout_; }
  /// Equal for equal contents.
  [[nodiscard]] std::uint64_t id() const { return header_.header_hash; }
  /// The bytes from `offset` on. REQUIRES: offset + out.size() <= file_bytes().
  void read(std::uint64_t offset, std::span<std::byte> out) const;
  /// Writes the bytes [first, last) in pieces.
  [[nodiscard]] WriteResult write(std::uint64_t first, std::uint64_t last, const ByteSink& sink) const;

 private:
  std::vector<std::uint64_t> block_hashes_;
  CacheHeader header_{};
  CacheLayout layout_;
  std::array<std::span<const std::byte>, kCacheSections> sections_;
};

/// CacheImage::id() of the cache that begins with `bytes`, or nothing if they are too few or
/// begin no cache.
[[nodiscard]] std::optional<std::uint64_t> read_cache_id(std::span<const std::byte> bytes);

}  // namespace hogwild::sgd
