#pragma once

#include "sgd/finish/methods/diagonal_preconditioner.hpp"
#include "sgd/finish/methods/lbfgs.hpp"

namespace hogwild::sgd {

/// L-BFGS for an objective with an L1 term. Weights that belong at 0 go there. The others keep
/// their signs, which makes the L1 term linear, and get the step of L-BFGS, which stops each of
/// them at 0. Source: two-metric projection (Schmidt 2010).
class OrthantLbfgs final : public Lbfgs {
 public:
  /// Both references must outlive this object. See Lbfgs for the other arguments.
  OrthantLbfgs(const Problem& problem, MeanLoss& loss, std::size_t max_pairs, double l2,
               CorrectionPairs pairs = {})
      : Lbfgs(loss, std::make_unique<DiagonalPreconditioner>(problem, loss), max_pairs, l2,
              std::move(pairs)),
        l1_(static_cast<float>(problem.l1)) {}

  [[nodiscard]] ProposedStep propose(const LossPoint& point) override;
  [[nodiscard]] PassVector advance(const LossPoint& point, double length) override;

 private:
  float l1_;
  DiagonalPreconditioner& diagonal_ = static_cast<DiagonalPreconditioner&>(preconditioner());
};

}  // namespace hogwild::sgd
