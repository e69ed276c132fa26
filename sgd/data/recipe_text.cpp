// The form that recipes have in files and models.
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
#include <utility>
#include <vector>

#include "sgd/data/decimal.hpp"
#include "sgd/data/labels.hpp"
#include "sgd/data/recipe.hpp"
#include "sgd/data/text_blocks.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::string_view kFirstLine = "hogwild recipe 1";

/// A name as one word: blanks and control characters become %NN.
std::string escaped(std::string_view name) {
  std::string text;
  for (const char c : name) {
    const auto byte = static_cast<unsigned char>(c);
    text +=
        byte > ' ' && c != '%' && byte != 0x7f ? std::string(1, c) : fmt::format("%{:02x}", byte);
  }
  return text;
}

/// The inverse; empty if `text` is malformed.
std::string unescaped(std::string_view text) {
  std::string name;
  for (std::size_t i = 0; i < text.size(); ++i) {
    auto byte = static_cast<unsigned char>(text[i]);
    if (byte == '%') {
      i += 2;
      if (i >= text.size() || std::from_chars(&text[i - 1], &text[i] + 1, byte, 16).ptr <= &text[i])
        return {};
    }
    name += static_cast<char>(byte);
  }
  return name;
}

/// Reads the lines of a recipe. Each step takes words of the line, and returns whether they fit.
class RecipeReader {
 public:
  Loaded<Recipe> read(std::string_view text, const std::string& name) && {
    std::uint64_t number = text.empty() ? 0 : 1;
    const auto refuse = [&](std::string_view reason) {
      return bad_place(name, {number, 1}, fmt::format("no recipe: {}", reason));
    };
    if (take_until(text, '\n') != kFirstLine)
      return refuse(fmt::format("expected \"{}\"", kFirstLine));
    while (!text.empty()) {
      ++number;
      line_ = take_until(text, '\n');
      expected_ = "a line of a recipe";
      if (!take_setting(word()) || !line_.empty()) return refuse("expected " + expected_);
    }
    if (recipe_.texts == 0)
      return refuse("ends without \"texts\"; expected the number of those fitted");
    if (!recipe_.frequency.empty() && recipe_.frequency.back().first >> recipe_.hash_bits != 0) {
      return refuse("has features that are not under 2^hash");
    }
    if (names_.contains(recipe_.label_column))
      return refuse("has the label's column among the others");
    return std::move(recipe_);
  }

 private:
  std::string_view word() { return take_until(line_, ' '); }

  bool take_setting(std::string_view key) {
    if (key == "df") return take_frequency();
    if (key == "form") return choose(kRawForms, recipe_.form);
    if (key == "hash") return take_count(recipe_.hash_bits, 24);
    if (key == "ngrams") return take_count(recipe_.ngrams, 5);
    if (key == "weight") return choose(kTermWeights, recipe_.weight);
    if (key == "label") return take_name(recipe_.label_column);
    if (key == "label-unit") return take_name(recipe_.label_unit);
    if (key == "column") return take_column(recipe_.columns.emplace_back());
    if (key == "texts") return take(recipe_.texts);
    if (char& code = recipe_.delimiter; key == "delimiter") {
      return take(code) && code > 0 && (code & 0x80) == 0 &&
             !std::string_view("\"\n\r").contains(code);
    }
    if (key == "decimal") {
      recipe_.decimal_mark = ',';
      return word() == ",";
    }
    if (key != "class") return false;
    expected_ = "names of classes that ascend";
    const std::string before = recipe_.classes.empty() ? "" : recipe_.classes.back();
    return take_name(recipe_.classes.emplace_back()) && before < recipe_.classes.back() &&
           recipe_.classes.size() <= kMostColumns;
  }

  template <class Number>
  bool take(Number& number) {
    const auto found = parse_number<Number>(word());
    number = found.value_or(0);
    return found && std::isfinite(number);
  }

