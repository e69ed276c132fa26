#pragma once

#include <expected>
#include <span>
#include <string>
#include <vector>

#include "sgd/input/table/recipe/recipe.hpp"

namespace hogwild::sgd {

/// Parses the crosses in `options` against `columns`, and returns them without duplicates. Their
/// points are not fitted yet, and the caller must still validate them. Returns an error message if
/// a cross is malformed.
[[nodiscard]] std::expected<std::vector<Cross>, std::string> list_given_crosses(
    const RecipeOptions& options, std::span<const Column> columns);

/// Returns, for each column, the sample summaries needed to fit the curves and crosses of `recipe`.
[[nodiscard]] std::vector<NumberUses> list_number_uses(const Recipe& recipe);

}  // namespace hogwild::sgd
