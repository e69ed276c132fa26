#pragma once

#include <optional>
#include <vector>

#include "sgd/refinement/methods/preconditioner.hpp"
#include "sgd/refinement/methods/regularized_hessian.hpp"

namespace hogwild::sgd {

/// A preconditioner for sparse rows, made from a LossHessian. It uses the full Hessian for the
/// *head* (the intercepts and the most frequent features), and only the diagonal for the *tail*
/// (all other features). The diagonal is sufficient because rare features are unlikely to occur
/// together. The columns of the tail are centred, which decouples them from the intercepts.
class DiagonalPreconditioner final : public Preconditioner {
 public:
  /// `problem` and `loss` must outlive this object. If `limits_steps` is true, no weight of the
  /// tail gets a step that is too long for the measured curvature to hold.
  DiagonalPreconditioner(const Problem& problem, MeanLoss& loss, bool limits_steps = false)
      : problem_(problem), loss_(loss), limits_steps_(limits_steps) {}

  void prepare(const LossPoint& point, double l2) override;
  bool discard() override;
  void rescale(const Eigen::VectorXd& factors) override;
  [[nodiscard]] Eigen::VectorXd estimate_effective_shares(const LossPoint& point,
                                                          double l2) override;
  [[nodiscard]] Eigen::MatrixXd hessian_head(const LossPoint& point) override;
  void solve(std::span<float> vector) override;
  [[nodiscard]] double measure_inverse(std::span<const float> vector) override;

  /// Returns the curvature of the loss along each parameter. REQUIRES: prepare() has been called.
  [[nodiscard]] const float* diagonal() const { return hessian_->diagonal.data(); }
  /// Restricts the matrix to the free parameters, and adds `damping` to its diagonal. Both changes
  /// last until the next call to prepare(). `is_free` is 1 for each free parameter and 0 for each
  /// fixed parameter. Vectors passed to solve() must be 0 at the fixed parameters.
  void restrict_to(const float* is_free, double damping);

 private:
  void measure_hessian(const LossPoint& point);
  template <class Use>
  std::span<const double> sweep_tail(std::span<const float> vector, std::size_t sum_count,
                                     const Use& use);
  [[nodiscard]] Eigen::VectorXd solve_head(std::span<const float> vector) const;

  const Problem& problem_;
  MeanLoss& loss_;
  bool limits_steps_;
  // The measurements.
  std::optional<LossHessian> hessian_;
  /// The reciprocal of the longest step of a weight in the tail, or 0 if there is no limit.
  float inverse_max_step_ = 0.0F;
  // The point of the last call of prepare().
  PassVector parameters_;
  PassVector gradient_;
  // The matrix.
  double l2_ = 0.0;
  double damping_ = 0.0;
  /// The mask of free parameters, or null if all are free.
  const float* is_free_ = nullptr;
  /// The factorized head of the Hessian. Unset if there is no head.
  std::optional<RegularizedHessian> head_;
  /// Scratch space in which the intercepts of a vector are repeated so that they line up with the
  /// weights of a tile.
  std::vector<float> intercepts_;
};

}  // namespace hogwild::sgd
