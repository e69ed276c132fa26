#include "sgd/model/prediction_table.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "sgd/base/decimal.hpp"
#include "sgd/data/features/csv_reader.hpp"
#include "sgd/data/features/parse_values.hpp"
#include "sgd/data/features/tokenizer.hpp"

namespace hogwild::sgd {
namespace {

/// Reformats `number` with the precision of a float, because further digits are meaningless.
std::string format_as_float(std::string_view number, char decimal_separator) {
  std::string text = format_number(parse_number<float>(number).value_or(0.0F));
  std::ranges::replace(text, '.', decimal_separator);
  return text;
}

}  // namespace

PredictionTable::PredictionTable(const Predictor& predictor, const Recipe& recipe,
                                 const TextBuffer& text)
    : delimiter_(detect_delimiter(text.view(), recipe.delimiter)),
      decimal_separator_(recipe.decimal_separator),
      is_regression_(predictor.model().is_regression()),
      records_(recipe, text) {
  std::vector<std::string> names = records_.header();
  const auto add = [&names](std::string name) {
    while (std::ranges::find(names, name) != names.end()) name += '_';  // avoids duplicate names
    names.push_back(std::move(name));
  };
  add("predicted_" + (recipe.label_column.empty() ? "label" : recipe.label_column));
  const bool has_scores = predictor.format() == PredictionFormat::kScores;
  // Two classes have a single score, which belongs to the first class.
  const std::size_t score_columns =
      predictor.format() == PredictionFormat::kLabels || is_regression_ ? 0
      : has_scores ? predictor.model().output_count()
                   : predictor.model().labels.size();
  for (std::size_t i = 0; i < score_columns; ++i) {
    add((has_scores ? "score_" : "probability_") + predictor.label_name(i));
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
  for (bool is_label = !is_regression_; !line.empty(); is_label = false) {
    const std::string_view field = take_until(line, kSeparator);
    out += delimiter_;
    append_field(is_label ? std::string(field) : format_as_float(field, decimal_separator_), out);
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

std::vector<std::string> find_unknown_categories(const LinearModel& model, const Recipe& recipe,
                                                 const TextBuffer& text) {
  struct UnknownValues {
    FoundColumn found;
    std::uint64_t count = 0;
    std::string first{};
  };
  TableReader records(recipe, text);
  std::vector<UnknownValues> columns;
  for (const FoundColumn& found : records.columns()) {
    if (found.column.kind == ColumnKind::kCategorical) columns.push_back({found});
  }
  std::uint64_t rows = 0;
  for (TableRecord record; !columns.empty() && records.next(record); ++rows) {
    for (auto& [found, count, first] : columns) {
      const std::string& value = record.fields[found.field];
      const auto feature = hashed_feature(found.column.name + '=' + value, recipe.hash_bits);
      if (std::ranges::binary_search(model.feature, feature) || count++ > 0) continue;
      first = quote_value(value) + " in line " + std::to_string(record.positions[found.field].line);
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
