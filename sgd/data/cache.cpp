#include "sgd/data/cache.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cassert>
#include <cmath>
#include <cstdlib>
#include <cstring>
#include <expected>
#include <functional>
#include <memory>
#include <utility>

#include "sgd/data/block_hash.hpp"
#include "sgd/data/input.hpp"
#include "sgd/data/parallel.hpp"

namespace hogwild::sgd {
namespace {

// ── Reading ──

std::unexpected<DataError> damaged(const std::string& path, const std::string& how) {
  return bad_file(path, how + "; expected a whole cache: make it again with data convert");
}

/// As std::ranges::all_of, but without an early end, so that the compiler makes vector code of it.
template <class T, class Holds>
bool holds_for_all(std::span<const T> values, Holds holds) {
  std::uint32_t fails = 0;
  for (const T value : values) fails |= holds(value) ? 0U : 1U;
  return fails == 0;
}

bool all_below(std::span<const std::uint32_t> numbers, std::uint32_t limit) {
  return holds_for_all(numbers, [limit](std::uint32_t number) { return number < limit; });
}

bool all_finite(std::span<const float> values) {
  constexpr std::uint32_t kExponent = 0x7f800000U;
  return holds_for_all(values, [](float value) {
    return (std::bit_cast<std::uint32_t>(value) & kExponent) != kExponent;
  });
}

template <class T>
bool ascend_strictly(std::span<const T> values) {
  return std::ranges::adjacent_find(values, std::greater_equal()) == values.end();
}

bool are_starts(std::span<const std::uint64_t> starts, std::uint64_t size) {
  return starts.front() == 0 && starts.back() == size && std::ranges::is_sorted(starts);
}

/// Numbers that the layout does not already bind to the size of the file.
bool are_counts_possible(const CacheHeader& header) {
  const bool is_scale = header.scale > 0.0F && header.scale <= 1.0F &&
                        std::exp2(std::ilogb(header.scale)) == header.scale;
  return header.rows > 0 && header.ranks > 0 && header.ranks <= header.feature_count &&
         header.feature_count <= 0x7fffffffU && header.labels != 1 &&
         header.labels <= kMostColumns && header.is_multilabel <= (header.labels > 0 ? 1 : 0) &&
         header.has_weights <= 1 && is_scale && std::isfinite(header.median_norm) &&
         std::isfinite(header.largest_norm);
}

Loaded<CacheHeader> read_header(const std::string& path, std::string_view file) {
  CacheHeader header;
  if (!looks_like_cache(file)) return bad_file(path, "no cache (.hwd)");
  if (!file.starts_with(kCacheMagic)) {
    return damaged(path, "a cache that was changed on its way, or cut short");
  }
  if (file.size() < sizeof header) return damaged(path, "ends within its header");
  std::memcpy(&header, file.data(), sizeof header);
  if (header.byte_order == std::byteswap(kCacheByteOrder)) {
    return damaged(path, "a cache of a machine of the other byte order");
  }
  if (header.byte_order == kCacheByteOrder && header.version != kCacheVersion) {
    return bad_file(
        path,
        fmt::format("a cache of version {}; expected version {}: make it again with data convert",
                    header.version, kCacheVersion));
  }
  if (header.byte_order != kCacheByteOrder || header.header_hash != header_hash_of(header)) {
    return damaged(path, "damaged in its header");
  }
  const auto layout = CacheLayout::of(header);
  if (!layout || layout->file_bytes != header.file_bytes || !are_counts_possible(header)) {
    return damaged(path, "damaged: its counts do not fit together");
  }
  return header;
}

/// A mapped cache whose header is sound.
struct MappedCache {
  using enum CacheSection;

  MappedFile file;
  CacheHeader header;
  CacheLayout layout = *CacheLayout::of(header);

  template <class T>
  [[nodiscard]] std::span<const T> array(CacheSection section) const {
    return layout.array<T>(file->data(), section);
  }
  template <class T>
  [[nodiscard]] std::vector<T> copy(CacheSection section) const {
    return {array<T>(section).begin(), array<T>(section).end()};
  }
  [[nodiscard]] SparseRows rows() const { return layout.rows_in(file->data(), file); }

  [[nodiscard]] bool are_features_sound() const {
    const auto features = array<std::uint32_t>(kFeatures);
    const auto names = array<char>(kNames);
    const auto is_square = [](double square) { return square >= 0.0 && std::isfinite(square); };
    return (names.empty() || names.back() == '\0') &&
           std::ranges::count(names, '\0') <= header.ranks &&
           all_below(features, header.feature_count) &&
           std::ranges::all_of(array<double>(kMeanSquares), is_square);
  }

