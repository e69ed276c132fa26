// Writes and parses the text format that recipes have in recipe files and models.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "sgd/base/decimal.hpp"
#include "sgd/base/spline.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/data/dataset/labels.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/data/io/line_reader.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::string_view kFirstLine = "hogwild recipe 3";
/// The line after which a recipe records what training has seen.
constexpr std::string_view kObservations = "\nobserved\n";
constexpr std::array<std::string_view, kCalendarParts.size()> kCalendarPartNames{"hour", "weekday",
                                                                                 "month"};

/// Parses a serialized recipe. Each helper consumes words of the line, and returns false if
/// invalid.
class RecipeReader {
 public:
  Result<Recipe> read(std::string_view text, const std::string& name) && {
    std::uint64_t number = text.empty() ? 0 : 1;
    const auto fail = [&](std::string_view reason) {
      return error_at(name, {number, 1}, fmt::format("invalid recipe: {}", reason));
    };
    if (take_until(text, '\n') != kFirstLine)
      return fail(fmt::format(
          R"(expected "{}"; if another version wrote it, train or fit it again)", kFirstLine));
    while (!text.empty()) {
      ++number;
      line_ = take_until(text, '\n');
      expected_ = "a line of a recipe";
      if (!take_setting(take_word()) || !line_.empty()) return fail("expected " + expected_);
    }
    if (recipe_.document_count == 0)
      return fail("ends without \"texts\"; expected the number of fitted records");
    if (!recipe_.document_frequency.empty() &&
        recipe_.document_frequency.back().first >> recipe_.hash_bits != 0) {
      return fail("a feature is not below 2^hash");
    }
    if (recipe_.format == InputFormat::kText && !recipe_.columns.empty())
      return fail("it is for plain text, but has columns");
    if (names_.contains(recipe_.label_column))
      return fail("the label column is also listed as a feature column");
    if (recipe_.label_position > recipe_.columns.size())
      return fail("the label position is beyond the columns");
    return std::move(recipe_);
  }

 private:
  std::string_view take_word() { return take_until(line_, ' '); }

  bool take_setting(std::string_view key) {
    if (key == "df") return take_frequency();
    if (key == "form") return choose(kInputFormatNames, recipe_.format);
    if (key == "hash") return take_count(recipe_.hash_bits, 24);
    if (key == "ngrams") return take_count(recipe_.ngrams, 5);
    if (key == "label") return take_name(recipe_.label_column);
    if (key == "label-unit") return take_name(recipe_.label_unit);
    if (key == "column") return take_column(recipe_.columns.emplace_back());
    if (key == "cross") return take_cross();
    if (key == "categories") return take_categories();
    if (key == "knots") return take_knots();
    if (key == "complete") return take_complete();
    if (key == "label-position") return take(recipe_.label_position);
    if (key == "quoting") return choose(kQuotingNames, recipe_.quoting.emplace());
    if (key == "header") {
      recipe_.has_header = false;
      return take_word() == "false";
    }
    if (key == "observed") return true;
    if (key == "range") return take_range();
    if (key == "unweighted") return take_unweighted();
    if (key == "texts") return take(recipe_.document_count);
    if (char& code = recipe_.delimiter; key == "delimiter") {
      return take(code) && code > 0 && (code & 0x80) == 0 &&
             !std::string_view("\"\n\r").contains(code);
    }
    if (key == "decimal") {
      recipe_.decimal_separator = ',';
      return take_word() == ",";
    }
    if (key != "class") return false;
    expected_ = "class names in ascending order";
    const std::string before = recipe_.classes.empty() ? "" : recipe_.classes.back();
    return take_name(recipe_.classes.emplace_back()) && before < recipe_.classes.back() &&
           recipe_.classes.size() <= kMaxOutputs;
  }

  template <class Number>
  bool take(Number& number) {
    const auto found = parse_number<Number>(take_word());
    number = found.value_or(0);
    return found && std::isfinite(number);
  }

  template <std::size_t N, typename Enum>
  bool choose(const std::array<std::string_view, N>& names, Enum& value) {
    const auto found = std::ranges::find(names, take_word());
    value = static_cast<Enum>(found - names.begin());
    return found != names.end();
  }

  bool take_count(unsigned& count, unsigned max_count) {
    expected_ = fmt::format("a number from 1 to {}", max_count);
    return take(count) && count >= 1 && count <= max_count;
  }

  bool take_name(std::string& name) { return !(name = unescape_name(take_word())).empty(); }

