#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>

#include "sgd/base/codec.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::sgd {

/// The model from which a run continues (--init); see continuation.hpp.
struct InitialModel {
  LinearModel model;
  /// The limit on the total sample weight of the earlier rows, set by --forget.
  std::uint64_t max_weight = UINT64_MAX;

  /// Returns the total sample weight of the model's rows, or `assumed` if that is unknown.
  [[nodiscard]] double trained_weight(double assumed) const {
    if (model.state) return model.state->profile.weight;
    return model.rows > 0 ? static_cast<double>(model.rows) : assumed;
  }
  /// Returns the total sample weight given to the model's earlier rows in an update, after applying
  /// the --forget limit. `new_weight` is the total sample weight of the new rows.
  [[nodiscard]] double weigh(double new_weight) const {
    return std::min(trained_weight(new_weight), static_cast<double>(max_weight));
  }
};

/// Encodes or decodes `initial` as a model file. An empty file stands for no model.
void code(Codec& codec, std::shared_ptr<const InitialModel>& initial);

}  // namespace hogwild::sgd
