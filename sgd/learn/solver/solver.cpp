#include "sgd/learn/solver/solver.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <limits>
#include <optional>
#include <utility>

#include "sgd/learn/metrics/history.hpp"
#include "sgd/learn/solver/quadratic_model.hpp"

namespace hogwild::sgd {
namespace {

/// λ and the width of the loss are revised once a step promises less than this relative decrease.
constexpr double kRevisionTolerance = 1e-4;
/// They are final once a revision changes them by less than this factor.
constexpr double kMinRevisionFactor = 1.1;
constexpr int kMaxRevisions = 30;
/// The corners of a hinge are rounded less and less, down to this width.
constexpr double kMinHingeWidth = 1.0 / 64;
/// An approximate solution is final once two steps in a row promise less than this fraction of the
/// statistical error. Further steps change the test accuracy by no more than chance.
constexpr double kStatisticalTolerance = 3e-3;
/// With very many weights the statistical error is huge, so this fraction of the objective caps it.
constexpr double kMaxApproximateTolerance = 1e-3;
constexpr double kMinApproximateHingeWidth = 1.0 / 4;
/// An objective below this is rounding noise, since normalized losses start near 1.
constexpr double kNegligibleLoss = 1e-14;

bool differs(double a, double b) {
  return a > kMinRevisionFactor * b || b > kMinRevisionFactor * a;
}

/// The state of one call of solve(). It works with normalized targets, in whose units
/// the objective is the mean loss + l2/2·‖w‖² + l1·‖w‖₁.
class Solver {
 public:
  Solver(const TrainingRows& rows, RowSelection selected, const UpdateRule& rule,
         const SolverOptions& options)
      : rule_(rule),
        options_(options),
        rows_(rows),
        products_{options.instruction_set, options.is_approximate},
        loss_(rows, selected, rule, options.threads, products_),
        outputs_(rows.output_count()),
        weights_(outputs_ * rows.feature_count()),
        row_count_(static_cast<double>(selected.count()) *
                   std::max(1.0, rows.labels().mean_weight())),
        initial_l2_(rule.lambda * rule.loss_scale / (rule.target.unit * rule.target.unit)),
        l1_(rule.l1 * rule.loss_scale / (rule.target.unit * rule.target.unit)),
        l2_(initial_l2_),
        model_(outputs_, l2_) {
    assert(options.is_approximate
               ? l1_ == 0.0
               : loss_.size().is_small() || (l1_ == 0.0 && !options.chooses_lambda));
  }

  Solution run(const Weights& start) && {
    point_ = evaluate(to_parameters(start));
    if (!std::isfinite(objective(point_))) {  // SGD has diverged
      point_ = evaluate(Eigen::VectorXd::Zero(outputs_ + weights_));
    }
    const bool has_converged = options_.is_approximate ? approximate() : minimize();
    const double relative_gap = gap() / std::max(objective(point_), kNegligibleLoss);
    return {.weights = to_weights(),
            .lambda_ratio = options_.chooses_lambda ? l2_ / initial_l2_ : 1.0,
            .passes = passes_,
            .gap = relative_gap < 1.0 ? std::optional(relative_gap) : std::nullopt,
            .has_converged = has_converged};
  }

 private:
  /// Takes steps until the minimum is reached, and returns false if the passes run out before.
  bool minimize() {
    bool is_final = !options_.chooses_lambda && rule_.loss != Loss::kHuber && is_smooth();
    int revisions = 0;
    while (!is_final || !(gap() <= kGapTolerance * scale())) {
      if (!can_continue()) return false;
      refresh_hessian();
      const Eigen::VectorXd step = find_step();
      const double promised = -linear_change(step) / scale();
      // Without a bound, the promise of the model is all there is.
      const double tolerance = !is_final || options_.is_rough ? kRevisionTolerance
                               : has_bound() ? std::numeric_limits<double>::epsilon()
                               : is_smooth() ? kGapTolerance / 1000
                                             : kGapTolerance;
      if (promised > tolerance && scale() > kNegligibleLoss && search_line(step)) {
        // The last third of the passes is reserved for reaching the minimum.
        is_final |= 3 * passes_ > 2 * options_.max_passes && is_smooth();
      } else if (is_final || !can_continue()) {
        return can_continue();
      } else {
        is_final = !revise() || ++revisions == kMaxRevisions;
      }
    }
    return true;
  }

