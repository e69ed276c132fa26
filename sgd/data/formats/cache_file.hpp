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

#include "sgd/base/error.hpp"
#include "sgd/data/dataset/spill.hpp"
#include "sgd/data/io/file_type.hpp"
#include "sgd/data/training/training_rows.hpp"

namespace hogwild::sgd {

/// The sections of a cache file (`.hwd`), in file order. A cache is a TrainingSet stored on disk.
///
/// Arrays are stored in their in-memory representation (little-endian, IEEE 754), so that training
/// can run directly on the mapped file:
///
///   header    CacheHeader, padded with zeros
///   sections  each starts at a multiple of 4,096 and is followed by at least 64 zero bytes
///
/// The offset and size of each section follow from the counts in the header. Sections are
/// checksummed with hash_bytes(), except kIndices and kValues, which have one checksum per block of
/// rows so that they can be verified lazily. Any change to this layout, the training order, the
/// feature numbering or a hash function requires a new kCacheVersion.
enum class CacheSection : std::size_t {
  kStarts,       ///< u64[rows + 1]: row offsets into kIndices and kValues; empty if dense
  kIndices,      ///< u32[nonzeros]: feature indices, per row in source order; empty if dense
  kValues,       ///< f32[nonzeros], or f32[rows × dense_columns]: scaled values
  kFeatures,     ///< u32[index_count]: the source feature of each index
  kMeanSquares,  ///< f64[index_count]: TrainingSet::mean_square
  kLabels,       ///< f32[labels]: the label value of each class
  kTargets,      ///< f32[rows] for binary and regression, else empty
  kLabelStarts,  ///< u64[rows + 1] for multiclass and multilabel, else empty
  kPositives,    ///< u32[positives]: the positive outputs of each row
  kWeights,      ///< f32[rows] if the rows have sample weights, else empty
  kSource,       ///< bytes: TrainingSet::shared_source
  kNames,        ///< bytes: TrainingSet::names
  kBlockHashes,  ///< u64 per checksum block: hash_checksum_block()
  kCount
};

/// The number of sections in a cache file.
inline constexpr std::size_t kCacheSections = static_cast<std::size_t>(CacheSection::kCount);
/// A marker that reveals a cache written on a machine with a different byte order.
inline constexpr std::uint32_t kCacheByteOrder = 0x01020304U;
/// The version of the cache format. A file with any other version is rejected.
inline constexpr std::uint32_t kCacheVersion = 11;
/// The header at the start of a cache file. Its counts determine the CacheLayout.
struct CacheHeader {
  std::array<char, 8> magic{'\x89', 'H', 'W', 'D', '\r', '\n', '\x1a', '\n'};
  std::uint32_t byte_order = kCacheByteOrder;
  std::uint32_t version = kCacheVersion;
  std::uint64_t file_bytes{};
  std::uint64_t fingerprint{};  ///< the content hash of the source rows
  std::uint64_t rows{};
  std::uint64_t nonzeros{};
  std::uint64_t dense_columns{};  ///< the number of values in each dense row; 0 if sparse
  std::uint64_t positives{};      ///< the number of elements in the kPositives section
  std::uint64_t source_bytes{};   ///< the size of the kSource section
  std::uint64_t names_bytes{};    ///< the size of the kNames section
  double median_norm{};           ///< the median row norm before scaling, or 0
  double max_norm{};              ///< the largest row norm before scaling
  double label_offset{};          ///< LabelEncoding::offset
  float scale{};                  ///< the power of two by which all values were multiplied
  std::uint32_t index_count{};    ///< the number of feature indices
  std::uint32_t feature_count{};  ///< the largest 1-based feature id
  std::uint32_t labels{};         ///< the number of classes; 0 for regression
  std::uint32_t is_multilabel{};
  std::uint32_t has_weights{};
  std::uint64_t array_columns{};  ///< the width of the source if it was an array, or 0
  std::array<std::uint64_t, kCacheSections> section_hash{};
  std::uint64_t header_hash{};  ///< checksum of all preceding fields
};
static_assert(std::is_trivially_copyable_v<CacheHeader>);
static_assert(sizeof(CacheHeader) == 136 + 8 * kCacheSections + 8);

/// Returns true if the CacheSection with this number is checksummed per block of rows. Its entry in
/// CacheHeader::section_hash is then 0.
[[nodiscard]] constexpr bool has_block_hashes(std::size_t section) {
  return section == static_cast<std::size_t>(CacheSection::kIndices) ||
         section == static_cast<std::size_t>(CacheSection::kValues);
}

/// The byte range of one section within a cache file.
struct SectionExtent {
  std::uint64_t offset = 0;
  std::uint64_t bytes = 0;
};

/// The byte ranges of all sections of a cache file, and the size of the file.
struct CacheLayout {
  std::array<SectionExtent, kCacheSections> extents{};
  std::uint64_t file_bytes = 0;

