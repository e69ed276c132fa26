#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/rows/dataset/row_selection.hpp"
#include "sgd/rows/training/standardization.hpp"

namespace hogwild::sgd {

/// Returns a warning about any `outliers` that may distort the model, or an empty string if there
/// are none. `feature_ids` maps feature indices to ids. If `recipe` is not null, the warning uses
/// the table's column names and original values.
[[nodiscard]] std::string describe_outliers(std::span<const OutlierFeature> outliers,
                                            std::span<const std::uint32_t> feature_ids,
                                            const SharedRecipe& recipe);

/// Returns a warning for up to five columns of `recipe` in which a held-out value lies far outside
/// the range of the `training` rows. The held-out rows are the remaining rows of the same batches.
/// The recipe was fitted before the rows were split, so it treats such a value as ordinary.
/// `recipe` may be null.
[[nodiscard]] std::vector<std::string> describe_held_out_outliers(const RowSelection& training,
                                                                  const SharedRecipe& recipe,
                                                                  unsigned threads);

}  // namespace hogwild::sgd