  /// Takes steps until they no longer matter, and returns false if the passes run out before.
  ///
  /// Even the exact minimum is only an estimate from these rows: on new rows, its loss exceeds the
  /// best possible by about noise·(effective weights)/rows. An optimization error far below that is
  /// invisible (Bottou and Bousquet 2008). Passes are too costly to settle at each λ, so λ is
  /// revised before each step.
  bool approximate() {
    covariance_ = estimate_covariance(rows_, rule_.has_bias, products_, options_.threads);
    const auto rows = static_cast<double>(loss_.size().rows);
    for (int small_steps = 0; can_continue();) {
      model_.set_hessian(KroneckerHessian(covariance_, point_.mean_curvatures, rows));
      const double effective = model_.count_effective_weights();
      const bool has_new_l2 = revise_l2(effective);
      const Eigen::VectorXd step = find_step();
      const double statistical_error = estimate_noise(effective) * (effective + 1.0) / row_count_;
      const double tolerance =
          std::min(kStatisticalTolerance * statistical_error, kMaxApproximateTolerance * scale());
      small_steps = -linear_change(step) < tolerance && !has_new_l2 ? small_steps + 1 : 0;
      if (small_steps < 2 && scale() > kNegligibleLoss && search_line(step)) continue;
      if (!can_continue()) return false;
      if (!revise_width(effective)) return true;
      small_steps = 0;
    }
    return false;
  }

  [[nodiscard]] bool can_continue() const {
    return passes_ < options_.max_passes && !(options_.is_cancelled && options_.is_cancelled());
  }
  [[nodiscard]] bool is_smooth() const { return loss_.row_loss().is_smooth(); }
  [[nodiscard]] bool has_bound() const { return is_smooth() && (l2_ > 0.0 || l1_ > 0.0); }

  LossPoint evaluate(Eigen::VectorXd parameters) {
    ++passes_;
    return loss_.evaluate(std::move(parameters));
  }

  // ── The objective ──

  [[nodiscard]] double objective(const LossPoint& point) const {
    const auto w = point.parameters.tail(weights_);
    return point.loss + l2_ / 2.0 * w.squaredNorm() + l1_ * w.lpNorm<1>();
  }

  /// Returns the size to which tolerances are relative. It is the objective, but without the part
  /// of a Huber loss that only says how far away the outliers are.
  [[nodiscard]] double scale() const {
    const double far =
        rule_.loss == Loss::kHuber ? point_.loss - point_.mean_squared_slope / 2 : 0.0;
    return std::max(objective(point_) - far, kNegligibleLoss);
  }

  /// Returns the gradient of the objective without its L1 term.
  [[nodiscard]] Eigen::VectorXd gradient() const {
    Eigen::VectorXd result = point_.gradient;
    result.tail(weights_) += l2_ * point_.parameters.tail(weights_);
    return result;
  }

  /// Returns the change of the objective by `step` if its smooth part were linear.
  [[nodiscard]] double linear_change(const Eigen::VectorXd& step) const {
    const auto w = point_.parameters.tail(weights_);
    return gradient().dot(step) + l1_ * ((w + step.tail(weights_)).lpNorm<1>() - w.lpNorm<1>());
  }

  /// Returns the duality gap, or NaN if there is no bound.
  ///
  /// The loss lies above its tangent plane, so the minimum of that plane plus the regularization is
  /// a lower bound. It assumes that no intercept b is more than 1 + |b| from its best value.
  [[nodiscard]] double gap() const {
    if (!has_bound()) return kUnknown;
    const auto slopes = point_.gradient.tail(weights_);
    const auto reach = 1.0 + point_.parameters.head(outputs_).array().abs();
    double bound = point_.loss - slopes.dot(point_.parameters.tail(weights_)) -
                   (point_.gradient.head(outputs_).array().abs() * reach).sum();
    if (l2_ > 0.0) {
      bound -= (slopes.array().abs() - l1_).max(0.0).square().sum() / (2.0 * l2_);
    } else {  // The loss is never negative, so it also lies above a fraction of the plane.
      bound *= l1_ / std::max(l1_, slopes.lpNorm<Eigen::Infinity>());
    }
    return std::max(0.0, objective(point_) - bound);
  }

  // ── Steps ──

