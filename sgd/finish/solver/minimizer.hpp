#pragma once

#include "sgd/finish/methods/search_direction.hpp"
#include "sgd/finish/solver/plan.hpp"
#include "sgd/finish/solver/solver_state.hpp"

namespace hogwild::sgd {

/// Walks towards the minimum of the objective, with a line search along the steps of a
/// SearchDirection. When the objective changes, it continues from its point.
///
/// Functions that make passes may throw whatever MeanLoss does. Thread safety: not thread-safe.
class Minimizer {
 public:
  /// All references must outlive this object, and `direction` must have this `l2`. If `state` has
  /// a descent, the first call of minimize() continues it. Call move_to() first.
  Minimizer(const Problem& problem, const SolverPlan& plan, MeanLoss& loss,
            SearchDirection& direction, double l2, MinimizerState state = {});

  /// Continues from `point`, which was evaluated with the present function.
  void move_to(LossPoint point) { point_ = std::move(point); }
  void set_l2(double l2) { direction_.set_l2(l2_ = l2); }
  /// Evaluates point() again and forgets the curvature, because the loss function has changed.
  void restart();

  /// Takes steps until `tolerance` ends it. Returns false if it ends while steps still matter.
  bool minimize(const Tolerance& tolerance);
  /// Takes one step, however little it gains.
  void take_step() { search_line(direction_.propose(point_)); }

  [[nodiscard]] const LossPoint& point() const { return point_; }
  [[nodiscard]] const MinimizerState& state() const { return state_; }
  [[nodiscard]] double objective(const LossPoint& point) const;
  /// Returns the size to which tolerances are relative. It is the new rows' share of the objective,
  /// without the part of a robust loss that only says how far away the outliers are.
  [[nodiscard]] double scale() const;
  /// Returns the share of scale() that is regularization.
  [[nodiscard]] double penalty_share() const { return (objective(point_) - point_.loss) / scale(); }
  /// Returns a bound on how far the objective is above its minimum, or NaN if there is none.
  [[nodiscard]] double gap() const;
  [[nodiscard]] bool is_smooth() const;

 private:
  bool descend(const Tolerance& tolerance, Descent& descent);
  [[nodiscard]] bool has_levelled_off(const Descent& descent, double relative_gap) const;
  [[nodiscard]] double choose_min_gain(double min_gain, double relative_gap) const;
  bool search_line(ProposedStep step);

  // Fixed after construction.
  const Problem& problem_;
  const SolverPlan& plan_;
  MeanLoss& loss_;
  SearchDirection& direction_;
  // The search so far.
  double l2_;
  LossPoint point_;
  MinimizerState state_;
  /// The steps that a resumed L-BFGS needs to know the curvature again, and to be trusted.
  std::size_t missing_steps_ = 0;
};

}  // namespace hogwild::sgd
