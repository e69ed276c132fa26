#pragma once

#include <boost/describe/class.hpp>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "http/util/json.hpp"

// The result of a job, as in report.json and `GET /v1/status`. The conventions of types.hpp apply.
namespace hogwild::http {

/// Holds the test metrics of one class or label, as they appear in JSON reports.
struct LabelReport {
  double label = 0;
  double rows = 0;       ///< The number of test rows that have this label (the support).
  double predicted = 0;  ///< The number of test rows for which this label was predicted.
  double precision = 0;
  double recall = 0;
  double f1 = 0;
};
BOOST_DESCRIBE_STRUCT(LabelReport, (), (label, rows, predicted, precision, recall, f1))

/// The result for the positive class at one value of --threshold. Like that option, the threshold
/// applies to the second class, so the first class is predicted at or below it.
struct ThresholdReport {
  double threshold = 0;  ///< A probability, or a score if the model has no probabilities.
  double predicted = 0;  ///< The number of rows that are predicted as positive.
  double precision = 0;
  double recall = 0;
};
BOOST_DESCRIBE_STRUCT(ThresholdReport, (), (threshold, predicted, precision, recall))

/// One point of a calibration plot: about a tenth of the rows, with similar probabilities.
struct CalibrationReport {
  double rows = 0;
  double probability = 0;  ///< The mean probability of the positive class.
  double observed = 0;     ///< The fraction of rows that are positive.
};
BOOST_DESCRIBE_STRUCT(CalibrationReport, (), (rows, probability, observed))

/// Holds a model's test metrics, as they appear in JSON reports. Metrics that do not apply to the
/// task are omitted from the JSON.
struct MetricsReport {
  using Metric = Omissible<double>;

  std::uint64_t rows = 0;  ///< The number of evaluated rows whose sample weight is not 0.
  double weight = 0;       ///< Their total sample weight. All other row counts are weighted.
  /// Present only for a regression. `null_rmse` is the RMSE of always predicting the mean.
  Metric rmse, mae, r2, null_rmse;
  /// Present only under the log link. `null_deviance` is the deviance of always predicting the mean
  /// rate.
  Metric deviance, null_deviance;
  /// Present with one class per row. `majority_accuracy` is the fraction of rows in the largest
  /// class, whose label is `majority`.
  Metric majority, majority_accuracy, balanced_accuracy;
  /// Present only with two classes. `positive` is the label of the positive class.
  Metric positive, precision, recall, f1, roc_auc, average_precision;
  Omissible<std::string> positive_class;                  ///< A name; not in logs or uploads.
  Omissible<std::vector<ThresholdReport>> thresholds;     ///< In ascending order.
  Omissible<std::vector<CalibrationReport>> calibration;  ///< Only with probabilities.
  /// Present for every classification. `null_log_loss` is the log loss of the best constant
  /// prediction.
  Metric log_loss, null_log_loss, macro_precision, macro_recall, macro_f1, micro_f1;
  Omissible<std::vector<LabelReport>> labels;  ///< The metrics of at most 1,000 labels.
  /// The confusion matrix: the number of test rows, indexed by [true class][predicted class].
  Omissible<std::vector<std::vector<double>>> confusion;
};
BOOST_DESCRIBE_STRUCT(MetricsReport, (),
                      (rows, weight, rmse, mae, r2, null_rmse, deviance, null_deviance, majority,
                       majority_accuracy, balanced_accuracy, positive, positive_class, precision,
                       recall, f1, roc_auc, average_precision, thresholds, calibration, log_loss,
                       null_log_loss, macro_precision, macro_recall, macro_f1, micro_f1, labels,
                       confusion))

/// Statistics on how evenly the cluster covered the training data in its finished epochs. Ideally,
/// each block of rows is trained on once per epoch.
struct SamplingInfo {
  std::uint64_t epochs = 0;           ///< The number of finished epochs.
  std::uint64_t blocks = 0;           ///< The number of blocks per epoch.
  std::uint64_t missed_blocks = 0;    ///< Blocks that no node trained on in an epoch.
  std::uint64_t repeated_blocks = 0;  ///< Blocks that were trained on more than once in an epoch.
};
BOOST_DESCRIBE_STRUCT(SamplingInfo, (), (epochs, blocks, missed_blocks, repeated_blocks))

/// The contribution of one private shard (`--shard`) to a finished run.
struct ShardInfo {
  std::string fingerprint;          ///< A hash of the shard's rows, in hex.
  std::optional<std::string> node;  ///< The last node that had the shard, if it is known.
  std::uint64_t rows = 0;
  double epochs = 0;    ///< The number of passes over the shard's rows.
  bool absent = false;  ///< True if the run ended because this shard was missing.
};
BOOST_DESCRIBE_STRUCT(ShardInfo, (), (fingerprint, node, rows, epochs, absent))

/// The outcome of a job and the metrics of its model.
struct ResultInfo {
  std::optional<std::string> outcome;         ///< "complete" or "incomplete".
  std::optional<std::string> outcome_reason;  ///< Why the outcome is not complete.
  std::optional<std::string> stop_reason;
  std::optional<std::string> advice;  ///< A warning about the model, with a suggested fix.
  bool diverged = false;              ///< True if training diverged, so that the model is unusable.

