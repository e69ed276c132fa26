#pragma once

#include <expected>
#include <optional>
#include <string>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/data/features/table_stream.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/model/predictor.hpp"

namespace hogwild::sgd {

/// Separates the fields in the lines of a Predictor that become columns of a table.
inline constexpr char kUnitSeparator = '\x1f';

/// The format of a table of predictions. CSV keeps the input's delimiter, unless that is a tab.
enum class TableFormat : std::uint8_t { kCsv, kTsv };

/// Returns true if the predictions of `model` can be appended to its input as columns.
[[nodiscard]] inline bool can_predict_table(const LinearModel& model) {
  return model.input().format == InputFormat::kCsv && !model.is_multilabel;
}

/// The settings of predict_table().
struct TablePredictionOptions {
  PredictionFormat format = PredictionFormat::kLabels;
  /// If set, the output is the input table with more columns: `predicted_` plus the name of the
  /// label column, and then any scores or probabilities. It has the decimal
  /// separator of the first input file. REQUIRES: can_predict_table().
  std::optional<TableFormat> table{};
  CsvOptions csv{};
  unsigned threads = 1;
  LoadProgress* progress = nullptr;  ///< If not null, counts the bytes read.
};

/// The result of predict_table().
struct TablePrediction {
  PredictionStats stats{};
  /// Lines for the user about guesses, invalid values, and values that are unlike the training
  /// data.
  std::vector<std::string> warnings{};
  std::vector<std::string> unknown_labels{};  ///< The sorted labels that the model does not know.
};

/// Predicts every record of the CSV or text `input`, and passes exactly one result per record to
/// `write`, in input order. Each thread holds only one chunk of the input in memory.
///
/// `recipe` is the recipe of `model`. Returns an error if the input is invalid or has no records,
/// or if `write` fails; the results of earlier chunks have then been written.
[[nodiscard]] std::expected<TablePrediction, PredictionError> predict_table(
    const LinearModel& model, const Recipe& recipe, const TableInput& input,
    const TablePredictionOptions& options, const ByteSink& write);

/// Returns the CSV that predict_table() writes for an input of one `chunk`. `lines` is the output
/// of `predictor` for its rows. REQUIRES: the predictor's separator is kUnitSeparator.
[[nodiscard]] std::string format_prediction_table(const Predictor& predictor, const Recipe& recipe,
                                                  const TableChunk& chunk, std::string_view lines);

}  // namespace hogwild::sgd
