#pragma once

// Compares the keys of JSON rows with a recipe. A row may lack any key, so only the keys of many
// rows together can show that a name is misspelled, or that a sample has missed a column.

#include <expected>
#include <optional>
#include <string>
#include <vector>

#include "sgd/table/readers/json_table.hpp"

namespace hogwild::sgd {

/// The key that holds the text in a row for a model that was trained on lines of text.
inline constexpr std::string_view kTextKey = "text";

/// Returns the keys from which a model with `recipe` takes its features.
[[nodiscard]] std::vector<std::string> list_input_keys(const Recipe& recipe);

/// Returns a message if there are `keys`, but none of them is an input of `recipe`.
[[nodiscard]] std::expected<void, std::string> validate_keys(const Recipe& recipe,
                                                             const JsonKeys& keys);

/// Returns a warning if some inputs of `recipe` are not among the `keys`.
[[nodiscard]] std::optional<std::string> describe_absent_keys(const Recipe& recipe,
                                                              const JsonKeys& keys);

/// Returns the `keys` that could give features, but are not columns of `recipe`.
[[nodiscard]] std::vector<std::string> list_late_keys(const Recipe& recipe, const JsonKeys& keys);

/// Lists `keys` for a message. Each is quoted, and shortened if it is long.
[[nodiscard]] std::string format_keys(std::span<const std::string> keys);

}  // namespace hogwild::sgd
