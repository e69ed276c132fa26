#pragma once

// Turns the scores of a model with the logistic loss into probabilities, and back.

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <numeric>
#include <optional>
#include <span>
#include <vector>

#include "sgd/learn/rule/class_weight.hpp"

namespace hogwild::sgd {

/// Returns the probability 1 / (1 + e^−score). Does not overflow for any score.
[[nodiscard]] inline double sigmoid(double score) {
  const double odds = std::exp(-std::abs(score));
  return (score > 0.0 ? 1.0 : odds) / (1.0 + odds);
}

/// Converts the scores of one row to probabilities, in place. Applies the sigmoid to each score if
/// there is only one score or `is_multilabel` is true, and the softmax otherwise.
inline void to_probabilities(std::span<double> scores, bool is_multilabel) {
  if (is_multilabel || scores.size() == 1) {
    for (double& score : scores) score = sigmoid(score);
    return;
  }

  // Subtracting the highest score prevents an overflow. The comparison avoids ∞ − ∞.
  const double highest = std::ranges::max(scores);
  for (double& score : scores) score = score == highest ? 1.0 : std::exp(score - highest);
  const double sum = std::accumulate(scores.begin(), scores.end(), 0.0);
  for (double& probability : scores) probability /= sum;
}

/// Returns true if training with these class `weights` biases the predicted probabilities, in which
/// case kShiftedProbabilitiesWarning should be shown.
[[nodiscard]] inline bool shifts_probabilities(const ClassWeightSetting& weights) {
  return weights.is_balanced ||
         std::ranges::any_of(weights.by_label, [](const auto& each) { return each.second != 1; });
}
inline constexpr const char* kShiftedProbabilitiesWarning =
    "--class-weight inflates the predicted probabilities of the upweighted classes, unless the "
    "weights compensate for downsampling";

/// Returns true if `probability` is a valid value for --threshold.
[[nodiscard]] constexpr bool is_valid_threshold(double probability) {
  return probability > 0.0 && probability <= 1.0;
}
/// The error message for using --threshold with a model that does not support it.
inline constexpr const char* kThresholdRequirement =
    "--threshold requires a model with two classes or with tags that was trained with --loss "
    "logistic";

/// Converts the scores of a row into predicted labels.
class DecisionRule {
 public:
  /// Creates the default rule, which predicts a label if its score exceeds 0.
  DecisionRule() = default;
  /// Creates a rule that predicts the class `positive` (0 or 1), or each label of a multilabel
  /// model, if its probability exceeds `threshold`, which defaults to 0.5.
  explicit DecisionRule(std::optional<double> threshold, std::uint32_t positive = 1)
      : min_score_(threshold ? std::log(*threshold / (1.0 - *threshold)) : 0.0),
        positive_(positive) {}

  /// Sets `labels` to the indices of the predicted labels, in ascending order. If there is only one
  /// score, it selects either class 0 or class 1. With more classes, the class with the highest
  /// score is predicted, and ties are broken in favour of the first class.
  void predict(std::span<const double> scores, bool is_multilabel,
               std::vector<std::uint32_t>& labels) const {
    labels.resize(is_multilabel ? 0 : 1);
    if (is_multilabel) {
      for (std::uint32_t c = 0; c < scores.size(); ++c) {
        if (scores[c] > min_score_) labels.push_back(c);
      }
    } else if (scores.size() == 1) {
      const double positive_score = positive_ == 1 ? scores[0] : -scores[0];
      labels[0] = positive_score > min_score_ ? positive_ : 1 - positive_;
    } else {
      labels[0] = static_cast<std::uint32_t>(std::ranges::max_element(scores) - scores.begin());
    }
  }

 private:
  double min_score_ = 0.0;  ///< The log-odds of the threshold.
  std::uint32_t positive_ = 1;
};

}  // namespace hogwild::sgd
