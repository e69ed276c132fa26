#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/input/table/csv/csv_reader.hpp"
#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/input/table/values/name_index.hpp"

namespace hogwild::sgd {

class ArrowBatch;

/// The syntax and column names of one table file or plain text file. A line of plain text is
/// treated as a record with two unnamed fields: the label, which may be empty, and the text.
struct TableFile {
  std::string name{};  ///< The file name to use in messages.
  bool is_one_of_several = false;
  InputFormat format = InputFormat::kTable;
  bool is_binary = false;  ///< True if each chunk is an ArrowBatch rather than text.
  bool is_json = false;    ///< True for JSON Lines, where each chunk may have different columns.
  CsvDialect dialect{};
  /// True until the first quote is seen and the quoting style is detected.
  bool is_quoting_pending = false;
  char decimal_separator = '.';
  bool has_header = false;            ///< True if the file contains column names.
  std::size_t header_bytes = 0;       ///< The length of the text before the first record.
  std::vector<std::string> header{};  ///< The header fields, exactly as they appear in the file.
  /// The unique name of each column, or an empty string for an unnamed column.
  std::vector<std::string> names{};
  /// Maps each name to its index in `names`.
  NameIndex fields{};
  /// The subset of `names` that refers to fields of nested objects, such as a.b.
  std::set<std::string> nested_names{};
  bool has_labeled_lines = false;    ///< Text only: true if the first lines have a label.
  bool is_fasttext = false;          ///< Text only: true if the lines are in fastText's format.
  std::vector<std::string> notes{};  ///< Guesses to report to the user.
  /// Values of the partition columns, which come from the file's path and are last in `names`.
  std::vector<std::string> partition_values{};

  /// Returns the number of fields in a record, excluding the partition columns.
  [[nodiscard]] std::size_t width() const { return names.size() - partition_values.size(); }
  /// Returns the index of the field that holds the column `column_name`, or kNoField.
  [[nodiscard]] std::size_t find_field(const std::string& column_name) const {
    return fields.find(column_name);
  }
  /// Works like find_field(), but accepts another spelling; see NameIndex::match().
  [[nodiscard]] std::size_t match_field(const std::string& column_name,
                                        const NameIndex& wanted) const {
    return fields.match(column_name, wanted);
  }
};

/// Properties of a CSV or text file that are known before it is read.
struct TableHints {
  InputFormat format = InputFormat::kTable;
  CsvOptions csv{};
  const Recipe* recipe = nullptr;      ///< The recipe, or null while it is being fitted.
  std::string label_column{};          ///< The label column that the user has named, if any.
  bool keeps_literal_classes = false;  ///< See RecipeOptions.
};

/// Detects the syntax and the column names of the file `name` from `head`, its first lines.
///
/// `is_whole` is true if `head` is the entire file. `first` is the first file of the same input, or
/// null. A later file without a header inherits the columns of `first`. Fails if the header is
/// malformed or not UTF-8, or if a file without a header has a different number of
/// columns than the recipe.
[[nodiscard]] Result<TableFile> inspect_table(std::string name, std::string_view head,
                                              bool is_whole, const TableHints& hints,
                                              const TableFile* first = nullptr);

/// Returns the description of the binary file `name`. The columns are taken from `first`, the
/// file's first batch.
[[nodiscard]] TableFile describe_binary_table(std::string name, const ArrowBatch& first,
                                              const TableHints& hints);

/// Adds a column for each `NAME=VALUE` directory in the path of `file`. Hive and Spark write
/// partitioned tables this way. A directory is skipped if the file already has a column of that
/// name.
void add_partition_columns(TableFile& file);

/// Returns a copy of `file` with the quoting that `text`, its next records, shows. Returns null if
/// `text` adds nothing to the earlier records. `is_whole` is true if the file ends with `text`.
[[nodiscard]] std::shared_ptr<const TableFile> revise_quoting(const TableFile& file,
                                                              std::string_view text, bool is_whole);

/// A sequence of complete records from one file, which is the unit of work for a thread.
struct TableChunk {
  std::shared_ptr<const TableFile> file{};
  TextBuffer text{};
  /// The number of bytes to skip if the chunk is at the start of a file.
  std::size_t header_bytes = 0;
  std::uint64_t first_line = 1;  ///< The line on which `text` starts.
  std::uint64_t line_count = 0;
  /// True if `first_line` is an absolute line number, rather than relative to some point within the
  /// file.
  bool has_true_lines = true;
};

/// Returns all of `text` as one chunk, as if it were the file `name`. Returns the same errors as
/// inspect_table().
[[nodiscard]] Result<TableChunk> make_table_chunk(std::string name, TextBuffer text,
                                                  const TableHints& hints);

/// Formats `names` as a list for an error message, sorted by similarity to `wanted`. Adds a hint if
/// the names look like a title line.
[[nodiscard]] std::string format_column_names(const std::vector<std::string>& names,
                                              std::string_view wanted = {});

}  // namespace hogwild::sgd
