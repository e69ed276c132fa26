#pragma once

// sgd/model/ holds the trained model as users see it: its files, its predictions and its
// explanation. It uses the feature ids and units of the user's data, not the internal indices and
// scales used in training.
//
//   LinearModel         is a sparse model with its labels and feature recipe.
//                       model_file.hpp reads and writes it, and liblinear.hpp exports it.
//   Predictor           scores a batch of rows, and writes one line per row. If the rows have
//                       labels, it also returns PredictionStats.
//   predict_source()    streams the rows of any Source through a Predictor.
//   ModelTerms          splits the score of a row into the contributions of the terms.
//   Decomposition       defines how the score is split, using the parts listed in a TermLayout.
//
// explanation/ describes a whole model, and is not needed to predict a row.
//
// sgd/job/stages/export_model.hpp converts the Weights of a run to a LinearModel. `hogwild predict`
// loads the model with load_model(), and a node's HTTP API builds it from the current weights.

#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sgd/base/row_range.hpp"
#include "sgd/learn/metrics/metric_sums.hpp"
#include "sgd/model/contributions.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/rows/dataset/row_batch.hpp"
#include "sgd/rows/training/feature_index.hpp"

namespace hogwild::sgd {

/// Statistics collected during prediction by comparing the predictions with the true labels.
struct PredictionStats {
  std::uint64_t rows = 0;      ///< Number of rows predicted.
  std::uint64_t labelled = 0;  ///< Number of rows that have a true label.
  /// The number of occurrences of labels that were not seen in training.
  std::uint64_t unknown_labels = 0;
  /// The sums used to compute metrics. Only labelled rows are included, except that a multilabel
  /// model includes all rows.
  MetricSums metrics{};

  /// Adds the statistics of additional rows that were predicted with the same model.
  void add(const PredictionStats& other, unsigned threads);
};

/// Selects what a Predictor writes for each row: only the label, the label and scores, or the label
/// and probabilities. kBinaryScores writes only RowPrediction::scores and any contributions, as
/// little-endian doubles.
enum class PredictionFormat : std::uint8_t { kLabels, kScores, kProbabilities, kBinaryScores };

/// How many of the most likely labels to report per row (at least 1). If unset, all labels are
/// reported without ranking.
using TopCount = std::optional<std::size_t>;

/// The most scores whose output is held in memory at once, for a request to the server or for a
/// batch of `hogwild predict`. A row of two bytes can produce one score per class.
inline constexpr std::size_t kMaxReportedScores = std::size_t{1} << 19U;

/// Returns an error message if `model` cannot predict probabilities. Probabilities require a model
/// that was trained with the logistic loss.
[[nodiscard]] std::expected<void, std::string> validate_probability_support(
    const LinearModel& model);

/// Returns true if kShiftedProbabilitiesWarning applies to the probabilities of `model`.
[[nodiscard]] bool has_shifted_probabilities(const LinearModel& model);

/// The prediction for one row. The spans are valid only during the callback that receives them.
struct RowPrediction {
  /// The predicted labels, as indices into LinearModel::labels. There is exactly one for binary and
  /// multiclass models, any number for multilabel models, and none for regression.
  std::span<const std::uint32_t> labels;
  /// The score of each output. For regression, this is the prediction.
  std::span<const double> scores;
  /// The probability of each label. Empty unless probabilities were requested and are available.
  std::span<const double> probabilities;
  /// The result of ModelTerms::split(); empty unless the rows have RowBatch::term_entries.
  std::span<const double> contributions;
  /// If a TopCount was given, holds the most likely labels in descending order of probability. Tied
  /// labels are listed in the model's label order. The predicted class always comes first, even if
  /// a threshold selected the less likely of two classes.
  std::span<const std::uint32_t> top;

