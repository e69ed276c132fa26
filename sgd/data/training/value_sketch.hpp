#pragma once

#include <span>
#include <vector>

namespace hogwild::sgd {

/// The weighted mean and variance of some values. They are summed relative to the first value, to
/// avoid cancellation.
class Moments {
 public:
  void add(double value, double weight) {
    if (weight_ == 0.0) origin_ = value;
    weight_ += weight;
    sum_ += weight * (value - origin_);
    squares_ += weight * (value - origin_) * (value - origin_);
  }
  /// Adds a group of values that has the given mean, standard deviation and total weight.
  void add_group(double mean, double deviation, double weight) {
    add(mean, weight);
    squares_ += weight * deviation * deviation;
  }
  [[nodiscard]] double weight() const { return weight_; }
  /// Returns the weighted mean. REQUIRES: weight() > 0.
  [[nodiscard]] double mean() const { return origin_ + sum_ / weight_; }
  /// Returns the weighted standard deviation. REQUIRES: weight() > 0.
  [[nodiscard]] double deviation() const;

 private:
  double origin_ = 0.0;
  double weight_ = 0.0;
  double sum_ = 0.0;
  double squares_ = 0.0;
};

/// A value that stands for rows of a total weight.
struct WeightedValue {
  double value = 0.0;
  double weight = 0.0;

  friend bool operator==(const WeightedValue&, const WeightedValue&) = default;
};

/// A few weighted values that stand in for many. Sketches are merged by concatenating them.
using ValueSketch = std::vector<WeightedValue>;

/// Compresses `values` to a sketch with the same weight, mean and variance, and similar tails.
///
/// The values are put into bins by the logarithm of their distance from the median, with
/// `resolution` bins for each doubling. A bin becomes the two values mean ± deviation. The median
/// and 0 have bins of their own, so an indicator or a nearly constant column loses nothing. A
/// normal distribution takes about 12 values at resolution 1. Values without weight are dropped.
[[nodiscard]] ValueSketch compress_values(ValueSketch values, int resolution);

/// Returns the upper weighted median of `values`, and sorts them. REQUIRES: `values` is not empty.
[[nodiscard]] double find_weighted_median(std::span<WeightedValue> values);
/// Returns the weighted mean and variance of `values`.
[[nodiscard]] Moments measure_moments(std::span<const WeightedValue> values);

}  // namespace hogwild::sgd
