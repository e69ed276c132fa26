#pragma once

// Applies the rule of placeholder_rule.hpp to the columns of a table.
//
// A placeholder does not count as a number, and gets an indicator of its own, which learns any
// effect that the value has. Mistaking a genuine value for a placeholder therefore costs little.

#include <optional>
#include <span>
#include <string>

#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/rows/training/extreme_values.hpp"

namespace hogwild::sgd {

/// Sets NumberScale::placeholders of `column` from its `extremes`. Returns true if they have
/// changed. A column whose kind is declared in `options` keeps all of its values.
bool choose_placeholders(const ExtremeValues& extremes, const RecipeOptions& options,
                         Column& column);

/// Returns the note that names the placeholders of `columns`, or nullopt if they have none. If the
/// `earlier` versions of these columns are given, the note names only the new placeholders.
[[nodiscard]] std::optional<std::string> describe_placeholders(
    std::span<const Column> columns, std::span<const Column> earlier = {});

/// Returns a warning if the training rows of `stats` have placeholders that `recipe` reads as
/// numbers, as it does in a declared column. `initial` is the recipe of the --init model, or null.
[[nodiscard]] std::optional<std::string> describe_kept_placeholders(const Recipe& recipe,
                                                                    const TableStats& stats,
                                                                    const Recipe* initial);

// ── Updates ──

/// Returns `recipe` with the placeholders that first occur in the rows of `stats`, or nullopt if
/// there are none. Such a value lies outside the training range, so its new indicator is 0 in all
/// earlier rows. Use translate_features() to convert the ids of the old features.
[[nodiscard]] std::optional<Recipe> add_new_placeholders(const Recipe& recipe,
                                                         const TableStats& stats,
                                                         const RecipeOptions& options);

/// Returns a recipe with the features of `initial` that reads the new placeholders of `extended` as
/// missing, or nullopt if there are none. It serves to test the old model on the new rows.
[[nodiscard]] std::optional<Recipe> hide_new_placeholders(const Recipe& initial,
                                                          const Recipe& extended);

}  // namespace hogwild::sgd
