#include "sgd/input/table/readers/decimal_separator.hpp"

#include <fmt/core.h>

#include <cmath>
#include <string>
#include <vector>

#include "sgd/input/table/readers/column_names.hpp"
#include "sgd/input/table/readers/record_cursor.hpp"
#include "sgd/input/table/values/parse_values.hpp"

namespace hogwild::sgd {
namespace {

/// Counts how the values of one column read with a decimal point and with a decimal comma.
struct SeparatorCounts {
  std::size_t point_only = 0;
  std::size_t comma_only = 0;
  std::size_t neither = 0;
  std::string ambiguous{};  ///< The first value that is a different number in each reading.
  /// How much closer to the training mean the ambiguous values are with a comma, in log distances.
  double comma_advantage = 0.0;

  /// Tallies whether `value` is a number only with a decimal point, only with a decimal comma, or
  /// with neither. Stops once the decisive values far outnumber the non-numbers. `column` provides
  /// the unit and the typical size of the training values, and is null if these are unknown.
  void add(std::string_view value, const NumericColumn* column) {
    constexpr std::size_t kDecisiveValues = 50;
    if (point_only + comma_only > kDecisiveValues + neither) return;
    if (!value.contains('.') && !value.contains(',')) return;
    if (is_ipv4_address(value)) return;

    const std::string_view number = strip_unit(value, column ? column->unit : find_unit(value));
    const auto point = parse_formatted_number(number, '.');
    const auto comma = parse_formatted_number(number, ',');
    if (!point || !comma) {
      if (point) {
        ++point_only;
      } else if (comma) {
        ++comma_only;
      } else {
        ++neither;
      }
      return;
    }

    // A value such as 2,125 is valid both ways, but its two readings differ by a factor of 1,000.
    // Compare each with the root mean square of the training values, on a log scale.
    if (ambiguous.empty()) ambiguous = value;
    if (column == nullptr || column->scale.deviation == 0.0) return;
    const double typical = std::hypot(column->scale.mean, column->scale.deviation);
    const auto distance = [&](double x) { return std::abs(std::log(std::abs(x) / typical)); };
    if (*point != 0.0) comma_advantage += distance(*point) - distance(*comma);
  }

