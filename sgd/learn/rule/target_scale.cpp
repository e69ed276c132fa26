#include "sgd/learn/rule/target_scale.hpp"

#include <Eigen/Cholesky>
#include <algorithm>
#include <cmath>
#include <cstddef>
#include <vector>

namespace hogwild::sgd {
namespace {

/// The minimum unit as a fraction of the centre. Targets with less spread count as constant.
constexpr double kMinRelativeSpread = 1e-5;

/// Returns the upper median. Reorders `values`.
double select_median(std::vector<float>& values) {
  const auto middle = values.begin() + static_cast<std::ptrdiff_t>(values.size() / 2);
  std::nth_element(values.begin(), middle, values.end());
  return static_cast<double>(*middle);
}

/// Returns the spread of the residuals of a Huber fit (iteratively reweighted least squares).
/// REQUIRES: `x` has more rows than columns.
double fit_residual_spread(const Eigen::MatrixXd& x, const Eigen::VectorXd& y) {
  constexpr int kIterations = 12;
  // In-sample residuals are smaller than the residuals of new rows.
  const double optimism = std::sqrt(static_cast<double>(x.rows() + x.cols()) /
                                    static_cast<double>(x.rows() - x.cols()));
  Eigen::VectorXd residual = y;
  for (int iteration = 0;; ++iteration) {
    std::vector<float> magnitudes;
    for (const double each : residual) magnitudes.push_back(static_cast<float>(std::abs(each)));
    const double spread = kMadToStddev * select_median(magnitudes) * optimism;
    if (iteration == kIterations || !(spread > 0)) return spread;
    const Eigen::VectorXd weight =
        (kHuberTuningConstant * spread / residual.array().abs()).min(1.0);
    const Eigen::MatrixXd weighted = weight.asDiagonal() * x;
    Eigen::MatrixXd gram = weighted.transpose().lazyProduct(x);  // compiles much faster than *
    gram.diagonal() *= 1 + 1e-10;  // columns may be linearly dependent
    // A column of zeros gets the coefficient 0.
    for (Eigen::Index j = 0; j < gram.rows(); ++j) {
      if (gram(j, j) == 0.0) gram(j, j) = 1.0;
    }
    const Eigen::VectorXd moments = weighted.transpose().lazyProduct(y);
    const Eigen::VectorXd coefficients = gram.llt().solve(moments);
    residual = y - x.lazyProduct(coefficients);
  }
}

}  // namespace

TargetStats compute_target_stats(ValueSketch targets) {
  if (targets.empty()) return {};
  const Moments moments = measure_moments(targets);
  TargetStats stats{.mean = moments.mean(),
                    .stddev = moments.deviation(),
                    .median = find_weighted_median(targets)};
  for (WeightedValue& target : targets) target.value = std::abs(target.value - stats.median);
  stats.median_abs_deviation = find_weighted_median(targets);
  return stats;
}

std::optional<double> estimate_residual_spread(const RowSelection& rows,
                                               std::span<const FeatureSize> order, double median) {
  const std::vector<SampledRow> fitted = sample_rows(rows, kResidualFitRows);
  order = order.first(std::min<std::size_t>(order.size(), kResidualFitFeatures));
  const Eigen::Index count = std::ssize(fitted);
  const auto features = std::ssize(order);
  if (count < features + 4) return std::nullopt;
  Eigen::MatrixXd x = Eigen::MatrixXd::Zero(count, features + 1);
  Eigen::VectorXd y(count);
  for (Eigen::Index i = 0; i < count; ++i) {
    const auto [batch, row] = fitted[static_cast<std::size_t>(i)];
    batch->rows.for_each_nonzero(row, [&](std::uint32_t id, float value) {
      const auto found = std::ranges::find(order, id, &FeatureSize::id);
      if (found != order.end()) x(i, found - order.begin()) = static_cast<double>(value);
    });
    x(i, features) = 1;
    y[i] = batch->label[row] - median;
  }
  // A column far from 0, such as a time, would be lost beside the intercept.
  for (Eigen::Index j = 0; j < features; ++j) x.col(j).array() -= x.col(j).mean();
  return fit_residual_spread(x, y);
}

std::uint32_t count_huber_halvings(TargetStats stats, double residual_spread) {
  stats.huber_halvings = 0;
  const double desired_width = kHuberTuningConstant * residual_spread;
  const double width =
      static_cast<double>(kHuberWidth) * make_target_scale(stats, Loss::kHuber, true).unit;
  // Only powers of two are used, so that CPUs that round differently get the same result.
  while (stats.huber_halvings < kMaxHuberHalvings &&
         width / (1U << stats.huber_halvings) > std::sqrt(2.0) * desired_width) {
    ++stats.huber_halvings;
  }
  return stats.huber_halvings;
}

TargetScale make_target_scale(const TargetStats& stats, Loss loss, bool has_bias) {
  if (!is_regression(loss)) return {};
  if (traits(loss).has_log_link()) {
    const double mean = stats.mean > 0.0 ? stats.mean : 1.0;
    const double rate = visit_loss(loss, [&]<class LossType>(LossType) {
      if constexpr (LossType::kTraits.has_log_link()) return LossType::curvature_at_minimum(mean);
      return 1.0;
    });
    return {.centre = has_bias ? static_cast<float>(std::log(mean)) : 0.0F, .rate = rate};
  }
  // The median absolute deviation is 0 if more than half of the targets are equal.
  const bool is_robust = traits(loss).is_robust() && stats.median_abs_deviation > 0.0;
  const double centre = is_robust ? stats.median : stats.mean;
  const double spread = is_robust ? kMadToStddev * stats.median_abs_deviation : stats.stddev;
  const double unit = has_bias ? std::max(spread, kMinRelativeSpread * std::abs(centre))
                               : std::hypot(spread, centre);
  const double narrowed = is_robust && has_bias ? unit / (1U << stats.huber_halvings) : unit;
  return {.centre = has_bias ? static_cast<double>(static_cast<float>(centre)) : 0.0,
          .unit = unit > 0.0 ? narrowed : 1.0};
}

}  // namespace hogwild::sgd
