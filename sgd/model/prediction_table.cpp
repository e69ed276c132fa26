#include "sgd/model/prediction_table.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "sgd/data/csv.hpp"
#include "sgd/data/decimal.hpp"
#include "sgd/data/raw_values.hpp"
#include "sgd/data/terms.hpp"

namespace hogwild::sgd {
namespace {

/// As many digits as a float has: more mean nothing.
std::string shortened(std::string_view number, char decimal_mark) {
  std::string text = number_text(parse_number<float>(number).value_or(0.0F));
  std::ranges::replace(text, '.', decimal_mark);
  return text;
}

}  // namespace

PredictionTable::PredictionTable(const Predictor& predictor, const Recipe& recipe, const Text& text)
    : delimiter_(delimiter_of(text.view(), recipe.delimiter)),
      decimal_mark_(recipe.decimal_mark),
      are_numbers_(predictor.model().is_numeric()),
      records_(recipe, text) {
  std::vector<std::string> names = records_.header();
  const auto add = [&names](std::string name) {
    while (std::ranges::find(names, name) != names.end()) name += '_';  // it was predicted before
    names.push_back(std::move(name));
  };
  add("predicted_" + (recipe.label_column.empty() ? "label" : recipe.label_column));
  const bool has_scores = predictor.form() == PredictionForm::kScores;
  // The score of two classes speaks for the first one.
  const std::size_t figures = predictor.form() == PredictionForm::kLabels || are_numbers_ ? 0
                              : has_scores ? predictor.model().column_count()
                                           : predictor.model().labels.size();
  for (std::size_t i = 0; i < figures; ++i) {
    add((has_scores ? "score_" : "probability_") + predictor.label_text(i));
  }
  append_fields(names, header_);
  header_ += '\n';
}

void PredictionTable::append_fields(const std::vector<std::string>& fields,
                                    std::string& out) const {
  for (std::size_t i = 0; i < fields.size(); ++i) {
    if (i > 0) out += delimiter_;
    append_field(fields[i], out);
  }
}

void PredictionTable::append_predictions(std::string_view line, std::string& out) const {
  for (bool is_label = !are_numbers_; !line.empty(); is_label = false) {
    const std::string_view field = take_until(line, kSeparator);
    out += delimiter_;
    append_field(is_label ? std::string(field) : shortened(field, decimal_mark_), out);
  }
}

std::string PredictionTable::join(std::string_view lines) {
  std::string out;
  out.swap(header_);
  while (!lines.empty() && records_.next(record_)) {
    append_fields(record_.fields, out);
    append_predictions(take_until(lines, '\n'), out);
    out += '\n';
  }
  return out;
}

std::vector<std::string> unknown_categories(const LinearModel& model, const Recipe& recipe,
                                            const Text& text) {
  struct Unknown {
    FoundColumn found;
    std::uint64_t count = 0;
    std::string first{};
  };
  RawRecords records(recipe, text);
  std::vector<Unknown> columns;
  for (const FoundColumn& found : records.columns()) {
    if (found.column.kind == ColumnKind::kCategorical) columns.push_back({found});
  }
  std::uint64_t rows = 0;
  for (RawRecord record; !columns.empty() && records.next(record); ++rows) {
    for (auto& [found, count, first] : columns) {
      const std::string& value = record.fields[found.field];
      const auto feature = hashed_feature(found.column.name + '=' + value, recipe.hash_bits);
      if (std::ranges::binary_search(model.feature, feature) || count++ > 0) continue;
      first = shown(value) + " in line " + std::to_string(record.places[found.field].line);
    }
  }
  std::vector<std::string> warnings;
  for (const auto& [found, count, first] : columns) {
    if (count == 0) continue;
    warnings.push_back(
        fmt::format(R"(column "{}": the model has no weight for {} of {} values, such as {})",
                    found.column.name, count, rows, first));
  }
  return warnings;
}

}  // namespace hogwild::sgd
