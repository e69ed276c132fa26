#include <fmt/format.h>
#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <csignal>
#include <expected>
#include <functional>
#include <limits>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "daemon/commands/commands.hpp"
#include "daemon/commands/upload.hpp"
#include "daemon/load/rows/row_loader.hpp"
#include "daemon/load/warm_start.hpp"
#include "daemon/log/console.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/log/logging.hpp"
#include "daemon/log/progress_display.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/interrupt_tracker.hpp"
#include "daemon/os/memory_limits.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/os/process.hpp"
#include "daemon/report/cross_validation.hpp"
#include "daemon/report/result_events.hpp"
#include "daemon/report/result_writer.hpp"
#include "daemon/report/run_files.hpp"
#include "http/api/text_views.hpp"
#include "http/util/json.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/job/advice/advice.hpp"
#include "sgd/job/local/train.hpp"
#include "sgd/job/refinement.hpp"
#include "sgd/job/stages/export_model.hpp"
#include "sgd/job/stages/plan.hpp"
#include "sgd/job/update/update_check.hpp"

namespace hogwild::daemon {
namespace {

using StageResult = DataResult<void>;

/// How long `train` waits for room on a full disk. Unlike a node, it cannot serve its model
/// meanwhile.
constexpr std::chrono::seconds kMaxFullDiskWait{10};

/// Ends training early, with the model so far, after a signal or a failure. Before training there
/// is nothing to save, so the process exits immediately, as it does after a second Ctrl-C.
/// Thread safety: any thread may call any function.
class Interruption {
 public:
  static void install_handlers() { set_handlers(on_signal); }
  /// Restores the default handlers, so that a signal terminates the process immediately.
  static void remove_handlers() { set_handlers(SIG_DFL); }
  /// Reports `error`, and turns it into an interruption.
  static void fail(const std::exception& error) {
    request(report_error("train", describe_exception(error), kFailed));
  }
  /// Marks the start of training.
  static void begin_training() { is_training_ = true; }
  [[nodiscard]] static bool is_requested() { return is_requested_; }
  /// Returns the exit code of the first interruption, or kDone if there was none.
  [[nodiscard]] static int cause() { return cause_; }

 private:
  /// Sets the handler of the termination signals, except for those that are being ignored.
  static void set_handlers(void (*handler)(int)) {
    for (const int signal : {SIGINT, SIGTERM, SIGHUP}) {
      const auto previous_handler = std::signal(signal, handler);
      if (previous_handler == SIG_IGN) static_cast<void>(std::signal(signal, SIG_IGN));
    }
  }

  /// Requests the interruption. Only the first request sets the exit code.
  static void request(int exit_code) {
    int none = kDone;
    cause_.compare_exchange_strong(none, exit_code);
    is_requested_ = true;
  }

  static void on_signal(int signal) {
    const auto interrupt = signal == SIGINT ? std::optional(interrupts_.record()) : std::nullopt;
    if (!is_training_ || interrupt == InterruptKind::kSecond) {
      write_notice("\nInterrupted: nothing was saved\n");
      ::_exit(128 + signal);
    }

    request(128 + signal);
    if (interrupt == InterruptKind::kFirst) {
      write_notice("\nStopping early and keeping the current model; press Ctrl-C again to abort\n");
    }
  }

  /// Prints `text` in a way that is safe in a signal handler.
  static void write_notice(std::string_view text) {
    if (use_json_errors) return;
    static_cast<void>(!::write(STDERR_FILENO, text.data(), text.size()));
  }

  static inline InterruptTracker interrupts_;
  static inline std::atomic<bool> is_training_ = false;
  static inline std::atomic<bool> is_requested_ = false;
  static inline std::atomic<int> cause_ = kDone;
};

/// The format in which `hogwild train` prints its progress on standard output.
enum class ProgressFormat : std::uint8_t { kNone, kText, kJson };

/// Returns the value of --log-format, or kNone if an output file is standard output.
ProgressFormat select_progress_format(const TrainOptions& options) {
  if (options.model == "-" || options.weights == "-" || options.report == "-") {
    return ProgressFormat::kNone;
  }
  return options.log.format == LogFormat::kJson ? ProgressFormat::kJson : ProgressFormat::kText;
}

/// The inputs of `hogwild train`: its options and data, set up before training.
struct TrainJob {
  explicit TrainJob(const TrainOptions& given) : options(given) {}

