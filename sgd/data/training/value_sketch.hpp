#pragma once

#include <cstdint>
#include <limits>
#include <span>
#include <vector>

namespace hogwild::sgd {

/// The weighted mean and variance of some values. They are summed relative to the first value, to
/// avoid cancellation.
class Moments {
 public:
  void add(double value, double sample_weight) {
    if (sample_weight_ == 0.0) origin_ = value;
    sample_weight_ += sample_weight;
    sum_ += sample_weight * (value - origin_);
    squares_ += sample_weight * (value - origin_) * (value - origin_);
  }
  /// Adds a group of values that has the given mean, standard deviation and total weight.
  void add_group(double mean, double deviation, double sample_weight) {
    add(mean, sample_weight);
    squares_ += sample_weight * deviation * deviation;
  }
  /// Returns the total sample weight of the values.
  [[nodiscard]] double weight() const { return sample_weight_; }
  /// Returns the weighted mean. REQUIRES: weight() > 0.
  [[nodiscard]] double mean() const { return origin_ + sum_ / sample_weight_; }
  /// Returns the weighted standard deviation. REQUIRES: weight() > 0.
  [[nodiscard]] double deviation() const;

 private:
  double origin_ = 0.0;
  double sample_weight_ = 0.0;
  double sum_ = 0.0;
  double squares_ = 0.0;
};

/// A value that stands for one or more rows.
struct WeightedValue {
  double value = 0.0;
  double weight = 0.0;  ///< The total sample weight of these rows, or their share of all rows.

  friend bool operator==(const WeightedValue&, const WeightedValue&) = default;
};

/// A few weighted values that stand in for many. Sketches are merged by concatenating them.
using ValueSketch = std::vector<WeightedValue>;

/// Compresses a stream of values to a sketch with the same weight, mean, variance and range, and
/// similar tails.
///
/// The values are put into bins by the logarithm of their distance from a rough median. Each bin
/// becomes the two values that keep its first three moments, as in Gaussian quadrature. The median,
/// 0 and both ends of the range are kept exactly, so an indicator, a nearly constant column and a
/// placeholder lose nothing. A normal distribution takes about 12 values per unit of resolution.
class SketchBuilder {
 public:
  /// Places `resolution` bins in each doubling of the distance. `pilot` has some typical values, or
  /// none; they are not added.
  SketchBuilder(ValueSketch pilot, int resolution);

  /// Adds one value. REQUIRES: `value` is finite, and `sample_weight` is positive.
  void add(double value, double sample_weight) {
    if (value > low_.value && value < high_.value) {
      add_inner({value, sample_weight});
    } else {
      add_end({value, sample_weight});
    }
  }
  /// Returns the sketch of the values so far. It is not sorted.
  [[nodiscard]] ValueSketch finish() const;

 private:
  /// The sums of the powers of the values in a bin, relative to the first value.
  struct Bin {
    double origin = 0.0;
    double sample_weight = 0.0;
    double sum = 0.0;
    double squares = 0.0;
    double cubes = 0.0;
  };

  [[nodiscard]] std::size_t find_bin(double value, double distance) const;
  void add_inner(WeightedValue each);
  void add_end(WeightedValue each);
  void append_bin(const Bin& bin, ValueSketch& sketch) const;

  std::uint64_t resolution_;
  double median_ = 0.0;
  double inverse_distance_ = 0.0;  ///< 1 over the typical distance from the median; 0 if unknown.
  WeightedValue low_{std::numeric_limits<double>::infinity()};
  WeightedValue high_{-std::numeric_limits<double>::infinity()};
  std::vector<Bin> bins_;  ///< 0, the median, and then bins above and below the median in turn.
};

/// Returns the result of a SketchBuilder for those `values` that have a positive weight.
[[nodiscard]] ValueSketch compress_values(ValueSketch values, int resolution);

/// Returns the upper weighted median of `values`, and sorts them. REQUIRES: `values` is not empty.
[[nodiscard]] double find_weighted_median(std::span<WeightedValue> values);
/// Returns the weighted mean and variance of `values`.
[[nodiscard]] Moments measure_moments(std::span<const WeightedValue> values);

}  // namespace hogwild::sgd
