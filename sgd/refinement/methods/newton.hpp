#pragma once

#include <Eigen/Core>
#include <optional>
#include <vector>

#include "sgd/refinement/methods/regularized_hessian.hpp"
#include "sgd/refinement/methods/search_direction.hpp"

namespace hogwild::sgd {

/// Newton's method. The step is −H⁻¹·g, where H is the full Hessian. If there is an L1 term, the
/// step minimizes the sum of the quadratic approximation and the L1 term (Lee, Sun and Saunders
/// 2014).
///
/// If computing H costs as much as several passes, or if H is estimated from a sample of the rows,
/// H is reused for several steps with BFGS corrections. The parameters are stored as doubles.
class Newton final : public SearchDirection {
 public:
  /// Creates the optimizer. `sample` must be the PassRequest::hessian used by `loss`, and its head
  /// must include all parameters. `problem` and `loss` must outlive this object.
  Newton(const Problem& problem, MeanLoss& loss, const HessianSample& sample, double l2);

  [[nodiscard]] ProposedStep propose(const LossPoint& point) override;
  [[nodiscard]] PassVector advance(const LossPoint& point, double length) override;
  void update(const LossPoint& before, const LossPoint& after, bool was_predicted) override;
  void set_l2(double l2) override;
  void reset() override;
  /// REQUIRES: the Hessian has been measured.
  void rescale(const Eigen::VectorXd& factors) override;
  [[nodiscard]] Eigen::MatrixXd hessian_head(const LossPoint& point) override {
    return hessian(point).loss_hessian();
  }
  [[nodiscard]] Eigen::VectorXd estimate_effective_shares(const LossPoint& point) override {
    return hessian(point).measure_effective_shares();
  }
  [[nodiscard]] bool predicts_minimum() const override { return true; }

  /// Returns the Hessian near `point`. Makes a pass if the Hessian needs to be recomputed.
  [[nodiscard]] const RegularizedHessian& hessian(const LossPoint& point);
  /// Clears the step history, but keeps the Hessian.
  void forget_steps() { steps_.clear(); }

 private:
  /// The change in the parameters and in the loss gradient during one step.
  struct Step {
    Eigen::VectorXd parameters;
    Eigen::VectorXd gradient;
  };

  [[nodiscard]] bool is_hessian_due() const;
  [[nodiscard]] Eigen::VectorXd regularize(Eigen::VectorXd gradient,
                                           const Eigen::VectorXd& parameters) const;
  [[nodiscard]] Eigen::VectorXd solve_with_corrections(Eigen::VectorXd vector) const;

  // Fixed after construction.
  const Problem& problem_;
  MeanLoss& loss_;
  Eigen::Index weight_count_;  ///< The number of parameters, excluding the intercepts.
  bool is_exact_;              ///< True if the Hessian is computed from all rows.
  double hessian_cost_;        ///< Multiplications needed to compute and factorize the Hessian.
  // The curvature.
  double l2_;
  std::optional<RegularizedHessian> hessian_;
  std::size_t hessian_age_ = 0;  ///< Steps since the Hessian was computed.
  bool was_predicted_ = false;   ///< The `was_predicted` argument of the last call to update().
  std::vector<Step> steps_;      ///< The step history, from oldest to newest.
  Eigen::VectorXd proposal_;
};

}  // namespace hogwild::sgd
