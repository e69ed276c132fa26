#include "sgd/job/initial_gradients.hpp"

#include <Eigen/Core>
#include <algorithm>
#include <cmath>
#include <cstdint>
#include <limits>
#include <utility>

#include "sgd/learn/rule/loss.hpp"
#include "sgd/learn/rule/shared_sums.hpp"
#include "sgd/learn/workers/worker.hpp"

namespace hogwild::sgd {
namespace {

/// The number of rows used to measure the gradients at the initial weights.
constexpr std::uint64_t kMaxProbeRows = 10'000;

/// The distance by which new rows may shift all scores without being resisted. Many rows can lie
/// just inside the margin of the hinge loss, and their gradient vanishes after a small shift.
constexpr double kHarmlessShift = 0.25;

/// Statistics of the gradients of the first new rows at the initial weights. Each array has one
/// element per output. A slope is −∂ℓ/∂s, the negative derivative of the loss by the score.
struct GradientStats {
  explicit GradientStats(const Weights& weights)
      : mean_square(Eigen::ArrayXd::Zero(weights.output_count())),
        absolute_sum(mean_square),
        square_sum(mean_square),
        upward(mean_square),
        downward(mean_square),
        predicted(mean_square),
        mean_row(weights.w.size() / weights.output_count()) {}

