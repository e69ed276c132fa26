#pragma once

#include <cstdint>
#include <variant>

#include "sgd/base/mix64.hpp"

namespace hogwild::sgd {

/// One of the `count` parts into which a cross-validation divides the rows.
struct Fold {
  unsigned index = 0;
  unsigned count = 1;

  /// Returns true if the row with the number `row` is in this fold. Each group of `count` rows
  /// gives one row to each fold, in a varying order, so that sorted and periodic rows are divided
  /// fairly.
  [[nodiscard]] bool contains(std::uint64_t row) const {
    return (row + mix64(row / count) % count) % count == index;
  }
};

/// Selects the training rows that become test rows: a fraction between 0 and 1, or a fold.
using Holdout = std::variant<double, Fold>;

}  // namespace hogwild::sgd
