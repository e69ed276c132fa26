// Fits a Recipe to training data; see fit_recipe().
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cassert>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <limits>
#include <map>
#include <ranges>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sgd/base/strings.hpp"
#include "sgd/data/dataset/labels.hpp"
#include "sgd/data/features/column_stats.hpp"
#include "sgd/data/features/parse_values.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/data/features/table_reader.hpp"
#include "sgd/data/features/tokenizer.hpp"

namespace hogwild::sgd {
namespace {

/// Returns "a, b, c", abbreviated after 20 names.
std::string format_list(std::span<const std::string> names) {
  const std::size_t count = std::min<std::size_t>(names.size(), 20);
  const std::string more =
      count < names.size() ? fmt::format(" and {} more", names.size() - count) : "";
  return fmt::format("{}{}", fmt::join(names.first(count), ", "), more);
}

/// Returns true if the label `text` is a plain number that can serve as a class. "5 %" and "$5" are
/// class names instead. So is "02134", which would lose its leading zero as a number.
bool is_plain_number(std::string_view text, char decimal_separator) {
  if (text.find_first_not_of("+-0123456789.,eE") != std::string_view::npos) return false;
  if (text.size() > 1 && text[0] == '0' && text[1] >= '0' && text[1] <= '9') return false;
  return std::abs(parse_formatted_number(text, decimal_separator).value_or(0x1p24)) < 0x1p24;
}

/// Returns the decimal separator that makes more columns numeric. In a tie, a semicolon as the
/// delimiter suggests a decimal comma.
char detect_decimal_separator(const std::vector<ColumnStats>& stats, char delimiter) {
  int lead = 0;  // how many more columns are numeric with a comma
  bool has_comma = false;
  for (const ColumnStats& column : stats) {
    lead += int{column.numbers(',').is_all_valid()} - int{column.numbers('.').is_all_valid()};
    has_comma |= column.numbers(',').is_all_valid() && column.has_comma();
  }
  return lead > 0 || (lead == 0 && has_comma && delimiter == ';') ? ',' : '.';
}

/// Returns a note about an inferred column kind that the user may want to override, or "".
std::string make_column_note(const RecipeColumn& column, const ColumnStats& stats,
                             char decimal_separator) {
  const NumberStats& numbers = stats.numbers(decimal_separator);
  const NumberStats& dates = stats.dates(decimal_separator);
  const auto option = [&](std::string_view kind) {
    return fmt::format("--columns '{}={}'", column.name, kind);
  };
  if (!numbers.first_invalid && numbers.count == 0) return {};  // all values are missing
  if (column.kind == ColumnKind::kIgnored) {
    return "has a different value in each row, so it is ignored; " + option("categorical") +
           " uses it";
  }
  if (stats.has_codes())
    return "has codes with leading zeros; " + option("numeric") + " reads them as numbers";
  if (column.kind == ColumnKind::kDate) {
    if (!stats.has_ambiguous_date_order()) return {};
    return fmt::format("has dates such as {}, read as {}; the format 2026-12-31 is unambiguous",
                       quote_value(numbers.first_invalid->value),
                       column.date_order == DateOrder::kDayFirst ? "day/month" : "month/day");
  }
  if (column.kind == ColumnKind::kNumeric) {
    if (!numbers.is_ascending || numbers.count < kMinRowsToInfer) return {};
    return "has a larger number in each row; if it numbers the rows, leave it out with " +
           option("ignored");
  }
  const bool are_dates = dates.count > numbers.count;
  if (const NumberStats& majority = are_dates ? dates : numbers;
      majority.first_invalid && majority.count > stats.count() / 2) {
    return fmt::format(
        "{}: line {} has {}, {} of {} values are {}; {} treats the others as missing",
        are_dates ? "has values that are not dates" : "is not numeric",
        majority.first_invalid->position.line, quote_value(majority.first_invalid->value),
        majority.count, stats.count(), are_dates ? "dates" : "numbers",
        option(are_dates ? "date" : "numeric"));
  }
  if (column.kind != ColumnKind::kCategorical || !stats.has_rare_values()) return {};
  return fmt::format(
      "has many different values, such as {}, and the model learns a separate weight for each; {} "
      "leaves it "
      "out",
      quote_value(numbers.first_invalid->value), option("ignored"));
}

/// Computes recipe.document_frequency from the text columns.
void count_terms(const TextBuffer& text, Recipe& recipe) {
  TableReader records(recipe, text);
  const std::vector<FoundColumn> columns = records.columns();
  const auto is_text = [](const auto& found) { return found.column.kind == ColumnKind::kText; };
  if (std::ranges::none_of(columns, is_text)) return;
  struct Count {
    std::uint32_t texts = 0;
    std::uint32_t last_text = 0;  ///< 1-based number of the last record with the feature
  };
  std::vector<Count> counts(std::size_t{1} << recipe.hash_bits);
  Tokenizer tokenizer(recipe.ngrams);
  TableRecord record;
  for (std::uint32_t number = 1; records.next(record); ++number) {
    for (const FoundColumn& found : columns | std::views::filter(is_text)) {
      tokenizer.for_each(found.column.name, record.fields[found.field], [&](std::string_view term) {
        Count& count = counts[hashed_feature(term, recipe.hash_bits)];
        count.texts += std::exchange(count.last_text, number) != number ? 1U : 0U;
      });
    }
  }
  for (std::uint32_t feature = 0; feature < counts.size(); ++feature) {
    if (counts[feature].texts > 0)
      recipe.document_frequency.emplace_back(feature, counts[feature].texts);
  }
}

/// Infers the labels and columns of a recipe in one pass. The steps of run() depend on their order.
class RecipeFitter {
 public:
  RecipeFitter(const RecipeOptions& options, const TextBuffer& text, const std::string& name,
               Recipe& recipe, std::vector<std::string>& notes)
      : options_(options),
        name_(name),
        recipe_(recipe),
        notes_(notes),
        records_(recipe, text, name) {}

