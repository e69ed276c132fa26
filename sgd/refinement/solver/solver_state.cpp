#include "sgd/refinement/solver/solver_state.hpp"

#include <algorithm>
#include <cmath>

#include "sgd/refinement/solver/plan.hpp"

namespace hogwild::sgd {

// These functions are static, because Codec would not find them in an unnamed namespace.

static void code(Codec& codec, LambdaTrial& trial) {
  codec.zigzag(trial.step, LambdaSearch::kMaxStep);
  codec.fixed(trial.loss, trial.training_loss, trial.score_factor);
  codec.check([&] { return is_score_factor(trial.score_factor); });
  codec.flags(trial.is_overconfident, trial.may_hide_signal);
}

static void code(Codec& codec, MinimizerState& state) {
  codec.counter(state.accepted_pass);
  codec.flags(state.was_misled, state.descent);
  if (!state.descent) return;

  codec.counter(state.descent->first_pass);
  codec.array(state.descent->objectives, Codec::kAnySize);
  codec.raw(state.descent->validation_losses, state.descent->objectives.size());
  codec.fixed(state.descent->least_gain);
}

static void code(Codec& codec, AcceptedScales& fallback) {
  codec.array(fallback.scales, kMaxFeatures);
  codec.fixed(fallback.validation_loss, fallback.sample_size);
  codec.counter(fallback.trials);
  codec.check([&] { return std::ranges::all_of(fallback.scales, is_penalty_scale); });
}

static void code(Codec& codec, BestModel& best) {
  codec.counter(best.pass);
  code(codec, best.function);
  codec.fixed(best.training_loss, best.validation_loss, best.l2, best.score_factor);
  codec.array(best.scales, kMaxFeatures);
  codec.check([&] {
    return is_score_factor(best.score_factor) && std::ranges::all_of(best.scales, is_penalty_scale);
  });
}

// Writes or reads `pass`, depending on the direction of `codec`. Reading enforces the given limits.
void code(Codec& codec, SolverPass& pass, const ProblemSize& size, const ArrayPool& pool) {
  SolverState& state = pass.state;
  codec.enumerator(state.stage);
  codec.counter(state.passes);

  // The present objective.
  code(codec, state.function);
  codec.fixed(state.l2, state.row_factor);
  codec.array(state.scales, kMaxFeatures);

  // The progress of the search for λ.
  // The flag of an optional says whether it is present.
  codec.flags(state.is_l2_at_bound, state.fallback, pass.best);
  if (state.fallback) code(codec, *state.fallback);
  codec.fixed(state.score_factor);
  codec.check([&] { return is_score_factor(state.score_factor); });
  codec.list(state.trials, LambdaSearch::kMaxTrials);
  codec.array(state.best_step_by_fold, kMaxFolds);
  codec.check([&] {
    return std::ranges::all_of(state.best_step_by_fold, [](double step) {
      return std::abs(step) <= LambdaSearch::kMaxStep;
    });
  });

  code(codec, state.minimizer);
  code(codec, pass.request, size, pool);
  if (pass.best) code(codec, *pass.best);
}

void code_best_parameters(Codec& codec, SolverPass& pass, const ProblemSize& size) {
  if (!pass.best || pass.best->pass == 0) return;

  // The best model is often that of the pass itself, whose parameters are then stored only once.
  PassVector& parameters = pass.best->parameters;
  if (pass.best->pass == pass.state.passes) {
    if (codec.is_reading()) parameters = pass.request.parameters;
    return;
  }
  code(codec, parameters, size.parameters(), ArrayPool());
  codec.check([&] { return parameters.size() == size.parameters() && parameters.is_finite(); });
}

/// Returns true if a solver of `problem` can have the L2 strength `l2`.
static bool is_valid_l2(double l2, const Problem& problem) {
  return problem.chooses_l2 ? l2 > 0.0 && std::isfinite(l2) : l2 == problem.l2;
}

static bool is_valid(const BestModel& best, const Problem& problem) {
  return is_valid(best.function, problem) && (best.pass == 0 || is_valid_l2(best.l2, problem));
}

/// Returns true if a solver that chooses λ by `selection` can be in the stage of `state`, with the
/// loss function of `state`.
static bool has_valid_stage(const SolverState& state, const Problem& problem,
                            L2Selection selection) {
  const bool uses_requested_loss = state.function.loss == problem.loss;
  const bool validates = state.function.validation != Validation::kNone;
  const bool is_searching =
      selection == L2Selection::kValidation && uses_requested_loss && validates;

  switch (state.stage) {
    case SolverStage::kCommonPenalty:
    case SolverStage::kGroupPenalties:
      // In these stages, a classifier uses the logistic loss, whichever loss was requested.
      return (selection == L2Selection::kEvidence || may_return_to_evidence(problem)) && !validates;
    case SolverStage::kSearchSetup:
    case SolverStage::kSearch:
      // Only the folds before the present fold can have a result.
      return is_searching && state.best_step_by_fold.size() <= state.function.fold;
    case SolverStage::kPenaltyRatios:
      return is_searching;
    case SolverStage::kWidth:
    case SolverStage::kLastSteps:
      return uses_requested_loss && !validates;
  }
  return false;
}

bool is_valid(const SolverPass& pass, const Problem& problem) {
  const SolverPlan plan = plan_solver(problem);
  const SolverState& state = pass.state;
  const bool is_l2_valid = is_valid_l2(state.l2, problem);
  const bool is_row_factor_valid =
      state.stage == SolverStage::kWidth
          ? state.row_factor >= kNegligibleLoss && state.row_factor <= 1.0
          : state.row_factor == 1.0;
  // A Fit converts the parameters if the search has another precision than the later stages.
  const bool is_precision_valid = pass.request.parameters.has_floats() == plan.has_floats() ||
                                  plan_separate_search(problem).has_value();
  return is_valid(pass.request, problem) && is_valid(state.function, problem) &&
         is_precision_valid && has_valid_stage(state, problem, plan.selection) && is_l2_valid &&
         is_row_factor_valid && std::ranges::all_of(state.scales, is_penalty_scale) &&
         (!pass.best || is_valid(*pass.best, problem));
}

}  // namespace hogwild::sgd
