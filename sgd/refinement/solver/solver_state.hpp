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
  // For L2Selection::kEvidence.
  kCommonPenalty,   ///< Chooses one L2 strength for all weights.
  kGroupPenalties,  ///< Chooses an L2 strength for each of the Problem::penalty_groups.
  // For L2Selection::kValidation.
  kSearchSetup,    ///< Chooses the validation rows, and the loss width used for all trials.
  kSearch,         ///< Fits and evaluates each candidate λ.
  kPenaltyRatios,  ///< Chooses the relative penalties of a wide model's Problem::penalty_groups.

  // For all problems.
  /// Raises SolverState::row_factor to 1, and chooses the width of a robust loss or a hinge.
  kWidth,
  kLastSteps,  ///< Minimizes the final objective.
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
  /// The history of the current call to minimize(), if one is in progress.
  std::optional<Descent> descent{};
  /// The number of the last pass at which the line search accepted a step.
  std::uint64_t accepted_pass = 0;
  /// True if a predicted gain has jumped far above an earlier prediction, which shows that small
  /// predictions are unreliable; see choose_min_gain().
  bool was_misled = false;
};

/// The best values of SolverState::scales found so far during SolverStage::kPenaltyRatios.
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
  /// The factor applied to the loss of the rows. It is below 1 while the rows are being phased in;
  /// see separation.hpp.
  double row_factor = 1.0;
  /// The scale of each of the Problem::penalty_groups. Group i has the L2 strength l2/scales[i]².
  /// Missing scales default to 1.
  std::vector<double> scales{};
  /// The scales to restore if `scales` are rejected. Set only while `scales` are being tested.
  std::optional<AcceptedScales> fallback{};
  /// The best score factor for the chosen penalties; see temperature.hpp.
  double score_factor = 1.0;
  bool is_l2_at_bound = false;
  std::vector<LambdaTrial> trials{};  ///< The trials of λ on the current or last fold.
  /// The best LambdaTrial::step found on each earlier fold. Empty folds are omitted.
  std::vector<double> best_step_by_fold{};
  MinimizerState minimizer{};
};

/// The model that solve() returns if it is cancelled; see best_model.hpp.
struct BestModel {
  /// The number of the pass that evaluated this model. It is 0 for the starting model, for which
  /// only `function` and the losses are set.
  std::uint64_t pass = 0;
  LossFunction function{};  ///< The function that the losses refer to.
  double training_loss = 0.0;
  double validation_loss = 0.0;
  // The values that the fields of the SolverState have for this model.
  double l2 = 0.0;
  std::vector<double> scales{};
  double score_factor = 1.0;
  /// The PassRequest::parameters of `pass`. Only a saved pass is encoded with them, because the
  /// receivers of a request have seen them in `pass`.
  PassVector parameters{};

  /// Returns true if this model is not the starting model, and was decoded without its parameters.
  [[nodiscard]] bool lacks_parameters() const { return pass > 0 && parameters.size() == 0; }
};

/// One pass of solve(). It contains the request and the state needed to resume solve() at the
/// request's parameters. Copies of this object share the large vectors.
struct SolverPass {
  PassRequest request{};
  SolverState state{};
  /// The L-BFGS history. It is not encoded, because it is large and a solver can resume without it.
  CorrectionPairs pairs{};
  /// The best model so far. If it is unset, that is the starting model.
  std::optional<BestModel> best{};
};

/// Encodes or decodes `pass`, allocating vectors from `pool`. After decoding, the caller must check
/// it with is_valid().
void code(Codec& codec, SolverPass& pass, const ProblemSize& size, const ArrayPool& pool = {});
/// Encodes or decodes the parameters of the best model of `pass`, which code() has just handled.
void code_best_parameters(Codec& codec, SolverPass& pass, const ProblemSize& size);
/// Returns true if `pass` can safely be used as input to sum_rows() and solve().
[[nodiscard]] bool is_valid(const SolverPass& pass, const Problem& problem);

}  // namespace hogwild::sgd
