#pragma once

#include <cstdint>
#include <limits>
#include <span>

#include "sgd/base/codec.hpp"

namespace hogwild::sgd {

/// The value (NaN) of a metric that was not measured. Test for it with std::isnan().
inline constexpr double kUnknown = std::numeric_limits<double>::quiet_NaN();

/// One evaluation of the model during a run, which is one row of `val_stats.csv`. Metrics that were
/// not measured are NaN.
struct HistoryPoint {
  double t_seconds = 0.0;     ///< The wall-clock time since training began.
  std::uint64_t updates = 0;  ///< The number of rows trained on so far, summed over all nodes.
  /// The progressive training loss since the previous point: the mean loss of each row, measured
  /// just before the model was updated with it.
  double train_loss = kUnknown;
  /// The progressive training accuracy since the previous point, from 0 to 1. With multilabel data,
  /// each label of a row is a separate decision.
  double train_accuracy = kUnknown;
  double test_loss = kUnknown;
  double test_accuracy = kUnknown;
  double test_rmse = kUnknown;  ///< Set only for regression.
  double test_r2 = kUnknown;    ///< Set only for regression.
  /// The number of passes made by the refinement. It can be nonzero only in the last point. In that
  /// case, the last point describes the refined model, evaluated on all training rows, and the
  /// previous point describes the model at the end of SGD.
  std::uint64_t exact_passes = 0;
};

/// The maximum number of points in the history of a run.
inline constexpr std::size_t kMaxHistoryPoints = 100'000;

/// Returns the first milestone after `epoch`. Milestones are the epochs at which every run is
/// evaluated, regardless of its evaluation interval:
/// 0.1, 0.2, 0.5, 1, 2, 3, 4, 5, 10, 20, 50, 100, …
[[nodiscard]] double next_milestone_epoch(double epoch);

/// Returns true if a new point may be appended to the history `points`. `updates` is the update
/// count of the new point. Once the history is half full, the update count must grow by at least
/// 0.02 % from one point to the next. The remaining capacity is then enough for a run that is
/// 20,000 times as long.
[[nodiscard]] bool can_add_history_point(std::span<const HistoryPoint> points,
                                         std::uint64_t updates);

/// Encodes or decodes `point`, depending on the direction of `codec`.
void code(Codec& codec, HistoryPoint& point);

}  // namespace hogwild::sgd
