#pragma once

#include <optional>
#include <vector>

#include "sgd/finish/methods/preconditioner.hpp"
#include "sgd/finish/methods/regularized_hessian.hpp"

namespace hogwild::sgd {

/// Uses a LossHessian: the full Hessian of the intercepts and the most frequent features, and the
/// diagonal for the other features, whose columns are centred. That suits sparse rows, in which
/// rare features seldom meet.
class DiagonalPreconditioner final : public Preconditioner {
 public:
  /// Both arguments must outlive this object.
  DiagonalPreconditioner(const Problem& problem, MeanLoss& loss) : problem_(problem), loss_(loss) {}

  void prepare(const LossPoint& point, double l2) override;
  bool discard() override;
  void rescale(const Eigen::VectorXd& factors) override;
  [[nodiscard]] Eigen::VectorXd estimate_effective_shares(const LossPoint& point,
                                                          double l2) override;
  void solve(std::span<float> vector) override;
  [[nodiscard]] double measure_inverse(std::span<const float> vector) override;

  /// Returns the curvature of the loss along each parameter. REQUIRES: prepare() has been called.
  [[nodiscard]] const float* diagonal() const { return hessian_->diagonal.data(); }
  /// Until the next prepare(), holds the parameters fixed whose element of `is_free` is 0 and not
  /// 1, and adds `damping` to the diagonal. Vectors must then be 0 for these parameters.
  void restrict_to(const float* is_free, double damping);

 private:
  template <class Use>
  std::span<const double> sweep_tail(std::span<const float> vector, std::size_t sum_count,
                                     const Use& use);
  [[nodiscard]] Eigen::VectorXd solve_head(std::span<const float> vector) const;

  const Problem& problem_;
  MeanLoss& loss_;
  // The measurements.
  std::optional<LossHessian> hessian_;
  // The matrix.
  double l2_ = 0.0;
  double damping_ = 0.0;
  const float* is_free_ = nullptr;          ///< Null if all parameters are.
  std::optional<RegularizedHessian> head_;  ///< Unset if the Hessian has no head.
  std::vector<float> intercepts_;           ///< Those of a vector, repeated to fill a tile.
};

}  // namespace hogwild::sgd
