// Divides the score of a cross between the intercept, the crossed columns and the cross itself.
//
// A cross is a table with one side per crossed column, one level per category or bin, and one
// weight per cell. For example, this pair of colour and size has four equally frequent cells:
//
//            small  large   effect
//   red        1      3       −3
//   blue       5     11       +3
//   effect    −2     +2     mean 5
//
// A large blue row scores 11 = 5 + 3 + 2 + 1. The mean 5 is assigned to the intercept, the effect 3
// to the colour, and the effect 2 to the size. The pair keeps only the remainder, 1. This table
// therefore adds 3 to sum_cross_effects() for "blue". A large row with an unseen colour has no
// cell, and impute() assigns it the score of the average colour, 5 + 2 = 7.
//
// A lane selects a part of a date, such as its weekday. Other columns have only the lane 0.

#include "sgd/model/decomposition.hpp"

namespace hogwild::sgd {
namespace {

/// Returns true if `row` has no level on `side`, and so gets the side's average effect. That
/// happens for a new category, and for a missing number whose substitute, the column's mean, has no
/// level: the mean of a 0/1 column is neither 0 nor 1, and a missing date has no weekday.
bool counts_as_average(const TableSide& side, SideLevel level, const DecodedRow& row) {
  if (side.is_slope || level.multiplier != 0.0) return false;
  return row.has_unseen_category(side.column()) || row.has_substitute(side.column());
}

}  // namespace

/// Returns weight·value for the feature of the cell of `table` at `levels`.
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
      // A cross with another column gives only the average effect of this column's level.
      for (const TableSide& side : table.sides) {
        if (is_own(side)) sum += compute_effect(side, side.find_level(value), output);
      }
    } else if (!table.is_hashed() && is_own(table.sides[0])) {
      // A cross within the column, such as its bins or its square, belongs to it entirely.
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

      // Lane 0 is the column's own value. The other lanes are the calendar parts of a date, such as
      // its weekday, and are absent if the date is missing.
      const bool is_average =
          lane == 0 ? row.has_unseen_category(column) : row.has_substitute(column);
      if (!is_average) continue;

      // In a sparse column, even an unseen category has the lowered indicator. Undo its score.
      const bool is_lowered = lane == 0 && layout_.recipe().columns[column].is_sparse();
      const std::uint32_t indicator = layout_.features().columns[column].listed;
      for (std::size_t c = 0; c < outputs_; ++c) {
        const double correction = is_lowered ? find_weight_(indicator, c) : 0.0;
        add(column, c, mean(layout_.first_slot(column) + lane, c) + correction);
      }
    }
  }

  for (const CrossTable& table : layout_.tables()) impute_cell(table, row, add);
}

/// Passes to `add` a replacement for the score of one cross, if `row` has a value there that
/// training has not seen.
void Decomposition::impute_cell(const CrossTable& table, const DecodedRow& row,
                                const Sink& add) const {
  // Find the sides on which the row has no level, as with a new category. Also look for a binned
  // number that is missing, and for which the column's mean was substituted.
  const CellLevels levels = row.find_levels(table);
  std::array<bool, 2> is_average{};
  bool has_binned_substitute = false;
  for (std::size_t i = 0; i < table.sides.size(); ++i) {
    const TableSide& side = table.sides[i];
    is_average[i] = counts_as_average(side, levels[i], row);
    has_binned_substitute |= side.factor->has_points() && row.has_substitute(side.column());
  }

  const std::size_t term = table.features.term;
  if (is_average[0] || is_average[1]) {
    // The row has no cell, and gets the mean of the table. If its other column is known, it also
    // gets the average effect of that column's level.
    const std::size_t other = is_average[0] ? 1 : 0;
    const bool keeps_effect = table.is_pair() && !is_average[other];
    for (std::size_t c = 0; c < outputs_; ++c) {
      add(term, c, mean(table.slot, c));
      if (keeps_effect) add(term, c, compute_effect(table.sides[other], levels[other], c));
    }
  } else if (has_binned_substitute && !row.has_cell(table) && !table.is_hashed()) {
    // Training has seen no missing number in this column, so the row's cell has no weight. Use the
    // cell of the bin that holds the substitute, the column's mean.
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
