#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <vector>

namespace hogwild::sgd {

/// The maximum number of classes for which Metrics holds a confusion matrix.
inline constexpr std::size_t kMaxConfusionClasses = 64;

/// The maximum size of Metrics::predictions.
inline constexpr std::size_t kMaxSampledPredictions = 1000;

/// The lower edges of the ProbabilityBins. Bins are one percentage point wide, and narrower near 0
/// and 1 to resolve rare classes.
inline constexpr auto kProbabilityBinEdges = [] {
  std::array<double, 106> edges{0.0, 0.001, 0.002, 0.005};
  std::size_t next = 4;
  for (int percent = 1; percent < 100; ++percent) edges[next++] = percent / 100.0;
  for (const double edge : {0.995, 0.998, 0.999}) edges[next++] = edge;
  return edges;
}();

/// A histogram bin for the predicted probability of the second class. It excludes its lower edge
/// and includes its upper edge.
struct ProbabilityBin {
  std::array<double, 2> rows{};  ///< The weighted row count for each true class.
  double probability_sum = 0.0;

  ProbabilityBin& operator+=(const ProbabilityBin& other);
  friend bool operator==(const ProbabilityBin&, const ProbabilityBin&) = default;
};

/// The true and the predicted value of one row of a regression.
using PredictedValue = std::array<double, 2>;

/// Weighted row counts for one label, used to compute its precision, recall and F1 score.
struct LabelCounts {
  double actual = 0;          ///< Rows that have the label.
  double predicted = 0;       ///< Rows for which the label was predicted.
  double true_positives = 0;  ///< Rows in which the label was correctly predicted.

  friend bool operator==(const LabelCounts&, const LabelCounts&) = default;
  LabelCounts& operator+=(const LabelCounts& other) {
    actual += other.actual;
    predicted += other.predicted;
    true_positives += other.true_positives;
    return *this;
  }
};

/// Returns the F1 score of one label, the harmonic mean of its precision and recall, or 0 if all
/// counts are 0.
[[nodiscard]] double compute_f1(const LabelCounts& counts);

/// The mean deviance per unit of sample weight. The sample weight includes the exposure.
struct Deviance {
  double model = 0.0;
  double baseline = 0.0;  ///< The deviance of always predicting the mean rate.

  friend bool operator==(const Deviance&, const Deviance&) = default;
};

/// The errors of a regression model, in the units of the targets. All fields are 0 if there are no
/// rows.
struct RegressionScores {
  double rmse = 0.0;  ///< The root mean squared error.
  double mae = 0.0;   ///< The mean absolute error.
  /// R² = 1 − (rmse / null_rmse)², or 0 if the targets are constant. Predicting the mean gives 0.
  double r2 = 0.0;
  double null_rmse = 0.0;  ///< The RMSE of a baseline that always predicts the mean target.
  /// The mean target minus the LabelEncoding::offset of the rows.
  double mean_target = 0.0;
  std::optional<Deviance> deviance{};  ///< Set only for the log link.