  bool take_column(RecipeColumn& column) {
    if (!choose(kColumnKindNames, column.kind)) return false;
    if (column.is_number() && !(take(column.mean) && take(column.deviation))) return false;
    if (column.deviation < 0.0 || !take_name(column.name)) return false;
    if (column.kind == ColumnKind::kIgnored && !line_.empty()) {
      column.is_empty = take_word() == "empty";
      if (!column.is_empty) return false;
    }
    while (column.is_number() && !line_.empty()) {
      std::string_view note = take_word();
      if (const auto part = std::ranges::find(kCalendarPartNames, note);
          part != kCalendarPartNames.end()) {
        column.calendar_parts[static_cast<std::size_t>(part - kCalendarPartNames.begin())] = true;
      } else if (note == "lenient") {
        column.is_lenient = true;
      } else if (note == "mixed") {
        column.has_mixed_types = true;
      } else if (note == "duration") {
        column.type.is_duration = true;
      } else if (note == "time-of-day") {
        column.type.is_time_of_day = true;
      } else if (note == "offsets") {
        if (!take_offsets(column.type.zone.emplace())) return false;
      } else if (note == "zone") {
        if (!column.type.zone || !take_name(column.type.zone->name)) return false;
      } else if (note == "order") {
        if (!choose(kDateOrderNames, column.date_order)) return false;
      } else if (note == "first-year") {
        if (!take_count(column.first_year, kMaxFirstYear)) return false;
      } else if (note == "order-guessed") {
        column.is_date_order_guessed = true;
      } else if (take_until(note, '=') == "unit") {
        column.unit = unescape_name(note);
        if (column.unit.empty()) return false;
      } else {
        return false;
      }
    }
    return names_.insert(column.name).second;
  }

  bool take_offsets(TimeZone& zone) {
    constexpr int kMaxMinutes = 101 * 60;  // beyond +99:99
    auto& [min, max, name] = zone;
    return take(min) && take(max) && -kMaxMinutes < min && min <= max && max < kMaxMinutes;
  }

  /// Reads the index of an earlier column, and returns that column, or null.
  RecipeColumn* take_column_index(std::size_t& index) {
    return take(index) && index < recipe_.columns.size() ? &recipe_.columns[index] : nullptr;
  }

  bool take_cross() {
    expected_ = "the indices of two numeric, date or categorical columns";
    auto& [first, second] = recipe_.crosses.emplace_back();
    const auto can_cross = [](const RecipeColumn* column) {
      return column != nullptr && (column->is_number() || column->kind == ColumnKind::kCategorical);
    };
    return can_cross(take_column_index(first)) && can_cross(take_column_index(second));
  }

  /// Reads the index of an earlier column of `kind`, and returns that column, or null.
  RecipeColumn* take_column_of_kind(ColumnKind kind) {
    std::size_t index = 0;
    RecipeColumn* const column = take_column_index(index);
    return column != nullptr && column->kind == kind ? column : nullptr;
  }

  bool take_categories() {
    expected_ = fmt::format("the index of a categorical column, and up to {} ascending =VALUE",
                            kMaxCategories);
    RecipeColumn* const column = take_column_of_kind(ColumnKind::kCategorical);
    if (column == nullptr) return false;
    std::vector<std::string>& categories = column->categories;
    while (line_.starts_with('=')) {
      const std::string_view word = take_word().substr(1);
      std::string value = unescape_name(word);
      if (value.empty() != word.empty()) return false;
      if (!categories.empty() && value <= categories.back()) return false;
      categories.push_back(std::move(value));
    }
    return categories.size() <= kMaxCategories;
  }

  bool take_knots() {
    expected_ = fmt::format("the index of a numeric column, and {} to {} ascending numbers",
                            kMinKnots, kMaxKnots);
    RecipeColumn* const column = take_column_of_kind(ColumnKind::kNumeric);
    if (column == nullptr) return false;
    std::vector<double>& knots = column->knots;
    while (!line_.empty()) {
      double knot = 0.0;
      if (!take(knot) || (!knots.empty() && knot <= knots.back())) return false;
      knots.push_back(knot);
    }
    return knots.size() >= kMinKnots && knots.size() <= kMaxKnots &&
           std::isfinite(knots.back() - knots.front());
  }

  bool take_complete() {
    expected_ = "the index of a categorical column";
    RecipeColumn* const column = take_column_of_kind(ColumnKind::kCategorical);
    if (column != nullptr) column->has_all_categories = true;
    return column != nullptr;
  }

