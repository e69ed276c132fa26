#pragma once

#include <cmath>
#include <cstdint>
#include <functional>

#include "sgd/data/dataset/row_selection.hpp"
#include "sgd/data/training/feature_index.hpp"

namespace hogwild::sgd {

/// Holds the totals of one feature over all rows. A row with the sample weight 0 adds nothing to
/// the totals, but its features still count as occurring.
struct FeatureTotal {
  static constexpr std::uint32_t kAbsent = UINT32_MAX;
  static constexpr unsigned kKeyBits = 31;

  double squares = 0.0;
  float extreme = 0.0F;  ///< The value of the largest magnitude.
  /// The leading bits of the least row_key() of the sparse rows with this feature; 0 in dense rows.
  std::uint32_t min_shuffle_key = kAbsent;
  std::uint64_t count = 0;  ///< The number of rows in which the value is not 0.

  [[nodiscard]] bool occurs() const { return min_shuffle_key != kAbsent; }
};

/// The result of sum_features().
struct FeatureTotals {
  /// Numbers the features in ascending order. It may also have features that do not occur.
  FeatureIndex slots{};
  Array<FeatureTotal> totals{};  ///< By slot.
  double max_norm = 0.0;         ///< The norm of the longest row.
};

/// Replaces `extreme` by `value` if that has a larger magnitude.
inline void keep_extreme(float& extreme, float value) {
  extreme = std::abs(value) > std::abs(extreme) ? value : extreme;
}

/// A callback for the index of a batch that has just been read. Calls may overlap.
using BatchCallback = std::function<void(std::size_t index)>;

/// Adds up all entries of `rows` by feature. Threads get tables of their own only while these are
/// small beside the rows. The result does not depend on `threads`. Calls `on_batch` once for each
/// batch.
[[nodiscard]] FeatureTotals sum_features(const RowSelection& rows, unsigned threads,
                                         const BatchCallback& on_batch);

}  // namespace hogwild::sgd
