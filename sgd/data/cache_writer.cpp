// How a cache is written.
#include <algorithm>
#include <cassert>
#include <cstring>
#include <vector>

#include "sgd/data/block_hash.hpp"
#include "sgd/data/cache.hpp"
#include "sgd/data/row_room.hpp"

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
  CacheHeader header{};
  std::copy(kCacheMagic.begin(), kCacheMagic.end(), header.magic.begin());
  header.byte_order = kCacheByteOrder;
  header.version = kCacheVersion;
  header.fingerprint = set.fingerprint;
  header.rows = set.rows.row_count();
  header.nonzeros = set.rows.nonzero_count();
  header.positives = set.rows.labels().positive().size();
  header.source_bytes = set.shared_source.size();
  header.names_bytes = names.size();
  header.median_norm = set.scale.median_norm;
  header.largest_norm = set.scale.largest_norm;
  header.scale = set.scale.factor;
  header.ranks = set.order.size();
  header.feature_count = feature_count;
  header.labels = static_cast<std::uint32_t>(set.labels.labels.size());
  header.is_multilabel = set.labels.is_multilabel ? 1 : 0;
  header.has_weights = set.rows.weights().empty() ? 0 : 1;
  return header;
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

CacheImage::CacheImage(const TrainingSet& set, std::uint32_t feature_count, std::string_view names,
                       unsigned threads)
    : row_hashes_(set.rows.hashes(threads)),
      header_(header_of(set, feature_count, names)),
      sections_(sections_of(set, names, row_hashes_)) {
  const auto layout = CacheLayout::of(header_);
  assert(layout.has_value());
  layout_ = *layout;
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
  if (header.header_hash != header_hash_of(header) || header.version != kCacheVersion ||
      std::string_view(header.magic.data(), header.magic.size()) != kCacheMagic) {
    return std::nullopt;
  }
  return header.header_hash;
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