  /// Computes the layout from the counts in `header`. Returns nullopt if a count exceeds 2^48.
  [[nodiscard]] static std::optional<CacheLayout> from_header(const CacheHeader& header);
  [[nodiscard]] const SectionExtent& operator[](CacheSection section) const {
    return extents[static_cast<std::size_t>(section)];
  }
  /// Returns `section` as an array of T, given the address `file` at which the cache is mapped.
  template <class T>
  [[nodiscard]] std::span<const T> array(const char* file, CacheSection section) const {
    // The section was written from an array of T and is page-aligned, so the cast is safe.
    const auto [offset, bytes] = (*this)[section];
    return {reinterpret_cast<const T*>(file + offset), bytes / sizeof(T)};
  }
  /// Returns a view of the rows in the cache with `header` that is mapped at `file`. The view keeps
  /// `owner` alive.
  [[nodiscard]] RowMatrix view_rows(const CacheHeader& header, const char* file,
                                    const std::shared_ptr<const void>& owner) const;
};

/// Returns the checksum of all fields of `header` that precede CacheHeader::header_hash.
[[nodiscard]] std::uint64_t hash_header(const CacheHeader& header);

/// Returns the checksum of the entries in block `index` of `rows` (kChecksumBlockRows rows each).
[[nodiscard]] std::uint64_t hash_checksum_block(const RowMatrix& rows, std::uint64_t index);

/// Maps and validates a cache file (`.hwd`), and returns the exact TrainingSet that was stored.
///
/// The rows are not copied: processes share one copy in the page cache, and rows that do not fit in
/// memory are paged in again. Another process may change the file; see TrainingRows::guard().
///
/// Every count, checksum and index is validated before use, so even a forged file is memory-safe to
/// train on, although it may repeat a feature within a row. By default, the whole file is verified
/// now. If `on_corruption` is set, later failures are reported to that handler, and entries are
/// verified on first access, unless `verifies_now` is true. `progress` may be null.
/// Errors: not a cache; wrong version or byte order; truncated; corrupt.
[[nodiscard]] Result<TrainingSet> open_cache(const std::string& path, unsigned threads,
                                             LoadProgress* progress = nullptr,
                                             const CorruptionHandler& on_corruption = {},
                                             bool verifies_now = false);

/// Serializes `set` in the cache format (`.hwd`) to `sink`. Fails only if the sink does.
[[nodiscard]] WriteResult write_cache(const TrainingSet& set, unsigned threads,
                                      const ByteSink& sink);

/// Turns `file`, in which TrainingSetBuilder::finish() built the rows of `set`, into a valid cache
/// by writing the header and the remaining sections. Throws std::system_error on I/O errors.
void complete_cache(const TrainingSet& set, unsigned threads, int file);

/// Presents an in-memory TrainingSet as the bytes of a cache file, without writing that file.
///
/// Any byte range is assembled on demand, for example to send the rows to a peer. Equal sets give
/// equal bytes on every node. The set must outlive this object.
/// Thread safety: const members may be called from any thread.
class VirtualCacheFile {
 public:
  /// Creates a view of `set` in which `feature_count` and `names` replace the set's own. `names`
  /// must outlive this object. Hashes all rows, unless they come from a cache with stored
  /// checksums.
  VirtualCacheFile(const TrainingSet& set, std::uint32_t feature_count, std::string_view names,
                   unsigned threads);

  [[nodiscard]] std::uint64_t file_bytes() const { return layout_.file_bytes; }
  [[nodiscard]] const CacheLayout& layout() const { return layout_; }
  /// Returns a hash that identifies the contents: equal files have equal ids.
  [[nodiscard]] std::uint64_t id() const { return header_.header_hash; }
  /// Fills `out` with the bytes from `offset` on. REQUIRES: offset + out.size() <= file_bytes().
  void read(std::uint64_t offset, std::span<std::byte> out) const;
  /// Passes the byte range [first, last) to `sink`, in chunks of up to 1 MiB.
  [[nodiscard]] WriteResult write(std::uint64_t first, std::uint64_t last,
                                  const ByteSink& sink) const;

 private:
  std::vector<std::uint64_t> block_hashes_;
  CacheHeader header_{};
  CacheLayout layout_;
  std::array<std::span<const std::byte>, kCacheSections> sections_;
};

/// Returns the content id (see VirtualCacheFile::id()) of the cache file that starts with `bytes`.
/// Returns nullopt if `bytes` does not contain a complete, valid header.
[[nodiscard]] std::optional<std::uint64_t> read_cache_id(std::span<const std::byte> bytes);

}  // namespace hogwild::sgd
