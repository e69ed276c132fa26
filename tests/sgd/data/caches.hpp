#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "sgd/base/block_hash.hpp"
#include "sgd/data/formats/cache_file.hpp"
#include "tests/sgd/data/datasets.hpp"
#include "tests/support/function_ref.hpp"

namespace hogwild::sgd {

/// Returns `set` serialized as a cache file.
inline std::string to_cache_bytes(const TrainingSet& set) {
  std::string bytes;
  write_cache(set, 1, make_string_sink(bytes)).value();
  return bytes;
}

inline std::string to_cache_bytes(const Dataset& dataset, LabelKind kind = LabelKind::kClasses) {
  return to_cache_bytes(valid(prepare_training(dataset, 1, kind)));
}

inline CacheHeader extract_header(const std::string& cache) {
  CacheHeader header;
  std::memcpy(&header, cache.data(), sizeof header);
  return header;
}

/// Applies `change` to the header of `cache`, and recomputes the header checksum.
inline std::string with_header(std::string cache, FunctionRef<void(CacheHeader&)> change) {
  CacheHeader header = extract_header(cache);
  change(header);
  header.header_hash = hash_header(header);
  std::memcpy(cache.data(), &header, sizeof header);
  return cache;
}

/// Recomputes the block checksums, unless forged row offsets would lead out of bounds.
inline void set_block_hashes(std::string& cache, const CacheLayout& layout) {
  const RowMatrix rows =
      layout.view_rows(extract_header(cache), cache.data(), std::make_shared<int>());
  if (rows.offset(rows.row_count()) != rows.entry_count() || !std::ranges::is_sorted(rows.starts()))
    return;
  const auto [offset, bytes] = layout[CacheSection::kBlockHashes];
  for (std::size_t i = 0; i < bytes / 8; ++i) {
    const std::uint64_t hash = hash_checksum_block(rows, i);
    std::memcpy(cache.data() + offset + 8 * i, &hash, 8);
  }
}

/// Returns `cache` with all checksums recomputed to match its contents.
inline std::string with_valid_hashes(std::string cache) {
  const auto layout = CacheLayout::from_header(extract_header(cache));
  set_block_hashes(cache, *layout);
  return with_header(cache, [&](CacheHeader& header) {
    for (std::size_t section = 0; section < kCacheSections; ++section) {
      if (has_block_hashes(section)) continue;
      const SectionExtent& extent = layout->extents[section];
      header.section_hash[section] =
          hash_bytes(std::as_bytes(std::span(cache)).subspan(extent.offset, extent.bytes), 1);
    }
  });
}

inline bool equal_sets(const TrainingSet& a, const TrainingSet& b) {
  return equal_rows(a.rows.matrix(), b.rows.matrix()) && a.rows.labels() == b.rows.labels() &&
         a.rows.feature_count() == b.rows.feature_count() &&
         equal_bits(a.feature_index.features(), b.feature_index.features()) &&
         a.labels == b.labels && a.scale.factor == b.scale.factor &&
         a.scale.median_norm == b.scale.median_norm && a.scale.max_norm == b.scale.max_norm &&
         equal_bits(std::span<const double>(a.mean_square),
                    std::span<const double>(b.mean_square)) &&
         a.fingerprint == b.fingerprint && a.shared_source == b.shared_source && a.names == b.names;
}

}  // namespace hogwild::sgd
