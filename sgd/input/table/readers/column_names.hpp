#pragma once

// Users, models and files often spell the name of a column differently; see NameIndex. Options take
// the spelling of the table or the model, and the keys of JSON rows take that of the model. Files
// with a header keep their spelling, and TableFile::match_field() finds their columns.

#include <string>
#include <vector>

#include "sgd/input/table/json/json_rows.hpp"
#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/input/table/values/name_index.hpp"

namespace hogwild::sgd {

/// The name of the label column, unless the user chooses another.
inline constexpr const char* kDefaultLabelColumn = "label";

/// Returns the names of the columns of `recipe`, followed by the name of its label column.
[[nodiscard]] std::vector<std::string> list_column_names(const Recipe& recipe);

/// Returns `options` with the label and the declared columns spelled as in `names`.
[[nodiscard]] RecipeOptions respell_columns(RecipeOptions options,
                                            const std::vector<std::string>& names);

/// Renames the keys of `rows` that are other spellings of `wanted` names. Spellings that occur
/// together in a row are different columns, and keep their names.
void respell_keys(const NameIndex& wanted, JsonRows& rows);

}  // namespace hogwild::sgd
