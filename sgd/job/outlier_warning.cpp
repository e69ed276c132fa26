#include "sgd/job/outlier_warning.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cmath>
#include <vector>

#include "sgd/data/features/recipe.hpp"
#include "sgd/data/features/table_stats.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the number or the date from which `column` has made the feature `value`.
std::string format_source_value(const RecipeColumn& column, float value) {
  constexpr double kMaxDays = 1e7;
  constexpr double kRoundingError = 1e-6;
  const double source = column.mean + column.divisor() * static_cast<double>(value);
  if (column.kind == ColumnKind::kDate && std::abs(source) < kMaxDays)
    return format_date(std::round(source));
  if (std::abs(source) >= 1e6) return fmt::format("{:.7g}", source);
  return fmt::format("{:.6g}",
                     std::abs(source) < kRoundingError * std::abs(column.mean) ? 0.0 : source);
}

/// Returns true if the isolated `value` may stand for a missing one; see ColumnScale::gap. Many
/// good columns have a moderate gap, so there it takes a value that is customary for the purpose.
bool may_be_placeholder(const RecipeColumn& column, std::string_view value, float gap) {
  constexpr float kWideGap = 0.9F;
  const bool is_customary = column.kind == ColumnKind::kDate || value == "-1" ||
                            value.starts_with("-9") || value.starts_with("99");
  return gap > (is_customary ? 0.0F : kWideGap);
}

}  // namespace

std::string describe_outliers(std::span<const OutlierFeature> outliers,
                              std::span<const std::uint32_t> feature_ids,
                              const SharedRecipe& recipe) {
  constexpr float kMinReportedRatio = 2;
  if (outliers.empty()) return {};
  const std::vector<RecipeColumn> columns = list_number_columns(recipe);
  std::vector<std::string> findings;
  std::vector<std::string> blurred;
  for (const OutlierFeature& outlier : outliers) {
    const std::uint32_t id = feature_ids[outlier.index];
    const RecipeColumn column = id < columns.size() ? columns[id] : RecipeColumn{.deviation = 1};
    const std::string name =
        column.name.empty() ? std::to_string(id + 1) : quote_value(column.name);
    const std::string value = format_source_value(column, outlier.extreme);
    if (outlier.is_blurred) {
      blurred.push_back(name);
    } else if (outlier.ratio >= kMinReportedRatio) {
      findings.push_back(
          fmt::format("a few values of feature {} dwarf all its others, such as {}", name, value));
    } else if (may_be_placeholder(column, value, outlier.gap)) {
      findings.push_back(
          fmt::format("the value {} of feature {} lies far from all its others", value, name));
    }
  }
  std::vector<std::string> warnings;
  if (!findings.empty()) {
    warnings.push_back(
        format_name_list(findings) +
        "; such values count as they are, which can distort the model; if they are mistakes or "
        "stand for missing values, remove them (in a table, leave the fields empty)");
  }
  if (!blurred.empty()) {
    warnings.push_back(
        fmt::format("the values of feature {} differ only from about their seventh digit on, which "
                    "single precision blurs; subtract a typical value from them",
                    format_name_list(blurred)));
  }
  return fmt::format("{}", fmt::join(warnings, "; "));
}

}  // namespace hogwild::sgd
