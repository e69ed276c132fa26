#pragma once

// Applies --positive and --threshold. Training and the commands that read a model share one rule:
// a threshold never applies to a guessed class, because the guess may flip with other rows.

#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "sgd/model/model_file.hpp"

namespace hogwild::sgd {

/// The error message for a task that cannot have a positive class.
inline constexpr std::string_view kPositiveRequirement =
    "--positive: expected two classes, and one label in each row";

/// Returns the index of the class `given` among the two `labels`, or a message that lists both.
/// `names` are the names of the labels 1, 2, …, if they have any.
[[nodiscard]] std::expected<std::uint32_t, std::string> find_given_positive(
    std::string_view given, std::span<const float> labels, std::span<const std::string> names);

/// Returns the error message for a threshold that could be meant for either of the two `labels`.
[[nodiscard]] std::string describe_ambiguous_threshold(std::span<const float> labels,
                                                       std::span<const std::string> names);

/// Sets the `positive` class and the `threshold` of a trained `model`, as far as they are given.
/// Naming the other class negates the scores, and turns a stored threshold P into 1 − P.
/// Returns a message, and leaves the model unchanged, if the values do not suit the model.
[[nodiscard]] std::expected<void, std::string> set_decision(
    const std::optional<std::string>& positive, std::optional<double> threshold,
    LinearModel& model);

/// Returns the threshold of the other class, 1 − `threshold`, but never the invalid value 0.
[[nodiscard]] double complement_threshold(double threshold);

}  // namespace hogwild::sgd
