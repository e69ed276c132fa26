#pragma once

#include <boost/json/object.hpp>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "daemon/load/training_data.hpp"
#include "daemon/load/warm_start.hpp"
#include "daemon/os/output_file.hpp"
#include "daemon/training/local_trainer.hpp"
#include "sgd/learn/metrics/history.hpp"
#include "sgd/model/feature_importance.hpp"

// The state of `hogwild train`, shared by its stages (train_command.cpp) and its output
// (train_output.cpp).
namespace hogwild::daemon {

/// The format in which `hogwild train` prints its progress on standard output.
enum class ProgressFormat : std::uint8_t { kNone, kText, kJson };
/// Returns the progress format for `options`: kNone at log level 0 or if an output file is standard
/// output, otherwise the value of --log-format.
[[nodiscard]] ProgressFormat select_progress_format(const Options& options);

/// The inputs of `hogwild train`: its options, data and open output files, set up before training.
struct TrainJob {
  const Options& options;
  ProgressFormat progress_format = select_progress_format(options);
  LearnOptions learn = options.learn;                        ///< Updated from the --init model.
  std::unique_ptr<OutputFile> model{}, weights{}, report{};  ///< Null unless requested.
  std::shared_ptr<const WarmStartModel> initial{};           ///< The --init model, or null.
  TrainingData data{};
  sgd::RunSpec spec{};                     ///< The settings and the constants of the run.
  sgd::SettingValues explicit_settings{};  ///< The settings that the user set explicitly.
  LocalLimits limits{};
  boost::json::value search{};  ///< The lambda search results for the report, or null.

  /// Converts a number of updates (rows processed) to passes over the training rows.
  [[nodiscard]] double to_epochs(std::uint64_t updates) const {
    return static_cast<double>(updates) / static_cast<double>(spec.trained_rows());
  }
};

/// The current weights of `hogwild train`, with their evaluation and the progress so far.
struct TrainingOutcome {
  LocalProgress progress{};
  sgd::Weights weights{};
  std::optional<sgd::Evaluation> test{};  ///< The evaluation on the test rows, if any.
  /// The losses of recent evaluations, from which advice about the model is derived.
  sgd::RecentLosses losses{};
  /// The evaluation on the training rows. If it is never reported, only an estimated loss is set.
  sgd::Evaluation train_evaluation{};
  /// The mean training loss plus the regularization term.
  double objective = 0;
  bool has_diverged = false;
  std::optional<sgd::Solution> solution{};   ///< The result of the exact finish, if there was one.
  double excess = sgd::kUnknown;             ///< See sgd::estimate_excess().
  std::vector<sgd::HistoryPoint> history{};  ///< All evaluations, oldest first.

  /// Returns the mean test loss, or sgd::kUnknown without test rows.
  [[nodiscard]] double test_loss() const { return test ? test->mean_loss : sgd::kUnknown; }
  /// Returns the test accuracy, or sgd::kUnknown without test rows.
  [[nodiscard]] double test_accuracy() const { return test ? test->accuracy() : sgd::kUnknown; }
};

/// The exported model of `hogwild train`, with its feature names and test metrics.
struct TrainResult {
  sgd::LinearModel model;
  sgd::FeatureInfo feature_info;
  sgd::Metrics metrics;  ///< The metrics on the test rows, if any.
};

/// Prints a summary of the data and settings before training, if the progress format is text.
void print_start(const TrainJob& job);
/// Prints the progress and the losses in `trained` as a table row or a JSON event, in the job's
/// progress format. `before` is the progress at the previous evaluation.
void print_evaluation(const TrainJob& job, const TrainingOutcome& trained,
                      const LocalProgress& before);
/// Prints the final summary of `hogwild train` on standard output, in the job's progress format.
/// `trained` supplies the figures of training: the objective, the accuracies and the time. `result`
/// supplies the exported model, for the detailed test metrics and the most important features,
/// which only the text format shows.
void print_result(const TrainJob& job, const TrainingOutcome& trained, const TrainResult& result);
/// Returns a warning with a suggested fix if the model has not converged or fits badly. Otherwise
/// returns an empty string.
[[nodiscard]] std::string find_advice(const TrainJob& job, const TrainingOutcome& trained,
                                      const TrainResult& result);
/// Renders the page that `hogwild train --report FILE.html` writes. It quotes names from the data.
[[nodiscard]] std::string make_html_report(const TrainJob& job, const TrainingOutcome& trained,
                                           const TrainResult& result);
/// Builds the JSON object that `hogwild train --report` writes. `job` supplies the settings and the
/// data, `trained` the objective and the progress of training, and `result` the exported model and
/// its detailed test metrics.
[[nodiscard]] boost::json::object make_report(const TrainJob& job, const TrainingOutcome& trained,
                                              const TrainResult& result);

}  // namespace hogwild::daemon
