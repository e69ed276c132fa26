#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "sgd/rows/training/value_sketch.hpp"

namespace hogwild::sgd {

class Codec;

/// The lowest and the highest distinct values of a numeric or date column, and the counts that are
/// needed to recognize placeholders among them. Merging the parts of a column gives the same result
/// however its rows are divided.
struct ExtremeValues {
  static constexpr std::size_t kPerEnd = 4;

  /// Up to kPerEnd values from each end, in ascending order, each with its number of rows.
  ValueSketch values{};
  std::uint64_t numbers = 0;  ///< The rows that have a value.
  std::uint64_t zeros = 0;

  /// Returns the extremes of a column of `rows` rows, whose distribution `sketch` approximates.
  /// Only the minimum and the maximum are exact.
  [[nodiscard]] static ExtremeValues from_sketch(const ValueSketch& sketch, std::uint64_t rows);

  /// Counts `value` in `values` if it is near an end. REQUIRES: it is finite.
  void add(WeightedValue value) {
    const bool is_inner = values.size() == 2 * kPerEnd && value.value > values[kPerEnd - 1].value &&
                          value.value < values[kPerEnd].value;
    if (!is_inner) insert(value);
  }
  /// Counts a row for each element of `column` that is not NaN.
  void add_rows(std::span<const double> column);
  /// Adds the values and the counts of another part of the column.
  void merge(const ExtremeValues& other);

 private:
  void insert(WeightedValue value);
  [[nodiscard]] bool count_known(std::span<const double> block);
};

/// Encodes or decodes `extremes`, depending on the direction of `codec`. Decoding validates them.
void code(Codec& codec, ExtremeValues& extremes);

}  // namespace hogwild::sgd
