#include "sgd/model/prediction_table.hpp"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "sgd/base/decimal.hpp"
#include "sgd/base/parallel.hpp"
#include "sgd/data/features/row_converter.hpp"

namespace hogwild::sgd {
namespace {

/// Appends the Predictor's lines to the records of CSV chunks, as new columns.
/// Thread safety: join() may be called concurrently.
class TableJoiner {
 public:
  /// Creates a joiner whose output has the columns and the syntax of `first`, but `delimiter`.
  TableJoiner(const Predictor& predictor, const Recipe& recipe,
              std::shared_ptr<const TableFile> first, char delimiter)
      : predictor_(predictor), recipe_(recipe), first_(std::move(first)), delimiter_(delimiter) {}

  /// Returns the header line, or nothing if the input has none.
  [[nodiscard]] std::string format_header() const {
    if (!first_->has_header) return {};
    std::vector<std::string> names = first_->header;
    const auto add = [&names](std::string name) {
      while (std::ranges::count(names, name) > 0) name += '_';  // avoids duplicate names
      names.push_back(std::move(name));
    };
    add("predicted_" + (recipe_.label_column.empty() ? "label" : recipe_.label_column));
    const LinearModel& model = predictor_.model();
    const bool has_scores = predictor_.format() == PredictionFormat::kScores;
    if (predictor_.format() != PredictionFormat::kLabels && !model.is_regression()) {
      // Two classes have a single score, which belongs to the first class.
      for (std::size_t i = 0; i < (has_scores ? model.output_count() : model.labels.size()); ++i) {
        add((has_scores ? "score_" : "probability_") + predictor_.label_name(i));
      }
    }
    std::string line;
    for (const std::string& name : names) append(name, line);
    line.back() = '\n';
    return line;
  }

  /// Returns the records of `chunk`, each extended by one of the Predictor's output `lines`.
  [[nodiscard]] std::string join(const TableChunk& chunk, std::string_view lines) const {
    // Later files may have their columns in another order.
    std::vector<std::size_t> fields;
    for (const std::string& name : first_->names) {
      fields.push_back(chunk.file->names == first_->names ? fields.size()
                                                          : chunk.file->find_field(name));
    }
    std::string out;
    for (RecordCursor records(chunk); records.next(); out.back() = '\n') {
      for (const std::size_t field : fields)
        append(field == kNoField ? "" : records.fields()[field], out);
      std::string_view line = take_until(lines, '\n');
      if (!predictor_.model().is_regression())
        append(escape_formula(take_until(line, kUnitSeparator)), out);
      while (!line.empty()) append(format_score(take_until(line, kUnitSeparator)), out);
    }
    return out;
  }

 private:
  void append(std::string_view field, std::string& out) const {
    append_field(field, out, delimiter_);
    out += delimiter_;
  }

  /// Reformats `number` with the precision of a float, unless the labels have more digits.
  [[nodiscard]] std::string format_score(std::string_view number) const {
    const auto rounded = fits_float_ ? parse_number<float>(number) : std::nullopt;
    std::string text = rounded ? format_number(*rounded) : std::string(number);
    std::ranges::replace(text, '.', first_->decimal_separator);
    return text;
  }

  const Predictor& predictor_;
  const Recipe& recipe_;
  std::shared_ptr<const TableFile> first_;
  char delimiter_;
  bool fits_float_ = predictor_.model().find_label_offset() == 0.0;
};

std::unexpected<PredictionError> to_prediction_error(const DataError& error) {
  return std::unexpected(PredictionError{.is_data_error = true, .message = error.message()});
}

char choose_output_delimiter(TableFormat format, const TableFile& input) {
  if (format == TableFormat::kTsv) return '\t';
  if (input.dialect.delimiter != '\t') return input.dialect.delimiter;
  return input.decimal_separator == ',' ? ';' : ',';
}

}  // namespace

std::string format_prediction_table(const Predictor& predictor, const Recipe& recipe,
                                    const TableChunk& chunk, std::string_view lines) {
  const TableJoiner joiner(predictor, recipe, chunk.file,
                           choose_output_delimiter(TableFormat::kCsv, *chunk.file));
  return joiner.format_header() + joiner.join(chunk, lines);
}

std::expected<TablePrediction, PredictionError> predict_table(const LinearModel& model,
                                                              const Recipe& recipe,
                                                              const TableInput& input,
                                                              const TablePredictionOptions& options,
                                                              const ByteSink& write) {
  const Predictor predictor(model, options.format, recipe.classes,
                            options.table ? kUnitSeparator : '\0');
  const RowConverter converter(recipe,
                               {.use = TableUse::kPredict, .model_features = model.feature});
  TableStream stream(input, {recipe.format, options.csv, &recipe}, options.progress);
  std::optional<TableJoiner> joiner;
  const auto next = [&] {
    auto chunk = stream.next();
    if (chunk && options.table && !joiner)
      joiner.emplace(predictor, recipe, chunk->file,
                     choose_output_delimiter(*options.table, *chunk->file));
    return chunk;
  };
  // Chunks access these three variables only in their turn, one chunk at a time.
  TablePrediction result;
  TableStats observed;
  bool is_first = true;
  const auto predict = [&](const TableChunk& chunk,
                           OrderedTicket& turn) -> std::expected<void, PredictionError> {
    auto converted = converter.convert(chunk);
    if (!converted) return to_prediction_error(converted.error());
    std::string lines;
    auto stats = predictor.predict(converted->rows, lines);
    if (!stats) return to_prediction_error(stats.error());
    if (joiner) lines = joiner->join(chunk, lines);
    if (!turn.wait()) return {};
    if (std::exchange(is_first, false) && joiner) lines.insert(0, joiner->format_header());
    result.stats += std::move(*stats);
    observed.merge(std::move(converted->stats));
    const WriteResult written = write(lines);
    if (!written) return std::unexpected(PredictionError{.message = written.error()});
    return {};
  };
  if (auto done = parallel_for_ordered(options.threads, next, predict); !done)
    return std::unexpected(done.error());
  if (!stream.status()) return to_prediction_error(stream.status().error());
  if (observed.rows == 0) return to_prediction_error(stream.no_rows_error());
  result.warnings = stream.notes();
  std::ranges::move(describe_invalid_values(recipe, observed), std::back_inserter(result.warnings));
  std::ranges::move(describe_novel_values(recipe, observed), std::back_inserter(result.warnings));
  for (const auto& [label, occurrences] : observed.labels) result.unknown_labels.push_back(label);
  return result;
}

}  // namespace hogwild::sgd