  /// Returns true if the job prints text for the log level `level`.
  [[nodiscard]] bool prints_text(int level) const {
    return progress_format == ProgressFormat::kText && options.log.level >= level;
  }

  /// Returns the wall time since the job began to read its data.
  [[nodiscard]] double elapsed_s() const {
    return sgd::seconds_between(started_at, std::chrono::steady_clock::now());
  }

  const TrainOptions& options;
  ProgressFormat progress_format = select_progress_format(options);
  LearnOptions learn = options.learn;  ///< Adapted to the --init model and to the memory.
  std::optional<sgd::Fold> fold{};     ///< Set if the job is one part of --cv.
  double max_row_norm = 0;             ///< In the units of the input.
  std::unique_ptr<Logging> log{};      ///< Null without --log-file, and for a fold.
  ProgressDisplay* display = nullptr;  ///< Set before the data are loaded.
  TrainingData data{};
  sgd::RunSpec spec;  ///< The settings and the constants of the run.
  std::optional<CrossValidationReport> cross_validation{};
  std::vector<sgd::PredictedValue> fold_predictions{};  ///< A sample, if --cv tests a regression.
  unsigned workers = 0;                                 ///< The number of threads that run SGD.
  double reading_s = 0;  ///< The wall time for loading the data and planning the job.
  double folds_s = 0;    ///< The wall time for --cv.
  std::chrono::steady_clock::time_point started_at{};
};

// ── Output ──

/// Returns the sink that writes the events of `job` to --log-file, and as JSON to `stream` unless
/// that is null.
EventSink make_event_sink(const TrainJob& job, std::FILE* stream) {
  return [&job, stream](LogPriority priority, std::string_view event,
                        std::span<const LogField> fields) {
    if (job.log) job.log->event(priority, event, fields);
    if (stream != nullptr && static_cast<int>(priority.verbosity) <= job.options.log.level) {
      print_json_event(stream, priority, event, {fields.begin(), fields.end()});
    }
  };
}

/// Returns the sink for the progress of `job`, which is printed if its format is JSON.
EventSink make_event_sink(const TrainJob& job) {
  return make_event_sink(job, job.progress_format == ProgressFormat::kJson ? stdout : nullptr);
}

/// Returns where `job` shows its progress.
DisplayOptions choose_train_display(const TrainJob& job) {
  const bool prints_progress =
      job.options.log.format == LogFormat::kText && job.options.log.level > 0;
  std::FILE* const stream = job.prints_text(1) ? stdout : stderr;
  return {.has_live_line = prints_progress,
          .prints_lines = prints_progress,
          .notes = prints_progress ? stream : nullptr,
          .log = make_event_sink(job)};
}

/// Returns the loss and the regularization that the run starts with, for the user.
std::string describe_objective(const TrainJob& job) {
  const sgd::RunSettings& settings = job.spec.settings;
  std::string text =
      fmt::format("the loss is {}, and the penalty lambda is ", sgd::to_string(settings.loss));
  text += settings.refinement == sgd::Refinement::kExactWithLambda
              ? "chosen from the data"
              : fmt::format("{:.6g}{}", settings.lambda,
                            settings.is_lambda_automatic ? " (automatic)" : "");
  if (settings.l1 > 0) text += fmt::format("; the L1 penalty is {}", settings.l1);
  if (!settings.class_weight.empty()) {
    text += "; the class weights are " + settings.class_weight.to_string();
  }
  return text;
}

/// Returns the warnings about the training and test data.
boost::json::array list_data_warnings(const TrainingData& data, const DataNames& names) {
  boost::json::array warnings;
  for (const std::string& warning : data.notes.list_warnings()) warnings.emplace_back(warning);
  if (names.leak_warning) warnings.emplace_back(*names.leak_warning);
  return warnings;
}

/// Returns the part of the report that only `hogwild train` has: NodeReport::train.
boost::json::object describe_command(const TrainJob& job, const sgd::TrainedModel& trained,
                                     const DataNames& names) {
  const LearnOptions& learn = job.learn;
  return {{"data", learn.train},
          {"test", learn.test},
          {"init", learn.init.string()},
          {"threads", job.workers},
          {"instructions", sgd::to_string(learn.instructions)},
          {"nonzeros", trained.progress.nonzeros},
          {"unknown_test_labels", job.data.count_unknown_test_labels()},
          {"data_warnings", list_data_warnings(job.data, names)},
          {"cross_validation", http::to_json(job.cross_validation)}};
}

/// Returns the line that gives the size of the training data, the seed and the number of threads.
std::string describe_job_size(const TrainJob& job) {
  const sgd::LabelEncoding& labels = job.spec.constants.labels;
  std::string classes;
  if (labels.output_count() != 1) {
    classes =
        fmt::format(", {} {}", labels.labels.size(), labels.is_multilabel ? "labels" : "classes");
  }

  const sgd::TrainingRows& rows = *job.data.train;
  return fmt::format("training on {} rows with {} features{} and {} nonzeros (seed {}, {})",
                     rows.row_count(), rows.feature_count(), classes, rows.nonzero_count(),
                     job.spec.settings.seed, sgd::format_count(job.workers, "thread"));
}

/// Returns the name of the positive class. REQUIRES: the job has two classes.
std::string name_positive_class_of_job(const TrainJob& job) {
  const sgd::RunConstants& constants = job.spec.constants;
  return sgd::format_label(constants.labels.labels[constants.positive],
                           sgd::list_class_names(job.spec.recipe));
}

/// Tells the user what is about to be trained.
void print_start(const TrainJob& job) {
  if (!job.prints_text(1)) return;
  const auto paused = job.display->pause();
  print_prose(stdout, describe_job_size(job));
  print_prose(stdout, describe_objective(job));

  if (const auto threshold = job.spec.settings.threshold) {
    const std::string predicted = job.spec.constants.labels.is_multilabel
                                      ? "each label"
                                      : fmt::format("\"{}\"", name_positive_class_of_job(job));
    print_prose(stdout, fmt::format("the model predicts {} if its probability exceeds {}",
                                    predicted, *threshold));
  }
  if (job.data.count_unknown_test_labels() > 0) {
    print_prose(
        stdout,
        fmt::format("{} test labels do not occur in the training data and are counted as errors",
                    job.data.count_unknown_test_labels()));
  }
  if (const auto& initial = job.spec.initial) {
    print_prose(stdout, fmt::format("training starts from {}, which has {} nonzero weights and "
                                    "is weighted as {:.0f} training rows",
                                    job.learn.init.string(), initial->model.nonzero_weights(),
                                    initial->weigh(job.spec.constants.total_weight())));
  }
  std::fflush(stdout);
}

/// Prints the progress of a job, and passes interruptions on to it.
class ProgressPrinter final : public sgd::TrainingObserver {
 public:
  explicit ProgressPrinter(const TrainJob& job) : job_(job) {}

