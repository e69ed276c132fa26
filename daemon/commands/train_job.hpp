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
#include "daemon/report/result_text.hpp"
#include "daemon/training/local_trainer.hpp"
#include "sgd/job/stages/outcome.hpp"
#include "sgd/job/stages/stop_rule.hpp"
#include "sgd/learn/metrics/evaluation_report.hpp"
#include "sgd/model/feature_importance.hpp"

// The state of `hogwild train`, shared by its stages (train_command.cpp) and its output
// (train_output.cpp).
namespace hogwild::daemon {

/// The format in which `hogwild train` prints its progress on standard output.
enum class ProgressFormat : std::uint8_t { kNone, kText, kJson };

/// Returns the value of --log-format, or kNone if an output file is standard output.
[[nodiscard]] ProgressFormat select_progress_format(const Options& options);

/// The inputs of `hogwild train`: its options, data and open output files, set up before training.
struct TrainJob {
  explicit TrainJob(const Options& given) : options(given) {}

  /// Returns true if the job prints text for the log level `level`.
  [[nodiscard]] bool prints_text(int level) const {
    return progress_format == ProgressFormat::kText && options.log.level >= level;
  }

  const Options& options;
  ProgressFormat progress_format = select_progress_format(options);
  LearnOptions learn = options.learn;                        ///< Updated from the --init model.
  std::unique_ptr<OutputFile> model{}, weights{}, report{};  ///< Null unless requested.
  std::optional<sgd::Fold> fold{};  ///< Set if the job is one part of --cv.
  double max_row_norm = 0;          ///< In the units of the input.
  TrainingData data{};
  sgd::RunSpec spec;          ///< The settings and the constants of the run.
  bool lacks_memory = false;  ///< True if the exact finish does not fit into the free memory.
  std::optional<CrossValidationReport> cross_validation{};
  double reading_s = 0;  ///< The wall time for loading the data and planning the job.
};

/// The state of the training of `hogwild train`, with its evaluation and the progress so far.
struct TrainingOutcome {
  LocalProgress progress{};
  std::shared_ptr<const sgd::SumsSnapshot> sums{};
  sgd::EvaluationReport evaluation{};        ///< The latest evaluation; in the end the final one.
  std::vector<sgd::HistoryPoint> history{};  ///< All evaluations, oldest first.
  std::optional<sgd::StopReason> stop_reason{};  ///< Empty while training goes on.
  sgd::UpdateRule rule{};  ///< Set at the end. Deriving it again would visit every feature.
};

/// The exported model of `hogwild train`, with its feature names, the outcome and the report.
struct TrainResult {
  sgd::LinearModel model;
  sgd::SerializedModel bytes;
  sgd::FeatureInfo feature_info;
  sgd::Outcome outcome;
  NodeReport report;
};

/// Describes the data and the settings before training, if the progress format is text.
void print_start(const TrainJob& job);

/// Shows the latest evaluation of `trained`: in the status line of a terminal, as the next row of
/// `table`, or as a JSON event.
void print_evaluation(const TrainJob& job, const TrainingOutcome& trained, EvaluationTable& table);

/// Exports the model of `trained`, and builds the report.
[[nodiscard]] TrainResult make_result(const TrainJob& job, const TrainingOutcome& trained);

/// Prints `report` in the job's progress format. JSON warnings go to standard error.
void print_result(const TrainJob& job, const NodeReport& report, const ResultPaths& paths);

}  // namespace hogwild::daemon
