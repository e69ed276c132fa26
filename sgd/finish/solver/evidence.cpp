#include "sgd/finish/solver/evidence.hpp"

#include <algorithm>
#include <cmath>
#include <vector>

#include "sgd/finish/solver/lambda_search.hpp"
#include "sgd/finish/solver/plan.hpp"
#include "sgd/learn/rule/solution.hpp"

namespace hogwild::sgd {
namespace {

/// The range in which λ is sought, relative to the summed curvature of the weights.
constexpr double kMinRelativeL2 = 1e-13;
constexpr double kMaxRelativeL2 = 1e3;

/// Returns the squared loss. For the Huber loss, it is half the variance that its fit behaves like.
double estimate_squared_loss(const LossPoint& point) {
  return point.mean_squared_gradient / 2.0 / std::max(0.1, point.mean_curvatures[0]);
}

/// Returns the negative logarithm of the evidence of a regression for `l2`, up to a constant, with
/// the variance of the noise integrated out. Changes the regularization of `hessian`.
double compute_negative_log_evidence(const LossPoint& point, RegularizedHessian& hessian, double l2,
                                     double sample_size) {
  const Eigen::VectorXd start = to_eigen(point.parameters);
  const Eigen::Index weights = start.size() - 1;
  hessian.set_l2(l2);
  Eigen::VectorXd gradient = to_eigen(point.gradient);
  gradient.tail(weights) += l2 * start.tail(weights);
  const Eigen::VectorXd step = -hessian.solve(gradient);
  const double loss = estimate_squared_loss(point);
  const auto penalty = [&](const Eigen::VectorXd& parameters) {
    return l2 / 2.0 * parameters.tail(weights).squaredNorm();
  };
  const double minimum =
      std::max(loss + penalty(start) + gradient.dot(step) / 2.0, penalty(start + step));
  // With more columns than rows, the evidence hardly objects to a model without any noise. So the
  // prior of ln(l2) is proportional to the root of the share of the variance that is noise.
  // Test: test_more_columns_than_rows_do_not_make_the_model_fit_the_noise.
  const double log_prior = -std::log1p(hessian.trace() / (sample_size * l2)) / 2.0;
  return (sample_size - 1.0) / 2.0 * std::log(minimum + kNegligibleLoss) +
         hessian.measure_complexity() / 2.0 - log_prior;
}

/// Returns the best value from about `min_ratio` times the trace upwards. The evidence may have
/// several maxima, but the loss of a regression is quadratic, so that comparing them takes no pass.
double scan_evidence(const LossPoint& point, RegularizedHessian hessian, double sample_size,
                     double min_ratio) {
  constexpr double kCoarseFactor = 8.0;
  constexpr double kFineFactor = 1.5;
  const auto scan = [&](double first, double last, double factor) {
    std::vector<double> values;
    for (double ratio = first; ratio <= last; ratio *= factor) {
      values.push_back(
          compute_negative_log_evidence(point, hessian, ratio * hessian.trace(), sample_size));
    }
    const auto best = std::ranges::min_element(values);
    auto position = static_cast<double>(best - values.begin());
    if (best != values.begin() && best + 1 != values.end()) {
      position += interpolate_minimum(best[-1], best[0], best[1]);
    }
    return first * std::pow(factor, position);
  };
  const double coarse = scan(min_ratio, kMaxRelativeL2, kCoarseFactor);
  return hessian.trace() * scan(coarse / 4.0, coarse * 4.0, kFineFactor);
}

/// Returns the loss that stands for one nat. In a regression, it is the variance of the noise.
double estimate_dispersion(const Problem& problem, const LossPoint& point, double l2) {
  constexpr double kMinNoise = 1e-4;  // Less would ask for penalties that are lost in rounding.
  if (!is_regression(problem.loss)) return problem.class_dispersion;
  return std::max(kMinNoise * kMinNoise,
                  2.0 * estimate_squared_loss(point) + l2 * point.weights.squared_norm);
}

/// The weights that share a penalty. The evidence is stationary if both sums are equal.
struct PenaltyGroup {
  double scale = 1.0;
  double min_scale = kMinPenaltyScale;
  double max_scale = kMaxPenaltyScale;
  double effective_weights = 0.0;
  double squares = 0.0;  ///< Of the weights, in units of the variance of their prior.

