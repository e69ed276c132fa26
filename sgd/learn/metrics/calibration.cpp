#include "sgd/learn/metrics/calibration.hpp"

#include <Eigen/Core>
#include <Eigen/LU>
#include <algorithm>
#include <cassert>
#include <numeric>

namespace hogwild::sgd {

Sigmoid fit_sigmoid(std::span<const double> scores, std::span<const bool> is_positive) {
  assert(scores.size() == is_positive.size());
  const auto positives = static_cast<double>(std::ranges::count(is_positive, true));
  const double negatives = static_cast<double>(scores.size()) - positives;
  const auto target = [&](std::size_t i) {
    return is_positive[i] ? (positives + 1.0) / (positives + 2.0) : 1.0 / (negatives + 2.0);
  };
  // The cross-entropy Σ t·z + ln(1 + e^−z) with z = slope·s + offset, computed without overflow.
  const auto objective = [&](const Eigen::Vector2d& point) {
    double sum = 0.0;
    for (std::size_t i = 0; i < scores.size(); ++i) {
      const double z = point[0] * scores[i] + point[1];
      sum += target(i) * z + loss_value(Loss::kLogistic, z);
    }
    return sum;
  };

  Eigen::Vector2d point(0.0, std::log((negatives + 1.0) / (positives + 1.0)));
  for (int iteration = 0; iteration < 100; ++iteration) {
    Eigen::Vector2d gradient = Eigen::Vector2d::Zero();
    Eigen::Matrix2d hessian = 1e-12 * Eigen::Matrix2d::Identity();  // keeps it invertible
    for (std::size_t i = 0; i < scores.size(); ++i) {
      const Eigen::Vector2d x(scores[i], 1.0);
      const double p = Sigmoid{point[0], point[1]}(scores[i]);
      gradient += (target(i) - p) * x;
      hessian += p * (1.0 - p) * x * x.transpose();
    }
    if (gradient.lpNorm<Eigen::Infinity>() < 1e-5) break;
    // Halves the Newton step until it satisfies the Armijo condition.
    const Eigen::Vector2d direction = -hessian.inverse() * gradient;
    const double before = objective(point);
    const auto is_sufficient_decrease = [&](double step) {
      return objective(point + step * direction) < before + 1e-4 * step * gradient.dot(direction);
    };
    constexpr double kMinStep = 1e-10;
    double step = 1.0;
    while (step >= kMinStep && !is_sufficient_decrease(step)) step /= 2.0;
    if (step < kMinStep) break;
    point += step * direction;
  }
  return {.slope = point[0], .offset = point[1]};
}

double fit_inverse_temperature(std::span<const double> scores,
                               std::span<const std::uint32_t> classes) {
  const Eigen::Index rows = std::ssize(classes);
  const auto matrix = Eigen::ArrayXXd::Map(scores.data(), std::ssize(scores) / rows, rows);
  const double smoothing = 1.0 / (static_cast<double>(rows) + 2.0);
  // The cross-entropy is convex in the factor, so bisection finds the zero of its derivative.
  double low = 1e-3;
  double high = 1e3;
  Eigen::ArrayXd odds;
  while (high > 1.001 * low) {
    const double factor = std::sqrt(low * high);
    double derivative = 0.0;
    for (Eigen::Index i = 0; i < rows; ++i) {
      const auto row = matrix.col(i);
      odds = (factor * (row - row.maxCoeff())).exp();
      derivative += (odds * row).sum() / odds.sum() - smoothing * row.mean() -
                    (1.0 - smoothing) * row[classes[static_cast<std::size_t>(i)]];
    }
    (derivative < 0.0 ? low : high) = factor;
  }
  return low;
}

Sigmoids resolve_sigmoids(std::optional<Loss> loss, const Sigmoids& fitted, std::size_t outputs) {
  if (!fitted.empty()) return fitted;
  return loss == Loss::kLogistic ? Sigmoids(outputs) : Sigmoids();
}

void to_probabilities(const Sigmoids& sigmoids, bool is_multilabel, std::span<double> scores) {
  assert(sigmoids.size() == scores.size());
  if (is_multilabel || scores.size() == 1) {
    for (std::size_t c = 0; c < scores.size(); ++c) scores[c] = sigmoids[c](scores[c]);
    return;
  }
  for (std::size_t c = 0; c < scores.size(); ++c) scores[c] = sigmoids[c].log_odds(scores[c]);
  const double max_score = *std::max_element(scores.begin(), scores.end());
  for (double& score : scores) score = std::exp(score - max_score);
  const double sum = std::accumulate(scores.begin(), scores.end(), 0.0);
  for (double& p : scores) p /= sum;
}

}  // namespace hogwild::sgd
