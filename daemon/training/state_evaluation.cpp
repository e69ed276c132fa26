#include "daemon/training/state_evaluation.hpp"

#include <vector>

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

/// The mean loss of the segments that this node has read. It stands for that of all split rows.
double loss_of_share(const sgd::Weights& weights, const sgd::TrainingRows& rows,
                     const sgd::RunInfo& info, const sgd::Rule& rule, unsigned threads) {
  double losses = 0;
  double measured = 0;
  std::uint64_t end = 0;
  for (const std::uint64_t count : info.segment_rows()) {
    end += count;
    if (count == 0 || !rows.has_read(end - 1)) continue;
    const auto [segment, first] = rows.find(end - count);
    const auto fit = sgd::evaluate(weights, segment, {first, first + count}, rule.loss, threads,
                                   rule.class_weight);
    losses += fit.mean_loss * static_cast<double>(count);
    measured += static_cast<double>(count);
  }
  return measured > 0 ? losses / measured : sgd::kUnknown;
}

}  // namespace

sgd::EvaluationReport evaluate_state(const sgd::EvaluationRequest& request,
                                     const sgd::RunInfo& info, const sgd::Rule& rule,
                                     const TrainingData* data, unsigned threads) {
  sgd::EvaluationReport report{.number = request.number, .candidate = request.candidate};
  if (data == nullptr) return report;
  if (data->test) measure_candidates(request.image, rule, *data->test, threads, report);
  if (!request.is_final) return report;
  const sgd::Weights weights = sgd::weights_of(request.image, rule, report.candidate);
  // Of private parts no node can measure the whole.
  if (data->train && !info.settings.is_sharded) {
    const sgd::TrainingRows& rows = data->train->rows;
    const sgd::RowSpan calibrating = held_back(info);
    const double loss = info.settings.is_split
                            ? loss_of_share(weights, rows, info, rule, threads)
                            : sgd::evaluate(weights, rows, {0, calibrating.first}, rule.loss,
                                            threads, rule.class_weight)
                                  .mean_loss;
    report.objective = sgd::objective(weights, rule, loss, report.candidate);
    if (calibrating.count() > 0) {
      report.sigmoids = sgd::fit_sigmoids(weights, rows, calibrating);
    }
  }
  if (data->test && !sgd::is_numeric(rule.loss)) {
    const auto sigmoids = sgd::sigmoids_of(rule.loss, report.sigmoids, weights.column_count());
    report.measures = sgd::measure(weights, *data->test, sigmoids, threads);
  }
  return report;
}

}  // namespace hogwild::daemon
