#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "sgd/data/raw_records.hpp"
#include "sgd/data/recipe.hpp"
#include "sgd/data/text.hpp"
#include "sgd/model/predictor.hpp"

namespace hogwild::sgd {

/// The table that was predicted, with the predictions as further columns: `predicted_LABEL`, and
/// with scores or probabilities one for each class. It has the delimiter and the decimal mark of
/// the table that was read. Threads: one.
class PredictionTable {
 public:
  /// Between the fields of a line that the predictor gives.
  static constexpr char kSeparator = '\x1f';

  /// `recipe` and `text` must outlive it. REQUIRES: a recipe for CSV that has read `text`; a
  /// predictor that separates fields by kSeparator, and is not multi-label.
  PredictionTable(const Predictor& predictor, const Recipe& recipe, const TextBuffer& text);

  /// The lines of the table for the next `lines` of predictions, with the header before the first.
  [[nodiscard]] std::string join(std::string_view lines);

 private:
  void append_fields(const std::vector<std::string>& fields, std::string& out) const;
  void append_predictions(std::string_view line, std::string& out) const;

  char delimiter_;
  char decimal_separator_;
  bool is_regression_;
  TableReader records_;
  TableRecord record_;
  std::string header_;  ///< until it is written
};

/// One warning for each categorical column of the table `text` with values that `model` has no
/// weight for. Cost: one pass over the table. REQUIRES: `recipe` has read `text`.
[[nodiscard]] std::vector<std::string> find_unknown_categories(const LinearModel& model,
                                                          const Recipe& recipe, const TextBuffer& text);

}  // namespace hogwild::sgd
