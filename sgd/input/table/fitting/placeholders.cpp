#include "sgd/input/table/fitting/placeholders.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "sgd/base/decimal.hpp"

namespace hogwild::sgd {
namespace {

// The thresholds in this file are heuristics. The `placeholder` jobs of the recorded table judge
// them. A gap is measured in widths of the range of the ordinary values.

using Values = std::span<const WeightedValue>;

/// Returns true if `value` is written with nines, like −9, 99, 998 or −999.9.
bool has_nines(double value) {
  if (value > -9.0 && value < 96.0) return false;
  std::string digits = format_number(std::abs(value), std::chars_format::fixed);
  std::erase(digits, '.');
  return digits.front() == '9' && digits.back() >= '6' &&
         digits.find_first_not_of('9') >= digits.size() - 1;
}

/// Returns true if `value` is a customary code of surveys and instruments.
bool is_customary_code(const Column& column, double value) {
  if (!column.traits().is_quantity) return false;
  return has_nines(value) || (value <= -1.0 && value >= -9.0 && value == std::floor(value));
}

/// Returns the distance of `value` from the ascending `ordinary` values, in widths of their range.
double measure_gap(double value, Values ordinary) {
  const NumberRange range{ordinary.front().value, ordinary.back().value};
  return std::abs(value - range.clamp(value)) / range.width();
}

/// Returns true if the `ordinary` values among the `extremes` are a few uneven levels, such as the
/// prices 9 and 29, and neither a measurement nor a scale of consecutive integers.
bool has_few_uneven_levels(Values ordinary, const ExtremeValues& extremes) {
  const auto is_uneven = [](WeightedValue a, WeightedValue b) { return b.value - a.value != 1.0; };
  return extremes.values.size() < 2 * ExtremeValues::kPerEnd &&
         std::ranges::adjacent_find(ordinary, is_uneven) != ordinary.end();
}

/// Returns true if the customary `code` is a placeholder beside the `ordinary` values. If
/// `is_gap_trusted` is false, only an impossible sign counts.
bool is_code_a_placeholder(WeightedValue code, Values ordinary, bool is_gap_trusted) {
  constexpr double kMinRows = 2;
  constexpr double kMinGap = 2;
  const bool has_impossible_sign =
      code.value < 0.0 && has_nines(code.value) && ordinary.front().value >= 0.0;
  return code.weight >= kMinRows &&
         (has_impossible_sign || (is_gap_trusted && measure_gap(code.value, ordinary) > kMinGap));
}

/// Returns true if `value`, which is no customary code, is a placeholder beside the `ordinary`
/// values of the column with these `extremes`.
bool is_number_a_placeholder(WeightedValue value, Values ordinary, const ExtremeValues& extremes) {
  constexpr double kMinRows = 5;
  constexpr double kMinGap = 4;
  constexpr std::size_t kMinOrdinaryValues = 5;  // Fewer levels say little about a range.

  // A table with empty fields has its own way to write a missing value. In a column of mostly
  // zeros, both the zeros and a few large values are normal.
  if (extremes.missing > 0 || extremes.zeros > extremes.numbers / 2) return false;
  return value.weight >= kMinRows && ordinary.size() >= kMinOrdinaryValues &&
         measure_gap(value.value, ordinary) > kMinGap;
}

/// Returns the `low` lowest and the `high` highest of the `extremes` of `column` if all of them are
/// placeholders, and otherwise nothing. `is_crossed` is true if the column is a factor of a cross.
std::vector<double> try_ends(const Column& column, const ExtremeValues& extremes, std::size_t low,
                             std::size_t high, bool is_crossed) {
  // A code beside a single other value is already an indicator.
  const Values all = extremes.values;
  if (low + high + 2 > all.size()) return {};
  const Values ordinary = all.subspan(low, all.size() - low - high);

  // A genuine value loses its effect if it shares the indicator, and its interactions in a cross.
  const bool is_mistake_costly = low + high > 1 || extremes.missing > 0 || is_crossed;
  const bool is_gap_trusted = !is_mistake_costly || !has_few_uneven_levels(ordinary, extremes);

  std::vector<double> placeholders;
  for (const Values end : {all.first(low), all.last(high)}) {
    for (const WeightedValue each : end) {
      // Several values that are no codes are a second cluster of genuine values.
      const bool is_placeholder =
          is_customary_code(column, each.value)
              ? is_code_a_placeholder(each, ordinary, is_gap_trusted)
              : low + high == 1 && !is_crossed && is_number_a_placeholder(each, ordinary, extremes);
      if (!is_placeholder) return {};
      placeholders.push_back(each.value);
    }
  }
  return placeholders;
}

}  // namespace

bool choose_placeholders(const ExtremeValues& extremes, const RecipeOptions& options,
                         Column& column) {
  NumberScale* const scale = column.scale();
  if (scale == nullptr || options.find_declaration(column.name) != nullptr) return false;

  // The column is neither declared nor the label, so only a cross can name it.
  const bool is_crossed = options.names_column(column.name);

  // One code can hide another, as 998 hides 999, so choose the largest set that stands apart.
  for (std::size_t low = 0; low < ExtremeValues::kPerEnd; ++low) {
    for (std::size_t high = 0; high < ExtremeValues::kPerEnd; ++high) {
      std::vector<double> found = try_ends(column, extremes, low, high, is_crossed);
      if (found.size() > scale->placeholders.size()) scale->placeholders = std::move(found);
    }
  }
  return !scale->placeholders.empty();
}

std::optional<std::string> describe_placeholders(std::span<const Column> columns) {
  const Column* example = nullptr;
  std::vector<std::string> findings;
  for (const Column& column : columns) {
    if (column.scale() == nullptr) continue;
    for (const double value : column.scale()->placeholders) {
      if (example == nullptr) example = &column;
      findings.push_back(
          fmt::format(R"({} in column "{}")", column.format_exactly(value), column.name));
    }
  }
  if (example == nullptr) return std::nullopt;

  return fmt::format(
      "these values are read as missing, because they repeat and are far from all others: {}; use "
      "--columns '{}={}' to keep a column's values",
      format_name_list(findings), example->name, example->traits().name);
}

}  // namespace hogwild::sgd
