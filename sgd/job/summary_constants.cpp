// Derives the constants of a run from the summary of its rows. See data_summary.hpp.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <set>
#include <utility>

#include "sgd/base/mix64.hpp"
#include "sgd/data/features/input_schema.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/job/data_summary.hpp"

namespace hogwild::sgd {
namespace {

StandardizationOptions make_standardization_options(const RunSettings& settings,
                                                    const SharedRecipe& recipe) {
  StandardizationOptions options{.has_intercept = settings.bias,
                                 .is_warm_start = !settings.init.empty()};
  if (recipe && !recipe->is_plain_matrix()) {
    options.numeric_ids = static_cast<std::uint32_t>(
        std::ranges::count_if(recipe->columns, &RecipeColumn::is_number));
  }
  return options;
}

/// Sets the feature order, scale, standardization and preconditioner in `constants`.
void set_features(const ColumnSummary& columns, const StandardizationOptions& options,
                  RunConstants& constants) {
  Standardization standardization = fit_standardization(columns, options);
  constants.outliers = std::move(standardization.outliers);
  constants.scale_exponent = columns.scale_exponent;
  if (standardization.changes_rows()) {
    constants.scale_exponent = std::ilogb(standardization.common_factor);
    for (float& factor : standardization.factor) factor /= standardization.common_factor;
    constants.feature_scale = std::move(standardization.factor);
    constants.feature_mean = std::move(standardization.mean);
  }
  std::vector<double> mean_squares(columns.features.size());
  constants.feature_ids.resize(columns.features.size());
  for (std::uint32_t j = 0; j < columns.features.size(); ++j) {
    constants.feature_ids[j] = columns.features[j].id;
    const double centre = constants.subtracted_mean(j);
    const double root = centre == 0.0 ? columns.features[j].root_mean_square
                                      : std::sqrt(columns.entry_stats(j).mean_square(centre));
    mean_squares[j] = std::pow(root * constants.total_scale(j), 2);
  }
  constants.preconditioner = compute_preconditioner(mean_squares, constants.rows);
}

/// Returns the statistics of the regression targets minus `offset`. The median and its deviation
/// are estimates.
TargetStats derive_target_stats(const LabelSummary& labels, double offset) {
  ValueSketch targets = labels.targets;
  for (WeightedValue& target : targets) target.value -= offset;
  TargetStats stats = compute_target_stats(std::move(targets));
  if (labels.residual_spread > 0)
    stats.huber_halvings = count_huber_halvings(stats, labels.residual_spread);
  return stats;
}

/// Returns RunConstants::positive_shares for the classes in `encoding`.
std::vector<double> derive_positive_shares(const DataSummary& all, const LabelEncoding& encoding) {
  std::vector<double> shares(encoding.labels.size());
  for (const ClassCount& count : all.labels.classes) {
    double& share = shares[encoding.find_output(static_cast<float>(count.label))];
    share = std::min(1.0, share + count.weight / all.columns.total_weight());
  }
  if (encoding.is_binary()) shares.erase(shares.begin());
  return shares;
}

/// Returns true if `labels` are to be read as regression targets.
bool are_targets(const LabelSummary& labels, LabelKind kind) {
  if (kind != LabelKind::kGuess) return kind == LabelKind::kRegression;
  std::map<double, std::uint64_t> counts;
  for (const ClassCount& count : labels.classes) {
    if (count.rows > 0) counts[count.label] = count.rows;
  }
  return labels.may_be_targets && (!labels.may_be_classes || look_like_targets(counts));
}

/// Returns the encoding that infer_label_encoding() and declare_labels() give for the rows of
/// `all`.
std::expected<LabelEncoding, std::string> choose_encoding(const DataSummary& all,
                                                          const RunSettings& settings,
                                                          LabelKind kind) {
  const LabelSummary& labels = all.labels;
  const bool is_regression = are_targets(labels, kind);
  if (is_regression ? !labels.may_be_targets : !labels.may_be_classes) {
    return std::unexpected(fmt::format(
        "some nodes have labels that cannot be read as {}; check --loss, and give it on all nodes",
        is_regression ? "numbers" : "classes"));
  }
  if (is_regression) {
    if (!settings.bias || labels.targets.empty()) return LabelEncoding::regression();
    const auto [min, max] = std::ranges::minmax(labels.targets, {}, &WeightedValue::value);
    return LabelEncoding::regression(choose_label_offset(min.value, max.value));
  }
  std::set<float> classes(settings.labels.begin(), settings.labels.end());
  for (const ClassCount& count : labels.classes) classes.insert(static_cast<float>(count.label));
  if (!settings.labels.empty() && classes.size() > settings.labels.size())
    return std::unexpected("a shard has a label that is not in --labels " +
                           format_label_list(settings.labels));
  if (classes.size() < 2) {
    return std::unexpected(
        "all rows have the same label; add rows of another class, or list all classes with "
        "--labels");
  }
  if (!labels.is_multilabel && settings.labels.empty()) {
    if (auto valid = validate_class_count(classes.size(), all.rows()); !valid)
      return std::unexpected(valid.error());
  }
  return LabelEncoding{{classes.begin(), classes.end()}, labels.is_multilabel};
}

/// Returns the segments of all summaries, in the order of the files.
std::vector<SegmentSummary> merge_segments(std::span<const DataSummary> summaries) {
  std::vector<SegmentSummary> segments;
  for (const DataSummary& summary : summaries)
    segments.insert(segments.end(), summary.segments.begin(), summary.segments.end());
  std::ranges::sort(segments, {}, &SegmentSummary::index);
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

/// Checks that all `parts` fit the width of the widest array among them, which is 0 without arrays.
std::expected<void, std::string> validate_widths(std::span<const DataSummary* const> parts,
                                                 std::uint32_t widest) {
  for (const DataSummary* part : parts) {
    std::uint32_t id_count = 0;
    for (const FeatureSize& feature : part->columns.features)
      id_count = std::max(id_count, feature.id + 1);
    const auto valid =
        validate_input({.array_columns = widest},
                       {.array_columns = part->array_columns, .feature_count = id_count});
    if (!valid) return std::unexpected("the shards differ: " + valid.error());
  }
  return {};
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

RunConstants derive_constants(const DataSummary& all, const LabelEncoding& encoding,
                              const RunSettings& settings, const SharedRecipe& recipe) {
  RunConstants constants;
  constants.rows = all.rows();
  constants.train_fingerprint = all.fingerprint;
  constants.test_fingerprint = all.test_fingerprint;
  constants.array_columns = all.array_columns;
  constants.mean_weight = all.columns.mean_weight;
  constants.labels = encoding;
  if (encoding.is_regression()) {
    constants.positive_shares = {0};
    constants.target_stats = derive_target_stats(all.labels, encoding.offset);
  } else {
    constants.positive_shares = derive_positive_shares(all, encoding);
  }
  set_features(all.columns, make_standardization_options(settings, recipe), constants);
  return constants;
}

std::expected<RunConstants, std::string> merge_summaries(std::span<const DataSummary> summaries,
                                                         const RunSettings& settings,
                                                         const SharedRecipe& recipe,
                                                         LabelKind kind) {
  const std::unexpected<std::string> impossible(
      "the data summaries of the members have impossible row counts or values");
  // Sort the summaries, because floating-point sums depend on the order of their terms.
  std::vector<const DataSummary*> parts;
  for (const DataSummary& summary : summaries) {
    if (summary.rows() > 0) parts.push_back(&summary);
  }
  std::ranges::sort(parts, {}, &DataSummary::fingerprint);
  const auto test_fingerprint = find_test_fingerprint(parts);
  if (!test_fingerprint) return std::unexpected(test_fingerprint.error());
  DataSummary all = combine_summaries(parts);
  all.segments = merge_segments(summaries);
  all.fingerprint = hash_training_data(parts, all.segments);
  all.test_fingerprint = settings.has_private_test ? 0 : *test_fingerprint;
  if (all.rows() > kMaxRunRows || all.segments.size() > kMaxTextSegments) return impossible;
  if (all.columns.features.empty())
    return std::unexpected("no row has a feature; expected some to learn from");

  auto valid = validate_widths(parts, all.array_columns);
  if (!valid) return std::unexpected(valid.error());
  const auto encoding = choose_encoding(all, settings, kind);
  if (!encoding) return std::unexpected(encoding.error());
  valid = validate_model_size(all.columns.features.size(), encoding->output_count());
  if (!valid) return std::unexpected(valid.error());

  RunConstants constants = derive_constants(all, *encoding, settings, recipe);
  if (!has_usable_scales(constants)) return impossible;
  constants.segments = std::move(all.segments);
  if (constants.segments.empty()) {
    for (const DataSummary* part : parts)
      constants.shards.push_back({part->fingerprint, part->rows()});
  }
  return constants;
}

Standardization make_standardization(const RunConstants& constants, float row_scale) {
  Standardization standardization{.mean = constants.feature_mean,
                                  .factor = constants.feature_scale,
                                  .common_factor = std::ldexp(1.0F, constants.scale_exponent)};
  for (float& factor : standardization.factor) factor *= standardization.common_factor;
  return std::move(standardization).for_scaled_rows(row_scale);
}

}  // namespace hogwild::sgd