  // Only Ctrl-C allows one more pass for the metrics. After SIGTERM there may be no time for that
  // pass, and after a failure the pass may fail too.
  [[nodiscard]] sgd::Interrupt check_interrupt() const override {
    if (!Interruption::is_requested()) return sgd::Interrupt::kNone;
    return Interruption::cause() == kInterrupted ? sgd::Interrupt::kAfterMetrics
                                                 : sgd::Interrupt::kAtOnce;
  }

  // A terminal shows the evaluations in its status line. A pipe, and log level 2, get a table.
  void on_evaluation(std::span<const sgd::HistoryPoint> history) override {
    log_last_evaluation(job_.spec, history, make_event_sink(job_));
    if (!job_.prints_text(1)) return;

    const http::HistoryRow row = make_history_row(job_.spec, history.back());
    if (job_.prints_text(2) || !terminal_width(STDOUT_FILENO)) {
      const auto paused = job_.display->pause();
      print_to(stdout, "{}", table_.format({&row, 1}));
      std::fflush(stdout);
    } else if (row.exact_passes == 0) {
      job_.display->set_detail(fmt::format("epoch {:.0f}, {}", *row.epoch, format_quality(row)));
    }
  }

  void on_failure(const std::exception& error) override {
    const auto paused = job_.display->pause();
    Interruption::fail(error);
  }

