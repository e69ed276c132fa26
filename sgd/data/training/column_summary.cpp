#include "sgd/data/training/column_summary.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "sgd/data/training/column_scale.hpp"

namespace hogwild::sgd {
namespace {

/// Later features are too rare for a sample to say anything about them.
constexpr std::uint32_t kMaxMeasuredFeatures = 1U << 17U;
/// The number of rows from which rough medians are taken.
constexpr std::uint64_t kPilotRows = 32;
constexpr int kColumnResolution = 2;  ///< See SketchBuilder.

void keep_extreme(float& extreme, float value) {
  extreme = std::abs(value) > std::abs(extreme) ? value : extreme;
}

EntryStats to_entry_stats(const Moments& moments, double total_weight) {
  if (moments.weight() == 0.0) return {};
  return {.share = static_cast<float>(std::min(1.0, moments.weight() / total_weight)),
          .mean = static_cast<float>(moments.mean()),
          .deviation = static_cast<float>(moments.deviation())};
}

/// Measures the features of a TrainingSet on its first rows, which are a random sample.
class SampleSurvey {
 public:
  /// Takes up to `max_rows` rows of `set` that have a positive weight.
  SampleSurvey(const TrainingSet& set, std::uint64_t max_rows) : set_(set) {
    for (; end_ < set.rows.row_count() && sample_.size() < max_rows; ++end_) {
      if (set.rows.weight(end_) == 0.0) continue;
      sample_.push_back(end_);
      weight_ += set.rows.weight(end_);
    }
  }

  [[nodiscard]] ColumnSummary summarize() const {
    ColumnSummary summary{.rows = set_.rows.row_count(),
                          .sampled_rows = end_,
                          .nonzeros = set_.rows.nonzero_count(),
                          .mean_weight = set_.rows.labels().mean_weight(),
                          .max_norm = set_.scale.max_norm,
                          .scale_exponent = std::ilogb(set_.scale.factor)};
    summary.features.reserve(set_.feature_index.size());
    for (std::uint32_t j = 0; j < set_.feature_index.size(); ++j) {
      summary.features.push_back({set_.feature_index.to_feature(j),
                                  static_cast<float>(std::sqrt(set_.mean_square[j]) * unit_)});
    }
    measure_entries(summary);
    sketch_columns(summary);
    return summary;
  }

  /// Returns true if some feature is so much larger in all rows than in the sample that the other
  /// rows must have a huge value.
  [[nodiscard]] bool lacks_huge_value(const ColumnSummary& summary) const {
    constexpr double kHugeRatio = 8;         // in typical row norms
    constexpr double kMaxSamplingError = 4;  // as a factor on a mean square
    constexpr double kMaxCheapRows = 1e6;    // Among more rows, one such value is not worth a pass.
    const double huge = kHugeRatio * estimate_median_norm();
    const double excess = huge * huge / std::min(static_cast<double>(summary.rows), kMaxCheapRows);
    for (std::uint32_t j = 0; j < summary.features.size(); ++j) {
      const EntryStats stats = summary.entry_stats(j);
      const bool is_frequent = stats.share >= kMinVaryingShare;
      if (!is_frequent && summary.max_norm <= huge) continue;
      const double expected = kMaxSamplingError * stats.mean_square() + (is_frequent ? 0 : excess);
      if (std::pow(double{summary.features[j].root_mean_square}, 2) > expected) return true;
    }
    return false;
  }

 private:
  /// Calls visit(index, value, weight) for the entries of `rows` whose index is below `features`.
  template <class Visit>
  void for_each_entry(std::span<const std::uint64_t> rows, std::size_t features,
                      const Visit& visit) const {
    for (const std::uint64_t row : rows) {
      const double weight = set_.rows.weight(row);
      set_.rows.for_each_nonzero(row, [&, unit = unit_](std::uint32_t j, float value) {
        if (j < features) visit(j, unit * double{value}, weight);
      });
    }
  }

  [[nodiscard]] std::span<const std::uint64_t> pilot_rows() const {
    return std::span(sample_).first(std::min<std::size_t>(sample_.size(), kPilotRows));
  }

  [[nodiscard]] double estimate_median_norm() const {
    ValueSketch norms;
    for (const std::uint64_t row : pilot_rows()) {
      if (const double norm = l2_norm(set_.rows.values(row)); norm > 0.0)
        norms.push_back({norm * unit_, 1.0});
    }
    return norms.empty() ? 0.0 : find_weighted_median(norms);
  }

