#include "sgd/data/training/column_scale.hpp"

#include <algorithm>
#include <cmath>
#include <limits>

namespace hogwild::sgd {
namespace {

/// A column is nearly constant if a smaller share of the rows differs from its usual value.
constexpr double kMinVaryingShare = 0.05;
/// A value is an outlier if it lies this many standard deviations from the mean.
constexpr double kOutlierDeviations = 5.0;
/// Outliers may make the unit this many times the standard deviation of the other values. Skewed
/// columns such as incomes stay below it.
constexpr double kMaxOutlierInflation = 8.0;
/// The largest standardized value for which the gradient sums stay in range.
constexpr double kMaxStandardizedValue = 32'768;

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
  }

  void add_to_second_pass(double value, double weight) {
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
    if (deviation <= kMaxOutlierInflation * inliers_.deviation()) {
      return {mean_, deviation, deviation};
    }
    const double min_unit = std::min(deviation, (max_ - min_) / kMaxStandardizedValue);
    return {inliers_.mean(), std::max(kMaxOutlierInflation * inliers_.deviation(), min_unit),
            deviation, inliers_.deviation()};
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
};

}  // namespace

std::vector<ColumnScale> measure_column_scales(const TrainingRows& rows, std::uint64_t sample,
                                               std::uint32_t columns) {
  std::vector<ColumnSurvey> surveys(columns);
  const auto make_pass = [&](const auto& add) {
    double total = 0.0;
    std::vector<double> present(columns);
    for (std::uint64_t row = 0; row < sample; ++row) {
      const double weight = rows.weights().empty() ? 1.0 : static_cast<double>(rows.weights()[row]);
      if (weight == 0.0) continue;
      total += weight;
      rows.for_each_nonzero(row, [&](std::uint32_t j, float value) {
        if (j >= columns) return;
        present[j] += weight;
        add(surveys[j], static_cast<double>(value), weight);
      });
    }
    for (std::uint32_t j = 0; j < columns; ++j) {
      if (total == 0.0 || present[j] < total)
        add(surveys[j], 0.0, total == 0.0 ? 1.0 : total - present[j]);
    }
  };
  make_pass(
      [](ColumnSurvey& survey, double x, double weight) { survey.add_to_first_pass(x, weight); });
  for (ColumnSurvey& survey : surveys) survey.start_second_pass();
  make_pass(
      [](ColumnSurvey& survey, double x, double weight) { survey.add_to_second_pass(x, weight); });
  std::vector<ColumnScale> scales;
  for (const ColumnSurvey& survey : surveys) scales.push_back(survey.scale());
  return scales;
}

ColumnScale measure_column_scale(std::span<const WeightedValue> values) {
  ColumnSurvey survey;
  for (const auto [value, weight] : values) survey.add_to_first_pass(value, weight);
  survey.start_second_pass();
  for (const auto [value, weight] : values) survey.add_to_second_pass(value, weight);
  return survey.scale();
}

}  // namespace hogwild::sgd
