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
//   WordSplitter        splits the contribution of a text into the parts of its words.
//   Decomposition       defines how the score is split, using the parts listed in a TermLayout.
//
// explanation/ describes a whole model, and is not needed to predict a row.
//
// sgd/job/stages/export_model.hpp converts the Weights of a run to a LinearModel. `hogwild predict`
// loads the model with load_model(), and a node's HTTP API builds it from the current weights.

#include <algorithm>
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
#include "sgd/model/word_parts.hpp"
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

/// Selects what a Predictor reports for each row in addition to its PredictionFormat.
struct PredictionDetails {
  TopCount top{};
  bool has_contributions = false;
  /// How many words of each text to report for a class, and how many against it; 0 for none.
  /// REQUIRES: validate_word_support() succeeds, unless this is 0.
  std::size_t words = 0;

  /// Returns true if the rows must have RowBatch::term_entries and RowBatch::texts.
  [[nodiscard]] bool needs_terms() const { return has_contributions || words > 0; }
};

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
  /// The result of ModelTerms::split(); empty unless requested. Only the reported outputs are
  /// valid; see find_contributions().
  std::span<const double> contributions;
  /// If a TopCount was given, holds the most likely labels in descending order of probability. Tied
  /// labels are listed in the model's label order. The predicted class always comes first, even if
  /// a threshold selected the less likely of two classes.
  std::span<const std::uint32_t> top;
  /// The words of each text for each label in `top`, or else in `labels`. Unset unless requested.
  std::optional<std::span<const TextParts>> texts{};

  /// Returns the row's only score, or the highest of several.
  [[nodiscard]] double find_highest_score() const { return std::ranges::max(scores); }
  /// Returns how many elements of `values` (the scores or the probabilities) should be reported.
  [[nodiscard]] std::size_t count_reported(std::span<const double> values) const {
    return top.empty() ? values.size() : top.size();
  }
  /// Returns the index of the label reported at position `rank`.
  [[nodiscard]] std::size_t find_reported(std::size_t rank) const {
    return top.empty() ? rank : top[rank];
  }

  /// Returns how many outputs have reported contributions. Two classes share one output.
  [[nodiscard]] std::size_t count_explained_outputs() const {
    if (contributions.empty()) return 0;
    return scores.size() == 1 ? 1 : count_reported(scores);
  }
  /// Returns the contributions to the output that is reported at position `rank`.
  [[nodiscard]] std::span<const double> find_contributions(std::size_t rank) const {
    if (scores.size() == 1) return contributions;
    const std::size_t count = contributions.size() / scores.size();
    return contributions.subspan(find_reported(rank) * count, count);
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
/// as TERM:NUMBER, or as LABEL:TERM:NUMBER if the model has several outputs. Any words
/// come last, after a tab; see append_words().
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
  /// kProbabilities, validate_probability_support() succeeds; otherwise, `details.top` is unset.
  [[nodiscard]] PredictionStats predict_range(const RowBatch& rows, RowRange range,
                                              PredictionFormat format, const Visitor& visit,
                                              const PredictionDetails& details = {}) const;
  /// Calls validate(), and then predict_range() for all `rows`.
  [[nodiscard]] Result<PredictionStats> predict(const RowBatch& rows, PredictionFormat format,
                                                const Visitor& visit,
                                                const PredictionDetails& details = {}) const;
  /// Returns a visitor that appends a line for each prediction to `lines`, until that
  /// exceeds `max_bytes`.
  [[nodiscard]] Visitor make_line_writer(PredictionFormat format, std::string& lines,
                                         std::size_t max_bytes = SIZE_MAX) const;
  /// Calls `visit` with the prediction for each of `rows`, including probabilities if the model
  /// supports them. The labels and weights of the rows are ignored.
  void for_each_prediction(const RowBatch& rows, const Visitor& visit,
                           const PredictionDetails& details = {}) const;
  /// Returns the output of kBinaryScores for `rows`, whose labels and weights are ignored. It has
  /// contributions if the rows have RowBatch::term_entries.
  [[nodiscard]] std::string predict_binary_scores(const RowBatch& rows) const;

  /// Appends the words of `row` to `out`, as pairs WORD:PART that are separated by spaces. A plus
  /// sign joins the words of an n-gram, and each text ends with its rest. A pair starts with LABEL:
  /// if rows can have several explained labels, and then with COLUMN: if there are several texts.
  void append_words(const RowPrediction& row, char decimal_separator, std::string& out) const;

  /// Returns how many scores or probabilities, contributions and words are reported for each row.
  /// For a multilabel model, it assumes that the words of one label are reported.
  [[nodiscard]] std::size_t count_reported_scores(const PredictionDetails& details) const;

  [[nodiscard]] const LinearModel& model() const { return model_; }
  /// Returns the text that is written for model().labels[index].
  [[nodiscard]] const std::string& label_name(std::size_t index) const {
    return label_names_[index];
  }
  /// Returns the names of the contributions to each score.
  [[nodiscard]] const std::vector<std::string>& contribution_names() const {
    return contribution_names_;
  }

 private:
  class ChunkPredictor;

  void append_contributions(const RowPrediction& row, std::string& out) const;

  const LinearModel& model_;
  FeatureIndex index_;                    ///< Maps a feature to its position in model_.feature.
  std::vector<std::string> label_names_;  ///< The text of each label of the model.
  LabelEncoding ascending_;               ///< The model's labels in ascending order.
  std::optional<ModelTerms> terms_;  ///< Computes contributions. Unset if the model has no recipe.
  std::vector<std::string> contribution_names_;
  std::vector<std::string> one_line_names_;  ///< `contribution_names_` without newlines.
  std::size_t text_count_ = count_text_columns(model_);
};

}  // namespace hogwild::sgd
