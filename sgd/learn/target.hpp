#pragma once

#include <cstdint>
#include <span>

#include "sgd/data/training_rows.hpp"
#include "sgd/learn/loss.hpp"

namespace hogwild::sgd {

/// Where the numbers lie that a training set has as labels. All 0 of classes.
struct TargetStats {
  double mean = 0.0;
  double stddev = 0.0;  ///< the standard deviation
  double median = 0.0;
  double median_abs_deviation = 0.0;  ///< the median of |y − median|
  /// How often the width of the Huber loss is halved to fit the residuals; 0 if they are unknown.
  std::uint32_t huber_halvings = 0;

  friend bool operator==(const TargetStats&, const TargetStats&) = default;
};

inline constexpr std::uint32_t kMaxHuberHalvings = 5;

/// Equal numbers in the same order give equal bits. Cost: a copy of them.
[[nodiscard]] TargetStats compute_target_stats(std::span<const float> values);
/// The same for the labels of `rows`, with the halvings. A wrong label pulls the model by the width
/// of the loss, so the width must be near the residuals, however far the labels spread (Huber
/// 1964). The residuals are those of a robust fit to the first 1,024 rows and 64 features.
/// Cost: also 12 least-squares fits of that size.
[[nodiscard]] TargetStats compute_target_stats(const TrainingRows& rows);

/// Training sees (y − centre) / unit in place of a number y, so that prices and shares are learned
/// alike.
struct TargetScale {
  double centre = 0.0;  ///< a 32-bit float
  double unit = 1.0;
};

/// Mean and standard deviation. Wrong labels must not decide for the Huber loss, so it has the
/// median, and 1.4826 times the median deviation, which is the same of normal numbers, halved
/// `range.halvings` times. Without an intercept nothing can be taken from the numbers.
[[nodiscard]] TargetScale make_target_scale(const TargetStats& stats, Loss loss, bool has_bias);

}  // namespace hogwild::sgd
