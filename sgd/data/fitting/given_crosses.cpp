#include "sgd/data/fitting/given_crosses.hpp"

#include <algorithm>
#include <optional>

namespace hogwild::sgd {
namespace {

/// Returns `cross` with bins in place of its whole numeric columns, if it consists of whole columns
/// and has a numeric one.
std::optional<Cross> bin_numbers(Cross cross, std::span<const Column> columns) {
  constexpr unsigned kBinsOfOne = 32;  // enough for each hour of a day
  constexpr unsigned kBinsOfTwo = 16;
  std::vector<Factor*> numbers;
  for (Factor& factor : cross.factors) {
    if (factor.view != FactorView::kWhole) return std::nullopt;
    if (columns[factor.column].traits().is_quantity) numbers.push_back(&factor);
  }
  if (numbers.empty()) return std::nullopt;
  for (Factor* factor : numbers)
    *factor = {factor->column, FactorView::kBins, numbers.size() == 1 ? kBinsOfOne : kBinsOfTwo};
  return cross;
}

}  // namespace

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
  if (!options.has_splines) return given;
  std::vector<Cross> all;
  for (const Cross& cross : given) {
    all.push_back(cross);
    const auto has_same_columns = [&](const Cross& other) {
      return std::ranges::is_permutation(cross.factors, other.factors, {}, &Factor::column,
                                         &Factor::column);
    };
    const std::optional<Cross> binned = bin_numbers(cross, columns);
    if (binned && std::ranges::count_if(given, has_same_columns) == 1) all.push_back(*binned);
  }
  return all;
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
