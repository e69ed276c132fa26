#pragma once

#include "sgd/data/training/feature_index.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/learn/metrics/calibration.hpp"
#include "sgd/learn/rule/weights.hpp"
#include "sgd/model/feature_importance.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::daemon {

/// Converts the trained `weights` of a run to a model that can be saved. Restores the feature ids
/// and units of the input data, and omits features whose weights are all zero. `sigmoids` is the
/// probability calibration, if one was fitted. `order` is optional; passing the run's feature order
/// avoids rebuilding it.
[[nodiscard]] sgd::LinearModel to_linear_model(const sgd::Weights& weights,
                                               const sgd::RunSpec& spec,
                                               const sgd::Sigmoids& sigmoids = {},
                                               const sgd::FeatureIndex* order = nullptr,
                                               unsigned threads = 1);

/// Returns the feature names, class names and feature spreads that make the weights of `model`
/// human-readable. The result is empty if the model has no recipe. `spec` must outlive it.
[[nodiscard]] sgd::FeatureInfo make_feature_info(const sgd::LinearModel& model,
                                                 const sgd::RunSpec& spec);

}  // namespace hogwild::daemon
