#include "sgd/job/stages/pass_rounding.hpp"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <span>
#include <utility>

#include "sgd/job/refinement.hpp"
#include "sgd/learn/losses/vector_math.hpp"
#include "sgd/refinement/passes/sparse_floats.hpp"
#include "sgd/refinement/solver/plan.hpp"

namespace hogwild::sgd {
namespace {

/// The limit for the variance V that rounding adds to a score. The second derivative of the
/// logistic loss is at most the loss itself, so the mean loss grows by at most the fraction V/2,
/// however well the classes are separated. This limit makes that a tenth of the solver's tolerance.
constexpr double kMaxRoundingVariance = kInvisibleGain / 5;

/// Returns true if the vectors of the pass `request` may be rounded.
bool allows_rounding(const PassRequest& request, const RunSpec& spec, const UpdateRule& rule) {
  const bool has_long_vectors = request.computes_in_floats && request.parameters.has_floats() &&
                                request.parameters.size() > kExactLeadingFloats;
  if (!has_long_vectors || spec.initial_members.size() <= 1) return false;
  if (spec.settings.is_reproducible()) return false;

  // The intercepts must stay exact. Dense columns tend to be correlated, which magnifies errors.
  const Problem problem = make_problem(spec, rule);
  return problem.size.outputs <= kExactLeadingFloats && !problem.size.is_dense() &&
         plan_solver(problem).last.min_gain >= kInvisibleGain;
}

PassVector round_vector(const PassVector& vector, const ArrayPool& pool) {
  Array<float> rounded = pool.take<float>(vector.size());
  round_tail(vector.view<float>(), rounded.span());
  return PassVector(std::move(rounded));
}

/// Returns the variance that the error e of the `rounded` parameters adds to the score of a row,
/// Σ (sv_j·e_j)². Here sv_j is the root mean square of feature j. With several outputs, e_j is the
/// largest error among the feature's weights.
double measure_score_variance(std::span<const float> exact, std::span<const float> rounded,
                              const ProblemSize& size, const UpdateRule& rule) {
  const auto square = [](double value) { return value * value; };
  const float* const root_mean_squares = rule.preconditioner.data();
  if (size.outputs == 1 && size.pattern.is_full()) {
    // This form vectorizes. The intercept precedes the weights.
    return vector_math::sum(size.features, [&](std::size_t j) {
      return square(root_mean_squares[j] * (exact[j + 1] - rounded[j + 1]));
    });
  }

  double variance = 0.0;
  for (std::size_t j = 0; j < size.features; ++j) {
    const WeightPattern::Row weights = size.row(j);
    float error = 0.0F;
    for (std::size_t i = weights.first; i < weights.first + weights.size; ++i) {
      error = std::max(error, std::abs(exact[i] - rounded[i]));
    }
    variance += square(root_mean_squares[j] * error);
  }
  return variance;
}

}  // namespace

void round_pass_weights(PassRequest& request, const RunSpec& spec, const UpdateRule& rule,
                        const ArrayPool& pool) {
  if (!traits(request.function.loss).has_probabilities()) return;
  if (!allows_rounding(request, spec, rule)) return;

  // Large weights that cancel each other, as for two similar columns, fail this test.
  PassVector rounded = round_vector(request.parameters, pool);
  const double variance = measure_score_variance(
      request.parameters.view<float>(), rounded.view<float>(), measure_problem(spec), rule);
  if (variance <= kMaxRoundingVariance) request.parameters = std::move(rounded);
}

void round_pass_sums(PassSums& sums, const PassRequest& request, const RunSpec& spec,
                     const UpdateRule& rule, const ArrayPool& pool) {
  if (!allows_rounding(request, spec, rule)) return;
  for (PassVector& vector : sums.vectors) vector = round_vector(vector, pool);
}

}  // namespace hogwild::sgd
