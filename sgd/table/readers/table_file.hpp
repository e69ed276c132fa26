#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/table/csv/csv_reader.hpp"
#include "sgd/table/recipe/recipe.hpp"

namespace hogwild::sgd {

class ArrowBatch;

/// The field index that means "no such column".
inline constexpr std::size_t kNoField = static_cast<std::size_t>(-1);

/// The syntax and the column names of one file of a table or of text. A line of text is a record of
/// two unnamed fields: the label, which may be empty, and the text.
struct TableFile {
  std::string name{};  ///< For messages.
  bool is_one_of_several = false;
  InputFormat format = InputFormat::kTable;
  bool is_binary = false;  ///< True if each chunk is an ArrowBatch, and not text.
  bool is_json = false;  ///< True for JSON Lines, where a chunk may have other columns than these.
  CsvDialect dialect{};
  bool is_quoting_pending = false;  ///< True until a quote shows how the file uses quotes.
  char decimal_separator = '.';
  bool has_header = false;            ///< True if the file names its columns itself.
  std::size_t header_bytes = 0;       ///< The length of the text before the first record.
  std::vector<std::string> header{};  ///< The header's fields as they are written.
  std::vector<std::string> names{};   ///< One per column: unique, or empty if it has no name.
  std::unordered_map<std::string, std::size_t> fields{};  ///< The inverse of `names`.
  std::set<std::string> nested_names{};  ///< The `names` that are fields of objects, such as a.b.
  bool has_bare_quotes = false;      ///< True if unquoted fields contain quotes, as in `5" pipe`.
  bool has_labeled_lines = false;    ///< Text only: true if the first lines have a label.
  std::vector<std::string> notes{};  ///< The guesses that the user should know about.
  /// The values of the last columns of `names`, which come from the path and not from the records.
  std::vector<std::string> partition_values{};

  /// Returns the number of fields in the text of a record.
  [[nodiscard]] std::size_t width() const { return names.size() - partition_values.size(); }
  /// Returns the index of the field that holds the column `column_name`, or kNoField.
  [[nodiscard]] std::size_t find_field(const std::string& column_name) const {
    const auto found = fields.find(column_name);
    return found == fields.end() ? kNoField : found->second;
  }
};

/// What is known about a file of CSV or text before it is read.
struct TableHints {
  InputFormat format = InputFormat::kTable;
  CsvOptions csv{};
  const Recipe* recipe = nullptr;  ///< Null while the recipe is being fitted.
};

/// Detects the syntax and the column names of the file `name` from `head`, its first lines.
///
/// `is_whole` says that there are no more lines. `first` is the first file of the same input, or
/// null; a later file without a header has its columns. Fails if the text is not UTF-8, if the
/// header is malformed, or if a file without a header has a different width than the recipe.
[[nodiscard]] Result<TableFile> inspect_table(std::string name, std::string_view head,
                                              bool is_whole, const TableHints& hints,
                                              const TableFile* first = nullptr);

/// Returns the description of the binary file `name`, whose batches have the columns of `first`.
[[nodiscard]] TableFile describe_binary_table(std::string name, const ArrowBatch& first,
                                              const TableHints& hints);

/// Adds a column for each directory `NAME=VALUE` in the name of `file`, as Hive and Spark write
/// them, unless the file has a column of that name.
void add_partition_columns(TableFile& file);

/// Detects the quoting of `file` from `text`, the first of its records that contain a quote.
/// `is_whole` says that the file ends with `text`.
void settle_quoting(std::string_view text, bool is_whole, TableFile& file);

/// Consecutive whole records of one file. It is the unit of work of a thread.
struct TableChunk {
  std::shared_ptr<const TableFile> file{};
  TextBuffer text{};
  std::size_t header_bytes = 0;  ///< The length of the text to skip, at the start of a file.
  std::uint64_t first_line = 1;  ///< The line on which `text` starts.
  std::uint64_t line_count = 0;
  bool has_true_lines = true;  ///< False if first_line counts from the middle of the file.
};

/// Returns all of `text` as one chunk, as if it were the file `name`. Fails like inspect_table().
[[nodiscard]] Result<TableChunk> make_table_chunk(std::string name, TextBuffer text,
                                                  const TableHints& hints);

/// Sets `file.decimal_separator` from the numbers in `chunks`, which are parts of that file.
///
/// Values such as 2,5 decide. If there are only values such as 2,125, a file with the delimiter of
/// the training data also has its separator. In any other file, the reading that lies closer to the
/// training data wins, and a note says so.
void detect_decimal_separator(std::span<const TableChunk> chunks, const TableHints& hints,
                              TableFile& file);

/// Iterates over the records of a TableChunk of text, and gives each exactly one field per column.
///
/// It skips repetitions of the header, as in concatenated files. It also skips blank lines, unless
/// a blank line is a valid record: in text, and in a table with one column.
/// Thread safety: not thread-safe.
class RecordCursor {
 public:
  /// Creates a cursor before the first record of `chunk`, which must outlive it.
  explicit RecordCursor(const TableChunk& chunk);

  /// Advances to the next record. Returns false at the end or on an error; see status().
  [[nodiscard]] bool next();
  /// Returns the error that ended reading (bad quotes or a wrong number of fields), or success.
  [[nodiscard]] const Result<void>& status() const { return status_; }

  /// Returns the fields of the current record. Their text is valid as long as this cursor.
  [[nodiscard]] std::span<const std::string_view> fields() const { return fields_; }
  /// Returns fields()[index] with the blanks that surround it in the file.
  [[nodiscard]] std::string_view read_untrimmed(std::size_t index) {
    const bool is_csv_field = file_.format == InputFormat::kTable && index < file_.width();
    return is_csv_field ? reader_.read_untrimmed(index) : fields_[index];
  }
  /// Returns the text of the current record, as a view of the chunk.
  [[nodiscard]] std::string_view record() const { return record_; }
  /// Returns the line on which the current record starts.
  [[nodiscard]] std::uint64_t line() const { return line_; }
  /// Returns true if the current record may be several rows that two stray quotes have joined.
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
  std::array<std::string_view, 2> line_fields_{};
  std::span<const std::string_view> fields_;
  std::string_view record_;
  bool may_join_rows_ = false;
  Result<void> status_;
};

/// Formats `names` as a list for an error message, those most similar to `wanted` first. Adds a
/// hint if they look like a title line.
[[nodiscard]] std::string format_column_names(const std::vector<std::string>& names,
                                              std::string_view wanted = {});

}  // namespace hogwild::sgd