  Result<void> run() {
    Result<void> done = records_.status();
    for (const auto step :
         {&RecipeFitter::find_label, &RecipeFitter::read, &RecipeFitter::decide_columns,
          &RecipeFitter::check_label, &RecipeFitter::name_classes}) {
      if (done) done = (this->*step)();
    }
    if (done) add_label_notes();
    return done;
  }

 private:
  /// The number of rows with a given label, and the first of them.
  struct LabelStats {
    std::uint64_t rows = 0;
    TextPosition first{};
    std::uint64_t first_row = std::numeric_limits<std::uint64_t>::max();  ///< a header is row 1
  };

  template <class... Values>
  void note(fmt::format_string<Values...> text, Values&&... values) {
    notes_.push_back(fmt::format(text, std::forward<Values>(values)...));
  }
  template <class... Values>
  Result<void> fail(TextPosition position, fmt::format_string<Values...> text,
                    Values&&... values) const {
    return error_at(name_, position, fmt::format(text, std::forward<Values>(values)...));
  }
  [[nodiscard]] Result<void> fail_missing_column(const std::string& wanted) const {
    return fail({}, R"(no column "{}"; the header has {})", wanted,
                format_column_names(header_, wanted));
  }

  Result<void> find_label() {
    if (options_.format != InputFormat::kCsv) return {};
    const std::string wanted = options_.label_column.empty() ? "label" : options_.label_column;
    if (records_.find_field(wanted) != kNoField) {
      recipe_.label_column = wanted;
    } else if (!options_.label_column.empty()) {
      return fail_missing_column(wanted);
    } else if (options_.needs_labels) {
      return fail({}, R"(no column is called "label"; expected --label with one of {})",
                  format_column_names(header_));
    } else {
      note(R"(no column is called "label", so the rows have no labels; --label names another one)");
    }
    return {};
  }

  Result<void> read() {
    label_ = records_.label_field();
    for (TableRecord record; records_.next(record);) {
      const std::uint64_t row = ++recipe_.document_count + (header_.empty() ? 0 : 1);
      for (std::size_t i = 0; i < stats_.size(); ++i) {
        if (!header_[i].empty()) stats_[i].add(record.fields[i], record.positions[i]);
      }
      const std::string label = label_ == kNoField ? "" : record.fields[label_];
      const TextPosition position = record.positions[label_ == kNoField ? 0 : label_];
      if (options_.is_regression && !is_missing(label)) continue;
      ++labels_.try_emplace(label, LabelStats{0, position, row}).first->second.rows;
      if (labels_.size() <= kMaxOutputs) continue;
      return fail(
          position,
          "more than {} different labels; expected classes, or --loss squared to predict numbers",
          kMaxOutputs);
    }
    recipe_.decimal_separator = detect_decimal_separator(stats_, recipe_.delimiter);
    return records_.status();
  }

