#pragma once

// Describes the rows on which an --init model was trained. These rows are no longer available, but
// the constants and defaults of a run still take them into account. sgd/job/update/ includes them
// in training.

#include <algorithm>
#include <limits>

#include "sgd/base/array.hpp"
#include "sgd/job/data_summary.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::sgd {

/// Returns the finite float that is nearest to `value`. A model file must not contain infinities.
[[nodiscard]] inline float to_finite_float(double value) {
  constexpr double kMax = std::numeric_limits<float>::max();
  return static_cast<float>(std::clamp(value, -kMax, kMax));
}

/// Returns the part of `summary` that is stored in a model with the given label `encoding`.
[[nodiscard]] DataProfile make_profile(const DataSummary& summary, const LabelEncoding& encoding);
/// Returns a summary of the rows that `initial` was trained on. If the model has no profile, these
/// rows are assumed to resemble `new_rows`. The feature ids in the result refer to `recipe`. That
/// recipe may use columns that the model ignored.
[[nodiscard]] DataSummary summarize_earlier_rows(const InitialModel& initial,
                                                 const DataSummary& new_rows,
                                                 const SharedRecipe& recipe);

/// Converts the ids in `features` from the recipe of `model` to `recipe`. The ids shift if an
/// update starts to use a column that the model's recipe ignored.
[[nodiscard]] std::vector<std::uint32_t> to_present_ids(std::vector<std::uint32_t> features,
                                                        const LinearModel& model,
                                                        const SharedRecipe& recipe);

/// Returns the index in the run `spec` of each of the `features` of its initial model, or
/// FeatureIndex::kNoIndex for a feature that is not in the run.
[[nodiscard]] Array<std::uint32_t> find_indices_in_run(const std::vector<std::uint32_t>& features,
                                                       const RunSpec& spec);

/// Computes TrainingState::guessed_share over both the earlier and the new rows of `spec`.
[[nodiscard]] double compute_guessed_share(const RunSpec& spec);

// The functions below require that `spec` has an initial model.

/// Returns the initial model's loss expansion, or null if the model does not store one for this
/// run's loss function.
[[nodiscard]] const LossExpansion* find_expansion(const RunSpec& spec);
/// Returns the sample weight of the new rows as a fraction of the combined weight of the earlier
/// and new rows.
[[nodiscard]] double compute_new_share(const RunSpec& spec);
/// Returns the median factor by which the scales of the initial model's features grow in `spec`. It
/// is far from 1 if the earlier rows were scaled as a table and all rows are scaled as text, or the
/// reverse.
[[nodiscard]] double measure_scale_growth(const RunSpec& spec);
/// Returns true if the refinement has enough information to choose a new λ for the combined data
/// (the earlier rows and the new rows).
[[nodiscard]] bool can_revise_lambda(const RunSpec& spec);

}  // namespace hogwild::sgd
