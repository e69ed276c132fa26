#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "sgd/base/codec.hpp"

namespace hogwild::sgd {

/// Summarizes the distributions of the labels and of the frequent features, over all rows that the
/// model has been trained on.
struct DataProfile {
  double rows = 0.0;
  double weight = 0.0;      ///< The total sample weight.
  double row_length = 0.0;  ///< The mean number of nonzeros per row.
  double max_norm = 0.0;
  /// Holds the class labels for classification, and a sketch of the target distribution for
  /// regression.
  std::vector<double> labels{};
  std::vector<float> label_shares{};  ///< The relative frequency of each of `labels`.
  /// Only the leading features have a sketch. Element i is the size of the sketch for feature i.
  std::vector<std::uint32_t> sizes{};
  std::vector<float> values{};  ///< The values of all feature sketches, concatenated.
  /// The weight of each element of `values` within its sketch.
  std::vector<float> shares{};

  /// Returns true if all values are in range and the array sizes are consistent with the given
  /// number of features.
  [[nodiscard]] bool is_valid(std::size_t features) const;
  friend bool operator==(const DataProfile&, const DataProfile&) = default;
};

/// Encodes or decodes `profile`, which describes rows with at most that many `features`.
void code(Codec& codec, DataProfile& profile, std::size_t features);

}  // namespace hogwild::sgd
