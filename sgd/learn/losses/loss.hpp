#pragma once

#include <algorithm>
#include <array>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace hogwild::sgd {

/// The loss function of a model. Classification losses (hinge, logistic, squared hinge) take the
/// margin m = y·(w·x + b). Regression losses (squared, Huber) take the residual r = y − w·x − b.
/// The Poisson loss is a regression loss whose score w·x + b is the logarithm of the prediction.
enum class Loss : std::uint8_t {
  kHinge = 0,
  kLogistic = 1,
  kSquaredHinge = 2,
  kSquared = 3,
  kHuber = 4,
  kPoisson = 5
};

/// Returns true if `loss` is a regression loss, and false if it is a classification loss.
[[nodiscard]] constexpr bool is_regression(Loss loss) {
  return loss == Loss::kSquared || loss == Loss::kHuber || loss == Loss::kPoisson;
}

/// Returns true if `loss` has a continuous gradient. The hinge loss has none, and neither has the
/// multiclass squared hinge loss, which takes a maximum over the classes.
[[nodiscard]] constexpr bool is_smooth(Loss loss, bool is_multiclass) {
  return loss != Loss::kHinge && !(loss == Loss::kSquaredHinge && is_multiclass);
}

/// The values of --loss, indexed by the enumerator.
inline constexpr std::array<std::string_view, 6> kLossNames{"hinge",   "logistic", "squared-hinge",
                                                            "squared", "huber",    "poisson"};

/// Returns the name of `loss` as --loss spells it.
[[nodiscard]] constexpr std::string_view to_string(Loss loss) {
  return kLossNames[static_cast<std::size_t>(loss)];
}

/// Parses a value of --loss, or scikit-learn's `squared_error`. Returns nullopt for unknown names.
[[nodiscard]] constexpr std::optional<Loss> parse_loss(std::string_view name) {
  if (name == "squared_error") return Loss::kSquared;
  for (std::size_t i = 0; i < kLossNames.size(); ++i) {
    if (kLossNames[i] == name) return static_cast<Loss>(i);
  }
  return std::nullopt;
}

/// A model is small if it has at most this many parameters (weights and intercepts). Newton's
/// method can then afford the full Hessian.
inline constexpr std::uint64_t kMaxSmallModelParameters = 512;

/// Returns true if a model with this many features and outputs is small.
[[nodiscard]] constexpr bool is_small_model(std::uint64_t features, std::uint64_t outputs) {
  return (features + 1) * outputs <= kMaxSmallModelParameters;
}

/// Returns r in the multiclass hinge losses, ℓ(true score − best other score) + r·Σ_c ℓ(±score_c),
/// where ℓ is the binary loss and the sign is + for the true class. The one-vs-rest sum steadies
/// SGD on text. Small models omit it, because with few features a class often lies between others,
/// and cannot be separated from all of them at once.
[[nodiscard]] constexpr float one_vs_rest_weight(std::uint64_t features, std::uint64_t outputs) {
  return is_small_model(features, outputs) ? 0.0F : 0.25F;
}

/// Returns ln(1 + x) for x in [0, 1], as accurately as std::log1p() and faster with glibc. The
/// second term restores the digits of x that are lost in the sum.
[[nodiscard]] inline double log_one_plus(double x) {
  const double sum = 1.0 + x;
  return std::log(sum) + (x - (sum - 1.0)) / sum;
}

/// Returns the classification loss ℓ(m) at margin m: max(0, 1 − m) for the hinge loss, its square
/// for the squared hinge loss, and ln(1 + e^−m), without overflow, for the logistic loss.
/// Returns NaN if the margin is NaN. REQUIRES: !is_regression(loss).
[[nodiscard]] inline double loss_value(Loss loss, double margin) {
  if (loss == Loss::kLogistic) {
    return std::max(0.0, -margin) + log_one_plus(std::exp(-std::abs(margin)));
  }
  const double gap = margin >= 1.0 ? 0.0 : 1.0 - margin;
  return loss == Loss::kHinge ? gap : gap * gap;
}

/// The residual at which the Huber loss changes from quadratic to linear, in units of
/// TargetScale::unit.
inline constexpr float kHuberWidth = 0.5F;

/// Returns the regression loss of the residual r: ½r², or h·(|r| − h/2) for the Huber loss if |r|
/// exceeds h = kHuberWidth. REQUIRES: `loss` is one of these two.
[[nodiscard]] inline double residual_loss(Loss loss, double residual) {
  constexpr auto kWidth = static_cast<double>(kHuberWidth);
  const double size = std::abs(residual);
  return loss == Loss::kHuber && size > kWidth ? kWidth * (size - kWidth / 2)
                                               : residual * residual / 2;
}

/// Larger scores of a Poisson model count as this one. Its rate is about the largest float, and
/// thus the largest target, so sums of losses stay finite.
inline constexpr double kMaxLogRate = 88.7;

/// Returns the expected count per unit of exposure for the `score` of a Poisson model.
[[nodiscard]] inline double to_rate(double score) { return std::exp(std::min(score, kMaxLogRate)); }

/// Returns half the Poisson deviance, y·ln(y/μ) − y + μ, for y = `target` and μ = to_rate(score).
[[nodiscard]] inline double poisson_loss(double target, double score) {
  if (target <= 0.0) return to_rate(score);
  const double excess = std::min(score, kMaxLogRate) - std::log(target);
  return target * (std::expm1(excess) - excess);  // The plain formula cancels for large counts.
}

}  // namespace hogwild::sgd