  template <std::size_t N, typename Enum>
  bool choose(const std::array<std::string_view, N>& names, Enum& value) {
    const auto found = std::ranges::find(names, word());
    value = static_cast<Enum>(found - names.begin());
    return found != names.end();
  }

  bool take_count(unsigned& count, unsigned most) {
    expected_ = fmt::format("a number from 1 to {}", most);
    return take(count) && count >= 1 && count <= most;
  }

  bool take_name(std::string& name) { return !(name = unescaped(word())).empty(); }

  bool take_column(RecipeColumn& column) {
    if (!choose(kColumnKinds, column.kind)) return false;
    if (column.is_number() && !(take(column.mean) && take(column.deviation))) return false;
    if (column.deviation < 0.0 || !take_name(column.name)) return false;
    while (column.is_number() && !line_.empty()) {
      std::string_view note = word();
      if (note == "lenient") {
        column.is_lenient = true;
      } else if (note == "day-first") {
        column.order = DateOrder::kDayFirst;
      } else if (take_until(note, '=') == "unit") {
        column.unit = unescaped(note);
        if (column.unit.empty()) return false;
      } else {
        return false;
      }
    }
    return names_.insert(column.name).second;
  }

  bool take_frequency() {
    expected_ = "features that ascend, under 2^hash, and in how many texts each is";
    const std::uint32_t least = recipe_.frequency.empty() ? 0 : recipe_.frequency.back().first + 1;
    auto& [feature, count] = recipe_.frequency.emplace_back();
    return take(feature) && take(count) && count > 0 && count <= recipe_.texts &&
           feature >= least && feature >> recipe_.hash_bits == 0;
  }

  std::string_view line_;  ///< what is left of it
  std::string expected_;   ///< there, for a message
  Recipe recipe_;
  std::set<std::string> names_;  ///< of columns
};

}  // namespace

std::string to_text(const Recipe& recipe) {
  std::string text =
      fmt::format("{}\nform {}\nhash {}\nngrams {}\nweight {}\ndelimiter {}", kFirstLine,
                  spelled(kRawForms, recipe.form), recipe.hash_bits, recipe.ngrams,
                  spelled(kTermWeights, recipe.weight), int{recipe.delimiter});
  if (recipe.decimal_mark == ',') text += "\ndecimal ,";
  if (!recipe.label_column.empty()) text += "\nlabel " + escaped(recipe.label_column);
  if (!recipe.label_unit.empty()) text += "\nlabel-unit " + escaped(recipe.label_unit);
  for (const RecipeColumn& column : recipe.columns) {
    text += "\ncolumn " + spelled(kColumnKinds, column.kind) + ' ';
    if (column.is_number())
      text += number_text(column.mean) + ' ' + number_text(column.deviation) + ' ';
    text += escaped(column.name);
    if (column.is_lenient) text += " lenient";
    if (column.order == DateOrder::kDayFirst) text += " day-first";
    if (!column.unit.empty()) text += " unit=" + escaped(column.unit);
  }
  for (const std::string& name : recipe.classes) text += "\nclass " + escaped(name);
  text += fmt::format("\ntexts {}\n", recipe.texts);
  for (const auto& [feature, count] : recipe.frequency)
    text += fmt::format("df {} {}\n", feature, count);
  return text;
}

std::vector<std::string> classes_of(std::string_view recipe_text) {
  std::vector<std::string> classes;
  while (!recipe_text.empty() && !recipe_text.starts_with("texts ")) {
    std::string_view line = take_until(recipe_text, '\n');
    if (take_until(line, ' ') == "class") classes.push_back(unescaped(line));
  }
  return classes;
}

Loaded<Recipe> parse_recipe(std::string_view text, const std::string& name) {
  return RecipeReader().read(text, name);
}

Loaded<Recipe> load_recipe(const std::string& path) {
  const auto text = read_unpacked(path);
  if (!text) return std::unexpected(text.error());
  return parse_recipe(text->view(), path);
}

}  // namespace hogwild::sgd
