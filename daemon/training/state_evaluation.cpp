#include "daemon/training/state_evaluation.hpp"

#include "daemon/training/divergence.hpp"
#include "daemon/training/folds.hpp"
#include "sgd/job/exact_finish.hpp"
#include "sgd/learn/rule/update_rule.hpp"

namespace hogwild::daemon {
namespace {

/// Does the work of evaluate_state(). Throws sgd::UnreadableRows if it reaches such rows.
sgd::EvaluationReport evaluate_on(const sgd::EvaluationRequest& request, const sgd::RunSpec& spec,
                                  const sgd::UpdateRule& rule, const TrainingData* data,
                                  const sgd::FinishOptions& resources) {
  const unsigned threads = resources.threads;
  sgd::EvaluationReport report{.number = request.number};
  const bool has_test = data != nullptr && data->test;
  if (!has_test && !request.is_final) return report;
  sgd::Weights weights = sgd::compute_weights(*request.sums, rule);
  const bool has_train = data != nullptr && data->train && !request.is_test_only;
  if (request.is_final && has_train && spec.settings.finish != sgd::Finish::kNone &&
      !request.skips_finish) {
    report.solution = std::make_shared<const sgd::Solution>(
        sgd::finish_exactly(spec, data->train->rows, calibration_rows(spec), weights, resources));
    weights = report.solution->weights;
  }
  if (has_test) {
    sgd::set_test_results(
        sgd::evaluate(weights, *data->test, rule.loss, threads, rule.class_weight), report);
  }
  if (!request.is_final) return report;
  sgd::UpdateRule final_rule = rule;
  if (report.solution) final_rule.lambda *= report.solution->lambda_ratio;
  FinalModel model{weights, request.sums->updates()};
  if (has_train) {
    model.loss = measure_training_loss(weights, spec, rule, data->train->rows, threads);
  }
  report.has_diverged =
      !request.is_test_only && has_diverged(model, spec, final_rule, data, threads);
  if (data == nullptr) return report;
  // With --shard, no node has all rows, so the objective is unknown.
  if (data->train && !spec.settings.is_sharded) {
    report.objective = sgd::objective(weights, final_rule, model.loss.mean);
    report.sigmoids = calibrate(*data, spec, weights, threads);
    if (!report.solution) report.excess = sgd::estimate_excess(spec, data->train->rows, weights);
  }
  if (data->test && !sgd::is_regression(rule.loss)) {
    const auto sigmoids = sgd::resolve_sigmoids(rule.loss, report.sigmoids, weights.output_count());
    report.metrics = sgd::compute_metrics(weights, *data->test, sigmoids, threads);
    if (!spec.settings.has_private_test) report.metrics.score_quantiles = {};  // Nothing is merged.
  }
  return report;
}

}  // namespace

sgd::EvaluationReport evaluate_state(const sgd::EvaluationRequest& request,
                                     const sgd::RunSpec& spec, const sgd::UpdateRule& rule,
                                     const TrainingData* data,
                                     const sgd::FinishOptions& resources) {
  try {
    return evaluate_on(request, spec, rule, data, resources);
  } catch (const sgd::UnreadableRows&) {
    // The model is still worth having. Do without the training rows, and then without any rows.
    if (!data->train) return evaluate_on(request, spec, rule, nullptr, resources);
    const TrainingData test_only{.test = data->test};
    return evaluate_state(request, spec, rule, &test_only, resources);
  }
}

}  // namespace hogwild::daemon
