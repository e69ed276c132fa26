#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "sgd/refinement/methods/newton.hpp"
#include "sgd/refinement/solver/minimizer.hpp"
#include "sgd/refinement/solver/solver.hpp"

namespace hogwild::sgd {

/// Thrown when the PassFunction cancels a pass. solve() catches it.
struct PassCancelled {};

/// Maximum number of iterations in a search for a fixed point of λ or of the Huber width.
inline constexpr int kMaxRevisions = 30;

/// Returns true if the larger of `a` and `b` is more than `factor` times the smaller.
[[nodiscard]] inline bool differs(double a, double b, double factor) {
  return a > factor * b || b > factor * a;
}

/// Estimates the loss of the all-zero model without making a pass over the data.
[[nodiscard]] double estimate_zero_loss(const Problem& problem);
/// Returns the amount of loss that corresponds to one nat (one unit of log likelihood), for a model
/// with the given `validation_loss`.
[[nodiscard]] double estimate_nat(const Problem& problem, double validation_loss);
/// Returns the plan that applies in `stage`.
[[nodiscard]] SolverPlan plan_stage(const Problem& problem, SolverStage stage);
[[nodiscard]] PassVector make_zero_parameters(const Problem& problem, const SolverPlan& plan);

/// A model that is being fitted. It owns the objective, the search direction and the minimizer. It
/// does not choose any hyperparameter: the stages of solve() choose them and call the setters.
///
/// Invariant: all three parts use the objective that state() describes. Each pass carries state(),
/// so another node can construct an equivalent Fit from any pass.
class Fit {
 public:
  /// Starts or resumes from `first`, without making a pass. `problem` and `sum` must outlive the
  /// Fit.
  Fit(const Problem& problem, const PassFunction& sum, SolverPass first,
      const SolveOptions& options);
  Fit(const Fit&) = delete;
  Fit& operator=(const Fit&) = delete;

  // ── Changing the objective ──
  void set_l2(double l2);
  /// Changes the loss or the validation rows. The caller must then evaluate a point again.
  void set_function(const LossFunction& function);
  /// Changes the scales of the penalty groups, without changing the model. The solver's parameters
  /// are weight/scale, so point() and the learned curvature are converted too.
  void set_scales(std::vector<double> scales);
  /// Resets all groups to the same penalty. REQUIRES: no point has been evaluated yet.
  void clear_scales();
  /// Changes the width of the loss, and evaluates point() again.
  void set_width(double width);
  /// Changes SolverState::row_factor, and evaluates point() again.
  void set_row_factor(double factor);

  // ── Measurements ──
  [[nodiscard]] const LossPoint& point() const { return minimizer_.point(); }
  [[nodiscard]] LossPoint evaluate_zero_model();
  /// Returns Census::effective_sample_size. Only the first call makes a pass over the data.
  [[nodiscard]] double effective_sample_size();

  // ── Parts ──
  [[nodiscard]] const Problem& problem() const { return problem_; }
  [[nodiscard]] const SolverPlan& plan() const { return plan_; }
  /// Returns the solver's state. A stage may record its progress here, but must use the setters to
  /// change the objective.
  [[nodiscard]] SolverState& state() { return state_; }
  [[nodiscard]] const SolverState& state() const { return state_; }
  [[nodiscard]] MeanLoss& loss() { return loss_; }
  [[nodiscard]] const MeanLoss& loss() const { return loss_; }
  [[nodiscard]] Minimizer& minimizer() { return minimizer_; }
  [[nodiscard]] const Minimizer& minimizer() const { return minimizer_; }
  [[nodiscard]] SearchDirection& direction() { return newton_ ? *newton_ : *lbfgs_; }
  /// REQUIRES: the plan uses Method::kNewton.
  [[nodiscard]] Newton& newton() { return newton_.value(); }

 private:
  [[nodiscard]] MeanLoss make_loss(const PassVector& parameters, const SolveOptions& options);
  [[nodiscard]] SearchDirection& create_direction(CorrectionPairs pairs);
  [[nodiscard]] PassSums run_pass(const PassRequest& request);

  const Problem& problem_;
  const SolverPlan plan_;
  const PassFunction& sum_;
  SolverState state_;
  MeanLoss loss_;
  std::optional<Newton> newton_;  ///< Exactly one of `newton_` and `lbfgs_` is set.
  std::unique_ptr<SearchDirection> lbfgs_;
  Minimizer minimizer_;
  std::optional<double> sample_size_;
};

}  // namespace hogwild::sgd
