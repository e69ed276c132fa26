#pragma once

// Compares the keys of JSON rows with a recipe. Any key may be absent from a single row, so a
// misspelled name, or a column that the sample missed, can only be detected across many rows.

#include <expected>
#include <optional>
#include <string>
#include <vector>

#include "sgd/input/table/readers/json_table.hpp"

namespace hogwild::sgd {

/// The JSON key that holds a row's text, if the model was trained on lines of text.
inline constexpr std::string_view kTextKey = "text";

/// Returns the keys that a model with `recipe` uses as inputs.
[[nodiscard]] std::vector<std::string> list_input_keys(const Recipe& recipe);

/// Returns an error message if `keys` contains none of the inputs of `recipe`. An empty `keys` is
/// accepted.
[[nodiscard]] std::expected<void, std::string> validate_keys(const Recipe& recipe,
                                                             const JsonKeys& keys);

/// Returns a warning if any input of `recipe` is missing from `keys`.
[[nodiscard]] std::optional<std::string> describe_absent_keys(const Recipe& recipe,
                                                              const JsonKeys& keys);

/// Returns the `keys` that could produce features, but are not columns of `recipe`.
[[nodiscard]] std::vector<std::string> list_late_keys(const Recipe& recipe, const JsonKeys& keys);

/// Formats `keys` as a list for use in a message. Each key is quoted, and long keys are truncated.
[[nodiscard]] std::string format_keys(std::span<const std::string> keys);

}  // namespace hogwild::sgd
