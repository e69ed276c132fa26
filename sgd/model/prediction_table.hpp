#pragma once

#include <expected>
#include <string>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/data/features/table_stream.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/model/predictor.hpp"

namespace hogwild::sgd {

/// The settings of predict_table().
struct TablePredictionOptions {
  PredictionFormat format = PredictionFormat::kLabels;
  /// If true, the output is the input table with more columns: `predicted_` plus the name of the
  /// label column, and then any scores or probabilities. It has the delimiter and the decimal
  /// separator of the first input file. REQUIRES: CSV input, and a model that is not multi-label.
  bool appends_to_table = false;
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

}  // namespace hogwild::sgd