  /// Takes a step of MacKay's iteration, clears the sums, and returns about how many nats it gains.
  ///
  /// The prior of ln(scale) is hyperbolic: standard normal near 0, so that chance moves it little,
  /// but with exponential tails, so that clear evidence can move it far.
  double update_scale() {
    constexpr double kDamping = 0.5;  // The curvature of that prior; both sums may be near 0.
    const double pull = std::log(scale) / std::hypot(1.0, std::log(scale));
    const double up = squares + kDamping + std::max(0.0, -pull);
    const double down = effective_weights + kDamping + std::max(0.0, pull);
    const double before = scale;
    scale = std::clamp(scale * std::sqrt(up / down), min_scale, max_scale);
    effective_weights = squares = 0.0;
    return (up - down) * std::log(scale / before);
  }
};

/// Returns the groups of `problem`, with their present `scales`.
std::vector<PenaltyGroup> make_penalty_groups(const Problem& problem,
                                              std::span<const double> scales) {
  std::vector<PenaltyGroup> groups(std::ranges::max(problem.penalty_groups) + 1);
  for (std::size_t i = 0; i < std::min(groups.size(), scales.size()); ++i) {
    groups[i].scale = scales[i];
  }
  return groups;
}

/// Takes a step for all `groups`, and records it in `estimate`. Returns false if it was the last.
bool take_evidence_step(std::vector<PenaltyGroup>& groups, ScaleEstimate& estimate) {
  constexpr double kMinGain = 0.02;
  double gain = 0.0;
  for (PenaltyGroup& group : groups) gain += group.update_scale();
  if (!std::isfinite(gain)) return false;
  estimate.scales.clear();
  for (const PenaltyGroup& group : groups) estimate.scales.push_back(group.scale);
  estimate.gain += gain;
  return gain >= kMinGain;
}

}  // namespace

EvidenceEstimate maximize_evidence(const Problem& problem, const LossPoint& point,
                                   const RegularizedHessian& hessian, double l2,
                                   double sample_size) {
  constexpr double kPerfectFit = 1e-6;
  const double squares = point.weights.squared_norm;
  if (!std::isnormal(squares) || !(hessian.trace() > kNegligibleLoss)) return {l2};
  // The slopes of earlier rows are not exact. Where they have no curvature, a far smaller λ would
  // turn that error into a large gain.
  constexpr double kMaxFall = 64;
  const double min_ratio =
      std::clamp(problem.prior ? l2 / kMaxFall / hessian.trace() : 0.0, kMinRelativeL2, 1.0);
  // The quadratic model of the logistic loss holds only nearby, so classes take one step of
  // MacKay's iteration, whose fixed point has sample_size·l2·‖w‖² = the number of effective
  // weights.
  const double best = is_regression(problem.loss)
                          ? scan_evidence(point, hessian, sample_size, min_ratio)
                          : problem.class_dispersion * hessian.measure_effective_shares().sum() /
                                (sample_size * squares);
  if (!std::isnormal(best)) return {l2};
  const double min_l2 = kMinRelativeL2 * hessian.trace();
  return {.l2 = std::clamp(best, min_l2, kMaxRelativeL2 * hessian.trace()),
          .is_at_bound = best <= min_l2 && point.mean_squared_gradient > kPerfectFit};
}

ScaleEstimate revise_scales(const Problem& problem, const LossPoint& point,
                            RegularizedHessian hessian, double l2, double sample_size,
                            std::span<const double> scales) {
  constexpr int kMaxSteps = 30;
  // The logistic and the Poisson loss flatten in a category without events. The quadratic model
  // misses that, and overshoots.
  constexpr double kMaxGrowth = 2;
  const auto outputs = static_cast<Eigen::Index>(problem.size.outputs);
  const Eigen::VectorXd first = expand_scales(problem, scales);
  const Eigen::Index weights = first.size() - outputs;
  const double precision = sample_size * l2 / estimate_dispersion(problem, point, l2);
  std::vector<PenaltyGroup> groups = make_penalty_groups(problem, scales);
  if (!is_regression(problem.loss) || traits(problem.loss).has_log_link()) {
    for (PenaltyGroup& group : groups) {
      group.max_scale = std::min(kMaxPenaltyScale, kMaxGrowth * group.scale);
    }
  }
  ScaleEstimate estimate{{scales.begin(), scales.end()}};
  for (int step = 0; step < kMaxSteps; ++step) {
    const Eigen::VectorXd before = expand_scales(problem, estimate.scales);
    const Eigen::VectorXd change = before.cwiseQuotient(first);
    Eigen::VectorXd parameters = to_eigen(point.parameters).cwiseQuotient(change);
    Eigen::VectorXd gradient = to_eigen(point.gradient).cwiseProduct(change);
    gradient.tail(weights) += l2 * parameters.tail(weights);
    parameters -= hessian.solve(gradient);

    const Eigen::VectorXd shares = hessian.measure_effective_shares();
    for (Eigen::Index i = 0; i < weights; ++i) {
      PenaltyGroup& group = groups[problem.penalty_groups.data()[i / outputs]];
      group.effective_weights += shares[i];
      group.squares += precision * parameters[outputs + i] * parameters[outputs + i];
    }
    if (!take_evidence_step(groups, estimate)) break;
    hessian.rescale(expand_scales(problem, estimate.scales).cwiseQuotient(before));
  }
  return estimate;
}

// If its penalty grows by the factor r, a weight with the share γ shrinks by γ + r·(1 − γ), and so
// does that share. So weights with about the same share can be summed before the iteration.
ScaleEstimate revise_wide_scales(const Problem& problem, const LossPoint& point,
                                 const Eigen::VectorXd& shares, double l2, double sample_size,
                                 std::span<const double> scales) {
  constexpr int kMaxSteps = 10;
  constexpr double kMaxChange = 4;  // Weights are not independent, so a new minimum must follow.
  // One outlier at the end of a curve or in a rare cell looks like strong evidence for a weak
  // penalty, and validation rows seldom have another. The linear terms rest on all rows.
  constexpr double kMaxLocalScale = 2;
  constexpr std::size_t kBins = 32;
  struct ShareBin {
    double weights = 0.0;
    double shares = 0.0;
    double squares = 0.0;
  };
  std::vector<PenaltyGroup> groups = make_penalty_groups(problem, scales);
  std::vector<ShareBin> bins(groups.size() * kBins);
  const std::size_t outputs = problem.size.outputs;
  for (std::size_t i = 0; const std::uint32_t group : problem.penalty_groups) {
    for (const std::size_t end = i + outputs; i < end; ++i) {
      const double share = shares.data()[i];
      if (!(share > 0.0)) continue;
      ShareBin& bin = bins[group * kBins + static_cast<std::size_t>(share * (kBins - 1))];
      bin = {bin.weights + 1.0, bin.shares + share,
             bin.squares + std::pow(point.parameters[outputs + i], 2)};
    }
  }
  for (PenaltyGroup& group : groups) {
    group.max_scale = std::min(&group == &groups[0] ? kMaxPenaltyScale : kMaxLocalScale,
                               group.scale * kMaxChange);
    group.min_scale = std::clamp(group.scale / kMaxChange, kMinPenaltyScale, group.max_scale);
  }
  const std::vector<PenaltyGroup> first = groups;
  const double precision = sample_size * l2 / estimate_dispersion(problem, point, l2);
  ScaleEstimate estimate{{scales.begin(), scales.end()}};
  for (int step = 0; step < kMaxSteps; ++step) {
    for (std::size_t i = 0; i < bins.size(); ++i) {
      if (bins[i].weights == 0.0) continue;
      PenaltyGroup& group = groups[i / kBins];
      const double growth = std::pow(first[i / kBins].scale / group.scale, 2);
      const double shrinkage = std::lerp(growth, 1.0, bins[i].shares / bins[i].weights);
      group.effective_weights += bins[i].shares / shrinkage;
      group.squares += precision * growth * bins[i].squares / (shrinkage * shrinkage);
    }
    if (!take_evidence_step(groups, estimate)) break;
  }
  return estimate;
}

double calibrate_sample_size(const Problem& problem, const LossPoint& point,
                             const Eigen::VectorXd& shares, double l2) {
  return shares.sum() * estimate_dispersion(problem, point, l2) / (l2 * point.weights.squared_norm);
}

Eigen::VectorXd expand_scales(const Problem& problem, std::span<const double> scales) {
  Eigen::VectorXd expanded(problem.size.parameters());
  double* next = std::fill_n(expanded.data(), problem.size.outputs, 1.0);
  for (const std::uint32_t group : problem.penalty_groups) {
    next = std::fill_n(next, problem.size.outputs, group < scales.size() ? scales[group] : 1.0);
  }
  return expanded;
}

}  // namespace hogwild::sgd
