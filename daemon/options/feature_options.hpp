#pragma once

#include <string>
#include <vector>

#include "sgd/input/table/recipe/recipe.hpp"

namespace hogwild::daemon {

/// Returns the options that give the features of `recipe` without a search, quoted for a shell.
/// Leaves out the defaults, and the kinds of the columns.
[[nodiscard]] std::vector<std::string> list_feature_options(const sgd::Recipe& recipe);

/// Returns the line that tells the user what --auto-features has chosen for `recipe`.
[[nodiscard]] std::string describe_chosen_features(const sgd::Recipe& recipe);

}  // namespace hogwild::daemon
