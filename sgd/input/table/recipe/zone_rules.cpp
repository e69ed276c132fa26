#include "sgd/input/table/recipe/zone_rules.hpp"

#include <algorithm>
#include <variant>

#include "sgd/input/table/recipe/recipe.hpp"

namespace hogwild::sgd {
namespace {

const TimeZone* find_column_zone(const Column& column) {
  const auto* const dates = std::get_if<DateColumn>(&column.reading);
  return dates != nullptr && dates->zone ? &*dates->zone : nullptr;
}

}  // namespace

TimeZone find_stored_zone(const TimeZone& zone, const Recipe& recipe) {
  for (const Column& column : recipe.columns) {
    const TimeZone* const stored = find_column_zone(column);
    if (stored != nullptr && stored->name == zone.name) return *stored;
  }
  return zone;
}

bool have_same_zone_rules(const SharedRecipe& a, const SharedRecipe& b) {
  if (!a || !b) return true;
  return std::ranges::all_of(a->columns, [&](const Column& column) {
    const TimeZone* const zone = find_column_zone(column);
    return zone == nullptr || *zone == find_stored_zone(*zone, *b);
  });
}

}  // namespace hogwild::sgd
