#pragma once

#include <Eigen/Core>
#include <optional>
#include <span>

#include "sgd/refinement/methods/factorizations.hpp"

namespace hogwild::sgd {

/// A tiny addition to the diagonal of a Hessian, which keeps it invertible if columns are linearly
/// dependent or have no curvature. It changes the steps, but not the minimum.
inline constexpr double kHessianDamping = 1e-11;

/// Returns a view of the elements of `vector`.
[[nodiscard]] inline std::span<double> to_span(Eigen::VectorXd& vector) {
  return {vector.data(), static_cast<std::size_t>(vector.size())};
}

/// The full Hessian H of the mean loss plus l2/2·‖w‖². The parameters begin with the intercepts,
/// which are not regularized.
///
/// The first use after a modification factorizes H, in time cubic in the number of parameters.
/// Thread safety: not thread-safe, even through const methods.
class RegularizedHessian {
 public:
  /// `loss_hessian` is the symmetric Hessian of the loss alone.
  RegularizedHessian(Eigen::MatrixXd loss_hessian, Eigen::Index intercepts, double l2,
                     InstructionSet instruction_set);

  void set_l2(double l2);
  /// Rescales the Hessian for a change of variables in which each parameter is divided by its entry
  /// in `scales`. The L2 term then applies to the new parameters.
  void rescale(const Eigen::VectorXd& scales);

  /// Returns the Hessian of the loss alone.
  [[nodiscard]] const Eigen::MatrixXd& loss_hessian() const { return loss_hessian_; }
  /// Returns H, including the damping on its diagonal.
  [[nodiscard]] Eigen::MatrixXd matrix() const;
  /// Returns H⁻¹·vector.
  [[nodiscard]] Eigen::VectorXd solve(Eigen::VectorXd vector) const;
  /// Returns the effective share 1 − l2·(H⁻¹)_jj of each weight, which measures how much the weight
  /// is determined by the data rather than by the penalty (MacKay 1992). The sum of the shares is
  /// the effective number of weights.
  [[nodiscard]] Eigen::VectorXd measure_effective_shares() const;
  /// Returns ln det(H/l2) for the weights, up to a constant. Half of this value is subtracted from
  /// the log evidence as a penalty for model complexity (the Occam factor; MacKay 1992).
  [[nodiscard]] double measure_complexity() const;
  /// Returns the trace of the loss's Hessian over the weights, as if the columns were centred.
  [[nodiscard]] double trace() const;

  /// Returns the tridiagonal form of H without its L2 term, which set_l2() does not invalidate. It
  /// costs about four factorizations, and serves for all L2 strengths if there is one intercept.
  [[nodiscard]] const TridiagonalForm& tridiagonalize() const;

 private:
  [[nodiscard]] Eigen::VectorXd compute_diagonal(double l2) const;
  [[nodiscard]] const CholeskyFactor& factorize() const;

  Eigen::MatrixXd loss_hessian_;
  Eigen::Index intercepts_;
  double l2_;
  InstructionSet instruction_set_;
  // Both are computed on demand.
  mutable std::optional<CholeskyFactor> factor_;
  mutable std::optional<TridiagonalForm> tridiagonal_;
};

}  // namespace hogwild::sgd