  /// Returns how many elements of `values` (the scores or the probabilities) should be reported.
  [[nodiscard]] std::size_t count_reported(std::span<const double> values) const {
    return top.empty() ? values.size() : top.size();
  }
  /// Returns the index of the label reported at position `rank`.
  [[nodiscard]] std::size_t find_reported(std::size_t rank) const {
    return top.empty() ? rank : top[rank];
  }
};

/// Applies a LinearModel to rows, and can write one line of text per row.
///
///   model         kLabels               kScores
///   two classes   LABEL                 LABEL SCORE
///   multiclass    LABEL                 LABEL LABEL:SCORE …
///   multilabel    LABEL,LABEL… or ""    LABEL,LABEL… LABEL:SCORE …
///   regression    PREDICTION            PREDICTION
///
/// kProbabilities appends LABEL:PROBABILITY for every label, even for a binary model. The pairs are
/// in the model's label order, which makes the output of a multilabel model valid svmlight text. If
/// a TopCount is given, only the labels in RowPrediction::top are listed. Any contributions follow
/// as TERM:NUMBER, or as LABEL:TERM:NUMBER if the model has several outputs.
///
/// Unknown features are ignored, except that Decomposition::impute() may adjust the scores. A row
/// counts as correct if its set of labels equals the predicted set, so a row with an unknown label
/// is always wrong.
///
/// Thread safety: all methods are const, and may be called concurrently.
class Predictor {
 public:
  /// A callback that receives the prediction for each row, in row order.
  using Visitor = std::function<void(const RowPrediction&)>;

  /// Creates a predictor for `model`, which must outlive the predictor. If `names` is not empty,
  /// the output uses these class names instead of the numeric labels 1, 2, ….
  explicit Predictor(const LinearModel& model, std::span<const std::string> names = {});
  Predictor(const Predictor&) = delete;  // `terms_` refers to a member.

  /// Fails if `rows` are incompatible with the model, or if a weight or a count is invalid.
  [[nodiscard]] Result<void> validate(const RowBatch& rows) const;
  /// Predicts a `range` of `rows` on the calling thread, and compares the results with their
  /// labels. Takes O(nonzeros·outputs) time. REQUIRES: validate() succeeds. If `format` is
  /// kProbabilities, validate_probability_support() succeeds; otherwise, `top` is unset.
  [[nodiscard]] PredictionStats predict_range(const RowBatch& rows, RowRange range,
                                              PredictionFormat format, const Visitor& visit,
                                              TopCount top = {}) const;
  /// Calls validate(), and then predict_range() for all `rows`.
  [[nodiscard]] Result<PredictionStats> predict(const RowBatch& rows, PredictionFormat format,
                                                const Visitor& visit, TopCount top = {}) const;
  /// Returns a visitor that appends a line for each prediction of `rows` to `lines`, until that
  /// exceeds `max_bytes`.
  [[nodiscard]] Visitor make_line_writer(const RowBatch& rows, PredictionFormat format,
                                         std::string& lines,
                                         std::size_t max_bytes = SIZE_MAX) const;
  /// Calls `visit` with the prediction for each of `rows`, including probabilities if the model
  /// supports them. The labels and weights of the rows are ignored.
  void for_each_prediction(const RowBatch& rows, const Visitor& visit, TopCount top = {}) const;
  /// Returns the output of kBinaryScores for `rows`, whose labels and weights are ignored.
  [[nodiscard]] std::string predict_binary_scores(const RowBatch& rows) const;

  /// Returns how many scores or probabilities and contributions are reported for each row.
  [[nodiscard]] std::size_t count_reported_scores(bool with_contributions, TopCount top) const;

  [[nodiscard]] const LinearModel& model() const { return model_; }
  /// Returns the text that is written for model().labels[index].
  [[nodiscard]] const std::string& label_name(std::size_t index) const {
    return label_names_[index];
  }
  /// Returns the names of the contributions to each score.
  [[nodiscard]] const std::vector<std::string>& contribution_names() const {
    return contribution_names_;
  }
  /// Returns a name for each element of RowPrediction::contributions. If there are several outputs,
  /// each name is prefixed with the label and `separator`.
  [[nodiscard]] std::vector<std::string> list_contribution_keys(char separator) const;

 private:
  class ChunkPredictor;

  const LinearModel& model_;
  FeatureIndex index_;                    ///< Maps a feature to its position in model_.feature.
  std::vector<std::string> label_names_;  ///< The text of each label of the model.
  LabelEncoding ascending_;               ///< The model's labels in ascending order.
  std::optional<ModelTerms> terms_;  ///< Computes contributions. Unset if the model has no recipe.
  std::vector<std::string> contribution_names_;
};

}  // namespace hogwild::sgd
