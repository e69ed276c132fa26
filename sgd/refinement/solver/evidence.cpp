#include "sgd/refinement/solver/evidence.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <utility>
#include <vector>

#include "sgd/learn/rule/solution.hpp"
#include "sgd/refinement/methods/laplace_prior.hpp"
#include "sgd/refinement/solver/lambda_search.hpp"
#include "sgd/refinement/solver/plan.hpp"

namespace hogwild::sgd {
namespace {

// The limits and thresholds in this file are heuristics. Wider limits reach the best penalties in
// fewer fits, but rely on the quadratic approximation farther from where it was measured.
// `bench combinations` compares the resulting λ with a grid of given values.

/// The range in which λ is sought, relative to the summed curvature of the weights.
constexpr double kMinRelativeL2 = 1e-13;
constexpr double kMaxRelativeL2 = 1e3;

/// Returns mean(ℓ′²)/(2·mean(ℓ″)). For least squares, that is the mean loss ½r². For another
/// regression loss, it is the loss of a least-squares fit that is equally noisy.
double estimate_squared_loss(const LossPoint& point) {
  return point.mean_squared_gradient / 2.0 / std::max(0.1, point.mean_curvatures[0]);
}

/// The evidence of a regression as a function of its L2 strength, for the quadratic approximation
/// of the loss around one point.
///
/// All vectors are rotated into the basis in which the Hessian is tridiagonal. That keeps the
/// intercept and the norm of the weights, and each L2 strength then takes only linear time.
class RegressionEvidence {
 public:
  /// `hessian` must outlive this object.
  RegressionEvidence(const LossPoint& point, const RegularizedHessian& hessian, double sample_size)
      : hessian_(hessian.tridiagonalize()),
        trace_(hessian.trace()),
        sample_size_(sample_size),
        loss_(estimate_squared_loss(point)),
        weights_(to_eigen(point.parameters)),
        gradient_(to_eigen(point.gradient)) {
    weights_[0] = 0.0;
    hessian_.rotate(to_span(weights_));
    hessian_.rotate(to_span(gradient_));
  }

  /// Returns the negative log posterior of l2 = `relative_l2`·trace(H), up to a constant. With the
  /// variance of the noise integrated out, and the sample size n, that is
  ///
  ///     (n − 1)/2·ln(minimum of the objective) + ½·ln det(H/l2) − ln prior(l2)
  [[nodiscard]] double compute_cost(double relative_l2) const {
    const double l2 = relative_l2 * trace_;
    const Eigen::Index weight_count = weights_.size() - 1;
    const auto penalty = [&](const Eigen::VectorXd& parameters) {
      return l2 / 2.0 * parameters.tail(weight_count).squaredNorm();
    };

    // The objective is taken to be quadratic, so one Newton step reaches its minimum for `l2`.
    const Eigen::VectorXd pivots = compute_pivots(l2);
    const Eigen::VectorXd gradient = gradient_ + l2 * weights_;
    const Eigen::VectorXd step = -solve(pivots, gradient);

    // The step changes the objective by ½·gradient·step. But the loss cannot become negative, so
    // the objective after the step is at least its penalty.
    const double minimum =
        std::max(loss_ + penalty(weights_) + gradient.dot(step) / 2.0, penalty(weights_ + step));

    // With more columns than rows, a tiny l2 fits the noise, and the first two terms barely
    // penalize that. So the prior of ln(l2) is √(noise/(noise + signal)), where
    // signal/noise = trace(H)/(n·l2).
    // Test: test_more_columns_than_rows_do_not_make_the_model_fit_the_noise.
    const double log_prior = -std::log1p(trace_ / (sample_size_ * l2)) / 2.0;

    double complexity = 0.0;  // See RegularizedHessian::measure_complexity().
    for (const double pivot : pivots.tail(weight_count)) complexity += std::log(pivot / l2);
    return (sample_size_ - 1.0) / 2.0 * std::log(minimum + kNegligibleLoss) + complexity / 2.0 -
           log_prior;
  }

