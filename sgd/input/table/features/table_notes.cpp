#include "sgd/input/table/features/table_notes.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "sgd/base/strings.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/input/table/columns/shrunk_unit.hpp"

namespace hogwild::sgd {
namespace {

/// Returns true if the target with the largest magnitude causes over a quarter of the variance, and
/// lies more than ten standard deviations from the others.
bool has_extreme_target(const NumberStats& targets) {
  constexpr std::uint64_t kMinTargets = 20;
  if (targets.count < kMinTargets) return false;

  // Removing x from n targets lowers their sum of squared deviations by (x − mean)²·n/(n − 1).
  const double extreme =
      -targets.range.min > targets.range.max ? targets.range.min : targets.range.max;
  const auto others = static_cast<double>(targets.count - 1);
  const double share = std::pow(extreme - targets.mean, 2) * (others + 1) / others;
  return share > targets.squares / 4 && share > 10 * 10 * (targets.squares - share) / others;
}

/// Adds a line to `notes` for each set of `classes` that differ only in upper and lower case.
void add_class_spelling_notes(const std::vector<std::string>& classes,
                              std::vector<std::string>& notes) {
  std::map<std::string, std::vector<std::string>> spellings;
  for (const std::string& name : classes) spellings[to_lower(name)].push_back(name);

  for (const auto& [lower, names] : spellings) {
    if (names.size() < 2) continue;
    notes.push_back(fmt::format(
        "{} are treated as {} different classes; if they mean the same thing, use one spelling",
        format_name_list(names), names.size()));
  }
}

/// Adds a line to `notes` for each label such as "NA", which says whether it counts as a class.
void add_missing_label_notes(const Recipe& recipe, const TableStats& stats,
                             std::vector<std::string>& notes) {
  for (const auto& [label, occurrences] : stats.labels) {
    if (std::ranges::binary_search(recipe.missing_labels, label)) {
      notes.push_back(
          fmt::format("the label {} counts as missing, as it does in the numeric "
                      "columns; if it is a class, list all classes in --labels",
                      quote_value(label)));
    } else if (is_missing(label)) {
      notes.push_back(
          fmt::format("the label {} is treated as a class, with {} rows; if it means that the "
                      "label is missing, leave the field empty",
                      quote_value(label), occurrences.count));
    }
  }
}

/// Adds a line to `notes` if the class names are mostly numbers, and so may not be meant as names.
void add_numeric_class_note(const Recipe& recipe, const TableStats& stats,
                            std::vector<std::string>& notes) {
  std::uint64_t numeric_rows = 0;
  const Occurrences* stray = nullptr;  // The first label that is not a number.
  for (const auto& [label, occurrences] : stats.labels) {
    if (std::ranges::binary_search(recipe.missing_labels, label) || is_missing(label)) continue;
    if (parse_formatted_number(strip_unit(label, find_unit(label)), recipe.decimal_separator)) {
      numeric_rows += occurrences.count;
    } else if (stray == nullptr) {
      stray = &occurrences;
    }
  }

  // This covers labels such as "$5" and "5 kg". Training has its own note for plain numbers.
  if (recipe.classes.size() > kManyClasses && numeric_rows > stats.rows / 2) {
    notes.push_back(fmt::format(
        R"(column "{}" has {} different numbers, each treated as a class; use --loss squared to predict numbers)",
        recipe.label_column, recipe.classes.size()));
  } else if (stray != nullptr && 100 * numeric_rows >= 99 * stats.rows) {
    notes.push_back(fmt::format(
        "the labels are numbers, but {}{} is also treated as a class; delete that row if it is a "
        "mistake",
        quote_value(stray->value), stray->file.empty() ? "" : " in " + stray->format_place()));
  }
}

/// Adds a line to `notes` for each class whose only row is at the top of a file, where it may be a
/// title or a header. Such rows are not suspicious if there are other classes with one row.
void add_title_notes(const TableStats& stats, std::vector<std::string>& notes) {
  constexpr std::uint64_t kMaxTitleLine = 5;
  constexpr std::uint64_t kMinRows = 20;
  if (stats.rows < kMinRows) return;

  std::vector<std::string> found;
  for (const auto& [label, occurrences] : stats.labels) {
    if (occurrences.count != 1) continue;
    if (!occurrences.has_true_line || occurrences.position.line > kMaxTitleLine) return;
    found.push_back(
        fmt::format("the class {} occurs only in {}; delete that line if it is a title or a header",
                    quote_value(label), occurrences.format_place()));
  }
  notes.insert(notes.end(), found.begin(), found.end());
}

/// Returns the parts of the class `name` between `separator`s, without brackets and quotes.
std::vector<std::string_view> split_tags(std::string_view name, char separator) {
  constexpr std::string_view kDecoration = " []{}()'\"";
  std::vector<std::string_view> tags;
  while (!name.empty()) {
    const std::string_view part = take_until(name, separator);
    const std::size_t first = part.find_first_not_of(kDecoration);
    if (first == std::string_view::npos) continue;
    tags.push_back(part.substr(first, part.find_last_not_of(kDecoration) + 1 - first));
  }
  return tags;
}

/// Returns describe_tag_lists() for tags between `separator`s.
std::optional<std::string> describe_separated_tags(std::span<const std::string> classes,
                                                   char separator) {
  struct Roles {
    bool leads = false;    ///< True if the tag starts a list of several tags.
    bool follows = false;  ///< True if the tag comes later in a list.
  };
  std::map<std::string_view, Roles> roles;
  std::vector<std::string_view> lists;
  for (const std::string& name : classes) {
    const std::vector<std::string_view> tags = split_tags(name, separator);
    if (tags.size() > 1) lists.push_back(name);
    for (std::size_t i = 0; i < tags.size(); ++i) {
      Roles& tag = roles[tags[i]];
      tag.leads |= i == 0 && tags.size() > 1;
      tag.follows |= i > 0;
    }
  }

  // A few tags produce many classes, and a tag's position depends on which other tags are present.
  // In contrast, the parts of names such as "Paris, France" or "red, large" keep their positions.
  // The limits are heuristics.
  constexpr std::size_t kMinLists = 3;
  constexpr std::ptrdiff_t kMaxTagsPerMovingTag = 8;
  const auto moving_tags = std::ranges::count_if(
      roles, [](const auto& tag) { return tag.second.leads && tag.second.follows; });
  if (lists.size() < kMinLists || classes.size() <= roles.size()) return std::nullopt;
  if (kMaxTagsPerMovingTag * moving_tags < std::ssize(roles)) return std::nullopt;

  return fmt::format(
      "the {} classes look like lists of {} tags, such as {}, but each list counts as one class. "
      R"(To predict several labels per row, write them as JSON lists, such as ["a", "b"])",
      classes.size(), roles.size(), quote_value(lists.front()));
}

// ── Values unlike the training data ──

/// Returns true if `column` is empty in all rows, and these are too many for that to be chance.
bool has_become_empty(const Column& column, const ColumnStats& stats) {
  constexpr std::uint64_t kMinRows = 20;
  if (stats.unexpected.empty.count < std::max(stats.rows, kMinRows)) return false;
  if (stats.unexpected.invalid.count > 0) return false;  // These have their own warning.

  // The share of empty texts in training is unknown, so expect as many terms as five long sentences
  // have.
  constexpr double kMinExpectedTerms = 100.0;
  const auto* const text = std::get_if<TextColumn>(&column.reading);
  if (text == nullptr) return column.is_rarely_empty;
  return text->counts_empty_texts() &&
         text->mean_terms * static_cast<double>(stats.rows) >= kMinExpectedTerms;
}

/// Returns the warning about the texts of `column` that have no known word. If the column
/// `is_only_input`, every such text counts, even an empty one. Beside other columns, most texts
/// must be unknown, because a comment may well be empty, and titles often have only new words.
std::optional<std::string> describe_unknown_texts(const Column& column, const ColumnStats& stats,
                                                  bool is_only_input) {
  Occurrences unknown = stats.unexpected.novel;
  if (is_only_input) unknown.merge(stats.unexpected.empty);
  if (unknown.count == 0) return std::nullopt;

  const std::uint64_t filled_rows = stats.rows - stats.unexpected.empty.count;
  if (!is_only_input && 2 * unknown.count <= filled_rows) return std::nullopt;

  const std::string place = column.name.empty() ? "" : fmt::format(R"(column "{}": )", column.name);
  if (stats.rows == 1) {
    return fmt::format("{}the text {} has no known word", place, quote_value(unknown.value));
  }
  return fmt::format("{}{} of {} texts have no known word, {}", place, unknown.count, stats.rows,
                     unknown.format_example());
}

/// Returns the warning about the new categories or the far numbers of `column`, if there are any.
std::optional<std::string> describe_far_values(const Column& column, const ColumnStats& stats,
                                               Disclosure disclosure) {
  const Occurrences& values = stats.unexpected.out_of_reach();
  if (values.count == 0) return std::nullopt;
  if (disclosure == Disclosure::kTrainingValues || column.traits().lists_values) {
    return column.describe_novel(stats);
  }
  return describe_values(column.name, values, stats.rows, "are far outside the training range");
}

/// Returns a warning if the numbers of `column` have shrunk, unless they count as far values too.
std::optional<std::string> describe_small_values(const Column& column, const ColumnStats& stats,
                                                 Disclosure disclosure) {
  const NumberScale* const scale = column.scale();
  const Occurrences& small = stats.unexpected.small;
  if (scale == nullptr || !has_shrunk(*scale, stats)) return std::nullopt;
  if (stats.unexpected.out_of_reach().count >= small.count) return std::nullopt;

  const bool are_outside = are_small_numbers_outside(*scale);
  std::string problem =
      are_outside ? "are far outside the training range" : "are far below the training mean";
  if (disclosure == Disclosure::kTrainingValues) {
    problem += are_outside
                   ? fmt::format(" of {:.7g} to {:.7g}", scale->range->min, scale->range->max)
                   : " of " + column.format_number(scale->mean);
  }
  return describe_values(column.name, small, stats.rows, problem) +
         "; check whether the unit has changed";
}

/// Returns the warning about the missing values of `column`, if the model cannot expect them.
std::optional<std::string> describe_missing_values(const Column& column, const ColumnStats& stats,
                                                   Disclosure disclosure) {
  const Occurrences& missing = stats.unexpected.novel_missing;
  if (missing.count == 0) {
    if (!has_become_empty(column, stats)) return std::nullopt;
    return fmt::format(R"(column "{}": all {} values are missing, unlike in training)", column.name,
                       stats.rows);
  }

  const bool shows_mean = disclosure == Disclosure::kTrainingValues && column.scale() != nullptr;
  return fmt::format(
      "{}; the model has not learnt how to handle missing values in this column, so they count as "
      "{}",
      describe_values(column.name, missing, stats.rows, "are missing"),
      shows_mean ? column.format_number(column.scale()->mean) : "an average value");
}

}  // namespace

std::vector<std::string> describe_invalid_values(const Recipe& recipe, const TableStats& stats) {
  std::vector<std::string> notes;
  for (const auto& [index, values] : stats.unexpected) {
    std::ranges::move(recipe.columns[index].describe_invalid(stats.column(index)),
                      std::back_inserter(notes));
  }

  if (stats.joined.count > 0) {
    notes.push_back(fmt::format(
        "some quoted fields contain lines that look like rows ({} in total, the first in {}). Use "
        "--quoting none if these lines are rows, or --quoting standard if they are not",
        stats.joined.count, stats.joined.format_place()));
  }
  return notes;
}

std::optional<std::string> describe_hashed_categories(const Recipe& recipe,
                                                      const TableStats& stats) {
  std::vector<std::string> hashed;
  bool has_full_list = false;
  bool has_missed_values = false;
  for (std::size_t i = 0; i < stats.unlisted.size(); ++i) {
    if (stats.unlisted[i] == 0) continue;
    const Column& column = recipe.columns[i];
    hashed.push_back(fmt::format("{} ({} of {} rows)", column.name, stats.unlisted[i], stats.rows));

    const bool is_full = column.count_features().listed >= kMaxCategories;
    has_full_list |= is_full;
    has_missed_values |= !is_full;
  }
  if (hashed.empty()) return std::nullopt;

  std::string note =
      "some categories are hashed, and may share a weight: " + format_name_list(hashed);
  if (has_missed_values) {
    note += ". A model lists only the categories that were in a sample of its first training data";
  }
  if (has_full_list) {
    note += fmt::format(". A model stores only up to {} categories per column", kMaxCategories);
  }
  return note;
}

std::vector<std::string> describe_novel_values(const Recipe& recipe, const TableStats& stats,
                                               Disclosure disclosure, double min_new_share) {
  std::vector<std::string> notes;
  const auto add = [&notes](std::optional<std::string> note) {
    if (note) notes.push_back(std::move(*note));
  };
  const auto has_features = [](const Column& column) { return column.traits().has_features(); };
  const bool has_one_input = std::ranges::count_if(recipe.columns, has_features) == 1;

  for (const auto& [index, values] : stats.unexpected) {
    const Column& column = recipe.columns[index];
    const ColumnStats column_stats = stats.column(index);
    if (column.kind() == ColumnKind::kText) {
      add(describe_unknown_texts(column, column_stats, has_one_input));
      if (has_one_input) continue;
    } else if (column.traits().lists_values) {
      const double min_rows = min_new_share * static_cast<double>(stats.rows);
      if (static_cast<double>(values.novel.count) >= min_rows) {
        add(describe_far_values(column, column_stats, disclosure));
      }
    } else {
      add(describe_far_values(column, column_stats, disclosure));
      add(describe_small_values(column, column_stats, disclosure));
    }
    add(describe_missing_values(column, column_stats, disclosure));
  }

  // With a fitted recipe, `stats` counts only the labels that are not among its classes.
  if (stats.labels.empty()) return notes;
  std::uint64_t count = 0;
  for (const auto& [label, occurrences] : stats.labels) count += occurrences.count;
  if (recipe.has_tags) {
    // A row can have several unknown tags, and its field also has known ones.
    const auto& [tag, occurrences] = *stats.labels.begin();
    notes.push_back(fmt::format("found {} that training did not have, such as {} in {}",
                                format_count(count, "tag"), quote_value(tag),
                                occurrences.format_place()));
    return notes;
  }
  notes.push_back(fmt::format("{} of {} labels did not occur in training, {}; the classes are {}",
                              count, stats.rows, stats.labels.begin()->second.format_example(),
                              format_name_list(recipe.classes)));
  return notes;
}

std::optional<std::string> describe_tag_lists(std::span<const std::string> classes) {
  for (const char separator : {',', ';', '|', ' '}) {
    if (auto note = describe_separated_tags(classes, separator)) return note;
  }
  return std::nullopt;
}

void add_label_notes(const Recipe& recipe, const TableStats& stats, bool is_regression,
                     bool has_counts, std::vector<std::string>& notes) {
  if (!recipe.has_tags) {
    if (auto note = describe_tag_lists(recipe.classes)) notes.push_back(std::move(*note));
  }

  if (!recipe.classes.empty()) {
    add_class_spelling_notes(recipe.classes, notes);
    add_missing_label_notes(recipe, stats, notes);
  }

  // A list or fastText's prefix shows that a value is meant as a label.
  if (!recipe.classes.empty() && !recipe.has_tags && !recipe.is_fasttext) {
    add_numeric_class_note(recipe, stats, notes);
    if (recipe.format == InputFormat::kText) add_title_notes(stats, notes);
  }

  // A large exposure gives a large count, and a small weight often comes with a large rate.
  const bool has_exposures = has_counts && recipe.has_column(&ColumnTraits::is_weight);
  if (is_regression && !has_exposures && has_extreme_target(stats.targets)) {
    notes.push_back(fmt::format(
        R"(column "{}" has an extreme value in {}, which can distort the model; if it is a total or a mistake, delete that row)",
        recipe.label_column, stats.extreme_target.format_place()));
  }
}

}  // namespace hogwild::sgd
