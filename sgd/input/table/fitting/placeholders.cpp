#include "sgd/input/table/fitting/placeholders.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "sgd/rows/training/placeholder_rule.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the ascending placeholders among the `extremes` of `column`.
std::vector<double> list_placeholders(const Column& column, const ExtremeValues& extremes,
                                      bool is_crossed) {
  const PlaceholderContext context{.is_date = !column.traits().is_quantity,
                                   .is_crossed = is_crossed};
  std::vector<double> values;
  for (const Placeholder each : find_placeholders(extremes, context)) values.push_back(each.value);
  return values;
}

/// Returns the placeholders among the `extremes` of new rows that `column` reads as numbers. The
/// values within the `earlier` range of training, if there is one, count as ordinary.
std::vector<double> list_unknown_placeholders(const Column& column, ExtremeValues extremes,
                                              std::optional<NumberRange> earlier, bool is_crossed) {
  const auto is_known = [&](double value) { return column.scale()->find_placeholder(value) > 0; };
  if (earlier) {
    std::erase_if(extremes.values, [&](WeightedValue each) { return is_known(each.value); });
    constexpr double kRowsPerEnd = 2;  // A single row would pass for an outlier.
    extremes.add({.value = earlier->min, .weight = kRowsPerEnd});
    extremes.add({.value = earlier->max, .weight = kRowsPerEnd});
  }

  std::vector<double> values = list_placeholders(column, extremes, is_crossed);
  std::erase_if(values, [&](double value) {
    return is_known(value) || (earlier && !earlier->excludes(value));
  });
  return values;
}

/// Returns the placeholders of `column` that its `earlier` version lacks. That may be null.
std::vector<double> list_added_placeholders(const Column& column, const Column* earlier) {
  if (column.scale() == nullptr) return {};
  std::vector<double> values = column.scale()->placeholders;
  if (const NumberScale* const known = earlier != nullptr ? earlier->scale() : nullptr) {
    std::erase_if(values, [known](double value) { return known->find_placeholder(value) > 0; });
  }
  return values;
}

/// Returns the factors of the crosses of `recipe` that read Recipe::columns[index].
std::vector<Factor> list_column_factors(const Recipe& recipe, std::size_t index) {
  std::vector<Factor> factors;
  for (const Cross& cross : recipe.crosses) {
    for (const Factor& factor : cross.factors) {
      if (factor.column == index) factors.push_back(factor);
    }
  }
  return factors;
}

std::string format_placeholder(const Column& column, double value) {
  return fmt::format(R"({} in column "{}")", column.format_exactly(value), column.name);
}

}  // namespace

bool choose_placeholders(const ExtremeValues& extremes, const RecipeOptions& options,
                         Column& column) {
  NumberScale* const scale = column.scale();
  if (scale == nullptr || options.find_declaration(column.name) != nullptr) return false;

  // The column is neither declared nor the label, so only a cross can name it.
  const bool is_crossed = options.names_column(column.name);
  std::vector<double> found = list_placeholders(column, extremes, is_crossed);
  if (found == scale->placeholders) return false;

  scale->placeholders = std::move(found);
  scale->placeholder_indicators = static_cast<std::uint32_t>(scale->placeholders.size());
  return true;
}

std::optional<std::string> describe_placeholders(std::span<const Column> columns,
                                                 std::span<const Column> earlier) {
  const Column* example = nullptr;
  std::vector<std::string> findings;
  for (std::size_t i = 0; i < columns.size(); ++i) {
    const Column* const before = i < earlier.size() ? &earlier[i] : nullptr;
    for (const double value : list_added_placeholders(columns[i], before)) {
      if (example == nullptr) example = &columns[i];
      findings.push_back(format_placeholder(columns[i], value));
    }
  }
  if (example == nullptr) return std::nullopt;

  return fmt::format(
      "these values are read as placeholders, each with a weight of its own, because they repeat "
      "and are far from all others: {}; use --columns '{}={}' to keep a column's values",
      format_name_list(findings), example->name, example->traits().name);
}

std::optional<std::string> describe_kept_placeholders(const Recipe& recipe, const TableStats& stats,
                                                      const Recipe* initial) {
  std::vector<std::string> findings;
  for (std::size_t i = 0; i < recipe.columns.size(); ++i) {
    const Column& column = recipe.columns[i];
    if (column.scale() == nullptr) continue;

    const NumberScale* const earlier = initial != nullptr ? initial->columns[i].scale() : nullptr;
    const std::optional<NumberRange> range = earlier != nullptr ? earlier->range : std::nullopt;
    for (const double value :
         list_unknown_placeholders(column, stats.column(i).extremes, range, /*is_crossed=*/false)) {
      findings.push_back(format_placeholder(column, value));
    }
  }
  if (findings.empty()) return std::nullopt;

  return fmt::format(
      "these values repeat and are far from all others, but are used unchanged and can distort the "
      "model: {}; if they stand for missing values, leave the fields empty",
      format_name_list(findings));
}

std::optional<Recipe> add_new_placeholders(const Recipe& recipe, const TableStats& stats,
                                           const RecipeOptions& options) {
  std::optional<Recipe> extended;
  for (std::size_t i = 0; i < recipe.columns.size(); ++i) {
    const Column& column = recipe.columns[i];
    const NumberScale* const scale = column.scale();
    if (scale == nullptr || !scale->range || options.find_declaration(column.name) != nullptr) {
      continue;
    }

    // Bins have a level for each placeholder, and an update cannot add levels to a cross.
    const std::vector<Factor> factors = list_column_factors(recipe, i);
    if (std::ranges::any_of(factors, &Factor::has_points)) continue;

    const std::vector<double> found = list_unknown_placeholders(
        column, stats.column(i).extremes, scale->range, /*is_crossed=*/!factors.empty());
    const bool has_room =
        scale->placeholders.size() + found.size() <= NumberScale::kMaxPlaceholders;
    if (found.empty() || !has_room) continue;

    if (!extended) extended = recipe;
    NumberScale& grown = *extended->columns[i].scale();
    grown.placeholders.insert_range(grown.placeholders.begin() + grown.placeholder_indicators,
                                    found);
    grown.placeholder_indicators += static_cast<std::uint32_t>(found.size());
  }

  if (extended) {
    extended->unweighted_features =
        translate_features(recipe.unweighted_features, recipe, *extended);
  }
  return extended;
}

std::optional<Recipe> hide_new_placeholders(const Recipe& initial, const Recipe& extended) {
  std::optional<Recipe> hiding;
  for (std::size_t i = 0; i < initial.columns.size(); ++i) {
    if (initial.columns[i].scale() == nullptr) continue;
    const std::vector<double> added =
        list_added_placeholders(extended.columns[i], &initial.columns[i]);
    if (added.empty()) continue;

    if (!hiding) hiding = initial;
    hiding->columns[i].scale()->placeholders.append_range(added);
  }
  return hiding;
}

}  // namespace hogwild::sgd
