#pragma once

// How an update revises λ if it cannot use the evidence.
//
// The earlier rows are gone, but their quadratic tells which model they would have given with
// another λ. No such model has seen the new rows, so all of these can validate it. The prior that
// wins, λ times the number of rows, then holds for the earlier and the new rows together.

#include "sgd/finish/methods/mean_loss.hpp"

namespace hogwild::sgd {

/// The result of revise_l2().
struct RevisedL2 {
  double l2 = 0.0;          ///< For all rows, like Problem::l2.
  PassVector parameters{};  ///< The minimum of the earlier rows alone with that prior.
};

/// Halves or doubles Problem::l2 for as long as the new rows speak for that, but the less far the
/// smaller their share is. Halvings that leave the model nearly constant do not count. Makes three
/// passes if the rows ask for no change. The parameters are floats if `has_floats`.
/// REQUIRES: Problem::prior is measured, and `loss` does not include these rows yet.
[[nodiscard]] RevisedL2 revise_l2(const Problem& problem, MeanLoss& loss, bool has_floats);

}  // namespace hogwild::sgd
