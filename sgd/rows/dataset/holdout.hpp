#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <optional>
#include <span>
#include <variant>

#include "sgd/base/mix64.hpp"

namespace hogwild::sgd {

/// One of the `count` folds of a cross-validation.
struct Fold {
  unsigned index = 0;
  unsigned count = 1;
  // If the rows have groups, the fold consists of the groups in [first_group, last_group].
  std::uint32_t first_group = 0;
  std::uint32_t last_group = 0;

  /// Returns the fold with the given `index`, where `count` is the number of folds. The sorted
  /// `groups` are divided equally among the folds. Each fold is a range of group ids, and every id
  /// is in some fold, so `groups` may be just a sample.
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

  /// Returns true if row number `row` belongs to this fold. Each block of `count` consecutive rows
  /// contributes one row to each fold, in a varying order, so that sorted or periodic data is
  /// divided fairly.
  [[nodiscard]] bool contains(std::uint64_t row) const {
    const std::uint64_t rotation = mix64(row / count) % count;
    return (row + rotation) % count == index;
  }
};

/// Specifies which training rows to hold out as test rows: either a fraction between 0 and 1, or a
/// cross-validation fold.
using Holdout = std::variant<double, Fold>;

/// Decides, row by row, which rows are held out as test rows.
///
/// The decision depends only on the row's index, so the split is the same for all formats and on
/// all nodes. Every row is equally likely to be held out, and every prefix of the data contains the
/// requested fraction of test rows, rounded up or down. The sample is therefore fair even if the
/// data is sorted or periodic.
/// Source: sequential sample selection (Chromy, 1979).
///
/// If rows have groups, the decision depends only on the group, and every group is equally likely
/// to be held out.
class HoldoutSelector {
 public:
  /// Creates a selector that starts at row number `first_row`.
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

  /// Advances by one row, and returns true if it is a test row. `group` is the row's group, if any.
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

  /// The fixed-point value that represents one row in deficit_. At this scale, percentages are
  /// represented exactly.
  static constexpr std::int64_t kWholeRow = 1'000'000'000;
  /// The selection restarts at multiples of this row count, so that reading a segment does not
  /// require replaying all earlier rows. For percentages with up to two decimals, the deficit is
  /// zero at these points anyway.
  static constexpr std::uint64_t kRestartRows = 10'000;

  Holdout holdout_;
  std::uint64_t next_row_;
  /// The expected number of test rows so far, minus the number actually chosen. Always within ±1
  /// row.
  std::int64_t deficit_ = 0;
};

}  // namespace hogwild::sgd
