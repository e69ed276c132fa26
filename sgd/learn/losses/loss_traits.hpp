#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "sgd/rows/dataset/labels.hpp"

namespace hogwild::sgd {

/// The value of a loss for one target, and its first two derivatives with respect to the score.
template <class T>
struct Derivatives {
  T value;
  T gradient;
  T curvature;
};

/// The link function, which relates the score w·x + b of a row to its prediction.
enum class Link : std::uint8_t {
  kIdentity,  ///< The score is the prediction, or a margin whose sign selects the class.
  kLogit,     ///< The score is the log-odds. Multiclass models use the softmax.
  kLog,       ///< The score is the logarithm of the prediction; see to_rate().
};

/// The name of each Link in reports and model files, indexed by the enumerator.
inline constexpr std::array<std::string_view, 3> kLinkNames{"identity", "logit", "log"};

/// Returns the name of `link`.
[[nodiscard]] constexpr std::string_view to_string(Link link) {
  return kLinkNames[static_cast<std::uint8_t>(link)];
}

/// The meaning of a loss type's `width` field, if it has one.
enum class WidthKind : std::uint8_t {
  kNone,
  /// The width is the range of margins over which the refinement smooths the corner of a hinge
  /// loss. A width of 0 gives the original, unsmoothed loss.
  kCorner,
  /// The width is the residual above which the loss grows only linearly. This makes the loss robust
  /// to outliers.
  kResidual,
};

/// The properties of a loss. Code outside this folder tests these properties, rather than checking
/// for a specific Loss.
struct LossTraits {
  std::string_view name;     ///< The value of --loss.
  std::string_view alias{};  ///< An alternative name accepted by --loss. May be empty.
  std::string_view purpose;  ///< The description shown in the help text for --loss.
  LabelKind targets;         ///< The kind of target that the loss accepts.
  Link link = Link::kIdentity;
  WidthKind width = WidthKind::kNone;
  /// True if the loss has a continuous gradient in its single-score (non-multiclass) form.
  bool is_smooth = true;
  bool is_quadratic = false;  ///< True if the curvature is the same for all scores and targets.
  /// True if the gradient grows in proportion to the error. SGD then clips it.
  bool has_linear_gradient = false;
  /// True if targets are counts per unit of sample weight. The sample weight is then called the
  /// exposure.
  bool has_exposures = false;
  /// δ, the divisor of the weights before the first update.
  /// The initial SGD step size is 1/δ.
  double initial_denominator = 1.0;
  /// The factor that converts an L2 strength for the logistic loss into the equivalent strength for
  /// this classification loss. A hinge loss has no likelihood, so the refinement of a small model
  /// chooses λ for the logistic loss and multiplies it by this factor.
  double logistic_l2_factor = 1.0;
  /// The `solver_type` of an equivalent LIBLINEAR model, or empty if there is none.
  std::string_view liblinear_solver{};

  [[nodiscard]] constexpr bool is_regression() const { return sgd::is_regression(targets); }
  [[nodiscard]] constexpr bool has_probabilities() const { return link == Link::kLogit; }
  /// Returns true if the loss uses the log link. Predictions are then positive, and the loss is
  /// half the deviance; see MetricSums.
  [[nodiscard]] constexpr bool has_log_link() const { return link == Link::kLog; }
  [[nodiscard]] constexpr bool is_robust() const { return width == WidthKind::kResidual; }
};

}  // namespace hogwild::sgd
