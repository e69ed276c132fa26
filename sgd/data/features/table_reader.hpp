#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/data/features/csv_reader.hpp"
#include "sgd/data/features/recipe.hpp"

namespace hogwild::sgd {

/// The field index that means "no such column".
inline constexpr std::size_t kNoField = static_cast<std::size_t>(-1);

/// A column of a Recipe, paired with the index of its field in the records of one input.
struct FoundColumn {
  const RecipeColumn& column;
  std::size_t field;
};

/// Reads CSV or text input as a table of records, according to the format in a Recipe.
///
/// A `LABEL<TAB>TEXT` or `TEXT` line becomes a record of two fields: the label, which may be empty,
/// and the text. CSV fields are trimmed, and each record has as many fields as the header. Repeated
/// header lines, as in concatenated files, are skipped.
/// Thread safety: const members other than status() may be called concurrently with next().
class TableReader {
 public:
  /// Reads the CSV header. `recipe` and `text` must outlive the reader. `name` is for error
  /// messages.
  TableReader(const Recipe& recipe, const TextBuffer& text, std::string name = {});

  /// Reads the next record into `record`. Returns false at the end or on an error; see status().
  [[nodiscard]] bool next(TableRecord& record);
  /// Returns the first error: malformed CSV, an encoding other than UTF-8, a duplicate column name,
  /// no records, or a wrong number of fields (ignoring empty or unnamed trailing fields).
  [[nodiscard]] const Result<void>& status() const { return reader_.status(); }

  /// Returns the column names of CSV input, some of which may be empty. Text input has none.
  [[nodiscard]] const std::vector<std::string>& header() const { return header_; }
  /// Returns the index of the column `name` in the header, or kNoField.
  [[nodiscard]] std::size_t find_field(const std::string& name) const;
  /// Returns the index of the field that holds the label, or kNoField.
  [[nodiscard]] std::size_t label_field() const;
  /// Returns the recipe's columns that are present in this input, each with its field index.
  [[nodiscard]] std::vector<FoundColumn> columns() const;

 private:
  void read_header();
  bool read_line(TableRecord& record);
  bool read_fields(TableRecord& record);
  void resize_to_header(TableRecord& record);
  [[nodiscard]] bool is_header(const TableRecord& record) const;

  const Recipe& recipe_;
  bool is_csv_;
  CsvReader reader_;
  std::vector<std::string> header_;
  std::string_view rest_;   ///< the unread text; CSV input does not advance it
  std::uint64_t line_ = 0;  ///< the number of the last line read
  bool has_records_ = false;
};

/// Returns the error message for a `value` in `column` that is not a valid number or date.
[[nodiscard]] std::string format_invalid_value(std::string_view value, const RecipeColumn& column);
/// Formats the names in `header` as a list for an error message, those most similar to `wanted`
/// first. Adds a hint if the header looks like a title line.
[[nodiscard]] std::string format_column_names(const std::vector<std::string>& header,
                                              std::string_view wanted = {});

}  // namespace hogwild::sgd
