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
#include "daemon/report/cross_validation.hpp"
#include "daemon/report/report_types.hpp"
#include "daemon/training/local_trainer.hpp"
#include "sgd/job/stages/outcome.hpp"
#include "sgd/learn/metrics/evaluation_report.hpp"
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
  explicit TrainJob(const Options& given) : options(given) {}

  const Options& options;
  ProgressFormat progress_format = select_progress_format(options);
  LearnOptions learn = options.learn;                        ///< Updated from the --init model.
  std::unique_ptr<OutputFile> model{}, weights{}, report{};  ///< Null unless requested.
  std::shared_ptr<const WarmStartModel> initial{};           ///< The --init model, or null.
  TrainingData data{};
  sgd::RunSpec spec;                                ///< The settings and the constants of the run.
  sgd::SettingValues explicit_settings{};           ///< The settings that the user set explicitly.
  std::optional<sgd::SumsSnapshot> initial_sums{};  ///< Empty without --init.
  std::optional<CrossValidationReport> cross_validation{};
};

/// The state of the training of `hogwild train`, with its evaluation and the progress so far.
struct TrainingOutcome {
  LocalProgress progress{};
  std::shared_ptr<const sgd::SumsSnapshot> sums{};
  sgd::EvaluationReport evaluation{};        ///< The latest evaluation; in the end the final one.
  std::vector<sgd::HistoryPoint> history{};  ///< All evaluations, oldest first.
  std::string_view stop_reason{};            ///< Empty while training goes on.
};

/// The exported model of `hogwild train`, with its feature names and the outcome of the job.
struct TrainResult {
  sgd::LinearModel model;
  sgd::FeatureInfo feature_info;
  std::vector<sgd::ColumnShare> column_shares;
  sgd::Outcome outcome;
  std::optional<std::string> leak_warning;
};

/// Prints a summary of the data and settings before training, if the progress format is text.
void print_start(const TrainJob& job);
/// Prints the progress and the losses in `trained` as a table row or a JSON event, in the job's
/// progress format. `before` is the progress at the previous evaluation.
void print_evaluation(const TrainJob& job, const TrainingOutcome& trained,
                      const LocalProgress& before);
/// Prints the final summary of `hogwild train` on standard output, in the job's progress format.
void print_result(const TrainJob& job, const TrainingOutcome& trained, const TrainResult& result);
/// Prints the warnings and the advice as JSON events on standard error, as a node logs them.
void print_json_warnings(const TrainJob& job, const TrainingOutcome& trained,
                         const TrainResult& result);
/// Renders the page that `hogwild train --report FILE.html` writes. It quotes names from the data.
[[nodiscard]] std::string make_html_report(const TrainJob& job, const TrainingOutcome& trained,
                                           const TrainResult& result);
/// Builds the report that `hogwild train --report` writes.
[[nodiscard]] NodeReport make_report(const TrainJob& job, const TrainingOutcome& trained,
                                     const TrainResult& result);

}  // namespace hogwild::daemon
