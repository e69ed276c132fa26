#include "sgd/rows/training/rare_features.hpp"

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

#include "sgd/base/parallel.hpp"
#include "sgd/rows/training/feature_index.hpp"

namespace hogwild::sgd {
namespace {

/// Removes the entries and the sketches of the features whose count is below `min_count`.
void drop_distributions(std::uint32_t min_count, ColumnSummary& columns) {
  std::vector<EntryStats> entries;
  std::vector<ColumnSketch> sketches;
  for (std::uint32_t j = 0; j < columns.entries.size(); ++j) {
    if (columns.features[j].count < min_count) continue;

    // A sketch refers to its feature by position, so it gets the feature's new position.
    const auto sketch = std::ranges::lower_bound(columns.sketches, j, {}, &ColumnSketch::index);
    if (sketch != columns.sketches.end() && sketch->index == j) {
      sketches.push_back({static_cast<std::uint32_t>(entries.size()), std::move(sketch->values)});
    }
    entries.push_back(columns.entries[j]);
  }

  columns.entries = std::move(entries);
  columns.sketches = std::move(sketches);
}

/// Raises the scale of `columns` if its rows have become much shorter, so that SGD keeps its pace.
///
/// The rows may be on other nodes, so their median norm cannot be measured again. An upper bound
/// for the root mean square norm of the non-empty rows replaces it. At least as many rows are
/// non-empty as have the most frequent feature, so norm² ≤ mean_squared_norm / (max_count / rows).
void rescale_shortened_rows(ColumnSummary& columns) {
  double mean_squared_norm = 0.0;
  std::uint32_t max_count = 1;
  for (const FeatureSize& feature : columns.features) {
    mean_squared_norm += std::pow(double{feature.root_mean_square}, 2);
    max_count = std::max(max_count, feature.count);
  }
  if (mean_squared_norm == 0.0) return;

  const double filled_share = std::min(1.0, max_count / static_cast<double>(columns.rows));
  const double norm = std::sqrt(mean_squared_norm / filled_share);
  columns.scale_exponent = std::max(columns.scale_exponent, to_scale_exponent(norm));
}

}  // namespace

RareFeatures count_rare_features(const ColumnSummary& columns, std::uint32_t min_count) {
  RareFeatures rare;
  for (const FeatureSize& feature : columns.features) {
    const std::uint64_t is_rare = feature.count < min_count ? 1 : 0;
    rare.features += is_rare;  // A branch would be unpredictable.
    rare.nonzeros += is_rare * feature.count;
  }
  return rare;
}

RareFeatures drop_rare_features(std::uint32_t min_count, ColumnSummary& columns) {
  const RareFeatures rare = count_rare_features(columns, min_count);
  if (rare.features == 0) return rare;

  drop_distributions(min_count, columns);
  std::erase_if(columns.features, [=](const FeatureSize& each) { return each.count < min_count; });
  columns.nonzeros -= std::min(columns.nonzeros, rare.nonzeros);  // A summary may be forged.
  rescale_shortened_rows(columns);
  return rare;
}

void subtract_counts(std::span<const RowSelection> held_out, unsigned threads,
                     ColumnSummary& columns) {
  std::vector<std::uint32_t> ids(columns.features.size());
  std::ranges::transform(columns.features, ids.begin(), &FeatureSize::id);
  const FeatureIndex index = FeatureIndex::from_features(ids, threads);

  // Use one table of counts per thread, as long as the tables stay smaller than the rows.
  std::uint64_t nonzeros = 0;
  for (const RowSelection& rows : held_out) nonzeros += rows.nonzero_count();
  std::vector<std::vector<std::uint32_t>> tables(
      std::clamp<std::uint64_t>(nonzeros / (ids.size() + 1), 1, threads));
  parallel_for(tables.size(), threads, [&](std::size_t table) {
    std::vector<std::uint32_t>& counts = tables[table];
    counts.resize(ids.size());
    const auto count_entry = [&](std::uint32_t id, float value) {
      if (value != 0.0F) ++counts[index.to_index(id)];
    };
    for (const RowSelection& rows : held_out) {
      const std::uint64_t first = rows.row_count() * table / tables.size();
      const std::uint64_t last = rows.row_count() * (table + 1) / tables.size();
      if (first == last) continue;
      rows.for_each_row_in(first, last, [&](const RowBatch& batch, std::size_t row, std::uint64_t) {
        if (batch.row_weight(row) > 0.0F) batch.rows.for_each_nonzero(row, count_entry);
      });
    }
  });

  parallel_for_items(ids.size(), threads, [&](std::size_t j) {
    std::uint32_t& count = columns.features[j].count;
    if (count == FeatureSize::kMaxCount) return;  // A saturated count stays saturated.
    for (const std::vector<std::uint32_t>& counts : tables) count -= counts[j];
  });
}

}  // namespace hogwild::sgd
