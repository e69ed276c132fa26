#include "sgd/data/dataset/row_selection.hpp"

#include <fmt/core.h>

#include <atomic>
#include <numeric>

namespace hogwild::sgd {

// Selects either the training rows or the test rows of `batches`, as `split` says, and numbers them
// consecutively. `holdout` decides which rows are test rows.
RowSelection::RowSelection(std::span<const RowBatch> batches, std::optional<Holdout> holdout,
                           DataSplit split, std::uint64_t first_row, unsigned threads)
    : batches_(batches) {
  // Without a holdout, all rows are training rows.
  const bool has_rows = holdout || split == DataSplit::kTrain;
  for (const RowBatch& batch : batches) {
    first_number_.push_back(has_rows ? first_number_.back() + batch.row_count() : 0);
    nonzeros_ += has_rows ? batch.rows.nonzero_count() : 0;
  }
  if (holdout) apply_holdout(*holdout, split, first_row, threads);
}

/// Narrows a selection of all rows down to their `split`.
void RowSelection::apply_holdout(const Holdout& holdout, DataSplit split, std::uint64_t first_row,
                                 unsigned threads) {
  is_selected_.resize(batches_.size());
  std::vector<std::uint64_t> counts(batches_.size());
  std::atomic<std::uint64_t> all_nonzeros = 0;

  // Each thread gets adjacent batches, because starting a selector replays thousands of rows.
  const auto select = [&](std::size_t first, std::size_t last) {
    HoldoutSelector selector(holdout, first_row + first_number_[first]);
    std::uint64_t nonzeros = 0;
    for (std::size_t index = first; index < last; ++index) {
      const RowBatch& batch = batches_[index];
      std::vector<bool> is_selected(batch.row_count());
      std::uint64_t count = 0;
      for (std::size_t row = 0; row < is_selected.size(); ++row) {
        if (selector.select_next(batch.row_group(row)) != (split == DataSplit::kTest)) continue;
        is_selected[row] = true;
        ++count;
        nonzeros += batch.rows.nonzero_count(row);
      }
      is_selected_[index] = std::move(is_selected);
      counts[index] = count;
    }
    all_nonzeros += nonzeros;
  };
  parallel_for_ranges(batches_.size(), 1 + batches_.size() / threads, threads, select);

  std::partial_sum(counts.begin(), counts.end(), first_number_.begin() + 1);
  nonzeros_ = all_nonzeros;
}

std::pair<std::size_t, std::size_t> RowSelection::find_row(std::uint64_t number) const {
  const auto start = std::ranges::upper_bound(first_number_, number) - 1;
  const auto index = static_cast<std::size_t>(start - first_number_.begin());
  if (is_selected_.empty()) return {index, number - *start};

  std::size_t row = 0;
  for (std::uint64_t seen = *start; seen < number; ++row) {
    seen += is_selected_[index][row] ? 1U : 0U;
  }
  return {index, row};
}

Result<void> RowSelection::validate_batches(
    unsigned threads, const std::function<Result<void>(const RowBatch&)>& validate) const {
  const auto validate_range = [&](std::size_t first, std::size_t last, OrderedTicket& /*turn*/) {
    Result<void> valid;
    for (std::size_t index = first; index < last && valid; ++index) {
      valid = validate(batches_[index]);
    }
    return valid;
  };
  return parallel_for_ranges_ordered(batches_.size(), 1 + batches_.size() / threads, threads,
                                     validate_range);
}

bool RowSelection::has_weights() const {
  return std::ranges::any_of(batches_, &RowBatch::has_weights);
}

bool RowSelection::has_groups() const {
  return std::ranges::any_of(batches_, [](const RowBatch& batch) { return !batch.group.empty(); });
}

std::expected<void, std::string> validate_holdout(std::uint64_t held_out, std::uint64_t rows,
                                                  bool has_groups) {
  if (held_out > 0 && held_out < rows) return {};

  if (has_groups) {
    return std::unexpected(fmt::format(
        "there are too few groups: {} of {} rows would be held out; use a different fraction, "
        "--cv, or --test DATA",
        held_out, rows));
  }
  return std::unexpected(fmt::format(
      "{} of {} rows would be held out; use more rows, a different fraction, or --test DATA",
      held_out, rows));
}

}  // namespace hogwild::sgd