  Result<void> decide_columns() {
    for (const auto& [name, kind] : options_.columns) {
      if (records_.find_field(name) == kNoField) return fail_missing_column(name);
    }
    std::vector<std::string> unnamed;
    for (std::size_t i = 0; i < header_.size(); ++i) {
      if (header_[i].empty()) {
        unnamed.push_back(std::to_string(i + 1));
      } else if (i != label_) {
        if (auto added = add_column(header_[i], stats_[i]); !added) return added;
      }
    }
    using enum ColumnKind;
    for (const ColumnKind kind : {kNumeric, kDate, kCategorical, kText, kIgnored, kWeight}) {
      std::vector<std::string> names;
      for (const RecipeColumn& column : recipe_.columns) {
        if (column.kind == kind) names.push_back(column.name);
      }
      if (!names.empty())
        note("{} columns: {}", enum_name(kColumnKindNames, kind), format_list(names));
    }
    if (!unnamed.empty()) note("ignored columns without a name: {}", format_list(unnamed));
    if (recipe_.decimal_separator == ',') note("numbers have a decimal comma");
    notes_.insert(notes_.end(), column_notes_.begin(), column_notes_.end());
    return {};
  }

  Result<void> add_column(const std::string& name, const ColumnStats& stats) {
    const char decimal_separator = recipe_.decimal_separator;
    const auto declared =
        std::ranges::find(options_.columns, name, &std::pair<std::string, ColumnKind>::first);
    const bool is_declared = declared != options_.columns.end();
    RecipeColumn& column = recipe_.columns.emplace_back(
        RecipeColumn{name, is_declared ? declared->second : stats.kind(decimal_separator)});
    const bool is_date = column.kind == ColumnKind::kDate;
    if (column.kind == ColumnKind::kNumeric) column.unit = stats.unit();
    if (is_date) column.date_order = stats.date_order(decimal_separator);
    if (const std::string column_note =
            is_declared ? "" : make_column_note(column, stats, decimal_separator);
        !column_note.empty()) {
      column_notes_.push_back(fmt::format(R"(column "{}" {})", name, column_note));
    }
    if (!column.is_number()) return {};
    column.is_lenient = is_declared;
    const NumberStats& numbers =
        is_date ? stats.dates(decimal_separator) : stats.numbers(decimal_separator);
    if (const auto& first_invalid = numbers.first_invalid) {  // the user has chosen the kind
      if (numbers.count == 0)
        return fail(first_invalid->position, "{}",
                    format_invalid_value(first_invalid->value, column));
      column_notes_.push_back(fmt::format(
          R"(column "{}": values that are not {}s count as missing, such as {} in line {})", name,
          is_date ? "date" : "number", quote_value(first_invalid->value),
          first_invalid->position.line));
    }
    column.mean = numbers.mean;
    column.deviation =
        std::sqrt(numbers.squares / std::max(1.0, static_cast<double>(numbers.count)));
    if (std::isfinite(column.mean) && std::isfinite(column.deviation)) return {};
    return fail(
        {},
        R"(column "{}" has numbers too large to scale; use --columns to make it categorical, text or ignored)",
        name);
  }

  Result<void> check_label() {
    if (label_ >= stats_.size()) return {};
    const ColumnStats& stats = stats_[label_];
    const NumberStats& numbers = stats.numbers(recipe_.decimal_separator);
    if (options_.is_regression) {
      recipe_.label_unit = stats.unit();
      if (!numbers.first_invalid) return {};
      return fail(numbers.first_invalid->position,
                  "found the label {}; expected a number to predict",
                  quote_value(numbers.first_invalid->value));
    }
    if (!options_.needs_labels || !has_too_many_classes(labels_.size(), stats.count())) return {};
    const std::string what =
        numbers.is_all_valid()
            ? "numbers; expected --loss squared to predict numbers"
            : fmt::format("values in {} rows; expected --label with a column of a few classes",
                          stats.count());
    return fail({}, R"(column "{}" has {} different {})", recipe_.label_column, labels_.size(),
                what);
  }

