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
#include "daemon/host/child_process.hpp"
#include "daemon/host/exit_code.hpp"
#include "daemon/host/load_display.hpp"
#include "daemon/host/memory_allowance.hpp"
#include "daemon/host/messages.hpp"
#include "daemon/host/output_file.hpp"
#include "daemon/host/version.hpp"
#include "daemon/report/measures_report.hpp"
#include "daemon/report/run_files.hpp"
#include "daemon/training/initial_model.hpp"
#include "daemon/training/local_trainer.hpp"
#include "daemon/training/run_model.hpp"
#include "daemon/training/search.hpp"
#include "http/json_text.hpp"
#include "sgd/data/recipe.hpp"
#include "sgd/learn/learner_memory.hpp"
#include "sgd/model/binary_model.hpp"
#include "sgd/model/main_effects.hpp"
#include "sgd/replica/history.hpp"

namespace hogwild::daemon {
namespace {

/// The figure that a model is judged by, in a line for programs.
LogField judged_field(const std::optional<sgd::Evaluation>& test) {
  if (test && test->regression) return {"test_rmse", test->regression->rmse};
  return {"test_accuracy", test ? test->accuracy() : std::nan("")};
}

void print_row(const LocalProgress& progress, const std::optional<sgd::Evaluation>& test,
               std::uint64_t rows, bool is_first) {
  boost::json::object row = {
      {"t_seconds", progress.train_s},
      {"epoch", static_cast<double>(progress.updates) / static_cast<double>(rows)},
      {"updates", progress.updates},
      {"nonzeros_per_second", static_cast<double>(progress.nonzeros) / progress.train_s},
      {"train_loss", progress.train_loss}};
  if (test) {
    row["test_loss"] = test->mean_loss;
    row["test_accuracy"] = test->accuracy();
    if (test->regression) row["test_rmse"] = test->regression->rmse;
    if (test->f1) row["micro_f1"] = test->f1->micro;
  }
  say(stdout, "{}", evaluation_text(row, is_first));
  std::fflush(stdout);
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

struct Found {
  double lambda = 0;
  boost::json::object report;
};

/// Chooses lambda, and shows what it was chosen by.
std::expected<Found, DataFailure> search_lambda(const LearnOptions& learn, const SearchPlan& plan,
                                                const TrainingData& data, const sgd::RunInfo& info,
                                                bool is_verbose) {
  const sgd::TrainingRows& rows = data.train->rows;
  if (rows.row_count() < plan.folds) {
    return std::unexpected(DataFailure{
        kBadData, fmt::format("{}: {} rows for --cv {}; expected at least as many rows as parts",
                              learn.train, rows.row_count(), plan.folds)});
  }
  const std::uint64_t models = plan.lambdas.size() * std::max(1U, plan.folds);
  const std::uint64_t at_a_time = std::min<std::uint64_t>(models, plan.threads);
  const std::uint64_t needed =
      at_a_time * sgd::learner_bytes(rows.feature_count(), rows.column_count(), 1);
  if (auto complaint = memory_complaint(fmt::format("training {} models at a time", at_a_time),
                                        needed, available_bytes());
      !complaint.empty()) {
    return std::unexpected(DataFailure{kFailed, complaint + "; expected fewer --threads"});
  }
  const auto results = search(data, info, sgd::kernels_of(learn.instructions), plan);
  const SearchResult* const best = best_of(results);
  if (is_verbose) {
    say(stdout, "{} models, measured on {}\n{}", models,
        plan.folds > 0 ? fmt::format("{} parts of the training rows", plan.folds) : "the test rows",
        search_text(results, best));
  }
  if (best == nullptr) {
    return std::unexpected(DataFailure{
        kFailed, learn.train + ": no lambda gave a finite loss: values of the rows are too large"});
  }
  return Found{best->lambda, search_json(results, best, plan.folds)};
}

}  // namespace

int run_train(const TrainOptions& options) {
  // What was freed is used again: new pages cost more than all else that is done with them. (A node
  // gives them back, since it lives long.)
  constexpr int kNever = std::numeric_limits<int>::max();
  mallopt(M_MMAP_THRESHOLD, kNever);
  mallopt(M_TRIM_THRESHOLD, kNever);
  Interruption::await();
  LearnOptions learn = options.learn;
  if (learn.exits_with_parent) end_with_parent();
  const bool is_watched = options.log.level > 0 && options.model != "-" && options.weights != "-" &&
                          options.report != "-";
  const bool prints_json = is_watched && options.log.format == LogFormat::kJson;
  const bool is_verbose = is_watched && !prints_json;
  std::unique_ptr<OutputFile> model_file;
  std::unique_ptr<OutputFile> weights_file;
  std::unique_ptr<OutputFile> report_file;
  for (const auto& [path, file] :
       {std::pair(&options.model, &model_file), std::pair(&options.weights, &weights_file),
        std::pair(&options.report, &report_file)}) {
    if (path->empty()) continue;
    auto opened = OutputFile::open(*path);
    if (!opened) return complain("train", opened.error(), kFailed);
    *file = std::move(*opened);
  }
  const auto initial = load_initial_model(learn);
  if (!initial) return complain("train", initial.error().message, initial.error().exit_code);
  const std::uint64_t seed = learn.seed.value_or(std::random_device{}());
  sgd::RunInfo info;
  info.settings.loss = learn.loss;
  // Several are tried one by one, each in a state of its own.
  const std::vector<double> lambdas = learn.lambda;
  info.settings.lambda = learn.lambda = {lambdas.front()};
  info.settings.l1 = learn.l1;
  info.settings.class_weight = learn.class_weight;
  info.settings.bias = learn.bias;
  info.settings.keeps_state = learn.keep_state;
  info.settings.probabilities = learn.probabilities;
  info.settings.seed = seed;
  if (*initial != nullptr) info.settings.init = (*initial)->start;
  auto data = [&learn, &info, &initial] {
    LoadDisplay display;
    auto loaded = load_all_training_data(learn, display.progress());
    if (!loaded) return loaded;
    change_columns_in_place(info.settings, learn.threads, *loaded);
    if (*initial == nullptr) return loaded;
    const auto added = add_initial(**initial, info.settings, *loaded);
    return added ? std::move(loaded) : std::unexpected(added.error());
  }();
  if (!data) return complain("train", data.error().message, data.error().exit_code);
  if (!data->column_warning.text.empty()) {
    say(stderr, "hogwild train: {}: {}\n", learn.train, data->column_warning.text);
  }
  for (const DataText& note : data->notes) {
    if (is_verbose) say(stdout, "{}\n", note.text);
  }
  const sgd::TrainingSet& train = *data->train;
  const bool is_binary = options.model.extension() == ".bin";
  if (!options.model.empty() && !is_binary) {
    const std::string complaint =
        sgd::liblinear_complaint(train.order.id_count(), train.labels.column_count());
    if (!complaint.empty()) {
      return complain("train", options.model.string() + ": " + complaint, kBadData);
    }
  }
  info.constants = run_constants(*data);
  data->train->mean_square = {};  // training uses this memory again
  info.recipe = std::move(data->recipe);
  info.names = std::move(data->train->names);
  const std::uint64_t rows = info.trained_rows();
  const sgd::RowSpan calibrating = held_back(info);
  if (auto complaint = held_back_complaint(learn, train.rows.row_count()); !complaint.empty()) {
    return complain("train", learn.train + ": " + complaint, kBadData);
  }
  const double max_time_s =
      options.stop.max_time ? std::chrono::duration<double>(*options.stop.max_time).count() : 0.0;
  LocalLimits limits{options.stop.epochs.value_or(0), options.stop.updates.value_or(0), max_time_s};
  if (limits.epochs == 0 && limits.updates == 0 && limits.max_time_s == 0) {
    info.settings.choose_missing(
        {}, info.with_old_rows(std::max<std::uint64_t>(1, train.rows.nonzero_count())),
        train.rows.column_count());
    limits.epochs = info.settings.epochs;
  }
  info.settings.epochs = limits.epochs;
  info.settings.updates = limits.updates;
  boost::json::value searched = nullptr;
  if (options.folds > 0 || lambdas.size() > 1) {
    const SearchPlan plan{
        .lambdas = lambdas, .folds = options.folds, .limits = limits, .threads = learn.threads};
    const auto found = search_lambda(learn, plan, *data, info, is_verbose);
    if (!found) return complain("train", found.error().message, found.error().exit_code);
    info.settings.lambda = {found->lambda};
    searched = found->report;
  }

  const unsigned workers = workers_for(train.rows, learn.threads);
  const bool is_multilabel = train.labels.is_multilabel;
  if (is_verbose) {
    say(stdout, "{} rows, {} nonzeros, {} features, loaded in {:.3f} s; seed {}, {} threads\n",
        train.rows.row_count(), train.rows.nonzero_count(), train.rows.feature_count(),
        data->load_s, seed, workers);
    if (calibrating.count() > 0) {
      say(stdout, "{} rows are used to calibrate the probabilities\n", calibrating.count());
    }
    if (train.labels.column_count() > 1) {
      say(stdout, "{} {}\n", train.labels.labels.size(), is_multilabel ? "labels" : "classes");
    }
    if (data->unknown_test_labels > 0) {
      say(stdout, "{} labels of test rows are in no training row and count as wrong\n",
          data->unknown_test_labels);
    }
    if (*initial != nullptr) {
      say(stdout, "starts from {}, {} weights that are not 0", (*initial)->path,
          (*initial)->model.nonzero_weights());
      if (const auto before = info.settings.rows_before()) {
        say(stdout, "; it counts as {} rows", *before);
        constexpr std::uint64_t kFewRows = 100'000;
        if (info.rows_learned() < kFewRows && !learn.forget) {
          say(stdout, "\nwith so few rows, training on all files at once gives a better model");
        }
      }
      say(stdout, "\n");
    }
  }
  std::optional<sgd::SumsImage> start;
  if (data->initial) {
    info.old_metric = data->initial->metric;
    start = sgd::image_of(*data->initial, info.rule());
    if (!start) {
      return complain("train", "--init: its weights are too large to continue training", kBadData);
    }
  }
  limits.is_interrupted = Interruption::begin_training();
  LocalTrainer trainer(train.rows, calibrating, info.rule(), limits, seed,
                       sgd::kernels_of(learn.instructions), workers, learn.pin,
                       start ? &*start : nullptr);
  LocalProgress progress;
  std::optional<sgd::Evaluation> test;
  sgd::Weights weights;
  sgd::LastLosses losses;
  std::vector<sgd::HistoryPoint> history;  // empty without early stopping
  sgd::Improvement improvement;
  std::pair<sgd::Weights, std::optional<sgd::Evaluation>> best;
  do {
    const bool is_first = progress.updates == 0;
    progress = trainer.train_on();
    weights = sgd::weights_of(trainer.image(), trainer.rule());
    if (data->test) {
      test = sgd::evaluate(weights, *data->test, learn.loss, learn.threads,
                           trainer.rule().class_weight);
    }
    losses.add(progress.train_loss, test ? test->mean_loss : std::nan(""));
    if (is_verbose) print_row(progress, test, rows, is_first);
    if (prints_json) {
      say_event(stdout, LogLevel::kEvaluations, "evaluation",
                {{"t_seconds", progress.train_s},
                 {"epoch", static_cast<double>(progress.updates) / static_cast<double>(rows)},
                 {"updates", progress.updates},
                 {"train_loss", progress.train_loss},
                 {"test_loss", test ? test->mean_loss : std::nan("")},
                 judged_field(test)});
    }
    if (progress.has_fault) {
      return complain("train",
                      fmt::format("{}: values are too large (rows have norms up to {:.3g}, after "
                                  "{} updates); scale the columns to a similar size\n",
                                  learn.train, train.scale.largest_norm, progress.updates),
                      kFailed);
    }
    if (test && info.settings.early_stopping > 0) {
      history.push_back({.updates = progress.updates, .test_loss = test->mean_loss});
      improvement = sgd::improvement_of(history, rows);
      if (improvement.best_row == history.size() - 1) best = {std::exchange(weights, {}), test};
      if (improvement.epochs_since >= info.settings.early_stopping) break;
    }
  } while (!progress.is_over);
  if (improvement.best_row) std::tie(weights, test) = std::move(best);
  if (is_verbose && improvement.epochs_since > 0) {
    say(stdout, "keeping the model of epoch {}, which has the best test loss\n",
        history[*improvement.best_row].updates / rows);
  }
  if (progress.updates == 0) {
    return complain("train", "interrupted: nothing was saved", kInterrupted);
  }

  // A pass over all rows, for those who see it.
  sgd::Evaluation fit{.mean_loss = progress.train_loss};
  double train_rmse = 0;
  if (is_watched || report_file) {
    fit = sgd::evaluate(weights, train.rows, {0, rows}, learn.loss, learn.threads,
                        trainer.rule().class_weight);
    if (fit.regression) train_rmse = fit.regression->rmse;
  }
  const double objective = sgd::objective(weights, trainer.rule(), fit.mean_loss);
  if (!std::isfinite(objective)) {
    return complain(
        "train",
        "the model is not finite, because values of the rows are too large; scale them down",
        kFailed);
  }
  sgd::Sigmoids sigmoids;
  if (calibrating.count() > 0) sigmoids = sgd::fit_sigmoids(weights, train.rows, calibrating);
  sgd::Measures measures;
  if (test && test->regression) {
    measures = {.rows = test->rows, .regression = *test->regression};
  } else if (data->test) {
    measures =
        sgd::measure(weights, *data->test,
                     sgd::sigmoids_of(learn.loss, sigmoids, weights.column_count()), learn.threads);
  }
  const sgd::LinearModel model = linear_model(weights, info, sigmoids, &train.order, learn.threads);
  const sgd::FeatureNotes notes = feature_notes(model, info);
  if (is_verbose) {
    if (fit.regression) {
      say(stdout, "objective {}, train RMSE {}", http::rounded_text(objective),
          http::rounded_text(train_rmse));
    } else {
      say(stdout, "objective {:.6f}, train accuracy {:.2f}%", objective, 100 * fit.accuracy());
      if (test) say(stdout, ", test accuracy {:.2f}%", 100 * test->accuracy());
    }
    if (test && test->f1) {
      say(stdout, ", micro-F1 {:.4f}, macro-F1 {:.4f}", test->f1->micro, test->f1->macro);
    }
    if (learn.l1 > 0) {
      say(stdout, ", {} of {} weights are not 0", model.nonzero_weights(), weights.w.size());
    }
    say(stdout, "; trained in {:.4f} s\n", progress.train_s);
    if (!test && options.folds == 0) {
      say(stdout, "{} on new rows is unknown without test data; --test 10% measures it\n",
          fit.regression ? "the error" : "the accuracy");
    }
    const std::string search =
        searched.is_null() ? fmt::format("--cv 5 {}", sgd::kStrengthsToSearch) : std::string();
    if (const auto advice = sgd::advice_of(losses, search); !advice.empty()) {
      say(stdout, "{}\n", advice);
    }
    if (data->test) say(stdout, "{}", measures_text(measures, train.labels.labels, notes.classes));
    say(stdout, "{}", sgd::effects_text(sgd::main_effects(model, notes), measures.errors_left()));
  }
  if (prints_json) {
    say_event(stdout, LogLevel::kEvaluations, "result",
              {{"objective", objective},
               {"train_accuracy", fit.accuracy()},
               judged_field(test),
               {"t_seconds", progress.train_s}});
  }
  boost::json::object report = {
      {"version", std::string(version())},
      {"train", learn.train},
      {"test", learn.test},
      {"loss", sgd::to_string(learn.loss)},
      {"lambda", info.settings.lambda.front()},
      {"l1", learn.l1},
      {"class_weight", learn.class_weight.text()},
      {"init", learn.init.string()},
      {"bias", learn.bias},
      {"seed", std::to_string(seed)},
      {"threads", learn.threads},
      {"instructions", sgd::to_string(learn.instructions)},
      {"rows", train.rows.row_count()},
      {"calibration_rows", calibrating.count()},
      {"features", train.rows.feature_count()},
      {"labels", train.labels.labels.size()},
      {"multilabel", is_multilabel},
      {"load_s", data->load_s},
      {"train_s", progress.train_s},
      {"updates", progress.updates},
      {"epochs", static_cast<double>(progress.updates) / static_cast<double>(rows)},
      {"nonzeros", progress.nonzeros},
      {"train_accuracy", json_number(fit.accuracy())},
      {"train_loss", fit.mean_loss},
      {"test_accuracy", test ? json_number(test->accuracy()) : boost::json::value(nullptr)},
      {"test_loss", test ? json_number(test->mean_loss) : boost::json::value(nullptr)},
      {"objective", objective},
      {"nonzero_weights", model.nonzero_weights()},
      {"search", std::move(searched)},
      {"measures", data->test ? boost::json::value(measures_json(measures, train.labels.labels))
                              : boost::json::value(nullptr)},
  };
  if (train.labels.is_numeric()) {
    report["train_rmse"] = train_rmse;
  }
  if (is_multilabel) {
    report["micro_f1"] = test ? json_number(test->f1->micro) : boost::json::value(nullptr);
    report["macro_f1"] = test ? json_number(test->f1->macro) : boost::json::value(nullptr);
    report["unknown_test_labels"] = data->unknown_test_labels;
  }
  // A model that cannot be written must not cost the report.
  int code = kDone;
  const auto check = [&](const std::expected<void, std::string>& written) {
    if (!written) code = complain("train", written.error(), kFailed);
  };
  if (model_file) check(write_model(*model_file, model, is_binary, learn.threads));
  if (weights_file) check(weights_file->commit(sgd::to_weights_csv(model, notes)));
  if (report_file) check(report_file->commit(http::json_text(report) + "\n"));
  if (code != kDone) return code;
  if (Interruption::is_wanted()) {
    const std::string saved = model_file ? options.model.string() + " has the model so far"
                                         : "the model was not saved, see --model";
    return complain("train", "interrupted: " + saved, kInterrupted);
  }
  if (is_verbose && !model_file && !weights_file && !report_file) {
    say(stdout, "the model was not saved; --model FILE saves it\n");
  }
  return code;
}

}  // namespace hogwild::daemon
