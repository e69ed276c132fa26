#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "sgd/base/parallel.hpp"
#include "sgd/rows/dataset/holdout.hpp"
#include "sgd/rows/dataset/row_batch.hpp"
#include "sgd/rows/dataset/row_store.hpp"

namespace hogwild::sgd {

/// A view of either the training rows or the held-out rows in a list of batches. The selected rows
/// are numbered consecutively from 0, so that results do not depend on the batch boundaries.
class RowSelection {
 public:
  /// Selects the `split` of `batches`, which must outlive this object. `first_row` is the index of
  /// the first row of `batches` in the whole data set. Without a `holdout`, all rows are training
  /// rows. With a `holdout`, the selection needs one bit per row. These bits are kept in the
  /// temporary files of `store` if the data is far too large for memory.
  explicit RowSelection(std::span<const RowBatch> batches, std::optional<Holdout> holdout = {},
                        DataSplit split = DataSplit::kTrain, std::uint64_t first_row = 0,
                        unsigned threads = 1, const RowStore& store = RowStore());
  /// Returns the complementary selection: all rows of batches() that are not selected here.
  [[nodiscard]] RowSelection complement() const;

  [[nodiscard]] std::span<const RowBatch> batches() const { return batches_; }
  [[nodiscard]] std::uint64_t row_count() const { return first_number_.back(); }
  [[nodiscard]] std::uint64_t nonzero_count() const { return nonzeros_; }
  /// Returns true if any batch has group ids (RowBatch::group).
  [[nodiscard]] bool has_groups() const;
  /// Returns true if any batch has sample weights.
  [[nodiscard]] bool has_weights() const;
  /// Returns true if any batch was spilled to a file, so that a pass over the rows may read from
  /// disk.
  [[nodiscard]] bool is_spilled() const;

  /// Calls visit(batch, row, number) for each selected row of batches()[index]. `row` is the
  /// position in the batch, and `number` the position among all selected rows.
  template <class Visit>
  void for_each_row(std::size_t index, const Visit& visit) const {
    std::uint64_t number = first_number_[index];
    const BatchMask mask = find_mask(index);
    for (std::size_t row = 0; number < first_number_[index + 1]; ++row) {
      if (mask.contains(row)) visit(batches_[index], row, number++);
    }
  }
  /// Calls visit(batch, row, number) for all selected rows, in order.
  template <class Visit>
  void for_each_row(const Visit& visit) const {
    for (std::size_t index = 0; index < batches_.size(); ++index) for_each_row(index, visit);
  }
  /// Calls visit(batch, row, number), in order, for each selected row whose number is in [first,
  /// last).
  template <class Visit>
  void for_each_row_in(std::uint64_t first, std::uint64_t last, const Visit& visit) const {
    auto [index, row] = find_row(first);
    for (std::uint64_t number = first; number < last; ++index, row = 0) {
      const RowBatch& batch = batches_[index];
      const BatchMask mask = find_mask(index);
      for (const std::uint64_t end = std::min(last, first_number_[index + 1]); number < end;
           ++row) {
        if (mask.contains(row)) visit(batch, row, number++);
      }
    }
  }

  /// Splits the selected rows into ranges, creates one Part per range, and calls add(part, batch,
  /// row, number) for each row. Returns the parts in order. The result is independent of `threads`
  /// and of the batch boundaries.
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
  /// Calls `validate` on all batches in parallel, and returns the error of the first invalid batch.
  [[nodiscard]] Result<void> validate_batches(
      unsigned threads, const std::function<Result<void>(const RowBatch&)>& validate) const;

 private:
  /// A bitmap over the rows of all batches. A row's bit is set if the row is held out.
  struct HeldOutRows {
    Array<std::uint64_t> words{};
    /// The offset of each batch in `words`, followed by the end offset.
    std::vector<std::size_t> first_word{0};
  };
  /// The selection mask for the rows of one batch.
  struct BatchMask {
    /// The bitmap of held-out rows, or null if there is no holdout.
    const std::uint64_t* held_out;
    bool selects_held_out;

    [[nodiscard]] bool contains(std::size_t row) const {
      return held_out == nullptr ||
             ((held_out[row / 64] >> (row % 64) & 1U) != 0) == selects_held_out;
    }
  };

  [[nodiscard]] BatchMask find_mask(std::size_t index) const {
    return {held_out_ ? held_out_->words.data() + held_out_->first_word[index] : nullptr,
            selects_held_out_};
  }
  void apply_holdout(const Holdout& holdout, std::uint64_t first_row, unsigned threads,
                     const RowStore& store);
  /// Locates the selected row with the given `number`. Returns the index of its batch and its
  /// position within that batch.
  [[nodiscard]] std::pair<std::size_t, std::size_t> find_row(std::uint64_t number) const;

  std::span<const RowBatch> batches_;
  /// The bitmap of held-out rows, or null if there is no holdout.
  std::shared_ptr<const HeldOutRows> held_out_;
  bool selects_held_out_ = false;
  /// For each batch, the number of selected rows that precede it. An extra last element holds the
  /// total number of selected rows.
  std::vector<std::uint64_t> first_number_{0};
  std::uint64_t nonzeros_ = 0;
};

/// Checks that the training set and the test set are both non-empty. `rows` is the total number of
/// rows, and `held_out` is the number of test rows.
[[nodiscard]] std::expected<void, std::string> validate_holdout(std::uint64_t held_out,
                                                                std::uint64_t rows,
                                                                bool has_groups = false);

}  // namespace hogwild::sgd
