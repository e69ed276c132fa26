#include "sgd/data/formats/cache_file.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cassert>
#include <chrono>
#include <cmath>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <expected>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>

#include "sgd/base/block_hash.hpp"
#include "sgd/base/memory_fault.hpp"
#include "sgd/base/mix64.hpp"
#include "sgd/base/parallel.hpp"
#include "sgd/data/io/input_file.hpp"

namespace hogwild::sgd {
namespace {

// ── Reading ──

std::unexpected<DataError> corrupt_cache_error(const std::string& path, const std::string& reason) {
  return file_error(path, reason + "; recreate the cache with data convert");
}

/// Works like std::ranges::all_of, but has no early exit, so that the compiler can vectorize it.
template <class T, class Predicate>
bool all_of_branchless(std::span<const T> values, Predicate predicate) {
  std::uint32_t fails = 0;
  for (const T value : values) fails |= predicate(value) ? 0U : 1U;
  return fails == 0;
}

bool all_below(std::span<const std::uint32_t> numbers, std::uint32_t limit) {
  return all_of_branchless(numbers, [limit](std::uint32_t number) { return number < limit; });
}

template <class T>
bool is_strictly_ascending(std::span<const T> values) {
  return std::ranges::adjacent_find(values, std::greater_equal()) == values.end();
}

bool is_valid_offset_array(std::span<const std::uint64_t> starts, std::uint64_t size) {
  return starts.front() == 0 && starts.back() == size && std::ranges::is_sorted(starts);
}

/// Returns the stored feature indices and values of checksum block `index`. Dense rows store no
/// indices.
std::pair<std::span<const std::uint32_t>, std::span<const float>> find_block_entries(
    const RowMatrix& rows, std::uint64_t index) {
  const auto [first, count] = rows.entry_range(index * kChecksumBlockRows, kChecksumBlockRows);
  const auto values = rows.all_values().subspan(first, count);
  if (rows.is_dense()) return {{}, values};
  return {rows.all_features().subspan(first, count), values};
}

/// Checks the header fields that the file size does not already constrain.
bool has_valid_counts(const CacheHeader& header) {
  const bool is_scale = header.scale > 0.0F && header.scale <= 1.0F &&
                        std::exp2(std::ilogb(header.scale)) == header.scale;
  return header.rows > 0 && header.index_count > 0 && header.index_count <= header.feature_count &&
         header.feature_count <= 0x7fffffffU && header.labels != 1 &&
         header.labels <= kMaxOutputs && header.is_multilabel <= (header.labels > 0 ? 1 : 0) &&
         header.dense_columns <= header.index_count &&
         (header.dense_columns == 0 || header.nonzeros <= header.rows * header.dense_columns) &&
         header.array_columns <= 0x7fffffffU && header.has_weights <= 1 && is_scale &&
         std::isfinite(header.median_norm) && std::isfinite(header.max_norm) &&
         std::isfinite(static_cast<float>(header.label_offset)) &&
         (header.labels == 0 || header.label_offset == 0.0);
}

Result<CacheHeader> read_header(const std::string& path, std::string_view file) {
  CacheHeader header;
  if (!looks_like_cache(file)) return file_error(path, "not a cache file (.hwd)");
  if (!file.starts_with(kCacheMagic)) {
    return corrupt_cache_error(path, "the cache was truncated or altered in transfer");
  }
  if (file.size() < sizeof header)
    return corrupt_cache_error(path, "the file ends within its header");
  std::memcpy(&header, file.data(), sizeof header);
  if (header.byte_order == std::byteswap(kCacheByteOrder)) {
    return corrupt_cache_error(path,
                               "the cache was written on a machine with a different byte order");
  }
  if (header.byte_order == kCacheByteOrder && header.version != kCacheVersion) {
    return file_error(
        path,
        fmt::format(
            "a cache of version {}; expected version {}; recreate the cache with data convert",
            header.version, kCacheVersion));
  }
  if (header.byte_order != kCacheByteOrder || header.header_hash != hash_header(header)) {
    return corrupt_cache_error(path, "the header is damaged");
  }
  const auto layout = CacheLayout::from_header(header);
  if (!layout || layout->file_bytes != header.file_bytes || !has_valid_counts(header)) {
    return corrupt_cache_error(path, "damaged: the counts in the header are inconsistent");
  }
  return header;
}

/// A mapped cache file whose header has been validated.
struct MappedCache {
  using enum CacheSection;

  MappedFile file;
  CacheHeader header;
  CacheLayout layout = *CacheLayout::from_header(header);

