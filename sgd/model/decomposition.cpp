#include "sgd/model/decomposition.hpp"

namespace hogwild::sgd {
namespace {

/// Returns true if `side` has its average effect in `row`. Besides a new category, that holds for a
/// substitute without a level: the mean of 0 and 1 is no value, and a missing date has no weekday.
bool counts_as_average(const TableSide& side, SideLevel level, const DecodedRow& row) {
  if (side.is_slope || level.multiplier != 0.0) return false;
  return row.has_unseen_category(side.column()) || row.has_substitute(side.column());
}

}  // namespace

double Decomposition::score_cell(const CrossTable& table, const CellLevels& levels,
                                 std::size_t output) const {
  const std::uint32_t feature = table.find_feature(levels[0].index, levels[1].index);
  return levels[0].multiplier * levels[1].multiplier * find_weight_(feature, output);
}

double Decomposition::compute_rest(const CrossTable& table, const CellLevels& levels,
                                   std::size_t output) const {
  const double centred = score_cell(table, levels, output) - mean(table.slot, output);
  if (!table.is_pair()) return centred;
  return centred - compute_effect(table.sides[0], levels[0], output) -
         compute_effect(table.sides[1], levels[1], output);
}

double Decomposition::sum_cross_effects(std::size_t column, std::size_t lane,
                                        const CrossValue& value, std::size_t output) const {
  const auto is_own = [&](const TableSide& side) {
    return side.column() == column && side.lane == lane;
  };

  double sum = 0.0;
  for (const CrossTable& table : layout_.tables()) {
    if (table.is_pair()) {
      for (const TableSide& side : table.sides) {
        if (is_own(side)) sum += compute_effect(side, side.find_level(value), output);
      }
    } else if (!table.is_hashed() && is_own(table.sides[0])) {
      CellLevels levels{kUnitLevel, kUnitLevel};
      for (std::size_t i = 0; i < table.sides.size(); ++i) {
        levels[i] = table.sides[i].find_level(value);
      }
      sum += compute_rest(table, levels, output);
    }
  }
  return sum;
}

void Decomposition::impute(const DecodedRow& row, const Sink& add) const {
  for (std::size_t column = 0; column < layout_.recipe().columns.size(); ++column) {
    for (std::size_t lane = 0; lane < layout_.count_lanes(column); ++lane) {
      if (row.has_indicator(column, lane)) continue;

      // The further lanes are the calendar of a date.
      const bool is_average =
          lane == 0 ? row.has_unseen_category(column) : row.has_substitute(column);
      for (std::size_t c = 0; is_average && c < outputs_; ++c) {
        add(column, c, mean(layout_.first_slot(column) + lane, c));
      }
    }
  }

  for (const CrossTable& table : layout_.tables()) impute_cell(table, row, add);
}

void Decomposition::impute_cell(const CrossTable& table, const DecodedRow& row,
                                const Sink& add) const {
  const CellLevels levels = row.find_levels(table);
  std::array<bool, 2> is_average{};
  bool bins_substitute = false;
  for (std::size_t i = 0; i < table.sides.size(); ++i) {
    const TableSide& side = table.sides[i];
    is_average[i] = counts_as_average(side, levels[i], row);
    bins_substitute |= side.factor->has_points() && row.has_substitute(side.column());
  }

  const std::size_t term = table.features.term;
  if (is_average[0] || is_average[1]) {
    // The other column keeps the effect that it has in this pair on average.
    const std::size_t other = is_average[0] ? 1 : 0;
    const bool keeps_effect = table.is_pair() && !is_average[other];
    for (std::size_t c = 0; c < outputs_; ++c) {
      add(term, c, mean(table.slot, c));
      if (keeps_effect) add(term, c, compute_effect(table.sides[other], levels[other], c));
    }
  } else if (bins_substitute && !row.has_cell(table) && !table.is_hashed()) {
    // The row came with the cell of a missing number, which has no weight.
    for (std::size_t c = 0; c < outputs_; ++c) add(term, c, score_cell(table, levels, c));
  }
}

void Decomposition::move_effects(const DecodedRow& row, const Sink& add) const {
  for (const CrossTable& table : layout_.tables()) {
    if (!table.is_pair()) continue;

    const CellLevels levels = row.find_levels(table);
    for (std::size_t i = 0; i < levels.size(); ++i) {
      const TableSide& side = table.sides[i];
      if (counts_as_average(side, levels[i], row)) continue;
      for (std::size_t c = 0; c < outputs_; ++c) {
        const double effect = compute_effect(side, levels[i], c);
        add(side.column(), c, effect);
        add(table.features.term, c, -effect);
      }
    }
  }
}

void Decomposition::list_means(const Sink& add) const {
  for (std::size_t c = 0; c < outputs_; ++c) {
    for (std::size_t column = 0; column < layout_.recipe().columns.size(); ++column) {
      for (std::size_t lane = 0; lane < layout_.count_lanes(column); ++lane) {
        add(column, c, mean(layout_.first_slot(column) + lane, c));
      }
    }
    for (const CrossTable& table : layout_.tables()) {
      add(table.features.term, c, mean(table.slot, c));
    }
  }
}

}  // namespace hogwild::sgd
