#include "sgd/input/table/values/arrow_batch.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstring>
#include <limits>

#include "sgd/base/strings.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/input/table/values/parse_values.hpp"

namespace hogwild::sgd {
namespace {

using ArrayType = ValueArray::Type;

/// Marks the writer type of a field of a struct.
constexpr std::uint64_t kNestedFlag = 256;

/// Returns the element `index` of the unaligned array of T in `bytes`.
template <typename T>
T load_element(std::string_view bytes, std::size_t index) {
  T value;
  std::memcpy(&value, bytes.data() + index * sizeof(T), sizeof(T));
  return value;
}

/// Returns the bit `index` of an Arrow bitmap, in which the lowest bit of each byte comes first.
bool load_bit(std::string_view bits, std::size_t index) {
  const unsigned byte = static_cast<unsigned char>(bits[index / 8]);
  return ((byte >> (index % 8)) & 1U) != 0;
}

/// Fills `out.numbers`, and `out.integers` if the array has them, from the element `first` on.
template <typename T>
void load_numbers(std::string_view bytes, std::size_t first, ValueArray& out) {
  for (std::size_t i = 0; i < out.numbers.size(); ++i) {
    out.numbers[i] = static_cast<double>(load_element<T>(bytes, first + i));
  }

  if constexpr (std::is_integral_v<T>) {
    out.integers.resize(out.type == ArrayType::kIntegers ? out.numbers.size() : 0);
    for (std::size_t i = 0; i < out.integers.size(); ++i) {
      // NOLINTNEXTLINE(bugprone-signed-char-misuse): an int8 is a number, and keeps its sign.
      out.integers[i] = load_element<T>(bytes, first + i);
    }
  }
}

void load_booleans(std::string_view bits, std::size_t first, ValueArray& out) {
  for (std::size_t i = 0; i < out.numbers.size(); ++i) {
    out.numbers[i] = load_bit(bits, first + i) ? 1.0 : 0.0;
  }
}

/// Fills `out.codes` from the index `first` on. An index outside `out.dictionary` gives its last
/// entry.
template <typename T>
void load_codes(std::string_view bytes, std::size_t first, ValueArray& out) {
  const auto missing = static_cast<std::uint32_t>(out.dictionary.size() - 1);
  const std::span codes(out.codes);
  for (std::size_t i = 0; i < codes.size(); ++i) {
    // NOLINTNEXTLINE(bugprone-signed-char-misuse): a negative index must become a large one.
    codes[i] = std::min(static_cast<std::uint32_t>(load_element<T>(bytes, first + i)), missing);
  }
}

/// Reads the numbers and the length-prefixed byte strings of a batch in order. After a read past
/// the end, is_valid() is false, and all reads return 0 or an empty string.
class PartReader {
 public:
  explicit PartReader(std::string_view bytes) : rest_(bytes) {}

  std::uint64_t take_number() {
    const std::string_view bytes = take(sizeof(std::uint64_t));
    return is_valid_ ? load_element<std::uint64_t>(bytes, 0) : 0;
  }
  std::string_view take_bytes() { return take(take_number()); }
  [[nodiscard]] bool is_valid() const { return is_valid_; }
  [[nodiscard]] bool is_at_end() const { return rest_.empty(); }

 private:
  std::string_view take(std::uint64_t size) {
    is_valid_ &= size <= rest_.size();
    const std::string_view part = rest_.substr(0, is_valid_ ? size : 0);
    rest_.remove_prefix(part.size());
    return part;
  }

