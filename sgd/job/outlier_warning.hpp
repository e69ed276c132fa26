#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "sgd/data/training/standardization.hpp"
#include "sgd/table/recipe/recipe.hpp"

namespace hogwild::sgd {

/// Returns a warning that names the `outliers` that may distort the model, or an empty string.
/// `feature_ids` has the id of each feature index. With `recipe`, which may be
/// null, columns and values appear as in the table.
[[nodiscard]] std::string describe_outliers(std::span<const OutlierFeature> outliers,
                                            std::span<const std::uint32_t> feature_ids,
                                            const SharedRecipe& recipe);

}  // namespace hogwild::sgd
