#pragma once

// The binary format that Python uses to send DataFrames and Parquet data. It is written by
// python/hogwild/_arrow.py.
//
//   batch   ROWS COLUMNS column...
//   column  name format WRITER_TYPE OFFSET validity offsets values
//
// Names in capitals are unsigned 64-bit numbers. The other parts are byte strings with a 64-bit
// length prefix. `format`, OFFSET and the three buffers are defined as in Arrow's C data interface,
// except that `values` starts at the first offset in `offsets`. All numbers are little-endian.
// Arrow's own stream format wraps the same buffers in FlatBuffers, which would require another
// library.
//
// Each field of a struct is sent as a separate column, with 256 added to its WRITER_TYPE. The
// formats +Lf, +Lg and +Ll are lists of floats, doubles and integers. They have the layout of large
// strings, except that their offsets count elements.
//
// The formats +Dc, +Ds and +Di are dictionaries of large strings. In place of `validity`, they have
// an index of 8, 16 or 32 bits for each row. An index outside the dictionary is a missing value.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <expected>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/input/table/values/record_batch.hpp"

namespace hogwild::sgd {

/// A validated view of a batch in Arrow's layout.
class ArrowBatch {
 public:
  /// The maximum number of rows in a batch. A separate limit is needed because columns without
  /// values take up no bytes, so a batch's size in bytes does not bound its row count.
  static constexpr std::uint64_t kMaxRows = std::uint64_t{1} << 20U;

  /// Checks all sizes and offsets in the untrusted `bytes`, which must outlive the result. Returns
  /// a message for the user if they are invalid.
  [[nodiscard]] static std::expected<ArrowBatch, std::string> parse(std::string_view bytes);

  [[nodiscard]] std::size_t row_count() const { return rows_; }
  /// Returns the trimmed names of the columns.
  [[nodiscard]] std::vector<std::string> list_names() const;
  /// Returns the names of the columns that are struct fields.
  [[nodiscard]] std::set<std::string> list_nested_names() const;
  /// Decodes `count` rows of `column`, starting at row `first`, into `out`. Numbers stored as
  /// strings are rewritten to use `decimal_separator`. The strings are valid for the lifetime of
  /// this object.
  /// REQUIRES: the column and the rows exist, and count > 0.
  void decode(std::size_t column, std::size_t first, std::size_t count, char decimal_separator,
              ValueArray& out);

 private:
  struct Format;
  struct Column {
    std::string_view name{};
    const Format* format = nullptr;
    std::string_view zone{};
    WriterType writer_type = WriterType::kUntyped;
    bool is_nested = false;
    std::size_t offset = 0;
    std::string_view validity{};  ///< The validity bitmap. Empty if no value is missing.
    std::string_view offsets{};
    std::string_view values{};
    /// The trimmed strings of a dictionary, and then an empty one. Filled in on first use.
    std::vector<std::string_view> dictionary{};

    [[nodiscard]] bool has_rows(std::size_t rows) const;
    [[nodiscard]] std::uint64_t read_offset(std::size_t index) const;
    [[nodiscard]] std::string_view read_string(std::size_t index) const;
  };

  [[nodiscard]] static const Format* find_format(std::string_view text);
  static void decode_lists(const Column& column, std::size_t first, std::size_t count,
                           ValueArray& out);
  static void decode_dictionary(Column& column, std::size_t first, std::size_t count,
                                ValueArray& out);
  void decode_strings(const Column& column, std::size_t first, std::size_t count,
                      char decimal_separator, ValueArray& out);

  std::size_t rows_ = 0;
  std::vector<Column> columns_;
  std::deque<std::string> rewritten_;  ///< Owns the strings whose decimal point was replaced.
};

}  // namespace hogwild::sgd
