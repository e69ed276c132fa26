#pragma once

#include "sgd/refinement/methods/search_direction.hpp"
#include "sgd/refinement/solver/plan.hpp"
#include "sgd/refinement/solver/solver_state.hpp"

namespace hogwild::sgd {

/// Returns true for the search for λ of a large, sparse logistic model. Such a model may nearly
/// separate its rows, so it limits its steps, and the final fit measures its gains against the
/// validation loss. A search with several folds, or from zero weights, must be more exact; see
/// plan_lbfgs().
[[nodiscard]] bool is_rough_search(const Problem& problem, const SolverPlan& plan);

/// Minimizes F(x) = loss(x) + l2/2·‖w‖² + l1·‖w‖₁ by a line search method (Nocedal and Wright 2006,
/// chapter 3). The parameters x are the intercepts and the weights w. Each iteration is
///
///     d = −H⁻¹·∇F(x)    a SearchDirection proposes a step, for its approximate Hessian H
///     x ← x + α·d       a backtracking line search chooses the length α
///
/// The caller may change F between calls of minimize(), which then continues from the current x.
///
/// Functions that make passes propagate any exception thrown by MeanLoss.
/// Thread safety: not thread-safe.
class Minimizer {
 public:
  /// Creates a minimizer. Call move_to() before using it. All references must outlive this object,
  /// and `direction` must use the same `l2`. If `state` contains an unfinished descent, the first
  /// call to minimize() continues it.
  Minimizer(const Problem& problem, const SolverPlan& plan, MeanLoss& loss,
            SearchDirection& direction, double l2, MinimizerState state = {});

  /// Sets the current point. `point` must have been evaluated with the current loss function.
  void move_to(LossPoint point) { point_ = std::move(point); }
  void set_l2(double l2) {
    l2_ = l2;
    direction_.set_l2(l2);
  }
  /// Evaluates point() again and discards the curvature estimate. Call this after the loss function
  /// has changed.
  void restart();

  /// Takes steps until one of the stopping criteria in `tolerance` is met. Returns true if point()
  /// has converged, and false if further steps would still improve the model noticeably.
  bool minimize(const Tolerance& tolerance);
  /// Takes one step, even if it barely decreases the objective.
  void take_step() { search_line(direction_.propose(point_)); }

  [[nodiscard]] const LossPoint& point() const { return point_; }
  [[nodiscard]] const MinimizerState& state() const { return state_; }
  /// Returns the value of the objective F at `point`.
  [[nodiscard]] double objective(const LossPoint& point) const;
  /// Returns the reference value for relative tolerances. This is the new rows' contribution to the
  /// objective. The linear part of a robust loss is excluded, because it reflects only how extreme
  /// the outliers are.
  [[nodiscard]] double scale() const;
  /// Returns the penalty as a fraction of scale().
  [[nodiscard]] double penalty_share() const { return (objective(point_) - point_.loss) / scale(); }
  /// Returns an upper bound on how far the objective is above its minimum, or NaN if no bound is
  /// available.
  [[nodiscard]] double gap() const;
  [[nodiscard]] bool is_smooth() const;

 private:
  bool descend(const Tolerance& tolerance, Descent& descent);
  void record_point(Descent& descent) const;
  void record_prediction(double predicted_gain, Descent& descent);
  [[nodiscard]] double measure_slack(const Tolerance& tolerance) const;
  [[nodiscard]] bool has_levelled_off(const Descent& descent, double relative_gap,
                                      double slack) const;
  [[nodiscard]] double choose_min_gain(double min_gain, double relative_gap) const;
  bool search_line(ProposedStep step);
  void accept_point(LossPoint next, bool was_predicted);

  // Fixed after construction.
  const Problem& problem_;
  const SolverPlan& plan_;
  MeanLoss& loss_;
  SearchDirection& direction_;
  // The search so far.
  double l2_;
  LossPoint point_;
  MinimizerState state_;
  /// The number of steps that a resumed L-BFGS must still take to rebuild its lost history. Until
  /// then, its small predicted gains do not indicate convergence.
  std::size_t missing_steps_ = 0;
};

}  // namespace hogwild::sgd
