#pragma once

#include <boost/json/object.hpp>
#include <cstdint>
#include <memory>
#include <optional>

#include "daemon/host/output_file.hpp"
#include "daemon/training/initial_model.hpp"
#include "daemon/training/local_trainer.hpp"
#include "daemon/training/training_data.hpp"
#include "sgd/model/main_effects.hpp"

/// What `hogwild train` knows at each stage (train_command.cpp), and how it shows that
/// (train_output.cpp).
namespace hogwild::daemon {

/// What standard output gets. It gets nothing if a file is written there.
enum class ProgressFormat : std::uint8_t { kNone, kText, kJson };
[[nodiscard]] ProgressFormat select_progress_format(const Options& options);

/// Everything that is known before the first update.
struct TrainJob {
  const Options& options;
  ProgressFormat progress_format = select_progress_format(options);
  LearnOptions learn = options.learn;                        ///< completed by the model of --init
  std::unique_ptr<OutputFile> model{}, weights{}, report{};  ///< Null unless a user asked for it.
  std::shared_ptr<const WarmStartModel> initial{};
  TrainingData data{};
  sgd::RunSpec info{};
  sgd::SettingValues given{};  ///< the settings that the user named
  LocalLimits limits{};
  boost::json::value search{};  ///< for the report; null if lambda was given

  [[nodiscard]] double to_epochs(std::uint64_t updates) const {
    return static_cast<double>(updates) / static_cast<double>(info.trained_rows());
  }
};

/// The weights that training ends with, and how they came about.
struct TrainingOutcome {
  LocalProgress progress{};
  sgd::Weights weights{};
  std::optional<sgd::Evaluation> test{};  ///< of these weights
  sgd::RecentLosses losses{};
  /// The evaluation on the training rows. If nothing shows it, it holds only an estimated loss.
  sgd::Evaluation train_evaluation{};
  double objective = 0;
  bool has_diverged = false;

  [[nodiscard]] double test_loss() const { return test ? test->mean_loss : sgd::kUnknown; }
  [[nodiscard]] double test_accuracy() const { return test ? test->accuracy() : sgd::kUnknown; }
};

/// The model as users get it.
struct TrainResult {
  sgd::LinearModel model;
  sgd::FeatureInfo notes;
  sgd::Metrics measures;  ///< of the test rows, if there are any
};

void print_start(const TrainJob& job);
void print_evaluation(const TrainJob& job, const TrainingOutcome& trained, bool is_first);
void print_result(const TrainJob& job, const TrainingOutcome& trained, const TrainResult& result);
/// The content of --report.
[[nodiscard]] boost::json::object make_report(const TrainJob& job, const TrainingOutcome& trained,
                                            const TrainResult& result);

}  // namespace hogwild::daemon
