#pragma once

// The container format of model files. docs/reference/formats.md lists the fields.
//
//   hogwild model VERSION\n
//   {"loss":"hinge","weights":{"dtype":"<f8","offset":0,"count":2},…}\n
//   the bytes of all arrays
//   the CRC-32 of everything above, in 4 little-endian bytes
//
// Plain JSON would be slow for millions of weights, so numeric vectors are stored in binary after
// the header, which describes each vector with the arguments of numpy.frombuffer(). Scalar doubles
// are stored as strings, because Boost.JSON 1.81 parses a tenth of all doubles inexactly. JSON must
// be valid UTF-8, but user-supplied names may not be, so invalid bytes and '%' are escaped as %NN.
//
// In the versions 9 and 10, a long array of floats that are mostly 0 is *masked*:
// {"size":…,"mask":…,"values":…} stores one bit per element, plus the nonzero values.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace hogwild::sgd {

/// The nonzero elements of an array.
struct SparseArray {
  std::uint64_t size = 0;                  ///< The number of all elements.
  std::vector<std::uint32_t> positions{};  ///< Ascending, and below `size`.
  std::vector<double> values{};            ///< Parallel to `positions`.

  /// Returns all elements, rounded to finite floats.
  [[nodiscard]] std::vector<float> to_floats() const;
};

/// Writes or reads the named fields of a model file. As with Codec, a single list of fields is used
/// for both writing and reading. Both directions apply the same checks. The output is
/// deterministic.
///
/// Memory use while reading is proportional to the file size, regardless of what the header claims.
/// The reader ignores unknown fields, and skips all fields after the first error.
class Archive {
 public:
  /// A format tag that causes doubles to be stored as floats if the conversion is lossless.
  struct Compact {};

  /// Creates an archive for writing. The values passed to it are not modified.
  Archive();
  /// Creates an archive that reads from `file`. The contents are treated as untrusted.
  /// REQUIRES: `file` outlives the archive.
  explicit Archive(std::string_view file);
  ~Archive();

  [[nodiscard]] bool is_reading() const { return is_reading_; }
  /// Returns the first error, as a message for the user.
  [[nodiscard]] const std::optional<std::string>& error() const { return error_; }
  /// Serializes the fields written so far and returns the file contents. Each array is freed as
  /// soon as it has been copied.
  [[nodiscard]] std::string to_file() &&;
  /// Returns a hash of the fields written so far. It does not depend on the version of the format.
  [[nodiscard]] std::uint64_t to_hash() &&;

  /// Writes or reads a field. If the field is absent or null, `value` is left unchanged. For an
  /// enum, `format` must be the names of the enumerators. For a struct, it must be the function
  /// that lists the struct's fields. The same applies to optionals and vectors of these types.
  void field(std::string_view name, auto& value, const auto&... format) {
    field_ = name;
    if (!enter_field(name)) return;
    transfer(value, format...);
    leave();
    field_ = name;  // Nested fields have overwritten the name that check() reports.
  }
  /// If the JSON pointer `path`, such as "/state/scales", leads to a masked array, reads the array
  /// without expanding it and removes its field. REQUIRES: is_reading().
  [[nodiscard]] std::optional<SparseArray> take_masked(std::string_view path);
  /// Reports the most recent field as invalid if `is_valid` is false.
  void check(bool is_valid) { check(is_valid, field_); }
  /// Reports the field `name` as invalid if `is_valid` is false.
  void check(bool is_valid, std::string_view name);

 private:
  struct Tree;

  [[nodiscard]] std::string to_file(unsigned version) &&;

  // Each overload writes its argument to the current JSON value, or reads the argument from that
  // value.
  void transfer(bool& flag);
  void transfer(char& character);
  void transfer(std::string& text);
  void transfer(double& number);
  void transfer(std::uint32_t& number);
  void transfer(std::uint64_t& number);
  void transfer(std::vector<std::uint16_t>& numbers);
  void transfer(std::vector<std::uint32_t>& numbers);
  void transfer(std::vector<float>& numbers);
  void transfer(std::vector<double>& numbers);
  void transfer(std::vector<double>& numbers, Compact);

  template <typename Enum>
    requires std::is_enum_v<Enum>
  void transfer(Enum& value, std::span<const std::string_view> names) {
    std::string name(is_reading_ ? "" : names[std::to_underlying(value)]);
    transfer(name);
    const auto found = std::ranges::find(names, name);
    check(found != names.end());
    if (is_reading_ && !error_) value = static_cast<Enum>(found - names.begin());
  }
  template <typename Record>
  void transfer(Record& record, void (*list_fields)(Archive&, Record&)) {
    list_fields(*this, record);
  }
  template <typename T>
  void transfer(std::optional<T>& value, const auto&... format) {
    if (is_reading_) value = T{};
    if (value) transfer(*value, format...);
  }
  template <typename T>
  void transfer(std::vector<T>& values, const auto&... format) {
    const std::size_t size = transfer_size(values.size());
    for (std::size_t i = 0; i < size; ++i) {
      if (is_reading_ && error_) return;
      enter_element(i);
      T& element = is_reading_ ? values.emplace_back() : values[i];
      transfer(element, format...);
      leave();
    }
  }
  /// Writes or reads `numbers` as an array of the type Stored, whose NumPy name is `dtype`.
  template <typename Stored, typename Number>
  void transfer_array(std::vector<Number>& numbers, std::string_view dtype);
  /// Reads the current value if it is a masked array. Returns nullopt otherwise, or if it is
  /// invalid.
  [[nodiscard]] std::optional<SparseArray> read_masked();
  /// When writing, sets the current value to a list of `size` elements. When reading, ignores
  /// `size`. In both cases, returns the length of the list.
  std::size_t transfer_size(std::size_t size);

  /// Moves the current position to the field `name`. When reading, returns false without moving if
  /// the field is absent or null, or if an error has occurred.
  [[nodiscard]] bool enter_field(std::string_view name);
  /// Moves the current position to element `index` of the current list.
  void enter_element(std::size_t index);
  /// Moves the current position back to the parent value.
  void leave();

  bool is_reading_ = false;
  std::unique_ptr<Tree> tree_;  ///< The JSON header and the current position in it.
  /// The name of the most recently accessed field, for error messages.
  std::string_view field_;
  std::optional<std::string> error_;
  /// The arrays written so far. They are stored separately to avoid growing one large buffer.
  std::vector<std::string> written_arrays_;
  std::string_view arrays_;       ///< The arrays of the file that is being read.
  std::size_t copied_bytes_ = 0;  ///< The total size of the arrays that have been read or written.
};

/// Returns true if `values` is strictly ascending, as most lists in a model must be.
[[nodiscard]] bool is_sorted_and_unique(const auto& values) {
  return std::ranges::adjacent_find(values, std::greater_equal()) == values.end();
}

}  // namespace hogwild::sgd