  [[nodiscard]] bool are_labels_sound() const {
    const auto labels = array<float>(kLabels);
    const auto weights = array<float>(kWeights);
    const auto signs = array<float>(kSigns);
    const auto starts = array<std::uint64_t>(kLabelStarts);
    const auto positives = array<std::uint32_t>(kPositives);
    if (!all_finite(labels) || !ascend_strictly(labels) || !all_finite(weights)) return false;
    if (!weights.empty() && (std::ranges::min(weights) < 0 || std::ranges::max(weights) == 0))
      return false;
    if (labels.empty()) return positives.empty() && all_finite(signs);
    const auto is_sign = [](float sign) { return std::abs(sign) == 1.0F; };
    if (starts.empty()) return positives.empty() && holds_for_all(signs, is_sign);
    if (!are_starts(starts, positives.size()) || !all_below(positives, header.labels)) return false;
    for (std::size_t row = 0; row < header.rows; ++row) {
      const auto columns = positives.subspan(starts[row], starts[row + 1] - starts[row]);
      if (header.is_multilabel != 0 ? !ascend_strictly(columns) : columns.size() != 1) return false;
    }
    return true;
  }

  /// REQUIRES: the starts of the rows are sound.
  [[nodiscard]] bool is_stretch_sound(std::uint64_t index) const {
    const SparseRows all = rows();
    const auto [first, count] = all.entries_of(index * kStretchRows, kStretchRows);
    return stretch_hash(all, index) == array<std::uint64_t>(kRowHashes)[index] &&
           all_below(all.feature().subspan(first, count), header.ranks) &&
           all_finite(all.value().subspan(first, count));
  }

