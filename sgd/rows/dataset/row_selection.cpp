#include "sgd/rows/dataset/row_selection.hpp"

#include <fmt/core.h>

#include <atomic>
#include <numeric>

namespace hogwild::sgd {

// Selects either the training rows or the test rows of `batches`, as `split` says, and numbers them
// consecutively. `holdout` decides which rows are test rows.
RowSelection::RowSelection(std::span<const RowBatch> batches, std::optional<Holdout> holdout,
                           DataSplit split, std::uint64_t first_row, unsigned threads,
                           const RowStore& store)
    : batches_(batches) {
  for (const RowBatch& batch : batches) {
    first_number_.push_back(first_number_.back() + batch.row_count());
    nonzeros_ += batch.rows.nonzero_count();
  }

  if (holdout) apply_holdout(*holdout, first_row, threads, store);
  if (split == DataSplit::kTest) *this = complement();
}

RowSelection RowSelection::complement() const {
  RowSelection other = *this;
  other.selects_held_out_ = !selects_held_out_;

  std::uint64_t all_rows = 0;
  std::uint64_t all_nonzeros = 0;
  for (std::size_t index = 0; index < batches_.size(); ++index) {
    all_rows += batches_[index].row_count();
    all_nonzeros += batches_[index].rows.nonzero_count();
    other.first_number_[index + 1] = all_rows - first_number_[index + 1];
  }
  other.nonzeros_ = all_nonzeros - nonzeros_;
  return other;
}

/// Narrows a selection of all rows down to the training rows.
void RowSelection::apply_holdout(const Holdout& holdout, std::uint64_t first_row, unsigned threads,
                                 const RowStore& store) {
  // The label of a row alone has 64 bits, so this share suffices for all rows that fit into memory.
  constexpr double kMemoryShare = 1.0 / 64;
  const auto held_out = std::make_shared<HeldOutRows>();
  for (const RowBatch& batch : batches_) {
    held_out->first_word.push_back(held_out->first_word.back() + (batch.row_count() + 63) / 64);
  }
  held_out->words =
      store.share(kMemoryShare)
          .allocate_array<std::uint64_t>(held_out->first_word.back(), BlockKind::kScratch);

  // Each thread gets adjacent batches, because starting a selector replays thousands of rows.
  std::vector<std::uint64_t> counts(batches_.size());
  std::atomic<std::uint64_t> held_out_nonzeros = 0;
  const auto select = [&](std::size_t first, std::size_t last) {
    HoldoutSelector selector(holdout, first_row + first_number_[first]);
    std::uint64_t nonzeros = 0;
    for (std::size_t index = first; index < last; ++index) {
      const RowBatch& batch = batches_[index];
      const std::size_t rows = batch.row_count();
      std::uint64_t* const words = held_out->words.data() + held_out->first_word[index];
      std::fill_n(words, (rows + 63) / 64, 0);

      std::uint64_t count = rows;
      for (std::size_t row = 0; row < rows; ++row) {
        if (!selector.select_next(batch.row_group(row))) continue;
        words[row / 64] |= std::uint64_t{1} << (row % 64);
        --count;
        nonzeros += batch.rows.nonzero_count(row);
      }
      counts[index] = count;
    }
    held_out_nonzeros += nonzeros;
  };
  parallel_for_ranges(batches_.size(), 1 + batches_.size() / threads, threads, select);

  std::partial_sum(counts.begin(), counts.end(), first_number_.begin() + 1);
  nonzeros_ -= held_out_nonzeros;
  held_out_ = held_out;
}

std::pair<std::size_t, std::size_t> RowSelection::find_row(std::uint64_t number) const {
  const auto start = std::ranges::upper_bound(first_number_, number) - 1;
  const auto index = static_cast<std::size_t>(start - first_number_.begin());
  if (!held_out_) return {index, number - *start};

  const BatchMask mask = find_mask(index);
  std::size_t row = 0;
  for (std::uint64_t seen = *start; seen < number; ++row) {
    seen += mask.contains(row) ? 1U : 0U;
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

bool RowSelection::is_spilled() const {
  return std::ranges::any_of(batches_, &RowBatch::is_spilled);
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
