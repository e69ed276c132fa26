// The layout of a cache, and how it is written.
#include <algorithm>
#include <array>
#include <cassert>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <expected>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/data/block_hash.hpp"
#include "sgd/data/cache.hpp"
#include "sgd/data/parallel.hpp"

namespace hogwild::sgd {
namespace {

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

/// Calls `take` with the bytes from `first` to `last` of a cache, in pieces, until it refuses one.
template <class Take>
void for_each_piece(const CacheImage& image, std::uint64_t first, std::uint64_t last,
                    const Take& take) {
  constexpr std::size_t kPieceBytes = std::size_t{1} << 20U;
  std::vector<std::byte> piece;
  for (bool is_taken = true; is_taken && first < last; first += piece.size()) {
    piece.resize(std::min<std::uint64_t>(kPieceBytes, last - first));
    image.read(first, piece);
    is_taken = take(first, piece);
  }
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

std::optional<std::uint64_t> cache_id(std::span<const std::byte> bytes) {
  CacheHeader header;
  if (bytes.size() < sizeof header) return std::nullopt;
  std::memcpy(&header, bytes.data(), sizeof header);
  const bool is_sound = header.header_hash == header_hash_of(header) &&
                        header.magic == CacheHeader().magic && header.version == kCacheVersion;
  return is_sound ? std::optional(header.header_hash) : std::nullopt;
}

void CacheImage::read(std::uint64_t offset, std::span<std::byte> out) const {
  assert(offset + out.size() <= layout_.file_bytes);
  std::fill(out.begin(), out.end(), std::byte{0});  // what is between the sections
  copy_overlap(std::as_bytes(std::span(&header_, 1)), 0, offset, out);
  for (std::size_t section = 0; section < kCacheSections; ++section) {
    copy_overlap(sections_[section], layout_.place[section].offset, offset, out);
  }
}

std::expected<void, std::string> write_cache(const TrainingSet& set, unsigned threads,
                                             const ByteSink& sink) {
  const CacheImage image(set, set.feature_count, set.names, threads);
  std::expected<void, std::string> written;
  for_each_piece(image, 0, image.file_bytes(), [&](std::uint64_t, const auto& piece) {
    written = sink({reinterpret_cast<const char*>(piece.data()), piece.size()});
    return written.has_value();
  });
  return written;
}

void complete_cache(const TrainingSet& set, unsigned threads, int file) {
  const CacheImage image(set, set.feature_count, set.names, threads);
  const auto write = [file](std::uint64_t offset, const auto& piece) {
    write_at(file, offset, piece);
    return true;
  };
  for_each_piece(image, 0, image.layout()[CacheSection::kStarts].offset, write);
  for_each_piece(image, image.layout()[CacheSection::kFeatures].offset, image.file_bytes(), write);
}

}  // namespace hogwild::sgd
