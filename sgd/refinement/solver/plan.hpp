#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "sgd/refinement/passes/pass_request.hpp"

namespace hogwild::sgd {

// The tolerances below are judgements, which trade passes against accuracy. `bench objectives` and
// `bench defaults` measure how close the results are to the optimum.

/// The relative optimality gap at which solve() stops at the latest.
inline constexpr double kGapTolerance = 1e-6;
/// An objective is near its minimum if it is at most this fraction above it.
inline constexpr double kNearGap = 0.01;
/// A relative decrease of the objective that is too small to improve predictions, because even the
/// exact minimum is only an estimate from a sample of rows (Bottou and Bousquet 2008).
inline constexpr double kInvisibleGain = 1e-3;
/// An objective below this is rounding noise, since normalized losses start near 1.
inline constexpr double kNegligibleLoss = 1e-14;

/// Selects a SearchDirection; see sgd/refinement/methods/.
enum class Method : std::uint8_t { kNewton, kDiagonalLbfgs, kKroneckerLbfgs, kOrthantLbfgs };

/// Says where the L2 strength comes from.
enum class L2Selection : std::uint8_t {
  kGiven,
  kEvidence,    ///< See evidence.hpp. It needs Newton's method.
  kValidation,  ///< See lambda_search.hpp. It needs Problem::validation.
  kNewRows,     ///< See l2_revision.hpp. It needs Problem::prior.
};

/// Says when Minimizer::minimize() ends. Gains and gaps are fractions of the objective.
struct Tolerance {
  double min_gain = 0.0;           ///< Stop if the next step is predicted to gain at most this.
  double max_gap = kGapTolerance;  ///< Stop if the optimality gap is at most this.
  std::uint64_t max_passes = 0;    ///< Stop after this many passes.
  /// If true, the first step is taken unless its gain is below kGapTolerance.
  bool forces_step = false;
  /// If set, stop once the validation loss is unlikely to beat this value; see has_trial_lost().
  std::optional<double> best_validation_loss{};
  /// True if λ is larger than that of the best trial, so that the steps will shrink the weights.
  bool shrinks_weights = false;
};

/// All decisions about how to solve a Problem that depend on its size.
struct SolverPlan {
  Method method = Method::kNewton;
  L2Selection selection = L2Selection::kGiven;
  HessianSample hessian{};
  std::size_t max_pairs = 0;        ///< The steps that L-BFGS remembers.
  bool computes_in_floats = false;  ///< See PassRequest.
  bool starts_from_zero = false;    ///< True to ignore the model of SGD.
  std::size_t fold_count = 1;       ///< The searches for λ, each on other validation rows.
  bool ends_lost_trials = false;    ///< See has_trial_lost().
  bool scales_scores = false;       ///< True to choose a score factor with λ; see temperature.hpp.
  Tolerance trial{};                ///< For judging an L2 strength or the width of a loss.
  Tolerance last{};                 ///< For the last steps.
  /// The gain in the logarithm of the evidence, per observation, that is worth further passes.
  double min_evidence_gain = 0.0;
  /// A decrease of the objective by a smaller fraction than this is lost in rounding.
  double resolution = 0.0;
  double first_corner_width = 1.0;  ///< The width from which the corners of a hinge are sharpened.
  /// The width of a robust loss is final once a revision changes it by less than this factor.
  double min_width_factor = 1.0;

  /// Returns true if the parameters and the gradients are floats, and false if they are doubles.
  [[nodiscard]] bool has_floats() const { return method != Method::kNewton; }
};

/// Returns the plan for `problem`. All nodes agree on it, except that only those which know
/// Problem::prior can tell the kinds of L-BFGS apart, and whether an update scales its scores.
[[nodiscard]] SolverPlan plan_solver(const Problem& problem);

/// Returns true if the evidence replaces the planned L2Selection, should the census find that the
/// rows are aggregated instead of downsampled.
[[nodiscard]] bool may_return_to_evidence(const Problem& problem);

/// Returns how the solver chooses the L2 strength for `problem`, if it has to.
[[nodiscard]] L2Selection plan_selection(const Problem& problem);

/// Returns the peak memory of solve() and of sum_rows() on two threads, beside the rows. Each
/// further thread of a pass needs less memory than a worker of SGD has freed.
[[nodiscard]] std::uint64_t estimate_solver_bytes(const Problem& problem);

}  // namespace hogwild::sgd