  // The model.
  std::optional<std::string> digest;  ///< A checksum of the model, once it is exported.
  std::optional<std::uint64_t> nonzero_weights;
  std::optional<double> test_accuracy, test_rmse, test_loss;
  Omissible<double> micro_f1, macro_f1;  ///< Present only for multi-label data.
  std::optional<MetricsReport> metrics;  ///< Detailed test metrics. Empty without test data.
  /// Present if a threshold or class weights trade accuracy for recall, so no summary leads with
  /// it.
  Omissible<bool> is_accuracy_misleading;
  std::optional<double> train_accuracy, train_rmse, train_loss;
  std::optional<double> objective;  ///< The regularized loss on all training rows.

  // The --init model on the new rows, before it was trained on them. Present only in an update.
  Omissible<double> init_accuracy, init_rmse, init_loss;
  // The metrics of the best constant prediction on those new rows, for comparison.
  Omissible<double> init_baseline_accuracy, init_baseline_rmse, init_baseline_loss;
  /// The number of earlier rows that the --init model was trained on. Absent if that is unknown.
  Omissible<std::uint64_t> init_rows;

  // The work.
  std::optional<std::uint64_t> updates;  ///< The number of rows that SGD trained on, on all nodes.
  std::optional<double> epochs;
  std::uint64_t exact_passes = 0;
  std::optional<std::string> convergence;  ///< A sentence on how the exact passes ended.
  bool far_from_optimum = false;           ///< True if the exact passes did not converge.
  std::optional<double> optimality_gap;    ///< A proven bound on (objective − minimum)/objective.
  double score_factor = 1.0;  ///< The factor of temperature scaling, included in the weights.

  // Wall times. Except for `reading_seconds`, they are unset if the node left before the run ended.
  // The times of SGD and of the exact passes are equal on all nodes.
  std::optional<double> reading_seconds;  ///< For reading and converting rows, before training.
  std::optional<double> sgd_seconds;
  std::optional<double> exact_seconds;    ///< From the end of SGD to the refined model.
  std::optional<double> elapsed_seconds;  ///< The sum of `sgd_seconds` and `exact_seconds`.
  Omissible<double> folds_seconds;        ///< Present only with --cv.
  /// The remaining time until the model was written, for measuring, explaining and saving it.
  Omissible<double> finishing_seconds;

  // The cluster.
  std::optional<std::string> state_digest;  ///< A checksum of the state, equal on nodes that agree.
  std::optional<SamplingInfo> sampling;
  std::uint64_t nodes = 0;  ///< The number of nodes with the final model, including this node.
  std::vector<std::string> lost;   ///< The members that stopped responding and did not return.
  bool may_differ = false;         ///< True unless the nodes with this model are a majority.
  std::uint64_t rows_missing = 0;  ///< The training rows in the absent shards.
  std::vector<ShardInfo> shards;   ///< Empty without `--shard`.
};
BOOST_DESCRIBE_STRUCT(ResultInfo, (),
                      (test_accuracy, test_rmse, test_loss, micro_f1, macro_f1, train_accuracy,
                       train_rmse, train_loss, objective, init_accuracy, init_rmse, init_loss,
                       init_baseline_accuracy, init_baseline_rmse, init_baseline_loss, init_rows,
                       digest, nonzero_weights, outcome, outcome_reason, stop_reason, advice,
                       diverged, updates, epochs, exact_passes, convergence, far_from_optimum,
                       optimality_gap, score_factor, reading_seconds, sgd_seconds, exact_seconds,
                       elapsed_seconds, folds_seconds, finishing_seconds, state_digest, sampling,
                       nodes, lost, may_differ, rows_missing, shards, metrics,
                       is_accuracy_misleading))

/// One line of the summary of a result. Its wording may change, so programs should read ResultInfo.
struct SummaryRow {
  std::string label;
  std::string text;
};
BOOST_DESCRIBE_STRUCT(SummaryRow, (), (label, text))

using Summary = std::vector<SummaryRow>;

}  // namespace hogwild::http
