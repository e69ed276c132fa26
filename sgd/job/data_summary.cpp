#include "sgd/job/data_summary.hpp"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <limits>
#include <map>
#include <queue>
#include <set>
#include <utility>

#include "sgd/data/training/declared_schema.hpp"

namespace hogwild::sgd {
namespace {

using Summaries = std::span<const DataSummary* const>;

constexpr std::size_t kMaxSketchValues = 65'536;
/// No total of up to kMaxRunRows sample weights exceeds this, and sums of such totals stay finite.
constexpr double kMaxTotalWeight = 1e60;

bool is_strictly_ascending(const auto& values, const auto& key) {
  return std::ranges::adjacent_find(values, std::ranges::greater_equal{}, key) == values.end();
}

bool is_valid_weight(double weight) { return weight >= 0 && weight < kMaxTotalWeight; }

bool is_valid_sketch(const ValueSketch& sketch) {
  return std::ranges::all_of(sketch, [](WeightedValue each) {
    return std::abs(each.value) <= static_cast<double>(std::numeric_limits<float>::max()) &&
           each.weight > 0 && is_valid_weight(each.weight);
  });
}

bool has_valid_labels(const DataSummary& summary) {
  return std::ranges::all_of(summary.labels, [](float label) { return std::isfinite(label); }) &&
         std::ranges::all_of(summary.label_weights, is_valid_weight) &&
         is_valid_sketch(summary.targets) && summary.residual_spread >= 0 &&
         std::isfinite(summary.residual_spread);
}

bool has_valid_features(const DataSummary& summary) {
  const auto is_valid_frequency = [&](std::uint32_t rows) {
    return rows > 0 && rows <= summary.rows;
  };
  const auto is_valid_entry = [](EntryStats stats) {
    return std::isfinite(stats.mean) && std::isfinite(stats.deviation) && stats.deviation >= 0 &&
           std::isfinite(stats.extreme);
  };
  return is_strictly_ascending(summary.features, std::identity{}) &&
         (summary.features.empty() || summary.features.back() < DeclaredSchema::kMaxFeatures) &&
         std::ranges::all_of(summary.frequency, is_valid_frequency) &&
         std::ranges::all_of(summary.entries, is_valid_entry) &&
         is_strictly_ascending(summary.sketches, &ColumnSketch::feature);
}

/// Sets the features, frequencies and entry statistics of `all`, by a k-way merge of the `parts`.
void combine_features(Summaries parts, DataSummary& all) {
  using Head = std::pair<std::uint32_t, std::size_t>;  // a part's next feature, and the part
  std::priority_queue<Head, std::vector<Head>, std::greater<>> heads;
  std::vector<std::size_t> next(parts.size());
  const auto push_head = [&](std::size_t part) {
    if (next[part] < parts[part]->features.size())
      heads.emplace(parts[part]->features[next[part]], part);
  };
  for (std::size_t part = 0; part < parts.size(); ++part) push_head(part);
  while (!heads.empty()) {
    const std::uint32_t feature = heads.top().first;
    Moments values;
    float extreme = 0.0F;
    while (!heads.empty() && heads.top().first == feature) {
      const std::size_t part = heads.top().second;
      heads.pop();
      const EntryStats& stats = parts[part]->entries[next[part]];
      values.add_group(static_cast<double>(stats.mean), static_cast<double>(stats.deviation),
                       parts[part]->frequency[next[part]]);
      if (std::abs(stats.extreme) > std::abs(extreme)) extreme = stats.extreme;
      ++next[part];
      push_head(part);
    }
    constexpr double kMaxFrequency = std::numeric_limits<std::uint32_t>::max();
    all.features.push_back(feature);
    all.frequency.push_back(static_cast<std::uint32_t>(std::min(values.weight(), kMaxFrequency)));
    all.entries.push_back(
        {static_cast<float>(values.mean()), static_cast<float>(values.deviation()), extreme});
  }
}

/// Returns a sketch over all `parts` for each feature that has a sketch in any of them.
std::vector<ColumnSketch> combine_sketches(Summaries parts) {
  std::set<std::uint32_t> features;
  for (const DataSummary* part : parts) {
    for (const ColumnSketch& sketch : part->sketches) features.insert(sketch.feature);
  }
  std::vector<ColumnSketch> sketches;
  for (const std::uint32_t feature : features) {
    ValueSketch values;
    for (const DataSummary* part : parts)
      std::ranges::copy(part->describe_column(feature), std::back_inserter(values));
    sketches.push_back({feature, compress_values(std::move(values), kColumnResolution)});
  }
  return sketches;
}

/// Sets the classes of `all` and their weights, or its targets and the spread of its residuals.
void combine_labels(Summaries parts, DataSummary& all) {
  std::map<float, double> label_weights;
  ValueSketch spreads;
  for (const DataSummary* part : parts) {
    all.is_multilabel |= part->is_multilabel;
    for (std::size_t i = 0; i < part->labels.size(); ++i)
      label_weights[part->labels[i]] += part->label_weights[i];
    std::ranges::copy(part->targets, std::back_inserter(all.targets));
    if (part->residual_spread > 0)
      spreads.push_back({part->residual_spread, static_cast<double>(part->rows)});
  }
  for (const auto& [label, weight] : label_weights) {
    all.labels.push_back(label);
    all.label_weights.push_back(weight);
  }
  all.targets = compress_values(std::move(all.targets), kTargetResolution);
  if (!spreads.empty()) all.residual_spread = find_weighted_median(spreads);
}

/// Returns the mapping whose "features" are the indices of `from`, and whose indices are those of
/// `to`. Features that `from` lacks get numbers that it does not use.
FeatureIndex map_indices(const FeatureIndex& from, const FeatureIndex& to) {
  std::vector<std::uint32_t> from_indices;
  std::uint32_t unused = from.size();
  for (const std::uint32_t feature : to.features()) {
    const std::uint32_t index = from.to_index(feature);
    from_indices.push_back(index != FeatureIndex::kNoIndex ? index : unused++);
  }
  return FeatureIndex::from_features(from_indices);
}

}  // namespace

const ValueSketch* DataSummary::find_sketch(std::uint32_t feature) const {
  const auto at = std::ranges::lower_bound(sketches, feature, {}, &ColumnSketch::feature);
  return at != sketches.end() && at->feature == feature ? &at->values : nullptr;
}

ValueSketch DataSummary::describe_column(std::uint32_t feature) const {
  if (const ValueSketch* const sketch = find_sketch(feature)) return *sketch;
  const auto at = std::ranges::lower_bound(features, feature);
  if (at == features.end() || *at != feature) return {{0.0, total_weight()}};
  const auto i = static_cast<std::size_t>(at - features.begin());
  const auto mean = static_cast<double>(entries[i].mean);
  const auto deviation = static_cast<double>(entries[i].deviation);
  const double weight = mean_weight * frequency[i];
  ValueSketch values{{mean - deviation, weight / 2}, {mean + deviation, weight / 2}};
  if (frequency[i] < rows) values.push_back({0.0, total_weight() - weight});
  return values;
}

// These functions are static, because Codec would not find them in an unnamed namespace.

static void code(Codec& codec, ColumnSketch& sketch) {
  codec.fixed(sketch.feature);
  codec.array(sketch.values, kMaxSketchValues);
  codec.check([&] { return !sketch.values.empty() && is_valid_sketch(sketch.values); });
}

static void code(Codec& codec, NormCount& count) {
  codec.zigzag(count.exponent, kMaxScaleExponent - 1);
  codec.bounded(count.rows, kMaxRunRows);
}

void code(Codec& codec, DataSummary& summary) {
  codec.bounded(summary.rows, kMaxRunRows - 1);
  codec.fixed(summary.fingerprint, summary.test_fingerprint, summary.mean_weight);
  codec.flags(summary.is_multilabel);
  codec.bounded(summary.array_columns, DeclaredSchema::kMaxFeatures);
  codec.array(summary.labels, kMaxOutputs);
  codec.raw(summary.label_weights, summary.labels.size());
  codec.array(summary.targets, kMaxSketchValues);
  codec.fixed(summary.residual_spread);
  codec.array(summary.features, DeclaredSchema::kMaxFeatures);
  codec.raw(summary.frequency, summary.features.size());
  codec.raw(summary.entries, summary.features.size());
  codec.list(summary.sketches, summary.features.size());
  codec.list(summary.norms, 2 * kMaxScaleExponent);
  codec.list(summary.segments, kMaxTextSegments);
  // A summary of text may have no rows, because a segment may lie within one line.
  const bool has_valid_rows = summary.segments.empty()
                                  ? summary.rows > 0 && !summary.features.empty()
                                  : summary.rows == count_segment_rows(summary.segments);
  codec.check([&] {
    return has_valid_rows && summary.mean_weight > 0 && is_valid_weight(summary.total_weight()) &&
           has_valid_labels(summary) && has_valid_features(summary);
  });
}

DataSummary combine_summaries(std::span<const DataSummary* const> parts) {
  DataSummary all;
  double weight = 0.0;
  std::map<std::int32_t, std::uint64_t> norms;
  for (const DataSummary* part : parts) {
    all.rows += part->rows;
    weight += part->total_weight();
    for (const auto [exponent, rows] : part->norms) norms[exponent] += rows;
  }
  if (all.rows > 0) all.mean_weight = weight / static_cast<double>(all.rows);
  for (const auto& [exponent, rows] : norms) all.norms.push_back({exponent, rows});
  combine_labels(parts, all);
  combine_features(parts, all);
  all.sketches = combine_sketches(parts);
  return all;
}

std::expected<TrainingSet, std::string> remap_shard(const TrainingSet& shard,
                                                    const RunConstants& run, unsigned threads,
                                                    const SpillPolicy& spill) {
  if (shard.labels.is_regression() != run.labels.is_regression()) {
    return std::unexpected(std::string("the run predicts ") +
                           (run.labels.is_regression() ? "numbers" : "classes") +
                           "; start this node with the run's --loss");
  }
  const std::string remedy = " did not occur in any shard when the run began";
  TrainingSet set{.feature_index = FeatureIndex::from_features(run.feature_ids),
                  .labels = run.labels,
                  .scale = shard.scale,
                  .mean_square = {},
                  .fingerprint = shard.fingerprint,
                  .array_columns = run.array_columns};
  const std::int32_t shift = run.scale_exponent - std::ilogb(shard.scale.factor);
  for (const float label : find_present_labels(shard)) {
    if (run.labels.find_output(label) == LabelEncoding::kNoOutput) {
      return std::unexpected("label " + format_label(label) + remedy);
    }
  }
  if (shard.labels.is_multilabel && !run.labels.is_multilabel) {
    return std::unexpected("rows with several labels" + remedy);
  }
  const RowMatrix& source = shard.rows.matrix();
  const auto index_in_run = [&](std::uint32_t index) {
    return set.feature_index.to_index(shard.feature_index.to_feature(index));
  };
  for (const std::uint32_t index : source.all_features()) {
    if (index_in_run(index) == FeatureIndex::kNoIndex) {
      return std::unexpected("feature " +
                             std::to_string(shard.feature_index.to_feature(index) + 1) + remedy);
    }
  }
  set.scale.factor = std::ldexp(1.0F, run.scale_exponent);
  RowMatrix rows = copy_renumbered(source, map_indices(shard.feature_index, set.feature_index),
                                   std::ldexp(1.0F, shift), threads, spill);
  RowLabels labels = remap_labels(shard.rows.labels(), shard.labels, run.labels);
  labels.set_mean_weight(run.mean_weight);
  set.rows = TrainingRows(std::move(rows), std::move(labels), set.feature_index.size());
  return set;
}

}  // namespace hogwild::sgd