  /// Treats the labels as class names, unless all of them are numbers or missing values. Among
  /// numbers, a missing value means that the row is unlabeled.
  Result<void> name_classes() {
    const auto is_number = [&](const auto& label) {
      return is_plain_number(label.first, recipe_.decimal_separator);
    };
    const auto fits = [&](const auto& label) {
      return is_number(label) || is_missing(label.first);
    };
    const bool are_numbers = options_.is_regression || (std::ranges::any_of(labels_, is_number) &&
                                                        std::ranges::all_of(labels_, fits));
    const std::vector<std::string>& allowed = options_.classes;
    LabelStats none;
    std::uint64_t unlabelled = 0;
    for (const auto& label : labels_) {
      const auto& [text, stats] = label;
      if (!text.empty() && !allowed.empty() && !std::ranges::binary_search(allowed, text)) {
        return fail(stats.first, "found the label {}; expected one of --labels: {}",
                    quote_value(text), format_list(allowed));
      }
      if (text.empty() || (are_numbers && !is_number(label))) {
        unlabelled += stats.rows;
        if (stats.first_row < none.first_row) none = stats;
      } else if (!are_numbers) {
        recipe_.classes.push_back(text);
      }
    }
    if (!allowed.empty()) recipe_.classes = allowed;
    std::map<std::string, std::vector<std::string>> spellings;
    for (const std::string& name : recipe_.classes) spellings[to_lower(name)].push_back(name);
    for (const auto& [lower, names] : spellings) {
      if (names.size() < 2) continue;
      note("{} are {} classes; if they mean the same, use one spelling", format_list(names),
           names.size());
    }
    // If labels are required, feed_table() skips these rows and adds its own note.
    if (unlabelled == 0 || label_ == kNoField || options_.needs_labels) return {};
    note("rows without a label: {}, the first is row {}, line {}", unlabelled, none.first_row,
         none.first.line);
    return {};
  }

  void add_label_notes() {
    if (label_ >= stats_.size()) return;
    const NumberStats& numbers = stats_[label_].numbers(recipe_.decimal_separator);
    if (options_.is_regression && numbers.has_extreme()) {
      note(
          R"(column "{}" has an extreme value in line {}, which can distort the model; if it is a )"
          "total or a mistake, delete that row",
          recipe_.label_column, numbers.extreme_line);
    }
    // This covers labels such as "$5" and "5 kg". Training has its own note for plain numbers.
    if (recipe_.classes.size() > kManyClasses && numbers.count > stats_[label_].count() / 2) {
      note(
          R"(column "{}" has {} different numbers, each treated as a class; --loss squared predicts numbers)",
          recipe_.label_column, recipe_.classes.size());
    }
  }

  const RecipeOptions& options_;
  const std::string& name_;
  Recipe& recipe_;
  std::vector<std::string>& notes_;
  std::vector<std::string> column_notes_;  ///< appended to notes_ after the summary
  TableReader records_;
  const std::vector<std::string>& header_ = records_.header();
  std::vector<ColumnStats> stats_ = std::vector<ColumnStats>(header_.size());
  std::size_t label_ = kNoField;  ///< the index of the label field
  std::map<std::string, LabelStats> labels_;
};

}  // namespace

Result<Recipe> fit_recipe(const RecipeOptions& options, const TextBuffer& text,
                          const std::string& name, std::vector<std::string>& notes) {
  assert(options.hash_bits >= 1 && options.hash_bits <= 24 && options.ngrams >= 1);
  Recipe recipe{options.format, options.hash_bits, options.ngrams, options.weight};
  if (recipe.format == InputFormat::kCsv)
    recipe.delimiter = detect_delimiter(text.view(), options.delimiter);
  const Result<void> fitted = RecipeFitter(options, text, name, recipe, notes).run();
  if (!fitted) return std::unexpected(fitted.error());
  if (recipe.weight == TermWeight::kTfIdf) count_terms(text, recipe);
  return recipe;
}

}  // namespace hogwild::sgd