  friend bool operator==(const RegressionScores&, const RegressionScores&) = default;
};

/// Returns the fraction of a label's predictions that were correct, or 0 if it was never predicted.
[[nodiscard]] double compute_precision(const LabelCounts& counts);
/// Returns the recall of a label: the fraction of its occurrences that were correctly predicted.
/// Returns 0 if the label never occurs.
[[nodiscard]] double compute_recall(const LabelCounts& counts);

/// Quality metrics for a model on a set of rows. A row with sample weight 3 counts as three rows in
/// every field except `rows`. Class weights affect only `mean_loss`.
///
/// The model's labels are in ascending order.
/// Labels that occur in the rows but not in the model come last. They are never predicted, and
/// are included in every metric, as in scikit-learn.
struct Metrics {
  std::uint64_t rows = 0;  ///< The number of rows whose sample weight is not 0.
  double weight = 0.0;     ///< The total sample weight of the rows.
  /// The weighted number of rows whose predicted labels exactly match the true labels.
  double correct = 0.0;
  /// The mean of the loss that training minimizes, without the regularization penalty.
  double mean_loss = 0.0;
  bool is_multilabel = false;
  std::vector<LabelCounts> labels{};  ///< The counts of each label; empty for regression.
  std::vector<float> unseen{};        ///< The values of labels that were not seen in training.
  /// The confusion matrix: entry i·labels.size() + j counts the rows of class i that were predicted
  /// as class j. It is empty for multilabel data and for more than kMaxConfusionClasses classes.
  std::vector<double> confusion{};
  /// The area under the ROC curve: the probability that a positive row scores higher than a
  /// negative row, with ties counted as ½. It is NaN unless there are two classes and both occur in
  /// the rows.
  double roc_auc = std::numeric_limits<double>::quiet_NaN();
  /// The average precision. For each row of the `positive` class, the precision is computed among
  /// all rows that rank at least as high, and the results are averaged. It is NaN unless there are
  /// two classes and at least one row is positive.
  double average_precision = std::numeric_limits<double>::quiet_NaN();
  /// The log loss, which is the mean of −ln P(true label) with P clipped at 2⁻⁵². It is NaN if the
  /// model does not predict probabilities. The mean is taken over the rows whose class is known to
  /// the model. For multilabel data, it is also averaged over the labels.
  double log_loss = std::numeric_limits<double>::quiet_NaN();
  RegressionScores regression{};  ///< The regression metrics; unused for classification.
  /// A histogram of the predicted probabilities, for binary classification only. It has one bin per
  /// entry of kProbabilityBinEdges. For a model without probabilities, the sigmoid of the score is
  /// used instead.
  std::vector<ProbabilityBin> probability_bins{};
  /// For regression, a sample of true and predicted values. It contains raw labels, so it must not
  /// be logged or uploaded.
  std::vector<PredictedValue> predictions{};
  std::size_t positive = 1;  ///< The index of the positive class for the binary metrics.

  [[nodiscard]] bool is_regression() const { return rows > 0 && labels.empty(); }

  /// Returns true if the model has exactly two classes. The evaluated rows may contain additional
  /// classes.
  [[nodiscard]] bool is_binary() const {
    return !is_multilabel && labels.size() == unseen.size() + 2;
  }
  /// Returns the accuracy of always predicting the most frequent class. REQUIRES: !is_multilabel.
  [[nodiscard]] double majority_accuracy() const;
  /// Returns the log loss of always predicting the label frequencies p, which equals their entropy,
  /// −Σ p·ln p. It is computed over the same rows and labels as `log_loss`, and is NaN if
  /// `log_loss` is NaN.
  [[nodiscard]] double constant_log_loss() const;
  /// Returns the mean recall over the L classes that occur in the rows. A constant prediction
  /// scores 1/L.
  [[nodiscard]] double balanced_accuracy() const;
  /// Returns the fraction of correctly classified rows. Returns 0 if there are no rows, and NaN for
  /// regression.
  [[nodiscard]] double accuracy() const;
  /// Returns the model's error rate divided by the error rate of always predicting the majority
  /// class. For regression, returns the ratio of the deviances if they are available, and 1 − R²
  /// otherwise. A perfect model scores 0. Returns 1 if the data is multilabel or there are no rows.
  [[nodiscard]] double relative_error() const;
  /// Returns true if the model is no better than a constant prediction, as measured by
  /// relative_error(). A model that detects a rare class is considered better than the constant
  /// prediction, even if the model's accuracy is lower. Returns false for multilabel data.
  [[nodiscard]] bool is_no_better_than_guessing() const;
  /// Returns the unweighted mean precision of all classes that occur or are predicted.
  [[nodiscard]] double macro_precision() const;
  /// Returns the unweighted mean recall of all classes that occur or are predicted.
  [[nodiscard]] double macro_recall() const;
  /// Returns the unweighted mean F1 score of all classes that occur or are predicted.
  [[nodiscard]] double macro_f1() const;
  /// Returns the micro-averaged F1 score, computed from the counts summed over all labels.
  [[nodiscard]] double micro_f1() const;

  friend bool operator==(const Metrics&, const Metrics&) = default;
};

}  // namespace hogwild::sgd
