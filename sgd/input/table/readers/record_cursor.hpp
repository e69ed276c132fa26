#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "sgd/input/table/readers/table_file.hpp"
#include "sgd/input/table/values/fasttext_lines.hpp"

namespace hogwild::sgd {

/// Iterates over the records in a textual TableChunk. Each record has exactly one field per column.
///
/// The cursor skips repeated header lines, which occur in concatenated files. It also skips blank
/// lines, except in plain text and in single-column tables, where a blank line is a valid record.
/// Thread safety: not thread-safe.
class RecordCursor {
 public:
  /// Creates a cursor before the first record of `chunk`, which must outlive it.
  explicit RecordCursor(const TableChunk& chunk);

  /// Advances to the next record. Returns false at the end or on an error; see status().
  [[nodiscard]] bool next();
  /// Returns the error that stopped the cursor, if any: either malformed quoting or a wrong number
  /// of fields.
  [[nodiscard]] const Result<void>& status() const { return status_; }

  /// Returns the fields of the current record. Their text remains valid for the lifetime of this
  /// cursor.
  [[nodiscard]] std::span<const std::string_view> fields() const { return fields_; }
  /// Returns fields()[index] with its surrounding whitespace intact.
  [[nodiscard]] std::string_view read_untrimmed(std::size_t index) {
    const bool is_csv_field = file_.format == InputFormat::kTable && index < file_.width();
    return is_csv_field ? reader_.read_untrimmed(index) : fields_[index];
  }
  /// Returns the text of the current record, as a view of the chunk.
  [[nodiscard]] std::string_view record() const { return record_; }
  /// Returns the line on which the current record starts.
  [[nodiscard]] std::uint64_t line() const { return line_; }
  /// Returns true if the current record may consist of several rows merged by two stray quotes.
  [[nodiscard]] bool may_join_rows() const { return may_join_rows_; }

 private:
  [[nodiscard]] bool next_line();
  [[nodiscard]] bool next_csv_record();
  [[nodiscard]] bool is_repeated_header();
  [[nodiscard]] bool fit_to_header();

  const TableFile& file_;
  std::string_view rest_;  ///< Text only: the unread lines.
  std::uint64_t line_;
  CsvReader reader_;
  FastTextSplitter fasttext_;
  std::array<std::string_view, 2> line_fields_{};
  std::span<const std::string_view> fields_;
  std::string_view record_;
  bool may_join_rows_ = false;
  Result<void> status_;
};

}  // namespace hogwild::sgd
