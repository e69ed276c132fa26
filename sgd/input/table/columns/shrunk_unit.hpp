#pragma once

// Detects that a numeric column has changed to a larger unit, such as from 13.5 to 0.135.
//
// Numbers that grow soon leave any margin around the training range. Numbers that shrink do not,
// because that margin usually includes 0. A small number is also no mistake by itself, so the
// encoder only counts the small numbers, and the decision is made for the whole input.

#include <span>

#include "sgd/input/table/columns/column_input.hpp"
#include "sgd/input/table/columns/number_scale.hpp"
#include "sgd/input/table/stats/table_stats.hpp"

namespace hogwild::sgd {

/// Counts the `numbers` that are much smaller than the training values of `scale`, as
/// UnexpectedValues::small. REQUIRES: `scale` has a range.
void count_small_numbers(std::span<const double> numbers, const NumberScale& scale,
                         ColumnInput& input);

/// Returns true if the small numbers in `stats` are so many that the unit has probably changed.
[[nodiscard]] bool has_shrunk(const NumberScale& scale, const ColumnStats& stats);

/// Returns true if all numbers that count as small lie below the training range of `scale`.
/// REQUIRES: `scale` has a range.
[[nodiscard]] bool are_small_numbers_outside(const NumberScale& scale);

}  // namespace hogwild::sgd
