#pragma once

#include <Eigen/Core>
#include <memory>

#include "sgd/refinement/methods/preconditioner.hpp"
#include "sgd/refinement/methods/search_direction.hpp"

namespace hogwild::sgd {

/// L-BFGS (Nocedal 1980), which uses the last few steps to refine the Hessian approximation of a
/// Preconditioner. The parameters are stored as floats.
///
/// The usual two-loop recursion sweeps over the weights four times for each pair. Here the
/// recursion runs on the small matrix of the pairs' dot products (Chen, Wang and Zhou 2014). The
/// number of sweeps per step is therefore small and independent of the number of pairs. With an L1
/// term, however, all dot products are recomputed in each step. All vectors come from the pool of
/// ParameterTiles.
class Lbfgs : public SearchDirection {
 public:
  /// Creates an optimizer that stores up to `max_pairs` correction pairs. `pairs` is the initial
  /// history. `loss` must outlive this object.
  Lbfgs(MeanLoss& loss, std::unique_ptr<Preconditioner> preconditioner, std::size_t max_pairs,
        double l2, CorrectionPairs pairs = {});

  [[nodiscard]] ProposedStep propose(const LossPoint& point) override;
  [[nodiscard]] bool discard_stale_curvature() override;
  [[nodiscard]] PassVector advance(const LossPoint& point, double length) override;
  void update(const LossPoint& before, const LossPoint& after, bool was_predicted) override;
  void set_l2(double l2) override { l2_ = l2; }
  void reset() override;
  void rescale(const Eigen::VectorXd& factors) override;
  [[nodiscard]] Eigen::MatrixXd hessian_head(const LossPoint& point) override {
    return preconditioner_->hessian_head(point);
  }
  [[nodiscard]] bool predicts_minimum() const override { return false; }
  [[nodiscard]] CorrectionPairs pairs() const override { return pairs_; }

  bool discard_preconditioner() override {
    preconditioner_age_ = 0;
    return preconditioner_->discard();
  }
  /// Returns Preconditioner::estimate_effective_shares() for the current L2 strength.
  [[nodiscard]] Eigen::VectorXd estimate_effective_shares(const LossPoint& point) override {
    return preconditioner_->estimate_effective_shares(point, l2_);
  }

 protected:
  /// A callback that writes one tile of the gradient to `gradient`, an array with one element per
  /// parameter.
  using LoadGradient = std::function<void(ParameterTile tile, float* gradient)>;
  /// A callback that may modify a tile of `step`, and returns the slope of the objective along that
  /// tile.
  using FinishStep = std::function<double(ParameterTile tile, float* step)>;

  /// Computes the step −H⁻¹·gradient, where H is the prepared preconditioner, updated with the
  /// correction pairs. `is_free` is an optional mask that holds 1 for each parameter that may move,
  /// and 0 for the others.
  [[nodiscard]] ProposedStep compute_step(const LoadGradient& load, const FinishStep& finish,
                                          const float* is_free = nullptr);

  /// Returns the parameters of `point` plus `length` times the last step.
  [[nodiscard]] Array<float> take_step(const LossPoint& point, double length);

  /// Returns the L2 strength of the parameters in `tile`.
  [[nodiscard]] float tile_l2(ParameterTile tile) const {
    return tile.has_weights() ? static_cast<float>(l2_) : 0.0F;
  }
  [[nodiscard]] double l2() const { return l2_; }
  [[nodiscard]] const ParameterTiles& tiles() const { return loss_.tiles(); }
  [[nodiscard]] Preconditioner& preconditioner() const { return *preconditioner_; }

 private:
  /// A vector with one coefficient per correction pair.
  using Coefficients = Eigen::Matrix<double, kMaxCorrectionPairs, 1>;

  void adapt_pairs_to_l2();
  void drop_oldest_pair();
  [[nodiscard]] Coefficients load_gradient(const LoadGradient& load, const float* is_free);
  [[nodiscard]] Coefficients run_backward_loop(Coefficients s_dot_gradient);
  [[nodiscard]] Coefficients run_forward_loop(Coefficients alpha, double gamma,
                                              std::span<const double> y_dot_r);
  [[nodiscard]] double divide_by_curvature(double value, std::size_t pair);
  [[nodiscard]] double measure_scale(const float* is_free) const;
  /// Returns the parameter change s of the correction pair with index `pair`.
  [[nodiscard]] const float* s(std::size_t pair) const;
  /// Returns the gradient change y of the correction pair with index `pair`.
  [[nodiscard]] const float* y(std::size_t pair) const;
  /// Returns the cached dot product s(step_pair)·y(change_pair).
  [[nodiscard]] double& product(std::size_t step_pair, std::size_t change_pair) {
    return products_.data()[change_pair * kMaxCorrectionPairs + step_pair];
  }

  // Fixed after construction.
  MeanLoss& loss_;
  std::unique_ptr<Preconditioner> preconditioner_;
  std::size_t max_pairs_;
  // The curvature.
  double l2_;
  CorrectionPairs pairs_;
  /// The cached dot products s_i·y_j, for i ≤ j < cached_pair_count_.
  Eigen::Matrix<double, kMaxCorrectionPairs, kMaxCorrectionPairs> products_;
  std::size_t cached_pair_count_ = 0;
  std::size_t preconditioner_age_ = 0;  ///< Steps since the preconditioner was computed.
  Array<float> step_;                   ///< The most recently proposed step.
};

}  // namespace hogwild::sgd
