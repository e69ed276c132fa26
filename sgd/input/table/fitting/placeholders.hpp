#pragma once

// Many tables write an unknown number as −999, or an open end as 9999-12-31. Taken as a number,
// such a placeholder flattens the slope of its column. Taken as missing, it gets the column's
// indicator, which can still learn any effect that the value has. Mistaking a genuine value for a
// placeholder therefore costs little, unless it has to share that indicator with other values.

#include <optional>
#include <span>
#include <string>

#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/rows/training/extreme_values.hpp"

namespace hogwild::sgd {

/// Sets NumberScale::placeholders of `column` to those of its `extremes` that repeat and lie far
/// from all others. Returns true if there are any. A column whose kind is declared in `options`
/// keeps all of its values.
bool choose_placeholders(const ExtremeValues& extremes, const RecipeOptions& options,
                         Column& column);

/// Returns the note that names the placeholders of `columns`, or nullopt if they have none.
[[nodiscard]] std::optional<std::string> describe_placeholders(std::span<const Column> columns);

}  // namespace hogwild::sgd
