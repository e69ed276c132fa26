#pragma once

// Decides which model solve() returns if it is cancelled.
//
// The solver's current point is no result. A search for λ visits penalties that are far too small
// or too large, and restarts from zero weights for each new set of validation rows. So the starting
// model remains the best model until a step of the solver proves better in one of three ways:
//
// * It has a lower loss on validation rows that neither model was trained on.
// * It has a lower training loss, by more than overfitting can explain. A given λ needs no margin,
//   because the user has then chosen how closely the model may fit.
// * It is near the minimum of the objective, and λ is given or comes from the data.
//
// These tests use only the sums that the solver requests anyway, and never influence the solver.
// Test: tests/sgd/job/cut_short_test.cpp.

#include <optional>

#include "sgd/refinement/solver/plan.hpp"
#include "sgd/refinement/solver/solver_state.hpp"

namespace hogwild::sgd {

/// Follows the passes of one call of solve(), and keeps the best model so far.
class BestModelTracker {
 public:
  /// `problem` must outlive this object. `resume` is SolveOptions::resume, and may be null.
  BestModelTracker(const Problem& problem, const SolverPass* resume);

  /// Judges the model of the previous pass, if the `next` pass shows that the solver has accepted
  /// that model. Call this before each pass.
  void review_step(const SolverPass& next);
  /// Records the total `sums` of `pass`.
  void note_sums(const SolverPass& pass, const PassSums& sums);

  /// Returns the best model, or nullopt if that is the starting model and has not been measured.
  [[nodiscard]] const std::optional<BestModel>& best() const { return best_; }

 private:
  /// The model of the latest pass.
  struct Candidate {
    BestModel model;
    SolverStage stage;
  };

  [[nodiscard]] bool is_better(const Candidate& candidate, const MinimizerState& minimizer) const;
  [[nodiscard]] bool has_lower_validation_loss(const BestModel& model) const;
  [[nodiscard]] bool has_clearly_lower_training_loss(const BestModel& model) const;

  const Problem& problem_;
  const SolverPlan plan_;
  bool awaits_start_;  ///< True if the next gradient pass measures the starting model.
  std::optional<Candidate> candidate_;
  std::optional<BestModel> best_;
};

}  // namespace hogwild::sgd
