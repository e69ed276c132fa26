#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/base/error.hpp"

namespace hogwild::sgd {

/// One record of CSV or text input: its fields, and the position in the text where each starts.
struct TableRecord {
  std::vector<std::string> fields{};
  std::vector<TextPosition> positions{};
};

/// Reads CSV (RFC 4180) one record at a time, and tolerates the quirks of spreadsheet exports.
///
/// A quoted field may contain delimiters, line breaks and doubled quotes, and spaces around its
/// quotes are ignored. In an unquoted field, a quote is an ordinary character, as in `5" pipe`.
/// Records end in LF, CRLF or CR. Empty lines are skipped, and so are trailing lines that contain
/// only delimiters. A first line such as `sep=;` overrides the delimiter.
/// Thread safety: not thread-safe.
class CsvReader {
 public:
  /// Creates a reader for `text`, which must outlive it. `name` is the file name for error
  /// messages.
  /// REQUIRES: `delimiter` is not a quote, CR or LF.
  CsvReader(std::string_view text, std::string name, char delimiter);

  /// Reads the next record into `record`. Returns false at the end or on an error; see status().
  [[nodiscard]] bool next(TableRecord& record);
  /// Returns the first error, or success if there was none.
  [[nodiscard]] const Result<void>& status() const { return status_; }
  /// Stops reading and records an error, unless one is already set. Line 0 means the whole file.
  void fail(TextPosition position, std::string reason);

 private:
  void read_field(std::string& field);
  void read_quoted(std::string& field);
  [[nodiscard]] bool is_at_line_end() const { return text_[at_] == '\n' || text_[at_] == '\r'; }
  void skip_blanks();
  void skip_line_end();
  [[nodiscard]] TextPosition position() const { return {line_, at_ - line_start_ + 1}; }

  // Fixed after construction.
  std::string_view text_;  ///< without trailing lines of only delimiters
  std::string name_;
  char delimiter_;
  // The current position.
  std::size_t at_ = 0;
  std::uint64_t line_ = 1;
  std::size_t line_start_ = 0;
  Result<void> status_;
};

/// Appends `field` to `out` as CSV. It is quoted if it contains a quote, a line break, or any
/// common delimiter (comma, semicolon, tab or bar).
void append_field(std::string_view field, std::string& out);

/// Guesses the delimiter of CSV `text` from its first line. Returns `preferred` if that line has
/// it, and otherwise the most frequent of comma, semicolon, tab and '|'. If the line has none of
/// them, returns `preferred`, or a comma if that is '\0'.
[[nodiscard]] char detect_delimiter(std::string_view text, char preferred = '\0');

}  // namespace hogwild::sgd
