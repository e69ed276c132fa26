#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "sgd/learn/losses/loss.hpp"
#include "sgd/learn/metrics/metrics.hpp"
#include "sgd/rows/training/value_sketch.hpp"

namespace hogwild::sgd {

/// The true and the predicted labels of one row. Indices refer to the model's sorted labels, and
/// are in ascending order. Unless the data are multilabel, a row has one predicted label and at
/// most one true label.
struct ClassifiedRow {
  std::vector<std::uint32_t> actual{};
  std::vector<float> unseen{};  ///< The values of true labels that were not seen in training.
  std::vector<std::uint32_t> predicted{};
  double weight = 1.0;  ///< The sample weight.
};

/// A sum used to compute the null deviance, which is the deviance of always predicting the mean
/// target m.
///
/// Half a deviance is a Bregman divergence, so the mean loss of that prediction is the mean of
/// ℓ(y, s) minus ℓ(m, s), for any fixed score s (Banerjee, Merugu, Dhillon and Ghosh, 2005).
struct DevianceSum {
  Loss loss{};
  double at_zero = 0.0;  ///< The weighted sum of ℓ(y, 0).

  friend bool operator==(const DevianceSum&, const DevianceSum&) = default;
};

/// Weighted sums over a set of rows, used to compute their Metrics. Sums over disjoint sets of rows
/// can be added, so each thread or node evaluates its own rows, and compute_metrics() converts the
/// total into means and ratios.
///
/// Every added row must have a positive weight. Not thread-safe.
struct MetricSums {
  /// The maximum number of scores per class after summarize(). The value was chosen by hand, as a
  /// trade-off between message size and the precision of the ranking metrics.
  static constexpr std::size_t kMaxSummaryScores = 2048;

  std::uint64_t rows = 0;
  double weight = 0.0;  ///< The total sample weight.
  /// The sum of the loss that training minimizes. A Predictor needs it only to compute the
  /// deviance.
  double loss = 0.0;

  // Classification.
  bool is_multilabel = false;
  double correct = 0.0;
  std::vector<LabelCounts> labels{};  ///< The counts for each label of the model.
  std::vector<double> confusion{};    ///< Like Metrics::confusion, without the unseen classes.
  /// Weighted counts of the rows whose label was not seen in training, keyed by (label, predicted
  /// class). For multilabel data, the predicted class is always 0.
  std::map<std::pair<float, std::uint32_t>, double> unseen{};
  double log_loss = 0.0;
  double log_loss_weight = 0.0;
  /// For binary classification, the scores of the rows in each class. If there are millions of
  /// scores, they are reduced to quantiles.
  std::array<std::vector<WeightedValue>, 2> scores{};
  std::vector<ProbabilityBin> probability_bins{};

  // Regression.
  double absolute_error = 0.0;
  double squared_error = 0.0;
  double target_mean = 0.0;
  double target_scatter = 0.0;            ///< The sum of squared deviations from `target_mean`.
  std::optional<DevianceSum> deviance{};  ///< Set only for the log link.
  /// The candidate rows for Metrics::predictions. Each is given a random key, and the candidates
  /// with the lowest keys are kept.
  std::vector<std::pair<double, PredictedValue>> sample{};

  /// Returns empty sums for a model with `label_count` labels, which is 0 for regression.
  [[nodiscard]] static MetricSums create(std::size_t label_count, bool is_multilabel);

  /// Adds the true and predicted labels of one classification row.
  void add_labels(const ClassifiedRow& row);
  /// Adds `row` to the log loss, the ranking metrics and the curves, which add_labels() does not
  /// update. `outputs` holds one score per label. For binary classification, it holds only the
  /// score of the second class. This function may overwrite `outputs`.
  void add_scores(const ClassifiedRow& row, std::span<double> outputs, bool has_probabilities);
  /// Adds the target and prediction of one regression row.
  void add_value(double target, double prediction, double sample_weight);
  /// Adds one row of a log-link regression, including its loss. `target` is per unit of exposure.
  void add_rate(Loss loss_function, double target, double score, double sample_weight);
  /// Makes the most recently added row a candidate for `sample`. Its chance of being kept is
  /// proportional to its sample weight.
  void add_to_sample(double target, double prediction, double sample_weight);
  /// Adds `other`, which must hold the sums for different rows evaluated with the same model.
  /// Either object may be default-constructed. If there are millions of scores, they are reduced to
  /// quantiles, and `threads` is the number of threads used for this.
  void add(const MetricSums& other, unsigned threads);
  MetricSums& operator+=(const MetricSums& other) {
    add(other, /*threads=*/1);
    return *this;
  }
  /// Prepares the sums to be sent to another node. Drops the sample, because it contains raw
  /// labels, and reduces the scores to quantiles. This changes the ROC AUC and the average
  /// precision by at most about 0.001.
  void summarize();

  friend bool operator==(const MetricSums&, const MetricSums&) = default;
};

/// Returns the metrics of the rows in `sums`.
/// `positive` is the index of the positive class; see Metrics::positive.
[[nodiscard]] Metrics compute_metrics(MetricSums sums, std::size_t positive = 1,
                                      unsigned threads = 1);

}  // namespace hogwild::sgd
