#pragma once

#include <array>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "sgd/data/training/training_rows.hpp"
#include "sgd/learn/metrics/evaluate.hpp"
#include "sgd/learn/metrics/probability.hpp"
#include "sgd/learn/rule/weights.hpp"

namespace hogwild::sgd {

/// The maximum number of classes for which Metrics holds a confusion matrix.
inline constexpr std::size_t kMaxConfusionClasses = 64;

/// The maximum number of scores that Metrics keeps for each of two classes.
inline constexpr std::size_t kMaxScoreQuantiles = 2048;

/// Returns how many of `rows` ascending scores come before quantile `index` of `count`. High scores
/// get narrower quantiles, because they decide the average precision of a rare class.
[[nodiscard]] std::uint64_t count_rows_below_quantile(std::size_t index, std::size_t count,
                                                      std::uint64_t rows);

/// The lower ends of the ProbabilityBins: each percent, and smaller steps for rare classes.
inline constexpr auto kProbabilityBinEdges = [] {
  std::array<double, 106> edges{0.0, 0.001, 0.002, 0.005};
  std::size_t next = 4;
  for (int percent = 1; percent < 100; ++percent) edges[next++] = percent / 100.0;
  for (const double edge : {0.995, 0.998, 0.999}) edges[next++] = edge;
  return edges;
}();

/// The rows whose probability of the positive class is above one edge, but not above the next.
struct ProbabilityBin {
  std::uint64_t rows = 0;
  std::uint64_t positives = 0;
  double probability_sum = 0.0;

  ProbabilityBin& operator+=(const ProbabilityBin& other);
  friend bool operator==(const ProbabilityBin&, const ProbabilityBin&) = default;
};

/// Computes the ROC AUC and the average precision from rows in descending order of their scores.
class RankingAccumulator {
 public:
  /// Adds all rows that have the next lower score.
  void add(double positives, double negatives);
  /// Returns Metrics::roc_auc.
  [[nodiscard]] double roc_auc() const;
  /// Returns Metrics::average_precision.
  [[nodiscard]] double average_precision() const;

 private:
  double positives_ = 0.0;
  double negatives_ = 0.0;
  double ordered_pairs_ = 0.0;
  double precision_sum_ = 0.0;
};

/// The true and the predicted value of one row of a regression.
using PredictedValue = std::array<double, 2>;

/// Keeps a pseudo-random sample of the predictions of a regression, for a plot. Not thread-safe.
class PredictionSample {
 public:
  static constexpr std::size_t kMaxSize = 1000;

  void add(double label, double prediction);
  PredictionSample& operator+=(const PredictionSample& other);
  [[nodiscard]] std::vector<PredictedValue> values() const;

 private:
  void shrink();

  std::uint64_t key_ = 0;                 ///< A hash of all rows so far.
  std::uint64_t key_limit_ = UINT64_MAX;  ///< The sample has all rows with a lower key.
  std::vector<std::pair<std::uint64_t, PredictedValue>> rows_;
};

/// Returns the fraction of a label's predictions that were right, or 0 if it was never predicted.
[[nodiscard]] double compute_precision(const LabelCounts& counts);
/// Returns the fraction of a label's rows for which it was predicted, or 0 if no row has it.
[[nodiscard]] double compute_recall(const LabelCounts& counts);

/// The detailed quality metrics of a model on a set of rows. Accuracy alone is misleading if the
/// classes are unbalanced.
///
/// The model's labels are in ascending order, so the second of two classes is the positive class.
/// Labels that occur in the rows but not in the model come last. They are never predicted, and
/// count in every metric, as in scikit-learn.
struct Metrics {
  std::uint64_t rows = 0;
  bool is_multilabel = false;
  std::vector<LabelCounts> labels{};  ///< The counts of each label; empty for regression.
  std::vector<float> unseen{};        ///< The values of the labels that the model does not know.
  /// The confusion matrix: entry i·labels.size() + j counts the rows of class i that were predicted
  /// as class j. It is empty for multilabel data and for more than kMaxConfusionClasses classes.
  std::vector<std::uint64_t> confusion{};
  /// The exact area under the ROC curve: the probability that a positive row scores higher than a
  /// negative row, with ties counted as ½. It is NaN unless there are two classes and both have
  /// rows.
  double roc_auc = std::numeric_limits<double>::quiet_NaN();
  /// The mean, over the positive rows, of the precision among the rows that score at least as high.
  /// It is NaN unless there are two classes and the positive one has rows.
  double average_precision = std::numeric_limits<double>::quiet_NaN();
  /// The mean of −ln P(true label), with P clipped at 2⁻⁵², or NaN if the model has no
  /// probabilities. The mean is over the rows of known classes, and for multilabel data also over
  /// the labels.
  double log_loss = std::numeric_limits<double>::quiet_NaN();
  RegressionScores regression{};  ///< Only for regression.
  /// Quantiles of the scores of the negative and of the positive rows, if there are two classes.
  /// The ROC AUC and the average precision of several sets of rows together are estimated from
  /// them.
  std::array<std::vector<float>, 2> score_quantiles{};
  /// One bin per entry of kProbabilityBinEdges, if there are two classes. For a model without
  /// probabilities, the logistic function of the score takes their place.
  std::vector<ProbabilityBin> probability_bins{};
  /// A PredictionSample of a regression. It quotes labels, so it must stay out of logs and uploads.
  std::vector<PredictedValue> predictions{};

