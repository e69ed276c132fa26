#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/data/dataset.hpp"
#include "sgd/data/text_blocks.hpp"
#include "sgd/learn/measures.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::sgd {

/// How predictions compare with the labels that rows have.
struct PredictionTally {
  std::uint64_t rows = 0;
  std::uint64_t labelled = 0;        ///< rows with a label
  std::uint64_t correct = 0;         ///< rows predicted as they are labelled; see Predictor
  std::uint64_t unknown_labels = 0;  ///< that the model lacks
  MeasureTally measures{};           ///< of labelled rows; of all rows of a multi-label model
  RegressionTally regression{};      ///< of labelled rows, if the model predicts numbers

  PredictionTally& operator+=(PredictionTally&& other);
};

/// What a line shows of a row beside its label.
enum class PredictionForm : std::uint8_t { kLabels, kScores, kProbabilities };

/// Why the scores of a model are no probabilities; empty if they can be made some.
[[nodiscard]] std::string probability_complaint(const LinearModel& model);

/// Why predicting ended early. The lines of all rows before that were written.
struct PredictionFailure {
  bool is_of_data = false;  ///< the rows cannot be used; else the lines cannot be written
  std::string message{};
};

using Predicted = std::expected<PredictionTally, PredictionFailure>;

/// Predicts rows with a model. Any number of threads gives the same. Threads: const, any.
///
/// A row gives a line:
///
///   one column    LABEL, with scores LABEL SCORE
///   more classes  LABEL, with scores LABEL LABEL:SCORE … in the model's order
///   multi-label   LABEL,LABEL… or nothing, with scores these and LABEL:SCORE …
///   numbers       PREDICTION
///
/// so that the lines of a multi-label model are svmlight text themselves. With probabilities each
/// has LABEL:PROBABILITY … of all labels in the model's order, two classes as well.
///
/// A row is correct if its one label is the predicted one; with a multi-label model, if its set of
/// labels is. So a label that the model lacks makes a row wrong. Unknown features are skipped.
class Predictor {
 public:
  /// The model must outlive it. Labels 1, 2, … are written as `names`, if there are so many.
  /// `separator` makes lines of fields: it is before each score, which then has no label.
  /// REQUIRES: sigmoids of the model, if `form` is kProbabilities.
  Predictor(const LinearModel& model, PredictionForm form, std::span<const std::string> names = {},
            char separator = '\0');

  /// Cost: for each entry one addition per column, in double, in the order of the row.
  [[nodiscard]] Predicted predict(const Dataset& rows, unsigned threads,
                                  const ByteSink& write) const;
  /// The same for svmlight text, of which each thread holds one block. Error, too: a bad line.
  [[nodiscard]] Predicted predict(TextBlocks&& blocks, unsigned threads,
                                  const ByteSink& write) const;

  [[nodiscard]] const LinearModel& model() const { return model_; }
  [[nodiscard]] PredictionForm form() const { return form_; }
  /// The model's labels in the order of measures.
  [[nodiscard]] const std::vector<float>& ascending_labels() const { return ascending_.labels; }
  [[nodiscard]] const std::string& label_text(std::size_t index) const { return texts_[index]; }

 private:
  class Piece;

  /// The weights of a feature, one per column; null if it has none.
  [[nodiscard]] const double* weights_of(std::uint32_t feature) const;

  const LinearModel& model_;
  PredictionForm form_;
  char separator_;
  Sigmoids sigmoids_;  ///< empty if the scores are no probabilities
  std::size_t column_count_;
  /// Where the model has each feature. Empty if ids are so wide that they are better searched.
  std::vector<std::uint32_t> places_;
  std::vector<std::string> texts_;       ///< of the model's labels
  LabelEncoding ascending_;              ///< the place of a label there is its rank
  std::vector<std::uint32_t> rank_of_;   ///< each label of the model
  std::vector<std::uint32_t> index_of_;  ///< the inverse
};

}  // namespace hogwild::sgd
