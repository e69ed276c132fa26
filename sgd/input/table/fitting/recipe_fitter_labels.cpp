// Decides what the labels of a table are: class names, numeric classes, tags or numbers to
// predict. Without --labels, the decision is stored as follows:
//
//   labels                  meaning              stored as
//   no, yes                 class names          recipe_.classes = {"no", "yes"}
//   0, 1, NA                numeric classes      no names; NA means that a row has no label
//   many different prices   numbers to predict   no names, and profile_.is_regression
//   ["a", "b"], ["b"], []   tags                 recipe_.classes = {"a", "b"}, and has_tags
//
// RecipeFitter decides from a sample first, and decides again when it has counted the labels of all
// rows. For example, a late row with the label "maybe" turns the classes {"no", "yes"} into
// {"maybe", "no", "yes"}. The rows that were converted with the old list are then out of date,
// which is why update_labels() reports whether the meaning of any label has changed.

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <ranges>
#include <set>
#include <utility>

#include "sgd/input/table/features/table_notes.hpp"
#include "sgd/input/table/fitting/recipe_fitter.hpp"
#include "sgd/input/table/values/label_list.hpp"
#include "sgd/rows/dataset/labels.hpp"
#include "sgd/rows/dataset/spelling.hpp"

namespace hogwild::sgd {
namespace {

/// Returns true if the label `text` is a plain number. "5 %" and "$5" are class names instead. So
/// is "02134", which would lose its leading zero as a number.
bool is_plain_number(std::string_view text, char decimal_separator) {
  if (text.find_first_not_of("+-0123456789.,eE") != std::string_view::npos) return false;
  if (has_leading_zero(text)) return false;

  constexpr double kMaxLabel = 1e38;  // The largest power of ten that a float holds.
  const auto number = parse_formatted_number(text, decimal_separator);
  return number && std::abs(*number) < kMaxLabel;
}

/// Returns the values of the labels in `names` that are numbers in any format, such as 0.05 or 5%.
std::vector<float> list_label_values(std::span<const std::string> names, char decimal_separator) {
  std::vector<float> values;
  for (const std::string& name : names) {
    const auto number = parse_formatted_number(name, decimal_separator);
    if (number && std::abs(*number) <= double{kMaxClassLabel}) {
      values.push_back(static_cast<float>(*number));
    }
  }
  return values;
}

/// Returns the first spelling of each class among `names`, which are keys of `labels`.
std::vector<std::string> keep_first_spellings(std::vector<std::string> names,
                                              const LabelOccurrences& labels) {
  std::string buffer;
  const auto is_folded = [&](const std::string& name) { return fold_value(name, buffer) == name; };
  if (std::ranges::all_of(names, is_folded)) return names;

  std::ranges::stable_sort(names, {},
                           [&](const std::string& name) { return labels.at(name).rank; });
  std::set<std::string> classes;
  std::vector<std::string> first_spellings;
  for (std::string& name : names) {
    const bool is_new = classes.emplace(fold_value(to_key(name), buffer)).second;
    if (is_new) first_spellings.push_back(std::move(name));
  }
  return first_spellings;
}

/// Returns true for a range such as (10,20] or [10,20). R's cut() writes its first or last class
/// as [0,10], which only these other classes distinguish from a list of two tags.
bool is_half_open_interval(std::string_view label) {
  const bool has_mixed_brackets = (label.starts_with('(') && label.ends_with(']')) ||
                                  (label.starts_with('[') && label.ends_with(')'));
  return has_mixed_brackets && label.contains(',');
}

/// Returns the counts of the single tags in `labels`, some of which are lists.
LabelOccurrences count_single_tags(const LabelOccurrences& labels, char decimal_separator) {
  // A tag keeps its first spelling, so visit the labels in the order of their first rows.
  std::vector<const LabelOccurrences::value_type*> ordered;
  for (const auto& label : labels) ordered.push_back(&label);
  std::ranges::sort(ordered, {}, [](const auto* label) { return label->second.rank; });

  LabelOccurrences tags;
  for (const auto* label : ordered) {
    const auto& [text, occurrences] = *label;
    for (const auto& tag : split_label_list(text, decimal_separator).value_or(std::vector{text})) {
      const auto [entry, is_new] = tags.try_emplace(tag, occurrences);
      if (is_new) {
        entry->second.rank = tags.size() - 1;
      } else {
        entry->second.merge(occurrences);
      }
    }
  }
  return tags;
}

}  // namespace

/// Makes the labels tags if stats_ has a row with several. Until then, the conversion counts each
/// such list as one label. Returns true if Recipe::has_tags has changed. Fails if the user has
/// chosen a loss for numbers.
Result<bool> RecipeFitter::detect_tags() {
  if (profile_.has_tags) return false;

  // A shard with only empty lists keeps its rows, because other shards may show that the labels are
  // tags. Its profile leaves that question open.
  const bool awaits_tags = is_shard_ && stats_.has_label_lists && stats_.labels.empty() &&
                           !is_regression(options_.label_kind);
  if (std::exchange(recipe_.has_tags, awaits_tags) != awaits_tags) return true;

  const auto names = std::views::keys(stats_.labels);
  const auto list = std::ranges::find_if(names, has_several_labels);
  if (list == names.end()) return false;

  if (is_regression(options_.label_kind)) {
    return list.base()->second.error(
        fmt::format("found the labels {}; expected one number. For tags, use --loss logistic",
                    quote_value(*list)));
  }
  if (options_.keeps_literal_classes || std::ranges::any_of(names, is_half_open_interval)) {
    return false;
  }

  recipe_.has_tags = profile_.has_tags = true;
  profile_.is_regression = false;
  recipe_.label_unit.clear();
  stats_.labels = count_single_tags(stats_.labels, recipe_.decimal_separator);
  return true;
}

/// Returns true if the labels look like regression targets. This only decides whether labels such
/// as "$5" are parsed as numbers. guess_task() later decides the task from the converted rows, as
/// in every format.
bool RecipeFitter::has_numbers_to_predict() const {
  if (recipe_.has_tags || recipe_.is_fasttext) return false;

  std::map<double, std::uint64_t> numbers;
  std::uint64_t other_rows = 0;
  std::size_t other_labels = 0;
  for (const auto& [label, occurrences] : stats_.labels) {
    const auto number =
        parse_formatted_number(strip_unit(label, profile_.label_unit), recipe_.decimal_separator);
    if (has_leading_zero(label)) return false;
    if (number) {
      numbers[*number] += occurrences.count;
    } else if (!is_missing(label)) {
      other_rows += occurrences.count;
      ++other_labels;
    }
  }

  // Neither occasional typos nor a few frequent words such as "on request" turn prices into
  // classes. Converting the rows reports the first of them.
  const bool are_others_stray =
      10 * other_rows <= stats_.rows ||
      (2 * other_rows <= stats_.rows && 10 * other_labels <= numbers.size());
  return are_others_stray && look_like_targets(numbers);
}

/// Returns the sorted labels that mean "no label". A label such as "NA" may be a class, for example
/// a region. It counts as missing only if a numeric or date column spells missing values that way.
std::vector<std::string> RecipeFitter::list_missing_labels() const {
  std::set<std::string> spellings;
  for (std::size_t i = 0; i < profile_.columns.size(); ++i) {
    const MissingSpellings& missing = profile_.columns[i].missing;
    if (recipe_.columns[i].scale()) spellings.insert(missing.texts.begin(), missing.texts.end());
  }

  // A spelling stays a class if --labels lists it, or if fewer than two classes would remain.
  for (const std::string& name : options_.classes) spellings.erase(name);
  const auto is_class = [&](const auto& label) { return !spellings.contains(label.first); };
  const auto classes = std::ranges::count_if(stats_.labels, is_class);
  if (classes < 2 && options_.classes.empty()) {
    for (const auto& [label, occurrences] : stats_.labels) spellings.erase(label);
  }
  return {spellings.begin(), spellings.end()};
}

/// Returns the sorted classes in stats_, excluding those in `missing`. Fails if --labels is given
/// and does not include all of them.
Result<std::vector<std::string>> RecipeFitter::list_class_labels(
    const std::vector<std::string>& missing) const {
  const std::vector<std::string>& allowed = options_.classes;
  const ClassIndex allowed_index(allowed);
  std::vector<std::string> names;
  for (const auto& [label, occurrences] : stats_.labels) {
    if (std::ranges::binary_search(missing, label)) continue;

    // Other shards may yet show that a label such as "NA" means a missing value.
    const bool is_allowed =
        allowed.empty() || allowed_index.find(label) || (is_shard_ && is_missing(label));
    if (!is_allowed) {
      const std::string reason = fmt::format("found the label {}; expected one of --labels: {}",
                                             quote_value(label), format_name_list(allowed));
      return occurrences.file.empty() ? file_error(name_, reason) : occurrences.error(reason);
    }
    names.push_back(label);
  }

  if (recipe_.folds_spellings) names = keep_first_spellings(std::move(names), stats_.labels);
  std::ranges::sort(names);
  return names;
}

/// Returns true if the labels `names` include a number, and all others are numbers or missing
/// values.
bool RecipeFitter::are_numeric_classes(std::span<const std::string> names) const {
  // For training, a class must be exact as a float. `hogwild data convert` keeps any number.
  constexpr double kExactFloatLimit = 0x1p24;
  const char separator = recipe_.decimal_separator;
  bool has_number = false;
  for (const std::string& label : names) {
    const bool is_number = is_plain_number(label, separator) &&
                           (!options_.needs_labels ||
                            std::abs(*parse_formatted_number(label, separator)) < kExactFloatLimit);
    if (!is_number && !is_missing(label)) return false;
    has_number |= is_number;
  }
  return has_number;
}

/// Decides from stats_ whether the labels are regression targets, numeric classes, class names or
/// tags, and updates the recipe. `is_complete` says that stats_ covers all rows. Returns true if
/// the meaning of any label has changed.
Result<bool> RecipeFitter::update_labels(bool is_complete) {
  const Result<bool> has_found_tags = detect_tags();
  if (!has_found_tags) return has_found_tags;
  if (profile_.is_regression) return false;
  if (options_.label_kind == LabelKind::kGuess && has_numbers_to_predict()) {
    profile_.is_regression = true;
    recipe_.label_unit = profile_.label_unit;
    recipe_.classes.clear();
    recipe_.missing_labels.clear();
    return true;
  }

  // The labels are classes. Separate their names from the spellings of "no label", such as "NA".
  std::vector<std::string> missing = list_missing_labels();
  auto labels = list_class_labels(missing);
  if (!labels) return std::unexpected(labels.error());
  std::vector<std::string> names = std::move(*labels);
  const bool are_numbers = are_numeric_classes(names);
  if (auto valid = validate_class_count(names, are_numbers, is_complete); !valid) {
    return std::unexpected(valid.error());
  }

  // Numeric classes need no names, unless --labels lists them. Among numbers, every spelling of a
  // missing value means "no label", so these need no list either.
  if (are_numbers) names.clear();
  if (!options_.classes.empty()) names = options_.classes;
  if (names.empty()) missing.clear();

  const auto changes_meaning = [&](const auto& label) {
    return std::ranges::binary_search(missing, label.first) !=
           std::ranges::binary_search(recipe_.missing_labels, label.first);
  };
  const bool has_changed = *has_found_tags || recipe_.classes != names ||
                           std::ranges::any_of(stats_.labels, changes_meaning);
  recipe_.classes = std::move(names);
  recipe_.missing_labels = std::move(missing);
  return has_changed;
}

/// Fails if the distinct labels `names` are too many to be classes, which suggests a wrong label
/// column or a wrong loss. `is_complete` says that they come from all rows.
Result<void> RecipeFitter::validate_class_count(std::span<const std::string> names,
                                                bool are_numbers, bool is_complete) const {
  if (recipe_.has_tags) {
    // Unlike classes, tags may outnumber the rows.
    if (names.size() <= kMaxOutputs) return {};
    return file_error(name_, fmt::format("the rows have more than {} different tags, which is the "
                                         "limit of a model; remove the rarest tags",
                                         kMaxOutputs));
  }

  const bool infers_classes = options_.needs_labels && !options_.has_listed_labels;
  if (infers_classes && options_.label_kind == LabelKind::kClasses) {
    const auto valid = reject_rates(list_label_values(names, recipe_.decimal_separator));
    if (!valid) return file_error(name_, valid.error());
  }

  const bool is_table = recipe_.format == InputFormat::kTable;
  if (names.size() > kMaxOutputs) {
    // No model has so many classes. Only a conversion without training can pass numbers through.
    if (are_numbers && !options_.needs_labels) return {};
  } else {
    // Inferred classes can also be too many for the rows, which only a whole table shows.
    const bool can_judge = infers_classes && is_complete && !is_shard_ && is_table;
    if (!can_judge || !has_too_many_classes(names.size(), stats_.rows)) return {};
  }

  const auto is_amount = [&](const std::string& name) {
    return is_missing(name) || parse_formatted_number(name, recipe_.decimal_separator);
  };
  std::string advice =
      std::ranges::all_of(names, is_amount)
          ? "numbers; use --loss squared to predict numbers"
          : fmt::format("values in {} rows; use --label to choose a column with only a few classes",
                        stats_.rows);
  if (const auto note = describe_tag_lists(names)) advice += "; " + *note;
  return error_at(
      name_, {},
      fmt::format(R"(column "{}" has {}{} different {})", is_table ? recipe_.label_column : "LABEL",
                  names.size() > kMaxOutputs ? "more than " : "",
                  std::min<std::size_t>(names.size(), kMaxOutputs), advice));
}

}  // namespace hogwild::sgd
