#pragma once

#include <Eigen/Cholesky>
#include <Eigen/Core>

namespace hogwild::sgd {

/// A tiny addition to the diagonal of a Hessian, which keeps it invertible if columns are linearly
/// dependent or have no curvature. It changes the steps, but not the minimum.
inline constexpr double kHessianDamping = 1e-11;

/// The full Hessian H of the mean loss plus l2/2·‖w‖², with its Cholesky factor. The parameters
/// begin with the intercepts, which are not regularized. Each modification takes time cubic in the
/// number of parameters.
class RegularizedHessian {
 public:
  /// `loss_hessian` is the symmetric Hessian of the loss alone.
  RegularizedHessian(Eigen::MatrixXd loss_hessian, Eigen::Index intercepts, double l2);

  void set_l2(double l2);
  /// Rescales the Hessian for a change of variables in which each parameter is divided by its entry
  /// in `scales`. The L2 term then applies to the new parameters.
  void rescale(const Eigen::VectorXd& scales);

  /// Returns the Hessian of the loss alone.
  [[nodiscard]] const Eigen::MatrixXd& loss_hessian() const { return loss_hessian_; }
  /// Returns H, including the damping on its diagonal.
  [[nodiscard]] Eigen::MatrixXd matrix() const;
  /// Returns H⁻¹·vector.
  [[nodiscard]] Eigen::VectorXd solve(const Eigen::VectorXd& vector) const;
  /// Returns the effective share 1 − l2·(H⁻¹)_jj of each weight, which measures how much the weight
  /// is determined by the data rather than by the penalty (MacKay 1992). The sum of the shares is
  /// the effective number of weights.
  [[nodiscard]] Eigen::VectorXd measure_effective_shares() const;
  /// Returns ln det(H/l2) for the weights, up to a constant. Half of this value is subtracted from
  /// the log evidence as a penalty for model complexity (the Occam factor; MacKay 1992).
  [[nodiscard]] double measure_complexity() const;
  /// Returns the trace of the loss's Hessian over the weights, as if the columns were centred.
  [[nodiscard]] double trace() const;

 private:
  Eigen::MatrixXd loss_hessian_;
  Eigen::Index intercepts_;
  double l2_;
  Eigen::LLT<Eigen::MatrixXd> factors_;
};

}  // namespace hogwild::sgd