  /// Measures the Hessian again once the passes since the last time have cost about as much. If it
  /// is cheap, that gives Newton's method.
  void refresh_hessian() {
    constexpr double kMaxCostRatio = 4.0;
    constexpr double kNegligibleCost = 3e6;
    constexpr std::uint64_t kMinPassesPerDiagonal = 5;
    const ProblemSize& size = loss_.size();
    if (hessian_pass_) {
      const std::uint64_t age = passes_ - *hessian_pass_;
      const double budget =
          static_cast<double>(age) * std::max(kNegligibleCost, kMaxCostRatio * size.pass_cost());
      // The recorded steps are of no use with L1, or for a hinge, whose curvature jumps.
      const bool is_due = l1_ > 0.0 || !is_smooth() || budget >= size.hessian_cost();
      const std::uint64_t min_age = size.is_small() ? 1 : kMinPassesPerDiagonal;
      if (rule_.loss == Loss::kSquared || age < min_age || !is_due) return;
      // A sampled Hessian that predicts well is as good as the next sample.
      const bool is_sampled = size.is_small() && size.hessian_rows() < size.rows;
      if (is_sampled && has_predicted_well_ && l1_ == 0.0 && is_smooth()) return;
    }
    model_.set_hessian(loss_.compute_hessian(point_.parameters),
                       size.is_small() && size.hessian_rows() == size.rows);
    hessian_pass_ = passes_;
  }

  [[nodiscard]] Eigen::VectorXd find_step() const {
    return l1_ > 0.0 ? model_.find_sparse_step(point_.parameters, gradient(), l1_)
                     : model_.find_step(gradient());
  }

  /// Shortens `step` until the objective falls enough (Armijo's rule), and takes it. Returns false
  /// if no length helps, which means that the remaining decrease is lost in rounding.
  bool search_line(Eigen::VectorXd step) {
    constexpr int kMaxTrials = 12;
    constexpr double kSufficientDecrease = 1e-4;
    // Where no row has curvature, the model proposes an arbitrarily long step.
    const double max_length = 1e3 * (1.0 + point_.parameters.lpNorm<Eigen::Infinity>());
    step *= std::min(1.0, max_length / step.lpNorm<Eigen::Infinity>());
    const double before = objective(point_);
    for (int trial = 0; trial < kMaxTrials && can_continue(); ++trial) {
      const double promised = linear_change(step);
      if (-promised <= std::numeric_limits<double>::epsilon() * before) break;
      LossPoint next = evaluate(point_.parameters + step);
      const double change = objective(next) - before;
      if (change <= kSufficientDecrease * promised) {
        // A step to the minimum of a quadratic function gains half of what its slope promises.
        has_predicted_well_ = trial == 0 && std::abs(2.0 * change / promised - 1.0) < 0.1;
        model_.add_step(point_, next);
        point_ = std::move(next);
        return true;
      }
      // The minimum of the parabola through both points. It is NaN after an overflow.
      const double fraction = -promised / (2.0 * (change - promised));
      step *= fraction > 0.1 ? std::min(fraction, 0.5) : 0.1;
    }
    return false;
  }

  // ── Hyperparameters ──

  /// Revises λ and the width of the loss near their minimum. Returns true if either has changed.
  bool revise() {
    const bool is_small = loss_.size().is_small();
    const double effective = is_small && is_smooth() ? model_.count_effective_weights() : 0.0;
    const bool has_new_l2 = revise_l2(effective);
    return revise_width(effective) || has_new_l2;
  }

  bool revise_l2(double effective_weights) {
    const double l2 = options_.chooses_lambda ? estimate_l2(effective_weights) : l2_;
    if (!differs(l2, l2_)) return false;
    model_.set_l2(l2_ = l2);
    return true;
  }

  bool revise_width(double effective_weights) {
    double& width = loss_.row_loss().width;
    const double min_width = options_.is_approximate ? kMinApproximateHingeWidth : kMinHingeWidth;
    const double new_width = !is_smooth()                 ? std::max(width / 4.0, min_width)
                             : rule_.loss == Loss::kHuber ? estimate_huber_width(effective_weights)
                                                          : width;
    if (!differs(new_width, width)) return false;
    width = new_width;
    model_.clear_steps();
    hessian_pass_.reset();
    point_ = evaluate(point_.parameters);
    return true;
  }

  /// Returns the variance of the residuals of new rows, or for classes the mean class weight.
  [[nodiscard]] double estimate_noise(double effective_weights) const {
    if (!is_regression(rule_.loss)) return options_.mean_class_weight;
    const double freedom = row_count_ * point_.mean_curvatures[0] - effective_weights - 1.0;
    return row_count_ * point_.mean_squared_slope / std::max(1.0, freedom);
  }

