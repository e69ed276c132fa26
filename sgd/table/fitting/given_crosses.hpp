#pragma once

#include <expected>
#include <span>
#include <string>
#include <vector>

#include "sgd/table/recipe/recipe.hpp"

namespace hogwild::sgd {

/// Returns the crosses that `options` name among the `columns`, each once and without its points.
/// Returns a message if one is malformed. The caller must still validate them.
[[nodiscard]] std::expected<std::vector<Cross>, std::string> list_given_crosses(
    const RecipeOptions& options, std::span<const Column> columns);

/// Returns what the curves and the crosses of `recipe` need from a sample of each column.
[[nodiscard]] std::vector<NumberUses> list_number_uses(const Recipe& recipe);

}  // namespace hogwild::sgd
