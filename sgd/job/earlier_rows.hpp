#pragma once

// Describes the rows on which an --init model was trained. The constants and the defaults of a run
// allow for these rows, although they are gone. sgd/job/update/ then learns from them.

#include <algorithm>
#include <limits>

#include "sgd/job/data_summary.hpp"

namespace hogwild::sgd {

/// Returns the finite float that is nearest to `value`. A model file must not contain infinities.
[[nodiscard]] inline float to_finite_float(double value) {
  constexpr double kMax = std::numeric_limits<float>::max();
  return static_cast<float>(std::clamp(value, -kMax, kMax));
}

/// Returns the part of `summary` that a model keeps, whose labels have this `encoding`.
[[nodiscard]] DataProfile make_profile(const DataSummary& summary, const LabelEncoding& encoding);
/// Returns the summary of the rows of `initial`. If the model has no profile, they are taken to
/// resemble the `new_rows`. The features are those of `recipe`, which may have taken up columns.
[[nodiscard]] DataSummary summarize_earlier_rows(const InitialModel& initial,
                                                 const DataSummary& new_rows,
                                                 const SharedRecipe& recipe);

/// Returns the ids that the `features` of `model` have under `recipe`. The ids shift if an update
/// starts to use a column that the model's recipe has ignored.
[[nodiscard]] std::vector<std::uint32_t> to_present_ids(std::vector<std::uint32_t> features,
                                                        const LinearModel& model,
                                                        const SharedRecipe& recipe);

/// Returns TrainingState::guessed_share for the earlier and the new rows of `spec` together.
[[nodiscard]] double compute_guessed_share(const RunSpec& spec);

// The functions below require that `spec` has an initial model.

/// Returns the expansion of the initial model, or null if it has none for the loss of the run.
[[nodiscard]] const LossExpansion* find_expansion(const RunSpec& spec);
/// Returns the share of the new rows in the total sample weight of the earlier and the new rows.
[[nodiscard]] double compute_new_share(const RunSpec& spec);
/// Returns true if the refinement has the means to choose λ for the earlier and the new rows
/// together.
[[nodiscard]] bool can_revise_lambda(const RunSpec& spec);

}  // namespace hogwild::sgd
