#include "sgd/model/positive_class.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <limits>
#include <utility>
#include <vector>

#include "sgd/input/table/recipe/recipe.hpp"

namespace hogwild::sgd {
namespace {

/// Makes the other class of the binary `model` positive. The training state needs no change,
/// because it always favours the larger label.
void swap_positive_class(LinearModel& model) {
  std::swap(model.labels[0], model.labels[1]);
  model.negate_scores();
  if (model.threshold) model.threshold = complement_threshold(*model.threshold);
}

}  // namespace

std::expected<std::uint32_t, std::string> find_given_positive(std::string_view given,
                                                              std::span<const float> labels,
                                                              std::span<const std::string> names) {
  for (const std::uint32_t index : {0U, 1U}) {
    if (is_label(given, labels[index], names)) return index;
  }
  return std::unexpected(fmt::format("--positive {}: expected {} or {}", given,
                                     format_label(labels[0], names),
                                     format_label(labels[1], names)));
}

double complement_threshold(double threshold) {
  return std::max(1.0 - threshold, std::numeric_limits<double>::min());
}

std::string describe_ambiguous_threshold(std::span<const float> labels,
                                         std::span<const std::string> names) {
  return fmt::format(
      "it is unclear which class --threshold applies to; add --positive '{}' or --positive '{}'",
      format_label(labels[0], names), format_label(labels[1], names));
}

std::expected<void, std::string> set_decision(const std::optional<std::string>& positive,
                                              std::optional<double> threshold, LinearModel& model) {
  if (!positive && !threshold) return {};
  if (threshold && !model.can_have_threshold()) {
    return std::unexpected(std::string(kThresholdRequirement));
  }
  if (positive && !model.is_binary()) return std::unexpected(std::string(kPositiveRequirement));

  const std::vector<float> labels = model.ascending_labels();
  const std::vector<std::string>& names = model.recipe ? model.recipe->classes : model.class_names;
  if (positive) {
    const auto index = find_given_positive(*positive, labels, names);
    if (!index) return std::unexpected(index.error());
    if (*index != model.positive_index()) swap_positive_class(model);
    model.is_positive_guessed = false;
  }

  if (threshold && model.is_positive_guessed) {
    return std::unexpected(describe_ambiguous_threshold(labels, names));
  }
  if (threshold) model.threshold = threshold;
  return {};
}

}  // namespace hogwild::sgd
