#include "sgd/input/formats/npy_array.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <Eigen/Core>
#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <optional>
#include <string_view>

#include "sgd/base/decimal.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/rows/io/file_type.hpp"

namespace hogwild::sgd {
namespace {

/// Implements NpyArray::Converter for one element type and byte order.
template <class Element, bool kIsBigEndian, class Number>
void convert_elements(const char* elements, std::size_t stride, std::size_t count, Number* out) {
  for (std::size_t i = 0; i < count; ++i) {
    std::array<char, sizeof(Element)> bytes;
    std::memcpy(bytes.data(), elements + i * stride, sizeof(Element));
    if constexpr (kIsBigEndian) std::ranges::reverse(bytes);
    out[i] = static_cast<Number>(std::bit_cast<Element>(bytes));
  }
}

/// An element type: NumPy's code for it, and its converters.
struct ElementType {
  std::string_view code;
  std::size_t bytes;
  NpyArray::Converters from_little_endian;
  NpyArray::Converters from_big_endian;
};

template <class Element>
constexpr ElementType make_element_type(std::string_view code) {
  return {code,
          sizeof(Element),
          {convert_elements<Element, false, float>, convert_elements<Element, false, double>},
          {convert_elements<Element, true, float>, convert_elements<Element, true, double>}};
}

constexpr std::array kElementTypes{
    make_element_type<Eigen::half>("f2"),   make_element_type<float>("f4"),
    make_element_type<double>("f8"),        make_element_type<std::uint8_t>("b1"),
    make_element_type<std::int8_t>("i1"),   make_element_type<std::int16_t>("i2"),
    make_element_type<std::int32_t>("i4"),  make_element_type<std::int64_t>("i8"),
    make_element_type<std::uint8_t>("u1"),  make_element_type<std::uint16_t>("u2"),
    make_element_type<std::uint32_t>("u4"), make_element_type<std::uint64_t>("u8")};

/// Returns the rest of the Python dictionary `text` from the value of `key` on, or "".
std::string_view find_dictionary_value(std::string_view text, std::string_view key) {
  const std::size_t colon = text.find(':', text.find(key));
  return colon == std::string_view::npos ? std::string_view() : trim(text.substr(colon + 1));
}

/// Parses the Python tuple of integers at the start of `text`.
std::optional<std::vector<std::uint64_t>> parse_shape(std::string_view text) {
  if (!text.starts_with('(') || !text.contains(')')) return std::nullopt;
  std::string_view items = trim(text.substr(1, text.find(')') - 1));

  std::vector<std::uint64_t> shape;
  while (!items.empty()) {
    const std::string_view item = take_until(items, ',');
    items = trim(items);

    // Python 2 ends long integers with an L.
    const auto size = parse_number<std::uint64_t>(item.substr(0, item.find_first_of("L ")));
    if (!size) return std::nullopt;
    shape.push_back(*size);
  }
  return shape;
}

}  // namespace

std::string NpyArray::format_shape() const {
  return fmt::format("({}{})", fmt::join(shape_, ", "), shape_.size() == 1 ? "," : "");
}

/// Fills `buffer` with the next bytes, and fails if the input ends before that.
Result<void> NpyArray::read_exactly(std::span<char> buffer) {
  if (input_.read(buffer) < buffer.size()) {
    input_.fail(fmt::format("ends after {} bytes; expected a complete array", input_.offset()));
  }
  return input_.status();
}

Result<void> NpyArray::read_header() {
  constexpr std::uint32_t kMaxHeaderBytes = 1U << 16U;
  if (!input_.status()) return input_.status();

  // The file starts with the magic number and two bytes for the version. InputFile::peek() is not
  // used, because it would read far ahead, which is wasteful if only a few rows are needed.
  std::array<char, kNpyMagic.size() + 2> start{};
  const auto has_start = read_exactly(start);
  if (std::string_view(start.data(), kNpyMagic.size()) != kNpyMagic) {
    return file_error(name(), "is not a NumPy array; expected a file written by numpy.save()");
  }
  if (!has_start) return has_start;

  const int version = static_cast<unsigned char>(start[kNpyMagic.size()]);
  if (version < 1 || version > 3) {
    return file_error(name(), fmt::format("has format version {}; expected 1 to 3", version));
  }

  // Then come a little-endian length, and a Python dictionary of that length.
  std::array<char, 4> length{};
  const std::size_t length_bytes = version == 1 ? 2 : 4;
  if (const auto done = read_exactly({length.data(), length_bytes}); !done) return done;
  std::string text(std::min(std::bit_cast<std::uint32_t>(length), kMaxHeaderBytes), ' ');
  if (const auto done = read_exactly(text); !done) return done;

  if (const auto parsed = parse_dictionary(text); !parsed) return parsed;
  return validate_layout();
}

/// Reads the element type, the order and the shape from the header `text`, which looks like this:
///
///   {'descr': '<f4', 'fortran_order': False, 'shape': (100, 3), }
Result<void> NpyArray::parse_dictionary(std::string_view text) {
  const std::string_view type = find_dictionary_value(text, "descr");
  const std::string_view order = find_dictionary_value(text, "fortran_order");
  auto shape = parse_shape(find_dictionary_value(text, "shape"));
  is_fortran_order_ = order.starts_with("True");

  constexpr std::size_t kTypeLength = 5;  // as in '<f4', with the quotes
  const bool has_order = is_fortran_order_ || order.starts_with("False");
  if (type.size() < kTypeLength || !has_order || !shape || !text.ends_with('\n')) {
    return file_error(name(), "the header is damaged; expected a file written by numpy.save()");
  }
  shape_ = std::move(*shape);

  // A plain type consists of a quote, the byte order, a code of two characters, and another quote.
  const auto found = std::ranges::find(kElementTypes, type.substr(2, 2), &ElementType::code);
  const bool has_closing_quote = type[4] == type[0];
  if (found == kElementTypes.end() || !has_closing_quote) {
    return file_error(name(),
                      "the elements are not plain numbers; convert values with "
                      "X.astype(\"float32\"), and class names with "
                      "numpy.unique(y, return_inverse=True)[1]");
  }

  const bool is_big_endian = type[1] == '>';
  converters_ = is_big_endian ? found->from_big_endian : found->from_little_endian;
  element_bytes_ = found->bytes;
  is_native_float_ = found->code == "f4" && !is_big_endian;
  return {};
}

/// Checks that the size of the file matches the shape, and that the rows can be read in order.
Result<void> NpyArray::validate_layout() {
  constexpr double kMaxBytes = 0x1p52;  // so that the product below is exact
  auto bytes = static_cast<double>(element_bytes_);
  for (const std::uint64_t size : shape_) bytes *= static_cast<double>(size);

  // The size of a pipe is unknown, and counts as 0.
  const std::uint64_t file_bytes = name() == "-" ? 0 : regular_file_size(name());
  const bool has_matching_size =
      bytes < kMaxBytes &&
      (file_bytes == 0 || file_bytes == input_.offset() + static_cast<std::uint64_t>(bytes));
  if (!has_matching_size) {
    return file_error(name(), fmt::format("has {} bytes, which does not match the shape {}",
                                          file_bytes, format_shape()));
  }

  // Fortran order stores column after column, so reading a row of several columns requires seeking.
  is_fortran_order_ &= column_count() > 1;
  if (is_fortran_order_ && file_bytes == 0) {
    return file_error(name(),
                      "an array in Fortran order cannot be read from a pipe; write "
                      "numpy.ascontiguousarray(X) instead");
  }
  return {};
}

/// Ensures that buffer_ holds the rows [first, first + rows) of an array in Fortran order, which is
/// stored column after column. The buffered range of rows is called the band. Rows are read in
/// ascending order, so `first` never lies before the band.
Result<void> NpyArray::buffer_band(std::uint64_t first, std::uint64_t rows) {
  constexpr std::uint64_t kReadAheadRows = 250;
  constexpr std::uint64_t kMaxReadAheadBytes = 32U << 20U;
  if (rows == 0 || first + rows <= band_first_ + band_rows_) return {};

  // Each column takes a system call, and a batch of a wide matrix has only a few rows. To save
  // calls, the band covers several whole batches if they fit.
  const std::uint64_t fitting_rows = kMaxReadAheadBytes / (column_count() * element_bytes_);
  const std::uint64_t batches =
      std::max<std::uint64_t>(1, std::min(kReadAheadRows, fitting_rows) / rows);
  const std::uint64_t total_rows = shape_[0];
  band_first_ = first;
  band_rows_ = std::min(batches * rows, total_rows - first);

  // Read the band's part of each column. read_at() leaves input_.offset() at the first element.
  const std::size_t column_bytes = band_rows_ * element_bytes_;
  buffer_.resize(column_count() * column_bytes);
  for (std::uint64_t column = 0; column < column_count(); ++column) {
    const std::uint64_t position = input_.offset() + (column * total_rows + first) * element_bytes_;
    const auto target = std::span(buffer_).subspan(column * column_bytes, column_bytes);
    if (const auto done = input_.read_at(position, std::as_writable_bytes(target)); !done) {
      return done;
    }
  }
  return {};
}

void NpyArray::skip_rows(std::uint64_t rows) {
  next_row_ += rows;
  if (rows > 0 && !is_fortran_order_) {
    input_.seek(input_.offset() + rows * column_count() * element_bytes_);
  }
}

template <class Number>
Result<Array<Number>> NpyArray::read_rows(std::uint64_t rows) {
  const auto convert = std::get<Converter<Number>>(converters_);
  const std::uint64_t columns = column_count();
  const std::uint64_t first = next_row_;
  next_row_ += rows;
  Array<Number> values(rows * columns);

  // In Fortran order, the buffer holds a band of rows column by column, and must be transposed.
  if (is_fortran_order_) {
    if (const auto done = buffer_band(first, rows); !done) return std::unexpected(done.error());
    const std::size_t column_stride = band_rows_ * element_bytes_;
    for (std::uint64_t row = 0; row < rows; ++row) {
      const char* const row_start = buffer_.data() + (first - band_first_ + row) * element_bytes_;
      convert(row_start, column_stride, columns, values.data() + row * columns);
    }
    return values;
  }

  // Otherwise the rows are contiguous. Native floats are read straight into the result, and all
  // other types are converted from the buffer.
  const bool is_native = std::is_same_v<Number, float> && is_native_float_;
  const std::size_t bytes = values.size() * element_bytes_;
  if (!is_native) buffer_.resize(bytes);
  char* const target = is_native ? reinterpret_cast<char*>(values.data()) : buffer_.data();
  if (const auto done = read_exactly({target, bytes}); !done) return std::unexpected(done.error());
  if (!is_native) convert(target, element_bytes_, values.size(), values.data());

  const bool has_read_all_rows = next_row_ == shape_[0];
  if (has_read_all_rows && !input_.peek(1).empty()) {
    return file_error(name(), "has extra data after the array; expected only one array");
  }
  return values;
}

template Result<Array<float>> NpyArray::read_rows(std::uint64_t);
template Result<Array<double>> NpyArray::read_rows(std::uint64_t);

}  // namespace hogwild::sgd
