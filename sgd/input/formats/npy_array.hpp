#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "sgd/base/array.hpp"
#include "sgd/base/error.hpp"
#include "sgd/rows/io/input_file.hpp"

namespace hogwild::sgd {

/// Reads the elements of one NumPy file (`.npy`) as floats or doubles, in row-major order.
///
/// Thread safety: not thread-safe.
class NpyArray {
 public:
  /// Converts `count` elements spaced `stride` bytes apart, and stores the results contiguously.
  template <class Number>
  using Converter = void (*)(const char* elements, std::size_t stride, std::size_t count,
                             Number* out);
  using Converters = std::pair<Converter<float>, Converter<double>>;

  /// Opens `path`, which may be a pipe or "-". `progress` may be null.
  NpyArray(std::string path, ProgressMeter* progress) : input_(std::move(path), progress) {}

  /// Reads the header. Fails if it is malformed, if the elements are not numbers, or if the size of
  /// a regular file does not match the header. Must be called once, before any other method.
  [[nodiscard]] Result<void> read_header();

  [[nodiscard]] const std::string& name() const { return input_.name(); }
  [[nodiscard]] std::span<const std::uint64_t> shape() const { return shape_; }
  /// Returns the shape as NumPy prints it, such as "(3,)".
  [[nodiscard]] std::string format_shape() const;

  /// Returns the next `rows` rows. A value outside the range of Number becomes infinite. Fails if
  /// the input is truncated, or has trailing data after the last row.
  /// REQUIRES: the array has one or two dimensions, and at least `rows` rows are left.
  template <class Number = float>
  [[nodiscard]] Result<Array<Number>> read_rows(std::uint64_t rows);
  /// Skips the next `rows` rows.
  /// REQUIRES: at least `rows` rows are left, and the input is a regular file unless `rows` is 0.
  void skip_rows(std::uint64_t rows);

 private:
  [[nodiscard]] Result<void> parse_dictionary(std::string_view text);
  [[nodiscard]] Result<void> validate_layout();
  [[nodiscard]] Result<void> read_exactly(std::span<char> buffer);
  [[nodiscard]] Result<void> buffer_band(std::uint64_t first, std::uint64_t rows);
  [[nodiscard]] std::uint64_t column_count() const { return shape_.size() > 1 ? shape_[1] : 1; }

  InputFile input_;
  // Set by read_header().
  std::vector<std::uint64_t> shape_;
  Converters converters_{};
  std::size_t element_bytes_ = 0;
  bool is_native_float_ = false;  ///< true if the elements need no conversion
  /// True if the array is stored column by column. Always false for a single column, because the
  /// two orders are then identical.
  bool is_fortran_order_ = false;

  std::uint64_t next_row_ = 0;
  std::vector<char> buffer_;
  // For an array in Fortran order, the range of rows that buffer_ currently holds.
  std::uint64_t band_first_ = 0;
  std::uint64_t band_rows_ = 0;
};

}  // namespace hogwild::sgd
