#pragma once

// How a run with --init revises λ if it cannot use the evidence.
//
// The earlier rows are gone, but the quadratic approximation of their loss (LaplacePrior) tells
// which model they would have given with another λ. No such model has seen the new rows, so all new
// rows can serve as validation rows. The best value of λ·n, for n rows, is then kept for the
// earlier and the new rows together.
//
// λ·n is never raised. New rows that differ from the earlier ones, through drift or because they
// were collected for one class, always favour a larger λ, which would erase what the model learned.

#include "sgd/refinement/methods/mean_loss.hpp"

namespace hogwild::sgd {

/// The result of revise_l2().
struct RevisedL2 {
  double l2 = 0.0;            ///< For all rows, like Problem::l2.
  double score_factor = 1.0;  ///< The best factor for `parameters`; see temperature.hpp.
  PassVector parameters{};    ///< The minimum of the earlier rows alone with that prior.
};

/// Halves Problem::l2 for as long as the loss of the new rows falls. The smaller the
/// share of the new rows is, the less far λ may move. Makes two passes if λ stays. The returned
/// parameters are floats if `has_floats`.
/// REQUIRES: Problem::prior is measured, and `loss` does not include the earlier rows yet.
[[nodiscard]] RevisedL2 revise_l2(const Problem& problem, MeanLoss& loss, bool has_floats);

}  // namespace hogwild::sgd
