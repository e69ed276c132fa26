// Compares the time zone rules of recipes. hash_recipe() ignores these rules, because nodes with
// different versions of them may train together. All then use those of the run.
#pragma once

#include "sgd/input/table/recipe/recipe_types.hpp"
#include "sgd/input/table/values/parse_values.hpp"

namespace hogwild::sgd {

/// Returns the zone of `recipe` that has the name of `zone`, or else `zone`.
[[nodiscard]] TimeZone find_stored_zone(const TimeZone& zone, const Recipe& recipe);

/// Returns false if both recipes have a zone of the same name, but with different rules. Either may
/// be null.
[[nodiscard]] bool have_same_zone_rules(const SharedRecipe& a, const SharedRecipe& b);

}  // namespace hogwild::sgd
