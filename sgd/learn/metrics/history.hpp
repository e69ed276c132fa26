#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <limits>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/base/codec.hpp"
#include "sgd/learn/metrics/metrics.hpp"

namespace hogwild::sgd {

/// The value (NaN) of a metric that was not measured. Test for it with std::isnan().
inline constexpr double kUnknown = std::numeric_limits<double>::quiet_NaN();

/// One evaluation of the model during a run, which is one row of `val_stats.csv`. Metrics that were
/// not measured are NaN.
struct HistoryPoint {
  double t_seconds = 0.0;     ///< time since the run's first update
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
};

/// The maximum number of points in the history of a run.
inline constexpr std::size_t kMaxHistoryPoints = 100'000;

/// Returns the first milestone after `epoch`. Milestones are the epochs at which every run is
/// evaluated, whatever its evaluation interval: 0.1, 0.2, 0.5, 1, 2, 3, 4, 5, 10, 20, 50, 100, …
[[nodiscard]] double next_milestone_epoch(double epoch);

/// The losses from a run's history that diagnose_model() needs. Unknown losses are NaN.
struct RecentLosses {
  double previous_train = kUnknown;  ///< the training loss at the second-to-last evaluation
  double train = kUnknown;           ///< the training loss at the last evaluation
  double min_test = kUnknown;        ///< the lowest test loss of all evaluations
  double previous_test = kUnknown;   ///< the test loss at the second-to-last evaluation
  double test = kUnknown;            ///< the test loss at the last evaluation

  /// Records the losses of the next evaluation.
  void add(double train_loss, double test_loss);
};

/// The warning for a model that diverged. It is shown in place of the result of diagnose_model().
inline constexpr std::string_view kDivergedWarning =
    "training diverged: the model fits the training rows far worse than no model, so do not use "
    "it; try more --epochs, fewer nodes, or clipping extreme values in the data";

/// Returns a one-line warning with a suggested fix if the model overfits, has not converged, or is
/// no better than a constant prediction. Otherwise returns an empty string.
///
/// `losses` summarizes the run's learning curve, and `metrics` are the final model's results on the
/// test rows. `search_options` are the options to suggest against overfitting; pass an empty string
/// if the user has already searched for lambda.
[[nodiscard]] std::string diagnose_model(const RecentLosses& losses, const Metrics& metrics,
                                         std::string_view search_options = "a larger --lambda");

/// Returns true if the history `points` may take another point, measured after `updates` updates.
/// Once the history is half full, each point must have 0.02 % more updates than the previous one,
/// so the second half covers a run that is 20,000 times as long.
[[nodiscard]] bool can_add_history_point(std::span<const HistoryPoint> points,
                                         std::uint64_t updates);

/// Returns true if `loss` is lower than `baseline` by more than 0.01 % of `baseline`.
[[nodiscard]] bool is_improvement(double loss, double baseline);

/// The best evaluation of a run so far, and its age. It is computed from the history alone, so it
/// is the same on all members.
struct EarlyStoppingState {
  std::optional<std::size_t> best_row;  ///< index of the point with the best test loss, if any
  std::uint64_t epochs_since_best = 0;  ///< whole epochs from that point to the last point
};

/// Finds the point with the best test loss, as judged by is_improvement(). Ignores points before
/// the end of the first epoch, and points without a finite test loss.
[[nodiscard]] EarlyStoppingState compute_early_stopping_state(std::span<const HistoryPoint> points,
                                                              std::uint64_t rows_per_epoch);

/// Encodes or decodes `point`, depending on the direction of `codec`.
void code(Codec& codec, HistoryPoint& point);

}  // namespace hogwild::sgd
