#pragma once

// sgd/input/table/csv/ handles CSV syntax only, and does not interpret the columns.
//
//   detect_delimiter(), detect_quoting()   guess the CsvDialect from the start of a file
//   find_whole_records()                   finds where text can be cut into chunks for threads
//   CsvReader                              splits a chunk into records and fields
//   append_field(), escape_formula()       write CSV
//
// Everything here operates on text in memory. sgd/input/table/readers/ handles files and their
// headers.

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
  kStandard,   ///< RFC 4180: the quote opens a field, in which "" is an escaped quote.
  kBackslash,  ///< Like kStandard, but \" and \\ are also escapes for a quote and a backslash.
  kNone,       ///< Quotes do not escape delimiters or line breaks.
};
/// The names of the Quoting values in options and messages.
inline constexpr std::array<std::string_view, 3> kQuotingNames{"standard", "backslash", "none"};

/// The syntax of one CSV file.
struct CsvDialect {
  char delimiter = ',';  ///< The field delimiter. It is never a quote, CR or LF.
  Quoting quoting = Quoting::kStandard;
  /// True if too few quoted fields were seen to detect `quoting` reliably.
  bool is_quoting_uncertain = false;
  /// True if `quoting` was guessed, and Quoting::kNone would also yield consistent field counts.
  bool is_also_valid_unquoted = false;
  /// True if Quoting::kStandard was guessed, and later records may still call for kBackslash.
  bool may_have_backslashes = false;
  /// The number of columns, if it is known. It only matters if the delimiter is a space. A run of
  /// spaces then counts as one, except in a record that has this many fields with its empty ones.
  std::size_t width = 0;
};

/// Splits CSV text into records and fields, without copying it.
///
/// Records end in LF, CRLF or CR. An empty line is a record with one empty field. Fields are
/// trimmed. A quote inside an unquoted field is an ordinary character, as in `5" pipe`.
/// Thread safety: not thread-safe.
class CsvReader {
 public:
  /// Creates a reader for `text`, which must outlive the reader. `first_line` is the line number of
  /// the start of `text`.
  CsvReader(std::string_view text, CsvDialect dialect, std::uint64_t first_line = 1)
      : text_(text), dialect_(dialect), next_line_(first_line) {}

  /// Advances to the next record. Returns false at the end, on a syntax error, and for more than
  /// kMaxFieldsPerRow fields; see status().
  [[nodiscard]] bool next();
  /// Returns the syntax error that stopped the reader, if any. The error does not include a file
  /// name.
  [[nodiscard]] const Result<void>& status() const { return status_; }

  /// Returns the fields of the current record. Their text remains valid for the lifetime of this
  /// reader.
  [[nodiscard]] std::vector<std::string_view>& fields() { return fields_; }
  /// Returns fields()[index] with its surrounding whitespace intact.
  [[nodiscard]] std::string_view read_untrimmed(std::size_t index);
  /// Returns the raw text of the current record, without its line ending.
  [[nodiscard]] std::string_view record() const { return record_; }
  /// Returns true if the current record is an empty line, or has only white space and no delimiter.
  [[nodiscard]] bool is_blank() const {
    return fields_.size() == 1 && fields_.front().empty() && !record_.contains('"');
  }
  /// Returns the line on which the current record starts.
  [[nodiscard]] std::uint64_t line() const { return line_; }
  /// Returns the start position of field `index` in the current record, or of the last field if
  /// `index` is out of range.
  [[nodiscard]] TextPosition position(std::size_t index) const;
  /// Returns the byte offset of the next record.
  [[nodiscard]] std::size_t offset() const { return at_; }
  /// Returns true if the current record has a quoted field.
  [[nodiscard]] bool has_quoted_field() const { return has_quoted_field_; }
  /// Returns true if the current record has a quote inside an unquoted field.
  [[nodiscard]] bool has_bare_quote() const;

 private:
  [[nodiscard]] bool read_plain_fields();
  void drop_padding();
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
  std::size_t record_start_ = 0;
  std::uint64_t line_ = 0;
  bool has_quoted_field_ = false;
  std::vector<std::string_view> fields_;
  std::vector<std::size_t> starts_;    ///< The offset of each field in text_.
  std::deque<std::string> unescaped_;  ///< Storage for fields that had to be unescaped.
};

/// Returns the length of the longest prefix of `text` that does not end inside a quoted field, and
/// so consists of whole records. It is much faster than reading the records.
/// REQUIRES: `text` starts with a record, and ends at the end of a line.
[[nodiscard]] std::size_t find_whole_records(std::string_view text, CsvDialect dialect);

/// Returns true if `record` spans several lines, most of which look like rows of `field_count`
/// fields. This suggests that two stray quotes have merged separate rows.
[[nodiscard]] bool has_lines_like_rows(std::string_view record, char delimiter,
                                       std::size_t field_count);

/// Guesses the delimiter from `head`, the start of a CSV file. The candidates are `preferred` (if
/// not '\0'), tab, semicolon, pipe and comma. Picks the candidate that splits each of the first
/// lines into the same number of fields. If the first line contains no candidate, returns
/// `preferred` if it is set, and a comma otherwise.
[[nodiscard]] char detect_delimiter(std::string_view head, char preferred = '\0');

/// Guesses the quoting style from `head`, which holds some records of a CSV file. `is_whole` is
/// true if `head` extends to the end of the file. Standard quoting is the default. Another style is
/// chosen only if it parses the text, and standard quoting either fails or encounters obviously
/// stray quotes.
[[nodiscard]] CsvDialect detect_quoting(std::string_view head, char delimiter, bool is_whole);

/// Returns the dialect for `text`, which holds later records of a file, and for all that follow.
/// Spark writes a quote as \", and the first of these may come anywhere.
/// REQUIRES: `dialect.may_have_backslashes`.
[[nodiscard]] CsvDialect detect_late_backslashes(std::string_view text, CsvDialect dialect,
                                                 bool is_whole);

/// Returns true if `field` contains a quote, a line break, `delimiter`, or any common delimiter
/// (comma, semicolon, tab or pipe).
[[nodiscard]] bool needs_quotes(std::string_view field, char delimiter);
/// Appends `field` to `out` as CSV, in quotes if needs_quotes() returns true.
void append_field(std::string_view field, std::string& out, char delimiter = ',');

/// Prefixes `name` with an apostrophe if a spreadsheet would interpret it as a formula. Numbers and
/// bare signs are left unchanged. docs/reference/formats.md explains how to reverse this.
[[nodiscard]] std::string escape_formula(std::string_view name);

}  // namespace hogwild::sgd
