#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <optional>
#include <span>
#include <variant>

#include "sgd/base/mix64.hpp"

namespace hogwild::sgd {

/// One of the `count` parts into which a cross-validation divides the rows.
struct Fold {
  unsigned index = 0;
  unsigned count = 1;
  // If the rows have groups, the fold consists of the groups in [first_group, last_group].
  std::uint32_t first_group = 0;
  std::uint32_t last_group = 0;

  /// Returns the fold `index` of `count`, with an equal share of the ascending `groups`. These
  /// may be a sample, because the folds also cover all groups between and beyond them.
  /// REQUIRES: `groups` is empty, or has at least `count` elements.
  [[nodiscard]] static Fold create(unsigned index, unsigned count,
                                   std::span<const std::uint32_t> groups) {
    if (groups.empty()) return {.index = index, .count = count};
    const auto find_start = [&](unsigned fold) { return groups[fold * groups.size() / count]; };
    return {.index = index,
            .count = count,
            .first_group = index == 0 ? 0 : find_start(index),
            .last_group = index + 1 == count ? UINT32_MAX : find_start(index + 1) - 1};
  }

  /// Returns true if the row with the number `row` is in this fold. Each run of `count` rows
  /// gives one row to each fold, in a varying order,
  /// so that sorted and periodic rows are divided fairly.
  [[nodiscard]] bool contains(std::uint64_t row) const {
    const std::uint64_t rotation = mix64(row / count) % count;
    return (row + rotation) % count == index;
  }
};

/// Selects the training rows that become test rows: a fraction between 0 and 1, or a fold.
using Holdout = std::variant<double, Fold>;

/// Decides for one row after the other whether it is held out.
///
/// Only a row's index decides, so all formats and nodes split alike. Each row has the same chance
/// to be held out, and every prefix of the rows has its share of test rows, rounded up or down.
/// Sorted and periodic rows therefore give a fair sample too.
/// Source: sequential sample selection (Chromy, 1979).
///
/// For a row with a group, only the group decides. Each group has the same chance.
class HoldoutSelector {
 public:
  /// Starts at the row with the number `first_row`.
  explicit HoldoutSelector(Holdout holdout, std::uint64_t first_row = 0)
      : holdout_(holdout), next_row_(first_row - first_row % kRestartRows) {
    count_next(first_row % kRestartRows);  // Replay the decisions since the last restart.
  }

  /// Advances by `rows` rows, and returns how many of them are test rows.
  std::uint64_t count_next(std::uint64_t rows) {
    std::uint64_t count = 0;
    for (std::uint64_t i = 0; i < rows; ++i) count += select_next() ? 1U : 0U;
    return count;
  }

  /// Returns true if the next row, which may have a `group`, is a test row.
  [[nodiscard]] bool select_next(std::optional<std::uint32_t> group = std::nullopt) {
    const std::uint64_t row = next_row_++;
    if (group) return select_group(*group);
    if (const Fold* fold = std::get_if<Fold>(&holdout_)) return fold->contains(row);
    return select_by_fraction(row);
  }

 private:
  /// Decides at random whether `row` is a test row, and updates the deficit of test rows.
  bool select_by_fraction(std::uint64_t row) {
    if (row % kRestartRows == 0) deficit_ = 0;
    const std::int64_t share = std::llround(std::get<double>(holdout_) * kWholeRow);

    // In units of rows, the probability is (share + min(deficit, 0)) / (1 − |deficit|). It forces a
    // selection before the deficit reaches +1, and forbids one that would take the deficit to −1.
    const std::int64_t numerator = share + std::min<std::int64_t>(deficit_, 0);
    const std::int64_t denominator = kWholeRow - std::abs(deficit_);
    const auto random = static_cast<std::int64_t>(mix64(~row) % kWholeRow);
    const bool is_chosen = random * denominator < numerator * kWholeRow;

    deficit_ += share - (is_chosen ? kWholeRow : 0);
    return is_chosen;
  }

  /// Returns true if the rows of `group` are test rows.
  [[nodiscard]] bool select_group(std::uint32_t group) const {
    if (const Fold* fold = std::get_if<Fold>(&holdout_)) {
      return fold->first_group <= group && group <= fold->last_group;
    }

    const std::uint64_t random_53_bits = mix64(group + std::uint64_t{1}) >> 11U;
    return static_cast<double>(random_53_bits) < std::get<double>(holdout_) * 0x1p53;
  }

  /// One row in the fixed-point unit of deficit_, in which percentages are exact.
  static constexpr std::int64_t kWholeRow = 1'000'000'000;
  /// The selection starts afresh at multiples of this number, so a segment need not replay all
  /// earlier rows. A percentage with two decimals has no deficit there anyway.
  static constexpr std::uint64_t kRestartRows = 10'000;

  Holdout holdout_;
  std::uint64_t next_row_;
  std::int64_t deficit_ = 0;  ///< the test rows that are due but not chosen; within ±1 row
};

}  // namespace hogwild::sgd
