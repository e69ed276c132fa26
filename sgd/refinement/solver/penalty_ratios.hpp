#pragma once

#include "sgd/refinement/solver/fit.hpp"

namespace hogwild::sgd {

/// Runs SolverStage::kPenaltyRatios, which gives each group of a wide model's features its own L2
/// strength, l2/scale². For such a model, the evidence (marginal likelihood) is only approximate,
/// so it is used only to propose scales. The model is refitted with each set of proposed scales.
/// The scales are kept only if the validation loss decreases.
/// Test: test_useless_ids_do_not_harm_a_wide_table.
void search_penalty_ratios(Fit& fit);

}  // namespace hogwild::sgd
