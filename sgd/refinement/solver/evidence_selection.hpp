#pragma once

// Chooses λ by maximizing the evidence; evidence.hpp has the formulas.

#include "sgd/refinement/solver/fit.hpp"

namespace hogwild::sgd {

/// Runs SolverStage::kCommonPenalty, which chooses one λ for all weights. Requires Newton's method.
void select_common_penalty(Fit& fit);

/// Runs SolverStage::kGroupPenalties, which chooses a penalty for each group of features.
void select_group_penalties(Fit& fit);

/// Lowers each penalty that an update has inherited, if that penalty clearly holds back a signal.
/// This happens if the first rows had a much weaker signal. Never raises a penalty, because the
/// approximate evidence of a wide model prefers too large a λ.
/// Test: test_update_properties.py.
void lower_inherited_penalties(Fit& fit);

/// Switches the method for choosing λ from validation to evidence maximization if rows that
/// appeared to be downsampled turn out to be a table of counts. Validation works badly on such a
/// table, because it holds out all observations of a cell together. Call this before running any
/// stage.
/// Test: test_counted_rows_get_the_model_of_single_rows.
void use_evidence_for_aggregated_rows(Fit& fit);

}  // namespace hogwild::sgd
