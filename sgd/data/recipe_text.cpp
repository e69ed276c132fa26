// The form that recipes have in files and models.
#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <optional>
#include <set>

#include "sgd/data/labels.hpp"
#include "sgd/data/recipe.hpp"
#include "sgd/data/text_blocks.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::string_view kFirstLine = "hogwild recipe 1";
/// Behind the name of a column of numbers or dates: RecipeColumn::is_lenient, order and unit.
constexpr std::string_view kLenient = "lenient";
constexpr std::string_view kDayFirst = "day-first";
constexpr std::string_view kUnit = "unit=";
constexpr std::string_view kHexDigits = "0123456789abcdef";

/// A name without line ends, blanks at an end, or other control characters.
std::string escaped(std::string_view name) {
  std::string text;
  for (const char c : name) {
    const auto byte = static_cast<unsigned char>(c);
    text += byte > ' ' && c != '%' && byte != 0x7f ? std::string(1, c) : '%' + hex_digits(c);
  }
  return text;
}

std::optional<std::string> unescaped(std::string_view text) {
  std::string name;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      name += text[i];
      continue;
    }
    if (i + 2 >= text.size()) return std::nullopt;
    const auto high = kHexDigits.find(text[i + 1]);
    const auto low = kHexDigits.find(text[i + 2]);
    if (high == std::string_view::npos || low == std::string_view::npos) return std::nullopt;
    name += static_cast<char>(high << 4U | low);
    i += 2;
  }
  return name;
}

std::string print(double number) {
  char digits[32];
  return {digits, std::to_chars(digits, digits + sizeof digits, number).ptr};
}

/// Reads lines of words. Threads: one.
class RecipeReader {
 public:
  RecipeReader(std::string_view text, const std::string& name) : name_(name), rest_(text) {}

  std::expected<Recipe, DataError> read() {
    next_line();
    if (line_ != kFirstLine) {
      return std::unexpected(fault("expected \"" + std::string(kFirstLine) + "\""));
    }
    while (next_line()) {
      if (!take_line()) return std::unexpected(fault(expected_));
    }
    if (auto complaint = whole_complaint(); !complaint.empty()) {
      return std::unexpected(fault(complaint));
    }
    return std::move(recipe_);
  }

 private:
  bool next_line() {
    if (rest_.empty()) return false;
    line_ = take_until(rest_, '\n');
    ++number_;
    return true;
  }

  /// The next word of the line; empty at its end.
  std::string_view word() { return take_until(line_, ' '); }

  template <std::size_t N, typename Enum>
  bool choose(const std::array<std::string_view, N>& names, Enum& value) {
    const auto found = std::find(names.begin(), names.end(), word());
    if (found == names.end()) return false;
    value = static_cast<Enum>(found - names.begin());
    return true;
  }

  bool take_line() {
    const std::string_view key = word();
    expected_ = "expected a line of a recipe";
    if (key == "form") return choose(kRawForms, recipe_.form) && line_.empty();
    if (key == "hash") return take_count(recipe_.hash_bits, 1, 24);
    if (key == "ngrams") return take_count(recipe_.ngrams, 1, 5);
    if (key == "weight") return choose(kTermWeights, recipe_.weight) && line_.empty();
    if (key == "delimiter") {
      const auto code = parse_number<unsigned>(word());
      recipe_.delimiter = static_cast<char>(code.value_or(0));
      return code && *code > 0 && *code < 128 && *code != '"' && *code != '\n' && *code != '\r';
    }
    if (key == "decimal") {
      recipe_.decimal_mark = ',';
      return word() == "," && line_.empty();
    }
    if (key == "label") return take_name(recipe_.label_column);
    if (key == "label-unit") return take_name(recipe_.label_unit);
    if (key == "column") return take_column();
    if (key == "class") {
      expected_ = "expected names of classes that ascend";
      const std::string before = recipe_.classes.empty() ? "" : recipe_.classes.back();
      return take_name(recipe_.classes.emplace_back()) && before < recipe_.classes.back() &&
             recipe_.classes.size() <= kMostColumns;
    }
    if (key == "texts") {
      const auto texts = parse_number<std::uint64_t>(word());
      recipe_.texts = texts.value_or(0);
      return texts.has_value() && line_.empty();
    }
    return key == "df" && take_frequency();
  }

  bool take_count(unsigned& count, unsigned least, unsigned most) {
    expected_ = "expected a number from " + std::to_string(least) + " to " + std::to_string(most);
    count = parse_number<unsigned>(word()).value_or(0);
    return count >= least && count <= most && line_.empty();
  }

  bool take_name(std::string& name) {
    const auto found = unescaped(word());
    name = found.value_or("");
    return found && !found->empty() && line_.empty();
  }

