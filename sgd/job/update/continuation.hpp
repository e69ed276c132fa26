#pragma once

// sgd/job/update/ continues the training of an --init model with new rows.
//
//   InitialModelTester  predicts the new rows with the old model (initial_model_tester.hpp)
//   judge_update()      decides from that whether the new rows are plausible (update_check.hpp)
//   add_earlier_rows()  adds the old model's knowledge to the problem of the solver (this file)
//   export_state()      saves that knowledge for the next update (this file)
//
// A run with --init treats the earlier rows as one more partition, of which the model has kept a
// TrainingState. Its DataProfile joins the summaries of the new rows, so the scales are those of
// all rows. Its LossExpansion joins each pass of the refinement.
//
// SGD would see only the new rows, so it has no part in the result: the model of the run is the
// initial one until the refinement is complete.
// See docs/internals/algorithm.md, "Training that continues".

#include "sgd/job/data_summary.hpp"
#include "sgd/refinement/passes/problem.hpp"

namespace hogwild::sgd {

/// Returns false if the model of `spec` omits the slopes of its LossExpansion, because they are
/// many and follow from the weights; see TrainingState::scales.
[[nodiscard]] bool keeps_slopes(const RunSpec& spec);
/// Converts the `expansion` of the run `spec` to the units of the input.
/// REQUIRES: it has slopes if and only if keeps_slopes(spec).
[[nodiscard]] TrainingState export_state(LossExpansion expansion, const RunSpec& spec);

// The functions below require that `spec` has an initial model.

/// Returns the weights of the initial model in the order and the units of the run.
[[nodiscard]] Weights import_weights(const RunSpec& spec);
/// Adds the rows of the initial model, whose import_weights() are `weights`, to `problem`.
/// Unless the evidence chooses an automatic λ,
/// the groups of `problem` also keep their relative penalties.
/// Removes the model's score factor from `weights`, because the solver works on unscaled weights.
void add_earlier_rows(const RunSpec& spec, Weights& weights, Problem& problem);
/// Turns the `moments` of the new rows into those of all rows. If the initial model has none, its
/// rows are taken to resemble the new ones.
void add_earlier_moments(const RunSpec& spec, RowMoments& moments);

}  // namespace hogwild::sgd
