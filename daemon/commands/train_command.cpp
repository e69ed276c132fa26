#include <fmt/format.h>
#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <boost/json.hpp>
#include <cmath>
#include <csignal>
#include <cstdio>
#include <expected>
#include <limits>
#include <memory>
#include <random>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "daemon/commands/commands.hpp"
#include "daemon/host/console.hpp"
#include "daemon/host/exit_code.hpp"
#include "daemon/host/load_display.hpp"
#include "daemon/host/memory_allowance.hpp"
#include "daemon/host/messages.hpp"
#include "daemon/host/output_file.hpp"
#include "daemon/host/process.hpp"
#include "daemon/host/version.hpp"
#include "daemon/report/measures_report.hpp"
#include "daemon/report/run_files.hpp"
#include "daemon/training/initial_model.hpp"
#include "daemon/training/local_trainer.hpp"
#include "daemon/training/run_model.hpp"
#include "daemon/training/search.hpp"
#include "http/json.hpp"
#include "sgd/data/recipe.hpp"
#include "sgd/learn/sums_layout.hpp"
#include "sgd/model/binary_model.hpp"
#include "sgd/model/main_effects.hpp"
#include "sgd/replica/history.hpp"

namespace hogwild::daemon {
namespace {

using Step = std::expected<void, DataFailure>;

std::unexpected<DataFailure> failure(int exit_code, std::string message) {
  return std::unexpected(DataFailure{exit_code, std::move(message)});
}

/// The first Ctrl-C ends training with the model so far, if there can be one, and the second one
/// ends the process.
class Interruption {
 public:
  static void await() {
    const auto before = std::signal(SIGINT, [](int) {
      if (is_training_ && !is_wanted_.exchange(true)) {
        return tell("\nFinishing with the model so far; Ctrl-C again ends at once\n");
      }
      tell("\nInterrupted: nothing was saved\n");
      ::_exit(kInterrupted);
    });
    if (before == SIG_IGN) static_cast<void>(std::signal(SIGINT, SIG_IGN));
  }
  /// From now on there is a model to finish. Returns what becomes true when a user wants that.
  static const std::atomic<bool>* begin_training() {
    is_training_ = true;
    return &is_wanted_;
  }
  [[nodiscard]] static bool is_wanted() { return is_wanted_; }

 private:
  static void tell(std::string_view text) {
    if (prints_json_errors) return;
    static_cast<void>(!::write(STDERR_FILENO, text.data(), text.size()));
  }

  static inline std::atomic<bool> is_training_ = false;
  static inline std::atomic<bool> is_wanted_ = false;
};

/// What standard output gets. It gets nothing if a file is written there.
enum class Shown : std::uint8_t { kNothing, kText, kJson };

Shown shown_for(const Options& options) {
  if (options.log.level == 0 || options.model == "-" || options.weights == "-" ||
      options.report == "-") {
    return Shown::kNothing;
  }
  return options.log.format == LogFormat::kJson ? Shown::kJson : Shown::kText;
}

// ── Before training ──

/// The files that a user asked for; null if not.
struct Outputs {
  std::unique_ptr<OutputFile> model;
  std::unique_ptr<OutputFile> weights;
  std::unique_ptr<OutputFile> report;
};

/// Everything that is known before the first update.
struct Job {
  const Options& options;
  Shown shown = shown_for(options);
  LearnOptions learn = options.learn;  ///< completed by the model of --init
  Outputs outputs{};
  std::shared_ptr<const InitialModel> initial{};
  TrainingData data{};
  sgd::RunInfo info{};
  LocalLimits limits{};
  boost::json::value search{};  ///< for the report; null if lambda was given

