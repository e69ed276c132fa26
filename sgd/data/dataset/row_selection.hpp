#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "sgd/base/parallel.hpp"
#include "sgd/data/dataset/holdout.hpp"
#include "sgd/data/dataset/row_batch.hpp"

namespace hogwild::sgd {

/// A view of the training rows or of the held-out rows in some batches. It numbers these rows from
/// 0, so that nothing that is computed from them depends on where the batches end.
class RowSelection {
 public:
  /// Selects the `split` of `batches`, which must outlive this object, and start at the row
  /// `first_row` of their data set. Without a `holdout`, all rows are training rows.
  explicit RowSelection(std::span<const RowBatch> batches, std::optional<Holdout> holdout = {},
                        DataSplit split = DataSplit::kTrain, std::uint64_t first_row = 0,
                        unsigned threads = 1);

  [[nodiscard]] std::span<const RowBatch> batches() const { return batches_; }
  [[nodiscard]] std::uint64_t row_count() const { return first_number_.back(); }
  [[nodiscard]] std::uint64_t nonzero_count() const { return nonzeros_; }
  /// Returns true if some batch has RowBatch::group.
  [[nodiscard]] bool has_groups() const;
  /// Returns true if some batch has sample weights.
  [[nodiscard]] bool has_weights() const;

  /// Calls visit(batch, row, number) for each selected row of batches()[index]. `row` is the
  /// position in the batch, and `number` the position among all selected rows.
  template <class Visit>
  void for_each_row(std::size_t index, const Visit& visit) const {
    std::uint64_t number = first_number_[index];
    for (std::size_t row = 0; number < first_number_[index + 1]; ++row) {
      if (is_selected_.empty() || is_selected_[index][row]) visit(batches_[index], row, number++);
    }
  }
  /// Calls visit(batch, row, number) for all selected rows, in order.
  template <class Visit>
  void for_each_row(const Visit& visit) const {
    for (std::size_t index = 0; index < batches_.size(); ++index) for_each_row(index, visit);
  }
  /// Calls visit(batch, row, number) for the selected rows with numbers in [first, last), in order.
  template <class Visit>
  void for_each_row_in(std::uint64_t first, std::uint64_t last, const Visit& visit) const {
    auto [index, row] = find_row(first);
    for (std::uint64_t number = first; number < last; ++index, row = 0) {
      const RowBatch& batch = batches_[index];
      const std::vector<bool>* const mask = is_selected_.empty() ? nullptr : &is_selected_[index];
      for (const std::uint64_t end = std::min(last, first_number_[index + 1]); number < end;
           ++row) {
        if (mask == nullptr || (*mask)[row]) visit(batch, row, number++);
      }
    }
  }

  /// Calls visit(batch, row, number) for all selected rows, on several `threads`.
  template <class Visit>
  void for_each_row_in_parallel(unsigned threads, const Visit& visit) const {
    parallel_for_ranges(
        row_count(), kCheapItemsPerTask, threads,
        [&](std::size_t first, std::size_t last) { for_each_row_in(first, last, visit); });
  }
  /// Divides the selected rows into ranges, each of which gets a Part of its own, and calls
  /// add(part, batch, row, number) for each row. Returns the parts in order. They depend neither on
  /// the `threads` nor on where the batches end.
  template <class Part, class Add>
  [[nodiscard]] std::vector<Part> fold_ranges(unsigned threads, const Add& add) const {
    return parallel_map_ranges(
        row_count(), kCheapItemsPerTask, threads, [&](std::size_t first, std::size_t last) {
          Part part{};
          for_each_row_in(first, last,
                          [&](const RowBatch& batch, std::size_t row, std::uint64_t number) {
                            add(part, batch, row, number);
                          });
          return part;
        });
  }
  /// Calls `validate` for all batches on several `threads`, and returns the error of the earliest.
  [[nodiscard]] Result<void> validate_batches(
      unsigned threads, const std::function<Result<void>(const RowBatch&)>& validate) const;

 private:
  void apply_holdout(const Holdout& holdout, DataSplit split, std::uint64_t first_row,
                     unsigned threads);
  /// Returns the batch of the selected row `number`, and the row's position in that batch.
  [[nodiscard]] std::pair<std::size_t, std::size_t> find_row(std::uint64_t number) const;

  std::span<const RowBatch> batches_;
  std::vector<std::vector<bool>> is_selected_;  ///< By batch and row; empty without a holdout.
  /// The number of the first selected row of each batch, followed by the total count.
  std::vector<std::uint64_t> first_number_{0};
  std::uint64_t nonzeros_ = 0;
};

/// Checks that holding out `held_out` of `rows` rows leaves both training and test rows.
[[nodiscard]] std::expected<void, std::string> validate_holdout(std::uint64_t held_out,
                                                                std::uint64_t rows,
                                                                bool has_groups = false);

}  // namespace hogwild::sgd
