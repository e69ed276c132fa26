#include <fmt/format.h>
#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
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
#include "daemon/host/exit_code.hpp"
#include "daemon/host/load_display.hpp"
#include "daemon/host/memory_allowance.hpp"
#include "daemon/host/messages.hpp"
#include "daemon/host/process.hpp"
#include "daemon/node/run_options.hpp"
#include "daemon/report/run_files.hpp"
#include "daemon/training/divergence.hpp"
#include "daemon/training/run_model.hpp"
#include "daemon/training/search.hpp"
#include "daemon/training/worker_pool.hpp"
#include "http/json.hpp"
#include "sgd/learn/sums_layout.hpp"
#include "sgd/model/binary_model.hpp"
#include "sgd/replica/history.hpp"

namespace hogwild::daemon {
namespace {

using Step = DataResult<void>;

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

// ── Before training ──

Step open_outputs(TrainJob& job) {
  for (const auto& [path, file] :
       {std::pair(&job.options.model, &job.model), std::pair(&job.options.weights, &job.weights),
        std::pair(&job.options.report, &job.report)}) {
    auto opened = OutputFile::open_if_named(*path);
    if (!opened) return data_failure(kFailed, opened.error());
    *file = std::move(*opened);
  }
  return {};
}

Step load_data(TrainJob& job) {
  LearnOptions& learn = job.learn;
  auto initial = load_initial_model(learn);
  if (!initial) return std::unexpected(initial.error());
  job.initial = std::move(*initial);
  NodeOptions completed = job.options;
  completed.learn = learn;
  const auto run =
      run_options(completed, job.initial ? job.initial->start : "", std::random_device{}());
  const sgd::RunSettings& settings = job.info.settings = run.settings;
  job.given = run.given;
  LoadDisplay display;
  auto data = load_all_training_data(learn, display.progress());
  if (!data) return std::unexpected(data.error());
  job.data = std::move(*data);
  change_columns_in_place(settings, learn.threads, job.data);
  return job.initial ? add_initial(*job.initial, settings, job.data) : Step();
}

Step describe_run(TrainJob& job) {
  TrainingData& data = job.data;
  sgd::TrainingSet& train = *data.train;
  if (!data.column_warning.text.empty()) {
    say(stderr, "hogwild train: {}: {}\n", job.learn.train, data.column_warning.text);
  }
  for (const DataText& note : data.notes) {
    if (job.shown == Shown::kText) say(stdout, "{}\n", note.text);
  }
  const auto too_wide =
      model_complaint(job.options.model, train.order.id_count(), train.labels.column_count());
  if (!too_wide.empty()) return data_failure(kBadData, too_wide);
  if (const auto why = held_back_complaint(job.learn, train.rows.row_count()); !why.empty()) {
    return data_failure(kBadData, job.learn.train + ": " + why);
  }
  job.info.constants = run_constants(data);
  train.mean_square = std::vector<double>();  // training uses this memory again
  job.info.recipe = std::move(data.recipe);
  job.info.names = std::move(train.names);
  sgd::RunSettings& settings = job.info.settings;
  const std::uint64_t nonzeros = std::max<std::uint64_t>(1, train.rows.nonzero_count());
  settings.choose_missing(job.given, job.info.with_old_rows(nonzeros), train.rows.column_count());
  job.limits = {settings.epochs, settings.updates, settings.max_time_s};
  return {};
}

/// Chooses one of several values of lambda, and shows what it was chosen by.
Step search_lambda(TrainJob& job) {
  const SearchPlan plan{.lambdas = job.options.learn.lambda,
                        .folds = job.options.folds,
                        .limits = job.limits,
                        .threads = job.learn.threads};
  if (plan.folds == 0 && plan.lambdas.size() == 1) return {};
  const sgd::TrainingRows& rows = job.data.train->rows;
  if (rows.row_count() < plan.folds) {
    return data_failure(
        kBadData, fmt::format("{}: {} rows for --cv {}; expected at least as many rows as parts",
                              job.learn.train, rows.row_count(), plan.folds));
  }
  const std::uint64_t models = plan.lambdas.size() * std::max(1U, plan.folds);
  const std::uint64_t at_a_time = std::min<std::uint64_t>(models, plan.threads);
  const std::uint64_t needed =
      at_a_time * sgd::learner_bytes(rows.feature_count(), rows.column_count(), 1);
  if (auto complaint = memory_complaint(fmt::format("training {} models at a time", at_a_time),
                                        needed, available_bytes());
      !complaint.empty()) {
    return data_failure(kFailed, complaint + "; expected fewer --threads");
  }
  const auto results = search(job.data, job.info, sgd::kernels_of(job.learn.instructions), plan);
  const SearchResult* const best = best_of(results);
  if (job.shown == Shown::kText) {
    say(stdout, "{} models, measured on {}\n{}", models,
        plan.folds > 0 ? fmt::format("{} parts of the training rows", plan.folds) : "the test rows",
        search_text(results, best));
  }
  if (best == nullptr) {
    return data_failure(
        kFailed,
        job.learn.train + ": no lambda gave a finite loss: values of the rows are too large");
  }
  job.info.settings.lambda = best->lambda;
  job.search = search_json(results, best, plan.folds);
  return {};
}

// ── Training ──

/// Trains to the limits. With early stopping, returns the weights of the best test loss.
DataResult<Trained> train_and_evaluate(const TrainJob& job, LocalTrainer& trainer) {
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
      return data_failure(
          kFailed,
          fmt::format("{}: values are too large (rows have norms up to {:.3g}, "
                      "after {} updates); scale the columns to a similar size",
                      job.learn.train, job.data.train->scale.largest_norm, now.progress.updates));
    }
    if (patience == 0) continue;
    history.push_back({.updates = now.progress.updates, .test_loss = now.test_loss()});
    improvement = sgd::improvement_of(history, rows);
    if (improvement.best_row == history.size() - 1) best = {std::move(now.weights), now.test};
    if (improvement.epochs_since >= patience) break;
  } while (!now.progress.is_over);
  if (now.progress.updates == 0 && Interruption::is_wanted()) {
    return data_failure(kInterrupted, "interrupted: nothing was saved");
  }
  if (improvement.best_row) std::tie(now.weights, now.test) = std::move(best);
  if (job.shown == Shown::kText && improvement.epochs_since > 0) {
    say(stdout, "keeping the model of epoch {}, which has the best test loss\n",
        history[*improvement.best_row].updates / rows);
  }
  return now;
}

