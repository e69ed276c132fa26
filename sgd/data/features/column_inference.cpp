#include "sgd/data/features/column_inference.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/unordered/unordered_flat_map.hpp>
#include <boost/unordered/unordered_flat_set.hpp>
#include <cmath>
#include <vector>

#include "sgd/base/decimal.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/data/features/tokenizer.hpp"

namespace hogwild::sgd {
namespace {

/// With fewer values, patterns such as "no value repeats" arise by chance.
constexpr std::size_t kMinValuesForPatterns = 20;
/// A category with fewer rows than this is learned poorly.
constexpr std::size_t kMinRowsPerCategory = 5;

/// The values of a column under one interpretation, such as dates with the day first.
struct Reading {
  std::vector<double> parsed{};
  std::size_t invalid = 0;
  const SampledValue* first_invalid = nullptr;

  /// Parses `values` as `column` would. Gives up early if hardly any of them parse.
  Reading(std::span<const SampledValue> values, const RecipeColumn& column) {
    constexpr std::size_t kMinInvalidToGiveUp = 200;
    for (const SampledValue& value : values) {
      if (const auto number = column.parse_value(value.text, value.decimal_separator)) {
        parsed.push_back(*number);
        continue;
      }
      if (invalid++ == 0) first_invalid = &value;
      if (invalid <= kMinInvalidToGiveUp + 10 * parsed.size()) continue;
      invalid = values.size() - parsed.size();  // The unread values must not count as valid.
      break;
    }
  }
};

/// Infers the kind of one column from its sampled values that are not missing.
class ColumnInference {
 public:
  ColumnInference(std::string name, std::vector<SampledValue> values)
      : values_(std::move(values)),
        column_{.name = std::move(name), .kind = ColumnKind::kNumeric, .unit = detect_unit()} {}

  InferredColumn run(std::optional<ColumnKind> declared) && {
    if (declared) return finish(*declared, {});
    if (values_.empty()) {
      column_.is_empty = true;
      return finish(ColumnKind::kIgnored, {});
    }
    if (has_codes()) {
      if (are_all_distinct()) return ignore_as_ids();
      return finish(ColumnKind::kCategorical, "has codes with leading zeros; " + option("numeric") +
                                                  " reads them as numbers");
    }
    if (is_mostly_valid(numbers_)) return finish_numbers();
    if (is_mostly_valid(dates())) return finish_dates();
    if (is_text()) return finish(ColumnKind::kText, describe_near_miss());
    if (std::string note = describe_near_miss(); !note.empty()) {
      return finish(are_all_distinct() ? ColumnKind::kIgnored : ColumnKind::kCategorical, note);
    }
    if (are_all_distinct()) return ignore_as_ids();
    return finish(ColumnKind::kCategorical, describe_rare_values());
  }

 private:
  using TextSet = boost::unordered_flat_set<std::string_view, std::hash<std::string_view>>;

  /// Returns the unit of the first number. After plain numbers, "12o" is a typo and not a unit.
  [[nodiscard]] std::string detect_unit() const {
    constexpr std::size_t kMaxTried = 10;
    for (const SampledValue& value :
         std::span(values_).first(std::min(kMaxTried, values_.size()))) {
      if (parse_formatted_number(value.text, value.decimal_separator) ||
          parse_date(value.text, DateOrder::kMonthFirst) ||
          parse_date(value.text, DateOrder::kDayFirst)) {
        return {};
      }
      if (const std::string_view unit = find_unit(value.text); !unit.empty())
        return std::string(unit);
    }
    return {};
  }

