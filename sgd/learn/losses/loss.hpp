#pragma once

// sgd/learn/losses/ has one type and one file for each loss. SGD, the exact passes and the metrics
// all compile their loops from these types, so each formula is written once.
//
// The type of a loss has:
//
//   kTraits                   its LossTraits: the name, the valid targets, the link, and so on
//   evaluate(target, score)   its Derivatives, for floats and doubles. It has no branch, so that
//                             loops over rows are vectorized. A NaN score gives a NaN value
//   width                     if LossTraits::width says so
//   curvature_at_minimum()    if its link is the logarithm. Its value must then be half a deviance
//
// The target of a classification is +1 or −1; multiclass.hpp extends these losses to more classes.
// Under the identity link, regression targets are normalized by their TargetScale.
//
// To add a loss, write its file, and list it in Loss and in LossTypes. Other code makes three
// assumptions that the traits do not express. Change that code if the new loss breaks one of them:
//
// * A loss has no parameter that the user sets. evaluate_target() constructs `LossType()`, so no
//   such parameter can reach SGD.
// * Under the identity link, a regression loss grows with the square of the target's unit.
//   RunSpec::loss_scale() relies on this, for the training loss and the penalty in has_diverged().
// * Such a loss also aims at a low RMSE, by which describe_poor_metrics() judges the model.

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

/// Returns visit(object), for an object of the type of `loss` with its default width.
template <std::size_t kIndex = 0, class Visit>
constexpr decltype(auto) visit_loss(Loss loss, const Visit& visit) {
  if constexpr (kIndex + 1 < kLossTraits.size()) {
    if (static_cast<std::size_t>(loss) != kIndex) return visit_loss<kIndex + 1>(loss, visit);
  }
  return visit(std::tuple_element_t<kIndex, LossTypes>());
}

/// Returns visit(object), for an object of the type of `loss` with this `width`, if it has one.
template <class Visit>
constexpr decltype(auto) visit_loss(Loss loss, double width, const Visit& visit) {
  return visit_loss(loss, [&]<class LossType>(LossType typed) {
    if constexpr (LossType::kTraits.width != WidthKind::kNone) typed.width = width;
    return visit(typed);
  });
}

/// Returns true if `loss` is a regression loss, and false if it is a classification loss.
[[nodiscard]] constexpr bool is_regression(Loss loss) { return traits(loss).is_regression(); }

/// Returns true if `loss` has a continuous gradient. The maximum over several classes is a corner.
[[nodiscard]] constexpr bool is_smooth(Loss loss, bool is_multiclass) {
  return traits(loss).is_smooth && !(is_multiclass && traits(loss).width == WidthKind::kCorner);
}

/// Returns the name of `loss` as --loss spells it.
[[nodiscard]] constexpr std::string_view to_string(Loss loss) { return traits(loss).name; }

/// Parses a value of --loss. Returns nullopt for unknown names.
[[nodiscard]] constexpr std::optional<Loss> parse_loss(std::string_view name) {
  if (name.empty()) return std::nullopt;  // It would match a loss without an alias.
  for (std::size_t i = 0; i < kLossTraits.size(); ++i) {
    if (kLossTraits[i].name == name || kLossTraits[i].alias == name) return static_cast<Loss>(i);
  }
  return std::nullopt;
}

/// Returns the task of a model as reports state it: classification, multilabel or regression.
[[nodiscard]] constexpr std::string_view name_task(Loss loss, bool is_multilabel) {
  if (is_regression(loss)) return "regression";
  return is_multilabel ? "multilabel" : "classification";
}

/// Lists the losses whose traits satisfy `is_suitable`, as in "--loss squared or --loss huber".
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

/// A model is small if it has at most this many parameters (weights and intercepts). Newton's
/// method can then afford the full Hessian. The limit is a judgement: that Hessian takes 2 MiB, and
/// the time to factorize it grows with the cube of the limit.
inline constexpr std::uint64_t kMaxSmallModelParameters = 512;

/// Returns true if a model with this many features and outputs is small.
[[nodiscard]] constexpr bool is_small_model(std::uint64_t features, std::uint64_t outputs) {
  return (features + 1) * outputs <= kMaxSmallModelParameters;
}

/// Returns the factor r of the one-vs-rest sum in the multiclass hinge losses (multiclass.hpp). The
/// one-vs-rest sum steadies SGD on text. Small models have r = 0, because with few features a class
/// often lies between others, and cannot be separated from all of them at once. The 1/4 is a
/// judgement between these two effects.
[[nodiscard]] constexpr float one_vs_rest_weight(std::uint64_t features, std::uint64_t outputs) {
  return is_small_model(features, outputs) ? 0.0F : 0.25F;
}

}  // namespace hogwild::sgd
