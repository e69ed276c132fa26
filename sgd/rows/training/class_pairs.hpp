#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "sgd/base/codec.hpp"
#include "sgd/rows/dataset/row_selection.hpp"
#include "sgd/rows/training/value_sketch.hpp"

namespace hogwild::sgd {

/// Records which features occur with which classes, in the rows that have a positive sample weight.
/// Unlike the other statistics of a --split run, these never include held-out rows.
struct ClassPairs {
  struct Pair {
    std::uint32_t feature = 0;  ///< The 0-based feature id in the input.
    float label = 0.0F;
    std::uint32_t rows = 0;  ///< The number of rows that have both. It saturates.

    friend bool operator==(const Pair&, const Pair&) = default;
  };

  std::vector<Pair> pairs{};  ///< Sorted by feature, and then by label.
  /// Each label with the total sample weight of its rows, sorted by label.
  std::vector<WeightedValue> classes{};

  friend bool operator==(const ClassPairs&, const ClassPairs&) = default;
};

/// Returns the pairs in all `selections`. The result does not depend on `threads`. Only the first
/// label of a row counts.
[[nodiscard]] ClassPairs count_class_pairs(std::span<const RowSelection> selections,
                                           unsigned threads);

/// Returns the pairs of the rows of all `parts` together.
[[nodiscard]] ClassPairs combine_class_pairs(std::span<const ClassPairs* const> parts);

/// Encodes or decodes `pairs`, depending on the direction of `codec`. Decoding validates them.
void code(Codec& codec, ClassPairs& pairs);

}  // namespace hogwild::sgd
