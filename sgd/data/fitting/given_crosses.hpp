#pragma once

#include <expected>
#include <span>
#include <string>
#include <vector>

#include "sgd/data/features/recipe.hpp"

namespace hogwild::sgd {

/// Returns the crosses that `options` name among the `columns`, each once and without its points.
/// Returns a message if one is malformed. The caller must still validate them.
///
/// With curves, a crossed number should not be limited to a straight line either. So its cross is
/// followed by one with its bins, unless `options` have another cross of the same columns.
[[nodiscard]] std::expected<std::vector<Cross>, std::string> list_given_crosses(
    const RecipeOptions& options, std::span<const Column> columns);

/// Returns what the curves and the crosses of `recipe` need from a sample of each column.
[[nodiscard]] std::vector<NumberUses> list_number_uses(const Recipe& recipe);

}  // namespace hogwild::sgd
