#include "sgd/finish/solver/plan.hpp"

#include <algorithm>
#include <cmath>
#include <limits>

#include "sgd/finish/methods/correction_pair.hpp"

namespace hogwild::sgd {
namespace {

/// The limits of the passes for each value that is tried, and for a minimum that must be reached.
constexpr std::uint64_t kMaxTrialPasses = 30;
constexpr std::uint64_t kMaxPasses = 200;
/// Newton's method converges so fast that trials can afford this tolerance.
constexpr double kNewtonTrialGain = 5e-5;
/// A trial of L-BFGS may end this many times farther from its minimum than the last steps.
constexpr double kTrialGainFactor = 4.0;

bool is_small(const ProblemSize& size) { return is_small_model(size.features, size.outputs); }

/// Returns the cost of a pass on a scale from 0.01, which is next to nothing, to 1 for costly ones.
double measure_relative_cost(const ProblemSize& size) {
  constexpr double kCostlyPass = 3e7;  // multiplications
  return std::clamp(size.pass_cost() / kCostlyPass, 0.01, 1.0);
}

/// Returns the gain that is worth another pass: kInvisibleGain·cost³.
double scale_gain_by_cost(const ProblemSize& size) {
  return kInvisibleGain * std::pow(measure_relative_cost(size), 3);
}

/// Returns the tolerance for a given L2 strength. Users compare such a model with that of other
/// programs, so cheap passes go far beyond what predictions show.
/// Test: a_model_too_wide_for_a_full_hessian_reaches_the_minimum.
double choose_min_gain(const Problem& problem) {
  const double gain = scale_gain_by_cost(problem.size);
  return is_smooth(problem.loss, problem.is_multiclass) ? gain : std::max(kGapTolerance, gain);
}

/// Returns the number of rows for a head of `columns` that `budget` multiplications pay for.
std::uint64_t count_head_rows(const ProblemSize& size, std::uint64_t columns, double budget) {
  constexpr std::uint64_t kMinRowsPerParameter = 8;
  if (columns == 0) return 0;
  const auto affordable = static_cast<std::uint64_t>(budget / size.hessian_cost_per_row(columns));
  return std::min(size.rows, std::max(kMinRowsPerParameter * columns * size.outputs, affordable));
}

/// Returns the number of folds that together have 800 validation rows, unless passes are costly.
/// The rows of a group count as much less, so groups get all folds.
std::size_t count_folds(const Problem& problem) {
  constexpr double kEnoughRows = 800;
  if (!problem.validation || measure_relative_cost(problem.size) == 1.0) return 1;
  if (problem.has_groups) return kMaxFolds;
  const double rows = problem.validation->share() * static_cast<double>(problem.size.rows);
  return std::min(kMaxFolds, static_cast<std::size_t>(std::ceil(kEnoughRows / rows)));
}

SolverPlan plan_newton(const Problem& problem, L2Selection selection) {
  constexpr double kNegligibleCost = 3e7;
  const ProblemSize& size = problem.size;
  const std::uint64_t columns = size.features + 1;
  const std::uint64_t rows =
      count_head_rows(size, columns, std::max(kNegligibleCost, size.pass_cost()));
  // It takes only a step or two more to prove the minimum by the gap, if there is one.
  const bool is_regularized = problem.l2 > 0.0 || problem.l1 > 0.0;
  const double last_gain = !is_smooth(problem.loss, problem.is_multiclass)
                               ? choose_min_gain(problem)
                           : is_regularized ? 0.0
                                            : kGapTolerance / 1000;
  return {.method = Method::kNewton,
          .selection = selection,
          .hessian = {columns, rows, rows == size.rows ? 0 : size.rows},
          .fold_count = count_folds(problem),
          .trial = {kNewtonTrialGain, kGapTolerance, kMaxTrialPasses},
          .last = {last_gain, kGapTolerance, kMaxPasses},
          .min_evidence_gain = choose_min_gain(problem),
          .resolution = std::numeric_limits<double>::epsilon(),
          // The reported loss is nearly proportional to the width, and the steps need few passes.
          .min_width_factor = 1.0005};
}

/// Returns the parts of the Hessian that the DiagonalPreconditioner and the LossExpansion get.
HessianSample sample_wide_hessian(const ProblemSize& size) {
  constexpr std::uint64_t kMaxHeadParameters = 128;
  constexpr std::uint64_t kMaxHeadOutputs = 32;
  constexpr std::uint64_t kFewRows = 100'000;
  const std::uint64_t columns =
      size.outputs <= kMaxHeadOutputs ? kMaxHeadParameters / size.outputs : 0;
  // The features that a sample misses are so rare that λ makes up most of their curvature.
  return {columns, count_head_rows(size, columns, size.pass_cost() / 8),
          std::max(kFewRows, size.rows / 4)};
}

SolverPlan plan_lbfgs(const Problem& problem, L2Selection selection) {
  constexpr std::size_t kManyParameters = 100'000;
  constexpr std::size_t kFewPairs = 4;
  constexpr double kExactTrialGain = 1e-7;
  // Sums of floats resolve gains of about 10⁻⁸, unless single rows have losses far above the mean.
  constexpr double kMinGainOfFloats = 1e-5;
  const ProblemSize& size = problem.size;
  const LossTraits& loss = traits(problem.loss);
  const bool has_huge_losses = loss.is_robust() || loss.has_log_link();
  const bool searches = selection == L2Selection::kValidation;
  // Few rows give close trials, between which the timing of SGD must not decide.
  // Test: test_small_files_get_the_same_model_for_any_seed.
  const bool has_close_trials = searches && count_folds(problem) > 1;
  // Those of a hinge are closer still, because its validation loss is flat for all small λ. Only
  // their minima are the same on all routes.
  // Test: test_the_other_losses_give_the_same_model_on_every_route.
  const bool needs_exact_trials = has_close_trials && loss.width == WidthKind::kCorner;
  // A λ from validation rows is too rough for its exact minimum to be of interest.
  const double last_gain = searches ? kInvisibleGain : choose_min_gain(problem);
  const double rough_gain =
      kTrialGainFactor * kInvisibleGain * (searches ? 1.0 : measure_relative_cost(size));
  const double exact_gain = kTrialGainFactor * scale_gain_by_cost(size);
  const double trial_gain = needs_exact_trials ? std::max(kExactTrialGain, exact_gain)
                                               : std::max(kNewtonTrialGain, rough_gain);
  const bool computes_in_floats =
      std::min(last_gain, trial_gain) >= kMinGainOfFloats && !has_huge_losses;
  // The covariance of the new rows says nothing about the earlier ones.
  const bool fits_kronecker = size.is_dense() && !problem.prior;
  return {.method = problem.l1 > 0.0 ? Method::kOrthantLbfgs
                    : fits_kronecker ? Method::kKroneckerLbfgs
                                     : Method::kDiagonalLbfgs,
          .selection = selection,
          .hessian = sample_wide_hessian(size),
          .max_pairs = size.parameters() < kManyParameters ? kMaxCorrectionPairs : kFewPairs,
          .computes_in_floats = computes_in_floats,
          .starts_from_zero = has_close_trials,
          .fold_count = count_folds(problem),
          .ends_lost_trials = !needs_exact_trials,
          .trial = {trial_gain, std::max(kGapTolerance, trial_gain), kMaxTrialPasses},
          .last = {last_gain, std::max(kGapTolerance, last_gain), kMaxPasses},
          .resolution = computes_in_floats ? 1e-10 : 1e-13,
          // With a given λ, SGD is already closer to the minimum than a wider corner would get.
          .first_corner_width = searches ? 1.0 : 0.25,
          .min_width_factor = 1.1};
}

}  // namespace

// The evidence counts rows as independent. In an update, it also needs curvature wherever there is
// a slope: else a smaller λ would seem to gain without limit.
L2Selection plan_selection(const Problem& problem) {
  const LossTraits& loss = traits(problem.loss);
  const bool has_evidence = is_small(problem.size) && !problem.has_groups &&
                            (!problem.is_update || loss.has_probabilities() || loss.is_quadratic);
  if (has_evidence) return L2Selection::kEvidence;
  return problem.is_update ? L2Selection::kNewRows : L2Selection::kValidation;
}

SolverPlan plan_solver(const Problem& problem) {
  const L2Selection selection = problem.chooses_l2 ? plan_selection(problem) : L2Selection::kGiven;
  return is_small(problem.size) ? plan_newton(problem, selection) : plan_lbfgs(problem, selection);
}

std::uint64_t estimate_solver_bytes(const Problem& problem) {
  // The present point and the best trial with their gradients, the step, the preconditioner, and
  // the sums of a pass, whose vectors a pass in double precision also needs as doubles.
  constexpr std::uint64_t kVectors = 12;
  constexpr std::uint64_t kDoubleVectors = 10;
  constexpr std::uint64_t kL1Vectors = 3;
  constexpr std::uint64_t kCovariancePerFeature = 6 * kMaxDirections;
  const ProblemSize& size = problem.size;
  const SolverPlan plan = plan_solver(problem);
  const std::uint64_t floats = kVectors + 2 * plan.max_pairs +
                               (plan.computes_in_floats ? 0 : kDoubleVectors) +
                               (plan.method == Method::kOrthantLbfgs ? kL1Vectors : 0);
  const std::uint64_t head = plan.hessian.head_columns * size.outputs;
  const std::uint64_t covariance =
      plan.method == Method::kKroneckerLbfgs
          ? kCovariancePerFeature * size.features + 2 * size.parameters()
          : 0;
  return sizeof(float) * floats * size.parameters() +
         sizeof(double) * (4 * head * head + covariance);
}

}  // namespace hogwild::sgd