  [[nodiscard]] bool is_regression() const { return rows > 0 && labels.empty(); }

  /// Returns true if the model has exactly two classes, even if the rows contain others.
  [[nodiscard]] bool is_binary() const {
    return !is_multilabel && labels.size() == unseen.size() + 2;
  }
  /// Returns the accuracy of always predicting the most frequent class. REQUIRES: !is_multilabel.
  [[nodiscard]] double majority_accuracy() const;
  /// Returns the mean recall of the L classes that have rows. A constant prediction scores 1/L.
  [[nodiscard]] double balanced_accuracy() const;
  /// Returns the fraction of rows whose class was predicted correctly. REQUIRES: !is_multilabel.
  [[nodiscard]] double accuracy() const;
  /// Returns the model's error rate divided by that of always predicting the majority class, or
  /// 1 − R² for regression. 0 is perfect. Returns 1 for multilabel data or if there are no rows.
  [[nodiscard]] double relative_error() const;
  /// Returns true if a constant prediction is as good as the model. A model that detects a rare
  /// class counts as better, even if its accuracy is lower. Returns false for multilabel data.
  [[nodiscard]] bool is_no_better_than_guessing() const;
  /// Returns the unweighted mean precision of all classes that occur or are predicted.
  [[nodiscard]] double macro_precision() const;
  /// Returns the unweighted mean recall of all classes that occur or are predicted.
  [[nodiscard]] double macro_recall() const;
  /// Returns the unweighted mean F1 score of all classes that occur or are predicted.
  [[nodiscard]] double macro_f1() const;

  friend bool operator==(const Metrics&, const Metrics&) = default;
};

/// Accumulates the Metrics of a classifier row by row.
///
/// Losses are summed as integers, so accumulators can be merged in any order with identical
/// results. With two classes, it stores each row's score (8 bytes) for the ROC AUC.
/// Not thread-safe: give each thread its own accumulator, and merge them with +=.
class MetricsAccumulator {
 public:
  /// The true class of a row that does not have exactly one label. Such a row counts as an error.
  static constexpr std::uint32_t kNoLabel = LabelEncoding::kNoOutput;

  MetricsAccumulator() = default;
  /// Creates an empty accumulator for a model with `labels` classes or labels.
  MetricsAccumulator(std::size_t labels, bool is_multilabel);

  /// Adds a row, given the indices of its true and predicted class. `actual` may be kNoLabel.
  void add_prediction(std::uint32_t actual, std::uint32_t predicted);
  /// Adds a row whose true label `actual` is unknown to the model. `predicted` is a class index.
  void add_unseen_class(float actual, std::uint32_t predicted);
  /// Counts a multilabel row. Call add_label() for each label of the model afterwards.
  void add_row() { ++rows_; }
  /// Records whether the current multilabel row has label index `label`, and if it was predicted.
  void add_label(std::size_t label, bool is_actual, bool is_predicted);
  /// Records that the current multilabel row has a label that is unknown to the model.
  void add_unseen_label(float label) { ++unseen_[{label, 0}]; }
  /// Records a binary classifier's score of one row, for the ROC AUC. Higher scores indicate the
  /// positive class. NaN counts as the lowest score.
  void add_score(bool is_positive, double score) {
    (is_positive ? positive_scores_ : negative_scores_)
        .push_back(std::isnan(score) ? -std::numeric_limits<double>::infinity() : score);
  }
  /// Adds to the log loss. `probability` is the probability that the model gave the true outcome.
  void add_probability(double probability);

  /// Adds the rows of `other`, which must belong to the same model.
  MetricsAccumulator& operator+=(MetricsAccumulator&& other);
  /// Computes the metrics of all added rows, and consumes the accumulator.
  [[nodiscard]] Metrics finish() &&;

 private:
  bool is_multilabel_ = false;
  std::uint64_t rows_ = 0;
  std::vector<LabelCounts> labels_;
  std::vector<std::uint64_t> confusion_;
  /// The counts of rows with an unseen label, by label and predicted class (0 for multilabel).
  std::map<std::pair<float, std::uint32_t>, std::uint64_t> unseen_;
  std::vector<double> positive_scores_;
  std::vector<double> negative_scores_;
  std::uint64_t loss_ = 0;  ///< In units of 2⁻²⁶, so that the sum of 2³¹ rows cannot overflow.
  std::uint64_t loss_count_ = 0;
};

/// Computes the Metrics of a classifier on `rows`. The result does not depend on `threads`.
///
/// The log loss is NaN unless `loss` is logistic.
/// Takes O(nonzeros·outputs) time, and 8 bytes per row with two classes.
/// REQUIRES: all arguments have the same number of outputs.
[[nodiscard]] Metrics compute_metrics(const Weights& weights, const TrainingRows& rows, Loss loss,
                                      unsigned threads, DecisionRule decision = {});

}  // namespace hogwild::sgd