  /// The mean of (weight·ℓ′)² for the one-vs-rest loss, scaled as in training.
  Eigen::ArrayXd mean_square;
  /// The sums of the absolute and of the squared slopes.
  Eigen::ArrayXd absolute_sum, square_sum;
  /// The net pull up or down that remains after the scores have moved that way by kHarmlessShift.
  Eigen::ArrayXd upward, downward;
  Eigen::ArrayXd predicted;      ///< The fraction of rows for which each output is predicted.
  std::vector<double> mean_row;  ///< The mean value of each feature.
};

/// Returns −∂ℓ/∂s of each output under the one-vs-rest loss, with all margins raised by `shift`.
Eigen::ArrayXd one_vs_rest_slopes(Loss loss, const Eigen::ArrayXd& score,
                                  const Eigen::ArrayXd& sign, double shift) {
  return sign * (sign * score + shift).unaryExpr([loss](double margin) {
    return static_cast<double>(negative_derivative(loss, static_cast<float>(margin)));
  });
}

/// Returns −∂ℓ/∂s of each output under the joint multiclass loss, with the score of the true class
/// raised by `shift`.
Eigen::ArrayXd multiclass_slopes(Loss loss, Eigen::ArrayXd score, const Eigen::ArrayXd& sign,
                                 double shift, double one_vs_rest) {
  Eigen::ArrayXd slopes = one_vs_rest * one_vs_rest_slopes(loss, score, sign, shift);
  Eigen::Index true_class = 0;
  sign.maxCoeff(&true_class);
  score[true_class] += shift;
  if (loss == Loss::kLogistic) {
    slopes = (score - score.maxCoeff()).exp();
    slopes /= -slopes.sum();
    slopes[true_class] += 1;
    return slopes;
  }
  const double true_score =
      std::exchange(score[true_class], -std::numeric_limits<double>::infinity());
  Eigen::Index rival = 0;
  const auto margin = static_cast<float>(true_score - score.maxCoeff(&rival));
  slopes[true_class] += static_cast<double>(negative_derivative(loss, margin));
  slopes[rival] -= static_cast<double>(negative_derivative(loss, margin));
  return slopes;
}

/// Measures the gradients at `weights` on the first kMaxProbeRows rows.
/// REQUIRES: rule.loss is a classification loss.
GradientStats measure_gradients(const Weights& weights, const UpdateRule& rule,
                                const TrainingRows& rows, bool has_one_class_per_row) {
  const std::uint32_t outputs = weights.output_count();
  const std::uint64_t count = std::min(rows.row_count(), kMaxProbeRows);
  const double one_vs_rest = one_vs_rest_weight(rule.feature_count(), outputs);
  GradientStats stats(weights);
  Eigen::ArrayXd score, sign(outputs), class_weight(outputs);
  for (std::uint64_t row = 0; row < count; ++row) {
    score = Eigen::ArrayXd::Map(weights.bias.data(), outputs);
    const auto features = rows.features(row);
    const auto values = rows.values(row);
    for (std::size_t i = 0; i < features.size(); ++i) {
      const auto value = static_cast<double>(values[i]);
      score += value * Eigen::ArrayXd::Map(&weights.w[std::size_t{features[i]} * outputs], outputs);
      stats.mean_row[features[i]] += value / static_cast<double>(count);
    }
    sign = outputs == 1 ? static_cast<double>(rows.target(row)) : -1.0;
    if (outputs > 1) {
      for (const std::uint32_t c : rows.positives(row)) sign[c] = 1.0;
    }
    for (std::uint32_t c = 0; c < outputs; ++c) {
      const auto weight = rule.class_weight.empty() ? ClassWeight{} : rule.class_weight[c];
      class_weight[c] = static_cast<double>(sign[c] > 0 ? weight.positive : weight.negative);
    }
    const double row_weight = rows.weights().empty() ? 1.0
                                                     : static_cast<double>(rows.weights()[row]) /
                                                           rows.labels().mean_weight();
    stats.mean_square +=
        (row_weight * class_weight * one_vs_rest_slopes(rule.loss, score, sign, 0)).square();
    if (has_one_class_per_row) class_weight.setConstant((sign > 0).select(class_weight, 0.0).sum());
    const auto slopes_at = [&](double shift) -> Eigen::ArrayXd {
      return row_weight * class_weight *
             (has_one_class_per_row ? multiclass_slopes(rule.loss, score, sign, shift, one_vs_rest)
                                    : one_vs_rest_slopes(rule.loss, score, sign, shift));
    };
    const Eigen::ArrayXd slopes = slopes_at(0);
    const Eigen::ArrayXd weaker = slopes_at(kHarmlessShift);
    const Eigen::ArrayXd stronger = slopes_at(-kHarmlessShift);
    stats.upward += (sign > 0).select(weaker, stronger);
    stats.downward -= (sign > 0).select(stronger, weaker);
    const double threshold = has_one_class_per_row ? score.maxCoeff() : 0.0;
    stats.predicted += (score >= threshold).cast<double>() / static_cast<double>(count);
    stats.absolute_sum += slopes.abs();
    stats.square_sum += slopes.square();
  }
  stats.mean_square /= static_cast<double>(count) * rule.loss_scale * rule.loss_scale *
                       compute_design_effect(rows.labels());
  return stats;
}

/// Returns the initial √A (A is the squared-gradient sum) that is needed to resist new rows that
/// all pull the score of `output` in one direction, as rows of a single class do. Returns 0 if the
/// new rows are balanced. See docs/algorithm.md, "Training that continues".
double anchor_against_shift(const GradientStats& stats, const Weights& weights,
                            const UpdateRule& rule, std::uint32_t output) {
  // Tuned by experiment on text and tabular data.
  constexpr double kCurvature = 1;
  constexpr double kNoiseStddevs = 3;
  constexpr double kMinClassFraction = 0.02;
  const double pull = std::max(stats.upward[output], stats.downward[output]) -
                      kNoiseStddevs * std::sqrt(stats.square_sum[output]);
  if (!(pull > 0)) return 0;
  const double one_sidedness = pull / stats.absolute_sum[output];
  // Prior rows resist a shift only near the decision boundary. They do not resist a class that
  // does not occur in them.
  const double fraction = stats.predicted[output];
  const double curvature =
      kCurvature * std::min(1.0, std::min(fraction, 1 - fraction) / kMinClassFraction);
  double compliance = rule.has_bias ? 1 / kMaxBiasDamping : 0;
  double limit = 0x1p26;  // Leaves headroom for A and the sums to grow.
  for (std::size_t j = 0; j < stats.mean_row.size(); ++j) {
    const double w = std::abs(weights.w[j * weights.output_count() + output]);
    if (w == 0) continue;  // The prior rows do not have this feature.
    const auto preconditioner = static_cast<double>(rule.preconditioner[j]);
    compliance += stats.mean_row[j] * stats.mean_row[j] / preconditioner;
    limit = std::min(limit, SharedSums::kMaxSum / 8 * kSumUnit / (w * preconditioner));
  }
  return std::min(limit, one_sidedness * curvature * rule.initial_updates * compliance);
}

}  // namespace

std::vector<double> compute_squared_slopes(const Weights& weights, const RunSpec& spec,
                                           const TrainingRows& rows) {
  // The second derivative of the squared loss does not depend on the residuals.
  if (is_regression(spec.settings.loss)) return {1.0};
  const UpdateRule rule = spec.rule();
  const bool has_classes = weights.output_count() > 1 && !spec.constants.labels.is_multilabel;
  const GradientStats stats = measure_gradients(weights, rule, rows, has_classes);
  std::vector<double> slopes(stats.mean_square.begin(), stats.mean_square.end());
  for (std::uint32_t c = 0; c < slopes.size() && spec.settings.init_rows() > 0U; ++c) {
    const double anchor = anchor_against_shift(stats, weights, rule, c);
    slopes[c] = std::max(slopes[c], anchor * anchor / rule.initial_gradient_count);
  }
  return slopes;
}

}  // namespace hogwild::sgd
