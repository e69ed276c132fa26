#include "sgd/job/outlier_warning.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cmath>
#include <vector>

#include "sgd/base/text_buffer.hpp"
#include "sgd/table/recipe/recipe.hpp"

namespace hogwild::sgd {
namespace {

// The thresholds in this file are judgements,
// which trade missed outliers against needless warnings.

/// Returns the number or the date from which `column` has made the feature `value`.
std::string format_source_value(const Column& column, float value) {
  const NumberScale& scale = *column.scale();
  return column.format_number(scale.mean + scale.divisor() * static_cast<double>(value));
}

/// Returns true if `value`, which a `gap` separates from the rest of its column, may stand for a
/// missing value; see ColumnScale::gap. Many good columns have a moderate gap, so such a gap counts
/// only for a customary placeholder, such as -1, 999 or a date.
bool may_be_placeholder(std::string_view value, float gap) {
  constexpr float kWideGap = 0.9F;
  const bool is_customary = parse_date(value, DateOrder::kBySeparator) || value == "-1" ||
                            value.starts_with("-9") || value.starts_with("99");
  return gap > (is_customary ? 0.0F : kWideGap);
}

}  // namespace

std::string describe_outliers(std::span<const OutlierFeature> outliers,
                              std::span<const std::uint32_t> feature_ids,
                              const SharedRecipe& recipe) {
  constexpr float kMinReportedRatio = 2;
  if (outliers.empty()) return {};
  const std::vector<const Column*> columns = list_number_columns(recipe);
  const Column unnamed{.reading = NumericColumn()};

  // Sort the features into those with extreme values, and those with too little precision.
  std::vector<std::string> findings;
  std::vector<std::string> blurred;
  for (const OutlierFeature& outlier : outliers) {
    const std::uint32_t id = feature_ids[outlier.index];
    const Column& column = id < columns.size() ? *columns[id] : unnamed;
    const std::string name =
        column.name.empty() ? std::to_string(id + 1) : quote_value(column.name);
    const std::string value = format_source_value(column, outlier.extreme);

    if (outlier.is_blurred) {
      blurred.push_back(name);
    } else if (outlier.ratio >= kMinReportedRatio) {
      findings.push_back(
          fmt::format("a few values of feature {} dwarf all its others, such as {}", name, value));
    } else if (may_be_placeholder(value, outlier.gap)) {
      findings.push_back(
          fmt::format("the value {} of feature {} lies far from all its others", value, name));
    }
  }

  // Each of the two kinds gets one warning, with its remedy.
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