  void measure_entries(ColumnSummary& summary) const {
    std::vector<Moments> moments(std::min(set_.feature_index.size(), kMaxMeasuredFeatures));
    for_each_entry(sample_, moments.size(), [&](std::uint32_t j, double value, double weight) {
      moments[j].add(value, weight);
      keep_extreme(summary.features[j].extreme, static_cast<float>(value));
    });
    while (!moments.empty() && moments.back().weight() == 0.0) moments.pop_back();
    for (const Moments& each : moments) summary.entries.push_back(to_entry_stats(each, weight_));
  }

  // The scale of the other columns follows from their moments; see ColumnScale::unit.
  void sketch_columns(ColumnSummary& summary) const {
    constexpr std::uint32_t kNone = FeatureIndex::kNoIndex;
    std::vector<std::uint32_t> slots;  // The position of each feature's sketch.
    for (std::uint32_t j = 0; j < summary.entries.size(); ++j) {
      const EntryStats stats = summary.entries[j];
      if (stats.share < kMinVaryingShare || stats.deviation == 0.0F) continue;
      slots.resize(j, kNone);
      slots.push_back(static_cast<std::uint32_t>(summary.sketches.size()));
      summary.sketches.push_back({j});
    }
    if (slots.empty()) return;
    std::vector<ValueSketch> pilots(summary.sketches.size());
    for_each_entry(pilot_rows(), slots.size(), [&](std::uint32_t j, double value, double weight) {
      if (slots[j] != kNone) pilots[slots[j]].push_back({value, weight});
    });
    std::vector<SketchBuilder> builders;
    for (ValueSketch& pilot : pilots) builders.emplace_back(std::move(pilot), kColumnResolution);
    for_each_entry(sample_, slots.size(), [&](std::uint32_t j, double value, double weight) {
      if (slots[j] != kNone) builders[slots[j]].add(value, weight);
    });
    for (auto& [j, values] : summary.sketches) {
      values = builders[slots[j]].finish();
      if (summary.entries[j].share < 1.0F)
        values.push_back({0.0, weight_ - measure_moments(values).weight()});
      for (WeightedValue& each : values) each.weight /= weight_;
    }
  }

