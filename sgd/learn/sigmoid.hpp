#pragma once

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "sgd/learn/loss.hpp"

namespace hogwild::sgd {

/// What makes a score a probability: P(s) = 1 / (1 + e^(slope·s + offset)). (Platt 1999; slope is
/// negative where scores are of any use.)
struct Sigmoid {
  double slope = -1.0;
  double offset = 0.0;

  /// In [0, 1], without overflow whatever the score.
  [[nodiscard]] double operator()(double score) const {
    const double t = slope * score + offset;
    return t >= 0.0 ? std::exp(-t) / (1.0 + std::exp(-t)) : 1.0 / (1.0 + std::exp(t));
  }

  /// ln(P / (1 − P)); finite whatever the score.
  [[nodiscard]] double log_odds(double score) const {
    constexpr double kMaxLogOdds = 1e300;
    return std::clamp(-(slope * score + offset), -kMaxLogOdds, kMaxLogOdds);
  }

  /// 1 − P, as exact where P is near 1.
  [[nodiscard]] Sigmoid complement() const { return {-slope, -offset}; }

  friend bool operator==(const Sigmoid&, const Sigmoid&) = default;
};

/// One per column; empty where scores are no probabilities.
using Sigmoids = std::vector<Sigmoid>;

/// Fits a sigmoid to scores of rows that the model was not trained on.
///
/// Maximum likelihood with targets (N₊+1)/(N₊+2) and 1/(N₋+2) in place of 1 and 0, by Newton's
/// method with backtracking: Lin, Lin and Weng, "A note on Platt's probabilistic outputs for
/// support vector machines" (2007). The targets keep it finite where one class is missing or the
/// classes are apart. Sums run in the order of `scores`: equal inputs give equal bits.
/// REQUIRES: as many of both; finite scores.
[[nodiscard]] Sigmoid fit_sigmoid(std::span<const double> scores,
                                  std::span<const bool> is_positive);

/// The number of training rows that are held back to fit probabilities: a tenth, 20,000 at most,
/// and none for the logistic loss. They are the last rows, which are a random sample after the
/// shuffle.
[[nodiscard]] constexpr std::uint64_t calibration_row_count(Loss loss, bool wants_probabilities,
                                                     std::uint64_t rows) {
  constexpr std::uint64_t kMaxCalibrationRows = 20'000;
  if (!wants_probabilities || loss == Loss::kLogistic) return 0;
  return rows / 10 < kMaxCalibrationRows ? rows / 10 : kMaxCalibrationRows;
}

/// The sigmoids of a model with this loss and number of columns: its own, or 1 / (1 + e^−s) for the
/// logistic loss, or none.
[[nodiscard]] Sigmoids resolve_sigmoids(std::optional<Loss> loss, const Sigmoids& fitted,
                                   std::size_t outputs);

/// Turns the scores of a row into probabilities, in place.
///
/// One column: that of the positive class. Multi-label: each label's own. More classes: the odds of
/// each class against the rest, divided by their sum (softmax), which is its probability where
/// exactly one class is right. So the order of large scores stays, whose sigmoids are all 1, and
/// log losses are mostly lower than with sigmoids divided by their sum.
/// REQUIRES: one sigmoid a score.
void to_probabilities(const Sigmoids& sigmoids, bool is_multilabel, std::span<double> scores);

}  // namespace hogwild::sgd
