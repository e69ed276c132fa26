#pragma once

// A model's first training file may contain too little information to infer a column's kind. The
// column may be empty, or have a different value in each row, like the shop id in a file that
// covers one day. Such a column is ignored but remains undecided, and each run with --init
// reconsiders it. Changing its kind later is safe, because an ignored column has no weights to
// convert.

#include <string>
#include <vector>

#include "sgd/input/table/readers/table_reader.hpp"
#include "sgd/input/table/recipe/recipe.hpp"

namespace hogwild::sgd {

/// The result of take_up_columns().
struct ExtendedRecipe {
  Recipe recipe;
  /// Notes for the user, one for each column that the new data provides information about.
  std::vector<std::string> notes{};
};

/// Returns a copy of `recipe` in which each undecided column is assigned a kind, if `options`
/// declares one or `sample` has enough values to infer one. Use translate_features() to convert the
/// old feature ids.
///
/// Private shards have different samples, but need the same recipe. If `is_shard` is true, only
/// declarations change the recipe, and the sample is only used for notes.
/// Errors: malformed input; any error from fit_column().
[[nodiscard]] Result<ExtendedRecipe> take_up_columns(const Recipe& recipe,
                                                     const TableSample& sample,
                                                     const RecipeOptions& options, bool is_shard,
                                                     unsigned threads);

}  // namespace hogwild::sgd
