#pragma once

// Turns the scores of a model with the logistic loss into probabilities, and back.

#include <algorithm>
#include <cmath>
#include <numeric>
#include <optional>
#include <span>

namespace hogwild::sgd {

/// Returns the probability 1 / (1 + e^−score). No score causes an overflow.
[[nodiscard]] inline double sigmoid(double score) {
  const double odds = std::exp(-std::abs(score));
  return (score > 0.0 ? 1.0 : odds) / (1.0 + odds);
}

/// Converts the scores of one row to probabilities, in place: each by itself if there is only one
/// or if `is_multilabel`, and otherwise by the softmax.
inline void to_probabilities(std::span<double> scores, bool is_multilabel) {
  if (is_multilabel || scores.size() == 1) {
    for (double& score : scores) score = sigmoid(score);
    return;
  }
  const double highest = std::ranges::max(scores);  // It may be infinite.
  for (double& score : scores) score = score == highest ? 1.0 : std::exp(score - highest);
  const double sum = std::accumulate(scores.begin(), scores.end(), 0.0);
  for (double& probability : scores) probability /= sum;
}

/// Returns true if `probability` is in the range of --threshold.
[[nodiscard]] constexpr bool is_valid_threshold(double probability) {
  return probability > 0.0 && probability <= 1.0;
}
/// The error message for a model that cannot have a threshold.
inline constexpr const char* kThresholdRequirement =
    "--threshold: expected a model of two classes with probabilities, which need --loss logistic";

/// Decides from a score whether the positive class, or a label, is predicted.
class DecisionRule {
 public:
  /// Creates the rule that the score must exceed 0.
  DecisionRule() = default;
  /// Creates the rule that the probability must exceed `threshold`, if there is one.
  explicit DecisionRule(std::optional<double> threshold)
      : min_score_(threshold ? std::log(*threshold / (1.0 - *threshold)) : 0.0) {}

  [[nodiscard]] bool is_positive(double score) const { return score > min_score_; }

 private:
  double min_score_ = 0.0;
};

}  // namespace hogwild::sgd
