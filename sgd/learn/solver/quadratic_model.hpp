#pragma once

#include <Eigen/Cholesky>
#include <Eigen/Core>
#include <optional>

#include "sgd/learn/solver/kronecker_hessian.hpp"
#include "sgd/learn/solver/mean_loss.hpp"

namespace hogwild::sgd {

/// One step of the solver. It only shapes the search direction, so single precision is enough.
struct RecordedStep {
  Eigen::VectorXf parameters;   ///< The change of the parameters.
  Eigen::VectorXf gradient;     ///< The change of the gradient of the loss.
  double curvature = 0.0;       ///< The dot product of both.
  double squared_length = 0.0;  ///< Of the change of the weights.
};

/// The second-order model of the mean loss plus l2/2·‖w‖², from which the solver takes its steps.
///
/// It starts from a measured LossHessian or a KroneckerHessian, and corrects that with the steps
/// since, as L-BFGS does (Nocedal 1980). With a full Hessian and no steps, it gives the steps of
/// Newton's method.
class QuadraticModel {
 public:
  /// Creates a model without a Hessian. The intercepts are not regularized.
  QuadraticModel(const ProblemSize& size, const ParameterRanges& ranges, double l2,
                 RecordedSteps steps = {})
      : ranges_(ranges),
        intercepts_(static_cast<Eigen::Index>(size.outputs)),
        max_steps_(size.recorded_steps()),
        l2_(l2),
        steps_(std::move(steps)) {}

  /// Replaces the Hessian. If `is_exact`, it supersedes all steps so far.
  void set_hessian(LossHessian hessian, bool is_exact);
  /// Replaces the Hessian by an approximation. A model must not be given both kinds of Hessian.
  void set_hessian(KroneckerHessian hessian) { kronecker_ = std::move(hessian); }
  /// Changes the regularization. The Hessian and the steps stay valid.
  void set_l2(double l2);
  /// Converts to parameters that are divided by `scales`, and applies l2 to them. Forgets all
  /// steps. REQUIRES: the head of the Hessian covers all parameters.
  void rescale(const Eigen::VectorXd& scales);
  /// Records how the gradient of the loss changed from `before` to `after`.
  void add_step(const LossPoint& before, const LossPoint& after);
  /// Forgets all steps, because the loss function has changed.
  void clear_steps() { steps_.clear(); }
  [[nodiscard]] const RecordedSteps& steps() const { return steps_; }

  /// Returns the step to the minimum of the model, for the regularized `gradient`.
  [[nodiscard]] Eigen::VectorXd find_step(Eigen::VectorXd gradient) const;
  /// Returns the step from `parameters` to the minimum of the model plus l1·‖w‖₁. It ignores the
  /// recorded steps. REQUIRES: the head of the Hessian covers all parameters.
  [[nodiscard]] Eigen::VectorXd find_sparse_step(const Eigen::VectorXd& parameters,
                                                 const Eigen::VectorXd& gradient, double l1) const;
  /// Returns a step for the same problem as find_sparse_step(), for a model of any size. Weights
  /// that belong at 0 go there. The others keep their signs, which makes the L1 term linear, and
  /// get the step of L-BFGS (two-metric projection; Schmidt 2010). The caller must stop a weight
  /// that crosses 0.
  [[nodiscard]] Eigen::VectorXd find_orthant_step(const Eigen::VectorXd& parameters,
                                                  Eigen::VectorXd gradient, double l1) const;
  /// Returns for each weight how far the rows, and not the regularization, determine it:
  /// 1 − l2·(H⁻¹)_jj (MacKay 1992). REQUIRES: the head of the Hessian covers all parameters.
  [[nodiscard]] Eigen::VectorXd measure_effective_shares() const;
  /// Returns the sum of measure_effective_shares().
  [[nodiscard]] double count_effective_weights() const;
  /// Returns ln det(I + H/l2) for the weights, up to a constant. It is twice the price that the
  /// evidence charges for their freedom. REQUIRES: the head of the Hessian covers all parameters.
  [[nodiscard]] double measure_complexity() const;
  /// Returns the summed curvature of the weights in the head, as if their columns were centred.
  [[nodiscard]] double trace() const;

 private:
  [[nodiscard]] QuadraticModel restrict_to(const Eigen::VectorXd& is_free, double damping) const;
  [[nodiscard]] Eigen::MatrixXd regularized_head() const;
  [[nodiscard]] Eigen::VectorXd precondition(Eigen::VectorXd vector) const;
  void add_gradient_change(const RecordedStep& step, double factor, Eigen::VectorXd& vector) const;
  [[nodiscard]] double dot_gradient_change(const RecordedStep& step,
                                           const Eigen::VectorXd& vector) const;

  ParameterRanges ranges_;
  Eigen::Index intercepts_;
  std::size_t max_steps_;
  double l2_;
  LossHessian hessian_;
  Eigen::LLT<Eigen::MatrixXd> factors_;        ///< Of regularized_head().
  std::optional<KroneckerHessian> kronecker_;  ///< If set, it replaces the two members above.
  RecordedSteps steps_;
};

}  // namespace hogwild::sgd
