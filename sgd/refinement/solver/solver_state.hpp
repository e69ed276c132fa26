#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <vector>

#include "sgd/learn/rule/solution.hpp"
#include "sgd/refinement/methods/correction_pair.hpp"
#include "sgd/refinement/passes/pass_request.hpp"
#include "sgd/refinement/solver/lambda_search.hpp"

namespace hogwild::sgd {

/// The stages of solve(), in order. The starting stage depends on the L2Selection.
enum class SolverStage : std::uint8_t {
  kRevision,  ///< For L2Selection::kNewRows.
  // For L2Selection::kEvidence.
  kCommonPenalty,   ///< One L2 strength for all weights.
  kGroupPenalties,  ///< One L2 strength for each of the Problem::penalty_groups.
  // For L2Selection::kValidation.
  kSearchSetup,    ///< The validation rows, and the width at which all trials are compared.
  kSearch,         ///< The trials.
  kPenaltyRatios,  ///< The ratios between the Problem::penalty_groups of a wide model.

  // For all problems.
  kWidth,      ///< SolverState::row_factor, and the width of a robust loss or a hinge.
  kLastSteps,  ///< The minimum of the final objective.
};

/// The history of one call of Minimizer::minimize(), used by its stopping rules.
struct Descent {
  std::uint64_t first_pass = 0;
  std::vector<double> objectives{};         ///< The objective before each step.
  std::vector<double> validation_losses{};  ///< The validation loss before each step.
  /// The smallest gain predicted for any step.
  double least_gain = std::numeric_limits<double>::infinity();
};

/// The part of a SolverState that belongs to the Minimizer.
struct MinimizerState {
  std::optional<Descent> descent{};  ///< Set during a call of minimize().
  std::uint64_t accepted_pass = 0;   ///< The last pass whose parameters a line search accepted.
  /// True if a predicted gain was once far larger than an earlier prediction; see
  /// choose_min_gain().
  bool was_misled = false;
};

/// The best SolverState::scales so far in SolverStage::kPenaltyRatios.
struct AcceptedScales {
  std::vector<double> scales{};
  double validation_loss = 0.0;
  double sample_size = 0.0;  ///< The result of calibrate_sample_size() before the first trial.
  std::uint64_t trials = 0;
};

/// The progress of solve(), including all decisions made so far.
struct SolverState {
  SolverStage stage = SolverStage::kWidth;
  std::uint64_t passes = 0;  ///< Number of passes so far, including the requested pass.
  LossFunction function{};   ///< The function that is being minimized.
  double l2 = 0.0;           ///< The current value of Problem::l2.
  /// Multiplies the loss of the rows. It is below 1 while they are phased in; see separation.hpp.
  double row_factor = 1.0;
  /// Group i of Problem::penalty_groups has the penalty l2/scales[i]². Missing scales default to 1.
  std::vector<double> scales{};
  std::optional<AcceptedScales> fallback{};  ///< Set while `scales` are being tested.
  double score_factor = 1.0;  ///< The best factor for the chosen penalties; see temperature.hpp.
  bool is_l2_at_bound = false;
  std::vector<LambdaTrial> trials{};  ///< The trials of λ on the current fold.
  std::vector<double>
      best_step_by_fold{};  ///< The best step on each earlier fold that had any rows.
  MinimizerState minimizer{};
};

/// One pass of solve(). Contains the request, and the state that solve() needs to resume from the
/// request's parameters. Copies share the large vectors.
struct SolverPass {
  PassRequest request{};
  SolverState state{};
  CorrectionPairs pairs{};  ///< Not encoded: they are large, and a solver can resume without them.
};

/// Encodes or decodes `pass`, with vectors from `pool`. A decoded pass must also pass is_valid().
void code(Codec& codec, SolverPass& pass, const ProblemSize& size, const ArrayPool& pool = {});
/// Returns true if `pass` is safe to pass to sum_rows() and to solve().
[[nodiscard]] bool is_valid(const SolverPass& pass, const Problem& problem);

}  // namespace hogwild::sgd
