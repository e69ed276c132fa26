#pragma once

#include <cstdint>
#include <optional>

#include "sgd/data/training/column_summary.hpp"
#include "sgd/data/training/value_sketch.hpp"
#include "sgd/learn/losses/loss.hpp"

namespace hogwild::sgd {

/// The ratio of the standard deviation to the median absolute deviation of a normal distribution.
inline constexpr double kMadToStddev = 1.4826;
/// The Huber width, in standard deviations, that keeps 95 % of the efficiency of least squares.
inline constexpr double kHuberTuningConstant = 1.345;

/// The location and spread of the targets of a regression. All fields are 0 for classification.
struct TargetStats {
  double mean = 0.0;
  double stddev = 0.0;  ///< The standard deviation.
  double median = 0.0;
  double median_abs_deviation = 0.0;  ///< The median of |y − median|.
  /// The number of times the Huber width (the residual at which that loss turns linear) is halved
  /// to match the residuals; 0 if they are unknown.
  std::uint32_t huber_halvings = 0;

  friend bool operator==(const TargetStats&, const TargetStats&) = default;
};

/// The maximum of TargetStats::huber_halvings.
inline constexpr std::uint32_t kMaxHuberHalvings = 5;

/// Returns the mean, median and deviations of `targets`, with `huber_halvings` left at 0.
[[nodiscard]] TargetStats compute_target_stats(ValueSketch targets);

/// The numbers of sampled rows and of leading features that estimate_residual_spread() reads.
inline constexpr std::uint32_t kResidualFitRows = 1024;
inline constexpr std::uint32_t kResidualFitFeatures = 64;

/// Estimates the standard deviation of the residuals of a robust fit to `rows`, whose targets have
/// the given `median`, and whose features have the given `order`. Takes 12 least-squares solves.
/// Returns nullopt if there are too few rows.
[[nodiscard]] std::optional<double> estimate_residual_spread(const RowSelection& rows,
                                                             std::span<const FeatureSize> order,
                                                             double median);
/// Returns TargetStats::huber_halvings for targets with `stats` and the given spread of residuals.
///
/// An outlier pulls the model in proportion to the Huber width, so the width must match the
/// residuals and not the spread of the targets (Huber 1964).
[[nodiscard]] std::uint32_t count_huber_halvings(TargetStats stats, double residual_spread);

/// The normalization of regression targets. Training sees (y − centre) / unit instead of y, so that
/// its step sizes do not depend on the magnitude of the targets.
struct TargetScale {
  double centre = 0.0;  ///< Exactly representable as a 32-bit float.
  double unit = 1.0;    ///< Always positive.
  /// Under the log link, the mean curvature if every row predicts the mean target. The exact solver
  /// divides the loss by it. Always positive.
  double rate = 1.0;
};

/// Returns the normalization of regression targets for `loss`, or the identity for classification.
///
/// The squared loss uses the mean and the standard deviation. The Huber loss must resist outliers,
/// so it uses the median, and 1.4826 times the median absolute deviation, halved
/// `stats.huber_halvings` times. Without an intercept, targets are scaled but not centred.
/// The log link only centres the scores, at the logarithm of the mean.
[[nodiscard]] TargetScale make_target_scale(const TargetStats& stats, Loss loss, bool has_bias);

}  // namespace hogwild::sgd