  bool take_column() {
    RecipeColumn& column = recipe_.columns.emplace_back();
    if (!choose(kColumnKinds, column.kind)) return false;
    if (column.is_number()) {
      const auto mean = parse_number<double>(word());
      const auto deviation = parse_number<double>(word());
      if (!mean || !deviation || !std::isfinite(*mean) || !std::isfinite(*deviation) ||
          *deviation < 0.0) {
        return false;
      }
      column.mean = *mean;
      column.deviation = *deviation;
    }
    const auto name = unescaped(word());
    column.name = name.value_or("");
    while (column.is_number() && !line_.empty()) {
      const std::string_view note = word();
      if (note == kLenient) {
        column.is_lenient = true;
      } else if (note == kDayFirst) {
        column.order = DateOrder::kDayFirst;
      } else if (note.starts_with(kUnit)) {
        column.unit = unescaped(note.substr(kUnit.size())).value_or("");
      } else {
        return false;
      }
    }
    return !column.name.empty() && line_.empty() && names_.insert(column.name).second;
  }

  bool take_frequency() {
    expected_ = "expected features that ascend, under 2^hash, and in how many texts each is";
    const auto feature = parse_number<std::uint32_t>(word());
    const auto count = parse_number<std::uint32_t>(word());
    if (!feature || !count || !line_.empty() || *count == 0 || *count > recipe_.texts ||
        *feature >> recipe_.hash_bits != 0 ||
        (!recipe_.frequency.empty() && *feature <= recipe_.frequency.back().first)) {
      return false;
    }
    recipe_.frequency.emplace_back(*feature, *count);
    return true;
  }

  [[nodiscard]] std::string whole_complaint() const {
    if (recipe_.texts == 0) return "ends without \"texts\"; expected the number of those fitted";
    if (!recipe_.frequency.empty() && recipe_.frequency.back().first >> recipe_.hash_bits != 0) {
      return "has features that are not under 2^hash";
    }
    if (names_.contains(recipe_.label_column) && !recipe_.label_column.empty()) {
      return "has the label's column among the others";
    }
    return {};
  }

  [[nodiscard]] DataError fault(const std::string& reason) const {
    return {.file = name_, .line = number_, .column = 1, .reason = "no recipe: " + reason};
  }

  // Fixed after construction.
  const std::string& name_;
  // Where it is.
  std::string_view rest_;
  std::string_view line_;
  std::uint64_t number_ = 0;
  std::string expected_;
  Recipe recipe_;
  std::set<std::string> names_;
};

}  // namespace

std::string to_text(const Recipe& recipe) {
  std::string text(kFirstLine);
  text += "\nform " + spelled(kRawForms, recipe.form);
  text += "\nhash " + std::to_string(recipe.hash_bits);
  text += "\nngrams " + std::to_string(recipe.ngrams);
  text += "\nweight " + spelled(kTermWeights, recipe.weight);
  text += "\ndelimiter " + std::to_string(static_cast<int>(recipe.delimiter));
  if (recipe.decimal_mark == ',') text += "\ndecimal ,";
  if (!recipe.label_column.empty()) text += "\nlabel " + escaped(recipe.label_column);
  if (!recipe.label_unit.empty()) text += "\nlabel-unit " + escaped(recipe.label_unit);
  for (const RecipeColumn& column : recipe.columns) {
    text += "\ncolumn " + spelled(kColumnKinds, column.kind) + ' ';
    if (column.is_number()) {
      text += print(column.mean) + ' ' + print(column.deviation) + ' ';
    }
    text += escaped(column.name);
    if (column.is_lenient) text += ' ' + std::string(kLenient);
    if (column.order == DateOrder::kDayFirst) text += ' ' + std::string(kDayFirst);
    if (!column.unit.empty()) text += ' ' + std::string(kUnit) + escaped(column.unit);
  }
  for (const std::string& name : recipe.classes) text += "\nclass " + escaped(name);
  text += "\ntexts " + std::to_string(recipe.texts) + '\n';
  for (const auto& [feature, count] : recipe.frequency) {
    text += "df " + std::to_string(feature) + ' ' + std::to_string(count) + '\n';
  }
  return text;
}

std::vector<std::string> classes_of(std::string_view recipe_text) {
  std::vector<std::string> classes;
  while (!recipe_text.empty() && !recipe_text.starts_with("texts ")) {
    std::string_view line = take_until(recipe_text, '\n');
    if (take_until(line, ' ') == "class") classes.push_back(unescaped(line).value_or(""));
  }
  return classes;
}

std::expected<Recipe, DataError> parse_recipe(std::string_view text, const std::string& name) {
  return RecipeReader(text, name).read();
}

std::expected<Recipe, DataError> load_recipe(const std::string& path) {
  const auto text = read_unpacked({path});
  if (!text) return std::unexpected(text.error());
  return parse_recipe(text->view(), path);
}

}  // namespace hogwild::sgd
