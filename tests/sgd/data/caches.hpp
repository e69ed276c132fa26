#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "sgd/data/block_hash.hpp"
#include "sgd/data/cache.hpp"
#include "tests/sgd/data/datasets.hpp"

namespace hogwild::sgd {

/// The bytes of a cache.
inline std::string cache_of(const TrainingSet& set) {
  std::string bytes;
  write_cache(set, 1, appending_to(bytes)).value();
  return bytes;
}

inline std::string cache_of(const Dataset& dataset, LabelKind kind = LabelKind::kClasses) {
  return cache_of(valid(prepare_training(dataset, 1, kind)));
}

inline CacheHeader header_of(const std::string& cache) {
  CacheHeader header;
  std::memcpy(&header, cache.data(), sizeof header);
  return header;
}

/// A cache with a changed header, whose hash agrees.
inline std::string with_header(std::string cache, const std::function<void(CacheHeader&)>& change) {
  CacheHeader header = header_of(cache);
  change(header);
  header.header_hash = header_hash_of(header);
  std::memcpy(cache.data(), &header, sizeof header);
  return cache;
}

/// Writes the hashes of rows that are there: forged starts may lead anywhere.
inline void set_row_hashes(std::string& cache, const CacheLayout& layout) {
  const SparseRows rows = layout.rows_in(cache.data(), std::make_shared<int>());
  if (rows.starts().back() != rows.nonzero_count() || !std::ranges::is_sorted(rows.starts()))
    return;
  const auto [offset, bytes] = layout[CacheSection::kRowHashes];
  for (std::size_t i = 0; i < bytes / 8; ++i) {
    const std::uint64_t hash = stretch_hash(rows, i);
    std::memcpy(cache.data() + offset + 8 * i, &hash, 8);
  }
}

/// A cache whose hashes all agree with its contents.
inline std::string with_right_hashes(std::string cache) {
  const auto layout = CacheLayout::of(header_of(cache));
  set_row_hashes(cache, *layout);
  return with_header(cache, [&](CacheHeader& header) {
    for (std::size_t section = 0; section < kCacheSections; ++section) {
      if (has_row_hashes(section)) continue;
      const CachePlace& place = layout->place[section];
      header.section_hash[section] =
          hash_bytes(std::as_bytes(std::span(cache)).subspan(place.offset, place.bytes), 1);
    }
  });
}

inline bool equal_sets(const TrainingSet& a, const TrainingSet& b) {
  return equal_rows(a.rows.sparse(), b.rows.sparse()) && a.rows.labels() == b.rows.labels() &&
         a.rows.feature_count() == b.rows.feature_count() &&
         equal_bits(a.order.features(), b.order.features()) && a.labels == b.labels &&
         a.scale.factor == b.scale.factor && a.scale.median_norm == b.scale.median_norm &&
         a.scale.largest_norm == b.scale.largest_norm &&
         equal_bits(std::span<const double>(a.mean_square),
                    std::span<const double>(b.mean_square)) &&
         a.fingerprint == b.fingerprint && a.shared_source == b.shared_source && a.names == b.names;
}

}  // namespace hogwild::sgd
