#include "sgd/learn/target.hpp"

#include <Eigen/Cholesky>
#include <algorithm>
#include <cmath>
#include <cstddef>
#include <vector>

namespace hogwild::sgd {
namespace {

/// Numbers that are nearer to each other than this share of their size are all alike.
constexpr double kLeastShare = 1e-5;

double median_of(std::vector<float>& numbers) {
  const auto middle = numbers.begin() + static_cast<std::ptrdiff_t>(numbers.size() / 2);
  std::nth_element(numbers.begin(), middle, numbers.end());
  return static_cast<double>(*middle);
}

/// The standard deviation of normal numbers is this multiple of their median deviation.
constexpr double kNormalSpread = 1.4826;
/// With a width of this many deviations, the Huber loss keeps 95 % of the efficiency of squares.
constexpr double kEfficientWidth = 1.345;

/// The spread of the residuals of a Huber regression, by iteratively reweighted least squares.
/// REQUIRES: `x` has more rows than columns.
double residual_spread(const Eigen::MatrixXd& x, const Eigen::VectorXd& y) {
  constexpr int kRounds = 12;
  // Residuals of the rows that were fitted are smaller than those of new rows.
  const double optimism = std::sqrt(static_cast<double>(x.rows() + x.cols()) /
                                    static_cast<double>(x.rows() - x.cols()));
  Eigen::VectorXd residual = y;
  for (int round = 0;; ++round) {
    std::vector<float> sizes;
    for (const double each : residual) sizes.push_back(static_cast<float>(std::abs(each)));
    const double spread = kNormalSpread * median_of(sizes) * optimism;
    if (round == kRounds || !(spread > 0)) return spread;
    const Eigen::VectorXd weight = (kEfficientWidth * spread / residual.array().abs()).min(1.0);
    const Eigen::MatrixXd weighted = weight.asDiagonal() * x;
    Eigen::MatrixXd gram = weighted.transpose().lazyProduct(x);  // compiles much faster than *
    gram.diagonal() *= 1 + 1e-10;                                // columns may depend on each other
    residual = y - x * gram.ldlt().solve(weighted.transpose() * y);
  }
}

}  // namespace

NumberRange range_of(std::span<const float> numbers) {
  if (numbers.empty()) return {};
  NumberRange range;
  const auto count = static_cast<double>(numbers.size());
  for (const float number : numbers) range.mean += static_cast<double>(number) / count;
  double variance = 0.0;
  for (const float number : numbers) {
    const double gap = static_cast<double>(number) - range.mean;
    variance += gap * gap / count;
  }
  range.deviation = std::sqrt(variance);
  std::vector<float> copy(numbers.begin(), numbers.end());
  range.median = median_of(copy);
  for (float& number : copy) number = std::abs(number - static_cast<float>(range.median));
  range.median_deviation = median_of(copy);
  return range;
}

NumberRange range_of(const TrainingRows& rows) {
  NumberRange range = range_of(rows.signs());
  const auto count = static_cast<Eigen::Index>(std::min<std::uint64_t>(rows.row_count(), 1024));
  const auto features = std::min<Eigen::Index>(rows.feature_count(), 64);
  if (count < features + 4) return range;
  Eigen::MatrixXd x = Eigen::MatrixXd::Zero(count, features + 1);
  Eigen::VectorXd y(count);
  for (Eigen::Index i = 0; i < count; ++i) {
    const auto row = static_cast<std::uint64_t>(i);
    const auto ranks = rows.features(row);
    const auto values = rows.values(row);
    for (std::size_t k = 0; k < ranks.size(); ++k) {
      if (ranks[k] < features) x(i, ranks[k]) = static_cast<double>(values[k]);
    }
    x(i, features) = 1;
    y[i] = static_cast<double>(rows.sign(row)) - range.median;
  }
  const double wanted = kEfficientWidth * residual_spread(x, y);
  const double width = static_cast<double>(kHuberWidth) * target_of(range, Loss::kHuber, true).unit;
  // Powers of two, so that processors which round differently agree.
  while (range.halvings < kMostHalvings &&
         width / (1U << range.halvings) > std::sqrt(2.0) * wanted) {
    ++range.halvings;
  }
  return range;
}

Target target_of(const NumberRange& range, Loss loss, bool has_bias) {
  if (!is_numeric(loss)) return {};
  // Where more than half of the numbers are equal there is no median deviation.
  const bool is_robust = loss == Loss::kHuber && range.median_deviation > 0.0;
  const double centre = is_robust ? range.median : range.mean;
  const double spread = is_robust ? kNormalSpread * range.median_deviation : range.deviation;
  const double unit =
      has_bias ? std::max(spread, kLeastShare * std::abs(centre)) : std::hypot(spread, centre);
  const double narrowed = is_robust && has_bias ? unit / (1U << range.halvings) : unit;
  return {.centre = has_bias ? static_cast<double>(static_cast<float>(centre)) : 0.0,
          .unit = unit > 0.0 ? narrowed : 1.0};
}

}  // namespace hogwild::sgd
