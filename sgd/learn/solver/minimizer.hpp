#pragma once

#include <cstdint>
#include <optional>

#include "sgd/learn/solver/quadratic_model.hpp"

namespace hogwild::sgd {

/// An objective below this is rounding noise, since normalized losses start near 1.
inline constexpr double kNegligibleLoss = 1e-14;
/// An objective is near its minimum if it is at most this fraction above it.
inline constexpr double kNearGap = 0.01;

/// Walks towards the minimum of the objective for one λ and one loss. When either changes, it
/// continues from its point, with what it has learned about the curvature.
///
/// Functions that make passes throw PassCancelled. Thread safety: not thread-safe.
class Minimizer {
 public:
  /// Both references must outlive this object. Call move_to() first.
  Minimizer(const Problem& problem, MeanLoss& loss, double l2);

  /// Continues from `point`, which was evaluated with the current loss.
  void move_to(LossPoint point) { point_ = std::move(point); }
  void set_l2(double l2) { model_.set_l2(l2_ = l2); }
  /// Replaces SolverProgress::scales, converts point() and the curvature, and takes one step.
  /// REQUIRES: the model is small and has no L1 term, and update_model() has been called.
  void set_scales(const Eigen::VectorXd& scales);
  /// Continues from `parameters` and forgets the curvature, because the loss function has changed.
  void restart(Eigen::VectorXd parameters);

  /// Takes steps until the next one promises less than the fraction `min_gain` of scale() and the
  /// objective has levelled off, or the optimality gap proves that no step is needed. Returns false
  /// if `max_passes` run out while steps still matter.
  bool minimize(double min_gain, std::uint64_t max_passes);

  [[nodiscard]] const LossPoint& point() const { return point_; }
  /// Returns the quadratic model around point(). Makes a pass if the Hessian is due.
  [[nodiscard]] const QuadraticModel& update_model();
  [[nodiscard]] double objective(const LossPoint& point) const;
  /// Returns the size to which tolerances are relative. It is the new rows' share of the objective,
  /// without the part of a Huber loss that only says how far away the outliers are.
  [[nodiscard]] double scale() const;
  /// Returns the share of scale() that is regularization.
  [[nodiscard]] double penalty_share() const { return (objective(point_) - point_.loss) / scale(); }
  /// Returns a bound on how far the objective is above its minimum, or NaN if there is none.
  [[nodiscard]] double gap() const;
  [[nodiscard]] bool is_smooth() const;

 private:
  [[nodiscard]] std::uint64_t passes() const { return loss_.request().progress.passes; }
  [[nodiscard]] Eigen::VectorXd gradient() const;
  [[nodiscard]] double linear_change(const Eigen::VectorXd& step) const;
  [[nodiscard]] bool is_hessian_due() const;
  [[nodiscard]] double choose_tolerance(double min_gain, double relative_gap) const;
  /// Returns true if no step takes a weight across 0, which is how L-BFGS copes with an L1 term.
  [[nodiscard]] bool keeps_signs() const { return problem_.l1 > 0.0 && !problem_.size.is_small(); }
  [[nodiscard]] Eigen::VectorXd find_step(const QuadraticModel& model) const;
  [[nodiscard]] Eigen::VectorXd apply_step(const Eigen::VectorXd& step) const;
  bool search_line(Eigen::VectorXd step, double promised);

  // Fixed after construction.
  const Problem& problem_;
  MeanLoss& loss_;
  Eigen::Index outputs_;
  Eigen::Index weights_;  ///< The number of parameters after the intercepts.
  // The search so far.
  double l2_;
  LossPoint point_;
  QuadraticModel model_;
  std::optional<ColumnCovariance> covariance_;  ///< Only for dense rows, unless the model is small.
  std::optional<std::uint64_t> hessian_age_;    ///< The steps since the Hessian was measured.
  bool has_predicted_well_ = false;  ///< True if the last step gained what the model promised.
  Descent resumed_;  ///< The call of minimize() in which an earlier solver was interrupted.
  /// The steps that a resumed solver needs to know the curvature again, and to trust its promises.
  std::size_t missing_steps_ = 0;
};

}  // namespace hogwild::sgd
