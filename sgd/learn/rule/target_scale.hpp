#pragma once

#include "sgd/learn/losses/loss.hpp"
#include "sgd/rows/training/value_sketch.hpp"

namespace hogwild::sgd {

/// The ratio of the standard deviation to the median absolute deviation of a normal distribution.
inline constexpr double kMadToStddev = 1.4826;
/// The Huber width, in standard deviations, at which the estimator is 95 % as efficient as least
/// squares.
inline constexpr double kHuberTuningConstant = 1.345;

/// The location and spread of regression targets. All fields are 0 for classification.
struct TargetStats {
  double mean = 0.0;
  double stddev = 0.0;  ///< The standard deviation.
  double median = 0.0;
  double median_abs_deviation = 0.0;  ///< The median of |y − median|.

  friend bool operator==(const TargetStats&, const TargetStats&) = default;
};

/// Returns the mean, median and deviations of `targets`.
[[nodiscard]] TargetStats compute_target_stats(ValueSketch targets);

/// The normalization of regression targets. Training uses (y − centre) / unit instead of y, so that
/// its step sizes do not depend on the magnitude of the targets.
struct TargetScale {
  /// The offset subtracted from the targets. It is exactly representable as a 32-bit float.
  double centre = 0.0;
  double unit = 1.0;  ///< The divisor applied to the targets. Always positive.
  /// For the log link, this is the mean curvature of the loss when the prediction for every row is
  /// the mean target. The exact solver divides the loss by this value. Always positive.
  double rate = 1.0;
};

/// Returns the normalization of regression targets for `loss`, or the identity for classification.
///
/// The squared loss uses the mean and the standard deviation. The Huber loss must be robust to
/// outliers, so it uses the median, and 1.4826 times the median absolute deviation. Without an
/// intercept, targets are scaled but not centred. With the log link, nothing is scaled, and the
/// scores are centred at the logarithm of the mean target.
[[nodiscard]] TargetScale make_target_scale(const TargetStats& stats, Loss loss, bool has_bias);

}  // namespace hogwild::sgd