  /// REQUIRES: features and labels are sound.
  [[nodiscard]] TrainingSet training_set(std::shared_ptr<const RowCheck> check) const {
    const LabelEncoding encoding{copy<float>(kLabels), header.is_multilabel != 0};
    RowLabels labels =
        encoding.column_count() == 1
            ? RowLabels(copy<float>(kSigns))
            : RowLabels(encoding.column_count(), encoding.is_multilabel,
                        copy<std::uint64_t>(kLabelStarts), copy<std::uint32_t>(kPositives));
    labels.weigh(array<float>(kWeights));
    return {.rows = {rows(), std::move(labels), header.ranks, std::move(check)},
            .order = FeatureOrder::of_features(array<std::uint32_t>(kFeatures)),
            .labels = encoding,
            .scale = {header.scale, header.median_norm, header.largest_norm},
            .mean_square = copy<double>(kMeanSquares),
            .fingerprint = header.fingerprint,
            .feature_count = header.feature_count,
            .shared_source = {array<char>(kSource).data(), header.source_bytes},
            .names = {array<char>(kNames).data(), header.names_bytes}};
  }
};

// ── Writing ──

template <class T>
std::span<const std::byte> bytes_of(const T& array) {
  return std::as_bytes(std::span(array));
}

/// The arrays in the order of CacheSection.
std::array<std::span<const std::byte>, kCacheSections> sections_of(
    const TrainingSet& set, std::string_view names, std::span<const std::uint64_t> row_hashes) {
  const SparseRows& rows = set.rows.unchecked();
  const RowLabels& labels = set.rows.labels();
  return {bytes_of(rows.starts()),     bytes_of(rows.feature()),
          bytes_of(rows.value()),      bytes_of(set.order.features()),
          bytes_of(set.mean_square),   bytes_of(set.labels.labels),
          bytes_of(labels.signs()),    bytes_of(labels.starts()),
          bytes_of(labels.positive()), bytes_of(labels.weights()),
          bytes_of(set.shared_source), bytes_of(names),
          bytes_of(row_hashes)};
}

CacheHeader header_of(const TrainingSet& set, std::uint32_t feature_count, std::string_view names) {
  return {.fingerprint = set.fingerprint,
          .rows = set.rows.row_count(),
          .nonzeros = set.rows.nonzero_count(),
          .positives = set.rows.labels().positive().size(),
          .source_bytes = set.shared_source.size(),
          .names_bytes = names.size(),
          .median_norm = set.scale.median_norm,
          .largest_norm = set.scale.largest_norm,
          .scale = set.scale.factor,
          .ranks = set.order.size(),
          .feature_count = feature_count,
          .labels = static_cast<std::uint32_t>(set.labels.labels.size()),
          .is_multilabel = set.labels.is_multilabel ? 1U : 0U,
          .has_weights = set.rows.weights().empty() ? 0U : 1U};
}

std::uint64_t stretch_count(std::uint64_t rows) { return (rows + kStretchRows - 1) / kStretchRows; }

std::vector<std::uint64_t> stretch_hashes(const TrainingRows& rows, unsigned threads) {
  if (rows.row_check() != nullptr) return rows.row_check()->hashes;
  std::vector<std::uint64_t> hashes(stretch_count(rows.row_count()));
  for_each_part(hashes.size(), threads,
                [&](std::size_t i) { hashes[i] = stretch_hash(rows.unchecked(), i); });
  return hashes;
}

/// Copies the part of `from`, which lies at `place` of a file, that falls into `out`, which begins
/// at `offset` of it.
void copy_overlap(std::span<const std::byte> from, std::uint64_t place, std::uint64_t offset,
                  std::span<std::byte> out) {
  const std::uint64_t begin = std::max(place, offset);
  const std::uint64_t end = std::min(place + from.size(), offset + out.size());
  if (begin >= end) return;
  std::memcpy(out.data() + (begin - offset), from.data() + (begin - place), end - begin);
}

}  // namespace

std::optional<CacheLayout> CacheLayout::of(const CacheHeader& header) {
  // With this no sum or product below leaves 64 bits.
  constexpr std::uint64_t kMostCount = std::uint64_t{1} << 48U;
  if (std::max({header.rows, header.nonzeros, header.positives, header.source_bytes,
                header.names_bytes}) > kMostCount) {
    return std::nullopt;
  }
  const bool has_weights = header.has_weights != 0;
  const bool has_signs = header.is_multilabel == 0 && (header.labels == 2 || header.labels == 0);
  const std::array<std::uint64_t, kCacheSections> bytes = {8 * (header.rows + 1),
                                                           4 * header.nonzeros,
                                                           4 * header.nonzeros,
                                                           4 * std::uint64_t{header.ranks},
                                                           8 * std::uint64_t{header.ranks},
                                                           4 * std::uint64_t{header.labels},
                                                           has_signs ? 4 * header.rows : 0,
                                                           has_signs ? 0 : 8 * (header.rows + 1),
                                                           4 * header.positives,
                                                           has_weights ? 4 * header.rows : 0,
                                                           header.source_bytes,
                                                           header.names_bytes,
                                                           8 * stretch_count(header.rows)};
  CacheLayout layout;
  std::uint64_t at = kCachePage;
  for (std::size_t section = 0; section < kCacheSections; ++section) {
    layout.place[section] = {.offset = at, .bytes = bytes[section]};
    at += (bytes[section] + kCachePadding + kCachePage - 1) / kCachePage * kCachePage;
  }
  layout.file_bytes = at;
  return layout;
}

std::uint64_t header_hash_of(const CacheHeader& header) {
  return hash_block(std::as_bytes(std::span(&header, 1)).first(offsetof(CacheHeader, header_hash)));
}

SparseRows CacheLayout::rows_in(const char* file, const std::shared_ptr<const void>& owner) const {
  return {Array<std::uint64_t>::of(array<std::uint64_t>(file, CacheSection::kStarts), owner),
          Array<std::uint32_t>::of(array<std::uint32_t>(file, CacheSection::kRanks), owner),
          Array<float>::of(array<float>(file, CacheSection::kValues), owner)};
}

std::uint64_t stretch_hash(const SparseRows& rows, std::uint64_t index) {
  const auto [first, count] = rows.entries_of(index * kStretchRows, kStretchRows);
  return mix64(hash_block(bytes_of(rows.feature().subspan(first, count)))) +
         hash_block(bytes_of(rows.value().subspan(first, count)));
}

Loaded<TrainingSet> open_cache(const std::string& path, unsigned threads, LoadProgress* progress,
                               const OnDamage& on_damage) {
  LoadProgress unseen;
  if (progress == nullptr) progress = &unseen;
  const auto file = Input(path, progress).map();
  if (!file) return std::unexpected(file.error());
  const auto header = read_header(path, **file);
  if (!header) return std::unexpected(header.error());
  if (const std::size_t size = (*file)->size(); size != header->file_bytes) {
    return damaged(path, fmt::format("has {} of {} bytes", size, header->file_bytes));
  }
  const MappedCache cache{*file, *header};
  for (std::size_t section = 0; section < kCacheSections; ++section) {
    if (has_row_hashes(section)) continue;
    const auto bytes = cache.array<std::byte>(CacheSection{section});
    progress->bytes += bytes.size();
    if (hash_bytes(bytes, threads) == header->section_hash[section]) continue;
    const auto [offset, size] = cache.layout.place[section];
    return damaged(path, fmt::format("damaged between bytes {} and {}", offset + 1, offset + size));
  }
  const auto forged =
      bad_file(path, "whole, but its contents cannot be: it was not written by this program");
  if (!are_starts(cache.rows().starts(), header->nonzeros) || !cache.are_features_sound() ||
      !cache.are_labels_sound()) {
    return forged;
  }
  const auto bad_stretch = [path](std::uint64_t index) {
    return damaged(path, fmt::format("damaged in the {} rows behind row {}", kStretchRows,
                                     index * kStretchRows));
  };
  const auto check =
      std::make_shared<RowCheck>(cache.copy<std::uint64_t>(CacheSection::kRowHashes));
  check->check_stretch = [cache, bad_stretch, on_damage](std::uint64_t index) {
    if (cache.is_stretch_sound(index)) return;
    on_damage(bad_stretch(index).error());
    std::abort();
  };
  if (!on_damage) {
    auto& is_sound = check->is_checked;
    for_each_part(is_sound.size(), threads,
                  [&](std::size_t i) { is_sound[i] = cache.is_stretch_sound(i); });
    const auto bad = std::find(is_sound.begin(), is_sound.end(), false);
    if (bad != is_sound.end()) return bad_stretch(static_cast<std::size_t>(bad - is_sound.begin()));
    progress->bytes += 8 * header->nonzeros;
  }
  progress->rows += header->rows;
  TrainingSet set = cache.training_set(check);
  if (!set.order.has_each_once()) return forged;
  return set;
}

std::optional<std::uint64_t> cache_id(std::span<const std::byte> bytes) {
  const auto header = read_header({}, {reinterpret_cast<const char*>(bytes.data()), bytes.size()});
  return header ? std::optional(header->header_hash) : std::nullopt;
}

CacheImage::CacheImage(const TrainingSet& set, std::uint32_t feature_count, std::string_view names,
                       unsigned threads)
    : row_hashes_(stretch_hashes(set.rows, threads)),
      header_(header_of(set, feature_count, names)),
      layout_(CacheLayout::of(header_).value()),
      sections_(sections_of(set, names, row_hashes_)) {
  header_.file_bytes = layout_.file_bytes;
  for (std::size_t section = 0; section < kCacheSections; ++section) {
    assert(sections_[section].size() == layout_.place[section].bytes);
    if (has_row_hashes(section)) continue;
    header_.section_hash[section] = hash_bytes(sections_[section], threads);
  }
  header_.header_hash = header_hash_of(header_);
}

void CacheImage::read(std::uint64_t offset, std::span<std::byte> out) const {
  assert(offset + out.size() <= layout_.file_bytes);
  std::fill(out.begin(), out.end(), std::byte{0});  // what is between the sections
  copy_overlap(std::as_bytes(std::span(&header_, 1)), 0, offset, out);
  for (std::size_t section = 0; section < kCacheSections; ++section) {
    copy_overlap(sections_[section], layout_.place[section].offset, offset, out);
  }
}

Written CacheImage::write(std::uint64_t first, std::uint64_t last, const ByteSink& sink) const {
  Written written;
  for (std::string piece; written && first < last; first += piece.size()) {
    piece.resize(std::min<std::uint64_t>(1U << 20U, last - first));
    read(first, std::as_writable_bytes(std::span(piece)));
    written = sink(piece);
  }
  return written;
}

Written write_cache(const TrainingSet& set, unsigned threads, const ByteSink& sink) {
  const CacheImage image(set, set.feature_count, set.names, threads);
  return image.write(0, image.file_bytes(), sink);
}

void complete_cache(const TrainingSet& set, unsigned threads, int file) {
  const CacheImage image(set, set.feature_count, set.names, threads);
  std::uint64_t offset = 0;
  const auto write = [&](std::string_view piece) {
    write_at(file, std::exchange(offset, offset + piece.size()), bytes_of(piece));
    return Written();
  };
  image.write(0, kCachePage, write).value();
  offset = image.layout()[CacheSection::kFeatures].offset;
  image.write(offset, image.file_bytes(), write).value();
}

}  // namespace hogwild::sgd