  /// Returns the next value of MacKay's iteration, whose fixed point maximizes the evidence:
  /// rows·l2·‖w‖² = noise·(the number of effective weights).
  [[nodiscard]] double estimate_l2(double effective_weights) const {
    double noise = estimate_noise(effective_weights);
    if (options_.is_approximate && !is_regression(rule_.loss)) {
      // The rule treats the loss as quadratic. For classes, that makes l2 too large unless there
      // are many rows per weight (Kuss and Rasmussen 2005). This correction is empirical. It is
      // bounded, because a smaller l2 gives more effective weights, and so a still smaller l2.
      noise /= 1.0 + std::min(1.0, effective_weights / row_count_) / 2.0;
    }
    const double squares = point_.parameters.tail(weights_).squaredNorm();
    if (squares == 0.0) return l2_;
    // The initial strength is about 1/rows for standardized columns, so the limit is about 100.
    return std::clamp(noise * effective_weights / (row_count_ * squares), 1e-7 * initial_l2_,
                      100.0 * row_count_ * initial_l2_);
  }

  [[nodiscard]] double estimate_huber_width(double effective_weights) const {
    constexpr double kMinWidth = 1e-4;  // The residuals may be zero.
    // The residuals of training rows are smaller than those of new rows.
    const double optimism = row_count_ / std::max(1.0, row_count_ - effective_weights - 1.0);
    return std::max(kMinWidth, kHuberTuningConstant * kMadToStddev * optimism *
                                   loss_.median_residual(point_.parameters));
  }

  // ── Conversions ──

  [[nodiscard]] Eigen::VectorXd to_parameters(const Weights& weights) const {
    Eigen::VectorXd parameters(outputs_ + weights_);
    parameters << Eigen::ArrayXd::Map(weights.bias.data(), outputs_) - rule_.target.centre,
        Eigen::ArrayXd::Map(weights.w.data(), weights_);
    // A softmax ignores a common shift of the scores, so no step would remove one from the start.
    if (loss_.row_loss().is_softmax()) {
      auto by_feature = parameters.reshaped(outputs_, parameters.size() / outputs_);
      for (Eigen::Index j = 0; j < (l1_ > 0.0 ? 1 : by_feature.cols()); ++j) {
        by_feature.col(j).array() -= by_feature.col(j).mean();
      }
    }
    return parameters / rule_.target.unit;
  }

  [[nodiscard]] Weights to_weights() const {
    const Eigen::VectorXd scaled = point_.parameters * rule_.target.unit;
    Weights weights{.w = {scaled.begin() + outputs_, scaled.end()},
                    .bias = {scaled.begin(), scaled.begin() + outputs_},
                    .unit = rule_.target.unit};
    const double shift = loss_.row_loss().is_softmax() ? scaled.head(outputs_).mean() : 0.0;
    for (double& bias : weights.bias) bias += rule_.target.centre - shift;
    if (rule_.loss == Loss::kHuber) {
      weights.unit *= loss_.row_loss().width / static_cast<double>(kHuberWidth);
    }
    for (Eigen::Index i = 0; l1_ > 0.0 && i < weights_; ++i) {
      const double ratio = -point_.gradient[outputs_ + i] / l1_;
      weights.subgradient.push_back(static_cast<float>(std::clamp(ratio, -1.0, 1.0)));
    }
    return weights;
  }

  // Fixed after construction.
  const UpdateRule& rule_;
  const SolverOptions& options_;
  const TrainingRows& rows_;
  ProductOptions products_;
  MeanLoss loss_;
  Eigen::Index outputs_;
  Eigen::Index weights_;  ///< The number of parameters after the intercepts.
  double row_count_;      ///< A row with the sample weight 3 counts as three rows.
  double initial_l2_;
  double l1_;
  ColumnCovariance covariance_;  ///< Set only for an approximate solution.
  // The search so far.
  double l2_;
  QuadraticModel model_;
  LossPoint point_;
  std::uint64_t passes_ = 0;
  bool has_predicted_well_ = false;  ///< True if the last step gained what the model promised.
  std::optional<std::uint64_t> hessian_pass_;  ///< The value of passes_ at the last Hessian.
};

}  // namespace

Solution solve(const TrainingRows& rows, RowSelection selected, const UpdateRule& rule,
               const Weights& start, const SolverOptions& options) {
  return Solver(rows, selected, rule, options).run(start);
}

}  // namespace hogwild::sgd
