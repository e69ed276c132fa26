#include "sgd/rows/survey/task_guess.hpp"

#include <algorithm>
#include <cmath>
#include <ranges>

#include "sgd/rows/dataset/labels.hpp"

namespace hogwild::sgd {
namespace {

std::uint64_t count_labelled_rows(const RowsByLabel& counts, std::uint64_t min_rows_per_label = 1) {
  std::uint64_t total = 0;
  for (const std::uint64_t rows : std::views::values(counts)) {
    if (rows >= min_rows_per_label) total += rows;
  }
  return total;
}

/// Returns true if the labels are many whole numbers, other than years.
bool may_be_codes(const RowsByLabel& counts) {
  constexpr double kFirstYear = 1800;
  constexpr double kLastYear = 2100;
  const auto labels = std::views::keys(counts);
  const auto is_whole = [](double label) { return label == std::nearbyint(label); };
  const auto is_year = [](double label) { return label >= kFirstYear && label <= kLastYear; };
  return counts.size() > kManyClasses && std::ranges::all_of(labels, is_whole) &&
         !std::ranges::all_of(labels, is_year);
}

}  // namespace

TaskGuess guess_task(RowsByLabel counts, std::span<const LabelProfile> profiles) {
  const std::size_t class_count = counts.size();
  std::erase_if(counts, [](const auto& label) { return label.second == 0; });

  // Most labels decide the task by themselves.
  if (!look_like_targets(counts)) return TaskGuess::kClasses;
  const std::uint64_t rows = count_labelled_rows(counts);
  if (!may_be_codes(counts) || has_too_many_classes(class_count, rows)) {
    return TaskGuess::kTargets;
  }

  // Classes repeat, and the features can judge only labels that do. The shares are heuristics.
  constexpr double kMinShareOfClasses = 0.5;
  constexpr double kMinShareForDoubt = 0.9;
  const double repeated_share =
      static_cast<double>(count_labelled_rows(counts, LabelProfile::kMinRows)) /
      static_cast<double>(rows);
  if (repeated_share < kMinShareOfClasses) return TaskGuess::kTargets;

  const LabelOrder order = judge_label_order(profiles);
  if (order == LabelOrder::kArbitrary) return TaskGuess::kClasses;
  const bool is_unclear = order == LabelOrder::kUnclear && repeated_share >= kMinShareForDoubt;
  return is_unclear ? TaskGuess::kUnclear : TaskGuess::kTargets;
}

}  // namespace hogwild::sgd
