#include "sgd/job/exact_finish.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <limits>
#include <numeric>
#include <vector>

#include "sgd/base/parallel.hpp"
#include "sgd/learn/metrics/history.hpp"

namespace hogwild::sgd {
namespace {

/// Some consecutive training rows that this process holds, starting at row 0 of `rows`.
struct LocalRows {
  const TrainingRows* rows = nullptr;
  std::uint64_t count = 0;
};

/// Returns all training rows, or with --split those of the first segment that has been read.
LocalRows find_local_rows(const RunSpec& spec, const TrainingRows& rows) {
  if (!spec.settings.is_split) return {&rows, spec.trained_rows()};
  std::uint64_t end = 0;
  for (const std::uint64_t count : spec.segment_rows()) {
    end += count;
    if (count == 0 || !rows.is_loaded(end - 1)) continue;
    if (const auto [segment, first] = rows.find(end - count); first == 0) return {&segment, count};
  }
  return {};
}

/// Returns the mean of the class weights over all rows and outputs.
double mean_class_weight(const RunSpec& spec) {
  const std::vector<ClassWeight> weights = spec.class_weights();
  if (weights.empty()) return 1.0;
  const bool is_multiclass = weights.size() > 1 && !spec.constants.labels.is_multilabel;
  double sum = 0.0;
  for (std::size_t c = 0; c < weights.size(); ++c) {
    const double share = spec.constants.positive_shares[c];
    sum += share * static_cast<double>(weights[c].positive);
    if (!is_multiclass) sum += (1.0 - share) * static_cast<double>(weights[c].negative);
  }
  return is_multiclass ? sum : sum / static_cast<double>(weights.size());
}

/// Returns the factor for the λ of `rule` that gives the lowest loss in cross-validation. It is for
/// models too large for the evidence rule. Each fold descends from a large λ, where the solver
/// needs few passes, until the loss rises (Friedman, Hastie and Tibshirani 2010).
double cross_validate_lambda(const TrainingRows& rows, UpdateRule rule,
                             const SolverOptions& options) {
  constexpr std::uint64_t kFolds = 5;
  constexpr double kStep = 4.0;
  constexpr double kMaxFactor = 4096.0;
  constexpr double kMinFactor = 1.0 / 64;
  constexpr double kMaxFlatFactor = 16.0;  // Above it, the loss may be flat, and rise by chance.
  constexpr double kClearRise = 0.05;
  constexpr double kMinGain = 1e-3;
  constexpr std::uint64_t kMaxPassesPerLambda = 25;
  const std::uint64_t count = rows.row_count();
  if (count < kFolds) return 1.0;
  // Large data can afford only some of the folds, and need no more.
  const std::size_t folds =
      std::clamp<std::uint64_t>(options.max_passes / kPassesPerFold, 1, kFolds);
  const std::size_t outputs = rows.output_count();
  std::vector<Weights> models(folds, {.w = std::vector<double>(rows.feature_count() * outputs),
                                      .bias = std::vector<double>(outputs, rule.target.centre)});
  const double lambda = rule.lambda;
  double best_factor = 1.0;
  double best_loss = std::numeric_limits<double>::infinity();
  for (double factor = kMaxFactor; factor >= kMinFactor; factor /= kStep) {
    rule.lambda = factor * lambda;
    std::vector<double> losses(folds);
    parallel_for(folds, options.threads, [&](std::size_t i) {
      const RowSpan fold{count * i / kFolds, count * (i + 1) / kFolds};
      models[i] = solve(rows, {count, fold}, rule, models[i],
                        {.max_passes = kMaxPassesPerLambda,
                         .is_rough = true,
                         .threads = folds == 1 ? options.threads : 1,
                         .instruction_set = options.instruction_set,
                         .is_cancelled = options.is_cancelled})
                      .weights;
      models[i].unit = rule.target.unit;  // All must be measured with the same Huber width.
      losses[i] = evaluate(models[i], rows, fold, rule.loss, 1, rule.class_weight).mean_loss;
    });
    const double loss = std::accumulate(losses.begin(), losses.end(), 0.0);
    if (loss < (1.0 - kMinGain) * best_loss) {
      best_loss = loss;
      best_factor = factor;
    } else if (factor < kMaxFlatFactor || loss > (1.0 + kClearRise) * best_loss) {
      break;
    }
  }
  return best_factor;
}

/// Returns the solution for the logistic loss, with the λ that the evidence rule chooses. A hinge
/// loss has no likelihood, and so no evidence, but its best weights are of similar size.
Solution solve_as_logistic(RunSpec spec, const TrainingRows& rows, RowSelection selected,
                           const Weights& start, SolverOptions options) {
  spec.settings.loss = Loss::kLogistic;
  options.chooses_lambda = options.is_rough = true;
  return solve(rows, selected, spec.rule(), start, options);
}

}  // namespace

std::uint64_t max_finish_passes(const ProblemSize& size) {
  constexpr double kWorkBudget = 1e9;  // multiplications
  return static_cast<std::uint64_t>(std::clamp(kWorkBudget / size.pass_cost(), 6.0, 500.0));
}

bool is_large_and_dense(const ProblemSize& size) {
  return size.is_dense() && !size.is_small() && max_finish_passes(size) < kPassesPerFold;
}

Solution finish_exactly(const RunSpec& spec, const TrainingRows& rows, RowSpan excluded,
                        const Weights& start, const FinishOptions& resources) {
  constexpr std::uint64_t kMaxApproximatePasses = 100;  // It usually needs 10 to 20.
  assert(spec.settings.finish != Finish::kNone);
  const ProblemSize size{rows.row_count(), rows.nonzero_count(), rows.feature_count(),
                         rows.output_count()};
  const bool chooses_lambda = spec.settings.finish == Finish::kExactWithLambda;
  const bool has_likelihood =
      spec.settings.loss == Loss::kLogistic || is_regression(spec.settings.loss);
  const RowSelection selected{rows.row_count(), excluded};
  const bool is_approximate = is_large_and_dense(size);
  const bool has_evidence = size.is_small() || is_approximate;
  const SolverOptions options{
      .max_passes = is_approximate ? kMaxApproximatePasses : max_finish_passes(size),
      .chooses_lambda = chooses_lambda && has_evidence && has_likelihood,
      .mean_class_weight = mean_class_weight(spec),
      .is_approximate = is_approximate,
      .threads = resources.threads,
      .instruction_set = resources.instruction_set,
      .is_cancelled = resources.is_cancelled};
  UpdateRule rule = spec.rule();
  double factor = 1.0;
  if (chooses_lambda && !options.chooses_lambda) {
    factor = has_evidence ? solve_as_logistic(spec, rows, selected, start, options).lambda_ratio
                          : cross_validate_lambda(rows, rule, options);
  }
  rule.lambda *= factor;
  Solution solution = solve(rows, selected, rule, start, options);
  solution.lambda_ratio *= factor;
  solution.is_cancelled = resources.is_cancelled && resources.is_cancelled();
  return solution;
}

std::string describe_finish(const RunSpec& spec, const Solution& solution) {
  std::string line =
      fmt::format("{} exact {}: ", solution.passes, solution.passes == 1 ? "pass" : "passes");
  if (solution.gap) {
    // Rounding must not make the bound look better than it is.
    line +=
        fmt::format("the objective is within {:.2g}% of its minimum",
                    100 * (*solution.gap <= kGapTolerance ? kGapTolerance : 1.05 * *solution.gap));
  } else {
    line += solution.has_converged ? "the objective no longer falls" : "the objective still falls";
  }
  if (spec.settings.finish != Finish::kExactWithLambda) return line;
  return fmt::format("{}; lambda {:.3g} was chosen from the data", line,
                     spec.final_lambda(&solution));
}

double estimate_excess(const RunSpec& spec, const TrainingRows& rows, const Weights& weights) {
  constexpr double kMaxStepCost = 4e6;  // multiplications
  constexpr std::uint64_t kMaxSampleRows = 10'000;
  constexpr std::uint64_t kMinSampleRows = 1'000;
  constexpr std::uint64_t kPasses = 10;
  if (!spec.settings.init.empty() || spec.settings.is_sharded) return kUnknown;
  const auto [local, count] = find_local_rows(spec, rows);
  if (count == 0) return kUnknown;
  const auto size_of = [&](std::uint64_t sample) {
    return ProblemSize{sample, sample * (local->nonzero_count() / local->row_count() + 1),
                       local->feature_count(), local->output_count()};
  };
  std::uint64_t sample = count <= kMaxSampleRows && count == spec.trained_rows()
                             ? count
                             : std::min(kMaxSampleRows, count / 2);
  if (sample == 0 || !size_of(sample).is_small()) return kUnknown;
  while (size_of(sample).hessian_cost() > kMaxStepCost) {
    if ((sample /= 2) < kMinSampleRows) return kUnknown;
  }
  const UpdateRule rule = spec.rule();
  Weights better = solve(*local, {sample}, rule, weights, {.max_passes = kPasses}).weights;
  better.unit = weights.unit;  // Both must be measured with the same Huber width.
  const RowSpan measured = sample == count ? RowSpan{0, count} : RowSpan{sample, 2 * sample};
  const auto measure = [&](const Weights& model) {
    const Evaluation result = evaluate(model, *local, measured, rule.loss, 1, rule.class_weight);
    return objective(model, rule, result.mean_loss);
  };
  // A nearly perfect fit may be far from the minimum in relative terms, without any consequence.
  constexpr double kNegligibleObjective = 1e-3;
  const double before = measure(weights);
  return (before - measure(better)) / (before + kNegligibleObjective * rule.loss_scale);
}

}  // namespace hogwild::sgd
