#pragma once

#include <expected>
#include <string>
#include <vector>

#include "sgd/data/features/recipe.hpp"

namespace hogwild::sgd {

/// Returns a recipe for the rows of all shards, given the recipes that they have fitted on their
/// own rows. It has all their classes and categories, and their pooled statistics. A column that
/// some shards ignore, as they do an empty one, is read as the others read it.
///
/// Returns a message for the user if the shards differ in their options, their columns, or the kind
/// of a column. REQUIRES: `parts` is not empty and has no null.
[[nodiscard]] std::expected<Recipe, std::string> merge_recipes(
    const std::vector<SharedRecipe>& parts);

}  // namespace hogwild::sgd
