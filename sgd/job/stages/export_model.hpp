#pragma once

#include <memory>

#include "sgd/job/run_spec.hpp"
#include "sgd/job/stages/model_state.hpp"
#include "sgd/learn/rule/solution.hpp"
#include "sgd/learn/rule/weights.hpp"
#include "sgd/model/explanation/feature_importance.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/rows/training/feature_index.hpp"

namespace hogwild::sgd {

/// Converts the trained `weights` of a run to a model that can be saved, and omits features whose
/// weights are all zero. The scaling and feature numbering of the run `spec` are undone, so the
/// model uses the ids and units of the input data. `order` is optional; passing the run's feature
/// order avoids rebuilding it. Unless the model is small, its weights are rounded to floats.
[[nodiscard]] LinearModel to_linear_model(const Weights& weights, const RunSpec& spec,
                                          const FeatureIndex* order = nullptr, unsigned threads = 1,
                                          const TermStatistics& terms = {});

/// Like the overload above, but converts a ModelState. `rule` is the update rule of the run `spec`.
/// If the run uses --init, returns the initial model until the refinement has produced a solution.
[[nodiscard]] LinearModel to_linear_model(ModelState state, const RunSpec& spec,
                                          const UpdateRule& rule,
                                          const FeatureIndex* order = nullptr,
                                          unsigned threads = 1);

/// Returns make_feature_info(model), extended with information from the run `spec` that trained the
/// model: the spread and frequency of each feature, and the names of hashed features if available.
[[nodiscard]] FeatureInfo make_feature_info(const LinearModel& model, const RunSpec& spec);

}  // namespace hogwild::sgd
