#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "sgd/base/text_buffer.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/data/features/table_reader.hpp"
#include "sgd/model/predictor.hpp"

namespace hogwild::sgd {

/// Appends predictions to the rows of a CSV input as new columns.
///
/// The first new column is `predicted_` plus the name of the label column. Columns for scores or
/// probabilities follow if the predictor writes them. The output uses the delimiter and the decimal
/// separator of the input. Not thread-safe.
class PredictionTable {
 public:
  /// The field separator that the Predictor must use (the ASCII unit separator).
  static constexpr char kSeparator = '\x1f';

  /// Prepares to copy the CSV input `text`. `recipe` and `text` must outlive the table.
  /// REQUIRES: `recipe` is a CSV recipe that has parsed `text` without error. `predictor` uses
  /// kSeparator, and its model is not multi-label.
  PredictionTable(const Predictor& predictor, const Recipe& recipe, const TextBuffer& text);

  /// Returns the next CSV rows, each extended by one of the Predictor's output `lines`. The first
  /// call also returns the header.
  [[nodiscard]] std::string join(std::string_view lines);

 private:
  void append_fields(const std::vector<std::string>& fields, std::string& out) const;
  void append_predictions(std::string_view line, std::string& out) const;

  char delimiter_;
  char decimal_separator_;
  bool is_regression_;
  TableReader records_;
  TableRecord record_;
  std::string header_;  ///< Empty after the first call to join().
};

/// Returns a warning for each categorical column of the CSV input `text` that has values for which
/// `model` has no weight. Reads the input once. REQUIRES: `recipe` has parsed `text` without error.
[[nodiscard]] std::vector<std::string> find_unknown_categories(const LinearModel& model,
                                                               const Recipe& recipe,
                                                               const TextBuffer& text);

}  // namespace hogwild::sgd
