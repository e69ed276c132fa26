#include "sgd/refinement/solver/evidence_selection.hpp"

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

#include "sgd/refinement/methods/laplace_prior.hpp"
#include "sgd/refinement/solver/evidence.hpp"
#include "sgd/refinement/solver/hidden_signal.hpp"
#include "sgd/refinement/solver/width_schedule.hpp"

namespace hogwild::sgd {
namespace {

/// Chooses one λ for all weights by a fixed-point iteration (MacKay 1992): fits the weights for
/// λ, and then sets λ to the value that the evidence prefers for that fit. Ends when λ changes by
/// less than 10 %. The same iteration settles the width of a robust loss.
void settle_common_penalty(Fit& fit) {
  constexpr double kMinRevisionFactor = 1.1;
  const double sample_size = fit.effective_sample_size();

  for (int i = 0; i < kMaxRevisions; ++i) {
    fit.minimizer().minimize(fit.plan().trial);
    const auto [l2, is_at_bound] = maximize_evidence(
        fit.problem(), fit.point(), fit.newton().hessian(fit.point()), fit.state().l2, sample_size);
    fit.state().is_l2_at_bound = is_at_bound;

    const bool has_new_l2 = differs(l2, fit.state().l2, kMinRevisionFactor);
    const bool has_new_width = revise_robust_width(fit);
    fit.set_l2(l2);
    if (!has_new_l2 && !has_new_width) return;
  }
}

/// Takes one Newton step after the penalties have changed.
///
/// If columns are linearly dependent, only the penalties decide how their weights share an effect.
/// Correcting these weights may gain too little for minimize() to take a step, but to_expansion()
/// assumes ∇loss + λ·w = 0. The loss is flat along such a step, so the step is kept out of the BFGS
/// corrections of later steps.
void rebalance_dependent_columns(Fit& fit) {
  fit.minimizer().take_step();
  fit.newton().forget_steps();
}

/// Returns the scale of `group` in `scales`, which may omit it.
double get_group_scale(const std::vector<double>& scales, std::size_t group) {
  return group < scales.size() ? scales[group] : 1.0;
}

/// Returns the smallest factor by which an update may multiply the penalty of `group`.
///
/// The quadratic of the earlier rows holds only near their weights, so λ·n has a minimum. The rows
/// have a norm near 1. If the loss has a linear part, a single row can move its weights by 1/(λ·n).
/// Other losses may go down to half of their default.
double find_min_penalty_factor(const Fit& fit, std::size_t group, double sample_size) {
  const double min_strength = traits(fit.problem().loss).width != WidthKind::kNone ? 1.0 : 0.05;
  const double l2 = fit.state().l2 / std::pow(get_group_scale(fit.state().scales, group), 2);
  return min_strength / (l2 * sample_size);
}

/// Returns true if lower_inherited_penalties() has already lowered the penalty of `group`. The
/// answer follows from the SolverState, so it survives a resume.
bool has_penalty_fallen(const Fit& fit, std::size_t group) {
  return fit.state().l2 < fit.problem().l2 ||
         get_group_scale(fit.state().scales, group) > get_group_scale(fit.problem().scales, group);
}

/// Returns a factor for the penalty of each group, or nothing if no change is worth another fit.
std::vector<double> propose_penalty_factors(Fit& fit, double sample_size) {
  constexpr double kMaxFactor = 0.7;  // A smaller change is not worth a fit.

  const Eigen::VectorXd shares = fit.direction().estimate_effective_shares(fit.point());
  std::vector<double> factors;
  for (const PenaltyReview& review :
       review_penalties(fit.problem(), fit.point(), shares, fit.state().l2, sample_size)) {
    const std::size_t group = factors.size();
    const double factor = std::max(review.factor, find_min_penalty_factor(fit, group, sample_size));
    const bool may_fall = review.shows_signal || has_penalty_fallen(fit, group);
    factors.push_back(may_fall && factor < kMaxFactor ? factor : 1.0);
  }
  if (std::ranges::min(factors) == 1.0) factors.clear();
  return factors;
}

/// Multiplies the penalty of each group by its element of `factors`.
void multiply_penalties(Fit& fit, const std::vector<double>& factors) {
  if (fit.problem().penalty_groups.empty()) {
    fit.set_l2(fit.state().l2 * factors[0]);
    return;
  }

  std::vector<double> scales = fit.state().scales;
  scales.resize(std::max(scales.size(), factors.size()), 1.0);
  for (std::size_t group = 0; group < factors.size(); ++group) {
    scales[group] = std::min(kMaxPenaltyScale, scales[group] / std::sqrt(factors[group]));
  }
  fit.set_scales(std::move(scales));
}

}  // namespace

void select_common_penalty(Fit& fit) {
  settle_common_penalty(fit);

  // With penalty groups, the next stage settles the weakened penalty.
  const bool is_revealed = reveal_hidden_signal(fit, fit.effective_sample_size());
  if (is_revealed && fit.problem().penalty_groups.empty()) settle_common_penalty(fit);
}

// revise_scales() relies on a quadratic approximation of the loss, which holds only near point().
// So after a large gain in evidence, this refits the weights and revises again.
// Test: the_penalties_of_groups_survive_a_resume_from_any_request.
void select_group_penalties(Fit& fit) {
  if (fit.problem().penalty_groups.empty()) return;

  const double sample_size = fit.effective_sample_size();
  const double min_gain_nats = std::max(1.0, fit.plan().min_evidence_gain * sample_size);

  // A solver that has inherited scales may not be at their minimum yet.
  if (!fit.state().scales.empty()) fit.minimizer().minimize(fit.plan().trial);

  for (int i = 0; i < kMaxRevisions; ++i) {
    const auto [scales, gain_nats] =
        revise_scales(fit.problem(), fit.point(), fit.newton().hessian(fit.point()), fit.state().l2,
                      sample_size, fit.state().scales);
    fit.set_scales(scales);
    rebalance_dependent_columns(fit);
    if (gain_nats < min_gain_nats) return;

    fit.minimizer().minimize(fit.plan().trial);
  }
}

void lower_inherited_penalties(Fit& fit) {
  // The rows of a group share their noise, which the evidence would take for a signal.
  const Problem& problem = fit.problem();
  if (fit.plan().selection != L2Selection::kInherited || problem.has_groups) return;
  const double rows = problem.prior->rows + static_cast<double>(problem.size.rows);

  for (int i = 0; i < kMaxRevisions; ++i) {
    settle_robust_width(fit);
    fit.minimizer().minimize(fit.plan().trial);

    // Most updates end at the first test, and save the pass that counts the duplicate rows.
    if (propose_penalty_factors(fit, rows).empty()) return;
    const std::vector<double> factors =
        propose_penalty_factors(fit, std::min(rows, fit.effective_sample_size()));
    if (factors.empty()) return;

    multiply_penalties(fit, factors);
    fit.state().score_factor = 1.0;  // The inherited factor suits only the inherited penalties.
    fit.direction().reset();
  }
}

void use_evidence_for_aggregated_rows(Fit& fit) {
  // An update has no search to replace. It begins with the evidence, and skips it for other rows.
  const bool is_update = fit.problem().is_update;
  SolverStage& stage = fit.state().stage;
  const SolverStage first = is_update ? SolverStage::kCommonPenalty : SolverStage::kSearchSetup;
  if (stage != first || !may_return_to_evidence(fit.problem())) return;
  if (!fit.loss().take_census().is_aggregated) {
    if (is_update) stage = SolverStage::kWidth;
    return;
  }

  stage = SolverStage::kCommonPenalty;
  fit.set_function({.loss = Loss::kLogistic, .width = fit.state().function.width});

  // The evidence starts from equal penalties.
  fit.clear_scales();
}

}  // namespace hogwild::sgd
