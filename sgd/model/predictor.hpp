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
struct PredictionStats {
  std::uint64_t rows = 0;
  std::uint64_t labelled = 0;        ///< rows with a label
  std::uint64_t correct = 0;         ///< rows predicted as they are labelled; see Predictor
  std::uint64_t unknown_labels = 0;  ///< that the model lacks
  MetricsAccumulator metrics{};           ///< of labelled rows; of all rows of a multi-label model
  RegressionAccumulator regression{};      ///< of labelled rows, if the model predicts numbers

  PredictionStats& operator+=(PredictionStats&& other);
};

/// What a line shows of a row beside its label.
enum class PredictionFormat : std::uint8_t { kLabels, kScores, kProbabilities };

/// Why the scores of a model are no probabilities; empty if they can be made some.
[[nodiscard]] std::expected<void, std::string> validate_probability_support(const LinearModel& model);

/// Why predicting ended early. The lines of all rows before that were written.
struct PredictionError {
  bool is_data_error = false;  ///< the rows cannot be used; else the lines cannot be written
  std::string message{};
};

using PredictionResult = std::expected<PredictionStats, PredictionError>;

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
  Predictor(const LinearModel& model, PredictionFormat format, std::span<const std::string> names = {},
            char separator = '\0');

  /// Cost: for each entry one addition per column, in double, in the order of the row.
  [[nodiscard]] PredictionResult predict(const Dataset& rows, unsigned threads,
                                  const ByteSink& write) const;
  /// The same for svmlight text, of which each thread holds one block. Error, too: a bad line.
  [[nodiscard]] PredictionResult predict(LineReader&& blocks, unsigned threads,
                                  const ByteSink& write) const;

  [[nodiscard]] const LinearModel& model() const { return model_; }
  [[nodiscard]] PredictionFormat format() const { return format_; }
  /// The model's labels in the order of measures.
  [[nodiscard]] const std::vector<float>& ascending_labels() const { return ascending_.labels; }
  [[nodiscard]] const std::string& label_name(std::size_t index) const { return label_names_[index]; }

 private:
  class ChunkPredictor;

  /// The weights of a feature, one per column; null if it has none.
  [[nodiscard]] const double* find_weights(std::uint32_t feature) const;

  const LinearModel& model_;
  PredictionFormat format_;
  char separator_;
  Sigmoids sigmoids_;  ///< empty if the scores are no probabilities
  std::size_t output_count_;
  /// Where the model has each feature. Empty if ids are so wide that they are better searched.
  std::vector<std::uint32_t> feature_positions_;
  std::vector<std::string> label_names_;       ///< of the model's labels
  LabelEncoding ascending_;              ///< the place of a label there is its rank
  std::vector<std::uint32_t> sorted_index_;   ///< each label of the model
  std::vector<std::uint32_t> model_index_;  ///< the inverse
};

}  // namespace hogwild::sgd
