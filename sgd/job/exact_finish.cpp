#include "sgd/job/exact_finish.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>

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

}  // namespace

std::uint64_t max_finish_passes(const ProblemSize& size) {
  constexpr double kWorkBudget = 1e9;  // multiplications
  return static_cast<std::uint64_t>(std::clamp(kWorkBudget / size.pass_cost(), 6.0, 500.0));
}

Solution finish_exactly(const RunSpec& spec, const TrainingRows& rows, RowSpan excluded,
                        const Weights& start, unsigned threads, const CancelCheck& is_cancelled) {
  assert(spec.settings.finish != Finish::kNone);
  const ProblemSize size{rows.row_count(), rows.nonzero_count(), rows.feature_count(),
                         rows.output_count()};
  return solve(rows, {rows.row_count(), excluded}, spec.rule(), start,
               {.max_passes = max_finish_passes(size),
                .chooses_lambda = spec.settings.finish == Finish::kExactWithLambda,
                .threads = threads,
                .is_cancelled = is_cancelled});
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

std::string describe_excess(const RunSpec& spec, double excess) {
  constexpr double kMinReportedExcess = 0.2;
  if (!(excess > kMinReportedExcess)) return {};
  return fmt::format(
      "training ended far from the optimum: the objective can still fall by {:.0f}%; {}",
      100 * excess,
      spec.settings.is_split ? "try more --epochs, or train without --split"
      : spec.settings.loss == Loss::kHinge
          ? "--loss logistic without a stopping limit ends with exact passes"
          : "a run without a stopping limit ends with exact passes");
}

}  // namespace hogwild::sgd
