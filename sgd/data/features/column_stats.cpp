#include "sgd/data/features/column_stats.hpp"

#include <algorithm>
#include <cmath>
#include <functional>
#include <string_view>

#include "sgd/base/decimal.hpp"
#include "sgd/data/features/parse_values.hpp"

namespace hogwild::sgd {
namespace {

/// A column whose values have more words than this on average is text.
constexpr double kMaxCategoryWords = 3.0;
/// A category with fewer rows than this is learned poorly.
constexpr std::size_t kMinRowsPerValue = 5;
constexpr std::size_t kMinRareValues = 50;
constexpr std::size_t kMaxSampled = 1'000;
/// If this many values are distinct, all are assumed to be.
constexpr std::size_t kMaxCompared = 10'000;

}  // namespace

void NumberStats::add(std::optional<double> number, const std::string& value,
                      TextPosition position) {
  if (!number) {
    if (!first_invalid && !is_missing(value)) first_invalid = InvalidValue{value, position};
    return;
  }
  if (count == 0) first = *number;
  is_consecutive = is_consecutive && *number == first + static_cast<double>(count);
  is_ascending = is_ascending && *number == std::floor(*number) && (count == 0 || *number > last);
  last = *number;
  if (std::abs(*number) > std::abs(extreme)) {
    extreme = *number;
    extreme_line = position.line;
  }
  ++count;
  const double before = *number - mean;
  mean += before / static_cast<double>(count);
  squares += before * (*number - mean);
}

bool NumberStats::has_extreme() const {
  if (count < kMinRowsToInfer) return false;
  const auto others = static_cast<double>(count - 1);
  const double contribution = (extreme - mean) * (extreme - mean) * (others + 1) / others;
  return contribution > squares / 4 && contribution > 10 * 10 * (squares - contribution) / others;
}

void ColumnStats::add(const std::string& value, TextPosition position) {
  if (value.empty()) return;
  ++count_;
  if (!has_duplicate_ && distinct_.size() < kMaxCompared && !distinct_.insert(value).second) {
    has_duplicate_ = true;
    distinct_ = {};
  }
  words_ += 1 + static_cast<std::uint64_t>(std::count(value.begin(), value.end(), ' '));
  has_comma_ = has_comma_ || value.find(',') != std::string::npos;
  if (digits_ != 0U && !is_missing(value)) {
    const bool fits = std::ranges::all_of(value, is_digit) && (!digits_ || digits_ == value.size());
    digits_ = fits ? value.size() : 0;
    has_leading_zero_ = has_leading_zero_ || value.front() == '0';
  }
  auto point = parse_formatted_number(value, '.');
  auto comma = parse_formatted_number(value, ',');
  std::optional<double> month_first;
  std::optional<double> day_first;
  if (!point && !comma) {
    month_first = parse_date(value, DateOrder::kMonthFirst);
    day_first = parse_date(value, DateOrder::kDayFirst);
    // Only the first number can introduce a unit. After plain numbers, "12o" is a typo.
    const bool is_first = unit_.empty() && with_point_.count == 0 && with_comma_.count == 0;
    if (is_first && !month_first && !day_first) unit_ = find_unit(value);
    const std::string_view number = strip_unit(value, unit_);
    if (number.size() < value.size()) {
      point = parse_formatted_number(number, '.');
      comma = parse_formatted_number(number, ',');
    }
  }
  with_point_.add(point, value, position);
  with_comma_.add(comma, value, position);
  month_first_.add(month_first, value, position);
  day_first_.add(day_first, value, position);
  if (with_point_.first_invalid && with_comma_.first_invalid && sampled_ < kMaxSampled) {
    ++sampled_;
    sample_.insert(std::hash<std::string>{}(value));
  }
}

DateOrder ColumnStats::date_order(char decimal_separator) const {
  const bool is_day_first = day_first_.count > month_first_.count ||
                            (day_first_.count == month_first_.count && decimal_separator == ',');
  return is_day_first ? DateOrder::kDayFirst : DateOrder::kMonthFirst;
}

bool ColumnStats::has_ambiguous_date_order() const {
  return month_first_.is_all_valid() && day_first_.is_all_valid() &&
         (month_first_.mean != day_first_.mean || month_first_.squares != day_first_.squares);
}

ColumnKind ColumnStats::kind(char decimal_separator) const {
  if (has_codes()) {
    return has_duplicate_ || count_ < kMinRowsToInfer ? ColumnKind::kCategorical
                                                      : ColumnKind::kIgnored;
  }
  if (numbers(decimal_separator).is_all_valid()) {
    return numbers(decimal_separator).looks_like_row_numbers() ? ColumnKind::kIgnored
                                                               : ColumnKind::kNumeric;
  }
  if (dates(decimal_separator).is_all_valid()) return ColumnKind::kDate;
  if (!numbers(decimal_separator).first_invalid) return ColumnKind::kIgnored;  // all missing
  const double mean_words = static_cast<double>(words_) / static_cast<double>(count_);
  if (mean_words > kMaxCategoryWords) return ColumnKind::kText;
  if (has_duplicate_ || count_ < kMinRowsToInfer) return ColumnKind::kCategorical;
  // Unique categories cannot generalize to other rows, but their words may.
  return mean_words > 1.0 ? ColumnKind::kText : ColumnKind::kIgnored;
}

bool ColumnStats::has_rare_values() const {
  return sample_.size() > kMinRareValues && sample_.size() * kMinRowsPerValue > sampled_;
}

}  // namespace hogwild::sgd