 private:
  /// Returns the pivots of Gaussian elimination on the Hessian with the strength `l2`.
  [[nodiscard]] Eigen::VectorXd compute_pivots(double l2) const {
    const double* const below = hessian_.subdiagonal().data();
    Eigen::VectorXd pivots = Eigen::VectorXd::Map(hessian_.diagonal().data(), weights_.size());
    for (Eigen::Index j = 1; j < pivots.size(); ++j) {
      // The loss is convex, so only rounding can make its curvature negative.
      pivots[j] = l2 + std::max(0.0, pivots[j] - below[j - 1] * below[j - 1] / pivots[j - 1]);
    }
    return pivots;
  }

  /// Returns H⁻¹·x for the tridiagonal H that has these `pivots`.
  [[nodiscard]] Eigen::VectorXd solve(const Eigen::VectorXd& pivots, Eigen::VectorXd x) const {
    const double* const below = hessian_.subdiagonal().data();
    x[0] /= pivots[0];
    for (Eigen::Index j = 1; j < x.size(); ++j) x[j] = (x[j] - below[j - 1] * x[j - 1]) / pivots[j];
    for (Eigen::Index j = x.size() - 2; j >= 0; --j) x[j] -= below[j] * x[j + 1] / pivots[j];
    return x;
  }

  const TridiagonalForm& hessian_;
  double trace_;
  double sample_size_;
  double loss_;
  Eigen::VectorXd weights_;  ///< The parameters, with 0 for the intercept.
  Eigen::VectorXd gradient_;
};

/// The values first, first·factor, first·factor², … up to `last`, for the ratio l2/trace(Hessian).
struct RelativeL2Grid {
  double first;
  double last;
  double factor;
};

/// Returns the ratio l2/trace(Hessian) with the highest evidence in the range of `grid`.
double find_best_relative_l2(const RegressionEvidence& evidence, RelativeL2Grid grid) {
  std::vector<double> costs;
  for (double ratio = grid.first; ratio <= grid.last; ratio *= grid.factor) {
    costs.push_back(evidence.compute_cost(ratio));
  }

  const auto best = std::ranges::min_element(costs);
  auto position = static_cast<double>(best - costs.begin());
  const bool has_two_neighbours = best != costs.begin() && best + 1 != costs.end();
  if (has_two_neighbours) position += interpolate_minimum(best[-1], best[0], best[1]);
  return grid.first * std::pow(grid.factor, position);
}

/// Returns the L2 strength with the highest evidence for a regression, from about `min_ratio` times
/// the trace of `hessian` upwards. The evidence may have several maxima, so this scans the whole
/// range coarsely, and then the best region finely. Makes no pass.
double scan_evidence(const LossPoint& point, const RegularizedHessian& hessian, double sample_size,
                     double min_ratio) {
  const RegressionEvidence evidence(point, hessian, sample_size);
  const RelativeL2Grid coarse_grid{.first = min_ratio, .last = kMaxRelativeL2, .factor = 8.0};
  const double coarse = find_best_relative_l2(evidence, coarse_grid);

  const RelativeL2Grid fine_grid{.first = coarse / 4.0, .last = coarse * 4.0, .factor = 1.5};
  return hessian.trace() * find_best_relative_l2(evidence, fine_grid);
}

/// Returns the dispersion φ: the amount of loss that equals one nat. For a regression, that is the
/// variance of the noise, which is estimated as twice the objective.
double estimate_dispersion(const Problem& problem, const LossPoint& point, double l2) {
  constexpr double kMinNoise = 1e-4;  // Less would ask for penalties that are lost in rounding.
  if (!is_regression(problem.loss)) return problem.class_dispersion;
  return std::max(kMinNoise * kMinNoise,
                  2.0 * estimate_squared_loss(point) + l2 * point.weights.squared_norm);
}

/// Returns the dispersion φ of all rows of an update. Unlike estimate_dispersion(), this also
/// covers the hinges, and LaplacePrior::extra_dispersion.
double estimate_update_dispersion(const Problem& problem, const LossPoint& point, double l2) {
  const LaplacePrior& prior = *problem.prior;
  if (!is_regression(problem.loss) && !traits(problem.loss).has_probabilities()) {
    // φ = mean(ℓ′²)/mean(ℓ″), as for a regression. The curvature of a hinge depends on the rows in
    // its corner, so this needs the same mixture of earlier and new rows as the Hessian.
    const Eigen::Index outputs = point.mean_curvatures.size();
    double earlier_curvature = prior.diagonal.head(outputs).sum();
    if (prior.head.rows() >= outputs) {
      earlier_curvature += prior.head.diagonal().head(outputs).sum();
    }
    const double curvature =
        std::lerp(earlier_curvature, point.mean_curvatures.sum(), problem.new_share);
    return prior.extra_dispersion * problem.class_dispersion *
           (point.mean_squared_gradient / std::max(0.1, curvature) +
            l2 * point.weights.squared_norm);
  }
  return prior.extra_dispersion * estimate_dispersion(problem, point, l2);
}

/// Weights that share the L2 strength l2/scale².
/// Their evidence is stationary if `squares` equals `effective_weights`.
struct PenaltyGroup {
  double scale = 1.0;
  double min_scale = kMinPenaltyScale;
  double max_scale = kMaxPenaltyScale;
  double effective_weights = 0.0;  ///< Σ γ_j, the sum of the effective shares.
  double squares = 0.0;            ///< Σ w_j², divided by the variance of the prior of the weights.
  double max_stride = 1.0;         ///< The limit of `stride`.
  double stride = 1.0;             ///< The factor by which lengthen() has multiplied the last step.
  double last_step = 0.0;          ///< The last argument of lengthen().