  /// Returns 1 if the column needs a decimal comma, −1 if it needs a point, and otherwise 0.
  [[nodiscard]] int vote() const {
    if (neither > point_only + comma_only) return 0;
    return int{comma_only > point_only} - int{point_only > comma_only};
  }
};

/// A field of a file that may hold numbers.
struct PossibleNumberField {
  std::size_t field;
  const NumericColumn* column = nullptr;  ///< Null unless the recipe has it as a numeric column.
};

/// Returns the fields of `file` in which `recipe` expects numbers, or all fields if it is null.
std::vector<PossibleNumberField> list_possible_number_fields(const Recipe* recipe,
                                                             const TableFile& file) {
  std::vector<PossibleNumberField> fields;
  if (recipe == nullptr) {
    for (std::size_t i = 0; i < file.names.size(); ++i) fields.push_back({i});
    return fields;
  }

  const NameIndex wanted(list_column_names(*recipe));
  for (const Column& column : recipe->columns) {
    if (!column.traits().has_numbers) continue;
    fields.push_back(
        {file.match_field(column.name, wanted), std::get_if<NumericColumn>(&column.reading)});
  }
  if (recipe->classes.empty()) fields.push_back({file.match_field(recipe->label_column, wanted)});
  std::erase_if(fields, [](const PossibleNumberField& each) { return each.field == kNoField; });
  return fields;
}

/// Counts, for each column that may hold numbers, how many values need a decimal point and how many
/// a decimal comma. Looks only at the first records of each chunk.
std::vector<SeparatorCounts> count_separator_uses(std::span<const TableChunk> chunks,
                                                  const Recipe* recipe, const TableFile& file) {
  constexpr std::size_t kMaxValues = 50'000;  // In all chunks together.
  constexpr std::size_t kMaxValueBytes = 40;
  const std::vector<PossibleNumberField> candidates = list_possible_number_fields(recipe, file);
  std::vector<SeparatorCounts> counts(candidates.size());
  if (candidates.empty()) return counts;

  for (const TableChunk& chunk : chunks) {
    RecordCursor records(chunk);
    std::size_t values_seen = 0;
    while (values_seen <= kMaxValues / chunks.size() && records.next()) {
      for (std::size_t i = 0; i < candidates.size(); ++i) {
        const std::string_view value = records.fields()[candidates[i].field];
        if (value.size() <= kMaxValueBytes) counts[i].add(value, candidates[i].column);
      }
      values_seen += candidates.size();
    }
  }
  return counts;
}

/// Sets the decimal separator of a `file` whose numbers do not decide it, and adds a note if the
/// guess may surprise. `ambiguous` is a value such as 2,125, or is empty if there is none.
/// `comma_advantage` is positive if a decimal comma brings such values closer to the training data.
void guess_decimal_separator(const std::string& ambiguous, double comma_advantage,
                             const Recipe* recipe, TableFile& file) {
  // By default, use the separator of the training data. The same delimiter confirms that.
  const char delimiter = file.dialect.delimiter;
  const bool had_comma = recipe != nullptr && recipe->decimal_separator == ',';
  const bool has_training_syntax = recipe != nullptr && delimiter == recipe->delimiter;
  if (has_training_syntax || ambiguous.empty()) {
    file.decimal_separator = had_comma ? ',' : '.';
    return;
  }

  bool is_comma = false;
  if (ambiguous.contains(',')) {
    // A semicolon is the delimiter of the countries that write a decimal comma.
    is_comma = comma_advantage != 0.0 ? comma_advantage > 0.0 : delimiter == ';';
  } else {
    // 2.125 means 2125 only if training had a decimal comma, and nothing speaks against it.
    is_comma = had_comma && delimiter != ',' && comma_advantage >= 0.0;
  }
  file.decimal_separator = is_comma ? ',' : '.';

  // A first training run, which has no recipe yet, gets a note only if it reads 2,125 as 2125 in a
  // file that is not comma-separated. With a recipe, the delimiter has changed, so always add one.
  const bool is_expected =
      recipe == nullptr && (is_comma || delimiter == ',' || !ambiguous.contains(','));
  if (is_expected) return;
  file.notes.push_back(
      fmt::format("numbers such as {} are ambiguous, and are read with a decimal {}; use --decimal "
                  "'{}' to override this",
                  quote_value(ambiguous), is_comma ? "comma" : "point", is_comma ? '.' : ','));
}

}  // namespace

void detect_decimal_separator(std::span<const TableChunk> chunks, const TableHints& hints,
                              TableFile& file) {
  const Recipe* const recipe = hints.recipe;
  if (hints.csv.decimal_separator != '\0') {
    file.decimal_separator = hints.csv.decimal_separator;
    return;
  }
  if (file.format != InputFormat::kTable || file.is_json) return;

  // Each column votes +1 for a comma, −1 for a point, or 0. A tie is broken with the ambiguous
  // values, such as 2,125: `comma_advantage` is positive if a decimal comma brings them closer to
  // the training data.
  int votes = 0;
  double comma_advantage = 0.0;
  std::string ambiguous;
  for (const SeparatorCounts& column : count_separator_uses(chunks, recipe, file)) {
    votes += column.vote();
    comma_advantage += column.comma_advantage;
    // Keep an ambiguous value from a column of numbers, preferably one with a comma.
    const bool has_only_numbers = column.neither == 0;
    if (has_only_numbers && !ambiguous.contains(',') && !column.ambiguous.empty()) {
      ambiguous = column.ambiguous;
    }
  }

  if (votes != 0) {
    file.decimal_separator = votes > 0 ? ',' : '.';
  } else {
    guess_decimal_separator(ambiguous, comma_advantage, recipe, file);
  }
}

}  // namespace hogwild::sgd
