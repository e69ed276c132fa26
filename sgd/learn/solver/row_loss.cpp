#include "sgd/learn/solver/row_loss.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>

#include "sgd/learn/metrics/evaluate.hpp"

namespace hogwild::sgd {
namespace {

/// Replaces `values` by their softmax, and returns the logarithm of the sum of their exponentials.
double apply_softmax(Eigen::VectorXd& values) {
  const double largest = values.maxCoeff();
  for (double& value : values) value = std::exp(value - largest);
  const double sum = values.sum();
  values /= sum;
  return largest + std::log(sum);
}

}  // namespace

RowLoss::RowLoss(const TrainingRows& rows, const Problem& problem, Loss loss, double width)
    : rows_(rows),
      loss_(loss),
      width_(width),
      is_multiclass_(problem.is_multiclass),
      class_weight_(problem.class_weight),
      target_(problem.target) {
  class_weight_.resize(rows.output_count());
}

RowLoss::Scalar RowLoss::margin_loss(double margin) const {
  if (loss_ == Loss::kLogistic) {
    const double odds = std::exp(-std::abs(margin));
    const double smaller = odds / (1.0 + odds);
    // The sign of the margin is unpredictable, so an index takes the place of a branch.
    const std::array slopes{smaller - 1.0, -smaller};
    return {std::max(0.0, -margin) + vector_math::log1p(odds), slopes[margin > 0.0 ? 1 : 0],
            smaller * (1.0 - smaller)};
  }
  const double gap = 1.0 - margin;
  if (loss_ == Loss::kSquaredHinge)
    return gap > 0.0 ? Scalar{gap * gap, -2.0 * gap, 2.0} : Scalar{};
  const double share = std::clamp(gap / width_ + 0.5, 0.0, 1.0);
  return {share * gap + width_ * share * (1.0 - share) / 2.0, -share,
          std::abs(gap) < width_ / 2.0 ? 1.0 / width_ : 0.0};
}

RowLoss::Scalar RowLoss::regression_loss(double residual) const {
  if (loss_ == Loss::kSquared || std::abs(residual) <= width_) {
    return {residual * residual / 2.0, residual, 1.0};
  }
  return {width_ * (std::abs(residual) - width_ / 2.0), std::copysign(width_, residual), 0.0};
}

RowLoss::Scalar RowLoss::count_loss(double count, double score) const {
  const auto [value, gradient, curvature] = evaluate_loss(loss_, count, target_.centre + score);
  return {value / target_.rate, gradient / target_.rate, curvature / target_.rate};
}

double RowLoss::evaluate(std::uint64_t row, const Eigen::VectorXd& scores,
                         RowDerivatives& derivatives) const {
  if (is_regression(loss_)) {
    const Scalar loss = traits(loss_).has_log_link() ? count_loss(rows_.target(row), scores[0])
                                                     : regression_loss(scores[0] - target(row));
    derivatives.gradient[0] = loss.slope;
    derivatives.diagonal[0] = loss.curvature;
    return loss.value;
  }
  if (class_weight_.size() == 1) return evaluate_binary(row, scores[0], derivatives);
  if (!is_multiclass_) return evaluate_one_vs_rest(row, scores, derivatives);
  const std::uint32_t label = rows_.positives(row).front();
  double value = 0.0;
  if (loss_ == Loss::kLogistic) {
    value = evaluate_softmax(label, scores, derivatives);
  } else {
    value = evaluate_one_vs_rest(row, scores, derivatives);
    value += add_best_rival(label, scores, derivatives);
  }
  const auto weight = static_cast<double>(class_weight_[label].positive);
  if (weight == 1.0) return value;
  derivatives.gradient *= weight;
  derivatives.diagonal *= weight;
  derivatives.added *= std::sqrt(weight);
  derivatives.subtracted *= std::sqrt(weight);
  return weight * value;
}

// This equals evaluate_one_vs_rest(), but has no branch on the label, which a CPU cannot predict.
double RowLoss::evaluate_binary(std::uint64_t row, double score,
                                RowDerivatives& derivatives) const {
  const auto sign = static_cast<double>(rows_.target(row));
  const std::array by_class{class_weight_[0].negative, class_weight_[0].positive};
  const auto weight = static_cast<double>(by_class[sign > 0.0 ? 1 : 0]);
  const Scalar loss = margin_loss(sign * score);
  derivatives.gradient[0] = weight * sign * loss.slope;
  derivatives.diagonal[0] = weight * loss.curvature;
  return weight * loss.value;
}

double RowLoss::evaluate_one_vs_rest(std::uint64_t row, const Eigen::VectorXd& scores,
                                     RowDerivatives& derivatives) const {
  const auto positives = positive_outputs(rows_, row);
  auto next = positives.begin();
  double value = 0.0;
  for (std::uint32_t c = 0; c < class_weight_.size(); ++c) {
    const bool is_positive = next != positives.end() && *next == c;
    if (is_positive) ++next;
    const float class_weight = is_positive ? class_weight_[c].positive : class_weight_[c].negative;
    const auto weight = static_cast<double>(is_multiclass_ ? one_vs_rest_weight_ : class_weight);
    const double sign = is_positive ? 1.0 : -1.0;
    const Scalar loss = margin_loss(sign * scores[c]);
    value += weight * loss.value;
    derivatives.gradient[c] = weight * sign * loss.slope;
    derivatives.diagonal[c] = weight * loss.curvature;
  }
  return value;
}

double RowLoss::evaluate_softmax(std::uint32_t label, const Eigen::VectorXd& scores,
                                 RowDerivatives& derivatives) const {
  Eigen::VectorXd& probability = derivatives.gradient = scores;
  const double value = apply_softmax(probability) - scores[label];
  derivatives.diagonal = derivatives.subtracted = probability;
  derivatives.gradient[label] -= 1.0;
  return value;
}

// Adds the loss of the margin between `label` and the best other class. A softmax with a low
// temperature stands in for the maximum.
double RowLoss::add_best_rival(std::uint32_t label, const Eigen::VectorXd& scores,
                               RowDerivatives& derivatives) const {
  const double temperature = width_ / 4.0;
  Eigen::VectorXd& rivals = derivatives.subtracted = scores / temperature;
  rivals[label] = -std::numeric_limits<double>::infinity();
  const Scalar loss = margin_loss(scores[label] - temperature * apply_softmax(rivals));
  Eigen::VectorXd& margin_gradient = derivatives.added = -rivals;
  margin_gradient[label] = 1.0;
  derivatives.gradient += loss.slope * margin_gradient;
  derivatives.diagonal -= loss.slope / temperature * rivals;
  derivatives.added *= std::sqrt(loss.curvature);
  derivatives.subtracted *= std::sqrt(-loss.slope / temperature);
  return loss.value;
}

}  // namespace hogwild::sgd
