#include "sgd/data/dataset/row_selection.hpp"

#include <fmt/core.h>

namespace hogwild::sgd {

// Selects either the training rows or the test rows of `batches`, as `split` says, and numbers them
// consecutively. `holdout` decides which rows are test rows.
RowSelection::RowSelection(std::span<const RowBatch> batches, std::optional<Holdout> holdout,
                           DataSplit split, std::uint64_t first_row)
    : batches_(batches) {
  HoldoutSelector selector(holdout.value_or(0.0), holdout ? first_row : 0);
  const bool wants_test_rows = split == DataSplit::kTest;

  std::uint64_t selected_count = 0;
  for (const RowBatch& batch : batches) {
    if (holdout) {
      std::vector<bool>& is_selected = is_selected_.emplace_back(batch.row_count());
      for (std::size_t row = 0; row < is_selected.size(); ++row) {
        const bool is_test_row = selector.select_next(batch.row_group(row));
        if (is_test_row != wants_test_rows) continue;
        is_selected[row] = true;
        ++selected_count;
        nonzeros_ += batch.rows.nonzero_count(row);
      }
    } else if (!wants_test_rows) {
      // Without a holdout, all rows are training rows.
      selected_count += batch.row_count();
      nonzeros_ += batch.rows.nonzero_count();
    }

    // The numbers of the next batch's selected rows start here.
    first_number_.push_back(selected_count);
  }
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
