#pragma once

#include <cstdint>
#include <span>

#include "sgd/data/training_rows.hpp"
#include "sgd/learn/loss.hpp"

namespace hogwild::sgd {

/// Where the numbers lie that a training set has as labels. All 0 of classes.
struct NumberRange {
  double mean = 0.0;
  double deviation = 0.0;  ///< the standard deviation
  double median = 0.0;
  double median_deviation = 0.0;  ///< the median of |y − median|
  /// How often the width of the Huber loss is halved to fit the residuals; 0 if they are unknown.
  std::uint32_t halvings = 0;

  friend bool operator==(const NumberRange&, const NumberRange&) = default;
};

inline constexpr std::uint32_t kMostHalvings = 5;

/// Equal numbers in the same order give equal bits. Cost: a copy of them.
[[nodiscard]] NumberRange range_of(std::span<const float> numbers);
/// The same for the labels of `rows`, with the halvings. A wrong label pulls the model by the width
/// of the loss, so the width must be near the residuals, however far the labels spread (Huber
/// 1964). The residuals are those of a robust fit to the first 1,024 rows and 64 features.
/// Cost: also 12 least-squares fits of that size.
[[nodiscard]] NumberRange range_of(const TrainingRows& rows);

/// Training sees (y − centre) / unit in place of a number y, so that prices and shares are learned
/// alike.
struct Target {
  double centre = 0.0;  ///< a 32-bit float
  double unit = 1.0;
};

/// Mean and standard deviation. Wrong labels must not decide for the Huber loss, so it has the
/// median, and 1.4826 times the median deviation, which is the same of normal numbers, halved
/// `range.halvings` times. Without an intercept nothing can be taken from the numbers.
[[nodiscard]] Target target_of(const NumberRange& range, Loss loss, bool has_bias);

}  // namespace hogwild::sgd
