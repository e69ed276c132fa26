// Derives the constants of a run from the summaries of its members. See data_summary.hpp.
#include <algorithm>
#include <cmath>
#include <map>
#include <numeric>
#include <optional>
#include <ranges>
#include <set>
#include <utility>

#include "sgd/base/mix64.hpp"
#include "sgd/data/features/input_schema.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/data/training/column_statistics.hpp"
#include "sgd/job/data_summary.hpp"

namespace hogwild::sgd {
namespace {

/// The size of the simulated table from which the median row norm is estimated. The sum of further
/// columns varies little in comparison.
constexpr std::size_t kSimulatedRows = 4096;
constexpr std::size_t kMaxSimulatedColumns = 32;

/// Returns kSimulatedRows values that are distributed like `sketch`, in an order that `seed` picks.
/// REQUIRES: `sketch` is not empty.
std::vector<double> simulate_column(const ValueSketch& sketch, std::uint64_t seed) {
  const double weight_per_row = measure_moments(sketch).weight() / kSimulatedRows;
  std::vector<double> values(kSimulatedRows);
  std::size_t next = 0;
  double passed = sketch.front().weight;
  for (std::size_t row = 0; row < kSimulatedRows; ++row) {
    const double quantile = (static_cast<double>(row) + 0.5) * weight_per_row;
    while (passed < quantile && next + 1 < sketch.size()) passed += sketch[++next].weight;
    values[row] = sketch[next].value;
    // std::shuffle differs between libraries, but all members must get the same result.
    std::swap(values[row], values[mix64(seed * kSimulatedRows + row) % (row + 1)]);
  }
  return values;
}

/// The columns of a summary in the feature order of a run, and in the units of the input.
class SummaryColumns final : public ColumnStatistics {
 public:
  /// Orders the features of `summary` by descending frequency, and appends the other ids below
  /// `declared_features`. `summary` must outlive this object. For `numeric_ids`, see
  /// StandardizationOptions.
  SummaryColumns(const DataSummary& summary, std::uint32_t declared_features,
                 std::optional<std::uint32_t> numeric_ids)
      : summary_(summary), numeric_ids_(numeric_ids), positions_(summary.features.size()) {
    std::iota(positions_.begin(), positions_.end(), 0U);
    std::ranges::stable_sort(positions_, std::ranges::greater{},
                             [&](std::uint32_t i) { return summary.frequency[i]; });
    for (const std::uint32_t i : positions_) ids_.push_back(summary.features[i]);
    std::ranges::set_difference(std::views::iota(0U, declared_features), summary.features,
                                std::back_inserter(ids_));
  }

  [[nodiscard]] DataShape shape() const override {
    return {.rows = summary_.rows,
            .nonzeros = std::accumulate(summary_.frequency.begin(), summary_.frequency.end(),
                                        std::uint64_t{0}),
            .feature_ids = ids_,
            .has_unit_rows = !summary_.norms.empty() && summary_.norms.back().exponent == -1};
  }

  [[nodiscard]] SampleSums sum_columns(std::uint32_t count) const override {
    SampleSums sums{static_cast<double>(summary_.rows), static_cast<double>(shape().nonzeros)};
    for (std::uint32_t j = 0; j < count; ++j) {
      sums.columns.push_back({frequency(j), frequency(j) * static_cast<double>(stats(j).mean),
                              sums.rows * mean_square(j, 0.0)});
    }
    return sums;
  }

  [[nodiscard]] std::vector<ColumnScale> measure_scales(std::span<const std::uint32_t> columns,
                                                        std::uint64_t /*max_rows*/) const override {
    std::vector<ColumnScale> scales;
    for (const std::uint32_t j : columns)
      scales.push_back(measure_column_scale(summary_.describe_column(ids_[j])));
    return scales;
  }

  [[nodiscard]] std::map<std::uint32_t, double> find_huge_values(
      double limit, const ColumnFilter& is_rare) const override {
    std::map<std::uint32_t, double> largest;
    for (std::uint32_t j = 0; j < positions_.size(); ++j) {
      const double magnitude = std::abs(static_cast<double>(stats(j).extreme));
      if (magnitude > limit && is_rare(j)) largest[j] = magnitude;
    }
    return largest;
  }