  template <class T>
  [[nodiscard]] std::span<const T> array(CacheSection section) const {
    return layout.array<T>(file->data(), section);
  }
  template <class T>
  [[nodiscard]] std::vector<T> copy(CacheSection section) const {
    return {array<T>(section).begin(), array<T>(section).end()};
  }
  [[nodiscard]] RowMatrix rows() const { return layout.view_rows(header, file->data(), file); }

  [[nodiscard]] bool has_valid_features() const {
    const auto features = array<std::uint32_t>(kFeatures);
    const auto names = array<char>(kNames);
    const auto is_square = [](double square) { return square >= 0.0 && std::isfinite(square); };
    return (names.empty() || names.back() == '\0') &&
           std::ranges::count(names, '\0') <= header.index_count &&
           all_below(features, header.feature_count) &&
           std::ranges::all_of(array<double>(kMeanSquares), is_square);
  }

  [[nodiscard]] bool has_valid_labels() const {
    const auto labels = array<float>(kLabels);
    const auto weights = array<float>(kWeights);
    const auto targets = array<float>(kTargets);
    const auto starts = array<std::uint64_t>(kLabelStarts);
    const auto positives = array<std::uint32_t>(kPositives);
    if (!all_finite(labels) || !is_strictly_ascending(labels) || !all_finite(weights)) return false;
    if (!weights.empty() && (std::ranges::min(weights) < 0 || std::ranges::max(weights) == 0))
      return false;
    if (labels.empty()) return positives.empty() && all_finite(targets);
    const auto is_sign = [](float sign) { return std::abs(sign) == 1.0F; };
    if (starts.empty()) return positives.empty() && all_of_branchless(targets, is_sign);
    if (!is_valid_offset_array(starts, positives.size()) || !all_below(positives, header.labels))
      return false;
    for (std::size_t row = 0; row < header.rows; ++row) {
      const auto outputs = positives.subspan(starts[row], starts[row + 1] - starts[row]);
      if (header.is_multilabel != 0 ? !is_strictly_ascending(outputs) : outputs.size() != 1)
        return false;
    }
    return true;
  }

  /// Returns the stored TrainingSet. REQUIRES: has_valid_features() and has_valid_labels().
  [[nodiscard]] TrainingSet training_set(std::shared_ptr<const RowVerifier> verifier) const {
    const LabelEncoding encoding{copy<float>(kLabels), header.is_multilabel != 0,
                                 header.label_offset};
    RowLabels labels =
        encoding.output_count() == 1
            ? RowLabels(copy<float>(kTargets))
            : RowLabels(encoding.output_count(), encoding.is_multilabel,
                        copy<std::uint64_t>(kLabelStarts), copy<std::uint32_t>(kPositives));
    labels.set_weights(array<float>(kWeights));
    return {.rows = {rows(), std::move(labels), header.index_count, std::move(verifier)},
            .feature_index = FeatureIndex::from_features(array<std::uint32_t>(kFeatures)),
            .labels = encoding,
            .scale = {header.scale, header.median_norm, header.max_norm},
            .mean_square = copy<double>(kMeanSquares),
            .fingerprint = header.fingerprint,
            .feature_count = header.feature_count,
            .array_columns = static_cast<std::uint32_t>(header.array_columns),
            .shared_source = {array<char>(kSource).data(), header.source_bytes},
            .names = {array<char>(kNames).data(), header.names_bytes}};
  }
};

/// The RowVerifier of a cache file.
class CacheVerifier final : public RowVerifier {
 public:
  /// Watches `input`, which `cache` maps. `version` is that of the file before it was validated.
  CacheVerifier(const MappedCache& cache, std::unique_ptr<const InputFile> input,
                std::uint64_t version, CorruptionHandler on_corruption)
      : RowVerifier(cache.copy<std::uint64_t>(CacheSection::kBlockHashes)),
        cache_(cache),
        input_(std::move(input)),
        on_corruption_(std::move(on_corruption)),
        version_(version) {}

  /// Checks a block's checksum, indices and values. REQUIRES: the row offsets are valid.
  [[nodiscard]] bool is_block_valid(std::uint64_t block) const {
    const auto [features, values] = find_block_entries(rows_, block);
    return hash_checksum_block(rows_, block) == hashes[block] &&
           all_below(features, cache_.header.index_count) && all_finite(values);
  }
  [[nodiscard]] DataError describe_damage(std::uint64_t block) const {
    const std::string reason = fmt::format("damaged in the {} rows after row {}",
                                           kChecksumBlockRows, block * kChecksumBlockRows);
    return corrupt_cache_error(input_->name(), reason).error();
  }