  /// Returns the values as dates in the order under which more of them parse. In a tie, a decimal
  /// comma selects day/month.
  const Reading& dates() {
    if (dates_) return *dates_;
    Reading month_first(values_, {.kind = ColumnKind::kDate, .date_order = DateOrder::kMonthFirst});
    Reading day_first(values_, {.kind = ColumnKind::kDate, .date_order = DateOrder::kDayFirst});
    const bool is_tie = day_first.parsed.size() == month_first.parsed.size();
    column_.is_date_order_guessed = is_tie && day_first.parsed != month_first.parsed;
    const bool is_day_first = is_tie ? !values_.empty() && values_.front().decimal_separator == ','
                                     : day_first.parsed.size() > month_first.parsed.size();
    column_.date_order = is_day_first ? DateOrder::kDayFirst : DateOrder::kMonthFirst;
    return dates_.emplace(std::move(is_day_first ? day_first : month_first));
  }

  const TextSet& distinct() {
    if (distinct_.empty()) {
      for (const SampledValue& value : values_) distinct_.insert(value.text);
    }
    return distinct_;
  }
  bool are_all_distinct() {
    return values_.size() >= kMinValuesForPatterns && distinct().size() == values_.size();
  }
  /// Returns true if the values repeat too rarely to be learned as categories.
  bool are_values_rare() {
    return distinct().size() >= kMinValuesForPatterns &&
           distinct().size() * kMinRowsPerCategory > values_.size();
  }

  bool is_mostly_valid(const Reading& reading) {
    if (reading.parsed.empty()) return false;
    return 100 * reading.invalid <= values_.size() ||
           (10 * reading.invalid <= values_.size() && are_values_rare());
  }

  /// Returns true if all values have the same number of digits, and some have a leading zero. Two
  /// digits do not count, since they are usually months or hours.
  [[nodiscard]] bool has_codes() const {
    const auto is_code = [length = values_.front().text.size()](const SampledValue& value) {
      return length > 2 && value.text.size() == length && std::ranges::all_of(value.text, is_digit);
    };
    const auto has_zero = [](const SampledValue& value) { return value.text.starts_with('0'); };
    return std::ranges::all_of(values_, is_code) && std::ranges::any_of(values_, has_zero);
  }

  /// Returns true if the last word of the name is "id", as in user_id, userId or "User ID".
  [[nodiscard]] bool is_named_id() const {
    std::string_view name = column_.name;
    if (!to_lower(name).ends_with("id")) return false;
    const bool is_capitalized = name[name.size() - 2] == 'I';
    name.remove_suffix(2);
    if (name.empty() || std::string_view("_-. ").contains(name.back())) return true;
    return is_capitalized && name.back() >= 'a' && name.back() <= 'z';
  }

  bool is_text() {
    constexpr std::size_t kMaxCategoryWords = 3;
    constexpr std::size_t kMaxCategoryTerms =
        8;  // Scripts without spaces have a term per character.
    constexpr std::size_t kMinTermRepeats = 3;
    std::size_t spaces = 0;
    for (const SampledValue& value : values_) {
      spaces += static_cast<std::size_t>(std::ranges::count(value.text, ' '));
      if (spaces + values_.size() > kMaxCategoryWords * values_.size()) return true;
    }
    boost::unordered_flat_map<std::size_t, std::size_t> counts;
    std::size_t terms = 0;
    Tokenizer tokenizer(1);
    for (const std::string_view value : distinct()) {
      tokenizer.for_each(value, [&](std::string_view term) {
        ++counts[std::hash<std::string_view>()(term)];
        ++terms;
      });
    }
    std::size_t repeated = 0;
    for (const auto& [term, count] : counts) repeated += count >= kMinTermRepeats ? count : 0;
    if (terms > kMaxCategoryTerms * distinct().size()) return true;
    if (are_all_distinct() && spaces > 0) return true;  // Only their words can generalize.
    return are_values_rare() && 2 * terms >= 3 * distinct().size() && 4 * repeated >= terms;
  }

