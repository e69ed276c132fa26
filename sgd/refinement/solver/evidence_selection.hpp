#pragma once

// Chooses λ by maximizing the evidence; evidence.hpp has the formulas. Requires Newton's method.

#include "sgd/refinement/solver/fit.hpp"

namespace hogwild::sgd {

/// Runs SolverStage::kCommonPenalty, which chooses one λ for all weights.
void select_common_penalty(Fit& fit);

/// Runs SolverStage::kGroupPenalties, which chooses a penalty for each group of features.
void select_group_penalties(Fit& fit);

/// Switches to the evidence if rows that looked downsampled turn out to be a table of counts, for
/// which validation would hold out all observations of a cell together. Call it before any stage.
/// Test: test_counted_rows_get_the_model_of_single_rows.
void use_evidence_for_aggregated_rows(Fit& fit);

}  // namespace hogwild::sgd