 private:
  const TrainJob& job_;
  EvaluationTable table_{sgd::is_regression(job_.spec.settings.loss)};
};

/// Logs the result, and prints as much of it as the log level asks for.
void print_result(const TrainJob& job, const NodeReport& report, const ResultPaths& paths) {
  if (use_json_errors) {
    for (const boost::json::value& warning : report.train.at("data_warnings").as_array()) {
      report_data_warning(warning.get_string());
    }
    if (report.result.advice && !report.result.diverged) {
      print_json_event(stderr, LogLevel::kMinimal, "advice", {{"hint", *report.result.advice}});
    }
  }

  log_result(report, /*directory=*/{}, make_event_sink(job));
  if (job.prints_text(2)) print_prose(stdout, format_details(report));
  if (job.prints_text(1)) print_to(stdout, "\n");
  if (job.prints_text(0)) print_summary(stdout, summarize_result(report, paths));
}

// ── Before training ──

/// Loads and encodes the rows, and fills in the data and the spec of `job`.
StageResult load_data(TrainJob& job) {
  auto inputs = load_job_inputs(job.learn);
  if (!inputs) return std::unexpected(inputs.error());

  RowLoader loader(job.learn, std::move(*inputs),
                   {.progress = job.display->progress(),
                    .fold = job.fold,
                    .needs_fingerprint = false,
                    .files = {.has_weights_csv = !job.options.weights.empty()}});
  auto spec = loader.open();
  if (!spec) return std::unexpected(spec.error());

  job.spec = std::move(spec->value());
  job.data = loader.take_data();
  job.learn.threads = job.data.limit_threads(job.learn.threads);
  job.max_row_norm = job.data.description.summary->columns.max_norm;
  job.data.description = {};  // Free this memory for training.
  return {};
}

/// Loads the data, validates it against the options, and plans the job.
StageResult prepare_run(TrainJob& job) {
  if (const StageResult loaded = load_data(job); !loaded) return loaded;

  const auto paused = job.display->pause();
  TrainingData& data = job.data;
  if (!data.notes.feature_warning.text.empty() && !use_json_errors && !job.fold) {
    print_prose(stderr, fmt::format("hogwild train: {}: {}", job.learn.train,
                                    data.notes.feature_warning.text));
  }
  for (const SensitiveText& note : job.prints_text(1) ? data.notes.lines : data.notes.warnings) {
    if (job.prints_text(0)) print_prose(stdout, note.text);
  }
  std::fflush(stdout);

  auto planned = sgd::plan_job(std::move(job.spec));
  if (!planned) return data_failure(kBadData, planned.error());
  job.spec = std::move(*planned);

  const sgd::ThreadBudget threads{.count = job.learn.threads,
                                  .is_requested = job.options.sources.contains("threads")};
  job.workers = sgd::choose_worker_count(*data.train, job.spec, /*nodes=*/1, threads);
  return {};
}

// ── Training ──

/// Trains the model of a prepared `job`. Fails on a numeric overflow, or if an interruption has
/// left no model.
DataResult<sgd::TrainedModel> train_job(const TrainJob& job) {
  const LearnOptions& learn = job.learn;
  // From here on, Ctrl-C saves the model so far, unless that is only the model of a --cv fold.
  if (!job.fold) Interruption::begin_training();

  const sgd::TrainingResources resources{.threads = learn.threads,
                                         .workers = job.workers,
                                         .instructions = learn.instructions,
                                         .set_up_worker = make_pinner(learn.pin, job.workers),
                                         .memory_bytes = available_memory_bytes(),
                                         .read_clock = std::chrono::steady_clock::now,
                                         .progress = job.display->progress()};
  if (resources.memory_bytes < sgd::estimate_refinement_bytes(job.spec) && !job.fold) {
    const auto paused = job.display->pause();
    report_data_warning(sgd::describe_memory_shortage(job.spec));
  }

  ProgressPrinter printer(job);
  auto trained = sgd::train(job.spec, to_job_rows(job.data), resources, printer);
  if (trained) return std::move(*trained);

  if (!trained.error().has_overflowed) {
    return data_failure(Interruption::cause(), "interrupted: nothing was saved");
  }
  return data_failure(kFailed,
                      fmt::format("{}: values are too large (rows have norms up to {:.3g}, "
                                  "after {} updates); scale the columns to a similar size",
                                  learn.train, job.max_row_norm, trained.error().updates));
}

/// Runs the whole `job` again with `fold` as its test rows, and returns the final metrics.
DataResult<sgd::EvaluationReport> evaluate_fold(const TrainJob& job, sgd::Fold fold) {
  TrainJob fold_job(job.options);
  fold_job.progress_format = ProgressFormat::kNone;
  fold_job.fold = fold;
  fold_job.display = job.display;

  // Keep the loss and the positive class of the whole job. From fewer rows, the fold might infer
  // other ones.
  fold_job.learn.job.loss = job.spec.settings.loss;
  if (job.spec.constants.labels.is_binary()) {
    fold_job.learn.job.positive = name_positive_class_of_job(job);
  }

  if (const StageResult done = prepare_run(fold_job); !done) return std::unexpected(done.error());
  auto trained = train_job(fold_job);
  if (!trained) return std::unexpected(trained.error());
  if (Interruption::is_requested()) return data_failure(Interruption::cause(), "training failed");
  if (trained->evaluation.has_diverged) {
    return data_failure(kFailed, std::string(sgd::kDivergedWarning));
  }

  // Each fold may have subtracted another offset from its targets.
  trained->evaluation.metrics.regression.mean_target += fold_job.spec.constants.labels.offset;
  trained->evaluation.solution.reset();  // Frees the weights.
  return std::move(trained->evaluation);
}

/// Returns the distinct groups of all rows in `data`, or a sample of very many, in ascending order.
std::vector<std::uint32_t> list_groups(const TrainingData& data) {
  const auto list = [&](const auto& rows) {
    return rows ? rows->labels().list_groups() : std::vector<std::uint32_t>();
  };
  std::vector<std::uint32_t> groups;
  std::ranges::set_union(list(data.train), list(data.test), std::back_inserter(groups));
  return groups;
}

/// With --cv, trains and evaluates one model per fold, and keeps their summary in `job` for
/// the report.
StageResult cross_validate(TrainJob& job) {
  const unsigned fold_count = job.options.folds;
  if (fold_count == 0) return {};

  // If the rows belong to groups, such as the rows of one customer, each group stays in one fold.
  const std::vector<std::uint32_t> groups = list_groups(job.data);
  const std::uint64_t rows_or_groups = groups.empty() ? job.spec.constants.rows : groups.size();
  if (rows_or_groups < fold_count) {
    return data_failure(
        kBadData,
        fmt::format("{0}: {1} {2} are too few for --cv {3}; expected at least as many {2} as folds",
                    job.learn.train, rows_or_groups, groups.empty() ? "rows" : "groups",
                    fold_count));
  }

  std::vector<sgd::EvaluationReport> results;
  for (unsigned index = 0; index < fold_count; ++index) {
    const std::string name = fmt::format("fold {} of {}", index + 1, fold_count);
    job.display->set_prefix(name + ": ");
    auto result = evaluate_fold(job, sgd::Fold::create(index, fold_count, groups));
    job.display->set_prefix("");
    if (!result) {
      return data_failure(result.error().exit_code, name + ": " + result.error().message.text);
    }
    results.push_back(std::move(*result));
    ::malloc_trim(0);  // The next training must find this fold's memory available.
  }

  sgd::Metrics pooled = pool_folds(results);
  job.cross_validation = summarize_folds(results, pooled, job.spec.constants.labels.labels,
                                         sgd::list_class_names(job.spec.recipe));
  job.fold_predictions = std::move(pooled.predictions);
  return {};
}

// ── After training ──

/// Returns the policy that waits for up to kMaxFullDiskWait, or until an interruption.
ResultWriter::FullDiskPolicy wait_briefly_for_room(const TrainJob& job) {
  using Clock = std::chrono::steady_clock;
  const auto deadline = std::make_shared<Clock::time_point>(Clock::time_point::max());
  const auto begin_wait = [deadline, &job](const std::string& reason) {
    job.display->finish();
    *deadline = Clock::now() + kMaxFullDiskWait;
    report_error("train", fmt::format("{}; retrying for {} s", reason, kMaxFullDiskWait.count()),
                 kFailed);
  };
  return {.on_first_wait = begin_wait, .should_wait = [deadline] {
            return !Interruption::is_requested() && Clock::now() < *deadline;
          }};
}

/// Returns the content of report.json and report.html. REQUIRES: the model has just been written.
NodeReport make_train_report(const TrainJob& job, const sgd::TrainedModel& trained,
                             const sgd::Outcome& outcome, const SavedResult& saved) {
  NodeReport report = make_job_report(job.spec, trained.progress.updates, trained.evaluation,
                                      trained.history, trained.stop_reason);
  saved.add_to(report, job.learn);
  report.node.state = trained.stop_reason == sgd::StopReason::kInterrupted ? "left" : "finished";
  report.history = make_history_rows(job.spec, trained.history);
  report.train = describe_command(job, trained, saved.names);
  report.result.outcome = outcome.name();
  report.result.outcome_reason = outcome.reason();
  report.data->warnings = job.data.notes.list_warnings();

  const double training_s = report.result.elapsed_seconds.value_or(0);
  report.result.reading_seconds = job.reading_s;
  if (job.cross_validation) report.result.folds_seconds = job.folds_s;
  report.result.finishing_seconds = job.elapsed_s() - job.reading_s - job.folds_s - training_s;

  if (!report.result.metrics) {
    for (const auto& [actual, predicted] : job.fold_predictions) {
      report.data->predictions.push_back({actual, predicted});
    }
  }
  if (job.cross_validation && job.cross_validation->warning) {
    auto& advice = report.result.advice;
    const std::string warning = "on the folds, " + *job.cross_validation->warning;
    advice = advice ? *advice + "; " + warning : warning;
  }
  return report;
}

/// Uploads the saved files if --upload is given. As on a node, a failed upload does not fail the
/// job. Returns false if the reports cannot be written again, with the links.
bool upload_if_requested(const TrainJob& job, NodeReport& report) {
  const TrainOptions& options = job.options;
  if (!options.upload || Interruption::is_requested()) return true;
  std::fflush(stdout);
  Interruption::remove_handlers();  // All files are saved, so a signal may now end the process.

  const auto outcome = upload_results(options, report, [&](const UploadPlan& plan) {
    log_upload_start(options, plan, make_event_sink(job));
    if (job.prints_text(0)) print_upload_start(options, plan);
  });

  log_links(outcome, make_event_sink(job));
  if (job.prints_text(0)) print_links(outcome);
  if (!outcome.first_error.empty()) {
    log_upload_failure(options, outcome, make_event_sink(job, use_json_errors ? stderr : nullptr));
    if (!use_json_errors) {
      print_upload_errors("train", outcome);
      print_to(stderr, "To retry, run: {}\n", format_upload_command(options));
    }
  }

  return rewrite_reports("train", options, report) == kDone;
}

/// Returns the error message for a `job` whose update was refused.
std::string describe_refusal(const TrainJob& job) {
  std::string message = sgd::describe_refused_update(job.spec);
  for (const SensitiveText& value : job.data.notes.suspicious_values) message += "; " + value.text;
  return message;
}

/// Prints an error for each file that was not written as requested.
void report_unsaved_files(const SavedResult& result) {
  for (const std::string& error : result.errors) report_error("train", error, kFailed);
  for (const std::string& path : result.kept_files) {
    report_error("train", path + " was not written, because the model is incomplete", kFailed);
  }
  if (result.is_rescued) {
    report_error("train", result.paths.model + " contains the model instead", kFailed);
  }
}

/// Prints why the job was not done as specified, if applicable. `model_path` may be empty.
void report_train_shortfall(const TrainJob& job, const sgd::Outcome& outcome,
                            const std::string& model_path, int exit_code) {
  if (outcome.shortfall == sgd::Shortfall::kUpdateRefused) {
    report_error("train", describe_refusal(job), exit_code);
  } else if (outcome.is_incomplete()) {
    const std::string saved = model_path.empty()
                                  ? "the model was not saved; use --model FILE to save it"
                                  : model_path + " contains the model trained so far";
    report_error("train", http::format_outcome(outcome.name(), outcome.reason()) + "; " + saved,
                 exit_code);
  }
}

/// Writes the output files, prints the result, and returns the exit code.
int save(const TrainJob& job, const sgd::TrainedModel& trained, ResultWriter& writer) {
  const sgd::EvaluationReport& evaluation = trained.evaluation;
  const sgd::Outcome outcome = sgd::derive_outcome(job.spec, evaluation, {trained.stop_reason});

  // Move the files of any earlier run out of the way, and then write the new files.
  if (!job.options.out.empty()) {
    if (const auto moved = archive_earlier_files(job.options.out); !moved) {
      const auto paused = job.display->pause();
      report_error("train", moved.error(), kDone);  // Not fatal: the model must still be saved.
    }
  }
  job.display->progress()->begin(sgd::JobStage::kWriting);
  if (job.progress_format == ProgressFormat::kNone) {
    job.display->finish();  // A file goes to stdout.
  }
  writer.write_model(sgd::to_linear_model(trained.state, job.spec, trained.rule,
                                          &job.data.encoding->index, job.learn.threads),
                     job.spec, evaluation, outcome);
  const SavedResult& result = writer.result();
  NodeReport report = make_train_report(job, trained, outcome, result);
  writer.write_statistics(report.history);
  writer.write_reports(report);
  job.display->finish();
  report_unsaved_files(result);

  // Print the summary. If the new rows contradict the --init model (kUpdateRefused), leave out the
  // advice, because report_train_shortfall() explains that in an error below.
  NodeReport printed = report;
  if (outcome.shortfall == sgd::Shortfall::kUpdateRefused) printed.result.advice.reset();
  bool is_written = result.errors.empty();
  print_result(job, printed,
               {.model = result.paths.model, .report = is_written ? result.paths.report : ""});

  // An upload writes the reports again, with its links, which may fail too.
  if (is_written) is_written = upload_if_requested(job, report);

  // Choose the exit code, and explain it.
  const int interruption_code = outcome.is_incomplete() ? Interruption::cause() : kDone;
  const int code = choose_exit_code(outcome, is_written ? interruption_code : kFailed);
  const bool has_printed_summary = job.prints_text(/*level=*/0);
  if (report.result.diverged && !has_printed_summary) {
    report_error("train", sgd::kDivergedWarning, code);
  }
  // A rescued model could only be written to a temporary directory, which was reported above.
  if (!result.is_rescued) report_train_shortfall(job, outcome, result.paths.model, code);
  return code;
}

}  // namespace

int run_train(const TrainOptions& options) {
  // Never return freed memory to the system: faulting in new pages costs more than the work done on
  // them, and this process is short-lived.
  constexpr int kNever = std::numeric_limits<int>::max();
  mallopt(M_MMAP_THRESHOLD, kNever);
  mallopt(M_TRIM_THRESHOLD, kNever);

  Interruption::install_handlers();
  TrainJob job(options);
  const auto fail = [&job](const DataFailure& failure) {
    if (job.display != nullptr) job.display->finish();
    return report_error("train", failure.message, failure.exit_code);
  };

  // Open the outputs first, so that a wrong path is reported before a long training.
  const auto lock =
      options.out.empty() ? std::nullopt : std::optional(DirectoryLock::acquire(options.out));
  if (lock && !*lock) return fail({kFailed, "--out " + lock->error().message});
  if (const auto valid = validate_output_names(options, options.learn, options.log); !valid) {
    return fail({kUsage, valid.error()});
  }
  ResultWriter writer(options, wait_briefly_for_room(job), options.learn.threads, "train");
  if (const auto opened = writer.open(); !opened) return fail({kFailed, opened.error()});

  if (!options.log.file.empty()) {
    auto log = Logging::open(options.log);
    if (!log) return fail({kUsage, log.error()});
    job.log = std::move(*log);
  }

  ProgressDisplay display(choose_train_display(job));
  job.display = &display;

  job.started_at = std::chrono::steady_clock::now();  // Opening a pipe may have taken any time.
  if (const StageResult done = prepare_run(job); !done) return fail(done.error());
  job.reading_s = job.elapsed_s();

  if (const StageResult done = cross_validate(job); !done) return fail(done.error());
  if (job.cross_validation) job.folds_s = job.elapsed_s() - job.reading_s;

  print_start(job);
  const auto trained = train_job(job);
  if (!trained) return fail(trained.error());
  return save(job, *trained, writer);
}

}  // namespace hogwild::daemon