  InferredColumn finish_numbers() {
    const std::vector<double>& numbers = numbers_.parsed;
    const bool are_integers =
        numbers.size() >= kMinValuesForPatterns &&
        std::ranges::all_of(numbers, [](double x) { return x == std::floor(x); });
    if (are_integers && is_named_id() && 2 * distinct().size() <= values_.size()) {
      return finish(ColumnKind::kCategorical,
                    "is named like an id, so its numbers are read as categories; " +
                        option("numeric") + " reads them as numbers");
    }
    const bool is_ascending =
        are_integers && std::ranges::adjacent_find(numbers, std::greater_equal()) == numbers.end();
    if (!is_ascending) return finish(ColumnKind::kNumeric, {});
    // In a file that is sorted by label, row numbers would leak the label. The sample has gaps.
    std::size_t gaps = 0;
    for (std::size_t i = 1; i < numbers.size(); ++i)
      gaps += numbers[i] != numbers[i - 1] + 1 ? 1U : 0U;
    if ((numbers.front() == 0.0 || numbers.front() == 1.0) && 20 * gaps < numbers.size()) {
      return ignore_as_ids("numeric");
    }
    return finish(ColumnKind::kNumeric,
                  "has a larger number in each row; if it numbers the rows, leave it out with " +
                      option("ignored"));
  }

  InferredColumn finish_dates() {
    if (!column_.is_date_order_guessed) return finish(ColumnKind::kDate, {});
    return finish(
        ColumnKind::kDate,
        fmt::format("has dates such as {}, read as {}; the format 2026-12-31 is unambiguous",
                    quote_value(values_.front().text),
                    column_.date_order == DateOrder::kDayFirst ? "day/month" : "month/day"));
  }

  InferredColumn ignore_as_ids(std::string_view kind = "categorical") {
    return finish(ColumnKind::kIgnored, "has a different value in each row, so it is ignored; " +
                                            option(kind) + " uses it");
  }

  /// Returns a note if most values, but too few, are numbers or dates.
  std::string describe_near_miss() {
    const bool are_dates = dates().parsed.size() > numbers_.parsed.size();
    const Reading& reading = are_dates ? dates() : numbers_;
    if (2 * reading.parsed.size() <= values_.size()) return {};
    const SampledValue& first = *reading.first_invalid;
    return fmt::format("{}: {} has {}, {} of {} values are {}; {} treats the others as missing",
                       are_dates ? "has values that are not dates" : "is not numeric",
                       first.line == 0 ? "it" : fmt::format("line {}", first.line),
                       quote_value(first.text), reading.parsed.size(), values_.size(),
                       are_dates ? "dates" : "numbers", option(are_dates ? "date" : "numeric"));
  }

  std::string describe_rare_values() {
    constexpr std::size_t kMinListedValues = 50;
    if (distinct().size() <= kMinListedValues || !are_values_rare()) return {};
    return fmt::format(
        "has many different values, such as {}, and the model learns a separate weight for each; "
        "{} leaves it out",
        quote_value(values_.front().text), option("ignored"));
  }

  [[nodiscard]] std::string option(std::string_view kind) const {
    return fmt::format("--columns '{}={}'", column_.name, kind);
  }

  InferredColumn finish(ColumnKind kind, const std::string& note) {
    if (kind == ColumnKind::kDate) {
      dates();  // sets the date order
    } else {
      column_.date_order = DateOrder::kMonthFirst;
      column_.is_date_order_guessed = false;
    }
    if (kind != ColumnKind::kNumeric) column_.unit.clear();
    column_.kind = kind;
    return {column_, note.empty() ? note : fmt::format(R"(column "{}" {})", column_.name, note)};
  }

  std::vector<SampledValue> values_;
  RecipeColumn column_;
  Reading numbers_{values_, column_};
  // Computed on first use.
  std::optional<Reading> dates_;
  TextSet distinct_;
};

}  // namespace

InferredColumn infer_column(std::string name, std::span<const SampledValue> values,
                            std::optional<ColumnKind> declared) {
  std::vector<SampledValue> present;
  for (const SampledValue& value : values) {
    if (!is_missing(value.text)) present.push_back(value);
  }
  return ColumnInference(std::move(name), std::move(present)).run(declared);
}

}  // namespace hogwild::sgd
