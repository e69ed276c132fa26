#pragma once

#include "sgd/refinement/methods/diagonal_preconditioner.hpp"
#include "sgd/refinement/methods/lbfgs.hpp"

namespace hogwild::sgd {

/// L-BFGS for an objective with an L1 term. Each step moves the weights whose optimum appears to be
/// 0 directly to 0. The other, *free* weights keep their signs, so that their L1 term is linear.
/// They take the L-BFGS step, but stop at 0 instead of crossing it.
/// Source: two-metric projection (Schmidt 2010).
class OrthantLbfgs final : public Lbfgs {
 public:
  /// `problem` and `loss` must outlive this object. See Lbfgs for the other arguments.
  /// REQUIRES: the scales of `loss` do not change after this call.
  OrthantLbfgs(const Problem& problem, MeanLoss& loss, std::size_t max_pairs, double l2,
               CorrectionPairs pairs = {});

  [[nodiscard]] ProposedStep propose(const LossPoint& point) override;
  [[nodiscard]] PassVector advance(const LossPoint& point, double length) override;

 private:
  /// The set of parameters that take the L-BFGS step. Both vectors have an element for each
  /// parameter.
  struct FreeSet {
    Array<float> is_free;   ///< 1 for a free parameter, and 0 for a fixed one.
    Array<float> gradient;  ///< Gradient of the full objective, or 0 for fixed parameters.
  };

  [[nodiscard]] FreeSet find_free_set(const LossPoint& point, double damping) const;
  double project_step(const LossPoint& point, const FreeSet& free_set, ParameterTile tile,
                      float* step) const;

  float l1_;
  Array<float> scaled_l1_;  ///< The L1 strength of each parameter; see MeanLoss.
  DiagonalPreconditioner& diagonal_ = static_cast<DiagonalPreconditioner&>(preconditioner());
};

}  // namespace hogwild::sgd
