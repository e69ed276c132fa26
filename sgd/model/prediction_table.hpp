#pragma once

#include <optional>
#include <string>

#include "sgd/base/error.hpp"
#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/model/predictor.hpp"
#include "sgd/rows/dataset/source.hpp"

namespace hogwild::sgd {

/// The format of a prediction table. CSV output uses the same delimiter as the input, unless the
/// input is tab-separated.
enum class TableFormat : std::uint8_t { kCsv, kTsv };

/// Returns true if the predictions of `model` can be appended to its input as columns.
[[nodiscard]] inline bool can_predict_table(const LinearModel& model) {
  return model.input().format == InputFormat::kTable;
}

/// The settings of predict_source().
struct PredictionOptions {
  /// If set, the output is a table in this format. The table contains the retained input columns,
  /// the prediction, and then any scores, probabilities, contributions and words. The prediction
  /// column is named after the label column, with the prefix `predicted_`. The decimal separator is
  /// taken from the first input file.
  /// REQUIRES: can_predict_table() is true, and the source is a table that retains its records.
  std::optional<TableFormat> table{};
  /// True if the input consists of numeric rows that are known to have been produced by the model's
  /// recipe.
  bool is_converted = false;
  ReadOptions reading{};
  PredictionFormat format = PredictionFormat::kLabels;
  /// If it has a TopCount, `format` must be kProbabilities.
  PredictionDetails details{};
};

/// Predicts every row of `source` and passes exactly one result per row to `write`, in input order.
/// `name` identifies the input in error messages. Each thread holds only one batch in memory,
/// and the output of at most kMaxReportedScores scores, or of one row. Warnings are added to
/// Source::findings().
///
/// Returns an error if the input is invalid, is incompatible with the model, or has neither rows
/// nor columns. Also returns an error if `write` fails.
/// REQUIRES: if the source is a table, it was opened with the model's recipe and
/// TableUse::kPredict.
[[nodiscard]] Result<PredictionStats> predict_source(Source& source, const std::string& name,
                                                     const Predictor& predictor,
                                                     const PredictionOptions& options,
                                                     const ByteSink& write);

/// Like predict_source(), but processes a single `batch` and returns the output as a string. The
/// output is CSV if can_predict_table() is true. It ends with the first row that exceeds
/// `max_bytes`. Also passes each prediction to `observe`.
/// REQUIRES: RowBatch::kept is set if the output is CSV.
[[nodiscard]] Result<std::string> predict_batch(const RowBatch& batch, const Predictor& predictor,
                                                PredictionFormat format,
                                                const PredictionDetails& details,
                                                std::size_t max_bytes,
                                                const Predictor::Visitor& observe);

}  // namespace hogwild::sgd
