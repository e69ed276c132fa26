#include "sgd/input/table/recipe/zone_rules.hpp"

#include <algorithm>
#include <limits>
#include <variant>
#include <vector>

#include "sgd/base/block_hash.hpp"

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
    if (zone == nullptr) return true;
    const auto match = std::ranges::find(b->columns, column.name, &Column::name);
    const TimeZone* const other = match != b->columns.end() ? find_column_zone(*match) : nullptr;
    return other == nullptr || other->name != zone->name || *other == *zone;
  });
}

std::uint64_t hash_zone_rules(const Column& column, const std::optional<ObservedRange>& seen) {
  const TimeZone* const zone = find_column_zone(column);
  if (zone == nullptr) return 0;

  // The transitions are in UTC, which is less than a day from any local time.
  constexpr double kForever = std::numeric_limits<double>::infinity();
  const NumberRange days = seen ? seen->range.widen(1.0) : NumberRange{-kForever, kForever};
  const double first = days.min * kDaySeconds;
  const double last = days.max * kDaySeconds;

  // Hash the first offset, and then the time and the new offset of each change.
  std::vector<double> rules{zone->find_offset(first)};
  for (const double time : zone->transitions) {
    const double offset = zone->find_offset(time);
    if (time > first && time <= last && offset != rules.back()) {
      rules.insert(rules.end(), {time, offset});
    }
  }
  return hash_chunk(std::as_bytes(std::span(rules)));
}

const Column* find_disputed_zone(std::span<const ColumnRange> ranges, const Recipe& recipe) {
  for (const ColumnRange& range : ranges) {
    if (range.column >= recipe.columns.size()) continue;
    const Column& column = recipe.columns[range.column];
    if (hash_zone_rules(column, range.seen) != range.zone_rules) return &column;
  }
  return nullptr;
}

}  // namespace hogwild::sgd
