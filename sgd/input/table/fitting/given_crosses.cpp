#include "sgd/input/table/fitting/given_crosses.hpp"

#include <algorithm>

namespace hogwild::sgd {

std::expected<std::vector<Cross>, std::string> list_given_crosses(const RecipeOptions& options,
                                                                  std::span<const Column> columns) {
  std::vector<std::string> names;
  for (const Column& column : columns) names.push_back(column.name);

  std::vector<Cross> given;
  for (const std::string& text : options.crosses) {
    const auto cross = Cross::parse(text, names);
    if (!cross) return std::unexpected(cross.error());
    if (std::ranges::count(given, *cross) == 0) given.push_back(*cross);
  }
  return given;
}

std::vector<NumberUses> list_number_uses(const Recipe& recipe) {
  std::vector<NumberUses> uses;
  for (const Column& column : recipe.columns) {
    const bool is_quantity = column.traits().is_quantity;
    uses.push_back({.has_knots = recipe.has_splines && is_quantity,
                    .has_bins = recipe.has_auto_features,
                    .has_values = recipe.has_auto_features && is_quantity});
  }

  for (const Cross& cross : recipe.crosses) {
    for (const Factor& factor : cross.factors) {
      uses[factor.column].has_bins |= factor.view == FactorView::kBins;
      uses[factor.column].has_values |= factor.view == FactorView::kValues;
    }
  }
  return uses;
}

}  // namespace hogwild::sgd