  // Estimates the median norm from simulated rows, in which the numeric columns are independent.
  // Categories and words add nearly the same amount to every row, so their mean stands for them.
  // The root mean square would be simpler, but it exceeds the median of skewed columns, and a run
  // on shards would then often take steps of half the size that one node takes.
  [[nodiscard]] double measure_typical_norm(const Standardization& standardization) const override {
    std::vector<double> squared_norms(kSimulatedRows);
    double common_part = 0.0;
    std::size_t simulated_columns = 0;
    for (std::uint32_t j = 0; j < ids_.size(); ++j) {
      const auto centre = static_cast<double>(standardization.mean[j]);
      const auto factor = static_cast<double>(standardization.factor[j]);
      const ValueSketch* const sketch = summary_.find_sketch(ids_[j]);
      const bool is_numeric = !numeric_ids_ || ids_[j] < *numeric_ids_;
      if (sketch == nullptr || sketch->empty() || !is_numeric ||
          simulated_columns == kMaxSimulatedColumns) {
        common_part += factor * factor * typical_square(j, centre);
        continue;
      }
      const std::vector<double> values = simulate_column(*sketch, ++simulated_columns);
      for (std::size_t row = 0; row < kSimulatedRows; ++row)
        squared_norms[row] += std::pow(factor * (values[row] - centre), 2);
    }
    // Rows without entries do not count. Only a forged summary leads to NaN.
    std::erase_if(squared_norms, [&](double square) { return !(square + common_part > 0.0); });
    if (squared_norms.empty()) return 0.0;
    const auto median = squared_norms.begin() + std::ssize(squared_norms) / 2;
    std::ranges::nth_element(squared_norms, median);
    return std::sqrt(*median + common_part);
  }

  /// Returns the mean of (x − centre)² in column `j`, over all rows.
  [[nodiscard]] double mean_square(std::uint32_t j, double centre) const {
    const double share = frequency(j) / static_cast<double>(summary_.rows);
    const double offset = static_cast<double>(stats(j).mean) - centre;
    const auto deviation = static_cast<double>(stats(j).deviation);
    return share * (offset * offset + deviation * deviation) + (1 - share) * centre * centre;
  }

 private:
  /// Returns mean_square(), but by sample weight and without outliers if the column has a sketch.
  [[nodiscard]] double typical_square(std::uint32_t j, double centre) const {
    const ValueSketch* const sketch = summary_.find_sketch(ids_[j]);
    if (sketch == nullptr) return mean_square(j, centre);
    const ColumnScale scale = measure_column_scale(*sketch);
    return std::pow(scale.inlier_deviation, 2) + std::pow(scale.centre - centre, 2);
  }
  [[nodiscard]] double frequency(std::uint32_t j) const {
    return j < positions_.size() ? summary_.frequency[positions_[j]] : 0;
  }
  [[nodiscard]] EntryStats stats(std::uint32_t j) const {
    return j < positions_.size() ? summary_.entries[positions_[j]] : EntryStats{};
  }

