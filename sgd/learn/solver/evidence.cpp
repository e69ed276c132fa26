#include "sgd/learn/solver/evidence.hpp"

#include <algorithm>
#include <cmath>
#include <vector>

#include "sgd/learn/solver/minimizer.hpp"

namespace hogwild::sgd {
namespace {

/// The range in which λ is sought, relative to the summed curvature of the weights.
constexpr double kMinRelativeL2 = 1e-13;
constexpr double kMaxRelativeL2 = 1e3;

/// Returns the negative logarithm of the evidence of a regression for `l2`, up to a constant, with
/// the variance of the noise integrated out. Changes the regularization of `model`.
double compute_surprise(const LossPoint& point, QuadraticModel& model, double l2,
                        double observations) {
  const Eigen::Index weights = point.parameters.size() - 1;
  model.set_l2(l2);
  Eigen::VectorXd gradient = point.gradient;
  gradient.tail(weights) += l2 * point.parameters.tail(weights);
  const Eigen::VectorXd step = model.find_step(gradient);
  // This is the squared loss. For the Huber loss, it is the variance that its fit behaves like.
  const double loss = point.mean_squared_slope / 2.0 / std::max(0.1, point.mean_curvatures[0]);
  const auto penalty = [&](const Eigen::VectorXd& parameters) {
    return l2 / 2.0 * parameters.tail(weights).squaredNorm();
  };
  const double minimum = std::max(loss + penalty(point.parameters) + gradient.dot(step) / 2.0,
                                  penalty(point.parameters + step));
  // With more columns than rows, the evidence hardly objects to a model without any noise. So the
  // prior of ln(l2) is proportional to the root of the share of the variance that is noise.
  const double log_prior = -std::log1p(model.trace() / (observations * l2)) / 2.0;
  return (observations - 1.0) / 2.0 * std::log(minimum + kNegligibleLoss) +
         model.measure_complexity() / 2.0 - log_prior;
}

/// Returns the best value in the whole range. The evidence may have several maxima, but the loss of
/// a regression is quadratic, so that comparing them takes no pass.
double scan_evidence(const LossPoint& point, QuadraticModel model, double observations) {
  constexpr double kCoarseFactor = 8.0;
  constexpr double kFineFactor = 1.5;
  model.clear_steps();
  const auto scan = [&](double first, double last, double factor) {
    std::vector<double> surprises;
    for (double ratio = first; ratio <= last; ratio *= factor) {
      surprises.push_back(compute_surprise(point, model, ratio * model.trace(), observations));
    }
    const auto best = std::ranges::min_element(surprises);
    auto position = static_cast<double>(best - surprises.begin());
    if (best != surprises.begin() && best + 1 != surprises.end())
      position += interpolate_minimum(best[-1], best[0], best[1]);
    return first * std::pow(factor, position);
  };
  const double coarse = scan(kMinRelativeL2, kMaxRelativeL2, kCoarseFactor);
  return model.trace() * scan(coarse / 4.0, coarse * 4.0, kFineFactor);
}

}  // namespace

EvidenceEstimate maximize_evidence(const Problem& problem, const LossPoint& point,
                                   const QuadraticModel& model, double l2, double observations) {
  constexpr double kPerfectFit = 1e-6;
  const double squares = point.squared_norm;
  if (!std::isnormal(squares) || !(model.trace() > kNegligibleLoss)) return {l2};
  // The quadratic model of the logistic loss holds only nearby, so classes take one step of
  // MacKay's iteration, whose fixed point has observations·l2·‖w‖² = the number of effective
  // weights.
  const double best =
      is_regression(problem.loss)
          ? scan_evidence(point, model, observations)
          : problem.mean_class_weight * model.count_effective_weights() / (observations * squares);
  if (!std::isnormal(best)) return {l2};
  const double min_l2 = kMinRelativeL2 * model.trace();
  return {.l2 = std::clamp(best, min_l2, kMaxRelativeL2 * model.trace()),
          .is_at_bound = best <= min_l2 && point.mean_squared_slope > kPerfectFit};
}

}  // namespace hogwild::sgd
