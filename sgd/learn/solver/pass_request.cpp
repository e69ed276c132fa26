// The parts of pass.hpp that read no rows.
#include <algorithm>
#include <cmath>
#include <utility>

#include "sgd/learn/solver/census.hpp"
#include "sgd/learn/solver/pass.hpp"
#include "sgd/learn/solver/pass_layout.hpp"

namespace hogwild::sgd {

static void code(Codec& codec, LambdaTrial& trial) {
  codec.zigzag(trial.step, LambdaSearch::kMaxStep);
  codec.fixed(trial.loss, trial.training_loss);
  codec.flags(trial.is_overconfident, trial.may_hide_signal);
}

static void code(Codec& codec, Descent& descent) {
  codec.fixed(descent.min_gain, descent.least_gain);
  codec.counter(descent.max_passes, descent.first_pass);
  codec.array(descent.objectives, Codec::kAnySize);
}

/// Codes `values`, of which up to `max_floats` leading ones are rounded to single precision.
/// The rounding ends at a value that would overflow.
static void code_vector(Codec& codec, std::vector<double>& values, std::size_t max_floats) {
  const std::span leading = std::span(values).first(std::min(max_floats, values.size()));
  const auto end = std::ranges::find_if(leading, [](double value) {
    return std::abs(value) > double{std::numeric_limits<float>::max()};
  });
  std::vector<float> floats(leading.begin(), end);
  codec.array(floats, Codec::kAnySize);
  if (floats.empty()) return codec.array(values, Codec::kAnySize);
  std::vector<double> rest(values.begin() + (end - leading.begin()), values.end());
  codec.array(rest, Codec::kAnySize);
  if (!codec.is_reading()) return;
  values.reserve(floats.size() + rest.size());
  values.assign(floats.begin(), floats.end());
  values.insert(values.end(), rest.begin(), rest.end());
}

void code_sums(Codec& codec, std::vector<double>& sums, const PassRequest& request,
               const Problem& problem, bool uses_floats) {
  std::size_t floats = request.directions.size();
  if (request.kind == PassKind::kGradient) floats = problem.size.parameters();
  if (request.kind == PassKind::kCurvature) floats = CurvatureLayout{problem.size}.weight;
  code_vector(codec, sums, uses_floats ? floats : 0);
  codec.check([&] { return sums.size() == count_sums(request, problem); });
}

void code(Codec& codec, PassRequest& request, bool uses_floats) {
  SolverProgress& progress = request.progress;
  codec.bounded(request.kind, PassKind::kCensus);
  codec.bounded(request.validation, Validation::kByPosition);
  codec.bounded(request.loss, kLossNames.size() - 1);
  codec.flags(request.is_second_sample, progress.is_l2_final, progress.is_l2_at_bound,
              progress.has_validated, progress.was_misled);
  code(codec, progress.descent);
  codec.fixed(request.width, progress.l2);
  codec.array(progress.scales, kMaxSmallModelParameters);
  codec.check([&] {
    return std::ranges::all_of(progress.scales, [](double scale) {
      return scale >= kMinPenaltyScale && scale <= kMaxPenaltyScale;
    });
  });
  codec.counter(progress.passes, progress.accepted_pass);
  codec.list(progress.trials, LambdaSearch::kMaxTrials);
  codec.array(progress.best_steps, kMaxSearches);
  codec.check([&] {
    return std::ranges::all_of(
        progress.best_steps, [](double step) { return std::abs(step) <= LambdaSearch::kMaxStep; });
  });
  code_vector(codec, request.parameters, uses_floats ? request.parameters.size() : 0);
  code_vector(codec, request.directions, uses_floats ? request.directions.size() : 0);
}

bool is_valid(const PassRequest& request, const Problem& problem) {
  const ProblemSize& size = problem.size;
  const bool has_targets = is_regression(problem.loss);
  if (request.loss != problem.loss && (has_targets || request.loss != Loss::kLogistic))
    return false;
  if (request.validation != Validation::kNone && !problem.validation) return false;
  if (request.kind == PassKind::kResiduals && !has_targets) return false;
  const std::size_t directions = request.directions.size() / size.features;
  if (request.directions.size() != directions * size.features || directions > kMaxDirections ||
      (directions > 0) != (request.kind == PassKind::kCovariance)) {
    return false;
  }
  const SolverProgress& progress = request.progress;
  if (progress.is_l2_final && request.loss != problem.loss) return false;
  if (!has_targets && request.width > 1.0) return false;
  if (!progress.scales.empty() && progress.scales.size() != size.parameters()) return false;
  const bool is_l2_valid = problem.chooses_l2 ? progress.l2 > 0.0 && std::isfinite(progress.l2)
                                              : progress.l2 == problem.l2 && progress.is_l2_final;
  return is_l2_valid && request.parameters.size() == size.parameters() && request.width > 0.0 &&
         std::isfinite(request.width);
}

std::size_t count_sums(const PassRequest& request, const Problem& problem) {
  switch (request.kind) {
    case PassKind::kGradient:
      return GradientLayout{problem.size}.count;
    case PassKind::kCurvature:
      return CurvatureLayout{problem.size}.count;
    case PassKind::kCovariance:
      return CovarianceLayout{problem.size, request.directions.size()}.count;
    case PassKind::kResiduals:
      return ResidualLayout::kCount;
    case PassKind::kCensus:
      return count_census_sums(problem.size);
  }
  std::unreachable();
}

}  // namespace hogwild::sgd