  void verify_block(std::uint64_t block) const override {
    guard([&] {
      if (is_block_valid(block)) return;
      fail(describe_damage(block));
    });
  }

  // A program that rewrites the file begins with the header, which takes no system call to compare.
  void guard(const std::function<void()>& read) const override {
    const auto signal = catch_memory_fault([&] {
      if (has_changed_ ||
          std::memcmp(cache_.file->data(), &cache_.header, sizeof cache_.header) != 0)
        fail_as_changed();
      read();
    });
    if (signal == SIGSEGV && input_->read_version() == version_) std::abort();  // A bug.
    if (signal) fail_as_changed();
  }

  // A new version may still have the same rows, as after `touch` or a rename.
  void verify_unchanged() const override {
    if (has_changed_) fail_as_changed();
    if (input_->read_version() == version_) return;
    const std::lock_guard lock(recheck_mutex_);
    const std::uint64_t version = input_->read_version();
    if (version == version_) return;
    // Writes within one tick of the kernel's clock share a version, so let that tick pass.
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
    guard([&] {
      const std::uint64_t starts_hash =
          cache_.header.section_hash[std::to_underlying(CacheSection::kStarts)];
      if (hash_bytes(std::as_bytes(rows_.starts()), 1) != starts_hash) fail_as_changed();
      for (std::size_t block = 0; block < hashes.size(); ++block) {
        if (is_verified[block] && !is_block_valid(block)) fail_as_changed();
      }
    });
    version_ = version;
  }

 private:
  [[noreturn]] void fail(const DataError& error) const {
    if (on_corruption_) on_corruption_(error);
    throw std::runtime_error(error.message());
  }
  [[noreturn]] void fail_as_changed() const {
    has_changed_ = true;
    fail({.file = input_->name(),
          .reason = "the file was truncated or overwritten while in use, or its disk failed"});
  }

