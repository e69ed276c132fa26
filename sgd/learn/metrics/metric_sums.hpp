#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "sgd/data/training/value_sketch.hpp"
#include "sgd/learn/losses/loss.hpp"
#include "sgd/learn/metrics/metrics.hpp"

namespace hogwild::sgd {

/// The true and the predicted labels of one row. Indices refer to the model's sorted labels, and
/// ascend. Unless the data are multilabel, a row has one predicted label
/// and at most one true label.
struct ClassifiedRow {
  std::vector<std::uint32_t> actual{};
  std::vector<float> unseen{};  ///< The values of the true labels that the model does not know.
  std::vector<std::uint32_t> predicted{};
  double weight = 1.0;  ///< The sample weight.
};

/// The sum from which the deviance of always predicting the mean target m follows.
///
/// Half a deviance is a Bregman divergence, so the mean loss of that prediction is the mean of
/// ℓ(y, s) minus ℓ(m, s), for any fixed score s (Banerjee, Merugu, Dhillon and Ghosh, 2005).
struct DevianceSum {
  Loss loss{};
  double at_zero = 0.0;  ///< The weighted sum of ℓ(y, 0).

  friend bool operator==(const DevianceSum&, const DevianceSum&) = default;
};

/// The weighted sums over some rows from which their Metrics follow. The sums of disjoint rows add
/// up, so threads and nodes each measure their own rows, and only compute_metrics() divides.
///
/// Every added row must have a positive weight. Not thread-safe.
struct MetricSums {
  /// The maximum number of scores per class after summarize(). The value is a judgement, which
  /// trades the size of a message against the precision of the ranking metrics.
  static constexpr std::size_t kMaxSummaryScores = 2048;

  std::uint64_t rows = 0;
  double weight = 0.0;  ///< The total sample weight.
  /// The loss that training minimizes. A Predictor needs it only for a deviance.
  double loss = 0.0;

  // Classification.
  bool is_multilabel = false;
  double correct = 0.0;
  std::vector<LabelCounts> labels{};  ///< One per label of the model.
  std::vector<double> confusion{};    ///< Like Metrics::confusion, without the unseen classes.
  /// The rows with an unseen label, by label and predicted class (0 for multilabel data).
  std::map<std::pair<float, std::uint32_t>, double> unseen{};
  double log_loss = 0.0;
  double log_loss_weight = 0.0;
  /// The scores of the rows of each of two classes. Millions of scores are reduced to quantiles.
  std::array<std::vector<WeightedValue>, 2> scores{};
  std::vector<ProbabilityBin> probability_bins{};

  // Regression.
  double absolute_error = 0.0;
  double squared_error = 0.0;
  double target_mean = 0.0;
  double target_scatter = 0.0;            ///< The sum of the squared distances from `target_mean`.
  std::optional<DevianceSum> deviance{};  ///< Only under the log link.
  /// The candidates for Metrics::predictions, each with a random key. The lowest keys win.
  std::vector<std::pair<double, PredictedValue>> sample{};

  /// Returns the sums of no rows for a model with `label_count` labels, which is 0 for regression.
  [[nodiscard]] static MetricSums create(std::size_t label_count, bool is_multilabel);

  /// Adds a row of a classification.
  void add_labels(const ClassifiedRow& row);
  /// Adds `row` to the log loss, the ranking metrics and the curves, which add_labels() leaves out.
  /// May overwrite `outputs`, which holds one score per label, or only the score of the second of
  /// two classes.
  void add_scores(const ClassifiedRow& row, std::span<double> outputs, bool has_probabilities);
  /// Adds a row of a regression.
  void add_value(double target, double prediction, double sample_weight);
  /// Adds a row of a regression with the log link, and its loss. `target` is per unit of exposure.
  void add_rate(Loss loss_function, double target, double score, double sample_weight);
  /// Offers the row that was added last to `sample`, with a chance that is proportional to its
  /// sample weight.
  void add_to_sample(double target, double prediction, double sample_weight);
  /// Adds other rows of the same model. Either side may be default-constructed.
  /// The `threads` serve to reduce millions of scores.
  void add(const MetricSums& other, unsigned threads);
  MetricSums& operator+=(const MetricSums& other) {
    add(other, /*threads=*/1);
    return *this;
  }
  /// Prepares the sums for another node: drops the sample, which quotes labels, and reduces the
  /// scores to quantiles. The ROC AUC and the average precision change by about 0.001 at most.
  void summarize();

  friend bool operator==(const MetricSums&, const MetricSums&) = default;
};

/// Returns the metrics of the rows in `sums`.
/// `positive` becomes Metrics::positive.
[[nodiscard]] Metrics compute_metrics(MetricSums sums, std::size_t positive = 1,
                                      unsigned threads = 1);

}  // namespace hogwild::sgd
