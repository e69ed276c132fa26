#pragma once

// The first file of a model may say too little about a column: it is empty, or has a different
// value in each row, as the shops in a file of one day do. Such a column is ignored, but remains
// undecided, and each update looks at it again. It had no weights, so none need to be converted.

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

/// Returns `recipe` with those undecided columns decided that `options` declare, or for which
/// `sample` has the evidence. translate_features() converts the ids of its features.
///
/// The sample of a private shard is not that of the others. If `is_shard`, the recipe thus depends
/// only on the declarations, and evidence only leads to a note.
/// Errors: malformed input; those of fit_column().
[[nodiscard]] Result<ExtendedRecipe> take_up_columns(const Recipe& recipe,
                                                     const TableSample& sample,
                                                     const RecipeOptions& options, bool is_shard,
                                                     unsigned threads);

}  // namespace hogwild::sgd
