#pragma once

// Finds the delimiter and the header in the first lines of a table or of text.
//
// People put titles above a header, and programs align columns with spaces. Both are easy to
// confuse with data, so each guess here needs evidence: either the name of a column that the user
// or the model expects, or names above a column of numbers.

#include <array>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/input/table/readers/table_file.hpp"

namespace hogwild::sgd {

/// The place at which a table starts in its file.
struct TableStart {
  std::size_t offset = 0;  ///< The length of a title, and of a line such as `sep=;`.
  char delimiter = ',';
  bool has_title = false;
};

/// Returns true unless the user or the recipe says that files have no header.
[[nodiscard]] bool expects_header(const TableHints& hints);

/// Finds the table in `head`, the first lines of a file. `first` is the first file of the same
/// input, or null.
[[nodiscard]] TableStart find_table_start(std::string_view head, const TableHints& hints,
                                          const TableFile* first);

/// Returns the names of the columns of `table`, which starts with its header. R and pandas leave
/// out the name of their row labels, which becomes "" here. NumPy's `#` before the names is
/// dropped.
[[nodiscard]] std::vector<std::string> read_column_names(std::string_view table,
                                                         CsvDialect dialect);

/// Returns the number of columns of `table`, which has no header.
[[nodiscard]] std::size_t count_unnamed_columns(std::string_view table, CsvDialect dialect);

/// Splits a line of plain text into its trimmed label, which may be empty, and its text.
[[nodiscard]] std::array<std::string_view, 2> split_labeled_line(std::string_view line);

/// Returns the offset of a header such as `label<TAB>text` in `head`, the first lines of plain
/// text, if there is one. Only a title may precede it.
[[nodiscard]] std::optional<std::size_t> find_text_header(std::string_view head,
                                                          const TableHints& hints);

}  // namespace hogwild::sgd
