#pragma once

// sgd/learn/solver/ takes a model from where SGD left it to the minimum of the same objective.
//
// SGD gets close to the minimum in few passes, but then slows down, most of all on similar columns.
// A second-order method is indifferent to those, and its gradient proves how close it is.
//
//   solve()          the main loop: steps, line search, the choice of λ, and the optimality gap
//   QuadraticModel   turns a gradient into a step: Newton's method, or preconditioned L-BFGS
//   KroneckerHessian the preconditioner for large dense problems
//   MeanLoss         the passes over the rows, which give the loss, gradient and Hessian
//   RowLoss          the loss of one row and its derivatives
//   ProblemSize      the cost of a pass and of a Hessian, which decides between the methods
//
// sgd/job/ decides which runs use it, and with how many passes. See
// docs/algorithm.md, "The exact finish".

#include <cstdint>

#include "sgd/base/error.hpp"
#include "sgd/learn/kernels/kernels.hpp"
#include "sgd/learn/rule/solution.hpp"
#include "sgd/learn/solver/problem_size.hpp"

namespace hogwild::sgd {

/// The relative optimality gap at which solve() stops.
inline constexpr double kGapTolerance = 1e-6;

/// The settings of solve().
struct SolverOptions {
  std::uint64_t max_passes = 100;
  /// If true, λ is chosen by maximizing the evidence (MacKay 1992), starting from the rule's λ.
  /// REQUIRES: a small problem (ProblemSize::is_small()) or `is_approximate`; a positive λ, no L1,
  /// and no hinge loss.
  bool chooses_lambda = false;
  /// The mean class weight of the rows. A common factor of these weights says nothing about λ.
  double mean_class_weight = 1.0;
  /// If true, it stops near the minimum, close enough to compare one λ with another.
  bool is_rough = false;
  /// If true, it stops once the remaining error is far below the statistical error of the model.
  /// This is for large dense problems, on which it also takes much cheaper steps. REQUIRES: no L1.
  bool is_approximate = false;
  unsigned threads = 1;
  InstructionSet instruction_set = best_instruction_set();  ///< For products with dense rows.
  CancelCheck is_cancelled{};  ///< Called before each pass. May be empty.
};

/// Minimizes the objective of `rule` on the `selected` rows, starting from `start`.
///
/// The result does not depend on the number of threads. The width of a Huber loss is set to 1.345
/// standard deviations of the residuals (Huber 1964), and returned in Weights::unit.
/// Memory: about 30 doubles per weight.
/// REQUIRES: the rows are in random order; with L1 regularization, the problem is small.
[[nodiscard]] Solution solve(const TrainingRows& rows, RowSelection selected,
                             const UpdateRule& rule, const Weights& start,
                             const SolverOptions& options);

}  // namespace hogwild::sgd
