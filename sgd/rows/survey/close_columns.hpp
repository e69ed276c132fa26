#pragma once

// The solver finds a signal in the small difference of two columns, such as a start time and an end
// time, only if both are among the first features, whose Hessian it computes in full. So columns
// that are nearly equal to another column come first, wherever the input has them.

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "sgd/base/codec.hpp"
#include "sgd/rows/training/column_summary.hpp"

namespace hogwild::sgd {

/// Two features that are nearly equal, apart from their units and origins.
struct ClosePair {
  float gap = 0.0F;         ///< 1 − r², for their correlation r.
  std::uint32_t first = 0;  ///< The smaller of the two feature ids.
  std::uint32_t second = 0;

  friend auto operator<=>(const ClosePair&, const ClosePair&) = default;
};

/// The closest pairs of features in a set of rows, by ascending gap.
using ClosePairs = std::vector<ClosePair>;

/// Searches the frequent numeric features of `columns` for close pairs, in a part of `sample`.
/// Returns none for a dense matrix of numbers, where the solver treats all columns alike.
[[nodiscard]] ClosePairs find_close_pairs(std::span<const SampledRow> sample,
                                          const ColumnSummary& columns);

/// Returns the closest of `pairs`, which may be in any order and repeat each other.
[[nodiscard]] ClosePairs keep_closest_pairs(ClosePairs pairs);

/// Returns the closest of `pairs` that have at most `max_features` together. If others do not fit,
/// a pair must be far closer than these. Among many similar columns, the closest pairs are those
/// whose difference has no signal.
[[nodiscard]] ClosePairs select_outstanding_pairs(ClosePairs pairs, std::size_t max_features);

/// Encodes or decodes `pairs`, depending on the direction of `codec`. Decoding validates them.
void code_close_pairs(Codec& codec, ClosePairs& pairs);

/// Moves the features of `pairs` to the front of `columns`. The other features keep their order.
void move_to_front(std::span<const ClosePair> pairs, ColumnSummary& columns);

}  // namespace hogwild::sgd