  const MappedCache cache_;
  const RowMatrix rows_ = cache_.rows();
  const std::unique_ptr<const InputFile> input_;
  const CorruptionHandler on_corruption_;
  mutable std::mutex recheck_mutex_;
  mutable std::atomic<std::uint64_t> version_;  ///< The last version whose rows were intact.
  mutable std::atomic<bool> has_changed_ = false;
};

// ── Writing ──

template <class T>
std::span<const std::byte> as_byte_span(const T& array) {
  return std::as_bytes(std::span(array));
}

/// Returns the bytes of each section, in CacheSection order.
std::array<std::span<const std::byte>, kCacheSections> list_sections(
    const TrainingSet& set, std::string_view names, std::span<const std::uint64_t> block_hashes) {
  const RowMatrix& rows = set.rows.unverified();
  const RowLabels& labels = set.rows.labels();
  return {as_byte_span(rows.starts()),
          as_byte_span(rows.all_features().subspan(rows.dense_columns())),
          as_byte_span(rows.all_values()),
          as_byte_span(set.feature_index.features()),
          as_byte_span(set.mean_square),
          as_byte_span(set.labels.labels),
          as_byte_span(labels.targets()),
          as_byte_span(labels.starts()),
          as_byte_span(labels.all_positives()),
          as_byte_span(labels.weights()),
          as_byte_span(set.shared_source),
          as_byte_span(names),
          as_byte_span(block_hashes)};
}

CacheHeader make_header(const TrainingSet& set, std::uint32_t feature_count,
                        std::string_view names) {
  return {.fingerprint = set.fingerprint,
          .rows = set.rows.row_count(),
          .nonzeros = set.rows.nonzero_count(),
          .dense_columns = set.rows.unverified().dense_columns(),
          .positives = set.rows.labels().all_positives().size(),
          .source_bytes = set.shared_source.size(),
          .names_bytes = names.size(),
          .median_norm = set.scale.median_norm,
          .max_norm = set.scale.max_norm,
          .label_offset = set.labels.offset,
          .scale = set.scale.factor,
          .index_count = set.feature_index.size(),
          .feature_count = feature_count,
          .labels = static_cast<std::uint32_t>(set.labels.labels.size()),
          .is_multilabel = set.labels.is_multilabel ? 1U : 0U,
          .has_weights = set.rows.weights().empty() ? 0U : 1U,
          .array_columns = set.array_columns};
}

std::uint64_t count_checksum_blocks(std::uint64_t rows) {
  return (rows + kChecksumBlockRows - 1) / kChecksumBlockRows;
}

std::vector<std::uint64_t> hash_checksum_blocks(const TrainingRows& rows, unsigned threads) {
  if (rows.verifier() != nullptr) return rows.verifier()->hashes;
  std::vector<std::uint64_t> hashes(count_checksum_blocks(rows.row_count()));
  parallel_for(hashes.size(), threads,
               [&](std::size_t i) { hashes[i] = hash_checksum_block(rows.unverified(), i); });
  return hashes;
}

/// Copies the overlap of two byte ranges of a file: from `from`, which starts at `from_offset`, to
/// `out`, which starts at `offset`.
void copy_overlap(std::span<const std::byte> from, std::uint64_t from_offset, std::uint64_t offset,
                  std::span<std::byte> out) {
  const std::uint64_t begin = std::max(from_offset, offset);
  const std::uint64_t end = std::min(from_offset + from.size(), offset + out.size());
  if (begin >= end) return;
  std::memcpy(out.data() + (begin - offset), from.data() + (begin - from_offset), end - begin);
}

}  // namespace

std::optional<CacheLayout> CacheLayout::from_header(const CacheHeader& header) {
  // This bound keeps the sums and products below from overflowing.
  constexpr std::uint64_t kMaxCount = std::uint64_t{1} << 48U;
  if (std::max({header.rows, header.nonzeros, header.positives, header.source_bytes,
                header.names_bytes}) > kMaxCount ||
      header.dense_columns > kMaxCount / std::max<std::uint64_t>(header.rows, 1)) {
    return std::nullopt;
  }
  const bool is_dense = header.dense_columns != 0;
  const bool has_weights = header.has_weights != 0;
  const bool has_targets = header.is_multilabel == 0 && (header.labels == 2 || header.labels == 0);
  const std::array<std::uint64_t, kCacheSections> bytes = {
      is_dense ? 0 : 8 * (header.rows + 1),
      is_dense ? 0 : 4 * header.nonzeros,
      4 * (is_dense ? header.rows * header.dense_columns : header.nonzeros),
      4 * std::uint64_t{header.index_count},
      8 * std::uint64_t{header.index_count},
      4 * std::uint64_t{header.labels},
      has_targets ? 4 * header.rows : 0,
      has_targets ? 0 : 8 * (header.rows + 1),
      4 * header.positives,
      has_weights ? 4 * header.rows : 0,
      header.source_bytes,
      header.names_bytes,
      8 * count_checksum_blocks(header.rows)};
  CacheLayout layout;
  std::uint64_t at = kCachePage;
  for (std::size_t section = 0; section < kCacheSections; ++section) {
    layout.extents[section] = {.offset = at, .bytes = bytes[section]};
    at += padded_section_bytes(bytes[section]);
  }
  layout.file_bytes = at;
  return layout;
}

std::uint64_t hash_header(const CacheHeader& header) {
  return hash_chunk(std::as_bytes(std::span(&header, 1)).first(offsetof(CacheHeader, header_hash)));
}

RowMatrix CacheLayout::view_rows(const CacheHeader& header, const char* file,
                                 const std::shared_ptr<const void>& owner) const {
  auto values = Array<float>::view(array<float>(file, CacheSection::kValues), owner);
  if (header.dense_columns != 0) {
    return RowMatrix::dense(make_consecutive_features(header.dense_columns).span(),
                            std::move(values), header.nonzeros);
  }
  return {Array<std::uint64_t>::view(array<std::uint64_t>(file, CacheSection::kStarts), owner),
          Array<std::uint32_t>::view(array<std::uint32_t>(file, CacheSection::kIndices), owner),
          std::move(values)};
}

std::uint64_t hash_checksum_block(const RowMatrix& rows, std::uint64_t index) {
  const auto [features, values] = find_block_entries(rows, index);
  return mix64(hash_chunk(as_byte_span(features))) + hash_chunk(as_byte_span(values));
}

Result<TrainingSet> open_cache(const std::string& path, unsigned threads, LoadProgress* progress,
                               const CorruptionHandler& on_corruption, bool verifies_now) {
  LoadProgress ignored_progress;
  if (progress == nullptr) progress = &ignored_progress;
  auto input = std::make_unique<const InputFile>(path, progress);
  const std::uint64_t version = input->read_version();
  const auto file = input->map();
  if (!file) return std::unexpected(file.error());
  const auto header = read_header(path, **file);
  if (!header) return std::unexpected(header.error());
  if (const std::size_t size = (*file)->size(); size != header->file_bytes) {
    return corrupt_cache_error(path, fmt::format("has {} of {} bytes", size, header->file_bytes));
  }
  const MappedCache cache{*file, *header};
  for (std::size_t section = 0; section < kCacheSections; ++section) {
    if (has_block_hashes(section)) continue;
    const auto bytes = cache.array<std::byte>(CacheSection{section});
    progress->bytes += bytes.size();
    if (hash_bytes(bytes, threads) == header->section_hash[section]) continue;
    const auto [offset, size] = cache.layout.extents[section];
    return corrupt_cache_error(
        path, fmt::format("damaged between bytes {} and {}", offset + 1, offset + size));
  }
  const auto invalid_contents = file_error(
      path, "the checksums match, but the contents are invalid; hogwild did not write this file");
  const bool has_valid_offsets =
      header->dense_columns != 0 || is_valid_offset_array(cache.rows().starts(), header->nonzeros);
  if (!has_valid_offsets || !cache.has_valid_features() || !cache.has_valid_labels()) {
    return invalid_contents;
  }
  const auto verifier =
      std::make_shared<CacheVerifier>(cache, std::move(input), version, on_corruption);
  if (verifies_now || !on_corruption) {
    auto& is_valid = verifier->is_verified;
    parallel_for(is_valid.size(), threads,
                 [&](std::size_t i) { is_valid[i] = verifier->is_block_valid(i); });
    const auto bad = std::find(is_valid.begin(), is_valid.end(), false);
    if (bad != is_valid.end()) {
      return std::unexpected(
          verifier->describe_damage(static_cast<std::size_t>(bad - is_valid.begin())));
    }
    progress->bytes +=
        cache.layout[CacheSection::kIndices].bytes + cache.layout[CacheSection::kValues].bytes;
  }
  progress->rows += header->rows;
  TrainingSet set = cache.training_set(verifier);
  if (!set.feature_index.has_unique_features()) return invalid_contents;
  return set;
}

std::optional<std::uint64_t> read_cache_id(std::span<const std::byte> bytes) {
  const auto header = read_header({}, {reinterpret_cast<const char*>(bytes.data()), bytes.size()});
  return header ? std::optional(header->header_hash) : std::nullopt;
}

VirtualCacheFile::VirtualCacheFile(const TrainingSet& set, std::uint32_t feature_count,
                                   std::string_view names, unsigned threads)
    : block_hashes_(hash_checksum_blocks(set.rows, threads)),
      header_(make_header(set, feature_count, names)),
      layout_(CacheLayout::from_header(header_).value()),
      sections_(list_sections(set, names, block_hashes_)) {
  header_.file_bytes = layout_.file_bytes;
  for (std::size_t section = 0; section < kCacheSections; ++section) {
    assert(sections_[section].size() == layout_.extents[section].bytes);
    if (has_block_hashes(section)) continue;
    header_.section_hash[section] = hash_bytes(sections_[section], threads);
  }
  header_.header_hash = hash_header(header_);
}

void VirtualCacheFile::read(std::uint64_t offset, std::span<std::byte> out) const {
  assert(offset + out.size() <= layout_.file_bytes);
  std::fill(out.begin(), out.end(), std::byte{0});  // the padding between sections
  copy_overlap(std::as_bytes(std::span(&header_, 1)), 0, offset, out);
  for (std::size_t section = 0; section < kCacheSections; ++section) {
    copy_overlap(sections_[section], layout_.extents[section].offset, offset, out);
  }
}

WriteResult VirtualCacheFile::write(std::uint64_t first, std::uint64_t last,
                                    const ByteSink& sink) const {
  WriteResult written;
  for (std::string chunk; written && first < last; first += chunk.size()) {
    chunk.resize(std::min<std::uint64_t>(1U << 20U, last - first));
    read(first, std::as_writable_bytes(std::span(chunk)));
    written = sink(chunk);
  }
  return written;
}

WriteResult write_cache(const TrainingSet& set, unsigned threads, const ByteSink& sink) {
  const VirtualCacheFile virtual_file(set, set.feature_count, set.names, threads);
  return virtual_file.write(0, virtual_file.file_bytes(), sink);
}

void complete_cache(const TrainingSet& set, unsigned threads, int file) {
  const VirtualCacheFile virtual_file(set, set.feature_count, set.names, threads);
  std::uint64_t offset = 0;
  const auto write = [&](std::string_view chunk) {
    write_at(file, std::exchange(offset, offset + chunk.size()), as_byte_span(chunk));
    return WriteResult();
  };
  virtual_file.write(0, kCachePage, write).value();
  offset = virtual_file.layout()[CacheSection::kFeatures].offset;
  virtual_file.write(offset, virtual_file.file_bytes(), write).value();
}

}  // namespace hogwild::sgd
