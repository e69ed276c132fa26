// How RecipeFitter decides what the labels are: class names, numeric classes or numbers to predict.
#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <set>
#include <utility>

#include "sgd/data/dataset/labels.hpp"
#include "sgd/table/fitting/recipe_fitter.hpp"

namespace hogwild::sgd {
namespace {

/// Returns true if the label `text` is a plain number. "5 %" and "$5" are class names instead. So
/// is "02134", which would lose its leading zero as a number.
bool is_plain_number(std::string_view text, char decimal_separator) {
  if (text.find_first_not_of("+-0123456789.,eE") != std::string_view::npos) return false;
  if (has_leading_zero(text)) return false;
  return std::abs(parse_formatted_number(text, decimal_separator).value_or(1e39)) < 1e38;
}

}  // namespace

// This only decides whether labels such as "$5" are parsed as numbers. The task follows from the
// converted labels of all rows, as in every format.
bool RecipeFitter::has_numbers_to_predict() const {
  std::map<double, std::uint64_t> numbers;
  std::uint64_t other_rows = 0;
  for (const auto& [label, occurrences] : stats_.labels) {
    const auto number =
        parse_formatted_number(strip_unit(label, profile_.label_unit), recipe_.decimal_separator);
    if (has_leading_zero(label)) return false;
    if (number) {
      numbers[*number] += occurrences.count;
    } else if (!is_missing(label)) {
      other_rows += occurrences.count;
    }
  }
  // A few typos do not make prices classes. Converting the rows then reports the first of them.
  return 100 * other_rows <= stats_.rows && look_like_targets(numbers);
}

// A table whose numeric columns spell a missing value as "NA" does so in its label too. Without
// such evidence it may be a class, such as a region. So it is if the user says so, or it is one of
// two.
std::vector<std::string> RecipeFitter::list_missing_labels() const {
  std::set<std::string> spellings;
  for (std::size_t i = 0; i < profile_.columns.size(); ++i) {
    const MissingSpellings& missing = profile_.columns[i].missing;
    if (recipe_.columns[i].scale()) spellings.insert(missing.texts.begin(), missing.texts.end());
  }
  for (const std::string& name : options_.classes) spellings.erase(name);
  const auto is_class = [&](const auto& label) { return !spellings.contains(label.first); };
  const auto classes = std::ranges::count_if(stats_.labels, is_class);
  if (classes < 2 && options_.classes.empty()) {
    for (const auto& [label, occurrences] : stats_.labels) spellings.erase(label);
  }
  return {spellings.begin(), spellings.end()};
}

// Labels are class names, unless all of them are numbers or missing values. Among numbers, a
// missing value means that the row has no label. Returns true if the meaning of the labels has
// changed.
Result<bool> RecipeFitter::update_labels(bool is_complete) {
  if (profile_.is_regression) return false;
  if (options_.label_kind == LabelKind::kGuess && has_numbers_to_predict()) {
    profile_.is_regression = true;
    recipe_.label_unit = profile_.label_unit;
    recipe_.classes.clear();
    recipe_.missing_labels.clear();
    return true;
  }
  const std::vector<std::string>& allowed = options_.classes;
  const std::set<std::string_view, KeyLess> allowed_keys(allowed.begin(), allowed.end());
  std::vector<std::string> missing = list_missing_labels();
  std::vector<std::string> names;
  std::size_t numbers = 0;
  bool has_name = false;
  for (const auto& [label, occurrences] : stats_.labels) {
    if (std::ranges::binary_search(missing, label)) continue;
    if (!allowed.empty() && !allowed_keys.contains(label) && !(is_shard_ && is_missing(label))) {
      const std::string reason = fmt::format("found the label {}; expected one of --labels: {}",
                                             quote_value(label), format_name_list(allowed));
      return occurrences.file.empty() ? file_error(name_, reason) : occurrences.error(reason);
    }
    // For training, a class must be exact as a float. A conversion keeps all numbers as numbers.
    const char separator = recipe_.decimal_separator;
    const bool is_number =
        is_plain_number(label, separator) &&
        (!options_.needs_labels || std::abs(*parse_formatted_number(label, separator)) < 0x1p24);
    numbers += is_number ? 1U : 0U;
    has_name |= !is_number && !is_missing(label);
    names.push_back(label);
  }
  std::ranges::sort(names);
  const bool are_numbers = numbers > 0 && !has_name;
  if (auto valid = validate_class_count(names, are_numbers, is_complete); !valid) {
    return std::unexpected(valid.error());
  }
  if (are_numbers) names.clear();
  if (!allowed.empty()) names = allowed;
  if (names.empty()) missing.clear();
  const auto changes_meaning = [&](const auto& label) {
    return std::ranges::binary_search(missing, label.first) !=
           std::ranges::binary_search(recipe_.missing_labels, label.first);
  };
  const bool has_changed =
      recipe_.classes != names || std::ranges::any_of(stats_.labels, changes_meaning);
  recipe_.classes = std::move(names);
  recipe_.missing_labels = std::move(missing);
  return has_changed;
}

Result<void> RecipeFitter::validate_class_count(std::span<const std::string> names,
                                                bool are_numbers, bool is_complete) const {
  const bool is_table = recipe_.format == InputFormat::kTable;
  const bool is_too_many = names.size() > kMaxOutputs
                               ? options_.needs_labels || !are_numbers
                               : options_.needs_labels && is_complete && !is_shard_ && is_table &&
                                     options_.classes.empty() &&
                                     has_too_many_classes(names.size(), stats_.rows);
  if (!is_too_many) return {};
  const auto is_amount = [&](const std::string& name) {
    return is_missing(name) || parse_formatted_number(name, recipe_.decimal_separator);
  };
  const std::string advice =
      std::ranges::all_of(names, is_amount)
          ? "numbers; expected --loss squared to predict numbers"
          : fmt::format("values in {} rows; expected --label with a column of a few classes",
                        stats_.rows);
  return error_at(
      name_, {},
      fmt::format(R"(column "{}" has {}{} different {})", is_table ? recipe_.label_column : "LABEL",
                  names.size() > kMaxOutputs ? "more than " : "",
                  std::min<std::size_t>(names.size(), kMaxOutputs), advice));
}

}  // namespace hogwild::sgd
