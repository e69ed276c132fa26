// The terminal output of `hogwild train`, and its reports in JSON and HTML.
#include <fmt/format.h>

#include <boost/json.hpp>
#include <cmath>
#include <cstdio>

#include "daemon/commands/train_job.hpp"
#include "daemon/log/console.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/report/html_report.hpp"
#include "daemon/report/metrics_report.hpp"
#include "daemon/training/worker_pool.hpp"
#include "http/util/json.hpp"
#include "sgd/job/defaults.hpp"
#include "sgd/job/exact_finish.hpp"
#include "sgd/job/stages/advice.hpp"
#include "sgd/job/stages/stop_rule.hpp"
#include "sgd/model/binary_model.hpp"

namespace hogwild::daemon {
namespace {

/// Returns the model's main test metric as a log field: RMSE for regression, otherwise accuracy.
LogField primary_metric_field(const sgd::EvaluationReport& evaluation) {
  if (evaluation.metrics.is_regression()) return {"test_rmse", evaluation.test_rmse};
  return {"test_accuracy", evaluation.test_accuracy};
}

/// Returns the loss and the regularization that the run starts with, for the user.
std::string describe_objective(const TrainJob& job) {
  const sgd::RunSettings& settings = job.spec.settings;
  std::string text = fmt::format("{} loss, lambda ", sgd::to_string(settings.loss));
  text += settings.finish == sgd::Finish::kExactWithLambda
              ? "from the data"
              : fmt::format("{:.6g}{}", settings.lambda, job.learn.lambda ? "" : " (automatic)");
  if (settings.l1 > 0) text += fmt::format(", l1 {}", settings.l1);
  if (!settings.class_weight.empty())
    text += ", class weights " + settings.class_weight.to_string();
  if (const auto reason = sgd::explain_missing_finish(job.spec); !reason.empty())
    text += fmt::format("; no exact passes, because {}", reason);
  return text;
}

/// Returns the warnings about the training and test data.
boost::json::array list_data_warnings(const TrainingData& data, const TrainResult& result) {
  boost::json::array warnings;
  for (const SensitiveText& warning : data.warnings) warnings.emplace_back(warning.text);
  if (!data.feature_warning.text.empty()) warnings.emplace_back(data.feature_warning.text);
  if (result.leak_warning) warnings.emplace_back(*result.leak_warning);
  return warnings;
}

/// Returns NodeReport::train.
boost::json::object describe_command(const TrainJob& job, const TrainingOutcome& trained,
                                     const TrainResult& result) {
  const LearnOptions& learn = job.learn;
  return {{"data", learn.train},
          {"test", learn.test},
          {"init", learn.init.string()},
          {"threads", learn.threads},
          {"instructions", sgd::to_string(learn.instructions)},
          {"load_seconds", job.data.load_s},
          {"nonzeros", trained.progress.nonzeros},
          {"unknown_test_labels", job.data.unknown_test_labels},
          {"data_warnings", list_data_warnings(job.data, result)},
          {"cross_validation", http::to_json(job.cross_validation)}};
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
  print_prose(stdout,
              fmt::format("{} rows, {} nonzeros, {} features, loaded in {:.3f} s; seed {}, {}",
                          train.rows.row_count(), train.rows.nonzero_count(),
                          train.rows.feature_count(), job.data.load_s, job.spec.settings.seed,
                          format_count(choose_worker_count(train.rows, job.spec, /*nodes=*/1,
                                                           job.learn.threads),
                                       "thread")));
  print_prose(stdout, describe_objective(job));
  if (const auto threshold = job.spec.settings.threshold) {
    const std::string positive =
        sgd::format_label(train.labels.positive(), sgd::parse_class_names(job.spec.recipe));
    print_prose(stdout,
                fmt::format("predicts \"{}\" if its probability exceeds {}", positive, *threshold));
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
  const sgd::EvaluationReport& evaluation = trained.evaluation;
  if (job.progress_format == ProgressFormat::kJson) {
    print_json_event(stdout, LogLevel::kEvaluations, "evaluation",
                     {{"t_seconds", progress.train_s},
                      {"epoch", job.spec.to_epochs(progress.updates)},
                      {"updates", progress.updates},
                      {"train_loss", progress.train_loss},
                      {"test_loss", evaluation.test_loss},
                      primary_metric_field(evaluation)});
  }
  if (job.progress_format != ProgressFormat::kText) return;
  const auto row = make_history_row(trained.history.back(), job.spec.to_epochs(progress.updates));
  http::HistoryRow previous;
  previous.t_seconds = before.train_s;
  previous.updates = before.updates;
  const auto f1 = if_finite(evaluation.micro_f1);
  print_to(stdout, "{}",
           format_evaluation_row(row, previous, sgd::is_regression(job.spec.settings.loss), f1));
  std::fflush(stdout);
}

void print_result(const TrainJob& job, const TrainingOutcome& trained, const TrainResult& result) {
  const sgd::EvaluationReport& evaluation = trained.evaluation;
  const sgd::Solution* const solution = evaluation.solution.get();
  const double objective = evaluation.objective;
  const double seconds = trained.progress.train_s;
  const bool has_test = job.data.test.has_value();
  if (job.progress_format == ProgressFormat::kJson) {
    print_json_event(
        stdout, LogLevel::kEvaluations, "result",
        {{"objective", objective},
         {"lambda", result.model.settings->lambda},
         {"optimality_gap", solution && solution->gap ? *solution->gap : sgd::kUnknown},
         {"diverged", evaluation.has_diverged},
         {"train_accuracy", evaluation.train_accuracy},
         primary_metric_field(evaluation),
         {"t_seconds", seconds},
         {"digest", sgd::compute_model_digest(result.model)},
         {"outcome", result.outcome.name()},
         {"outcome_reason", result.outcome.reason().value_or("")}});
  }
  if (job.progress_format != ProgressFormat::kText || !evaluation.is_checked) return;
  if (solution) print_prose(stdout, sgd::describe_finish(job.spec, *solution));
  std::string summary;
  if (result.model.is_regression()) {
    summary += fmt::format("objective {}, train RMSE {}", http::format_rounded(objective),
                           http::format_rounded(evaluation.train_rmse));
  } else {
    summary += fmt::format("objective {:.6f}, train accuracy {}", objective,
                           http::format_percent(evaluation.train_accuracy, "%"));
    if (has_test)
      summary += fmt::format(", test accuracy {}",
                             highlight(http::format_percent(evaluation.test_accuracy, "%")));
  }
  if (!std::isnan(evaluation.micro_f1)) {
    summary +=
        fmt::format(", micro-F1 {:.4f}, macro-F1 {:.4f}", evaluation.micro_f1, evaluation.macro_f1);
  }
  if (job.spec.settings.l1 > 0) {
    summary += fmt::format(", {} of {} weights are nonzero", result.model.nonzero_weights(),
                           job.spec.layout().sum_count());
  }
  print_highlighted(fmt::format("{}; trained in {:.4f} s", summary, seconds));
  if (job.cross_validation) {
    print_prose(stdout, format_cross_validation(*job.cross_validation));
  } else if (!has_test) {
    print_prose(stdout,
                fmt::format("{} on new rows is unknown without test data; --test 10% measures it",
                            result.model.is_regression() ? "the error" : "the accuracy"));
  }
  const auto advice = sgd::advise(job.spec, evaluation, trained.history, trained.stop_reason);
  if (advice && !evaluation.has_diverged) print_prose(stdout, *advice);
  const auto& labels = job.data.train->labels.labels;
  if (has_test)
    print_prose(stdout, format_metrics(evaluation.metrics, labels, result.feature_info.classes));
  print_prose(stdout,
              sgd::format_feature_importance(
                  sgd::rank_features(result.model, result.feature_info, result.column_shares),
                  result.model.is_regression()));
  if (result.leak_warning) print_prose(stdout, *result.leak_warning);
}

void print_json_warnings(const TrainJob& job, const TrainingOutcome& trained,
                         const TrainResult& result) {
  for (const boost::json::value& warning : list_data_warnings(job.data, result))
    report_data_warning(warning.get_string());
  const auto advice =
      sgd::advise(job.spec, trained.evaluation, trained.history, trained.stop_reason);
  if (advice && !trained.evaluation.has_diverged)
    print_json_event(stderr, LogLevel::kMinimal, "advice", {{"hint", *advice}});
}

NodeReport make_report(const TrainJob& job, const TrainingOutcome& trained,
                       const TrainResult& result) {
  NodeReport report = make_job_report(job.spec, trained.progress.updates, trained.evaluation);
  report.node.state = trained.stop_reason == sgd::stop_reason::kInterrupted ? "left" : "finished";
  report.train = describe_command(job, trained, result);
  ReportedResult& reported = report.result;
  // Unlike the report of a node, this one is never uploaded, so it may name a class.
  reported.measures = make_metrics_report(
      trained.evaluation.metrics, job.spec.constants.labels.labels, result.feature_info.classes);
  reported.outcome = result.outcome.name();
  reported.outcome_reason = result.outcome.reason();
  reported.digest = sgd::compute_model_digest(result.model);
  reported.nonzero_weights = result.model.nonzero_weights();
  reported.elapsed_seconds = trained.progress.train_s;
  reported.stop_reason = trained.stop_reason;
  reported.advice = sgd::advise(job.spec, trained.evaluation, trained.history, trained.stop_reason);
  return report;
}

std::string make_html_report(const TrainJob& job, const TrainingOutcome& trained,
                             const TrainResult& result) {
  const NodeReport report = make_report(job, trained, result);
  DataNames names = explain_model(result.model, result.feature_info, result.column_shares,
                                  trained.evaluation.metrics);
  names.train = job.learn.train;
  names.test = job.learn.test;
  return render_html_report(report, trained.history, /*files=*/{}, names);
}

}  // namespace hogwild::daemon
