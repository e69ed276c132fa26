// The terminal output of `hogwild train`, and its report.
#include <fmt/format.h>
#include <unistd.h>

#include <boost/json.hpp>
#include <cstdio>

#include "daemon/commands/train_job.hpp"
#include "daemon/log/console.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/log/load_display.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/report/result_events.hpp"
#include "daemon/training/worker_pool.hpp"
#include "http/util/json.hpp"
#include "sgd/job/defaults.hpp"
#include "sgd/job/export_model.hpp"
#include "sgd/job/stages/leak_warning.hpp"
#include "sgd/job/stages/stop_rule.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::daemon {
namespace {

/// Returns the sink that prints the events of `job` as JSON.
EventSink make_json_sink(const TrainJob& job) {
  return [&job](LogLevel level, std::string_view event, std::span<const LogField> fields) {
    if (job.progress_format == ProgressFormat::kJson &&
        static_cast<int>(level) <= job.options.log.level)
      print_json_event(stdout, level, event, {fields.begin(), fields.end()});
  };
}

/// Returns the loss and the regularization that the run starts with, for the user.
std::string describe_objective(const TrainJob& job) {
  const sgd::RunSettings& settings = job.spec.settings;
  std::string text = fmt::format("{} loss, lambda ", sgd::to_string(settings.loss));
  text += settings.finish == sgd::Finish::kExactWithLambda
              ? "from the data"
              : fmt::format("{:.6g}{}", settings.lambda,
                            settings.is_lambda_automatic ? " (automatic)" : "");
  if (settings.l1 > 0) text += fmt::format(", l1 {}", settings.l1);
  if (!settings.class_weight.empty())
    text += ", class weights " + settings.class_weight.to_string();
  return text;
}

/// Returns the warnings about the training and test data.
boost::json::array list_data_warnings(const TrainingData& data, const DataNames& names) {
  boost::json::array warnings;
  for (const SensitiveText& warning : data.warnings) warnings.emplace_back(warning.text);
  if (!data.feature_warning.text.empty()) warnings.emplace_back(data.feature_warning.text);
  if (names.leak_warning) warnings.emplace_back(*names.leak_warning);
  return warnings;
}

/// Returns NodeReport::train.
boost::json::object describe_command(const TrainJob& job, const TrainingOutcome& trained,
                                     const DataNames& names) {
  const LearnOptions& learn = job.learn;
  return {{"data", learn.train},
          {"test", learn.test},
          {"init", learn.init.string()},
          {"threads", learn.threads},
          {"instructions", sgd::to_string(learn.instructions)},
          {"nonzeros", trained.progress.nonzeros},
          {"unknown_test_labels", job.data.count_unknown_test_labels()},
          {"data_warnings", list_data_warnings(job.data, names)},
          {"cross_validation", http::to_json(job.cross_validation)}};
}

}  // namespace

ProgressFormat select_progress_format(const Options& options) {
  if (options.model == "-" || options.weights == "-" || options.report == "-") {
    return ProgressFormat::kNone;
  }
  return options.log.format == LogFormat::kJson ? ProgressFormat::kJson : ProgressFormat::kText;
}

