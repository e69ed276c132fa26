#include "sgd/job/stages/leak_warning.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <numeric>
#include <vector>

namespace hogwild::sgd {
namespace {

constexpr double kMaxRelativeError = 0.02;

/// Returns the share of the variance of the scores above which a column decides. Without the other
/// columns, a regression would have their share as its error, while few classes would change.
double min_deciding_share(const LinearModel& model) {
  return model.is_regression() ? 1 - kMaxRelativeError : 0.8;
}

/// Returns the column of a table that decides, unless it is text, which is expected to.
std::optional<std::string> find_deciding_column(const LinearModel& model, const FeatureInfo& info,
                                                std::span<const ColumnShare> ranked) {
  const auto is_used = [](const RecipeColumn& column) {
    return column.kind != ColumnKind::kIgnored && column.kind != ColumnKind::kWeight;
  };
  if (std::ranges::count_if(info.columns, is_used) < 2) return std::nullopt;
  if (ranked.empty() || ranked[0].share <= min_deciding_share(model)) return std::nullopt;
  const auto column = std::ranges::find(info.columns, ranked[0].name, &RecipeColumn::name);
  if (column == info.columns.end() || !is_used(*column) || column->kind == ColumnKind::kText)
    return std::nullopt;
  return column->name;
}

/// Returns the zero-based column of an array that decides.
std::optional<std::ptrdiff_t> find_deciding_feature(const LinearModel& model,
                                                    const RunConstants& constants) {
  if (constants.array_columns < 2) return std::nullopt;
  const std::size_t outputs = model.output_count();
  std::vector<double> variances(constants.array_columns);
  for (std::size_t index = 0; index < constants.feature_ids.size(); ++index) {
    const std::uint32_t id = constants.feature_ids[index];
    const auto found = std::ranges::equal_range(model.feature, id);
    if (found.empty() || id >= variances.size()) continue;
    const auto row = static_cast<std::size_t>(found.begin() - model.feature.begin());
    const double spread = constants.preconditioner[index] / constants.total_scale(index);
    for (const double weight : std::span(model.weight).subspan(row * outputs, outputs))
      variances[id] += std::pow(weight * spread, 2);
  }
  const auto largest = std::ranges::max_element(variances);
  const double total = std::accumulate(variances.begin(), variances.end(), 0.0);
  if (!(*largest > min_deciding_share(model) * total)) return std::nullopt;
  return largest - variances.begin();
}

/// Returns Metrics::relative_error() on the test rows, or else on the training rows.
double find_relative_error(const RunSpec& spec, const EvaluationReport& result) {
  constexpr std::uint64_t kMinRows = 100;  // One column may fit fewer rows by chance.
  const RunConstants& constants = spec.constants;
  if (result.metrics.rows > 0) return result.metrics.relative_error();
  if (constants.rows < kMinRows || constants.labels.is_multilabel) return kUnknown;
  if (is_regression(spec.settings.loss))
    return std::pow(result.train_rmse / constants.target_stats.stddev, 2);
  const std::vector<double>& shares = constants.positive_shares;
  double majority = shares.size() == 1 ? 1 - shares[0] : 0;
  for (const double share : shares) majority = std::max(majority, share);
  return (1 - result.train_accuracy) / (1 - majority);
}

}  // namespace

std::optional<std::string> describe_leak(const RunSpec& spec, const LinearModel& model,
                                         const FeatureInfo& info, const EvaluationReport& result) {
  const auto column = find_deciding_column(model, info, result.column_shares);
  const auto feature = find_deciding_feature(model, spec.constants);
  if ((!column && !feature) || !(find_relative_error(spec, result) < kMaxRelativeError))
    return std::nullopt;
  constexpr std::string_view kFinding =
      "alone predicts nearly every label; if it is not available at prediction time, leave it out";
  if (!column) return fmt::format("feature {} {}", *feature + 1, kFinding);
  return fmt::format(R"(column "{0}" {1} with --columns '{0}=ignored')", *column, kFinding);
}

}  // namespace hogwild::sgd
