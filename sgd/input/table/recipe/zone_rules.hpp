// Compares the time zone rules of recipes. hash_recipe() ignores these rules, because nodes with
// different versions of them may train together, if the versions agree on the times of the rows.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/input/table/values/parse_values.hpp"

namespace hogwild::sgd {

/// Returns the zone of `recipe` that has the name of `zone`, or else `zone`.
[[nodiscard]] TimeZone find_stored_zone(const TimeZone& zone, const Recipe& recipe);

/// Returns false if a column names the same zone in both recipes, but has different rules for it.
/// Either recipe may be null.
[[nodiscard]] bool have_same_zone_rules(const SharedRecipe& a, const SharedRecipe& b);

/// Returns a hash of the UTC offsets that the zone of `column` has in the period `seen`, or at any
/// time if that period is unknown. Returns 0 if the column has no zone.
[[nodiscard]] std::uint64_t hash_zone_rules(const Column& column,
                                            const std::optional<ObservedRange>& seen);

/// Returns a column of `recipe` whose zone gives the times in one of the `ranges` other offsets
/// than they were read with, or null if there is none.
[[nodiscard]] const Column* find_disputed_zone(std::span<const ColumnRange> ranges,
                                               const Recipe& recipe);

}  // namespace hogwild::sgd
