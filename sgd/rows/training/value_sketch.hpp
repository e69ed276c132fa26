#pragma once

#include <cstdint>
#include <limits>
#include <span>
#include <vector>

namespace hogwild::sgd {

/// Accumulates a weighted mean and variance. Values are summed relative to the first value, to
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

/// A value that represents one or more rows.
struct WeightedValue {
  double value = 0.0;
  /// The weight of the rows that this value represents, either as a total sample weight or as a
  /// fraction of all rows.
  double weight = 0.0;

  friend bool operator==(const WeightedValue&, const WeightedValue&) = default;
};

/// A short list of weighted values that approximates a distribution. Sketches are merged by
/// concatenating them.
using ValueSketch = std::vector<WeightedValue>;

/// Compresses a stream of values into a sketch. The sketch preserves the total weight, mean,
/// variance and range of the values, and approximates the tails of their distribution.
///
/// The values are binned by the logarithm of their distance from an approximate median. Each bin is
/// replaced by two values that preserve its first three moments, as in Gaussian quadrature. The
/// median, 0, the minimum and the maximum are kept exactly, so indicators, nearly constant columns
/// and placeholder values are represented without loss. A normal distribution needs about 12 values
/// per unit of resolution.
class SketchBuilder {
 public:
  /// Creates a builder with `resolution` bins per doubling of the distance from the median. `pilot`
  /// holds typical values used to place the bins, and may be empty. Its values are not added to the
  /// sketch.
  SketchBuilder(ValueSketch pilot, int resolution);

  /// Adds one value. REQUIRES: `value` is finite, and `sample_weight` is positive.
  void add(double value, double sample_weight) {
    if (value > low_.value && value < high_.value) {
      add_inner({value, sample_weight});
    } else {
      add_end({value, sample_weight});
    }
  }
  /// Returns an unsorted sketch of the values added so far.
  [[nodiscard]] ValueSketch finish() const;

 private:
  /// Power sums of the values in a bin, relative to the bin's first value.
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
  /// Reciprocal of the typical distance from the median, or 0 if unknown.
  double inverse_distance_ = 0.0;
  WeightedValue low_{std::numeric_limits<double>::infinity()};
  WeightedValue high_{-std::numeric_limits<double>::infinity()};
  /// The bins for 0 and for the median, followed by alternating bins above and below the median.
  std::vector<Bin> bins_;
};

/// Compresses `values` with a SketchBuilder, skipping values whose weight is not positive.
[[nodiscard]] ValueSketch compress_values(ValueSketch values, int resolution);

/// Sorts `values` and returns their upper weighted median. REQUIRES: `values` is not empty.
[[nodiscard]] double find_weighted_median(std::span<WeightedValue> values);
/// Returns the weighted mean and variance of `values`.
[[nodiscard]] Moments measure_moments(std::span<const WeightedValue> values);

}  // namespace hogwild::sgd
