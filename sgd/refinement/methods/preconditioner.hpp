#pragma once

#include <span>

#include "sgd/refinement/methods/mean_loss.hpp"

namespace hogwild::sgd {

/// A matrix M that approximates the Hessian of a MeanLoss plus l2/2·‖w‖², and is cheap to invert.
/// Vectors are ordered like LossPoint::parameters.
/// Thread safety: not thread-safe.
class Preconditioner {
 public:
  virtual ~Preconditioner() = default;

  /// Prepares M for a step from `point`. Makes passes over the rows only if nothing has been
  /// measured yet.
  virtual void prepare(const LossPoint& point, double l2) = 0;
  /// Discards the measurements if they depend on the current point, so that prepare() recomputes
  /// them. Returns true if they were discarded.
  virtual bool discard() { return false; }
  /// Rescales M for a change of variables in which each parameter is divided by its entry in
  /// `factors`.
  virtual void rescale(const Eigen::VectorXd& factors) = 0;
  /// Estimates RegularizedHessian::measure_effective_shares() at `point`. May make a pass.
  [[nodiscard]] virtual Eigen::VectorXd estimate_effective_shares(const LossPoint& point,
                                                                  double l2) = 0;
  /// Implements SearchDirection::hessian_head().
  [[nodiscard]] virtual Eigen::MatrixXd hessian_head(const LossPoint& point) = 0;

  /// Replaces `vector` by M⁻¹·vector.
  virtual void solve(std::span<float> vector) = 0;
  /// Returns vectorᵀ·M⁻¹·vector.
  [[nodiscard]] virtual double measure_inverse(std::span<const float> vector) = 0;
};

}  // namespace hogwild::sgd