  bool take_range() {
    constexpr double kMaxDays = 4e6;  // beyond the year 9999
    expected_ = "the index of a numeric or date column, its range and its calendar values";
    std::size_t index = 0;
    RecipeColumn* const column = take_column_index(index);
    if (column == nullptr || !column->is_number()) return false;
    auto& [min, max] = column->range.emplace();
    return take(min) && take(max) && take(column->calendar) && min <= max &&
           (column->kind != ColumnKind::kDate || std::max(-min, max) < kMaxDays);
  }

  bool take_unweighted() {
    expected_ = "the gaps between ascending features";
    std::vector<std::uint32_t>& features = recipe_.unweighted_features;
    while (!line_.empty()) {
      const std::uint32_t next = features.empty() ? 0 : features.back() + 1;
      std::uint32_t gap = 0;
      if (!take(gap) || gap >= kMaxGap || next >= kMaxGap) return false;
      features.push_back(next + gap);
    }
    return true;
  }

  bool take_frequency() {
    expected_ = "ascending features below 2^hash, each with its document frequency";
    const std::uint32_t min_feature =
        recipe_.document_frequency.empty() ? 0 : recipe_.document_frequency.back().first + 1;
    auto& [feature, count] = recipe_.document_frequency.emplace_back();
    return take(feature) && take(count) && count > 0 && count <= recipe_.document_count &&
           feature >= min_feature && feature >> recipe_.hash_bits == 0;
  }

  static constexpr std::uint32_t kMaxGap = 1U << 31U;

  std::string_view line_;  ///< the unparsed rest of the current line
  std::string expected_;   ///< the expected input, for an error message
  Recipe recipe_;
  std::set<std::string> names_;  ///< the column names seen so far
};

}  // namespace

bool Recipe::is_plain_matrix() const {
  const auto is_plain = [](const RecipeColumn& column) {
    return column.kind == ColumnKind::kIgnored || column.kind == ColumnKind::kWeight ||
           (column.kind == ColumnKind::kNumeric && column.mean == 0.0 && column.deviation == 1.0 &&
            column.knots.empty());
  };
  return format == InputFormat::kCsv && crosses.empty() && std::ranges::all_of(columns, is_plain);
}

std::string format_recipe(const Recipe& recipe) {
  std::string text = fmt::format("{}\nform {}\nhash {}\nngrams {}\ndelimiter {}", kFirstLine,
                                 enum_name(kInputFormatNames, recipe.format), recipe.hash_bits,
                                 recipe.ngrams, int{recipe.delimiter});
  if (recipe.decimal_separator == ',') text += "\ndecimal ,";
  if (!recipe.label_column.empty()) text += "\nlabel " + escape_name(recipe.label_column);
  if (recipe.quoting) text += "\nquoting " + enum_name(kQuotingNames, *recipe.quoting);
  if (!recipe.has_header) text += "\nheader false";
  if (recipe.label_position != 0) text += fmt::format("\nlabel-position {}", recipe.label_position);
  if (!recipe.label_unit.empty()) text += "\nlabel-unit " + escape_name(recipe.label_unit);
  for (const RecipeColumn& column : recipe.columns) {
    text += "\ncolumn " + enum_name(kColumnKindNames, column.kind) + ' ';
    if (column.is_number())
      text += format_number(column.mean) + ' ' + format_number(column.deviation) + ' ';
    text += escape_name(column.name);
    if (column.is_empty) text += " empty";
    for (std::size_t part = 0; part < kCalendarParts.size(); ++part) {
      if (column.calendar_parts[part]) (text += ' ') += kCalendarPartNames[part];
    }
    if (column.is_lenient) text += " lenient";
    if (column.has_mixed_types) text += " mixed";
    if (column.type.is_duration) text += " duration";
    if (column.type.is_time_of_day) text += " time-of-day";
    if (const auto& zone = column.type.zone) {
      text += fmt::format(" offsets {} {}", zone->min_offset_minutes, zone->max_offset_minutes);
      if (!zone->name.empty()) text += " zone " + escape_name(zone->name);
    }
    if (column.date_order != DateOrder::kBySeparator)
      text += " order " + enum_name(kDateOrderNames, column.date_order);
    if (column.first_year != kDefaultFirstYear)
      text += fmt::format(" first-year {}", column.first_year);
    if (column.is_date_order_guessed) text += " order-guessed";
    if (!column.unit.empty()) text += " unit=" + escape_name(column.unit);
  }
  for (const auto& [first, second] : recipe.crosses)
    text += fmt::format("\ncross {} {}", first, second);
  for (const std::string& name : recipe.classes) text += "\nclass " + escape_name(name);
  text += fmt::format("\ntexts {}", recipe.document_count);
  for (std::size_t i = 0; i < recipe.columns.size(); ++i) {
    const RecipeColumn& column = recipe.columns[i];
    if (!column.categories.empty()) text += fmt::format("\ncategories {}", i);
    for (const std::string& value : column.categories) (text += " =") += escape_name(value);
    if (!column.knots.empty()) text += fmt::format("\nknots {}", i);
    for (const double knot : column.knots) append_number(knot, text += ' ');
  }
  for (const auto& [bucket, count] : recipe.document_frequency) {
    append_number(bucket, text += "\ndf ");
    append_number(count, text += ' ');
  }
  text += kObservations;
  for (std::size_t i = 0; i < recipe.columns.size(); ++i) {
    if (recipe.columns[i].has_all_categories) text += fmt::format("complete {}\n", i);
    const auto& range = recipe.columns[i].range;
    if (!range) continue;
    text += fmt::format("range {} {} {} {}\n", i, format_number(range->min),
                        format_number(range->max), recipe.columns[i].calendar);
  }
  if (recipe.unweighted_features.empty()) return text;
  text += "unweighted";
  for (std::uint32_t next = 0; const std::uint32_t feature : recipe.unweighted_features) {
    append_number(feature - std::exchange(next, feature + 1), text += ' ');
  }
  return text + '\n';
}

