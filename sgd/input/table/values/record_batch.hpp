#pragma once

// sgd/input/table/values/ holds the values of a table before they become features.
//
// Every table reader, whether for CSV, JSON, Parquet or a DataFrame, produces RecordBatches. A
// batch holds a few rows, as one typed ValueArray per column. CSV has only strings. The other
// formats keep their original types, so that values are not formatted only to be parsed again. If a
// model's column encounters an unexpected type, it falls back to the values' text. A typed value
// therefore always means the same as the corresponding value in a CSV file.
//
// parse_values.hpp reads numbers, dates and durations, and Tokenizer splits texts into words.

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace hogwild::sgd {

/// A column's type, as declared by the program that wrote the table. fit_column() takes it into
/// account when choosing the column's kind.
enum class WriterType : std::uint8_t {
  kUntyped,     ///< A CSV field, or a column without a type.
  kString,      ///< Categories, texts or formatted values, but not plain numbers.
  kCategory,    ///< Categorical values, regardless of what they look like.
  kNumberOrId,  ///< Numbers in a table. They may be quantities, ids or row numbers.
  kNumber,      ///< Numbers in a matrix, which are always quantities.
  kDuration,
  kTime,
  kList,  ///< Lists of numbers, or other lists as JSON text.
};
/// The number of WriterType values.
inline constexpr std::size_t kWriterTypes = 8;

/// The values of one column in a RecordBatch.
struct ValueArray {
  /// How the values are stored.
  enum class Type : std::uint8_t {
    kStrings,
    /// `strings` holds each list's binary elements, and `numbers` holds each list's length.
    kLists,
    kBooleans,
    kIntegers,
    kFloats,
    kDoubles,
    kDurations,  ///< Durations in seconds. All of the types below are also stored in seconds.
    kDates,      ///< Dates, in seconds since 1970-01-01.
    /// Seconds since 1970-01-01, in UTC if there is a zone and otherwise in local time.
    kTimestamps,
    kTimesOfDay,
  };

  Type type = Type::kStrings;
  WriterType writer_type = WriterType::kUntyped;
  /// The trimmed values of a kStrings array. A missing value is an empty string.
  std::vector<std::string_view> strings{};
  /// The values, if the type is not kStrings. A missing value is NaN.
  std::vector<double> numbers{};
  /// The exact values of a kIntegers array. The copies in `numbers` may be rounded.
  std::vector<std::int64_t> integers{};
  /// The time zone of a kTimestamps array, as a name or an offset. May be empty.
  std::string_view zone{};
  bool has_infinity = false;
  /// The element type of a kLists array: kIntegers (64 bits), kFloats or kDoubles.
  Type element_type = Type::kFloats;
  /// Sorted indices of the rows that contain a list, either as kLists or as JSON text.
  std::vector<std::uint32_t> list_rows{};
  /// Sorted indices of the rows that contain a JSON object. The string for such a row is empty.
  std::vector<std::uint32_t> object_rows{};
  /// Set this before reading if the values will be copied to the output. Strings are then not
  /// trimmed.
  bool is_verbatim = false;
  /// Set this before reading if the reader may leave out the records that have no value.
  bool may_be_compact = false;
  /// True if the reader has done so. The type is then kStrings, and the rows of this array are the
  /// ascending `records` of the batch.
  bool is_compact = false;
  std::vector<std::uint32_t> records{};
  /// If the strings come from a `dictionary`, the index of each in it. Otherwise empty.
  std::vector<std::uint32_t> codes{};
  std::span<const std::string_view> dictionary{};

  [[nodiscard]] std::size_t size() const {
    return type == Type::kStrings ? strings.size() : numbers.size();
  }
  /// Returns true if `numbers` has plain numbers, all of them finite or missing.
  [[nodiscard]] bool has_plain_numbers() const {
    return type >= Type::kBooleans && type <= Type::kDoubles && !has_infinity;
  }
  [[nodiscard]] bool has_lists() const { return type == Type::kLists; }
  /// Parses the value in `row` into `list`. The value must be a numeric list, or a string such as
  /// "[0.5, 1]" or "[0.5 1.]". Null elements become NaN. Returns false for any other value.
  [[nodiscard]] bool read_numbers(std::size_t row, std::vector<double>& list) const;
  /// Appends the value in `row` to `out`, formatted as the equivalent CSV field. Whole numbers are
  /// written without a fraction, because pandas converts an integer column to floats if any value
  /// is missing.
  void append_text(std::size_t row, char decimal_separator, std::string& out) const;
  /// Resets this array to `rows` untyped missing values.
  void assign_missing(std::size_t rows);
  /// Keeps only the given `rows` of the batch, which must be sorted, and renumbers them from 0.
  void keep_rows(std::span<const std::uint32_t> rows);
};

/// Returns false if `text` is certainly no list of numbers, which spares most values the parsing.
[[nodiscard]] inline bool may_be_number_list(std::string_view text) {
  return text.ends_with(']') || text.ends_with(')');
}
/// Returns true if `text` is an array that NumPy has abbreviated, such as "[0.1 0.2 ... 0.9]".
[[nodiscard]] bool is_shortened_array(std::string_view text);

/// Formats the values in a ValueArray as text, reusing its buffers between calls.
class TextFormatter {
 public:
  /// Formats each of `values` with ValueArray::append_text(). The returned views are invalidated by
  /// the next call, or by any change to `values`.
  [[nodiscard]] std::span<const std::string_view> format(const ValueArray& values,
                                                         char decimal_separator);

 private:
  std::string text_;
  std::vector<std::size_t> ends_;
  std::vector<std::string_view> views_;
};

/// A batch of consecutive table records, stored by column. It is small enough to fit in the CPU
/// cache.
struct RecordBatch {
  std::vector<ValueArray> columns{};
  /// The line on which each record starts. For a binary file, this is the row number.
  std::vector<std::uint64_t> lines{};
  /// Sorted indices of the records whose fields are all empty. Only set for CSV and plain text.
  std::vector<std::uint32_t> blank_rows{};
  /// Indices of the records that may consist of several rows merged by stray quotes.
  std::vector<std::uint32_t> joined_rows{};

  [[nodiscard]] std::size_t row_count() const { return lines.size(); }
  /// Returns the recommended maximum number of rows for a batch with `columns` columns.
  [[nodiscard]] static std::size_t choose_row_limit(std::size_t columns);
};

}  // namespace hogwild::sgd
