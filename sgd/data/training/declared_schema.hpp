#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/data/training/training_rows.hpp"

namespace hogwild::sgd {

/// Returns `labels` as a comma-separated list, such as "-1,1".
[[nodiscard]] std::string format_label_list(std::span<const float> labels);

/// Parses a comma-separated list of 2 to kMaxOutputs distinct finite numbers, and sorts it.
/// Returns an empty list for empty text, and nullopt for invalid text.
[[nodiscard]] std::optional<std::vector<float>> parse_label_list(std::string_view text);

/// Returns the labels that occur in at least one row of `set`, in ascending order. This excludes
/// the placeholder second class of data with only one label. Empty for regression.
[[nodiscard]] std::vector<float> find_present_labels(const TrainingSet& set);

/// Extends `set` to the ascending labels `declared`, so that its model suits rows that arrive
/// later. An empty list keeps the labels of the rows. Fails and leaves `set` unchanged if a row has
/// an undeclared label, or if the model would be too large.
[[nodiscard]] std::expected<void, std::string> declare_labels(const std::vector<float>& declared,
                                                              TrainingSet& set);

/// Gives each of the 0-based `features` that `set` lacks a new index after the existing ones. Fails
/// if the model would be too large. REQUIRES: `features` is ascending.
[[nodiscard]] std::expected<void, std::string> add_features(std::span<const std::uint32_t> features,
                                                            TrainingSet& set);

}  // namespace hogwild::sgd
