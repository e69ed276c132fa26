#include "daemon/training/state_evaluation.hpp"

#include <vector>

#include "daemon/training/divergence.hpp"
#include "sgd/learn/rule.hpp"

namespace hogwild::daemon {
namespace {

/// Measures every candidate of a state on the test rows. `report` gets the measures of the best
/// one.
void measure_candidates(const sgd::SumsImage& image, const sgd::Rule& rule,
                        const sgd::TrainingRows& test, unsigned threads,
                        sgd::EvaluationReport& report) {
  std::vector<sgd::Evaluation> found;
  std::vector<double> losses;
  for (std::uint32_t candidate = 0; candidate < rule.candidate_count(); ++candidate) {
    const sgd::Weights weights = sgd::weights_of(image, rule, candidate);
    found.push_back(sgd::evaluate(weights, test, rule.loss, threads, rule.class_weight));
    losses.push_back(found.back().mean_loss);
    if (rule.candidate_count() == 1) break;  // nothing to choose
    const auto& regression = found.back().regression;
    report.candidates.push_back({found.back().mean_loss, found.back().accuracy(),
                                 regression ? regression->rmse : sgd::kUnknown});
  }
  report.candidate = sgd::best_candidate(losses, rule.lambda).value_or(report.candidate);
  const sgd::Evaluation& best = found[report.candidate];
  report.test_loss = best.mean_loss;
  report.test_accuracy = best.accuracy();
  if (best.regression) {
    report.test_rmse = best.regression->rmse;
    report.test_r2 = best.regression->r2;
    report.measures = {.rows = best.rows, .regression = *best.regression};
  }
  if (best.f1) {
    report.micro_f1 = best.f1->micro;
    report.macro_f1 = best.f1->macro;
  }
}

}  // namespace

sgd::EvaluationReport evaluate_state(const sgd::EvaluationRequest& request,
                                     const sgd::RunInfo& info, const sgd::Rule& rule,
                                     const TrainingData* data, unsigned threads) {
  sgd::EvaluationReport report{.number = request.number, .candidate = request.candidate};
  if (data != nullptr && data->test) {
    measure_candidates(request.image, rule, *data->test, threads, report);
  }
  if (!request.is_final) return report;
  const sgd::Weights weights = sgd::weights_of(request.image, rule, report.candidate);
  FinalModel model{weights, report.candidate, request.image.examples()};
  if (data != nullptr && data->train) {
    model.loss = measure_training_loss(weights, info, rule, data->train->rows, threads);
  }
  report.has_diverged = has_diverged(model, info, rule, data, threads);
  if (data == nullptr) return report;
  // Of private parts no node can measure the whole.
  if (data->train && !info.settings.is_sharded) {
    report.objective = sgd::objective(weights, rule, model.loss.mean, report.candidate);
    if (const sgd::RowSpan calibrating = held_back(info); calibrating.count() > 0) {
      report.sigmoids = sgd::fit_sigmoids(weights, data->train->rows, calibrating);
    }
  }
  if (data->test && !sgd::is_numeric(rule.loss)) {
    const auto sigmoids = sgd::sigmoids_of(rule.loss, report.sigmoids, weights.column_count());
    report.measures = sgd::measure(weights, *data->test, sigmoids, threads);
  }
  return report;
}

}  // namespace hogwild::daemon
