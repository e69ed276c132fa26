#pragma once

// sgd/job/update/ continues the training of an --init model with new rows.
//
//   InitialModelTester  predicts the new rows with the old model (initial_model_tester.hpp)
//   judge_update()      uses the result to decide if the new rows are plausible (update_check.hpp)
//   add_earlier_rows()  adds the summary of the earlier rows to the solver's problem (this file)
//   export_state()      saves such a summary for the next update (this file)
//
// A run with --init treats the earlier rows as one more partition, represented by the TrainingState
// stored in the model. Its DataProfile is merged with the summaries of the new rows, so the feature
// scales reflect all rows. Its LossExpansion is added to each pass of the refinement.
//
// SGD would see only the new rows, so its result is not used. The run's model remains the initial
// model until the refinement is complete.
// See docs/internals/algorithm.md, "Incremental training".

#include "sgd/job/data_summary.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/refinement/passes/problem.hpp"

namespace hogwild::sgd {

/// Returns true if the model of `spec` stores the slopes of its LossExpansion. Other models omit
/// the slopes, which take a lot of space and can be recomputed from the weights; see
/// TrainingState::scales.
[[nodiscard]] bool keeps_slopes(const RunSpec& spec);
/// Converts the `expansion` of the run `spec` to the units of the input.
/// REQUIRES: `expansion` has slopes if and only if keeps_slopes(spec).
[[nodiscard]] TrainingState export_state(LossExpansion expansion, const RunSpec& spec);

// The functions below require that `spec` has an initial model.

/// Returns the initial model's weights, converted to the run's feature order and units.
[[nodiscard]] Weights import_weights(const RunSpec& spec);
/// Returns true if add_earlier_rows() adapts the summary of the earlier rows to a change of the
/// class shares. That is possible for a small logistic model.
[[nodiscard]] bool follows_class_shares(const RunSpec& spec);
/// Adds the summary of the initial model's rows to `problem`. `weights` is the result of
/// import_weights(). The penalty groups keep their relative penalties from the initial model,
/// unless λ is chosen automatically by maximizing the evidence. Removes the model's score factor
/// from `weights`, because the solver works on unscaled weights.
void add_earlier_rows(const RunSpec& spec, Weights& weights, Problem& problem);
/// Updates the `moments` of the new rows to include the earlier rows too. If the initial model
/// stores no moments, its rows are assumed to resemble the new rows.
void add_earlier_moments(const RunSpec& spec, RowMoments& moments);

}  // namespace hogwild::sgd
