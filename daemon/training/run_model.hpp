#pragma once

#include "sgd/data/feature_order.hpp"
#include "sgd/learn/model.hpp"
#include "sgd/learn/sigmoid.hpp"
#include "sgd/model/main_effects.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/replica/run_info.hpp"

namespace hogwild::daemon {

/// The model of a run in the user's numbering and units; `sigmoids` if some were fitted. The run's
/// `order` saves sorting the features.
[[nodiscard]] sgd::LinearModel to_linear_model(const sgd::Weights& weights, const sgd::RunSpec& spec,
                                            const sgd::Sigmoids& sigmoids = {},
                                            const sgd::FeatureIndex* order = nullptr,
                                            unsigned threads = 1);

/// How people read the weights of a run's model. `info` must outlive the notes.
[[nodiscard]] sgd::FeatureInfo make_feature_notes(const sgd::LinearModel& model,
                                              const sgd::RunSpec& spec);

}  // namespace hogwild::daemon
