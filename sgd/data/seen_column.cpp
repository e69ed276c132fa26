#include "sgd/data/seen_column.hpp"

#include <algorithm>
#include <cmath>
#include <functional>
#include <string_view>

#include "sgd/data/decimal.hpp"
#include "sgd/data/raw_values.hpp"

namespace hogwild::sgd {
namespace {

/// A column of more words than that on average is text.
constexpr double kFewWords = 3.0;
/// Values of which so few rows have each are learned badly.
constexpr std::size_t kFewRowsOfValue = 5;
constexpr std::size_t kFewValues = 50;
constexpr std::size_t kMostSampled = 1'000;
/// If so many values are different, all are.
constexpr std::size_t kMostCompared = 10'000;

}  // namespace

void SeenNumbers::add(std::optional<double> number, const std::string& value, TextPlace place) {
  if (!number) {
    if (!misfit && !is_missing(value)) misfit = Misfit{value, place};
    return;
  }
  if (count == 0) first = *number;
  counts_up = counts_up && *number == first + static_cast<double>(count);
  ascends = ascends && *number == std::floor(*number) && (count == 0 || *number > last);
  last = *number;
  if (std::abs(*number) > std::abs(largest)) {
    largest = *number;
    largest_line = place.line;
  }
  ++count;
  const double before = *number - mean;
  mean += before / static_cast<double>(count);
  squares += before * (*number - mean);
}

bool SeenNumbers::has_extreme() const {
  if (count < kFewRows) return false;
  const auto others = static_cast<double>(count - 1);
  const double own = (largest - mean) * (largest - mean) * (others + 1) / others;
  return own > squares / 4 && own > 10 * 10 * (squares - own) / others;
}

void SeenColumn::add(const std::string& value, TextPlace place) {
  if (value.empty()) return;
  ++count_;
  if (!has_equal_ && different_.size() < kMostCompared && !different_.insert(value).second) {
    has_equal_ = true;
    different_ = {};
  }
  words_ += 1 + static_cast<std::uint64_t>(std::count(value.begin(), value.end(), ' '));
  has_comma_ = has_comma_ || value.find(',') != std::string::npos;
  if (digits_ != 0U && !is_missing(value)) {
    const bool fits = std::ranges::all_of(value, is_digit) && (!digits_ || digits_ == value.size());
    digits_ = fits ? value.size() : 0;
    has_leading_zero_ = has_leading_zero_ || value.front() == '0';
  }
  auto point = raw_number(value, '.');
  auto comma = raw_number(value, ',');
  std::optional<double> month_first;
  std::optional<double> day_first;
  if (!point && !comma) {
    month_first = raw_date(value, DateOrder::kMonthFirst);
    day_first = raw_date(value, DateOrder::kDayFirst);
    // After plain numbers, "12o" is a typo.
    const bool is_first = unit_.empty() && with_point_.count == 0 && with_comma_.count == 0;
    if (is_first && !month_first && !day_first) unit_ = unit_of(value);
    const std::string_view number = without_unit(value, unit_);
    if (number.size() < value.size()) {
      point = raw_number(number, '.');
      comma = raw_number(number, ',');
    }
  }
  with_point_.add(point, value, place);
  with_comma_.add(comma, value, place);
  month_first_.add(month_first, value, place);
  day_first_.add(day_first, value, place);
  if (with_point_.misfit && with_comma_.misfit && sampled_ < kMostSampled) {
    ++sampled_;
    sample_.insert(std::hash<std::string>{}(value));
  }
}

DateOrder SeenColumn::order(char mark) const {
  const bool is_day_first = day_first_.count > month_first_.count ||
                            (day_first_.count == month_first_.count && mark == ',');
  return is_day_first ? DateOrder::kDayFirst : DateOrder::kMonthFirst;
}

bool SeenColumn::has_unclear_order() const {
  return month_first_.are_all() && day_first_.are_all() &&
         (month_first_.mean != day_first_.mean || month_first_.squares != day_first_.squares);
}

ColumnKind SeenColumn::kind(char mark) const {
  if (has_codes()) {
    return has_equal_ || count_ < kFewRows ? ColumnKind::kCategorical : ColumnKind::kIgnored;
  }
  if (numbers(mark).are_all()) {
    return numbers(mark).are_row_numbers() ? ColumnKind::kIgnored : ColumnKind::kNumeric;
  }
  if (dates(mark).are_all()) return ColumnKind::kDate;
  if (!numbers(mark).misfit) return ColumnKind::kIgnored;  // not a value
  const double mean_words = static_cast<double>(words_) / static_cast<double>(count_);
  if (mean_words > kFewWords) return ColumnKind::kText;
  if (has_equal_ || count_ < kFewRows) return ColumnKind::kCategorical;
  // Categories of one row each show nothing about other rows, but their words may.
  return mean_words > 1.0 ? ColumnKind::kText : ColumnKind::kIgnored;
}

bool SeenColumn::has_rare_values() const {
  return sample_.size() > kFewValues && sample_.size() * kFewRowsOfValue > sampled_;
}

}  // namespace hogwild::sgd