  const TrainingSet& set_;
  double unit_ = 1.0 / double{set_.scale.factor};  ///< Converts values to the units of the input.
  std::vector<std::uint64_t> sample_;
  std::uint64_t end_ = 0;  ///< The row after the last one of the sample.
  double weight_ = 0.0;
};

/// Returns false if the mean squares of `set` mislead. They include rows of weight 0, whose values
/// may be anything, and are fixed-point numbers, in which a small feature vanishes beside a huge
/// one.
bool has_reliable_squares(const TrainingSet& set, const ColumnSummary& summary) {
  if (std::ranges::count(set.rows.weights(), 0.0F) > 0) return false;
  const double resolution =
      0x1p-30 * std::sqrt(static_cast<double>(summary.rows)) * summary.max_norm;
  return set.rows.unverified().is_dense() ||
         std::ranges::none_of(summary.entries, [&](EntryStats stats) {
           const double magnitude = std::abs(stats.mean) + stats.deviation;
           return magnitude > 0.0 && magnitude < resolution;
         });
}

/// Records that `value` is the extreme of feature `index` in all rows. If it is an outlier that the
/// sample has missed, it enters the sketch with the weight of one row.
void add_extreme(std::uint32_t index, float value, ColumnSummary& summary) {
  const float sampled = std::exchange(summary.features[index].extreme, value);
  if (std::abs(value) <= 2 * std::abs(sampled) || summary.entry_stats(index).share == 0.0F) return;
  const double weight = 1.0 / static_cast<double>(summary.rows);
  EntryStats& stats = summary.entries[index];
  auto sketch = std::ranges::lower_bound(summary.sketches, index, {}, &ColumnSketch::index);
  if (sketch != summary.sketches.end() && sketch->index == index) {
    sketch->values.push_back({value, weight});
  } else if (stats.share >= kMinVaryingShare) {
    sketch = summary.sketches.insert(sketch, {index, summary.describe(index)});
    sketch->values.push_back({value, weight});
  }
  Moments moments;
  moments.add_group(stats.mean, stats.deviation, stats.share);
  moments.add(value, weight);
  stats = to_entry_stats(moments, 1.0);
}

/// Sets the features and entries of `all`, whose other fields must be set.
void combine_features(std::span<const ColumnSummary* const> parts, ColumnSummary& all) {
  struct Sums {
    double squares = 0.0;
    Moments entries{};
    float extreme = 0.0F;
  };
  boost::unordered_flat_map<std::uint32_t, Sums> by_id;
  for (const ColumnSummary* part : parts) {
    by_id.reserve(part->features.size());
    for (std::uint32_t j = 0; j < part->features.size(); ++j) {
      const auto [id, root, extreme] = part->features[j];
      Sums& sums = by_id[id];
      sums.squares += double{root} * double{root} * static_cast<double>(part->rows);
      keep_extreme(sums.extreme, extreme);
      if (const auto [share, mean, deviation] = part->entry_stats(j); share > 0.0F)
        sums.entries.add_group(mean, deviation, double{share} * part->total_weight());
    }
  }
  std::vector<std::pair<FeatureSize, EntryStats>> merged;
  merged.reserve(by_id.size());
  for (const auto& [id, sums] : by_id) {
    const auto root = static_cast<float>(std::sqrt(sums.squares / static_cast<double>(all.rows)));
    merged.emplace_back(FeatureSize{id, root, sums.extreme},
                        to_entry_stats(sums.entries, all.total_weight()));
  }
  std::ranges::sort(merged, {},
                    [](const auto& each) { return std::pair(-each.second.share, each.first.id); });
  for (const auto& [size, stats] : merged) {
    all.features.push_back(size);
    if (stats.share > 0.0F) all.entries.push_back(stats);
  }
}

/// Gives `all` a sketch of each feature that is frequent in one of the `parts`, unless its entries
/// are all equal. REQUIRES: the other fields of `all` are set.
void combine_sketches(std::span<const ColumnSummary* const> parts, ColumnSummary& all) {
  struct Column {
    ValueSketch values{};
    std::uint64_t rows = 0;  ///< of the parts that `values` covers
  };
  boost::unordered_flat_map<std::uint32_t, Column> by_id;
  for (const ColumnSummary* part : parts) {
    for (std::uint32_t j = 0; j < part->entries.size(); ++j) {
      if (part->entries[j].share >= kMinVaryingShare) by_id.try_emplace(part->features[j].id);
    }
  }
  for (const ColumnSummary* part : parts) {
    const double share = part->total_weight() / all.total_weight();
    for (std::uint32_t j = 0; j < part->entries.size(); ++j) {
      const auto found = by_id.find(part->features[j].id);
      if (found == by_id.end()) continue;
      for (const auto [value, weight] : part->describe(j))
        found->second.values.push_back({value, weight * share});
      found->second.rows += part->rows;
    }
  }
  for (std::uint32_t j = 0; j < all.entries.size(); ++j) {
    const auto found = by_id.find(all.features[j].id);
    if (found == by_id.end() || all.entries[j].deviation == 0.0F) continue;
    auto& [values, rows] = found->second;
    if (rows < all.rows) values.push_back({0.0, 1.0 - measure_moments(values).weight()});
    values = compress_values(std::move(values), kColumnResolution);
    if (!values.empty()) all.sketches.push_back({j, std::move(values)});
  }
}

}  // namespace

std::uint64_t count_sample_rows(const RowMatrix& rows) {
  constexpr std::uint64_t kSampleValues = 2'000'000;
  constexpr std::uint64_t kMinRows = 1024;  // A mean's standard error is then σ/32.
  const std::uint64_t length = std::max<std::uint64_t>(1, rows.entry_count() / rows.row_count());
  return std::max(kMinRows, kSampleValues / length);
}

double EntryStats::mean_square(double centre) const {
  const double present = std::pow(double{mean} - centre, 2) + std::pow(double{deviation}, 2);
  return double{share} * present + (1.0 - double{share}) * centre * centre;
}

ValueSketch ColumnSummary::describe(std::uint32_t index) const {
  const auto sketch = std::ranges::lower_bound(sketches, index, {}, &ColumnSketch::index);
  if (sketch != sketches.end() && sketch->index == index) return sketch->values;
  const auto [share, mean, deviation] = entry_stats(index);
  ValueSketch values;
  if (share > 0.0F)
    values = {{double{mean} - deviation, share / 2.0}, {double{mean} + deviation, share / 2.0}};
  if (share < 1.0F) values.push_back({0.0, 1.0 - share});
  return values;
}

ColumnSummary summarize_columns(const TrainingSet& set) {
  const TrainingRows& rows = set.rows;
  const SampleSurvey survey(set, count_sample_rows(rows.unverified()));
  ColumnSummary summary = survey.summarize();
  if (has_reliable_squares(set, summary) && !survey.lacks_huge_value(summary)) return summary;
  FeatureTotals totals;
  totals.add(rows.matrix(), rows.weights());
  for (FeatureSize& feature : summary.features) feature.root_mean_square = 0.0F;
  for (const auto [index, root, extreme] : totals.list(summary.rows)) {
    summary.features[index].root_mean_square = root / set.scale.factor;
    add_extreme(index, extreme / set.scale.factor, summary);
  }
  return summary;
}

ColumnSummary summarize_columns(const TrainingSet& sample, const FeatureTotals& totals,
                                std::uint64_t rows, std::uint64_t nonzeros) {
  ColumnSummary summary = SampleSurvey(sample, rows).summarize();
  summary.rows = rows;
  summary.nonzeros = nonzeros;
  summary.mean_weight = 1.0;
  for (const FeatureSize& feature : totals.list(rows)) {
    const std::uint32_t index = sample.feature_index.to_index(feature.id);
    if (index == FeatureIndex::kNoIndex) {
      summary.features.push_back(feature);
    } else {
      summary.features[index].root_mean_square = feature.root_mean_square;
      add_extreme(index, feature.extreme, summary);
    }
  }
  return summary;
}

ColumnSummary combine_columns(std::span<const ColumnSummary* const> parts) {
  ColumnSummary all;
  double weight = 0.0;
  ValueSketch exponents;
  for (const ColumnSummary* part : parts) {
    all.rows += part->rows;
    all.sampled_rows += part->sampled_rows;
    all.nonzeros += part->nonzeros;
    all.max_norm = std::max(all.max_norm, part->max_norm);
    weight += part->total_weight();
    exponents.push_back(
        {static_cast<double>(part->scale_exponent), static_cast<double>(part->rows)});
  }
  if (all.rows == 0) return all;
  all.mean_weight = weight / static_cast<double>(all.rows);
  all.scale_exponent = static_cast<std::int32_t>(find_weighted_median(exponents));
  combine_features(parts, all);
  combine_sketches(parts, all);
  return all;
}

FeatureTotals::Total& FeatureTotals::find(std::uint32_t feature) {
  constexpr std::uint32_t kMaxSmallId = 1U << 21U;
  if (feature > kMaxSmallId) return large_ids_[feature];
  if (feature >= small_ids_.size()) small_ids_.resize(feature + 1);
  return small_ids_[feature];
}

void FeatureTotals::add(const RowMatrix& rows, std::span<const float> weights) {
  if (rows.is_dense() && weights.empty()) return add_dense(rows);
  for (std::size_t row = 0; row < rows.row_count(); ++row) {
    if (!weights.empty() && weights[row] == 0.0F) continue;
    for (const std::uint32_t upcoming : rows.features(std::min(row + 1, rows.row_count() - 1))) {
      if (upcoming < small_ids_.size()) __builtin_prefetch(small_ids_.data() + upcoming, 1);
    }
    rows.for_each_nonzero(row, [this](std::uint32_t feature, float value) {
      Total& total = feature < small_ids_.size() ? small_ids_[feature] : find(feature);
      total.squares += double{value} * double{value};
      total.occurs = true;
      keep_extreme(total.extreme, value);
    });
  }
}

// Plain arrays let the compiler vectorize the inner loop.
void FeatureTotals::add_dense(const RowMatrix& rows) {
  std::vector<double> squares(rows.dense_columns());
  std::vector<float> extremes(rows.dense_columns());
  for (std::size_t row = 0; row < rows.row_count(); ++row) {
    const std::span<const float> values = rows.values(row);
    for (std::size_t j = 0; j < values.size(); ++j) {
      squares[j] += double{values[j]} * double{values[j]};
      extremes[j] = std::abs(values[j]) > std::abs(extremes[j]) ? values[j] : extremes[j];
    }
  }
  for (std::size_t j = 0; j < squares.size(); ++j) {
    Total& total = find(rows.all_features()[j]);
    total.squares += squares[j];
    total.occurs |= extremes[j] != 0.0F;
    keep_extreme(total.extreme, extremes[j]);
  }
}

std::vector<FeatureSize> FeatureTotals::list(std::uint64_t rows) const {
  std::vector<FeatureSize> features;
  const auto add_feature = [&](std::uint32_t id, const Total& total) {
    if (!total.occurs) return;
    const double mean_square = total.squares / static_cast<double>(rows);
    features.push_back({id, static_cast<float>(std::sqrt(mean_square)), total.extreme});
  };
  for (std::uint32_t id = 0; id < small_ids_.size(); ++id) add_feature(id, small_ids_[id]);
  for (const auto& [id, total] : large_ids_) add_feature(id, total);
  return features;
}

}  // namespace hogwild::sgd