std::vector<ColumnRange> list_ranges(const Recipe& recipe) {
  std::vector<ColumnRange> ranges;
  for (std::size_t i = 0; i < recipe.columns.size(); ++i) {
    const RecipeColumn& column = recipe.columns[i];
    if (column.range) ranges.push_back({i, *column.range, column.calendar});
    if (column.kind == ColumnKind::kCategorical && !column.has_all_categories)
      ranges.push_back({.column = i});
  }
  return ranges;
}

void widen_ranges(const std::vector<ColumnRange>& ranges, Recipe& recipe) {
  for (const auto& [index, range, calendar] : ranges) {
    if (index >= recipe.columns.size()) continue;
    RecipeColumn& column = recipe.columns[index];
    column.has_all_categories = false;
    if (!column.range) continue;
    column.range = {std::min(column.range->min, range.min), std::max(column.range->max, range.max)};
    column.calendar |= calendar;
  }
}

void forget_ranges(Recipe& recipe) {
  for (RecipeColumn& column : recipe.columns) {
    column.range.reset();
    column.has_all_categories = false;
  }
}

std::string_view strip_observations(std::string_view recipe_text) {
  return recipe_text.substr(0, recipe_text.rfind(kObservations));
}

std::optional<InputFormat> parse_input_format(std::string_view recipe_text) {
  if (recipe_text.empty()) return std::nullopt;
  while (!recipe_text.empty() && !recipe_text.starts_with("form "))
    std::ignore = take_until(recipe_text, '\n');
  return recipe_text.starts_with("form csv") ? InputFormat::kCsv : InputFormat::kText;
}

std::vector<RecipeColumn> parse_number_columns(std::string_view recipe_text) {
  // The many categories and document frequencies follow the columns.
  const std::string_view head =
      recipe_text.substr(0, std::min(recipe_text.find("\ncategories "), recipe_text.find("\ndf ")));
  std::vector<RecipeColumn> columns = parse_recipe(head, "recipe").value_or(Recipe()).columns;
  std::erase_if(columns, [](const RecipeColumn& column) { return !column.is_number(); });
  return columns;
}

std::vector<std::string> parse_class_names(std::string_view recipe_text) {
  std::vector<std::string> classes;
  while (!recipe_text.empty() && !recipe_text.starts_with("texts ")) {
    std::string_view line = take_until(recipe_text, '\n');
    if (take_until(line, ' ') == "class") classes.push_back(unescape_name(line));
  }
  return classes;
}

Result<Recipe> parse_recipe(std::string_view text, const std::string& name) {
  return RecipeReader().read(text, name);
}

Result<Recipe> load_recipe(const std::string& path) {
  const auto text = read_decompressed(path);
  if (!text) return std::unexpected(text.error());
  return parse_recipe(text->view(), path);
}

}  // namespace hogwild::sgd
