#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/data/loading.hpp"

namespace hogwild::sgd {

/// The fields of a record of raw data, and where each begins.
struct TableRecord {
  std::vector<std::string> fields{};
  std::vector<TextPosition> positions{};
};

/// Reads comma-separated values (RFC 4180) record by record, also as spreadsheets write them.
///
/// A field in double quotes may hold delimiters, line ends, and quotes written twice; blanks around
/// the quotes are passed over. In any other field a quote is a letter: 5" pipe. Records end at LF,
/// CRLF or CR. Lines without any character are no records; nor are those at the end of the text
/// that have nothing but delimiters. A first line `sep=;` names the delimiter.
/// Threads: one.
class CsvReader {
 public:
  /// `text` must outlive it; `name` is for messages. REQUIRES: delimiter is no quote, no line end.
  CsvReader(std::string_view text, std::string name, char delimiter);

  /// The next record; false at the end and after an error.
  [[nodiscard]] bool next(TableRecord& record);
  /// Errors: the first place that is not as expected.
  [[nodiscard]] const Result<void>& status() const { return status_; }
  /// Ends the reading with an error, unless it has one. Line 0 stands for the whole file.
  void fail(TextPosition position, std::string reason);

 private:
  void read_field(std::string& field);
  void read_quoted(std::string& field);
  [[nodiscard]] bool is_at_line_end() const { return text_[at_] == '\n' || text_[at_] == '\r'; }
  void skip_blanks();
  void skip_line_end();
  [[nodiscard]] TextPosition position() const { return {line_, at_ - line_start_ + 1}; }

  // Fixed after construction.
  std::string_view text_;  ///< without what is left out at its end
  std::string name_;
  char delimiter_;
  // Where it is.
  std::size_t at_ = 0;
  std::uint64_t line_ = 1;
  std::size_t line_start_ = 0;
  Result<void> status_;
};

/// Appends a field as CSV has it: in quotes if it needs them, whatever the delimiter.
void append_field(std::string_view field, std::string& out);

/// What stands between the fields of a table: `wanted` if its first line has it; else the most
/// frequent there of comma, semicolon, tab and bar.
[[nodiscard]] char detect_delimiter(std::string_view text, char preferred = '\0');

}  // namespace hogwild::sgd
