#pragma once

#include <optional>
#include <string>

#include "sgd/base/error.hpp"
#include "sgd/data/dataset/source.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/model/predictor.hpp"
#include "sgd/table/recipe/recipe.hpp"

namespace hogwild::sgd {

/// The format of a prediction table. CSV output uses the input's delimiter, unless that is a tab.
enum class TableFormat : std::uint8_t { kCsv, kTsv };

/// Returns true if the predictions of `model` can be appended to its input as columns.
[[nodiscard]] inline bool can_predict_table(const LinearModel& model) {
  return model.input().format == InputFormat::kTable && !model.is_multilabel;
}

/// The settings of predict_source().
struct PredictionOptions {
  /// The table format, if the output should be a table. The table contains the kept input columns,
  /// the prediction, and then any scores, probabilities and contributions. The prediction column is
  /// named after the label column, with the prefix `predicted_`. It uses the decimal separator of
  /// the first input file.
  /// REQUIRES: can_predict_table(); the source is a table that keeps its records.
  std::optional<TableFormat> table{};
  bool is_converted = false;  ///< True if numeric rows are known to come from the model's recipe.
  ReadOptions reading{};
  PredictionFormat format = PredictionFormat::kLabels;
  /// How many of the most likely labels to report. If it is set, `format` must be kProbabilities.
  TopCount top{};
};

/// Predicts every row of `source` and passes exactly one result per row to `write`, in input order.
/// `name` identifies the input in error messages. Each thread holds only one batch in memory.
/// Warnings are added to Source::findings().
///
/// Returns an error if the input is invalid or incompatible with the model, if it has neither rows
/// nor columns, or if `write` fails.
/// REQUIRES: if the source is a table, it was opened with the model's recipe and
/// TableUse::kPredict.
[[nodiscard]] Result<PredictionStats> predict_source(Source& source, const std::string& name,
                                                     const Predictor& predictor,
                                                     const PredictionOptions& options,
                                                     const ByteSink& write);

/// Like predict_source(), but predicts a single `batch` and returns the output. The output is CSV
/// if can_predict_table() is true. REQUIRES: in that case, RowBatch::kept is set.
[[nodiscard]] Result<std::string> predict_batch(const RowBatch& batch, const Predictor& predictor,
                                                PredictionFormat format, TopCount top);

}  // namespace hogwild::sgd
