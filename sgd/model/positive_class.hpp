#pragma once

// Applies --positive and --threshold. Both training and the commands that read a model enforce the
// same rule: a threshold is never applied to a guessed positive class, because the guess could
// change with different training data.

#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "sgd/model/model_file.hpp"

namespace hogwild::sgd {

/// The error message for using --positive on a problem that is not binary classification.
inline constexpr std::string_view kPositiveRequirement =
    "--positive requires two classes and exactly one label per row";

/// Returns the index of the class `given` within `labels`, which holds the two class labels. If
/// there is no such class, returns an error message that lists both classes. `names` holds the
/// class names for labels 1, 2, …, and may be empty.
[[nodiscard]] std::expected<std::uint32_t, std::string> find_given_positive(
    std::string_view given, std::span<const float> labels, std::span<const std::string> names);

/// Returns the error message used when it is unclear which of the two `labels` a threshold applies
/// to.
[[nodiscard]] std::string describe_ambiguous_threshold(std::span<const float> labels,
                                                       std::span<const std::string> names);

/// Sets the positive class and the decision threshold of a trained `model`. Both `positive` and
/// `threshold` are optional. Changing the positive class negates the scores and turns a stored
/// threshold P into 1 − P. If the values are not valid for the model, returns an error message and
/// leaves the model unchanged.
[[nodiscard]] std::expected<void, std::string> set_decision(
    const std::optional<std::string>& positive, std::optional<double> threshold,
    LinearModel& model);

/// Returns the equivalent threshold for the other class, 1 − `threshold`. Never returns 0, which is
/// not a valid threshold.
[[nodiscard]] double complement_threshold(double threshold);

}  // namespace hogwild::sgd
