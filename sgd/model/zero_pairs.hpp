#pragma once

// Removes the pairs of a feature and an output whose numbers are 0 from a finished model, by giving
// the model a partial WeightPattern. An L1 penalty or a hinge loss leaves many such pairs.
//
// Model files of the versions 9 and 10 store such arrays with masks. The same functions convert
// them, so that a model has the same pattern, and the same digest, whichever version stored it.

#include <array>
#include <optional>
#include <vector>

#include "sgd/learn/rule/weight_pattern.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/rows/io/archive.hpp"

namespace hogwild::sgd {

/// A replacement for LinearModel::pattern and LinearModel::weight.
struct NonzeroWeights {
  WeightPattern pattern;
  std::vector<double> weight;
};

/// Returns the nonzero weights of `model` if it is large and most of its weights are 0. Otherwise
/// returns nullopt. REQUIRES: the weights fit the pattern.
[[nodiscard]] std::optional<NonzeroWeights> drop_zero_weights(const LinearModel& model);

/// Sets the pattern and the weights of `model` from the `masked` array, which has an element for
/// each feature and output. Returns false if the array has another size.
[[nodiscard]] bool unmask_weights(SparseArray masked, LinearModel& model);

/// The slopes, spreads and centres of a LossExpansion, where the file has masked them.
using MaskedExpansion = std::array<std::optional<SparseArray>, 3>;

/// Returns true if the training state of `model` has a full pattern, although the state is large
/// and each of its arrays is mostly 0. The arrays in `masked` replace those of the state.
/// REQUIRES: `model` has a state.
[[nodiscard]] bool is_state_mostly_zero(const LinearModel& model,
                                        const MaskedExpansion& masked = {});

/// Gives `state`, which is the state of `model` or a copy, a partial pattern. The pattern lists the
/// pairs that have a nonzero weight, slope, spread or centre, and all pairs in the head. Returns
/// false if an array has the wrong size.
/// REQUIRES: is_state_mostly_zero(), and the weights of `model` are valid.
[[nodiscard]] bool drop_zero_pairs(const LinearModel& model, MaskedExpansion masked,
                                   TrainingState& state);

}  // namespace hogwild::sgd
