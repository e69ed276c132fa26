#pragma once

#include <Eigen/Cholesky>
#include <Eigen/Core>

namespace hogwild::sgd {

/// A tiny addition to the diagonal of a Hessian, which keeps it invertible if columns are linearly
/// dependent or have no curvature. It changes the steps, but not the minimum.
inline constexpr double kHessianDamping = 1e-11;

/// The full Hessian H of the mean loss plus l2/2·‖w‖², with its Cholesky factor. The parameters
/// begin with the intercepts, which are not regularized. Each change takes cubic time.
class RegularizedHessian {
 public:
  /// `loss_hessian` is the symmetric Hessian of the loss alone.
  RegularizedHessian(Eigen::MatrixXd loss_hessian, Eigen::Index intercepts, double l2);

  void set_l2(double l2);
  /// Converts to parameters that are divided by `scales`, and applies the L2 term to the new
  /// parameters.
  void rescale(const Eigen::VectorXd& scales);

  /// Returns the Hessian of the loss alone.
  [[nodiscard]] const Eigen::MatrixXd& loss_hessian() const { return loss_hessian_; }
  /// Returns H, with the damping.
  [[nodiscard]] Eigen::MatrixXd matrix() const;
  /// Returns H⁻¹·vector.
  [[nodiscard]] Eigen::VectorXd solve(const Eigen::VectorXd& vector) const;
  /// Returns the effective share 1 − l2·(H⁻¹)_jj of each weight, which measures how much the weight
  /// is determined by the data rather than by the penalty (MacKay 1992). The sum of the shares is
  /// the effective number of weights.
  [[nodiscard]] Eigen::VectorXd measure_effective_shares() const;
  /// Returns ln det(H/l2) for the weights, up to a constant. The log evidence subtracts half of
  /// this value for the complexity of the model (the Occam factor; MacKay 1992).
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
