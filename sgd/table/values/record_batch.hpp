#pragma once

// sgd/table/values/ holds the values of a table before they become features.
//
// Every reader of tables, whether of CSV, JSON, Parquet or a DataFrame, delivers a RecordBatch: a
// few rows, as one typed ValueArray per column. CSV has only strings. The others keep the types of
// their writer, so that nothing is printed only to be parsed again. If a column of the model meets
// a type that it does not expect, it reads the text of the values. A typed value therefore never
// means something else than the same value in a CSV file.
//
// parse_values.hpp reads numbers, dates and durations, and Tokenizer splits texts into words.

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace hogwild::sgd {

/// The type that the program which wrote a table has given to a column. fit_column() takes it into
/// account when it chooses the kind of the column.
enum class WriterType : std::uint8_t {
  kUntyped,     ///< A field of CSV, or a column without a type.
  kString,      ///< Categories, texts or formatted values, but not plain numbers.
  kCategory,    ///< Categories, whatever their values look like.
  kNumberOrId,  ///< Numbers in a file, where they may also be ids or row numbers.
  kNumber,      ///< Numbers that a program has passed as features.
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
    kLists,  ///< `strings` has the binary elements of each list, and `numbers` their count.
    kBooleans,
    kIntegers,
    kFloats,
    kDoubles,
    kDurations,   ///< In seconds, as are the following types.
    kDates,       ///< Since 1970-01-01.
    kTimestamps,  ///< Since 1970-01-01: in UTC if there is a zone, and else on the local clock.
    kTimesOfDay,
  };

  Type type = Type::kStrings;
  WriterType writer_type = WriterType::kUntyped;
  std::vector<std::string_view> strings{};  ///< For kStrings: trimmed, and empty if missing.
  std::vector<double> numbers{};            ///< For all other types: NaN if missing.
  std::vector<std::int64_t> integers{};     ///< For kIntegers: `numbers` without rounding.
  std::string_view zone{};                  ///< For kTimestamps: a name, an offset, or empty.
  bool has_infinity = false;
  Type element_type = Type::kFloats;  ///< For kLists: kIntegers (64 bits), kFloats or kDoubles.
  /// The ascending rows that have a list: of the type kLists, or as JSON text.
  std::vector<std::uint32_t> list_rows{};
  std::vector<std::uint32_t> object_rows{};  ///< Likewise for JSON objects, whose string is empty.
  /// Set before reading, to ask for values that will be copied: strings then keep their blanks.
  bool is_verbatim = false;

  [[nodiscard]] std::size_t size() const {
    return type == Type::kStrings ? strings.size() : numbers.size();
  }
  /// Returns true if `numbers` has plain numbers, all of them finite or missing.
  [[nodiscard]] bool has_plain_numbers() const {
    return type >= Type::kBooleans && type <= Type::kDoubles && !has_infinity;
  }
  [[nodiscard]] bool has_lists() const { return type == Type::kLists; }
  /// Replaces `list` by the numbers in `row`, which has a list of numbers or a string such as
  /// "[0.5, 1]" or "[0.5 1.]". A null among them gives NaN. Returns false for any other value.
  [[nodiscard]] bool read_numbers(std::size_t row, std::vector<double>& list) const;
  /// Appends the value of `row` to `out` as it would be in a CSV file, where it has the same
  /// meaning. Whole numbers have no fraction, because pandas turns a column of integers into floats
  /// if one of them is missing.
  void append_text(std::size_t row, char decimal_separator, std::string& out) const;
  /// Makes this an array of `rows` missing values without a type.
  void assign_missing(std::size_t rows);
  /// Keeps only the ascending `rows`.
  void keep_rows(std::span<const std::uint32_t> rows);
};

/// Returns true for a `text` such as "[0.1 0.2 ... 0.9]", in which NumPy has left out numbers.
[[nodiscard]] bool is_shortened_array(std::string_view text);

/// Provides the text of the values in a ValueArray, and reuses its memory for the next array.
class TextFormatter {
 public:
  /// Returns ValueArray::append_text() of each of `values`. The views are valid until the next
  /// call, and as long as `values` does not change.
  [[nodiscard]] std::span<const std::string_view> format(const ValueArray& values,
                                                         char decimal_separator);

 private:
  std::string text_;
  std::vector<std::size_t> ends_;
  std::vector<std::string_view> views_;
};

/// Consecutive records of a table, arranged by column. It is small enough for the CPU cache.
struct RecordBatch {
  std::vector<ValueArray> columns{};
  /// The line on which each record starts. In a binary file it is the number of the row.
  std::vector<std::uint64_t> lines{};
  std::vector<std::uint32_t> blank_rows{};   ///< Ascending; records of text without any value.
  std::vector<std::uint32_t> joined_rows{};  ///< Records that stray quotes may have joined.

  [[nodiscard]] std::size_t row_count() const { return lines.size(); }
  /// Returns the number of rows that a batch of `columns` columns should have at most.
  [[nodiscard]] static std::size_t choose_row_limit(std::size_t columns);
};

}  // namespace hogwild::sgd
