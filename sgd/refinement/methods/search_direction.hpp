#pragma once

// sgd/refinement/methods/ contains the methods that turn a gradient into a step. Each is a
// SearchDirection:
//
//   Newton         for small models, in double precision; solve_lasso() handles an L1 term
//   Lbfgs          for wide models, in single precision, with one of two Preconditioners:
//                  DiagonalPreconditioner for sparse rows, KroneckerPreconditioner for dense ones
//   OrthantLbfgs   L-BFGS for an objective with an L1 term
//
// The methods never access rows directly. MeanLoss supplies the gradients and Hessians: it makes a
// PassRequest, divides the sums by the total sample weight, and adds the LaplacePrior of an --init
// model. The division into a direction and a line search (sgd/refinement/solver/) follows Ceres.

#include "sgd/refinement/methods/correction_pair.hpp"
#include "sgd/refinement/methods/mean_loss.hpp"

namespace hogwild::sgd {

/// Describes the step that a SearchDirection proposes.
struct ProposedStep {
  /// The derivative of the objective along the step. It is negative unless the point is optimal.
  double slope = 0.0;
  double norm = 0.0;  ///< The Euclidean length of the step.
};

/// Proposes steps towards the minimum of a MeanLoss plus l2/2·‖w‖² + l1·‖w‖₁, and learns about the
/// curvature from the steps that are taken.
///
/// Only propose(), hessian_head() and estimate_effective_shares() make passes.
/// Thread safety: not thread-safe.
class SearchDirection {
 public:
  virtual ~SearchDirection() = default;

  /// Computes the step from `point` to the minimum of a quadratic approximation.
  [[nodiscard]] virtual ProposedStep propose(const LossPoint& point) = 0;
  /// Discards the measured curvature if it is stale. Returns true if the curvature was discarded,
  /// in which case the caller must call propose() again. Call this only when a step is needed,
  /// because a new measurement takes a pass.
  [[nodiscard]] virtual bool discard_stale_curvature() { return false; }
  /// Discards the preconditioner, so that the next step recomputes it. Returns false if there was
  /// nothing to discard.
  virtual bool discard_preconditioner() { return false; }
  /// Returns the parameters of `point` plus `length` times the step that was last proposed for it.
  [[nodiscard]] virtual PassVector advance(const LossPoint& point, double length) = 0;
  /// Records the step taken by the last call to advance(). `was_predicted` is true if the step
  /// decreased the objective by the predicted amount.
  virtual void update(const LossPoint& before, const LossPoint& after, bool was_predicted) = 0;

  /// Changes the L2 strength. The curvature estimate for the loss remains valid.
  virtual void set_l2(double l2) = 0;
  /// Discards the curvature estimate. Call this after the loss function has changed.
  virtual void reset() = 0;
  /// Rescales the curvature estimate for a change of variables in which each parameter is divided
  /// by its entry in `factors`.
  virtual void rescale(const Eigen::VectorXd& factors) = 0;
  /// Returns LossHessian::head near `point`, or an empty matrix if this method does not measure it.
  [[nodiscard]] virtual Eigen::MatrixXd hessian_head(const LossPoint& point) = 0;
  /// Returns the effective share of each weight near `point`; see evidence.hpp.
  [[nodiscard]] virtual Eigen::VectorXd estimate_effective_shares(const LossPoint& point) = 0;

  /// Returns true if −ProposedStep::slope/2 estimates how far the objective is above its minimum,
  /// as with a full Hessian. Otherwise that value predicts only the gain of the next step.
  [[nodiscard]] virtual bool predicts_minimum() const = 0;
  /// Returns the history that a resumed solver needs in order to take the same steps as this one.
  [[nodiscard]] virtual CorrectionPairs pairs() const { return {}; }
};

}  // namespace hogwild::sgd
