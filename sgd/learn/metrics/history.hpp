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
  double t_seconds = 0.0;     ///< wall time since training began
  std::uint64_t updates = 0;  ///< rows trained on so far, by all nodes together
  /// The progressive training loss since the previous point: the mean loss of each row, measured
  /// just before the model was updated with it.
  double train_loss = kUnknown;
  /// The progressive training accuracy since the previous point, from 0 to 1. With multilabel data,
  /// each label of a row is a separate decision.
  double train_accuracy = kUnknown;
  double test_loss = kUnknown;
  double test_accuracy = kUnknown;
  double test_rmse = kUnknown;  ///< regression only
  double test_r2 = kUnknown;    ///< regression only
  /// The number of passes made by the refinement. Only the last point can have a nonzero value.
  /// Such a point describes the refined model, evaluated on all training rows. The point before it
  /// describes the model at the end of SGD.
  std::uint64_t exact_passes = 0;
};

/// The maximum number of points in the history of a run.
inline constexpr std::size_t kMaxHistoryPoints = 100'000;

/// Returns the first milestone after `epoch`. Milestones are the epochs at which every run is
/// evaluated, regardless of its evaluation interval: 0.1, 0.2, 0.5, 1, 2, 3, 4, 5, 10, 20, 50, 100,
/// …
[[nodiscard]] double next_milestone_epoch(double epoch);

/// Returns true if a point measured after `updates` updates may be appended to the history
/// `points`. Once the history is half full, each point must have 0.02 % more updates than the
/// previous one. This leaves room for the run to become 20,000 times as long.
[[nodiscard]] bool can_add_history_point(std::span<const HistoryPoint> points,
                                         std::uint64_t updates);

/// Encodes or decodes `point`, depending on the direction of `codec`.
void code(Codec& codec, HistoryPoint& point);

}  // namespace hogwild::sgd
