#include <fmt/format.h>
#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <csignal>
#include <expected>
#include <limits>
#include <random>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "daemon/commands/commands.hpp"
#include "daemon/commands/train_job.hpp"
#include "daemon/load/run_settings.hpp"
#include "daemon/log/console.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/log/load_display.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/memory_limits.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/os/process.hpp"
#include "daemon/report/run_files.hpp"
#include "daemon/training/divergence.hpp"
#include "daemon/training/folds.hpp"
#include "daemon/training/grid_search.hpp"
#include "daemon/training/worker_pool.hpp"
#include "http/util/json.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/job/defaults.hpp"
#include "sgd/job/exact_finish.hpp"
#include "sgd/job/export_model.hpp"
#include "sgd/learn/metrics/history.hpp"
#include "sgd/learn/rule/sums_layout.hpp"
#include "sgd/model/binary_model.hpp"

namespace hogwild::daemon {
namespace {

using StageResult = DataResult<void>;

/// Handles Ctrl-C. During training, the first one stops training and saves the current model. A
/// second one, or one before training, exits immediately.
class Interruption {
 public:
  static void install_handler() {
    const auto previous = std::signal(SIGINT, [](int) {
      if (is_training_ && !is_requested_.exchange(true)) {
        return write_notice("\nFinishing with the model so far; press Ctrl-C again to abort\n");
      }
      write_notice("\nInterrupted: nothing was saved\n");
      ::_exit(kInterrupted);
    });
    if (previous == SIG_IGN) static_cast<void>(std::signal(SIGINT, SIG_IGN));
  }
  /// Marks the start of training. Returns the flag that the first Ctrl-C will set.
  static const std::atomic<bool>* begin_training() {
    is_training_ = true;
    return &is_requested_;
  }
  [[nodiscard]] static bool is_requested() { return is_requested_; }

 private:
  static void write_notice(std::string_view text) {
    if (use_json_errors) return;
    static_cast<void>(!::write(STDERR_FILENO, text.data(), text.size()));
  }

