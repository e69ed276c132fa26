#pragma once

// A rare word is informative for only a few classes, but the model has a weight for it in every
// class. With hundreds of classes, nearly all weights of a model are therefore tiny. Pruning sets
// them to 0, so that the file omits them. Pruning takes place before the model is evaluated or sent
// to other nodes.

#include "sgd/job/run_spec.hpp"
#include "sgd/learn/rule/solution.hpp"

namespace hogwild::sgd {

/// Sets the negligible weights of `solution` to 0, along with the corresponding entries of its loss
/// expansion. Does nothing unless the model of `spec` is large and multiclass, and most weights are
/// negligible.
/// Test: test_a_large_model_of_many_classes_omits_negligible_weights.
void prune_weights(const RunSpec& spec, Solution& solution);

}  // namespace hogwild::sgd
