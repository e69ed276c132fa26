#pragma once

// sgd/learn/losses/ defines one type per loss, each in its own file. SGD, the exact passes and the
// metrics all compile their loops from these types, so each formula is written once.
//
// Each loss type provides:
//
//   kTraits                   its LossTraits: the name, the valid targets, the link, and so on
//   evaluate(target, score)   its Derivatives, in float or double. The function is branch-free, so
//                             that loops over rows can be vectorized. A NaN score gives a NaN loss
//   width                     only if LossTraits::width is not kNone
//   curvature_at_minimum()    only for the log link. The loss must then be half a deviance
//
// The target of a classification is +1 or −1; multiclass.hpp extends these losses to more classes.
// With the identity link, regression targets are normalized by their TargetScale.
//
// To add a loss, create a file for it, and add it to Loss and LossTypes. Other code makes three
// assumptions that the traits do not express. Change that code if the new loss breaks one of them:
//
// * A loss has no user-configurable parameters. evaluate_target() default-constructs `LossType`, so
//   there is no way to pass a parameter to SGD.
// * With the identity link, a regression loss scales with the square of the target's unit.
//   RunSpec::loss_scale() relies on this. That scale is applied to the training loss, and to the
//   penalty in has_diverged().
// * Minimizing such a loss also gives a low RMSE, which describe_poor_metrics() uses to judge the
//   model.

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

#include "sgd/learn/losses/hinge.hpp"
#include "sgd/learn/losses/huber.hpp"
#include "sgd/learn/losses/logistic.hpp"
#include "sgd/learn/losses/poisson.hpp"
#include "sgd/learn/losses/squared.hpp"
#include "sgd/learn/losses/squared_hinge.hpp"

namespace hogwild::sgd {

/// Identifies the loss of a model in settings, files and messages.
enum class Loss : std::uint8_t { kHinge, kLogistic, kSquaredHinge, kSquared, kHuber, kPoisson };

/// The type of each Loss, in the order of the enumerators.
using LossTypes =
    std::tuple<HingeLoss, LogisticLoss, SquaredHingeLoss, SquaredLoss, HuberLoss, PoissonLoss>;

/// The traits of each Loss, indexed by the enumerator.
inline constexpr auto kLossTraits =
    std::apply([](auto... each) { return std::array{each.kTraits...}; }, LossTypes());
/// The values of --loss, indexed by the enumerator.
inline constexpr auto kLossNames =
    std::apply([](auto... each) { return std::array{each.kTraits.name...}; }, LossTypes());

/// Returns the properties of `loss`.
[[nodiscard]] constexpr const LossTraits& traits(Loss loss) {
  return kLossTraits[static_cast<std::size_t>(loss)];
}

/// Calls `visit` with a default-constructed instance of the type for `loss`, and returns the
/// result.
template <std::size_t kIndex = 0, class Visit>
constexpr decltype(auto) visit_loss(Loss loss, const Visit& visit) {
  if constexpr (kIndex + 1 < kLossTraits.size()) {
    if (static_cast<std::size_t>(loss) != kIndex) return visit_loss<kIndex + 1>(loss, visit);
  }
  return visit(std::tuple_element_t<kIndex, LossTypes>());
}

/// Calls `visit` with an instance of the type for `loss`, and returns the result. The instance uses
/// the given `width`, if the loss has a width.
template <class Visit>
constexpr decltype(auto) visit_loss(Loss loss, double width, const Visit& visit) {
  return visit_loss(loss, [&]<class LossType>(LossType typed) {
    if constexpr (LossType::kTraits.width != WidthKind::kNone) typed.width = width;
    return visit(typed);
  });
}

/// Returns true if `loss` is a regression loss, and false if it is a classification loss.
[[nodiscard]] constexpr bool is_regression(Loss loss) { return traits(loss).is_regression(); }

/// Returns true if `loss` has a continuous gradient. This is never the case for a multiclass hinge
/// loss, because the maximum over classes is not differentiable.
[[nodiscard]] constexpr bool is_smooth(Loss loss, bool is_multiclass) {
  return traits(loss).is_smooth && !(is_multiclass && traits(loss).width == WidthKind::kCorner);
}

/// Returns the name of `loss` as accepted by --loss.
[[nodiscard]] constexpr std::string_view to_string(Loss loss) { return traits(loss).name; }

/// Parses a value of --loss. Returns nullopt for unknown names.
[[nodiscard]] constexpr std::optional<Loss> parse_loss(std::string_view name) {
  if (name.empty()) return std::nullopt;  // It would match a loss without an alias.
  for (std::size_t i = 0; i < kLossTraits.size(); ++i) {
    if (kLossTraits[i].name == name || kLossTraits[i].alias == name) return static_cast<Loss>(i);
  }
  return std::nullopt;
}

/// Returns the task name shown in reports: classification, multilabel or regression.
[[nodiscard]] constexpr std::string_view name_task(Loss loss, bool is_multilabel) {
  if (is_regression(loss)) return "regression";
  return is_multilabel ? "multilabel" : "classification";
}

/// Formats the losses whose traits satisfy `is_suitable` as a list, for example "--loss squared or
/// --loss huber".
template <class Predicate>
[[nodiscard]] std::string list_losses(const Predicate& is_suitable) {
  std::string text;
  for (const LossTraits& each : kLossTraits) {
    if (!is_suitable(each)) continue;
    text += text.empty() ? "--loss " : " or --loss ";
    text += each.name;
  }
  return text;
}

/// Evaluates `loss` for a single score. Loops over many rows should use visit_loss() instead.
[[nodiscard]] Derivatives<double> evaluate_loss(Loss loss, double target, double score);

/// A model is small if it has at most this many parameters (weights and intercepts). For a small
/// model, Newton's method with the full Hessian is affordable. The limit was chosen by hand: at
/// this size the Hessian takes 2 MiB, and the time to factorize it grows with the cube of the
/// limit.
inline constexpr std::uint64_t kMaxSmallModelParameters = 512;

/// Returns true if a model with the given numbers of features and outputs is small (see
/// kMaxSmallModelParameters).
[[nodiscard]] constexpr bool is_small_model(std::uint64_t features, std::uint64_t outputs) {
  return (features + 1) * outputs <= kMaxSmallModelParameters;
}

/// Returns the factor r of the one-vs-rest sum in the multiclass hinge losses (multiclass.hpp). The
/// one-vs-rest sum stabilizes SGD on text data. Small models have r = 0, because with few features
/// a class often lies between others, and cannot be separated from all of them simultaneously. The
/// value 1/4 is a hand-picked compromise between these two effects.
[[nodiscard]] constexpr float one_vs_rest_weight(std::uint64_t features, std::uint64_t outputs) {
  return is_small_model(features, outputs) ? 0.0F : 0.25F;
}

}  // namespace hogwild::sgd
