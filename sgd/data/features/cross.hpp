#pragma once

// A cross multiplies each CrossFactor of one column with each of another, and hashes the products.

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>

#include "sgd/data/features/recipe.hpp"

namespace hogwild::sgd {

/// Adds the features of recipe.crosses[cross] to `block`, which has the factors of its columns.
void encode_cross(const Recipe& recipe, std::size_t cross, FeatureBlock& block,
                  NameProposals& names);

/// Describes, by feature, all products of listed values that hash to one of the ascending
/// `features`. Skips crosses with more than 2^18 products.
[[nodiscard]] std::multimap<std::uint32_t, FeatureDescription> list_products(
    const Recipe& recipe, std::span<const std::uint32_t> features);

}  // namespace hogwild::sgd
