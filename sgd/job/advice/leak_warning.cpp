// Warns of a leak: an input that is derived from the label, and makes a model look nearly perfect.
//
// To find the source, it ranks the features by the variance that each adds to the score. That is
// about (weight·spread)², where the spread is the feature's root mean square. For example, the
// weights 0.5, 2 and 1 with the spreads 20, 1 and 1 give the variances 100, 4 and 1. The first
// feature has 95 % of the total, and is the only leading feature, although its weight is the
// smallest.

#include "sgd/job/advice/leak_warning.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <ranges>
#include <vector>

#include "sgd/base/text_buffer.hpp"
#include "sgd/rows/training/feature_index.hpp"

namespace hogwild::sgd {
namespace {

// The thresholds in this file are heuristics that trade missed leaks against warnings about targets
// that are simply easy to predict.

constexpr double kMaxRelativeError = 0.02;
/// The leading columns or features are the smallest set that together accounts for this fraction of
/// the total.
constexpr double kLeadingShare = 0.9;

/// Returns the ids of the fewest features whose effects have kLeadingShare of the total variance,
/// the largest first. The list ends after `max_count` features.
std::vector<std::uint32_t> find_leading_features(const LinearModel& model,
                                                 const RunConstants& constants,
                                                 std::size_t max_count) {
  const auto rows = FeatureIndex::make_compact(model.feature).to_indices(constants.feature_ids);

  // This heap keeps the largest variances so far, and has the smallest of them at its front.
  std::vector<std::pair<double, std::uint32_t>> largest;
  double total = 0.0;
  for (std::size_t index = 0; index < rows.size(); ++index) {
    const std::size_t row = rows[index];
    if (row == FeatureIndex::kNoIndex) continue;
    // This is the feature's root mean square in the units of the input, which the weights have too.
    const double spread = constants.preconditioner[index] / constants.total_scale(index);
    double variance = 0.0;
    const WeightPattern::Row weights = model.row(row);
    for (const double weight : std::span(model.weight).subspan(weights.first, weights.size)) {
      variance += std::pow(weight * spread, 2);
    }
    total += variance;

    if (largest.size() == max_count && variance < largest.front().first) continue;
    largest.emplace_back(variance, constants.feature_ids[index]);
    std::ranges::push_heap(largest, std::greater());
    if (largest.size() > max_count) {
      std::ranges::pop_heap(largest, std::greater());
      largest.pop_back();
    }
  }
  std::ranges::sort_heap(largest, std::greater());

  std::vector<std::uint32_t> features;
  double sum = 0.0;
  for (const auto& [variance, feature] : largest) {
    if (sum >= kLeadingShare * total) break;
    features.push_back(feature);
    sum += variance;
  }
  return features;
}

/// Returns a clause that names the first two leading `columns` and `features`, or "".
std::string name_sources(std::span<const ColumnShare> columns,
                         std::span<const std::uint32_t> features) {
  constexpr std::size_t kMaxNames = 2;
  constexpr double kMinShare = 0.05;
  std::vector<std::string> names;
  double sum = 0.0;
  for (const ColumnShare& column : columns | std::views::take(kMaxNames)) {
    // The user needs the whole name for --columns.
    const std::string name = quote_value(column.name, column.name.size());
    if (sum < kLeadingShare && column.share > kMinShare) names.push_back(name);
    sum += column.share;
  }
  for (const std::uint32_t feature : features | std::views::take(kMaxNames)) {
    names.push_back(fmt::format("feature {}", feature + 1));
  }
  return names.empty() ? "" : fmt::format(", mainly from {}", fmt::join(names, " and "));
}

/// Returns Metrics::relative_error() on the test rows, or else on the training rows.
double find_relative_error(const RunSpec& spec, const EvaluationReport& result) {
  const RunConstants& constants = spec.constants;
  if (result.metrics.rows > 0) return result.metrics.relative_error();
  if (constants.labels.is_multilabel) return kUnknown;
  if (is_regression(spec.settings.loss)) {
    return std::pow(result.train_rmse / constants.target_stats.stddev, 2);
  }

  // Compare the error rate with the baseline of always predicting the largest class. In binary
  // classification, `shares` has only one entry.
  const std::vector<double>& shares = constants.positive_shares;
  double majority = shares.size() == 1 ? 1 - shares[0] : 0;
  for (const double share : shares) majority = std::max(majority, share);
  return (1 - result.train_accuracy) / (1 - majority);
}

}  // namespace

std::optional<std::string> describe_leak(const RunSpec& spec, const LinearModel& model,
                                         const EvaluationReport& result) {
  constexpr std::uint64_t kMinRows = 50;  // Fewer rows may fit by chance.
  const std::uint64_t rows = spec.constants.rows;
  if (rows < kMinRows) return std::nullopt;
  const bool is_almost_perfect = find_relative_error(spec, result) < kMaxRelativeError;
  if (!is_almost_perfect) return std::nullopt;

  // Many features, such as words, can fit any training rows, whereas a leak needs only a few.
  const auto max_leaking = static_cast<std::size_t>(std::sqrt(static_cast<double>(rows)));
  auto features = find_leading_features(model, spec.constants, max_leaking + 1);
  const bool may_be_memorized = features.size() > max_leaking;
  const bool has_test_rows = result.metrics.rows != 0;
  if (!has_test_rows && may_be_memorized) return std::nullopt;

  if (spec.recipe) features.clear();  // The ids of a recipe's features mean nothing to the user.
  const bool may_have_groups =
      spec.recipe && spec.recipe->format == InputFormat::kTable && !spec.constants.has_groups;

  // Classes that are easy to separate also fit their training rows perfectly.
  const char* const first_step =
      has_test_rows ? "" : "Evaluate the model on unseen rows (--test) to rule out overfitting. ";
  return fmt::format(
      "the labels are predicted almost perfectly{}. {}Check whether an input leaks the label, and "
      "leave out any input that is unknown at prediction time{}{}",
      name_sources(model.column_shares, features), first_step,
      model.column_shares.empty() ? "" : " (--columns 'NAME=ignored')",
      may_have_groups ? ". If several rows describe the same subject, mark the subject's id column "
                        "with --columns 'NAME=group'"
                      : "");
}

}  // namespace hogwild::sgd
