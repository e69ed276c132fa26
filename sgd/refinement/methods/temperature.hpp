#pragma once

// Temperature scaling (Guo et al. 2017) multiplies all scores of a classifier by one *score
// factor*, the inverse of the temperature. That changes the probabilities, but not the predicted
// classes.
//
// λ both shapes a model and sets its confidence. On texts with many classes, the model with the
// best shape is underconfident. A plain search would keep lowering λ just to enlarge the scores,
// and L-BFGS converges slowly there. So each candidate is judged at its best score factor instead.
//
// A pass sums the validation loss and its slope at a few fixed factors, because such sums can be
// added across threads and nodes. The best factor is interpolated from the totals. The solver
// always works on unscaled weights, and only to_solution() applies the factor.

#include <span>

#include "sgd/refinement/passes/problem.hpp"

namespace hogwild::sgd {

/// The result of choose_score_factor().
struct ScaledLoss {
  double score_factor = 1.0;
  double loss = 0.0;  ///< The mean validation loss at that factor, plus the cost of its prior.
};

/// Returns the most probable score factor, given the total `sums` of a gradient pass. A prior keeps
/// the factor near Problem::score_factor unless the validation rows are clear evidence against it.
/// REQUIRES: the pass had LossFunction::tries_score_factors, and at least one validation row.
[[nodiscard]] ScaledLoss choose_score_factor(std::span<const double> sums, const Problem& problem);

/// Returns the score factor for a model of all rows, given the best `factor` for a model that was
/// fitted without the share `unseen_share` of them.
[[nodiscard]] double extrapolate_score_factor(double factor, double unseen_share);

}  // namespace hogwild::sgd
