#include "sgd/model/term_layout.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

namespace hogwild::sgd {
namespace {

std::size_t count_column_lanes(const Column& column) {
  if (!column.traits().has_features()) return 0;
  return column.count_features().calendar > 0 ? kDateLanes : 1;
}

/// Returns the sides that `factor` gives to a cross. There is only one, except for a whole date,
/// which has a slope for its trend, and then a side for each part of the calendar.
std::vector<TableSide> list_table_sides(const Factor& factor, const Column& source) {
  if (!factor.has_slope(source)) {
    return {{.factor = &factor,
             .lane = factor.find_lane(),
             .level_count = factor.count_levels(source)}};
  }

  std::vector<TableSide> sides{{.factor = &factor, .is_slope = true}};
  for (std::size_t lane = 1; lane < count_column_lanes(source); ++lane) {
    const auto [first, count] = kCalendarParts[lane - 1];
    sides.push_back(
        {.factor = &factor, .lane = lane, .first_level = 1 + first, .level_count = count});
  }
  return sides;
}

/// Returns the tables of `cross`, without their slots and moments.
std::vector<CrossTable> list_cross_tables(const Cross& cross, std::span<const Column> columns,
                                          CrossFeatures features) {
  const Factor& first = cross.factors.front();
  const std::vector<TableSide> first_sides = list_table_sides(first, columns[first.column]);
  if (cross.factors.size() == 1) return {{.features = features, .sides = first_sides}};

  const Factor& second = cross.factors.back();
  const std::uint32_t width = second.count_levels(columns[second.column]);
  std::vector<CrossTable> tables;
  for (const TableSide& down : first_sides) {
    for (const TableSide& across : list_table_sides(second, columns[second.column])) {
      tables.push_back({features, width, {down, across}});
    }
  }
  return tables;
}

}  // namespace

bool averages_unseen_categories(const Column& column) {
  return column.traits().lists_values && column.count_features().listed <= kMaxAveragedCategories &&
         !column.has_dropped_categories();
}

bool can_impute(const Recipe& recipe) {
  const auto has_average = [](const Column& column) {
    return averages_unseen_categories(column) || count_column_lanes(column) > 1;
  };
  return !recipe.crosses.empty() || std::ranges::any_of(recipe.columns, has_average);
}

SideLevel TableSide::find_level(const CrossValue& value) const {
  if (is_slope) return {0, value.multiplier};

  const std::uint32_t level = factor->find_level(value.position) + value.placeholder;
  if (level == Factor::kNoLevel) return {};

  // A whole date numbers the values of all parts of the calendar together.
  const bool is_part_of_whole = lane > 0 && factor->view == FactorView::kWhole;
  return {is_part_of_whole ? level - kCalendarParts[lane - 1].first : level, 1.0};
}

// ── TermLayout ──

TermLayout::TermLayout(const Recipe& recipe) : recipe_(recipe), features_(recipe) {
  // Assign the rows (slots) of LinearModel::term_means, which holds mean scores. A column gets one
  // slot per lane: a date has lanes for its trend, its weekday and so on, and others at most one.
  std::size_t slots = 0;
  for (const Column& column : recipe.columns) {
    first_slots_.push_back(slots);
    slots += count_column_lanes(column);
  }

  // A cross has one table of weights per combination of lanes, and each table gets a slot for its
  // mean. If it crosses two columns (a pair), each column (side) also gets a slot for its mean
  // effect, and one for the effect of each category or bin (level).
  for (std::size_t i = 0; i < recipe.crosses.size(); ++i) {
    first_slots_.push_back(slots);
    for (auto& table : list_cross_tables(recipe.crosses[i], recipe.columns, features_.crosses[i])) {
      table.slot = slots++;
      if (table.is_pair()) {
        for (TableSide& side : table.sides) {
          side.slot = slots;
          slots += 1 + side.level_count;
        }

        // Also reserve the pair's range in RowMoments::pairs, from which these effects are fitted.
        table.first_moment = pair_moments_;
        pair_moments_ += table.sides[0].moment_count() * table.sides[1].moment_count();
      }
      tables_.push_back(std::move(table));
    }
  }
  first_slots_.push_back(slots);
}

std::size_t TermLayout::find_owner(std::size_t term) const {
  if (term < recipe_.columns.size()) return term;
  const std::vector<Factor>& factors = recipe_.crosses[term - recipe_.columns.size()].factors;
  return factors.front().column == factors.back().column ? factors.front().column : term;
}

FeatureOrigin TermLayout::locate(std::uint32_t feature) const {
  // The ids form consecutive blocks: numbers, missing flags, calendars, listed categories and
  // curves, cells of crosses, and hash buckets.
  // Within a block, the terms follow each other in order.
  using Kind = FeatureOrigin::Kind;
  if (feature >= features_.first_hashed) return {};
  if (feature >= features_.first_cell) {
    const auto cross =
        std::prev(std::ranges::upper_bound(features_.crosses, feature, {}, &CrossFeatures::first));
    return {.kind = Kind::kCell, .term = cross->term, .index = feature - cross->first};
  }

  // `search` finds the feature's column in one block. Its argument `first` selects the member that
  // has each column's first id in that block.
  const std::vector<ColumnFeatures>& columns = features_.columns;
  const auto search = [&](std::uint32_t ColumnFeatures::* first, Kind kind) {
    // Features come in random order, so this binary search avoids the branches of upper_bound().
    auto column = columns.begin();
    for (auto count = std::ssize(columns); count > 1; count -= count / 2) {
      column += count / 2 * (column[count / 2].*first <= feature);
    }
    return FeatureOrigin{.kind = kind,
                         .term = static_cast<std::uint32_t>(column - columns.begin()),
                         .index = feature - (*column).*first};
  };

  // Each block ends where the first column's part of the next block starts.
  if (feature < columns[0].missing) return search(&ColumnFeatures::value, Kind::kNumber);
  if (feature < columns[0].calendar) return search(&ColumnFeatures::missing, Kind::kMissing);
  if (feature < columns[0].listed) {
    FeatureOrigin origin = search(&ColumnFeatures::calendar, Kind::kIndicator);
    // Lane 0 of a date is its trend. The parts of the calendar, such as the weekday, follow.
    origin.lane = static_cast<std::uint8_t>(1 + find_calendar_part(origin.index));
    return origin;
  }

  FeatureOrigin origin = search(&ColumnFeatures::listed, Kind::kIndicator);
  if (!recipe_.columns[origin.term].traits().lists_values) origin.kind = Kind::kPart;
  return origin;
}

// ── DecodedRow ──

DecodedRow::DecodedRow(const TermLayout& layout)
    : recipe_(layout.recipe()), defaults_(std::max(recipe_.term_count(), 1UZ)) {
  for (std::size_t i = 0; i < recipe_.columns.size(); ++i) {
    if (!recipe_.columns[i].is_sparse()) continue;
    if (recipe_.columns[i].scale() != nullptr) {
      defaults_[i].is_missing = true;
    } else {
      defaults_[i].indices[0] = 0;
    }
  }
  clear();
}

void DecodedRow::clear() {
  terms_ = defaults_;
  may_have_hashed_category_ = false;
}

CellLevels DecodedRow::find_levels(const CrossTable& table) const {
  CellLevels levels{kUnitLevel, kUnitLevel};
  for (std::size_t i = 0; i < table.sides.size(); ++i) levels[i] = find_level(table, i);
  return levels;
}

/// Returns the level that the row has on one side of `table`.
SideLevel DecodedRow::find_level(const CrossTable& table, std::size_t side_index) const {
  const TableSide& side = table.sides[side_index];
  if (!side.factor->has_points()) {
    const TermValue& value = terms_[side.column()];
    const std::optional<std::uint32_t> index = value.indices[side.lane];
    return side.find_level({index ? *index : kMissingNumber, value.standardized});
  }

  // A cell tells the bin exactly, whereas the standardized number is rounded.
  if (const std::optional<std::uint32_t> cell = terms_[table.features.term].indices[0]) {
    return {side_index == 0 ? *cell / table.width : *cell % table.width, 1.0};
  }
  return side.find_level(
      {.position = restore_number(*side.factor), .placeholder = terms_[side.column()].placeholder});
}

/// Returns the row's original number in the column of `factor`, by undoing its standardization.
double DecodedRow::restore_number(const Factor& factor) const {
  const TermValue& value = terms_[factor.column];
  if (value.is_missing || value.placeholder > 0) return kMissingNumber;

  const NumberScale& scale = *recipe_.columns[factor.column].scale();
  const double distance = value.standardized * scale.divisor();
  const double number = scale.mean + distance;

  // Snap to a bin edge or a listed value if only the rounding of a few floats separates it from
  // the number.
  const double error = 0x1p-20 * std::abs(distance);
  const auto point = std::ranges::lower_bound(factor.points, number - error);
  return point != factor.points.end() && *point <= number + error ? *point : number;
}

bool DecodedRow::has_substitute(std::size_t column) const {
  const TermValue& value = terms_[column];
  return value.standardized == 0.0F && !value.is_missing && value.placeholder == 0 &&
         recipe_.columns[column].scale() != nullptr;
}

bool DecodedRow::has_unseen_category(std::size_t column) const {
  const Column& source = recipe_.columns[column];
  if (terms_[column].indices[0] || !averages_unseen_categories(source)) return false;

  // A hash bucket does not tell its column. In doubt, the category counts as known.
  return !may_have_hashed_category_ || !source.find_hashed_role();
}

}  // namespace hogwild::sgd