  /// Returns the change `step` of ln(scale), lengthened by the secant method if it raises the
  /// penalty. Plain steps take very long to suppress a useless group. A long step towards a weaker
  /// penalty could overfit; see the job poisson-tail/counties of `bench table`.
  double lengthen(double step) {
    constexpr double kMaxStrideGrowth = 3;
    constexpr double kMaxExtension = 0.5;

    // If the last step has left the share `remainder` of the distance to the fixed point, a step
    // 1/(1 − remainder) times as long would have reached that point.
    const double remainder = last_step == 0.0 ? 0.0 : step / last_step;
    const double wanted = stride / std::max(1.0 - remainder, 1.0 / kMaxStrideGrowth);
    const double limit = step < 0.0 ? std::min(max_stride, 1.0 - kMaxExtension / step) : 1.0;
    stride = std::clamp(wanted, 1.0, limit);
    last_step = step;
    return stride * step;
  }

  /// Takes a damped step of MacKay's iteration, scale² ← scale²·squares/effective_weights, and
  /// clears both sums. Returns the estimated gain of the log posterior, in nats.
  ///
  /// The prior of ln(scale) is hyperbolic: standard normal near 0, so that chance moves it little,
  /// but with exponential tails, so that clear evidence can move it far.
  double update_scale() {
    // The derivative of the log posterior by ln(scale) is upward − downward. The damping stands for
    // the curvature of the prior, and keeps the ratio finite if both sums are near 0.
    constexpr double kDamping = 0.5;
    const double prior_slope = std::log(scale) / std::hypot(1.0, std::log(scale));
    const double upward = squares + kDamping + std::max(0.0, -prior_slope);
    const double downward = effective_weights + kDamping + std::max(0.0, prior_slope);

    const double old_scale = scale;
    const double step = lengthen(std::log(upward / downward) / 2.0);
    scale = std::clamp(scale * std::exp(step), min_scale, max_scale);
    effective_weights = 0.0;
    squares = 0.0;
    return (upward - downward) * std::log(scale / old_scale);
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

/// Updates the scales of all `groups`, and records them in `estimate`. Returns true if the gain was
/// large enough for another step.
bool take_evidence_step(std::vector<PenaltyGroup>& groups, ScaleEstimate& estimate) {
  constexpr double kMinGain = 0.02;  // nats
  double gain = 0.0;
  for (PenaltyGroup& group : groups) gain += group.update_scale();
  if (!std::isfinite(gain)) return false;

  estimate.scales.clear();
  for (const PenaltyGroup& group : groups) estimate.scales.push_back(group.scale);
  estimate.gain += gain;
  return gain >= kMinGain;
}

/// Lets the scales of a small model at most double, if its loss needs that limit. The logistic and
/// the Poisson loss flatten in a category without events. The quadratic approximation misses that,
/// and would overshoot.
void limit_scale_growth(Loss loss, std::vector<PenaltyGroup>& groups) {
  constexpr double kMaxGrowth = 2;
  if (is_regression(loss) && !traits(loss).has_log_link()) return;

  for (PenaltyGroup& group : groups) {
    group.max_scale = std::min(kMaxPenaltyScale, kMaxGrowth * group.scale);
  }
}

/// Sets the range within which one proposal may move the scales of a wide model.
void limit_wide_scales(std::vector<PenaltyGroup>& groups) {
  // The weights are not really independent, so the model must be refitted before a larger change.
  constexpr double kMaxChange = 4;
  // One outlier at the end of a curve or in a rare category looks like strong evidence for a weak
  // penalty, and the validation rows rarely have a similar row to refute it. Group 0 is exempt,
  // because its linear terms rest on all rows.
  constexpr double kMaxLocalScale = 2;

  for (std::size_t i = 0; i < groups.size(); ++i) {
    PenaltyGroup& group = groups[i];
    const double ceiling = i == 0 ? kMaxPenaltyScale : kMaxLocalScale;
    group.max_scale = std::min(ceiling, group.scale * kMaxChange);
    group.min_scale = std::clamp(group.scale / kMaxChange, kMinPenaltyScale, group.max_scale);
  }
}

/// The two sides of MacKay's condition Σ γ_j = precision·Σ w_j² for one penalty group.
struct EvidenceSums {
  double shares = 0.0;    ///< Σ γ_j
  double squares = 0.0;   ///< precision·Σ w_j²
  double variance = 0.0;  ///< 2·Σ γ_j², which is the variance of `squares` if the penalty is right.
};

/// Predicts the EvidenceSums of each penalty group for other penalties, without a pass.
///
/// The Hessian is treated as diagonal, so a weight with the curvature h has the effective share
/// γ = h/(h + λ). If λ grows by the factor r, both the weight and γ are divided by
/// (h + r·λ)/(h + λ) = γ + r·(1 − γ). That shrinkage depends only on γ, so a small histogram of γ
/// can stand in for all weights.
class ShareHistogram {
 public:
  /// `precision` is the inverse variance of the weights' prior. Omits weights with the share 0.
  ShareHistogram(const Problem& problem, const Eigen::VectorXd& weights,
                 const Eigen::VectorXd& effective_shares, double precision) {
    const std::vector<std::uint32_t>& groups = problem.penalty_groups;
    bins_.resize(groups.empty() ? 1 : std::ranges::max(groups) + 1);

    for (std::size_t feature = 0; feature < problem.size.features; ++feature) {
      auto& bins = bins_[groups.empty() ? 0 : groups[feature]];
      const WeightPattern::Row row = problem.size.pattern.row(feature, problem.size.outputs);
      for (std::size_t i = row.first; i < row.first + row.size; ++i) {
        const double share = std::min(effective_shares.data()[i], 1.0);
        if (!(share > 0.0)) continue;

        const double weight = weights.data()[i];
        Bin& bin = bins[static_cast<std::size_t>(share * (kBinsPerGroup - 1))];
        bin.count += 1.0;
        bin.sums.shares += share;
        bin.sums.squares += precision * weight * weight;
        bin.sums.variance += 2 * share * share;
      }
    }
  }

  [[nodiscard]] std::size_t group_count() const { return bins_.size(); }

  /// Returns the sums of `group` after its penalty is multiplied by `penalty_growth`. Each weight
  /// counts with its predicted γ, raised to `vote_exponent`.
  [[nodiscard]] EvidenceSums predict(std::size_t group, double penalty_growth,
                                     double vote_exponent = 0.0) const {
    EvidenceSums total;
    for (const auto& [count, sums] : bins_[group]) {
      if (count == 0.0) continue;
      const double shrinkage = std::lerp(penalty_growth, 1.0, sums.shares / count);
      const double vote = std::pow(sums.shares / count / shrinkage, vote_exponent);
      total.shares += vote * sums.shares / shrinkage;
      total.squares += vote * penalty_growth * sums.squares / (shrinkage * shrinkage);
      total.variance += vote * vote * sums.variance / (shrinkage * shrinkage);
    }
    return total;
  }

 private:
  static constexpr std::size_t kBinsPerGroup = 32;

  /// The weights of one penalty group that have about the same effective share.
  struct Bin {
    double count = 0.0;
    EvidenceSums sums{};
  };

  std::vector<std::array<Bin, kBinsPerGroup>> bins_;
};

/// Tests the penalty of one `group`. A signal counts only if the evidence prefers at most
/// `max_factor` times the penalty. See ShareHistogram::predict() for `vote_exponent`.
PenaltyReview review_penalty(const ShareHistogram& histogram, std::size_t group,
                             double vote_exponent, double max_factor) {
  constexpr int kSteps = 30;
  // The weights are not really independent, so the model must be refitted before a larger change.
  constexpr double kMinFactor = 1.0 / 16;
  const EvidenceSums present = histogram.predict(group, 1.0, vote_exponent);
  if (!std::isnormal(present.squares) || !std::isnormal(present.variance)) return {};

  // The excess must be three standard deviations, and a tenth, because φ is only an estimate.
  const double min_excess = std::max(3 * std::sqrt(present.variance), 0.1 * present.shares);
  const bool is_significant = present.squares > present.shares + min_excess;

  // MacKay's iteration: λ ← λ·Σ γ_j/(precision·Σ w_j²).
  PenaltyReview review;
  for (int step = 0; step < kSteps; ++step) {
    const EvidenceSums sums = histogram.predict(group, review.factor, vote_exponent);
    review.factor = std::clamp(review.factor * sums.shares / sums.squares, kMinFactor, 1.0);
  }
  review.shows_signal = is_significant && review.factor <= max_factor;
  return review;
}

/// The quadratic approximation of the objective in the intercepts and in the linear terms of the
/// head, while all other weights stay fixed.
class LinearTerms {
 public:
  /// The minimum for one L2 strength.
  struct Fit {
    Eigen::VectorXd step;  ///< For all parameters of the head.
    double gain;           ///< The fall of the mean loss.
    double objective;      ///< Up to a constant.
    double complexity;     ///< RegularizedHessian::measure_complexity()
  };

  LinearTerms(const Problem& problem, const LossPoint& point, Eigen::MatrixXd head, double l2,
              InstructionSet instruction_set)
      : point_(point),
        intercepts_(static_cast<Eigen::Index>(problem.size.outputs)),
        head_size_(head.rows()),
        indices_(list_indices(problem, head_size_)),
        hessian_(select_free(std::move(head)), intercepts_, l2, instruction_set) {}

  [[nodiscard]] double trace() const { return hessian_.trace(); }

  [[nodiscard]] Fit fit(double l2) {
    const Eigen::VectorXd gradient = gather(point_.gradient);
    Eigen::VectorXd weights = gather(point_.parameters);
    weights.head(intercepts_).setZero();

    hessian_.set_l2(l2);
    const Eigen::VectorXd step = -hessian_.solve(gradient + l2 * weights);
    const double objective = (l2 * weights.squaredNorm() + step.dot(gradient + l2 * weights)) / 2.0;
    const double penalty =
        l2 / 2.0 * (weights + step).tail(step.size() - intercepts_).squaredNorm();

    Eigen::VectorXd head_step = Eigen::VectorXd::Zero(head_size_);
    head_step(indices_) = step;
    return {.step = std::move(head_step),
            .gain = penalty - objective,
            .objective = objective,
            .complexity = hessian_.measure_complexity()};
  }

 private:
  static std::vector<std::size_t> list_indices(const Problem& problem, Eigen::Index head_size) {
    const std::size_t outputs = problem.size.outputs;
    const std::vector<std::uint32_t>& groups = problem.penalty_groups;
    std::vector<std::size_t> indices;
    for (std::size_t i = 0; std::cmp_less(i, head_size); ++i) {
      if (i < outputs || groups.empty() || groups[i / outputs - 1] == 0) indices.push_back(i);
    }
    return indices;
  }

  [[nodiscard]] Eigen::MatrixXd select_free(Eigen::MatrixXd head) const {
    if (std::ssize(indices_) == head.rows()) return head;
    return head(indices_, indices_);
  }

  [[nodiscard]] Eigen::VectorXd gather(const PassVector& vector) const {
    Eigen::VectorXd part(indices_.size());
    std::ranges::transform(indices_, part.data(), [&](std::size_t i) { return vector[i]; });
    return part;
  }

  const LossPoint& point_;
  Eigen::Index intercepts_;
  Eigen::Index head_size_;
  std::vector<std::size_t> indices_;  ///< Indices of the free parameters among all parameters.
  RegularizedHessian hessian_;
};

}  // namespace

std::optional<HiddenSignal> predict_hidden_signal(const Problem& problem, const LossPoint& point,
                                                  Eigen::MatrixXd head, double l2,
                                                  double sample_size,
                                                  InstructionSet instruction_set) {
  // The ordinary searches reach an L2 strength that is less than this many times smaller.
  constexpr double kMinFall = 64;
  constexpr double kGridFactor = 8;
  // A clear gain is both beyond chance, and a noticeable part of the loss.
  constexpr double kMinGainNats = 5;
  constexpr double kMinGainShare = 0.01;
  if (head.size() == 0) return std::nullopt;

  LinearTerms terms(problem, point, std::move(head), l2, instruction_set);
  if (!(terms.trace() > kNegligibleLoss)) return std::nullopt;
  const double nat = estimate_dispersion(problem, point, l2) / sample_size;
  const double loss = is_regression(problem.loss) ? estimate_squared_loss(point) : point.loss;
  double min_gain = std::max(kMinGainNats * nat, kMinGainShare * loss);

  // Grouped rows need a far larger λ than the evidence suggests, so any smaller λ seems to gain.
  // The search for the common λ has already rejected the gain nearby, and a signal must far exceed
  // it. Test: a_gain_that_the_search_on_groups_can_see_is_no_hidden_signal.
  const LinearTerms::Fit present = terms.fit(l2);
  if (problem.has_groups && problem.penalty_groups.empty()) {
    const double nearby_gain = terms.fit(l2 / kGridFactor).gain - present.gain;
    min_gain += 2.0 * nearby_gain;
  }

  // The cost is the negative log evidence, in units of the mean loss.
  double cost_to_beat = present.objective + nat * present.complexity / 2.0 - min_gain;

  // Most models end here, because they would gain little even without a penalty.
  const double min_l2 = kMinRelativeL2 * terms.trace();
  const LinearTerms::Fit freest = terms.fit(min_l2);
  const double max_gain = freest.gain - present.gain;
  if (!(max_gain > min_gain)) return std::nullopt;

  // No true prediction exceeds mean(ℓ′²/ℓ″)/2, which is about the loss of a regression, and ½ for
  // each output of a classifier. Far more is predicted if columns are equal in the sample that gave
  // the Hessian, but not in all rows.
  constexpr double kMaxExcess = 8;
  const double possible_gain =
      is_regression(problem.loss)
          ? loss
          : problem.mean_class_weight * static_cast<double>(problem.size.outputs) / 2.0;
  if (max_gain > kMaxExcess * possible_gain) return std::nullopt;

  std::optional<HiddenSignal> best;
  for (double smaller = l2 / kGridFactor; smaller >= min_l2; smaller /= kGridFactor) {
    LinearTerms::Fit fit = terms.fit(smaller);
    const double complexity_cost = nat * fit.complexity / 2.0;
    if (freest.objective + complexity_cost > cost_to_beat) break;  // Complexity only grows.

    if (fit.objective + complexity_cost < cost_to_beat) {
      cost_to_beat = fit.objective + complexity_cost;
      best = HiddenSignal{.l2 = smaller, .step = std::move(fit.step), .min_gain = min_gain};
    }
  }
  return best && best->l2 <= l2 / kMinFall ? best : std::nullopt;
}

// Returns the L2 strength λ with the highest evidence (marginal likelihood), judged from the model
// `point` that was fitted with `l2`. The limits of λ are multiples of the trace of the Hessian.
EvidenceEstimate maximize_evidence(const Problem& problem, const LossPoint& point,
                                   const RegularizedHessian& hessian, double l2,
                                   double sample_size) {
  // Without weights or without curvature, the rows say nothing about λ.
  const double squared_norm = point.weights.squared_norm;
  if (!std::isnormal(squared_norm) || !(hessian.trace() > kNegligibleLoss)) return {.l2 = l2};

  double best_l2 = 0.0;
  if (is_regression(problem.loss)) {
    // A run with --init knows the gradient of its earlier rows (problem.prior) only roughly. In a
    // direction without curvature, a far smaller λ would turn that error into a large apparent
    // gain.
    constexpr double kMaxFall = 64;
    const double min_relative_l2 = problem.prior ? l2 / kMaxFall / hessian.trace() : 0.0;
    best_l2 = scan_evidence(point, hessian, sample_size,
                            std::clamp(min_relative_l2, kMinRelativeL2, 1.0));
  } else {
    // The quadratic approximation of the logistic loss holds only nearby, so take just one step of
    // MacKay's iteration: λ = dispersion·(effective number of weights)/(n·‖w‖²).
    const double effective_weights = hessian.measure_effective_shares().sum();
    best_l2 = problem.class_dispersion * effective_weights / (sample_size * squared_norm);
  }
  if (!std::isnormal(best_l2)) return {.l2 = l2};

  // Report whether the lower bound holds λ back, in which case the run has not converged. A perfect
  // fit also asks for λ = 0, but loses nothing by that bound.
  constexpr double kPerfectFit = 1e-6;
  const bool has_errors = point.mean_squared_gradient > kPerfectFit;
  const double min_l2 = kMinRelativeL2 * hessian.trace();
  return {.l2 = std::clamp(best_l2, min_l2, kMaxRelativeL2 * hessian.trace()),
          .is_at_bound = best_l2 <= min_l2 && has_errors};
}

// Returns better `scales`, which give each group of features the L2 strength l2/scale². Maximizes
// the evidence (marginal likelihood) by MacKay's fixed-point iteration, on the quadratic
// approximation of the loss around `point`. The parameters are weight/scale, so they all have the
// same Gaussian prior.
ScaleEstimate revise_scales(const Problem& problem, const LossPoint& point,
                            RegularizedHessian hessian, double l2, double sample_size,
                            std::span<const double> scales) {
  constexpr int kMaxSteps = 30;
  const auto outputs = static_cast<Eigen::Index>(problem.size.outputs);
  const Eigen::VectorXd initial_scales = expand_scales(problem, scales);
  const Eigen::Index weight_count = initial_scales.size() - outputs;
  const double prior_precision = sample_size * l2 / estimate_dispersion(problem, point, l2);

  std::vector<PenaltyGroup> groups = make_penalty_groups(problem, scales);
  limit_scale_growth(problem.loss, groups);

  // Each step takes a factorization, so longer steps pay.
  constexpr double kMaxStride = 8;
  for (PenaltyGroup& group : groups) group.max_stride = kMaxStride;

  ScaleEstimate estimate{.scales = {scales.begin(), scales.end()}};
  for (int step = 0; step < kMaxSteps; ++step) {
    // Convert `point` to the present scales, and refit its parameters by one Newton step.
    const Eigen::VectorXd present_scales = expand_scales(problem, estimate.scales);
    const Eigen::VectorXd scale_growth = present_scales.cwiseQuotient(initial_scales);
    Eigen::VectorXd parameters = to_eigen(point.parameters).cwiseQuotient(scale_growth);
    Eigen::VectorXd gradient = to_eigen(point.gradient).cwiseProduct(scale_growth);
    gradient.tail(weight_count) += l2 * parameters.tail(weight_count);
    parameters -= hessian.solve(gradient);

    // Sum both sides of each group's condition for a maximum, Σ γ_j = precision·Σ w_j². The share
    // γ_j, from 0 to 1, says how far the rows, and not the penalty, determine weight j.
    const Eigen::VectorXd shares = hessian.measure_effective_shares();
    for (Eigen::Index i = 0; i < weight_count; ++i) {
      const double weight = parameters[outputs + i];
      PenaltyGroup& group = groups[problem.penalty_groups.data()[i / outputs]];
      group.effective_weights += shares[i];
      group.squares += prior_precision * weight * weight;
    }

    // Move the scales in `groups` and `estimate` to balance the two sums, and clear the sums.
    const bool should_continue = take_evidence_step(groups, estimate);
    if (!should_continue) break;
    hessian.rescale(expand_scales(problem, estimate.scales).cwiseQuotient(present_scales));
  }
  return estimate;
}

// Returns better `scales`, which give each group of features the L2 strength λ = l2/scale², for a
// model that is too large for a full Hessian. Treats the Hessian as diagonal, and runs MacKay's
// iteration towards Σ γ_j = precision·Σ w_j² in each group.
ScaleEstimate revise_wide_scales(const Problem& problem, const LossPoint& point,
                                 const Eigen::VectorXd& shares, double l2, double sample_size,
                                 std::span<const double> scales) {
  constexpr int kMaxSteps = 10;
  std::vector<PenaltyGroup> groups = make_penalty_groups(problem, scales);
  limit_wide_scales(groups);

  const std::vector<PenaltyGroup> initial_groups = groups;
  const double prior_precision = sample_size * l2 / estimate_dispersion(problem, point, l2);
  const ShareHistogram histogram(problem, to_eigen(point.parameters).tail(shares.size()), shares,
                                 prior_precision);

  ScaleEstimate estimate{.scales = {scales.begin(), scales.end()}};
  for (int step = 0; step < kMaxSteps; ++step) {
    for (std::size_t i = 0; i < groups.size(); ++i) {
      const double penalty_growth = std::pow(initial_groups[i].scale / groups[i].scale, 2);
      const EvidenceSums sums = histogram.predict(i, penalty_growth);
      groups[i].effective_weights = sums.shares;
      groups[i].squares = sums.squares;
    }

    // Move the scales in `groups` and `estimate` to balance the two sums, and clear the sums.
    const bool should_continue = take_evidence_step(groups, estimate);
    if (!should_continue) break;
  }
  return estimate;
}

std::vector<PenaltyReview> review_penalties(const Problem& problem, const LossPoint& point,
                                            const Eigen::VectorXd& shares, double l2,
                                            double sample_size) {
  // The diagonal overrates the shares of rare words, because they often occur in the same rows.
  // Their many small weights would hide a signal, so a second test lets the best determined weights
  // decide. The exponent is judged by the `late-signal` and `weak-signal` jobs of `bench table`.
  constexpr double kSharpVoteExponent = 8;
  // Rows that repeat earlier rows look like a moderate signal, so only a large excess counts. These
  // limits are judged by the `resent` jobs.
  constexpr double kMaxPlainFactor = 0.2;
  constexpr double kMaxSharpFactor = 0.3;

  // A huge penalty leaves so little to gain that the minimizer may not have moved. The weights
  // then have their minimum at −slope/λ, unless an L1 term accounts for the slope.
  constexpr double kNegligibleShare = 0.01;
  Eigen::VectorXd weights = to_eigen(point.parameters).tail(shares.size());
  if (problem.l1 == 0.0 && shares.maxCoeff() < kNegligibleShare) {
    weights = -to_eigen(point.gradient).tail(shares.size()) / l2;
  }

  const double prior_precision = sample_size * l2 / estimate_update_dispersion(problem, point, l2);
  const ShareHistogram histogram(problem, weights, shares, prior_precision);
  std::vector<PenaltyReview> reviews;
  for (std::size_t group = 0; group < histogram.group_count(); ++group) {
    const PenaltyReview plain =
        review_penalty(histogram, group, /*vote_exponent=*/0.0, kMaxPlainFactor);
    const PenaltyReview sharp =
        review_penalty(histogram, group, kSharpVoteExponent, kMaxSharpFactor);
    const bool is_sharp_stronger =
        sharp.shows_signal && (!plain.shows_signal || sharp.factor < plain.factor);
    reviews.push_back(is_sharp_stronger ? sharp : plain);
  }
  return reviews;
}

// Solves λ = φ·Σ γ_j/(n·‖w‖²) for n.
double calibrate_sample_size(const Problem& problem, const LossPoint& point,
                             const Eigen::VectorXd& shares, double l2) {
  return shares.sum() * estimate_dispersion(problem, point, l2) / (l2 * point.weights.squared_norm);
}

Eigen::VectorXd expand_scales(const Problem& problem, std::span<const double> scales) {
  Eigen::VectorXd expanded(problem.size.parameters());
  double* next = std::fill_n(expanded.data(), problem.size.outputs, 1.0);
  for (std::size_t j = 0; j < problem.penalty_groups.size(); ++j) {
    const std::uint32_t group = problem.penalty_groups[j];
    next = std::fill_n(next, problem.size.row(j).size, group < scales.size() ? scales[group] : 1.0);
  }
  return expanded;
}

}  // namespace hogwild::sgd
