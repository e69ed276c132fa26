#pragma once

#include <cstdint>
#include <optional>

#include "sgd/learn/rule/weights.hpp"

namespace hogwild::sgd {

/// A model that the exact solver (sgd/learn/solver/) has computed, and how far it got.
struct Solution {
  Weights weights{};
  /// The L2 strength that `weights` are optimal for, divided by the one that SGD used. It is 1
  /// unless the solver chose the strength.
  double lambda_ratio = 1.0;
  std::uint64_t passes = 0;  ///< The number of sums over the rows, of any kind.
  /// A proven upper bound on (objective − minimum)/objective, if it is tight enough to inform.
  /// There is none for a loss that is not smooth, or without regularization.
  std::optional<double> gap{};
  bool has_converged = false;  ///< False if the passes ran out, or in either of the next two cases.
  bool is_cancelled = false;
  bool is_lambda_at_bound = false;  ///< True if the search for λ ended at the limit of its range.
};

}  // namespace hogwild::sgd
