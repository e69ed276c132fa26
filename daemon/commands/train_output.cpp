// What `hogwild train` prints, and the report that it writes.
#include <fmt/format.h>

#include <boost/json.hpp>
#include <cstdio>

#include "daemon/commands/train_job.hpp"
#include "daemon/host/console.hpp"
#include "daemon/host/messages.hpp"
#include "daemon/host/version.hpp"
#include "daemon/report/measures_report.hpp"
#include "daemon/training/worker_pool.hpp"
#include "http/json.hpp"

namespace hogwild::daemon {
namespace {

/// The figure that a model is judged by, in a line for programs.
LogField judged_field(const Trained& trained) {
  if (trained.test && trained.test->regression)
    return {"test_rmse", trained.test->regression->rmse};
  return {"test_accuracy", trained.test_accuracy()};
}

}  // namespace

Shown shown_for(const Options& options) {
  if (options.log.level == 0 || options.model == "-" || options.weights == "-" ||
      options.report == "-") {
    return Shown::kNothing;
  }
  return options.log.format == LogFormat::kJson ? Shown::kJson : Shown::kText;
}

void print_start(const TrainJob& job) {
  if (job.shown != Shown::kText) return;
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

void print_evaluation(const TrainJob& job, const Trained& now, bool is_first) {
  const LocalProgress& progress = now.progress;
  if (job.shown == Shown::kJson) {
    say_event(stdout, LogLevel::kEvaluations, "evaluation",
              {{"t_seconds", progress.train_s},
               {"epoch", job.epochs_of(progress.updates)},
               {"updates", progress.updates},
               {"train_loss", progress.train_loss},
               {"test_loss", now.test_loss()},
               judged_field(now)});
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

void print_result(const TrainJob& job, const Trained& trained, const TrainResult& result) {
  const auto& [progress, weights, test, losses, fit, objective, diverged] = trained;
  if (job.shown == Shown::kJson) {
    say_event(stdout, LogLevel::kEvaluations, "result",
              {{"objective", objective},
               {"diverged", diverged},
               {"train_accuracy", fit.accuracy()},
               judged_field(trained),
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
  const std::string search = job.search.is_null() ? "--cv 5 --lambda 1e-4,1e-3,1e-2,1e-1" : "";
  const std::string advice = sgd::advice_of(losses, result.measures, search);
  if (!advice.empty() && !diverged) say(stdout, "{}\n", advice);
  const auto& labels = job.data.train->labels.labels;
  if (test) say(stdout, "{}", measures_text(result.measures, labels, result.notes.classes));
  say(stdout, "{}",
      sgd::effects_text(sgd::main_effects(result.model, result.notes),
                        result.measures.errors_left()));
}

boost::json::object report_of(const TrainJob& job, const Trained& trained,
                              const TrainResult& result) {
  const LearnOptions& learn = job.learn;
  const sgd::TrainingSet& train = *job.data.train;
  const auto& test = trained.test;
  boost::json::object report = {
      {"version", std::string(version())},
      {"train", learn.train},
      {"test", learn.test},
      {"loss", sgd::to_string(learn.loss)},
      {"lambda", job.info.settings.lambda},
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
      {"diverged", trained.has_diverged},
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

}  // namespace hogwild::daemon
