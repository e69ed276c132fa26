#include "daemon/report/report_types.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <cstring>

#include "daemon/os/exit_code.hpp"
#include "daemon/os/version.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/job/stages/advice.hpp"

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
  if (name == "seed" || name == "init" || name == "recipe") return string;
  if (text == "0" && std::ranges::find(kOptionalSettings, name) != kOptionalSettings.end())
    return {};
  if (const auto time = http::parse_duration(text))
    return json::string(http::format_duration(*time));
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

ReportedRun to_reported_run(const sgd::RunSpec& spec) {
  const auto format_hash = [](std::uint64_t hash) {
    return hash == 0 ? std::nullopt : std::optional(sgd::hex(hash));
  };
  const sgd::RunConstants& constants = spec.constants;
  return {.id = format_hash(spec.id.bits),
          .rows = constants.rows,
          .features = constants.preconditioner.size(),
          .labels = constants.labels.labels.size(),
          .multilabel = constants.labels.is_multilabel,
          .train_fingerprint = format_hash(constants.train_fingerprint),
          .test_fingerprint = format_hash(constants.test_fingerprint),
          .row_scale = std::ldexp(1.0, constants.scale_exponent)};
}

ReportedResult to_reported_result(const sgd::RunSpec& spec, std::uint64_t updates,
                                  const sgd::EvaluationReport& evaluation) {
  ReportedResult result;
  result.updates = updates;
  result.epochs = spec.to_epochs(updates);
  result.test_accuracy = evaluation.test_accuracy;
  result.test_loss = evaluation.test_loss;
  if (spec.constants.labels.is_multilabel) {
    result.micro_f1 = evaluation.micro_f1;
    result.macro_f1 = evaluation.macro_f1;
  }
  result.measures = make_metrics_report(evaluation.metrics, spec.constants.labels.labels);
  result.objective = evaluation.objective;
  result.train_loss = evaluation.train_loss;
  result.train_accuracy = evaluation.train_accuracy;
  result.train_rmse = evaluation.train_rmse;
  if (evaluation.solution) {
    result.exact_passes = evaluation.solution->passes;
    result.optimality_gap = evaluation.solution->gap;
  }
  result.far_from_optimum = sgd::is_far_from_optimum(evaluation);
  result.diverged = evaluation.has_diverged;
  return result;
}

}  // namespace

json::object settings_to_json(const sgd::RunSettings& settings) {
  json::object result;
  for (const auto& [name, text] : settings.items()) result[name] = setting_to_json(name, text);
  if (settings.lambda == sgd::kAutomaticLambda) result["lambda"] = nullptr;  // not chosen yet
  return result;
}

int choose_exit_code(const sgd::Outcome& outcome, int cause) {
  using enum sgd::Shortfall;
  if (outcome.shortfall == kInterrupted) return cause == kDone ? kTerminated : cause;
  // SIGTERM came too late to interrupt the run, so a supervisor must not repeat the job for it.
  if (cause != kDone && cause != kTerminated) return cause;
  if (!outcome.is_incomplete()) return kDone;
  const bool lacks_work = outcome.shortfall == kRowsMissing || outcome.shortfall == kStepSkipped;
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

std::optional<std::string> find_link(const std::optional<ReportedLinks>& links,
                                     std::string_view name) {
  for (const auto& [file, link] : links.value_or(ReportedLinks())) {
    if (file == name) return link;
  }
  return {};
}

NodeReport make_job_report(const sgd::RunSpec& spec, std::uint64_t updates,
                           const sgd::EvaluationReport& evaluation) {
  // Reports may be uploaded, so class names, which are user data, are replaced by class numbers.
  sgd::RunSettings settings = spec.settings;
  settings.class_weight =
      settings.class_weight.with_numeric_labels(sgd::parse_class_names(spec.recipe));
  settings.lambda = spec.final_lambda(evaluation.solution.get());
  NodeReport report;
  report.version = version();
  report.run = to_reported_run(spec);
  report.settings = settings_to_json(settings);
  report.result = to_reported_result(spec, updates, evaluation);
  return report;
}

}  // namespace hogwild::daemon
