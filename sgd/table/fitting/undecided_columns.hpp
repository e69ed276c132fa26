#pragma once

// The first file of a model may say too little about a column: it is empty, or has a different
// value in each row, as the shops in a file of one day do. Such a column is ignored, but remains
// undecided, and each run with --init looks at it again. It had no weights to convert.

#include <string>
#include <vector>

#include "sgd/table/readers/table_reader.hpp"
#include "sgd/table/recipe/recipe.hpp"

namespace hogwild::sgd {

/// The result of take_up_columns().
struct ExtendedRecipe {
  Recipe recipe;
  std::vector<std::string> notes{};  ///< For the user, on each column with new evidence.
};

/// Returns a copy of `recipe` in which an undecided column gets a kind if `options` declare one, or
/// if `sample` has enough values to infer one. translate_features() converts the old feature ids.
///
/// Private shards have different samples, but need the same recipe. So if `is_shard`, only the
/// declarations change the recipe, and the sample only leads to notes.
/// Errors: malformed input; those of fit_column().
[[nodiscard]] Result<ExtendedRecipe> take_up_columns(const Recipe& recipe,
                                                     const TableSample& sample,
                                                     const RecipeOptions& options, bool is_shard,
                                                     unsigned threads);

}  // namespace hogwild::sgd
