#pragma once

// sgd/rows/survey/ examines the sample of rows that summarize_columns() draws. The findings of
// several parts of the rows can be merged, and then settle two decisions of a run:
//
//   guess_task()     whether numeric labels are classes (this file, and label_profiles.hpp)
//   move_to_front()  which columns the solver examines for a hidden signal (close_columns.hpp)

#include <cstdint>
#include <map>
#include <span>

#include "sgd/rows/survey/label_profiles.hpp"

namespace hogwild::sgd {

/// The number of training rows of each label.
using RowsByLabel = std::map<double, std::uint64_t>;

/// The task that is inferred from numeric labels if the user has not chosen a loss.
enum class TaskGuess : std::uint8_t {
  kClasses,
  kTargets,
  /// The labels are taken for regression targets, but may as well be the codes of classes.
  kUnclear,
};

/// Decides between classification and regression, for all formats and ways of dividing the rows.
/// `counts` and `profiles` cover all training rows. A label that only held-out rows have has the
/// count 0. See docs/reference/learning.md, "Defaults".
[[nodiscard]] TaskGuess guess_task(RowsByLabel counts, std::span<const LabelProfile> profiles);

}  // namespace hogwild::sgd