  std::string_view rest_;
  bool is_valid_ = true;
};

}  // namespace

/// One of the format strings of Arrow's C data interface.
struct ArrowBatch::Format {
  std::string_view text;  ///< For a timestamp, only the prefix before the time zone.
  ArrayType type;
  std::size_t bits;  ///< Per value, or per offset for strings. It is 0 for Arrow's null type.
  void (*load)(std::string_view bytes, std::size_t first, ValueArray& out) = nullptr;
  double units_per_second = 1.0;
  // For lists. The elements of a string are its bytes.
  ArrayType element_type = ArrayType::kStrings;
  std::size_t element_bytes = 1;
  std::size_t index_bytes = 0;  ///< Not 0 for a dictionary, whose `load` reads its indices.
};

/// Looks up a format string of Arrow's C data interface. Returns null if it is not supported.
const ArrowBatch::Format* ArrowBatch::find_format(std::string_view text) {
  using enum ValueArray::Type;
  constexpr auto kLoad32 = load_numbers<std::int32_t>;
  constexpr auto kLoad64 = load_numbers<std::int64_t>;

  // Each row has the format string, the type, the bits per value or string offset, the function
  // that loads the values, for times the units per second, and for lists their elements.
  static constexpr Format kFormats[] = {
      {"n", kStrings, 0},
      {"u", kStrings, 32},
      {"U", kStrings, 64},
      {"+Dc", kStrings, 64, load_codes<std::int8_t>, 1.0, kStrings, 1, 1},
      {"+Ds", kStrings, 64, load_codes<std::int16_t>, 1.0, kStrings, 1, 2},
      {"+Di", kStrings, 64, load_codes<std::int32_t>, 1.0, kStrings, 1, 4},
      {"+Lf", kLists, 64, nullptr, 1.0, kFloats, 4},
      {"+Lg", kLists, 64, nullptr, 1.0, kDoubles, 8},
      {"+Ll", kLists, 64, nullptr, 1.0, kIntegers, 8},
      {"b", kBooleans, 1, load_booleans},
      {"c", kIntegers, 8, load_numbers<std::int8_t>},
      {"C", kIntegers, 8, load_numbers<std::uint8_t>},
      {"s", kIntegers, 16, load_numbers<std::int16_t>},
      {"S", kIntegers, 16, load_numbers<std::uint16_t>},
      {"i", kIntegers, 32, kLoad32},
      {"I", kIntegers, 32, load_numbers<std::uint32_t>},
      {"l", kIntegers, 64, kLoad64},
      {"f", kFloats, 32, load_numbers<float>},
      {"g", kDoubles, 64, load_numbers<double>},
      {"tdD", kDates, 32, kLoad32},
      {"tts", kTimesOfDay, 32, kLoad32},
      {"ttm", kTimesOfDay, 32, kLoad32, 1e3},
      {"ttu", kTimesOfDay, 64, kLoad64, 1e6},
      {"ttn", kTimesOfDay, 64, kLoad64, 1e9},
      {"tss:", kTimestamps, 64, kLoad64},
      {"tsm:", kTimestamps, 64, kLoad64, 1e3},
      {"tsu:", kTimestamps, 64, kLoad64, 1e6},
      {"tsn:", kTimestamps, 64, kLoad64, 1e9},
      {"tDs", kDurations, 64, kLoad64},
      {"tDm", kDurations, 64, kLoad64, 1e3},
      {"tDu", kDurations, 64, kLoad64, 1e6},
      {"tDn", kDurations, 64, kLoad64, 1e9}};

  // The format of a timestamp continues with its time zone, as in "tsu:UTC".
  const auto* const found = std::ranges::find_if(kFormats, [&](const Format& format) {
    return format.type == kTimestamps ? text.starts_with(format.text) : text == format.text;
  });
  return found == std::end(kFormats) ? nullptr : found;
}

/// Returns the offset of the string number `index`. The next offset marks the end of that string.
std::uint64_t ArrowBatch::Column::read_offset(std::size_t index) const {
  return format->bits == 32 ? load_element<std::uint32_t>(offsets, index)
                            : load_element<std::uint64_t>(offsets, index);
}

/// Returns the string number `index`. `values` starts at the first offset.
inline std::string_view ArrowBatch::Column::read_string(std::size_t index) const {
  const std::uint64_t start = read_offset(index);
  return {values.data() + (start - read_offset(0)), read_offset(index + 1) - start};
}

/// Returns true if `rows` rows can be read from the buffers of this column without leaving them.
bool ArrowBatch::Column::has_rows(std::size_t rows) const {
  std::size_t end = offset + rows;
  if (rows == 0 || format->bits == 0) return true;
  if (format->index_bytes > 0) {
    if (validity.size() < rows * format->index_bytes || offsets.size() < 8) return false;
    end = offsets.size() / 8 - 1;  // All strings of the dictionary must be readable.
  } else if (!validity.empty() && 8 * validity.size() < end) {
    return false;
  }
  const bool has_offsets = format->type == ArrayType::kStrings || format->type == ArrayType::kLists;
  if (!has_offsets) return 8 * values.size() >= end * format->bits;

  // There is one offset more than rows. The offsets must ascend, and stay within `values`.
  if (8 * offsets.size() < (end + 1) * format->bits) return false;
  for (std::size_t i = 0; i < end; ++i) {
    if (read_offset(i + 1) < read_offset(i)) return false;
  }
  return read_offset(end) - read_offset(0) <= values.size() / format->element_bytes;
}

std::expected<ArrowBatch, std::string> ArrowBatch::parse(std::string_view bytes) {
  const auto damaged = [](const std::string& reason) {
    return std::unexpected("the batch of columns is damaged: " + reason);
  };

  ArrowBatch batch;
  PartReader parts(bytes);
  batch.rows_ = parts.take_number();
  if (batch.rows_ > kMaxRows) {
    return damaged(fmt::format("it has {} rows; expected at most {}", batch.rows_, kMaxRows));
  }

  const std::uint64_t column_count = parts.take_number();
  for (std::uint64_t i = 0; i < column_count; ++i) {
    // Read the fields of the column, in the order that arrow_batch.hpp specifies.
    Column column{.name = trim(parts.take_bytes())};
    const std::string_view format = parts.take_bytes();
    const std::uint64_t flagged_type = parts.take_number();
    const std::uint64_t writer_type = flagged_type & ~kNestedFlag;
    column.is_nested = flagged_type != writer_type;
    column.offset = parts.take_number();
    column.validity = parts.take_bytes();
    column.offsets = parts.take_bytes();
    column.values = parts.take_bytes();
    if (!parts.is_valid()) break;

    // Validate the column now, so that decode() needs no checks.
    column.format = find_format(format);
    if (column.format == nullptr || writer_type >= kWriterTypes) {
      return damaged(fmt::format("column {} has an unknown type", quote_value(column.name)));
    }
    if (column.offset > kMaxRows || !column.has_rows(batch.rows_)) {
      return damaged(fmt::format("column {} has too few rows", quote_value(column.name)));
    }

    column.zone = format.substr(column.format->text.size());
    column.writer_type = static_cast<WriterType>(writer_type);
    batch.columns_.push_back(column);
  }

  if (!parts.is_valid() || !parts.is_at_end()) return damaged("its size is inconsistent");
  return batch;
}

std::vector<std::string> ArrowBatch::list_names() const {
  std::vector<std::string> names;
  for (const Column& column : columns_) names.emplace_back(column.name);
  return names;
}

std::set<std::string> ArrowBatch::list_nested_names() const {
  std::set<std::string> names;
  for (const Column& column : columns_) {
    if (column.is_nested) names.emplace(column.name);
  }
  return names;
}

/// Implements decode() for a column of lists of numbers.
void ArrowBatch::decode_lists(const Column& column, std::size_t first, std::size_t count,
                              ValueArray& out) {
  out.element_type = column.format->element_type;
  out.strings.assign(count, {});
  out.numbers.assign(count, std::numeric_limits<double>::quiet_NaN());

  const std::size_t bytes = column.format->element_bytes;
  for (std::uint32_t i = 0; i < count; ++i) {
    if (!column.validity.empty() && !load_bit(column.validity, first + i)) continue;

    const std::uint64_t start = column.read_offset(first + i);
    const std::uint64_t length = column.read_offset(first + i + 1) - start;
    out.strings[i] = column.values.substr((start - column.read_offset(0)) * bytes, length * bytes);
    out.numbers[i] = static_cast<double>(length);
    out.list_rows.push_back(i);
  }
}

/// Implements decode() for a dictionary. Its `offset` applies to the strings, and not to the rows.
void ArrowBatch::decode_dictionary(Column& column, std::size_t first, std::size_t count,
                                   ValueArray& out) {
  if (column.dictionary.empty()) {
    for (std::size_t i = column.offset; i + 1 < column.offsets.size() / 8; ++i) {
      column.dictionary.push_back(trim(column.read_string(i)));
    }
    column.dictionary.emplace_back();
  }

  out.dictionary = column.dictionary;
  out.codes.resize(count);
  column.format->load(column.validity, first, out);

  out.strings.resize(count);
  std::ranges::transform(out.codes, out.strings.begin(),
                         [strings = out.dictionary](std::uint32_t code) { return strings[code]; });

  // The dictionary is trimmed, and its last string stands for a missing value.
  for (std::size_t i = 0; out.is_verbatim && i < count; ++i) {
    const bool is_missing = out.codes[i] + 1 == out.dictionary.size();
    if (!is_missing) out.strings[i] = column.read_string(column.offset + out.codes[i]);
  }
}

/// Implements decode() for a column of strings. Missing values become empty strings.
void ArrowBatch::decode_strings(const Column& column, std::size_t first, std::size_t count,
                                char decimal_separator, ValueArray& out) {
  out.strings.assign(count, {});
  if (column.format->bits == 0) return;  // Arrow's null type has only missing values.

  // Numbers that are sent as text have a decimal point, but will be parsed with
  // `decimal_separator`.
  const bool are_numbers =
      column.writer_type == WriterType::kNumber || column.writer_type == WriterType::kNumberOrId;
  const bool replaces_point = are_numbers && decimal_separator != '.';

  for (std::size_t i = 0; i < count; ++i) {
    const bool is_null = !column.validity.empty() && !load_bit(column.validity, first + i);
    if (is_null) continue;
    if (column.writer_type == WriterType::kList) {
      out.list_rows.push_back(static_cast<std::uint32_t>(i));
    }

    const std::string_view text = column.read_string(first + i);
    out.strings[i] = out.is_verbatim ? text : trim(text);
    if (replaces_point) {
      std::string& copy = rewritten_.emplace_back(out.strings[i]);
      std::ranges::replace(copy, '.', decimal_separator);
      out.strings[i] = copy;
    }
  }
}

void ArrowBatch::decode(std::size_t index, std::size_t first, std::size_t count,
                        char decimal_separator, ValueArray& out) {
  Column& column = columns_[index];
  const Format& format = *column.format;
  out.type = format.type;
  out.writer_type = column.writer_type;
  out.zone = column.zone;
  out.has_infinity = false;
  out.list_rows.clear();
  out.codes.clear();
  if (format.index_bytes > 0) {
    decode_dictionary(column, first, count, out);
    return;
  }

  first += column.offset;  // A slice of an Arrow array starts in the middle of its buffers.
  if (format.type == ArrayType::kLists) {
    decode_lists(column, first, count, out);
    return;
  }
  if (format.type == ArrayType::kStrings) {
    decode_strings(column, first, count, decimal_separator, out);
    return;
  }

  out.numbers.resize(count);
  format.load(column.values, first, out);

  // Convert all kinds of time to seconds. Arrow counts dates in days.
  const bool is_time = format.type >= ArrayType::kDurations;  // The enum ends with the times.
  if (is_time) {
    for (double& time : out.numbers) {
      time = format.type == ArrayType::kDates ? time * kDaySeconds : time / format.units_per_second;
    }
  }

  // Missing values, whose validity bit is 0, become NaN.
  if (!column.validity.empty()) {
    for (std::size_t i = 0; i < count; ++i) {
      if (!load_bit(column.validity, first + i)) {
        out.numbers[i] = std::numeric_limits<double>::quiet_NaN();
      }
    }
  }
  out.has_infinity = std::ranges::any_of(out.numbers, [](double x) { return std::isinf(x); });
}

}  // namespace hogwild::sgd
