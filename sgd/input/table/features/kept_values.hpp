#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sgd/input/table/readers/table_file.hpp"
#include "sgd/input/table/values/record_batch.hpp"

namespace hogwild::sgd {

/// Holds the text of the columns that are copied from one chunk to the prediction output.
class KeptValues {
 public:
  /// Creates an empty table for the columns of `file` in `selection`, or for all columns if
  /// `selection` is empty.
  KeptValues(std::shared_ptr<const TableFile> file, std::vector<std::string> selection)
      : file_(std::move(file)), selection_(std::move(selection)) {}

  /// Appends the given `rows` of `columns`, which must be parallel to names().
  void add_rows(std::span<const ValueArray> columns, std::span<const std::uint32_t> rows);

  /// Returns the number of values, which is rows × columns.
  [[nodiscard]] std::size_t size() const { return offsets_.size() - 1; }
  [[nodiscard]] const TableFile& file() const { return *file_; }
  /// Returns true if the user selected the columns, or false if all columns of file() are kept.
  [[nodiscard]] bool is_selection() const { return !selection_.empty(); }
  [[nodiscard]] const std::vector<std::string>& names() const {
    return is_selection() ? selection_ : file_->names;
  }
  /// Returns the text at `row` and `column`, where `column` is an index into names().
  [[nodiscard]] std::string_view at(std::size_t row, std::size_t column) const {
    const std::size_t index = row * names().size() + column;
    return {text_.data() + offsets_[index], offsets_[index + 1] - offsets_[index] - 1};
  }
  /// Returns all values of `row`, each followed by a zero byte.
  [[nodiscard]] std::string_view view_row(std::size_t row) const {
    const std::size_t start = offsets_[row * names().size()];
    return {text_.data() + start, offsets_[(row + 1) * names().size()] - start};
  }
  /// Appends all values of `row` to `out` as they are, each followed by `delimiter`.
  void append_row(std::size_t row, char delimiter, std::string& out) const;

 private:
  std::shared_ptr<const TableFile> file_;
  std::vector<std::string> selection_;
  std::string text_;  ///< All values, row by row, each followed by a zero byte.
  /// The start offset of each value in `text_`, followed by the size of `text_`.
  std::vector<std::size_t> offsets_{0};
};

}  // namespace hogwild::sgd
