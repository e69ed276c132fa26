#include "daemon/report/report_types.hpp"

#include <algorithm>
#include <array>
#include <cassert>
#include <chrono>
#include <cmath>

#include "daemon/os/exit_code.hpp"
#include "daemon/os/version.hpp"
#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/job/advice/advice.hpp"
#include "sgd/job/refinement.hpp"
#include "sgd/model/initial_model.hpp"

namespace hogwild::daemon {
namespace {

namespace json = boost::json;

/// The settings for which 0 means "not set".
constexpr std::array<std::string_view, 4> kOptionalSettings{"epochs", "max-time", "updates",
                                                            "min-loss"};

/// Converts the text of a setting to the JSON type that fits it.
json::value setting_to_json(std::string_view name, const std::string& text) {
  if (text.empty()) return {};
  if (text == "true" || text == "false") return text == "true";

  const json::string_view string = text;
  // Seeds and hashes may look like numbers, but must stay strings.
  if (name == "seed" || name == "init" || name == "recipe" || name == "positive") return string;
  // For these settings, 0 means "not set", which becomes null.
  if (text == "0" && std::ranges::find(kOptionalSettings, name) != kOptionalSettings.end()) {
    return {};
  }

  // Durations get a readable unit. --max-time is stored as a plain number of seconds.
  if (const auto time = http::parse_duration(text)) {
    return json::string(http::format_duration(*time));
  }
  const auto number = http::parse_finite_double(text);
  if (!number) return string;
  if (name == "max-time") {
    return json::string(http::format_duration(
        duration_cast<http::Duration>(std::chrono::duration<double>(*number))));
  }

  // Keep whole numbers as JSON integers.
  if (const auto count = http::parse_integer<std::int64_t>(text, 0, INT64_MAX)) return *count;
  return *number;
}

/// Returns the `run` object of report.json. A hash of 0 is unknown, and becomes null.
ReportedRun to_reported_run(const sgd::RunSpec& spec) {
  const auto format_hash = [](std::uint64_t hash) {
    return hash == 0 ? std::nullopt : std::optional(sgd::hex(hash));
  };
  const sgd::RunConstants& constants = spec.constants;
  ReportedRun run{.id = format_hash(spec.id.bits),
                  .rows = constants.rows,
                  .features = constants.preconditioner.size(),
                  .labels = constants.labels.labels.size(),
                  .multilabel = constants.labels.is_multilabel,
                  .train_fingerprint = format_hash(constants.train_fingerprint),
                  .test_fingerprint = format_hash(constants.test_fingerprint),
                  .row_scale = std::ldexp(1.0, constants.scale_exponent)};
  if (constants.is_task_unclear) run.is_task_unclear = true;
  return run;
}

/// Adds the --init model's metrics on the new rows to `result`, omitting any that are unknown.
void add_update_test(const sgd::UpdateTest& test, http::ResultInfo& result) {
  const auto set_if_known = [](auto& field, double value) {
    if (!std::isnan(value)) field = value;
  };
  set_if_known(result.init_loss, test.model.loss);
  set_if_known(result.init_accuracy, test.model.accuracy);
  set_if_known(result.init_rmse, test.model.rmse);
  set_if_known(result.init_baseline_loss, test.best_constant.loss);
  set_if_known(result.init_baseline_accuracy, test.best_constant.accuracy);
  set_if_known(result.init_baseline_rmse, test.best_constant.rmse);
}

/// Adds the number of training rows of the --init `model` to `result`, if the model records it.
void add_initial_rows(const sgd::LinearModel& model, http::ResultInfo& result) {
  // LinearModel::rows counts each row with its sample weight, so prefer the profile.
  const std::uint64_t rows =
      model.state ? static_cast<std::uint64_t>(std::min(model.state->profile.rows, 0x1p62))
                  : model.rows;
  if (rows > 0) result.init_rows = rows;
}

/// Returns the fields of report.json's `result` that are derived from the final `evaluation`.
http::ResultInfo to_reported_result(const sgd::RunSpec& spec, std::uint64_t updates,
                                    const sgd::EvaluationReport& evaluation) {
  http::ResultInfo result;
  result.updates = updates;
  result.epochs = spec.to_epochs(updates);

  result.test_accuracy = if_finite(evaluation.test_accuracy);
  result.test_rmse = if_finite(evaluation.test_rmse);
  result.test_loss = if_finite(evaluation.test_loss);
  if (spec.constants.labels.is_multilabel) {
    const sgd::Metrics& test = evaluation.metrics;
    result.micro_f1 = test.rows > 0 ? test.micro_f1() : sgd::kUnknown;
    result.macro_f1 = test.rows > 0 ? test.macro_f1() : sgd::kUnknown;
  }
  result.metrics = make_metrics_report(evaluation.metrics, spec.constants.labels.labels,
                                       sgd::list_class_names(spec.recipe));
  add_update_test(evaluation.update_test, result);
  if (spec.initial) add_initial_rows(spec.initial->model, result);

  result.objective = if_finite(evaluation.objective);
  result.train_loss = if_finite(evaluation.train_loss);
  result.train_accuracy = if_finite(evaluation.train_accuracy);
  result.train_rmse = if_finite(evaluation.train_rmse);

  if (evaluation.solution) {
    result.exact_passes = evaluation.solution->passes;
    result.convergence = sgd::describe_convergence(spec, *evaluation.solution);
    result.optimality_gap = evaluation.solution->gap;
    result.score_factor = evaluation.solution->score_factor;
  }
  result.far_from_optimum = sgd::is_far_from_optimum(evaluation);
  result.diverged = evaluation.has_diverged;
  return result;
}

/// Divides the elapsed time between SGD and the refinement. If there was a refinement, the last
/// point of `history` is its end, and the point before is the end of SGD.
void add_times(std::span<const sgd::HistoryPoint> history, http::ResultInfo& result) {
  result.elapsed_seconds = history.back().t_seconds;
  const bool has_refinement = history.size() > 1 && history.back().exact_passes > 0;
  result.sgd_seconds = history.end()[has_refinement ? -2 : -1].t_seconds;
  result.exact_seconds = *result.elapsed_seconds - *result.sgd_seconds;
}

}  // namespace

DataNames explain_model(const sgd::LinearModel& model, const sgd::FeatureInfo& info,
                        const sgd::Metrics& metrics) {
  DataNames names{.classes = model.class_names};
  for (const auto& [name, label, effect] : sgd::rank_features(model, info)) {
    names.effects.push_back({name, label, effect});
  }
  for (const auto& [actual, predicted] : metrics.predictions) {
    names.predictions.push_back({actual, predicted});
  }

  const sgd::SharedRecipe& recipe = model.recipe;
  if (!recipe) return names;
  names.classes = recipe->classes;
  names.label = recipe->label_column;
  return names;
}

void explain_terms(const sgd::LinearModel& model, const sgd::FeatureInfo& info, DataNames& names) {
  if (!model.recipe) return;
  names.charts = sgd::compute_term_charts(model, info);
  for (const auto& [name, label, effect] : sgd::rank_words(model, info)) {
    names.words.push_back({name, label, effect});
  }
}

json::object settings_to_json(const sgd::RunSettings& settings) {
  json::object result;
  for (const auto& [name, text] : settings.items()) result[name] = setting_to_json(name, text);
  return result;
}

int choose_exit_code(const sgd::Outcome& outcome, int cause) {
  using enum sgd::Shortfall;
  if (outcome.shortfall == kInterrupted) return cause == kDone ? kTerminated : cause;

  // Any other cause keeps its code, except for a SIGTERM that came too late to interrupt the run. A
  // supervisor must not repeat the job for that signal.
  if (cause != kDone && cause != kTerminated) return cause;

  if (!outcome.is_incomplete()) return kDone;
  if (outcome.shortfall == kUpdateRefused) return kBadData;
  const bool lacks_work = outcome.shortfall == kRowsMissing ||
                          outcome.shortfall == kUpdatesMissing || outcome.shortfall == kStepSkipped;
  return lacks_work ? kIncomplete : kFailed;
}

bool node_name_less(const std::string& name, const std::string& other) {
  return ::strverscmp(name.c_str(), other.c_str()) < 0;
}

void NodeReport::add_node(ReportedNode member) {
  const auto position =
      std::ranges::upper_bound(nodes, member.name, node_name_less, &ReportedNode::name);
  nodes.insert(position, std::move(member));
}

void NodeReport::remove_user_data() {
  data.reset();
  train = nullptr;
  if (result.metrics) result.metrics->positive_class.reset();
}

std::optional<std::string> find_link(const std::optional<ReportedLinks>& links,
                                     std::string_view name) {
  for (const auto& [file, link] : links.value_or(ReportedLinks())) {
    if (file == name) return link;
  }
  return {};
}

NodeReport make_job_report(const sgd::RunSpec& spec, std::uint64_t updates,
                           const sgd::EvaluationReport& evaluation,
                           std::span<const sgd::HistoryPoint> history,
                           sgd::StopReason stop_reason) {
  // Reports may be uploaded, so class names, which are user data, are replaced by class numbers.
  sgd::RunSettings settings = spec.settings;
  settings.class_weight =
      settings.class_weight.with_numeric_labels(sgd::list_class_names(spec.recipe));
  settings.lambda = spec.final_lambda(evaluation.solution.get());

  NodeReport report;
  report.version = version();
  report.run = to_reported_run(spec);
  report.task = sgd::name_task(settings.loss, spec.constants.labels.is_multilabel);
  report.link = sgd::to_string(sgd::traits(settings.loss).link);
  report.settings = settings_to_json(settings);
  report.result = to_reported_result(spec, updates, evaluation);
  if (settings.threshold || !settings.class_weight.empty()) {
    report.result.is_accuracy_misleading = true;
  }
  if (history.empty()) return report;

  add_times(history, report.result);
  report.result.stop_reason = to_string(stop_reason);
  report.result.advice = sgd::advise(spec, evaluation, history, stop_reason);
  return report;
}

http::HistoryRow make_history_row(const sgd::RunSpec& spec, const sgd::HistoryPoint& point) {
  return {.t_seconds = point.t_seconds,
          .updates = point.updates,
          .train_loss = if_finite(point.train_loss),
          .test_loss = if_finite(point.test_loss),
          .test_accuracy = if_finite(point.test_accuracy),
          .epoch = spec.to_epochs(point.updates),
          .test_rmse = if_finite(point.test_rmse),
          .test_r2 = if_finite(point.test_r2),
          .train_accuracy = if_finite(point.train_accuracy),
          .exact_passes = point.exact_passes};
}

std::vector<http::HistoryRow> make_history_rows(const sgd::RunSpec& spec,
                                                std::span<const sgd::HistoryPoint> history) {
  std::vector<http::HistoryRow> rows;
  for (const sgd::HistoryPoint& point : history) rows.push_back(make_history_row(spec, point));
  return rows;
}

std::vector<http::HistoryRow> thin_history(std::span<const http::HistoryRow> rows,
                                           std::size_t max_rows) {
  assert(max_rows >= 3);
  if (rows.size() <= max_rows) return {rows.begin(), rows.end()};

  // Thin out only the rows of SGD. The row of the refinement, if there is one, comes last.
  const std::size_t refinement_rows = rows.back().exact_passes > 0 ? 1 : 0;
  const std::size_t last_sgd_row = rows.size() - refinement_rows - 1;
  const std::size_t steps = max_rows - refinement_rows - 1;
  std::vector<http::HistoryRow> kept;
  for (std::size_t i = 0; i <= steps; ++i) kept.push_back(rows[i * last_sgd_row / steps]);
  if (refinement_rows > 0) kept.push_back(rows.back());
  return kept;
}

}  // namespace hogwild::daemon
