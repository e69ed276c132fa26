#include "sgd/data/training/column_scale.hpp"

#include <algorithm>
#include <cmath>
#include <limits>

namespace hogwild::sgd {
namespace {

/// A value is an outlier if it lies this many standard deviations from the mean.
constexpr double kOutlierDeviations = 5.0;
/// Outliers may make the unit this many times the standard deviation of the other values. Skewed
/// columns such as incomes stay below it.
constexpr double kMaxOutlierInflation = 8.0;
/// The largest standardized value for which the gradient sums stay in range.
constexpr double kMaxStandardizedValue = 32'768;

/// One end of the range of a column, which may be a placeholder.
struct RangeEnd {
  double value = 0.0;
  double tolerance = 0.0;  ///< Closer values belong to the end, as the code 998 does to 999.
  double weight = 0.0;
  double gap = std::numeric_limits<double>::infinity();  ///< The distance to the other values.

  void add(double other, double other_weight) {
    const double distance = std::abs(other - value);
    if (distance <= tolerance) {
      weight += other_weight;
    } else {
      gap = std::min(gap, distance);
    }
  }

  /// Returns true if the end lies far from the other values in `all`, and causes much of the
  /// variance. Unlike a distance from the mean, this finds frequent placeholders too.
  [[nodiscard]] bool is_isolated(const Moments& all) const {
    constexpr double kMinGapDeviations = 3.0;
    const double other_share = 1 - weight / all.weight();
    if (value == 0.0 && other_share < 0.5) return false;  // The column is just sparse.
    const double variance = std::pow(all.deviation(), 2);
    const double caused = std::pow(value - all.mean(), 2) * (1 - other_share) / other_share;
    return caused > variance / 3 &&
           std::pow(gap / kMinGapDeviations, 2) > (variance - caused) / other_share;
  }
};

/// Collects what the scale of one column depends on. Every value is added in both passes.
class ColumnSurvey {
 public:
  void add_to_first_pass(double value, double weight) {
    all_.add(value, weight);
    min_ = std::min(min_, value);
    max_ = std::max(max_, value);
    // The majority vote of Boyer and Moore (1991).
    votes_ += value == usual_ ? weight : -weight;
    if (votes_ < 0.0) usual_ = value;
    votes_ = std::abs(votes_);
  }

  void start_second_pass() {
    mean_ = all_.mean();
    reach_ = kOutlierDeviations * all_.deviation();
    constexpr double kEndTolerance = 0.002;
    low_ = {min_, kEndTolerance * (mean_ - min_)};
    high_ = {max_, kEndTolerance * (max_ - mean_)};
  }

  void add_to_second_pass(double value, double weight) {
    low_.add(value, weight);
    high_.add(value, weight);
    has_third_value_ |= value != min_ && value != max_;
    varying_weight_ += value != usual_ ? weight : 0.0;
    if (std::abs(value - mean_) > reach_) return;
    inliers_.add(value, weight);
  }

  [[nodiscard]] ColumnScale scale() const {
    const double deviation = all_.deviation();
    if (!has_third_value_) return {mean_, max_ - min_, deviation};
    if (const double share = varying_weight_ / all_.weight(); share < kMinVaryingShare) {
      return {mean_, deviation * std::sqrt(kMinVaryingShare / share), deviation};
    }
    ColumnScale scale{mean_, deviation, deviation};
    if (deviation > kMaxOutlierInflation * inliers_.deviation()) {
      const double min_unit = std::min(deviation, (max_ - min_) / kMaxStandardizedValue);
      scale = {inliers_.mean(), std::max(kMaxOutlierInflation * inliers_.deviation(), min_unit),
               deviation, inliers_.deviation()};
    }
    scale.extreme = max_ - mean_ > mean_ - min_ ? max_ : min_;
    // Beside a huge placeholder, all other values fit into one end, whose gap is then the range.
    const bool has_only_ends =
        high_.gap >= max_ - min_ - low_.tolerance && low_.gap >= max_ - min_ - high_.tolerance;
    const bool is_high = has_only_ends ? high_.gap < low_.gap : high_.gap > low_.gap;
    if (const RangeEnd& end = is_high ? high_ : low_; end.is_isolated(all_)) {
      scale.extreme = end.value;
      scale.gap = end.gap / (max_ - min_);
    }
    return scale;
  }

 private:
  // The first pass.
  Moments all_;
  double min_ = std::numeric_limits<double>::infinity();
  double max_ = -std::numeric_limits<double>::infinity();
  double usual_ = 0.0;  ///< The value of more than half of the rows, if there is one.
  double votes_ = 0.0;
  // The second pass.
  double mean_ = 0.0;
  double reach_ = 0.0;
  bool has_third_value_ = false;
  double varying_weight_ = 0.0;
  Moments inliers_;
  RangeEnd low_;
  RangeEnd high_;
};

}  // namespace

ColumnScale measure_column_scale(std::span<const WeightedValue> values) {
  ColumnSurvey survey;
  for (const auto [value, weight] : values) survey.add_to_first_pass(value, weight);
  survey.start_second_pass();
  for (const auto [value, weight] : values) survey.add_to_second_pass(value, weight);
  return survey.scale();
}

}  // namespace hogwild::sgd