  static inline std::atomic<bool> is_training_ = false;
  static inline std::atomic<bool> is_requested_ = false;
};

// ── Before training ──

StageResult open_outputs(TrainJob& job) {
  for (const auto& [path, file] :
       {std::pair(&job.options.model, &job.model), std::pair(&job.options.weights, &job.weights),
        std::pair(&job.options.report, &job.report)}) {
    auto opened = OutputFile::open_optional(*path);
    if (!opened) return data_failure(kFailed, opened.error());
    *file = std::move(*opened);
  }
  return {};
}

StageResult load_data(TrainJob& job) {
  LearnOptions& learn = job.learn;
  auto initial = load_warm_start_model(learn, job.options.explicit_options);
  if (!initial) return std::unexpected(initial.error());
  job.initial = std::move(*initial);
  NodeOptions completed = job.options;
  completed.learn = learn;
  const sgd::RunSettings& settings = job.spec.settings =
      make_run_settings(completed, job.initial ? job.initial->id : "", std::random_device{}());
  job.explicit_settings = find_explicit_settings(completed, settings);
  learn.needs_fingerprint = false;
  LoadDisplay display;
  auto data = load_full_training_data(learn, display.progress());
  if (!data) return std::unexpected(data.error());
  job.data = std::move(*data);
  job.spec.settings.loss = *job.data.loss;
  standardize_in_place(settings, learn.threads, job.data);
  return job.initial ? prepare_warm_start(*job.initial, settings, job.data) : StageResult();
}

/// Validates the loaded data against the options, and derives the run's constants and limits.
StageResult prepare_run(TrainJob& job) {
  TrainingData& data = job.data;
  sgd::TrainingSet& train = *data.train;
  if (!data.feature_warning.text.empty()) {
    print_prose(stderr,
                fmt::format("hogwild train: {}: {}", job.learn.train, data.feature_warning.text));
  }
  for (const SensitiveText& note : data.notes) {
    if (job.progress_format == ProgressFormat::kText) print_prose(stdout, note.text);
  }
  const auto model_fits = validate_model_path(job.options.model, train.feature_index.id_count(),
                                              train.labels.output_count());
  if (!model_fits) return data_failure(kBadData, model_fits.error());
  if (const auto valid =
          validate_calibration_rows(job.learn, job.spec.settings.loss, train.rows.row_count());
      !valid) {
    return data_failure(kBadData, job.learn.train + ": " + valid.error());
  }
  job.spec.constants = compute_run_constants(data);
  train.mean_square = std::vector<double>();  // Free this memory for training.
  job.spec.recipe = std::move(data.recipe);
  job.spec.feature_names = std::move(train.names);
  sgd::RunSettings& settings = job.spec.settings;
  const std::uint64_t nonzeros = std::max<std::uint64_t>(1, train.rows.nonzero_count());
  sgd::apply_defaults(job.explicit_settings, nonzeros, job.spec, data.initial.get());
  job.limits = {settings.epochs, settings.updates, settings.max_time_s};
  return {};
}

/// Runs the grid search or cross-validation, if requested, prints it, and selects the best lambda.
StageResult search_lambda(TrainJob& job) {
  const std::vector<double>& given = job.options.learn.lambda;
  const GridSearchPlan plan{
      .lambdas = given.empty() ? std::vector{job.spec.settings.lambda} : given,
      .folds = job.options.folds,
      .limits = job.limits,
      .threads = job.learn.threads};
  if (plan.folds == 0 && plan.lambdas.size() == 1) return {};
  const sgd::TrainingRows& rows = job.data.train->rows;
  if (rows.row_count() < plan.folds) {
    return data_failure(
        kBadData, fmt::format("{}: {} rows for --cv {}; expected at least as many rows as folds",
                              job.learn.train, rows.row_count(), plan.folds));
  }
  const std::uint64_t models = plan.lambdas.size() * std::max(1U, plan.folds);
  const std::uint64_t concurrent_models = std::min<std::uint64_t>(models, plan.threads);
  const std::uint64_t needed_bytes =
      concurrent_models * sgd::estimate_learner_bytes(rows.feature_count(), rows.output_count(), 1);
  if (const auto valid =
          validate_memory(fmt::format("training {} models at a time", concurrent_models),
                          needed_bytes, available_memory_bytes());
      !valid) {
    return data_failure(kFailed, valid.error() + "; expected fewer --threads");
  }
  const auto results =
      run_grid_search(job.data, job.spec, sgd::get_kernels(job.learn.instructions), plan);
  const GridSearchResult* const best = find_best_result(results);
  if (job.progress_format == ProgressFormat::kText) {
    print_prose(stdout, fmt::format("{} models, measured on {}\n{}", models,
                                    plan.folds > 0
                                        ? fmt::format("{} folds of the training rows", plan.folds)
                                        : "the test rows",
                                    format_search_results(results, best)));
    if (job.spec.settings.finish == sgd::Finish::kExactWithLambda) {
      print_prose(stdout,
                  "this lambda is only a start: every model, also the last, chooses its own");
    }
  }
  if (best == nullptr) {
    return data_failure(
        kFailed, job.learn.train + ": no lambda gave a finite loss; scale down the feature values");
  }
  job.spec.settings.lambda = best->lambda;
  job.search = search_results_to_json(results, best, plan.folds);
  return {};
}

// ── Training ──

/// Appends the evaluation of the current weights to the history.
void record_evaluation(TrainingOutcome& trained, double train_loss) {
  sgd::HistoryPoint point{.t_seconds = trained.progress.train_s,
                          .updates = trained.progress.updates,
                          .train_loss = train_loss,
                          .test_loss = trained.test_loss(),
                          .test_accuracy = trained.test_accuracy()};
  if (trained.test && trained.test->regression) {
    point.test_rmse = trained.test->regression->rmse;
    point.test_r2 = trained.test->regression->r2;
  }
  trained.history.push_back(point);
}

/// Trains until a limit is reached.
DataResult<TrainingOutcome> train_and_evaluate(const TrainJob& job, LocalTrainer& trainer) {
  const std::uint64_t rows = job.spec.trained_rows();
  const std::uint64_t patience = job.data.test ? job.spec.settings.early_stopping : 0;
  TrainingOutcome trained;
  const std::vector<sgd::HistoryPoint>& history = trained.history;
  do {
    const LocalProgress before = trained.progress;
    trained.progress = trainer.train_to_next_evaluation();
    trained.weights = sgd::compute_weights(trainer.snapshot(), trainer.rule());
    if (job.data.test) {
      trained.test = sgd::evaluate(trained.weights, *job.data.test, job.spec.settings.loss,
                                   job.learn.threads, trainer.rule().class_weight);
    }
    trained.losses.add(trained.progress.train_loss, trained.test_loss());
    record_evaluation(trained, trained.progress.train_loss);
    print_evaluation(job, trained, before);
    if (trained.progress.has_overflowed) {
      return data_failure(
          kFailed,
          fmt::format("{}: values are too large (rows have norms up to {:.3g}, "
                      "after {} updates); scale the columns to a similar size",
                      job.learn.train, job.data.train->scale.max_norm, trained.progress.updates));
    }
    if (patience == 0) continue;
    const auto improvement = sgd::compute_early_stopping_state(history, rows);
    if (improvement.epochs_since_best >= patience) break;
  } while (!trained.progress.is_done);
  if (trained.progress.updates == 0 && Interruption::is_requested()) {
    return data_failure(kInterrupted, "interrupted: nothing was saved");
  }
  return trained;
}

/// Replaces the weights of SGD by the result of the exact finish.
void finish(const TrainJob& job, TrainingOutcome& trained) {
  const auto start = std::chrono::steady_clock::now();
  trained.solution = sgd::finish_exactly(
      job.spec, job.data.train->rows, calibration_rows(job.spec), trained.weights,
      {job.learn.threads, job.learn.instructions, Interruption::is_requested});
  trained.progress.train_s +=
      std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
  trained.weights = trained.solution->weights;
  trained.losses = {};  // They describe SGD, whose model is gone.
  if (job.data.test) {
    trained.test = sgd::evaluate(trained.weights, *job.data.test, job.spec.settings.loss,
                                 job.learn.threads, job.spec.class_weights());
  }
  record_evaluation(trained, /*train_loss=*/sgd::kUnknown);
}

/// Evaluates the final weights on the training rows, and checks them for divergence.
void evaluate_final_model(const TrainJob& job, const sgd::UpdateRule& rule,
                          TrainingOutcome& trained) {
  const std::uint64_t rows = job.spec.trained_rows();
  const auto evaluate = [&](std::uint64_t count) {
    return sgd::evaluate(trained.weights, job.data.train->rows, {0, count}, rule.loss,
                         job.learn.threads, rule.class_weight);
  };
  const auto check_divergence = [&] {
    trained.objective = sgd::objective(trained.weights, rule, trained.train_evaluation.mean_loss);
    const FinalModel model{.weights = trained.weights,
                           .updates = trained.progress.updates,
                           .loss = {trained.train_evaluation.mean_loss, rows}};
    trained.has_diverged = has_diverged(model, job.spec, rule, &job.data, job.learn.threads);
  };
  const bool is_reported =
      job.progress_format != ProgressFormat::kNone || (job.report && job.options.has_train_metrics);
  if (!is_reported && trained.solution && trained.solution->has_converged) return;
  // If the metrics are not reported, a sample suffices, unless it suggests divergence.
  constexpr std::uint64_t kSampleRows = 10'000;
  if (!is_reported && rows > kSampleRows) {
    trained.train_evaluation.mean_loss =
        std::max(evaluate(kSampleRows).mean_loss, trained.progress.train_loss);
    check_divergence();
    if (!trained.has_diverged) return;
  }
  trained.train_evaluation = evaluate(rows);
  check_divergence();
}

DataResult<TrainingOutcome> train(TrainJob& job) {
  const LearnOptions& learn = job.learn;
  const sgd::TrainingRows& rows = job.data.train->rows;
  std::optional<sgd::SumsSnapshot> start;
  if (job.data.initial) {
    job.spec.prior_preconditioner = job.data.initial->preconditioner;
    start = sgd::make_initial_sums(*job.data.initial, job.spec.rule());
    if (!start)
      return data_failure(kBadData, "--init: its weights are too large to continue training");
  }
  job.limits.is_interrupted = Interruption::begin_training();
  LocalTrainer trainer(rows, calibration_rows(job.spec), job.spec.rule(), job.limits,
                       job.spec.settings.seed, sgd::get_kernels(learn.instructions),
                       choose_worker_count(rows, learn.threads), learn.pin,
                       start ? &*start : nullptr);
  auto trained = train_and_evaluate(job, trainer);
  if (!trained) return trained;
  sgd::UpdateRule rule = trainer.rule();
  if (job.spec.settings.finish != sgd::Finish::kNone && !Interruption::is_requested()) {
    finish(job, *trained);
    rule.lambda *= trained->solution->lambda_ratio;
  } else if (job.progress_format != ProgressFormat::kNone || job.report) {
    trained->excess = sgd::estimate_excess(job.spec, rows, trained->weights);
  }
  evaluate_final_model(job, rule, *trained);
  return trained;
}

// ── After training ──

TrainResult make_result(const TrainJob& job, const TrainingOutcome& trained) {
  const sgd::TrainingSet& train = *job.data.train;
  const sgd::Weights& weights = trained.weights;
  const sgd::Sigmoids sigmoids = calibrate(job.data, job.spec, weights, job.learn.threads);
  TrainResult result;
  if (trained.test && trained.test->regression) {
    result.metrics = {.rows = trained.test->rows, .regression = *trained.test->regression};
  } else if (trained.test) {
    result.metrics = sgd::compute_metrics(
        weights, *job.data.test,
        sgd::resolve_sigmoids(job.spec.settings.loss, sigmoids, weights.output_count()),
        job.learn.threads);
  }
  result.model =
      sgd::to_linear_model(weights, job.spec, sigmoids, &train.feature_index, job.learn.threads);
  result.model.settings->lambda =
      job.spec.final_lambda(trained.solution ? &*trained.solution : nullptr);
  if (job.initial && result.model.recipe.empty())
    result.model.class_names = job.initial->model.class_names;
  result.feature_info = sgd::make_feature_info(result.model, job.spec);
  return result;
}

bool is_html_path(const std::filesystem::path& path) {
  const std::string extension = sgd::to_lower(path.extension().string());
  return extension == ".html" || extension == ".htm";
}

/// Writes the output files and returns the exit code. One failure does not stop the others.
int save(TrainJob& job, const TrainingOutcome& trained, const TrainResult& result) {
  const auto& [model, weights, report] = std::tie(job.model, job.weights, job.report);
  int code = kDone;
  const auto check = [&](const std::expected<void, std::string>& written) {
    if (!written) code = report_error("train", written.error(), kFailed);
  };
  if (model) check(write_model(*model, result.model, job.learn.threads));
  const bool is_continued = model && job.initial && code == kDone;
  if (weights) check(weights->commit(sgd::to_weights_csv(result.model, result.feature_info)));
  if (report) {
    check(report->commit(is_html_path(job.options.report)
                             ? make_html_report(job, trained, result)
                             : http::format_json_value(make_report(job, trained, result)) + "\n"));
  }
  if (trained.has_diverged) code = report_error("train", sgd::kDivergedWarning, kFailed);
  if (code != kDone && is_continued) {  // Retrying from the new model would count rows twice.
    return report_error("train", job.options.model.string() + " has the new model", code);
  }
  if (code != kDone) return code;
  if (Interruption::is_requested()) {
    const std::string saved = model ? job.options.model.string() + " has the model so far"
                                    : "the model was not saved, see --model";
    return report_error("train", "interrupted: " + saved, kInterrupted);
  }
  if (job.progress_format == ProgressFormat::kText && !model && !weights && !report) {
    print_prose(stdout, "the model was not saved; --model FILE saves it");
  }
  return kDone;
}

}  // namespace

int run_train(const Options& options) {
  // Keep freed memory for reuse: faulting in new pages costs more than the work done on them. A
  // node is long-lived, so it returns memory to the system instead.
  constexpr int kNever = std::numeric_limits<int>::max();
  mallopt(M_MMAP_THRESHOLD, kNever);
  mallopt(M_TRIM_THRESHOLD, kNever);
  Interruption::install_handler();
  if (options.learn.exits_with_parent) exit_with_parent();
  const auto fail = [](const DataFailure& failure) {
    return report_error("train", failure.message, failure.exit_code);
  };
  TrainJob job{options};
  for (const auto stage : {open_outputs, load_data, prepare_run, search_lambda}) {
    if (const StageResult done = stage(job); !done) return fail(done.error());
  }
  print_start(job);
  const auto trained = train(job);
  if (!trained) return fail(trained.error());
  const TrainResult result = make_result(job, *trained);
  print_result(job, *trained, result);
  return save(job, *trained, result);
}

}  // namespace hogwild::daemon
