#pragma once

// Revises λ in runs that use --init, for cases where λ cannot be chosen by maximizing the evidence.
//
// The earlier rows are no longer available, but the quadratic approximation of their loss
// (LaplacePrior) can predict the model that they would have produced with a different λ. These
// models have not seen the new rows, so all new rows can serve as validation rows. The best value
// of λ·n, for n rows, is then kept for the earlier and the new rows together.
//
// λ·n is never raised, because a larger λ would erase what the model has learned. New rows always
// favour a larger λ if they differ from the earlier rows, for example because of drift or because
// they were collected for a single class.

#include "sgd/refinement/methods/mean_loss.hpp"

namespace hogwild::sgd {

/// The result of revise_l2().
struct RevisedL2 {
  double l2 = 0.0;            ///< The revised value of Problem::l2, which applies to all rows.
  double score_factor = 1.0;  ///< The best score factor for `parameters`; see temperature.hpp.
  PassVector parameters{};    ///< The optimum for the earlier rows alone, given `l2`.
};

/// Halves Problem::l2 repeatedly as long as the loss on the new rows decreases. The smaller the
/// fraction of new rows, the fewer halvings are allowed. Makes two passes if λ is unchanged. The
/// returned parameters are floats if `has_floats` is true.
/// REQUIRES: Problem::prior is measured, and `loss` does not include the earlier rows yet.
[[nodiscard]] RevisedL2 revise_l2(const Problem& problem, MeanLoss& loss, bool has_floats);

}  // namespace hogwild::sgd