void print_start(const TrainJob& job) {
  if (!job.prints_text(1)) return;
  const sgd::TrainingRows& rows = *job.data.train;
  const sgd::LabelEncoding& labels = job.spec.constants.labels;
  const std::string classes = labels.output_count() == 1
                                  ? ""
                                  : fmt::format(", {} {}", labels.labels.size(),
                                                labels.is_multilabel ? "labels" : "classes");
  print_prose(stdout, fmt::format("{} rows, {} nonzeros, {} features{}; seed {}, {}",
                                  rows.row_count(), rows.nonzero_count(), rows.feature_count(),
                                  classes, job.spec.settings.seed,
                                  format_count(choose_worker_count(rows, job.spec,
                                                                   /*nodes=*/1, job.learn.threads),
                                               "thread")));
  print_prose(stdout, describe_objective(job));
  if (const auto threshold = job.spec.settings.threshold) {
    const std::string positive =
        sgd::format_label(labels.positive(), sgd::list_class_names(job.spec.recipe));
    print_prose(stdout,
                fmt::format("predicts \"{}\" if its probability exceeds {}", positive, *threshold));
  }
  if (job.data.count_unknown_test_labels() > 0) {
    print_prose(stdout,
                fmt::format("{} test labels do not occur in the training data and count as wrong",
                            job.data.count_unknown_test_labels()));
  }
  if (const auto& initial = job.spec.initial) {
    print_prose(stdout, fmt::format("starts from {}, {} nonzero weights; it counts as {:.0f} rows",
                                    job.learn.init.string(), initial->model.nonzero_weights(),
                                    initial->weigh(job.spec.constants.total_weight())));
  }
}

void print_evaluation(const TrainJob& job, const TrainingOutcome& trained, EvaluationTable& table) {
  log_last_evaluation(job.spec, trained.history, make_json_sink(job));
  if (!job.prints_text(1)) return;
  const http::HistoryRow row = make_history_row(job.spec, trained.history.back());
  if (job.prints_text(2) || !terminal_size(STDOUT_FILENO)) {
    print_to(stdout, "{}", table.format({&row, 1}));
    std::fflush(stdout);
  } else if (row.exact_passes == 0) {
    draw_status_line(fmt::format("training  epoch {:.0f}, {}", *row.epoch, format_quality(row)));
  }
}

TrainResult make_result(const TrainJob& job, const TrainingOutcome& trained) {
  const sgd::EvaluationReport& evaluation = trained.evaluation;
  const sgd::StopReason reason = trained.stop_reason.value_or(sgd::StopReason::kEpochs);
  const bool is_interrupted = reason == sgd::StopReason::kInterrupted;
  TrainResult result;
  auto& [model, bytes, feature_info, outcome, report] = result;
  model = sgd::to_linear_model({trained.sums, evaluation.solution}, job.spec, trained.rule,
                               &job.data.encoding->index, job.learn.threads);
  feature_info = sgd::make_feature_info(model, job.spec);
  outcome = sgd::derive_outcome(job.spec, evaluation, {reason});

  report = make_job_report(job.spec, trained.progress.updates, evaluation, trained.history, reason);
  report.node.state = is_interrupted ? "left" : "finished";
  report.history = make_history_rows(job.spec, trained.history);
  report.data = explain_model(model, feature_info, evaluation.column_shares, evaluation.metrics);
  report.data->train = job.learn.train;
  report.data->test = job.learn.test;
  report.data->leak_warning = sgd::describe_leak(job.spec, model, evaluation);
  report.train = describe_command(job, trained, *report.data);
  report.result.outcome = outcome.name();
  report.result.outcome_reason = outcome.reason();
  bytes = sgd::serialize_model(model);
  report.result.digest = sgd::compute_model_digest(bytes);
  report.result.nonzero_weights = model.nonzero_weights();
  report.result.reading_seconds = job.reading_s;
  return result;
}

void print_result(const TrainJob& job, const NodeReport& report, const ResultPaths& paths) {
  if (use_json_errors) {
    for (const boost::json::value& warning : report.train.at("data_warnings").as_array())
      report_data_warning(warning.get_string());
    if (report.result.advice && !report.result.diverged)
      print_json_event(stderr, LogLevel::kMinimal, "advice", {{"hint", *report.result.advice}});
  }
  log_result(report, /*directory=*/{}, make_json_sink(job));
  if (job.prints_text(2)) print_prose(stdout, format_details(report));
  if (job.prints_text(1)) print_to(stdout, "\n");
  if (job.prints_text(0)) print_summary(stdout, summarize_result(report, paths));
}

}  // namespace hogwild::daemon
