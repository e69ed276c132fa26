#include "daemon/training/state_evaluation.hpp"

#include "daemon/training/divergence.hpp"
#include "daemon/training/folds.hpp"
#include "sgd/job/exact_finish.hpp"
#include "sgd/learn/rule/update_rule.hpp"

namespace hogwild::daemon {
namespace {

/// Evaluates `weights` on the test rows, and stores the results in `report`.
void evaluate_test_rows(const sgd::Weights& weights, const sgd::UpdateRule& rule,
                        const sgd::TrainingRows& test, unsigned threads,
                        sgd::EvaluationReport& report) {
  const sgd::Evaluation result =
      sgd::evaluate(weights, test, rule.loss, threads, rule.class_weight);
  report.test_loss = result.mean_loss;
  report.test_loss_error = result.loss_error;
  report.test_accuracy = result.accuracy();
  if (result.regression) {
    report.test_rmse = result.regression->rmse;
    report.test_r2 = result.regression->r2;
    report.metrics = {.rows = result.rows, .regression = *result.regression};
  }
  if (result.f1) {
    report.micro_f1 = result.f1->micro;
    report.macro_f1 = result.f1->macro;
  }
}

/// Does the work of evaluate_state(). Throws sgd::UnreadableRows if it reaches such rows.
sgd::EvaluationReport evaluate_on(const sgd::EvaluationRequest& request, const sgd::RunSpec& spec,
                                  const sgd::UpdateRule& rule, const TrainingData* data,
                                  unsigned threads) {
  sgd::EvaluationReport report{.number = request.number};
  const bool has_test = data != nullptr && data->test;
  if (!has_test && !request.is_final) return report;
  sgd::Weights weights = sgd::compute_weights(request.sums, rule);
  const bool has_train = data != nullptr && data->train;
  if (request.is_final && has_train && spec.settings.finish != sgd::Finish::kNone) {
    report.solution = std::make_shared<const sgd::Solution>(
        sgd::finish_exactly(spec, data->train->rows, calibration_rows(spec), weights, threads));
    weights = report.solution->weights;
  }
  if (has_test) evaluate_test_rows(weights, rule, *data->test, threads, report);
  if (!request.is_final) return report;
  sgd::UpdateRule final_rule = rule;
  if (report.solution) final_rule.lambda *= report.solution->lambda_ratio;
  FinalModel model{weights, request.sums.updates()};
  if (has_train) {
    model.loss = measure_training_loss(weights, spec, rule, data->train->rows, threads);
  }
  report.has_diverged = has_diverged(model, spec, final_rule, data, threads);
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
  }
  return report;
}

}  // namespace

sgd::EvaluationReport evaluate_state(const sgd::EvaluationRequest& request,
                                     const sgd::RunSpec& spec, const sgd::UpdateRule& rule,
                                     const TrainingData* data, unsigned threads) {
  try {
    return evaluate_on(request, spec, rule, data, threads);
  } catch (const sgd::UnreadableRows&) {
    // The model is still worth having. Do without the training rows, and then without any rows.
    if (!data->train) return evaluate_on(request, spec, rule, nullptr, threads);
    const TrainingData test_only{.test = data->test};
    return evaluate_state(request, spec, rule, &test_only, threads);
  }
}

}  // namespace hogwild::daemon