  [[nodiscard]] bool has_binary_model() const { return options.model.extension() == ".bin"; }
  [[nodiscard]] double epochs_of(std::uint64_t updates) const {
    return static_cast<double>(updates) / static_cast<double>(info.trained_rows());
  }
};

Step open_outputs(Job& job) {
  for (const auto& [path, file] : {std::pair(&job.options.model, &job.outputs.model),
                                   std::pair(&job.options.weights, &job.outputs.weights),
                                   std::pair(&job.options.report, &job.outputs.report)}) {
    auto opened = OutputFile::open_if_named(*path);
    if (!opened) return failure(kFailed, opened.error());
    *file = std::move(*opened);
  }
  return {};
}

Step load_data(Job& job) {
  LearnOptions& learn = job.learn;
  auto initial = load_initial_model(learn);
  if (!initial) return std::unexpected(initial.error());
  job.initial = std::move(*initial);
  learn.lambda.resize(1);  // several are tried one by one, each in a state of its own
  sgd::RunSettings& settings = job.info.settings;
  settings = {.loss = learn.loss,
              .lambda = learn.lambda,
              .l1 = learn.l1,
              .bias = learn.bias,
              .probabilities = learn.probabilities,
              .class_weight = learn.class_weight,
              .init = job.initial ? job.initial->start : "",
              .keeps_state = learn.keep_state,
              .seed = learn.seed.value_or(std::random_device{}())};
  LoadDisplay display;
  auto data = load_all_training_data(learn, display.progress());
  if (!data) return std::unexpected(data.error());
  job.data = std::move(*data);
  change_columns_in_place(settings, learn.threads, job.data);
  return job.initial ? add_initial(*job.initial, settings, job.data) : Step();
}

Step describe_run(Job& job) {
  TrainingData& data = job.data;
  sgd::TrainingSet& train = *data.train;
  if (!data.column_warning.text.empty()) {
    say(stderr, "hogwild train: {}: {}\n", job.learn.train, data.column_warning.text);
  }
  for (const DataText& note : data.notes) {
    if (job.shown == Shown::kText) say(stdout, "{}\n", note.text);
  }
  if (job.outputs.model && !job.has_binary_model()) {
    const auto why = sgd::liblinear_complaint(train.order.id_count(), train.labels.column_count());
    if (!why.empty()) return failure(kBadData, job.options.model.string() + ": " + why);
  }
  if (const auto why = held_back_complaint(job.learn, train.rows.row_count()); !why.empty()) {
    return failure(kBadData, job.learn.train + ": " + why);
  }
  job.info.constants = run_constants(data);
  train.mean_square = std::vector<double>();  // training uses this memory again
  job.info.recipe = std::move(data.recipe);
  job.info.names = std::move(train.names);
  return {};
}

Step choose_limits(Job& job) {
  const StopOptions& stop = job.options.stop;
  const sgd::TrainingRows& rows = job.data.train->rows;
  sgd::RunSettings& settings = job.info.settings;
  settings.epochs = stop.epochs.value_or(0);
  settings.updates = stop.updates.value_or(0);
  const double max_time_s =
      stop.max_time ? std::chrono::duration<double>(*stop.max_time).count() : 0.0;
  if (!settings.has_limit() && max_time_s == 0) {
    settings.choose_missing(
        {}, job.info.with_old_rows(std::max<std::uint64_t>(1, rows.nonzero_count())),
        rows.column_count());
  }
  job.limits = {settings.epochs, settings.updates, max_time_s};
  return {};
}

/// Chooses one of several values of lambda, and shows what it was chosen by.
Step search_lambda(Job& job) {
  const SearchPlan plan{.lambdas = job.options.learn.lambda,
                        .folds = job.options.folds,
                        .limits = job.limits,
                        .threads = job.learn.threads};
  if (plan.folds == 0 && plan.lambdas.size() == 1) return {};
  const sgd::TrainingRows& rows = job.data.train->rows;
  if (rows.row_count() < plan.folds) {
    return failure(kBadData,
                   fmt::format("{}: {} rows for --cv {}; expected at least as many rows as parts",
                               job.learn.train, rows.row_count(), plan.folds));
  }
  const std::uint64_t models = plan.lambdas.size() * std::max(1U, plan.folds);
  const std::uint64_t at_a_time = std::min<std::uint64_t>(models, plan.threads);
  const std::uint64_t needed =
      at_a_time * sgd::learner_bytes(rows.feature_count(), rows.column_count(), 1);
  if (auto complaint = memory_complaint(fmt::format("training {} models at a time", at_a_time),
                                        needed, available_bytes());
      !complaint.empty()) {
    return failure(kFailed, complaint + "; expected fewer --threads");
  }
  const auto results = search(job.data, job.info, sgd::kernels_of(job.learn.instructions), plan);
  const SearchResult* const best = best_of(results);
  if (job.shown == Shown::kText) {
    say(stdout, "{} models, measured on {}\n{}", models,
        plan.folds > 0 ? fmt::format("{} parts of the training rows", plan.folds) : "the test rows",
        search_text(results, best));
  }
  if (best == nullptr) {
    return failure(kFailed, job.learn.train +
                                ": no lambda gave a finite loss: values of the rows are too large");
  }
  job.info.settings.lambda = {best->lambda};
  job.search = search_json(results, best, plan.folds);
  return {};
}

void print_start(const Job& job) {
  const sgd::TrainingSet& train = *job.data.train;
  say(stdout, "{} rows, {} nonzeros, {} features, loaded in {:.3f} s; seed {}, {}\n",
      train.rows.row_count(), train.rows.nonzero_count(), train.rows.feature_count(),
      job.data.load_s, job.info.settings.seed,
      plural(workers_for(train.rows, job.learn.threads), "thread"));
  if (const auto rows = held_back(job.info).count(); rows > 0) {
    say(stdout, "{} rows are used to calibrate the probabilities\n", rows);
  }
  if (train.labels.column_count() > 1) {
    say(stdout, "{} {}\n", train.labels.labels.size(),
        train.labels.is_multilabel ? "labels" : "classes");
  }
  if (job.data.unknown_test_labels > 0) {
    say(stdout, "{} labels of test rows are in no training row and count as wrong\n",
        job.data.unknown_test_labels);
  }
  if (!job.initial) return;
  const auto before = job.info.settings.rows_before();
  say(stdout, "starts from {}, {} weights that are not 0{}\n", job.initial->path,
      job.initial->model.nonzero_weights(),
      before ? fmt::format("; it counts as {} rows", *before) : "");
  // Few rows cannot be summed up well in a model (docs/algorithm.md, "Training that continues").
  constexpr std::uint64_t kFewRows = 100'000;
  if (before && job.info.rows_learned() < kFewRows && !job.learn.forget) {
    say(stdout, "with so few rows, training on all files at once gives a better model\n");
  }
}

// ── Training ──

/// The weights that training ends with, and how they came about.
struct Trained {
  LocalProgress progress{};
  sgd::Weights weights{};
  std::optional<sgd::Evaluation> test{};  ///< of these weights
  sgd::LastLosses losses{};
  /// Of the training rows. Only its loss is known if no user or report sees it.
  sgd::Evaluation fit{};
  double objective = 0;

