#pragma once

// Temperature scaling (Guo et al. 2017) makes a classifier more confident by multiplying its scores
// by a *score factor* f, the inverse of the temperature.
//
// λ affects both the relative sizes of a model's weights and its confidence. On text with many
// classes, the λ that gives the best relative weights makes the model underconfident. A plain
// search would keep lowering λ just to make the scores larger, and L-BFGS converges slowly for such
// a small λ. Each candidate is therefore evaluated at its best score factor.
//
// By Bayes' rule, the score of a class is its log prior plus the evidence from the row's features.
// The penalty shrinks only the evidence, so only the evidence is scaled:
//
//     scaled score = log prior + f·(score − log prior)
//
// Scaling the whole score would raise the prior to the power f, making rare classes far too
// unlikely. The labels of a multilabel model are independent, so each has the log-odds of its prior
// in place of the log prior.
//
// A pass sums the validation loss and its slope at a few fixed factors, because such sums can be
// added across threads and nodes. The best factor is interpolated from the totals. The solver
// always works on unscaled weights, and only to_solution() applies the factor.

#include <span>
#include <vector>

#include "sgd/refinement/passes/problem.hpp"

namespace hogwild::sgd {

/// The result of choose_score_factor().
struct ScaledLoss {
  double score_factor = 1.0;
  /// The mean validation loss at that factor, plus a penalty from the prior on the factor.
  double loss = 0.0;
};

/// Returns the most probable score factor, given the total `sums` of a gradient pass. A prior keeps
/// the factor near 1 unless the validation rows clearly favour another value.
/// REQUIRES: the pass was run with LossFunction::tries_score_factors set, and included at least one
/// validation row.
[[nodiscard]] ScaledLoss choose_score_factor(std::span<const double> sums, const Problem& problem);

/// Extrapolates the score factor to a model that is trained on all rows. `factor` is the best
/// factor found during validation, and `unseen_share` is the fraction of rows that were held out.
[[nodiscard]] double extrapolate_score_factor(double factor, double unseen_share);

/// Returns the logarithms of the positive `class_priors`, shifted to a mean of 0. If
/// `is_multilabel`, returns their log-odds instead.
[[nodiscard]] std::vector<double> to_log_priors(std::span<const double> class_priors,
                                                bool is_multilabel = false);

/// Applies the score factor `factor` to the `weights` of a classifier. Calling this again with
/// 1/`factor` undoes the change. `log_priors` has one element per class, or is empty if the whole
/// score is scaled. The weights are rounded to floats, which take half the space in a message.
void scale_scores(double factor, std::span<const double> log_priors, Weights& weights);

}  // namespace hogwild::sgd
