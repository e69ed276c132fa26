#pragma once

#include <cmath>
#include <cstdint>
#include <functional>

#include "sgd/rows/dataset/row_selection.hpp"
#include "sgd/rows/training/feature_index.hpp"

namespace hogwild::sgd {

/// Holds the totals of one feature over all rows. A row with zero sample weight adds nothing to the
/// totals, but its features are still recorded as present.
struct FeatureTotal {
  static constexpr std::uint32_t kAbsent = UINT32_MAX;
  static constexpr unsigned kKeyBits = 31;

  double squares = 0.0;
  float extreme = 0.0F;  ///< The value with the largest magnitude.
  /// The leading bits of the smallest row_key() among the sparse rows that contain this feature. It
  /// is 0 for dense rows.
  std::uint32_t min_shuffle_key = kAbsent;
  std::uint64_t count = 0;  ///< The number of rows in which the value is not 0.

  [[nodiscard]] bool occurs() const { return min_shuffle_key != kAbsent; }
};

/// The result of sum_features().
struct FeatureTotals {
  /// Maps features to slots, in ascending order. May include features that do not occur.
  FeatureIndex slots{};
  Array<FeatureTotal> totals{};  ///< The totals for each slot.
  double max_norm = 0.0;         ///< The largest row norm.
};

/// Replaces `extreme` with `value` if `value` has a larger magnitude.
inline void keep_extreme(float& extreme, float value) {
  extreme = std::abs(value) > std::abs(extreme) ? value : extreme;
}

/// A callback that receives the index of each batch just after it is read. Calls may be concurrent.
using BatchCallback = std::function<void(std::size_t index)>;

/// Sums the entries of `rows` by feature. Per-thread tables are used only if they are small
/// compared with the rows. The result does not depend on `threads`. Calls `on_batch` once for each
/// batch.
[[nodiscard]] FeatureTotals sum_features(const RowSelection& rows, unsigned threads,
                                         const BatchCallback& on_batch);

}  // namespace hogwild::sgd
