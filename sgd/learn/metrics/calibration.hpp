#pragma once

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "sgd/learn/rule/loss.hpp"

namespace hogwild::sgd {

/// Maps a score s to the probability P(s) = 1 / (1 + e^(slope·s + offset)) (Platt 1999). The slope
/// is negative if higher scores indicate the positive class. The default is the logistic function.
struct Sigmoid {
  double slope = -1.0;
  double offset = 0.0;

  /// Returns the probability of the positive class for `score`. No score causes an overflow.
  [[nodiscard]] double operator()(double score) const {
    const double t = slope * score + offset;
    return t >= 0.0 ? std::exp(-t) / (1.0 + std::exp(-t)) : 1.0 / (1.0 + std::exp(t));
  }

  /// Returns the log-odds ln(P / (1 − P)) for `score`, clamped to ±1e300.
  [[nodiscard]] double log_odds(double score) const {
    constexpr double kMaxLogOdds = 1e300;
    return std::clamp(-(slope * score + offset), -kMaxLogOdds, kMaxLogOdds);
  }

  /// Returns the sigmoid for 1 − P. It is more accurate than a subtraction when P is close to 1.
  [[nodiscard]] Sigmoid complement() const { return {-slope, -offset}; }

  friend bool operator==(const Sigmoid&, const Sigmoid&) = default;
};

/// One Sigmoid per output of a model. It is empty if the model cannot predict probabilities.
using Sigmoids = std::vector<Sigmoid>;

/// Returns true if `probability` is in the range of --threshold.
[[nodiscard]] constexpr bool is_valid_threshold(double probability) {
  return probability > 0.0 && probability <= 1.0;
}
/// The error message for a model that cannot have a threshold.
inline constexpr const char* kThresholdRequirement =
    "--threshold: expected a model of two classes with probabilities, from --loss logistic or "
    "--probabilities";

/// Decides from a score whether the positive class, or a label, is predicted.
class DecisionRule {
 public:
  /// Creates the rule that the score must exceed 0.
  DecisionRule() = default;
  /// Creates the rule that the probability must exceed `threshold`. Without a threshold, or without
  /// exactly one sigmoid, the score must exceed 0.
  DecisionRule(const Sigmoids& sigmoids, std::optional<double> threshold) {
    if (!threshold || sigmoids.size() != 1) return;
    sigmoid_ = sigmoids[0];
    min_log_odds_ = std::log(*threshold / (1.0 - *threshold));
  }

  [[nodiscard]] bool is_positive(double score) const {
    return sigmoid_.log_odds(score) > min_log_odds_;
  }

 private:
  Sigmoid sigmoid_;
  double min_log_odds_ = 0.0;
};

/// Fits a sigmoid that maps `scores` to probabilities (Platt scaling). The scores should come from
/// rows that the model was not trained on.
///
/// Maximizes the likelihood by Newton's method with backtracking. With N₊ positive and N₋ negative
/// rows, the targets are (N₊+1)/(N₊+2) and 1/(N₋+2) instead of 1 and 0, which keeps the result
/// finite if a class is missing or the classes are separable. The result is deterministic.
/// Source: Lin, Lin and Weng, "A note on Platt's probabilistic outputs for support vector machines"
/// (2007).
/// REQUIRES: both spans have the same size, and all scores are finite.
[[nodiscard]] Sigmoid fit_sigmoid(std::span<const double> scores,
                                  std::span<const bool> is_positive);

/// Fits the factor t for which softmax(t·scores) best predicts the classes (temperature scaling;
/// Guo et al. 2017). `scores` has one row per element of `classes`. The targets are smoothed as in
/// fit_sigmoid(), so the result is finite, and between 0.001 and 1,000.
[[nodiscard]] double fit_inverse_temperature(std::span<const double> scores,
                                             std::span<const std::uint32_t> classes);

/// More scored rows than this hardly improve a sigmoid.
inline constexpr std::uint64_t kEnoughCalibrationRows = 20'000;

/// Returns how many of `rows` training rows are held out to calibrate probabilities without
/// cross-validation: a fifth up to 2,000, or else a tenth. They are the last rows, a random sample
/// after the shuffle.
[[nodiscard]] constexpr std::uint64_t calibration_row_count(std::uint64_t rows) {
  constexpr std::uint64_t kMinRows = 2'000;
  return std::min(rows / 5, std::clamp(rows / 10, kMinRows, kEnoughCalibrationRows));
}

/// Returns the sigmoids that map a model's scores to probabilities: `fitted` if it is not empty, or
/// else `outputs` logistic functions if `loss` is logistic. Otherwise returns an empty vector.
[[nodiscard]] Sigmoids resolve_sigmoids(std::optional<Loss> loss, const Sigmoids& fitted,
                                        std::size_t outputs);

/// Converts the scores of one row to probabilities, in place.
///
/// A single score becomes the probability of the positive class. Multilabel scores are converted
/// independently. Multiclass scores become the softmax of their log-odds. Unlike normalized
/// sigmoids, this keeps the order of large scores, and it usually gives a lower log loss.
/// REQUIRES: sigmoids.size() == scores.size().
void to_probabilities(const Sigmoids& sigmoids, bool is_multilabel, std::span<double> scores);

}  // namespace hogwild::sgd
