#pragma once

// sgd/table/csv/ knows the syntax of CSV, and nothing about the meaning of columns.
//
//   detect_delimiter(), detect_quoting()   guess the CsvDialect from the start of a file
//   find_whole_records()                   finds where text can be cut into chunks for threads
//   CsvReader                              splits a chunk into records and fields
//   append_field(), escape_formula()       write CSV
//
// Everything here works on text in memory. Files and their headers belong to sgd/table/readers/.

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/base/error.hpp"

namespace hogwild::sgd {

/// Selects what a double quote at the start of a CSV field means.
enum class Quoting : std::uint8_t {
  kStandard,   ///< RFC 4180: it opens a field in which "" stands for a quote.
  kBackslash,  ///< Like kStandard, but \" and \\ stand for a quote and a backslash too.
  kNone,       ///< It protects neither delimiters nor line breaks.
};
/// The names of the Quoting values in options and messages.
inline constexpr std::array<std::string_view, 3> kQuotingNames{"standard", "backslash", "none"};

/// The syntax of one CSV file.
struct CsvDialect {
  char delimiter = ',';  ///< Never a quote, CR or LF.
  Quoting quoting = Quoting::kStandard;
  /// True if the file showed too few quoted fields to be sure of `quoting`.
  bool is_quoting_uncertain = false;
  /// True if `quoting` is a guess, and the lines also have equal widths with Quoting::kNone.
  bool is_also_valid_unquoted = false;
};

/// Splits CSV text into records and fields, without copying it.
///
/// Records end in LF, CRLF or CR. An empty line is a record with one empty field. Fields are
/// trimmed. A quote inside an unquoted field is an ordinary character, as in `5" pipe`.
/// Thread safety: not thread-safe.
class CsvReader {
 public:
  /// Creates a reader for `text`, which must outlive it and starts on line `first_line`.
  CsvReader(std::string_view text, CsvDialect dialect, std::uint64_t first_line = 1)
      : text_(text), dialect_(dialect), next_line_(first_line) {}

  /// Advances to the next record. Returns false at the end or on a syntax error; see status().
  [[nodiscard]] bool next();
  /// Returns the syntax error that ended reading, without a file name, or success.
  [[nodiscard]] const Result<void>& status() const { return status_; }

  /// Returns the fields of the current record. Their text is valid as long as this reader.
  [[nodiscard]] std::vector<std::string_view>& fields() { return fields_; }
  /// Returns fields()[index] with the blanks that trimming has removed.
  [[nodiscard]] std::string_view read_untrimmed(std::size_t index);
  /// Returns the text of the current record as it is in the input, without its line ending.
  [[nodiscard]] std::string_view record() const { return record_; }
  /// Returns the line on which the current record starts.
  [[nodiscard]] std::uint64_t line() const { return line_; }
  /// Returns where field `index` of the current record starts, or its last field if it has fewer.
  [[nodiscard]] TextPosition position(std::size_t index) const;
  /// Returns the number of bytes up to the start of the next record.
  [[nodiscard]] std::size_t offset() const { return at_; }
  /// Returns true if the current record has a quoted field.
  [[nodiscard]] bool has_quoted_field() const { return has_quoted_field_; }
  /// Returns true if the current record has a quote inside an unquoted field.
  [[nodiscard]] bool has_bare_quote() const;

 private:
  void read_plain_fields();
  [[nodiscard]] std::size_t skip_spaces(std::size_t from) const;
  void read_unquoted(std::size_t start, bool starts_with_quote);
  [[nodiscard]] bool read_quoted(std::size_t opening);
  [[nodiscard]] std::string_view unquote(std::size_t opening, std::size_t closing);
  [[nodiscard]] TextPosition position_at(std::size_t offset) const;

  std::string_view text_;
  CsvDialect dialect_;
  std::size_t at_ = 0;
  std::uint64_t next_line_;
  Result<void> status_;
  // The current record.
  std::string_view record_;
  std::uint64_t line_ = 0;
  bool has_quoted_field_ = false;
  std::vector<std::string_view> fields_;
  std::vector<std::size_t> starts_;    ///< The offset of each field in text_.
  std::deque<std::string> unescaped_;  ///< Holds the fields that differ from their text.
};

/// Returns the length of the longest prefix of `text` that does not end inside a quoted field, and
/// so consists of whole records. It is much faster than reading the records.
/// REQUIRES: `text` starts with a record, and ends at the end of a line.
[[nodiscard]] std::size_t find_whole_records(std::string_view text, CsvDialect dialect);

/// Returns true if `record` has several lines, most of which look like rows of `field_count`
/// fields. Two stray quotes may then have joined them.
[[nodiscard]] bool has_lines_like_rows(std::string_view record, char delimiter,
                                       std::size_t field_count);

/// Guesses the delimiter from `head`, the start of a CSV file. The candidates are `preferred` (if
/// not '\0'), tab, semicolon, bar and comma; the one that gives the first lines equal numbers of
/// fields wins. If the first line has none of them, returns `preferred` or a comma.
[[nodiscard]] char detect_delimiter(std::string_view head, char preferred = '\0');

/// Guesses the quoting from `head`, some records of a CSV file, which ends there if `is_whole`.
/// Standard quoting wins unless it fails or the quotes are evidently stray, and another one fits.
[[nodiscard]] CsvDialect detect_quoting(std::string_view head, char delimiter, bool is_whole);

/// Appends `field` to `out` as CSV. It is quoted if it contains a quote, a line break, `delimiter`,
/// or any common delimiter (comma, semicolon, tab or bar).
void append_field(std::string_view field, std::string& out, char delimiter = ',');

/// Returns `name` with an apostrophe in front if a spreadsheet would take it for a formula. Numbers
/// and bare signs stay as they are. docs/reference/formats.md says how to reverse this.
[[nodiscard]] std::string escape_formula(std::string_view name);

}  // namespace hogwild::sgd