  const DataSummary& summary_;
  std::optional<std::uint32_t> numeric_ids_;
  std::vector<std::uint32_t>
      positions_;                   ///< The position in the summary of each column that occurs.
  std::vector<std::uint32_t> ids_;  ///< The feature id of each column.
};

/// Returns the exponent of the RowScale that TrainingSetBuilder chooses for rows with these
/// `norms`.
std::int32_t find_scale_exponent(const std::vector<NormCount>& norms) {
  ValueSketch exponents;
  for (const auto [exponent, rows] : norms)
    exponents.push_back({static_cast<double>(exponent), static_cast<double>(rows)});
  if (exponents.empty()) return 0;
  return std::min(0, -1 - static_cast<std::int32_t>(find_weighted_median(exponents)));
}

/// Sets the feature order, scale, standardization and preconditioner in `constants`.
void set_features(const DataSummary& all, const SummaryColumns& columns,
                  const StandardizationOptions& options, RunConstants& constants) {
  const auto ids = columns.shape().feature_ids;
  constants.feature_ids.assign(ids.begin(), ids.end());
  Standardization standardization = fit_standardization(columns, options);
  constants.outliers = std::move(standardization.outliers);
  if (standardization.changes_rows()) {
    constants.scale_exponent = std::ilogb(standardization.common_factor);
    for (float& factor : standardization.factor) factor /= standardization.common_factor;
    constants.feature_scale = std::move(standardization.factor);
    constants.feature_mean = std::move(standardization.mean);
  } else {
    constants.scale_exponent = find_scale_exponent(all.norms);
  }
  std::vector<double> mean_square;
  for (std::uint32_t j = 0; j < ids.size(); ++j) {
    mean_square.push_back(columns.mean_square(j, constants.subtracted_mean(j)) *
                          std::pow(constants.total_scale(j), 2));
  }
  constants.preconditioner = compute_preconditioner(mean_square, constants.rows);
}

/// Returns the statistics of the regression targets minus `offset`. The median and its deviation
/// are estimates.
TargetStats derive_target_stats(const DataSummary& all, double offset) {
  if (all.targets.empty()) return {};
  ValueSketch targets = all.targets;
  for (WeightedValue& target : targets) target.value -= offset;
  const Moments moments = measure_moments(targets);
  TargetStats stats{.mean = moments.mean(),
                    .stddev = moments.deviation(),
                    .median = find_weighted_median(targets)};
  for (WeightedValue& target : targets) target.value = std::abs(target.value - stats.median);
  stats.median_abs_deviation = find_weighted_median(targets);
  if (all.residual_spread > 0)
    stats.huber_halvings = count_huber_halvings(stats, all.residual_spread);
  return stats;
}

/// Returns RunConstants::positive_shares for the classes in `encoding`.
std::vector<double> derive_positive_shares(const DataSummary& all, const LabelEncoding& encoding) {
  std::vector<double> shares(encoding.labels.size());
  for (std::size_t i = 0; i < all.labels.size(); ++i)
    shares[encoding.find_output(all.labels[i])] =
        std::min(1.0, all.label_weights[i] / all.total_weight());
  if (encoding.is_binary()) shares.erase(shares.begin());
  return shares;
}

/// Sets the label encoding in `constants` as infer_label_encoding() and apply_schema() would, and
/// the statistics of the labels. Fails if a label is not in the schema, or the text has one class.
/// REQUIRES: constants.segments is set.
std::expected<void, std::string> set_labels(const DataSummary& all, const RunSettings& settings,
                                            RunConstants& constants) {
  const DeclaredSchema& schema = settings.schema;
  std::set<float> labels(schema.labels.begin(), schema.labels.end());
  labels.insert(all.labels.begin(), all.labels.end());
  if (!schema.labels.empty() && labels.size() > schema.labels.size()) {
    return std::unexpected("a shard has a label that is not in --labels " + schema.format_labels());
  }
  if (labels.empty()) {
    constants.labels = LabelEncoding::regression();
    if (settings.bias && !all.targets.empty()) {
      const auto [min, max] = std::ranges::minmax(all.targets, {}, &WeightedValue::value);
      constants.labels.offset = choose_label_offset(min.value, max.value);
    }
    constants.positive_shares = {0};
    constants.target_stats = derive_target_stats(all, constants.labels.offset);
    return {};
  }
  if (labels.size() == 1 && !constants.segments.empty()) {
    return std::unexpected(
        "all rows have the same label; add rows of another class, or list all classes with "
        "--labels");
  }
  if (labels.size() == 1) labels.insert(*labels.begin() == 0.0F ? 1.0F : -*labels.begin());
  constants.labels = {.labels = {labels.begin(), labels.end()}, .is_multilabel = all.is_multilabel};
  constants.positive_shares = derive_positive_shares(all, constants.labels);
  return {};
}

/// Returns the segments of all summaries, in the order of the text.
std::vector<SegmentSummary> merge_segments(std::span<const DataSummary> summaries) {
  std::map<std::uint64_t, SegmentSummary> by_index;
  for (const DataSummary& summary : summaries) {
    for (const SegmentSummary& segment : summary.segments) by_index[segment.index] = segment;
  }
  std::vector<SegmentSummary> segments;
  for (const auto& [index, segment] : by_index) segments.push_back(segment);
  return segments;
}

/// Returns a hash of the training rows. For text, it does not depend on the number of members.
std::uint64_t hash_training_data(std::span<const DataSummary* const> parts,
                                 const std::vector<SegmentSummary>& segments) {
  std::uint64_t hash = 0;
  for (const SegmentSummary& segment : segments) hash = mix64(hash) + segment.fingerprint;
  if (!segments.empty()) return hash;
  for (const DataSummary* part : parts) hash += mix64(part->fingerprint);
  return hash;
}

/// Returns the fingerprint of the test data that the members share, or 0. Fails if they differ.
std::expected<std::uint64_t, std::string> find_test_fingerprint(
    std::span<const DataSummary* const> parts) {
  std::uint64_t found = 0;
  for (const DataSummary* part : parts) {
    if (part->test_fingerprint == 0) continue;
    if (found != 0 && found != part->test_fingerprint) {
      return std::unexpected("members have different test data, with fingerprints " + hex(found) +
                             " and " + hex(part->test_fingerprint) +
                             "; give all members the same --test, or none");
    }
    found = part->test_fingerprint;
  }
  return found;
}

/// Returns the width of the parts that are arrays, or 0. Fails if another part does not fit it.
std::expected<std::uint32_t, std::string> find_array_columns(
    std::span<const DataSummary* const> parts) {
  std::uint32_t widest = 0;
  for (const DataSummary* part : parts) widest = std::max(widest, part->array_columns);
  for (const DataSummary* part : parts) {
    const auto valid =
        validate_input({.array_columns = widest},
                       {.array_columns = part->array_columns,
                        .feature_count = part->features.empty() ? 0 : part->features.back() + 1});
    if (!valid) return std::unexpected("the shards differ: " + valid.error());
  }
  return widest;
}

/// Returns true if the scales in `constants` are usable. Only forged or absurd summaries fail.
bool has_usable_scales(const RunConstants& constants) {
  const auto is_finite = [](float value) { return std::isfinite(value); };
  const auto is_factor = [](float value) { return std::isnormal(value) && value > 0; };
  return constants.scale_exponent >= -kMaxScaleExponent &&
         constants.scale_exponent <= kMaxScaleExponent &&
         std::ranges::all_of(constants.preconditioner, is_factor) &&
         std::ranges::all_of(constants.feature_scale, is_factor) &&
         std::ranges::all_of(constants.feature_mean, is_finite) &&
         std::ranges::all_of(constants.outliers, is_factor, &OutlierFeature::ratio);
}

}  // namespace

StandardizationOptions make_standardization_options(const RunSettings& settings,
                                                    std::string_view recipe) {
  StandardizationOptions options{.has_intercept = settings.bias,
                                 .is_warm_start = !settings.init.empty()};
  if (const auto parsed = parse_recipe(recipe, "recipe"); parsed && !parsed->is_plain_matrix()) {
    options.numeric_ids = static_cast<std::uint32_t>(
        std::ranges::count_if(parsed->columns, &RecipeColumn::is_number));
  }
  return options;
}

std::expected<RunConstants, std::string> merge_summaries(std::span<const DataSummary> summaries,
                                                         const RunSettings& settings,
                                                         std::string_view recipe) {
  const std::unexpected<std::string> impossible(
      "the data summaries of the members have impossible row counts or values");
  // Sort the summaries, because floating-point sums depend on the order of their terms.
  std::vector<const DataSummary*> parts;
  for (const DataSummary& summary : summaries) {
    if (summary.rows > 0) parts.push_back(&summary);
  }
  std::ranges::sort(parts, {}, &DataSummary::fingerprint);
  const auto test_fingerprint = find_test_fingerprint(parts);
  if (!test_fingerprint) return std::unexpected(test_fingerprint.error());
  const auto array_columns = find_array_columns(parts);
  if (!array_columns) return std::unexpected(array_columns.error());
  const DataSummary all = combine_summaries(parts);
  if (!all.targets.empty() && !all.labels.empty()) {
    return std::unexpected(
        "some shards have regression targets and others have classes; use the same --loss on all "
        "nodes");
  }

  RunConstants constants;
  constants.rows = all.rows;
  constants.array_columns = *array_columns;
  constants.mean_weight = all.mean_weight;
  constants.segments = merge_segments(summaries);
  if (settings.is_sharded) {
    for (const DataSummary* part : parts)
      constants.shards.push_back({part->fingerprint, part->rows});
  }
  constants.train_fingerprint = hash_training_data(parts, constants.segments);
  constants.test_fingerprint = settings.has_private_test ? 0 : *test_fingerprint;
  if (all.rows == 0 || all.rows > kMaxRunRows || all.features.empty() ||
      constants.segments.size() > kMaxTextSegments) {
    return impossible;
  }
  const DeclaredSchema& schema = settings.schema;
  if (auto set = set_labels(all, settings, constants); !set) return std::unexpected(set.error());
  if (schema.features > 0 && all.features.back() >= schema.features) {
    return std::unexpected("a shard has features beyond --features " +
                           std::to_string(schema.features));
  }
  const StandardizationOptions options = make_standardization_options(settings, recipe);
  const SummaryColumns columns(all, schema.features, options.numeric_ids);
  const auto fits =
      validate_model_size(columns.shape().feature_ids.size(), constants.labels.output_count());
  if (!fits) return std::unexpected(fits.error());
  set_features(all, columns, options, constants);
  if (!has_usable_scales(constants)) return impossible;
  return constants;
}

}  // namespace hogwild::sgd