  [[nodiscard]] double test_loss() const { return test ? test->mean_loss : sgd::kUnknown; }
  [[nodiscard]] double test_accuracy() const { return test ? test->accuracy() : sgd::kUnknown; }
  /// The figure that a model is judged by, in a line for programs.
  [[nodiscard]] LogField judged_field() const {
    if (test && test->regression) return {"test_rmse", test->regression->rmse};
    return {"test_accuracy", test_accuracy()};
  }
};

void print_evaluation(const Job& job, const Trained& now, bool is_first) {
  const LocalProgress& progress = now.progress;
  if (job.shown == Shown::kJson) {
    say_event(stdout, LogLevel::kEvaluations, "evaluation",
              {{"t_seconds", progress.train_s},
               {"epoch", job.epochs_of(progress.updates)},
               {"updates", progress.updates},
               {"train_loss", progress.train_loss},
               {"test_loss", now.test_loss()},
               now.judged_field()});
  }
  if (job.shown != Shown::kText) return;
  http::HistoryRow row{progress.train_s, progress.updates,    progress.train_loss,
                       now.test_loss(),  now.test_accuracy(), job.epochs_of(progress.updates)};
  row.nonzeros_per_second = static_cast<double>(progress.nonzeros) / progress.train_s;
  if (now.test && now.test->regression) row.test_rmse = now.test->regression->rmse;
  const auto f1 = now.test && now.test->f1 ? std::optional(now.test->f1->micro) : std::nullopt;
  say(stdout, "{}", evaluation_text(row, sgd::is_numeric(job.learn.loss), is_first, f1));
  std::fflush(stdout);
}

/// Trains to the limits. With early stopping, returns the weights of the best test loss.
std::expected<Trained, DataFailure> train_and_evaluate(const Job& job, LocalTrainer& trainer) {
  const std::uint64_t rows = job.info.trained_rows();
  const std::uint64_t patience = job.data.test ? job.info.settings.early_stopping : 0;
  Trained now;
  std::vector<sgd::HistoryPoint> history;
  sgd::Improvement improvement;
  std::pair<sgd::Weights, std::optional<sgd::Evaluation>> best;
  do {
    const bool is_first = now.progress.updates == 0;
    now.progress = trainer.train_on();
    now.weights = sgd::weights_of(trainer.image(), trainer.rule());
    if (job.data.test) {
      now.test = sgd::evaluate(now.weights, *job.data.test, job.learn.loss, job.learn.threads,
                               trainer.rule().class_weight);
    }
    now.losses.add(now.progress.train_loss, now.test_loss());
    print_evaluation(job, now, is_first);
    if (now.progress.has_overflowed) {
      return failure(kFailed, fmt::format("{}: values are too large (rows have norms up to {:.3g}, "
                                          "after {} updates); scale the columns to a similar size",
                                          job.learn.train, job.data.train->scale.largest_norm,
                                          now.progress.updates));
    }
    if (patience == 0) continue;
    history.push_back({.updates = now.progress.updates, .test_loss = now.test_loss()});
    improvement = sgd::improvement_of(history, rows);
    if (improvement.best_row == history.size() - 1) best = {std::move(now.weights), now.test};
    if (improvement.epochs_since >= patience) break;
  } while (!now.progress.is_over);
  if (now.progress.updates == 0) return failure(kInterrupted, "interrupted: nothing was saved");
  if (improvement.best_row) std::tie(now.weights, now.test) = std::move(best);
  if (job.shown == Shown::kText && improvement.epochs_since > 0) {
    say(stdout, "keeping the model of epoch {}, which has the best test loss\n",
        history[*improvement.best_row].updates / rows);
  }
  return now;
}

std::expected<Trained, DataFailure> train(Job& job) {
  const LearnOptions& learn = job.learn;
  const sgd::TrainingRows& rows = job.data.train->rows;
  std::optional<sgd::SumsImage> start;
  if (job.data.initial) {
    job.info.old_metric = job.data.initial->metric;
    start = sgd::image_of(*job.data.initial, job.info.rule());
    if (!start) return failure(kBadData, "--init: its weights are too large to continue training");
  }
  job.limits.is_interrupted = Interruption::begin_training();
  LocalTrainer trainer(rows, held_back(job.info), job.info.rule(), job.limits,
                       job.info.settings.seed, sgd::kernels_of(learn.instructions),
                       workers_for(rows, learn.threads), learn.pin, start ? &*start : nullptr);
  auto trained = train_and_evaluate(job, trainer);
  if (!trained) return trained;
  trained->fit.mean_loss = trained->progress.train_loss;
  if (job.shown != Shown::kNothing || job.outputs.report) {
    trained->fit = sgd::evaluate(trained->weights, rows, {0, job.info.trained_rows()}, learn.loss,
                                 learn.threads, trainer.rule().class_weight);
  }
  trained->objective = sgd::objective(trained->weights, trainer.rule(), trained->fit.mean_loss);
  if (std::isfinite(trained->objective)) return trained;
  return failure(
      kFailed,
      "the model is not finite, because values of the rows are too large; scale them down");
}

// ── After training ──

/// The model as users get it.
struct Result {
  sgd::LinearModel model;
  sgd::FeatureNotes notes;
  sgd::Measures measures;  ///< of the test rows, if there are any
};

Result result_of(const Job& job, const Trained& trained) {
  const sgd::TrainingSet& train = *job.data.train;
  const sgd::Weights& weights = trained.weights;
  sgd::Sigmoids sigmoids;
  if (const sgd::RowSpan rows = held_back(job.info); rows.count() > 0) {
    sigmoids = sgd::fit_sigmoids(weights, train.rows, rows);
  }
  Result result;
  if (trained.test && trained.test->regression) {
    result.measures = {.rows = trained.test->rows, .regression = *trained.test->regression};
  } else if (trained.test) {
    result.measures = sgd::measure(
        weights, *job.data.test, sgd::sigmoids_of(job.learn.loss, sigmoids, weights.column_count()),
        job.learn.threads);
  }
  result.model = linear_model(weights, job.info, sigmoids, &train.order, job.learn.threads);
  result.notes = feature_notes(result.model, job.info);
  return result;
}

void print_result(const Job& job, const Trained& trained, const Result& result) {
  const auto& [progress, weights, test, losses, fit, objective] = trained;
  if (job.shown == Shown::kJson) {
    say_event(stdout, LogLevel::kEvaluations, "result",
              {{"objective", objective},
               {"train_accuracy", fit.accuracy()},
               trained.judged_field(),
               {"t_seconds", progress.train_s}});
  }
  if (job.shown != Shown::kText) return;
  if (fit.regression) {
    say(stdout, "objective {}, train RMSE {}", http::rounded_text(objective),
        http::rounded_text(fit.regression->rmse));
  } else {
    say(stdout, "objective {:.6f}, train accuracy {}", objective,
        http::percent_text(fit.accuracy(), "%"));
    if (test)
      say(stdout, ", test accuracy {}", highlighted(http::percent_text(test->accuracy(), "%")));
  }
  if (test && test->f1) {
    say(stdout, ", micro-F1 {:.4f}, macro-F1 {:.4f}", test->f1->micro, test->f1->macro);
  }
  if (job.learn.l1 > 0) {
    say(stdout, ", {} of {} weights are not 0", result.model.nonzero_weights(), weights.w.size());
  }
  say(stdout, "; trained in {:.4f} s\n", progress.train_s);
  if (!test && job.options.folds == 0) {
    say(stdout, "{} on new rows is unknown without test data; --test 10% measures it\n",
        fit.regression ? "the error" : "the accuracy");
  }
  const std::string search =
      job.search.is_null() ? fmt::format("--cv 5 {}", sgd::kStrengthsToSearch) : std::string();
  if (const auto advice = sgd::advice_of(losses, result.measures, search); !advice.empty()) {
    say(stdout, "{}\n", advice);
  }
  const auto& labels = job.data.train->labels.labels;
  if (test) say(stdout, "{}", measures_text(result.measures, labels, result.notes.classes));
  say(stdout, "{}",
      sgd::effects_text(sgd::main_effects(result.model, result.notes),
                        result.measures.errors_left()));
}

boost::json::object report_of(const Job& job, const Trained& trained, const Result& result) {
  const LearnOptions& learn = job.learn;
  const sgd::TrainingSet& train = *job.data.train;
  const auto& test = trained.test;
  boost::json::object report = {
      {"version", std::string(version())},
      {"train", learn.train},
      {"test", learn.test},
      {"loss", sgd::to_string(learn.loss)},
      {"lambda", job.info.settings.lambda.front()},
      {"l1", learn.l1},
      {"class_weight", learn.class_weight.text()},
      {"init", learn.init.string()},
      {"bias", learn.bias},
      {"seed", std::to_string(job.info.settings.seed)},
      {"threads", learn.threads},
      {"instructions", sgd::to_string(learn.instructions)},
      {"rows", train.rows.row_count()},
      {"calibration_rows", held_back(job.info).count()},
      {"features", train.rows.feature_count()},
      {"labels", train.labels.labels.size()},
      {"multilabel", train.labels.is_multilabel},
      {"load_s", job.data.load_s},
      {"train_s", trained.progress.train_s},
      {"updates", trained.progress.updates},
      {"epochs", job.epochs_of(trained.progress.updates)},
      {"nonzeros", trained.progress.nonzeros},
      {"train_accuracy", trained.fit.accuracy()},
      {"train_loss", trained.fit.mean_loss},
      {"test_accuracy", trained.test_accuracy()},
      {"test_loss", trained.test_loss()},
      {"objective", trained.objective},
      {"nonzero_weights", result.model.nonzero_weights()},
      {"search", job.search},
      {"measures", http::to_json(measures_report(result.measures, train.labels.labels))},
  };
  if (trained.fit.regression) report["train_rmse"] = trained.fit.regression->rmse;
  if (train.labels.is_multilabel) {
    report["micro_f1"] = test ? test->f1->micro : sgd::kUnknown;
    report["macro_f1"] = test ? test->f1->macro : sgd::kUnknown;
    report["unknown_test_labels"] = job.data.unknown_test_labels;
  }
  return report;
}

/// Writes the files, and returns the exit code. A file that cannot be written costs no other one.
int save(Job& job, const Trained& trained, const Result& result) {
  const auto& [model, weights, report] = job.outputs;
  int code = kDone;
  const auto check = [&](const std::expected<void, std::string>& written) {
    if (!written) code = complain("train", written.error(), kFailed);
  };
  if (model) check(write_model(*model, result.model, job.has_binary_model(), job.learn.threads));
  if (weights) check(weights->commit(sgd::to_weights_csv(result.model, result.notes)));
  if (report) check(report->commit(http::json_text(report_of(job, trained, result)) + "\n"));
  if (code != kDone) return code;
  if (Interruption::is_wanted()) {
    const std::string saved = model ? job.options.model.string() + " has the model so far"
                                    : "the model was not saved, see --model";
    return complain("train", "interrupted: " + saved, kInterrupted);
  }
  if (job.shown == Shown::kText && !model && !weights && !report) {
    say(stdout, "the model was not saved; --model FILE saves it\n");
  }
  return kDone;
}

}  // namespace

int run_train(const Options& options) {
  // What was freed is used again: new pages cost more than all else that is done with them. (A node
  // gives them back, since it lives long.)
  constexpr int kNever = std::numeric_limits<int>::max();
  mallopt(M_MMAP_THRESHOLD, kNever);
  mallopt(M_TRIM_THRESHOLD, kNever);
  Interruption::await();
  if (options.learn.exits_with_parent) end_with_parent();
  const auto fail = [](const DataFailure& why) {
    return complain("train", why.message, why.exit_code);
  };
  Job job{options};
  for (const auto step : {open_outputs, load_data, describe_run, choose_limits, search_lambda}) {
    if (const Step done = step(job); !done) return fail(done.error());
  }
  if (job.shown == Shown::kText) print_start(job);
  const auto trained = train(job);
  if (!trained) return fail(trained.error());
  const Result result = result_of(job, *trained);
  print_result(job, *trained, result);
  return save(job, *trained, result);
}

}  // namespace hogwild::daemon
