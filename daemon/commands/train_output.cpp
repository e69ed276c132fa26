// The terminal output of `hogwild train`, and its reports in JSON and HTML.
#include <fmt/format.h>

#include <boost/json.hpp>
#include <cstdio>

#include "daemon/commands/train_job.hpp"
#include "daemon/log/console.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/os/version.hpp"
#include "daemon/report/html_report.hpp"
#include "daemon/report/metrics_report.hpp"
#include "daemon/training/worker_pool.hpp"
#include "http/util/json.hpp"
#include "sgd/job/exact_finish.hpp"

namespace hogwild::daemon {
namespace {

/// Returns the model's main test metric as a log field: RMSE for regression, otherwise accuracy.
LogField primary_metric_field(const TrainingOutcome& trained) {
  if (trained.test && trained.test->regression)
    return {"test_rmse", trained.test->regression->rmse};
  return {"test_accuracy", trained.test_accuracy()};
}

/// Returns the proven bound on the relative distance from the minimum, or sgd::kUnknown.
double optimality_gap(const TrainingOutcome& trained) {
  return trained.solution ? trained.solution->gap.value_or(sgd::kUnknown) : sgd::kUnknown;
}

/// Returns the loss and the regularization that the run starts with, for the user.
std::string describe_objective(const TrainJob& job) {
  const sgd::RunSettings& settings = job.spec.settings;
  std::string text = fmt::format("{} loss, lambda ", sgd::to_string(settings.loss));
  text += settings.finish == sgd::Finish::kExactWithLambda
              ? "from the data"
              : fmt::format("{:.6g}{}", settings.lambda,
                            job.learn.lambda.empty() ? " (automatic)" : "");
  if (settings.l1 > 0) text += fmt::format(", l1 {}", settings.l1);
  if (!settings.class_weight.empty())
    text += ", class weights " + settings.class_weight.to_string();
  return text;
}

/// Returns the warnings about the training and test data, for the report.
boost::json::array list_data_warnings(const TrainingData& data) {
  boost::json::array warnings;
  for (const SensitiveText& warning : data.warnings) warnings.emplace_back(warning.text);
  if (!data.feature_warning.text.empty()) warnings.emplace_back(data.feature_warning.text);
  return warnings;
}

ReportedResult make_reported_result(const TrainJob& job, const TrainingOutcome& trained,
                                    const TrainResult& result) {
  ReportedResult reported;
  reported.updates = trained.progress.updates;
  reported.epochs = job.to_epochs(trained.progress.updates);
  reported.test_accuracy = trained.test_accuracy();
  reported.test_loss = trained.test_loss();
  reported.measures = make_metrics_report(result.metrics, job.data.train->labels.labels);
  if (job.options.has_train_metrics) reported.objective = trained.objective;
  if (trained.solution) reported.optimality_gap = trained.solution->gap;
  reported.nonzero_weights = result.model.nonzero_weights();
  reported.elapsed_seconds = trained.progress.train_s;
  reported.diverged = trained.has_diverged;
  const std::string advice =
      trained.has_diverged ? std::string(sgd::kDivergedWarning) : find_advice(job, trained, result);
  if (!advice.empty()) reported.advice = advice;
  return reported;
}

}  // namespace

ProgressFormat select_progress_format(const Options& options) {
  if (options.log.level == 0 || options.model == "-" || options.weights == "-" ||
      options.report == "-") {
    return ProgressFormat::kNone;
  }
  return options.log.format == LogFormat::kJson ? ProgressFormat::kJson : ProgressFormat::kText;
}

void print_start(const TrainJob& job) {
  if (job.progress_format != ProgressFormat::kText) return;
  const sgd::TrainingSet& train = *job.data.train;
  print_prose(
      stdout,
      fmt::format("{} rows, {} nonzeros, {} features, loaded in {:.3f} s; seed {}, {}",
                  train.rows.row_count(), train.rows.nonzero_count(), train.rows.feature_count(),
                  job.data.load_s, job.spec.settings.seed,
                  format_count(choose_worker_count(train.rows, job.learn.threads), "thread")));
  print_prose(stdout, describe_objective(job));
  if (const auto rows = calibration_rows(job.spec).count(); rows > 0) {
    print_prose(stdout, fmt::format("{} rows are used to calibrate the probabilities", rows));
  }
  if (train.labels.output_count() > 1) {
    print_prose(stdout, fmt::format("{} {}", train.labels.labels.size(),
                                    train.labels.is_multilabel ? "labels" : "classes"));
  }
  if (job.data.unknown_test_labels > 0) {
    print_prose(stdout,
                fmt::format("{} test labels do not occur in the training data and count as wrong",
                            job.data.unknown_test_labels));
  }
  if (!job.initial) return;
  const auto prior_rows = job.spec.settings.init_rows();
  print_prose(stdout,
              fmt::format("starts from {}, {} nonzero weights{}", job.initial->path,
                          job.initial->model.nonzero_weights(),
                          prior_rows ? fmt::format("; it counts as {} rows", *prior_rows) : ""));
  // A model summarizes a small data set poorly; see docs/algorithm.md on warm starts.
  constexpr std::uint64_t kFewRows = 100'000;
  if (prior_rows && job.spec.rows_learned() < kFewRows && !job.learn.forget) {
    print_prose(stdout, "with so few rows, training on all files at once gives a better model");
  }
}

void print_evaluation(const TrainJob& job, const TrainingOutcome& trained,
                      const LocalProgress& before) {
  const LocalProgress& progress = trained.progress;
  if (job.progress_format == ProgressFormat::kJson) {
    print_json_event(stdout, LogLevel::kEvaluations, "evaluation",
                     {{"t_seconds", progress.train_s},
                      {"epoch", job.to_epochs(progress.updates)},
                      {"updates", progress.updates},
                      {"train_loss", progress.train_loss},
                      {"test_loss", trained.test_loss()},
                      primary_metric_field(trained)});
  }
  if (job.progress_format != ProgressFormat::kText) return;
  http::HistoryRow row{progress.train_s,        progress.updates,
                       progress.train_loss,     trained.test_loss(),
                       trained.test_accuracy(), job.to_epochs(progress.updates)};
  http::HistoryRow previous;
  previous.t_seconds = before.train_s;
  previous.updates = before.updates;
  if (trained.test && trained.test->regression) row.test_rmse = trained.test->regression->rmse;
  const auto f1 =
      trained.test && trained.test->f1 ? std::optional(trained.test->f1->micro) : std::nullopt;
  print_to(stdout, "{}",
           format_evaluation_row(row, previous, sgd::is_regression(job.spec.settings.loss), f1));
  std::fflush(stdout);
}

std::string find_advice(const TrainJob& job, const TrainingOutcome& trained,
                        const TrainResult& result) {
  const std::string search = job.search.is_null() ? "--cv 5 --lambda 1e-4,1e-3,1e-2,1e-1" : "";
  const std::string advice = sgd::describe_excess(job.spec, trained.excess);
  return advice.empty() ? sgd::diagnose_model(trained.losses, result.metrics, search) : advice;
}

void print_result(const TrainJob& job, const TrainingOutcome& trained, const TrainResult& result) {
  const auto& [progress, weights, test, losses, train_evaluation, objective, diverged, solution,
               excess, history] = trained;
  if (job.progress_format == ProgressFormat::kJson) {
    print_json_event(stdout, LogLevel::kEvaluations, "result",
                     {{"objective", objective},
                      {"lambda", result.model.settings->lambda},
                      {"optimality_gap", optimality_gap(trained)},
                      {"diverged", diverged},
                      {"train_accuracy", train_evaluation.accuracy()},
                      primary_metric_field(trained),
                      {"t_seconds", progress.train_s}});
  }
  if (job.progress_format != ProgressFormat::kText) return;
  if (solution) print_prose(stdout, sgd::describe_finish(job.spec, *solution));
  std::string summary;
  if (train_evaluation.regression) {
    summary += fmt::format("objective {}, train RMSE {}", http::format_rounded(objective),
                           http::format_rounded(train_evaluation.regression->rmse));
  } else {
    summary += fmt::format("objective {:.6f}, train accuracy {}", objective,
                           http::format_percent(train_evaluation.accuracy(), "%"));
    if (test)
      summary +=
          fmt::format(", test accuracy {}", highlight(http::format_percent(test->accuracy(), "%")));
  }
  if (test && test->f1) {
    summary += fmt::format(", micro-F1 {:.4f}, macro-F1 {:.4f}", test->f1->micro, test->f1->macro);
  }
  if (job.spec.settings.l1 > 0) {
    summary += fmt::format(", {} of {} weights are nonzero", result.model.nonzero_weights(),
                           weights.w.size());
  }
  print_prose(stdout, fmt::format("{}; trained in {:.4f} s", summary, progress.train_s));
  if (!test && job.options.folds == 0) {
    print_prose(stdout,
                fmt::format("{} on new rows is unknown without test data; --test 10% measures it",
                            train_evaluation.regression ? "the error" : "the accuracy"));
  }
  const std::string advice = find_advice(job, trained, result);
  if (!advice.empty() && !diverged) print_prose(stdout, advice);
  const auto& labels = job.data.train->labels.labels;
  if (test)
    print_prose(stdout, format_metrics(result.metrics, labels, result.feature_info.classes));
  print_prose(stdout, sgd::format_feature_importance(
                          sgd::rank_features(result.model, result.feature_info),
                          result.metrics.relative_error(), result.model.is_regression()));
}

boost::json::object make_report(const TrainJob& job, const TrainingOutcome& trained,
                                const TrainResult& result) {
  const LearnOptions& learn = job.learn;
  const sgd::TrainingSet& train = *job.data.train;
  const auto& test = trained.test;
  boost::json::object report = {
      {"version", std::string(version())},
      {"train", learn.train},
      {"test", learn.test},
      {"loss", sgd::to_string(job.spec.settings.loss)},
      {"lambda", result.model.settings->lambda},
      {"l1", job.spec.settings.l1},
      {"class_weight", learn.class_weight.to_string()},
      {"init", learn.init.string()},
      {"bias", learn.bias},
      {"seed", std::to_string(job.spec.settings.seed)},
      {"threads", learn.threads},
      {"instructions", sgd::to_string(learn.instructions)},
      {"rows", train.rows.row_count()},
      {"calibration_rows", calibration_rows(job.spec).count()},
      {"features", train.rows.feature_count()},
      {"labels", train.labels.labels.size()},
      {"multilabel", train.labels.is_multilabel},
      {"load_s", job.data.load_s},
      {"train_s", trained.progress.train_s},
      {"updates", trained.progress.updates},
      {"epochs", job.to_epochs(trained.progress.updates)},
      {"nonzeros", trained.progress.nonzeros},
      {"train_accuracy", trained.train_evaluation.accuracy()},
      {"train_loss", trained.train_evaluation.mean_loss},
      {"test_accuracy", trained.test_accuracy()},
      {"test_loss", trained.test_loss()},
      {"objective", trained.objective},
      {"exact_passes", trained.solution ? trained.solution->passes : 0},
      {"optimality_gap", optimality_gap(trained)},
      {"warning", sgd::describe_excess(job.spec, trained.excess)},
      {"data_warnings", list_data_warnings(job.data)},
      {"diverged", trained.has_diverged},
      {"nonzero_weights", result.model.nonzero_weights()},
      {"search", job.search},
      {"measures", http::to_json(make_metrics_report(result.metrics, train.labels.labels))},
  };
  if (trained.train_evaluation.regression)
    report["train_rmse"] = trained.train_evaluation.regression->rmse;
  if (!job.options.has_train_metrics) {
    for (const auto* key : {"objective", "train_accuracy", "train_loss", "train_rmse"})
      report.erase(key);
  }
  if (train.labels.is_multilabel) {
    report["micro_f1"] = test ? test->f1->micro : sgd::kUnknown;
    report["macro_f1"] = test ? test->f1->macro : sgd::kUnknown;
    report["unknown_test_labels"] = job.data.unknown_test_labels;
  }
  return report;
}

std::string make_html_report(const TrainJob& job, const TrainingOutcome& trained,
                             const TrainResult& result) {
  const bool is_interrupted = *job.limits.is_interrupted;
  sgd::RunSettings settings = job.spec.settings;
  settings.lambda = result.model.settings->lambda;
  NodeReport report;
  report.node.state = is_interrupted ? "left" : "finished";
  report.version = version();
  report.run = to_reported_run(job.spec);
  report.settings = settings_to_json(settings);
  report.result = make_reported_result(job, trained, result);
  if (is_interrupted) report.result.stop_reason = "interrupted";
  const DataNames names{job.learn.train, result.feature_info.classes,
                        to_feature_effects(sgd::rank_features(result.model, result.feature_info))};
  return render_html_report(report, trained.history, /*files=*/{}, names);
}

}  // namespace hogwild::daemon