/// Measures the final weights on the training rows, and checks them for divergence.
void evaluate_final_model(const TrainJob& job, const sgd::Rule& rule, Trained& trained) {
  const std::uint64_t rows = job.info.trained_rows();
  const auto evaluate = [&](std::uint64_t count) {
    return sgd::evaluate(trained.weights, job.data.train->rows, {0, count}, rule.loss,
                         job.learn.threads, rule.class_weight);
  };
  const auto judge = [&] {
    trained.objective = sgd::objective(trained.weights, rule, trained.fit.mean_loss);
    const FinalModel model{.weights = trained.weights,
                           .updates = trained.progress.updates,
                           .loss = {trained.fit.mean_loss, rows}};
    trained.has_diverged = has_diverged(model, job.info, rule, &job.data, job.learn.threads);
  };
  // If nobody sees the figures, a pass over all rows is only needed to confirm a suspicion.
  constexpr std::uint64_t kSampleRows = 10'000;
  if (job.shown == Shown::kNothing && !job.report && rows > kSampleRows) {
    trained.fit.mean_loss = std::max(evaluate(kSampleRows).mean_loss, trained.progress.train_loss);
    judge();
    if (!trained.has_diverged) return;
  }
  trained.fit = evaluate(rows);
  judge();
}

DataResult<Trained> train(TrainJob& job) {
  const LearnOptions& learn = job.learn;
  const sgd::TrainingRows& rows = job.data.train->rows;
  std::optional<sgd::SumsImage> start;
  if (job.data.initial) {
    job.info.old_metric = job.data.initial->metric;
    start = sgd::image_of(*job.data.initial, job.info.rule());
    if (!start)
      return data_failure(kBadData, "--init: its weights are too large to continue training");
  }
  job.limits.is_interrupted = Interruption::begin_training();
  LocalTrainer trainer(rows, held_back(job.info), job.info.rule(), job.limits,
                       job.info.settings.seed, sgd::kernels_of(learn.instructions),
                       workers_for(rows, learn.threads), learn.pin, start ? &*start : nullptr);
  auto trained = train_and_evaluate(job, trainer);
  if (trained) evaluate_final_model(job, trainer.rule(), *trained);
  return trained;
}

// ── After training ──

TrainResult result_of(const TrainJob& job, const Trained& trained) {
  const sgd::TrainingSet& train = *job.data.train;
  const sgd::Weights& weights = trained.weights;
  sgd::Sigmoids sigmoids;
  if (const sgd::RowSpan rows = held_back(job.info); rows.count() > 0) {
    sigmoids = sgd::fit_sigmoids(weights, train.rows, rows);
  }
  TrainResult result;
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

/// Writes the files, and returns the exit code. A file that cannot be written costs no other one.
int save(TrainJob& job, const Trained& trained, const TrainResult& result) {
  const auto& [model, weights, report] = std::tie(job.model, job.weights, job.report);
  int code = kDone;
  const auto check = [&](const std::expected<void, std::string>& written) {
    if (!written) code = complain("train", written.error(), kFailed);
  };
  if (model) check(write_model(*model, result.model, job.learn.threads));
  const bool is_continued = model && job.initial && code == kDone;
  if (weights) check(weights->commit(sgd::to_weights_csv(result.model, result.notes)));
  if (report) check(report->commit(http::json_text(report_of(job, trained, result)) + "\n"));
  if (trained.has_diverged) code = complain("train", sgd::kDivergedAdvice, kFailed);
  if (code != kDone && is_continued) {  // A second try with the new model would count rows twice.
    return complain("train", job.options.model.string() + " has the new model", code);
  }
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
  TrainJob job{options};
  for (const auto step : {open_outputs, load_data, describe_run, search_lambda}) {
    if (const Step done = step(job); !done) return fail(done.error());
  }
  print_start(job);
  const auto trained = train(job);
  if (!trained) return fail(trained.error());
  const TrainResult result = result_of(job, *trained);
  print_result(job, *trained, result);
  return save(job, *trained, result);
}

}  // namespace hogwild::daemon
