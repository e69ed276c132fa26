#include "sgd/model/prediction_table.hpp"

#include <algorithm>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "sgd/base/decimal.hpp"
#include "sgd/base/parallel.hpp"
#include "sgd/data/features/input_schema.hpp"

namespace hogwild::sgd {
namespace {

char choose_output_delimiter(TableFormat format, const TableFile& input) {
  if (format == TableFormat::kTsv) return '\t';
  if (input.dialect.delimiter != '\t') return input.dialect.delimiter;
  return input.decimal_separator == ',' ? ';' : ',';
}

/// Appends the Predictor's lines to the records of CSV chunks, as new columns.
/// Thread safety: join() may be called concurrently.
class TableJoiner {
 public:
  /// Creates a joiner whose output has the columns and the syntax of `first`, in `format`.
  TableJoiner(const Predictor& predictor, const Recipe& recipe,
              std::shared_ptr<const TableFile> first, TableFormat format)
      : predictor_(predictor),
        recipe_(recipe),
        first_(std::move(first)),
        delimiter_(choose_output_delimiter(format, *first_)) {}

  /// Returns the header line, or nothing if the input has none.
  [[nodiscard]] std::string format_header() const {
    if (!first_->has_header) return {};
    std::vector<std::string> names = first_->names;
    std::ranges::copy(first_->header, names.begin());  // Repeated names stay as they were.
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

}  // namespace

std::string format_prediction_table(const Predictor& predictor, const Recipe& recipe,
                                    const TableChunk& chunk, std::string_view lines) {
  const TableJoiner joiner(predictor, recipe, chunk.file, TableFormat::kCsv);
  return joiner.format_header() + joiner.join(chunk, lines);
}

PredictionResult predict_source(Source& source, const std::string& name, const Predictor& predictor,
                                const PredictionOptions& options, const ByteSink& write) {
  const InputSchema trained = predictor.model().input();
  const SharedRecipe recipe = source.findings().recipe;
  std::optional<TableJoiner> joiner;
  std::once_flag has_joiner;
  // Batches access these three variables only in their turn, one at a time.
  PredictionStats sum;
  InputSchema given;
  WriteResult written;
  const auto predict = [&](Dataset batch, const OrderedTicket& turn) -> Result<void> {
    const auto valid = validate_input(trained, InputSchema::from_rows({&batch, 1}),
                                      recipe || options.is_converted);
    if (!valid) return file_error(name, valid.error());
    std::string lines;
    auto stats = predictor.predict(batch, lines);
    if (!stats) return std::unexpected(stats.error());
    if (options.table) {
      // Files are read one at a time, so the earliest batch is from the first file with rows.
      std::call_once(has_joiner, [&] {
        joiner.emplace(predictor, *recipe, batch.records->file, *options.table);
      });
      lines = joiner->join(*batch.records, lines);
    }
    if (!turn.wait()) return {};
    if (joiner && sum.rows == 0) lines.insert(0, joiner->format_header());
    sum += std::move(*stats);
    given.add(batch);
    written = write(lines);
    return written ? Result<void>() : file_error(name, written.error());
  };
  const auto done = stream_rows(source, name, options.reading, predict);
  if (!written) return std::unexpected(PredictionError{.message = written.error()});
  if (!done) return to_prediction_failure(done.error());
  if (const auto note = describe_input_assumption(trained, given); note && !recipe)
    source.findings().warnings.push_back(name + ": " + *note);
  return sum;
}

}  // namespace hogwild::sgd
