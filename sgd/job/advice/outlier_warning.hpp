#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "sgd/data/dataset/row_selection.hpp"
#include "sgd/data/training/standardization.hpp"
#include "sgd/table/recipe/recipe.hpp"

namespace hogwild::sgd {

/// Returns a warning that names the `outliers` that may distort the model, or an empty string.
/// `feature_ids` has the id of each feature index. With `recipe`, which may be
/// null, columns and values appear as in the table.
[[nodiscard]] std::string describe_outliers(std::span<const OutlierFeature> outliers,
                                            std::span<const std::uint32_t> feature_ids,
                                            const SharedRecipe& recipe);

/// Returns a warning for each column of `recipe`, which may be null, in which a held-out row of the
/// same batches lies far outside the range of the `training` rows. The recipe was fitted before the
/// rows were divided, so it does not know such a value from an ordinary one.
[[nodiscard]] std::vector<std::string> describe_held_out_outliers(const RowSelection& training,
                                                                  const SharedRecipe& recipe,
                                                                  unsigned threads);

}  // namespace hogwild::sgd
