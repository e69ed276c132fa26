#include "sgd/rows/survey/close_columns.hpp"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <set>
#include <utility>

#include "sgd/rows/training/feature_index.hpp"

namespace hogwild::sgd {
namespace {

/// The full part of the solver's Hessian has no room for more pairs.
constexpr std::size_t kMaxClosePairs = 128;

using SampledColumn = std::vector<double>;

/// Returns the ids of the features that may be numeric columns. Indicators have only one value.
std::vector<std::uint32_t> list_frequent_numbers(const ColumnSummary& columns) {
  constexpr float kMinDensity = 0.25F;
  constexpr std::size_t kMaxColumns = 1024;  // The search takes quadratic time.

  std::vector<std::uint32_t> ids;
  for (std::size_t j = 0; j < columns.entries.size() && ids.size() < kMaxColumns; ++j) {
    const EntryStats stats = columns.entries[j];
    if (stats.density >= kMinDensity && stats.deviation > 0.0F) {
      ids.push_back(columns.features[j].id);
    }
  }
  std::ranges::sort(ids);
  return ids;
}

/// Returns the values of each of the features `ids`, in evenly spaced rows of `sample`.
std::vector<SampledColumn> gather_columns(std::span<const SampledRow> sample,
                                          std::span<const std::uint32_t> ids) {
  constexpr std::size_t kMaxRows = 256;
  const std::size_t rows = std::min(sample.size(), kMaxRows);
  const FeatureIndex index = FeatureIndex::make_compact(ids);

  std::vector<SampledColumn> values(ids.size(), SampledColumn(rows));
  for (std::size_t i = 0; i < rows; ++i) {
    const auto [batch, row] = sample[i * sample.size() / rows];
    batch->rows.for_each_nonzero(row, [&](std::uint32_t id, float value) {
      const std::uint32_t column = index.to_index(id);
      if (column != FeatureIndex::kNoIndex) values[column][i] = value;
    });
  }
  return values;
}

double multiply_columns(const SampledColumn& a, const SampledColumn& b) {
  return std::transform_reduce(a.begin(), a.end(), b.begin(), 0.0);
}

/// Gives `column` the mean 0, and the norm 1 unless it is constant. The product of two such columns
/// is their correlation.
void normalize_column(SampledColumn& column) {
  const double mean =
      std::accumulate(column.begin(), column.end(), 0.0) / static_cast<double>(column.size());
  for (double& value : column) value -= mean;

  const double norm = std::sqrt(multiply_columns(column, column));
  if (norm == 0.0) return;
  for (double& value : column) value /= norm;
}

}  // namespace

ClosePairs find_close_pairs(std::span<const SampledRow> sample, const ColumnSummary& columns) {
  const std::vector<std::uint32_t> ids = list_frequent_numbers(columns);
  const bool is_dense_matrix = ids.size() == columns.features.size();
  if (ids.size() < 2 || is_dense_matrix) return {};

  std::vector<SampledColumn> values = gather_columns(sample, ids);
  std::ranges::for_each(values, normalize_column);

  // Copies of a column differ only by rounding. The ordinary search for λ finds a difference
  // beyond the upper limit.
  constexpr double kMinGap = 1e-13;
  constexpr double kMaxGap = 0.1;
  ClosePairs pairs;
  for (std::size_t a = 0; a < ids.size(); ++a) {
    for (std::size_t b = a + 1; b < ids.size(); ++b) {
      const double correlation = multiply_columns(values[a], values[b]);
      const double gap = 1.0 - correlation * correlation;
      if (gap > kMinGap && gap < kMaxGap) {
        pairs.push_back({static_cast<float>(gap), ids[a], ids[b]});
      }
    }
  }
  return keep_closest_pairs(std::move(pairs));
}

ClosePairs keep_closest_pairs(ClosePairs pairs) {
  std::ranges::sort(pairs);

  ClosePairs closest;
  std::set<std::pair<std::uint32_t, std::uint32_t>> listed;
  for (const ClosePair& pair : pairs) {
    if (closest.size() == kMaxClosePairs) break;
    if (listed.emplace(pair.first, pair.second).second) closest.push_back(pair);
  }
  return closest;
}

ClosePairs select_outstanding_pairs(ClosePairs pairs, std::size_t max_features) {
  constexpr float kMinGapRatio = 4.0F;
  std::set<std::uint32_t> features;
  for (const ClosePair pair : pairs) {
    features.insert({pair.first, pair.second});
    if (features.size() <= max_features) continue;

    std::erase_if(pairs, [&](ClosePair each) { return kMinGapRatio * each.gap > pair.gap; });
    break;
  }
  return pairs;
}

void code_close_pairs(Codec& codec, ClosePairs& pairs) {
  codec.array(pairs, kMaxClosePairs);
  codec.check([&] {
    return std::ranges::all_of(pairs, [](ClosePair pair) { return std::isfinite(pair.gap); });
  });
}

void move_to_front(std::span<const ClosePair> pairs, ColumnSummary& columns) {
  // Only the features with entry statistics may move, because they must precede all others.
  const auto measured = std::span(columns.features).first(columns.entries.size());
  std::uint32_t front = 0;

  const auto move_feature = [&](std::uint32_t id) {
    const auto found = std::ranges::find(measured.subspan(front), id, &FeatureSize::id);
    if (found == measured.end()) return;
    const auto position = static_cast<std::uint32_t>(found - measured.begin());

    const auto rotate = [&](auto first) {
      std::rotate(first + front, first + position, first + position + 1);
    };
    rotate(columns.features.begin());
    rotate(columns.entries.begin());
    for (ColumnSketch& sketch : columns.sketches) {
      if (sketch.index == position) {
        sketch.index = front;
      } else if (sketch.index >= front && sketch.index < position) {
        ++sketch.index;
      }
    }
    ++front;
  };

  for (const ClosePair& pair : pairs) {
    move_feature(pair.first);
    move_feature(pair.second);
  }
  std::ranges::sort(columns.sketches, {}, &ColumnSketch::index);
}

}  // namespace hogwild::sgd
