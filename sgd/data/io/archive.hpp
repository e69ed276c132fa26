#pragma once

// The container of a model file; docs/reference/formats.md lists its fields.
//
//   hogwild model 8\n
//   {"loss":"hinge","weights":{"dtype":"<f8","offset":0,"count":2},…}\n
//   the bytes of all arrays
//   the CRC-32 of everything above, in 4 little-endian bytes
//
// JSON alone would be slow for millions of weights, so vectors of numbers follow the header, which
// describes each by the arguments of numpy.frombuffer(). A single double is a string, because
// Boost.JSON 1.81 reads a tenth of all doubles back inexactly. JSON must be valid UTF-8, which the
// user's names need not be, so strings have %NN for each invalid byte and for '%'.
//
// A long array of floats that is mostly 0 is *masked*: {"size":…,"mask":…,"values":…} has a bit for
// each element, and the nonzero values. Such a file has the version 9.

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

/// Writes or reads the named fields of a model file, so that they are listed only once, as Codec
/// does for messages. Both directions apply the same checks. Equal fields give equal bytes.
///
/// Reading takes memory in proportion to the size of the file, whatever its header claims. It
/// ignores unknown fields, and all fields after the first error.
class Archive {
 public:
  /// The format of doubles that are stored as floats if that changes none of them.
  struct Compact {};

  /// Creates an archive that writes fields without modifying them.
  Archive();
  /// Creates an archive that reads the untrusted `file`, which must outlive it.
  explicit Archive(std::string_view file);
  ~Archive();

  [[nodiscard]] bool is_reading() const { return is_reading_; }
  /// Returns the first error, as a message for the user.
  [[nodiscard]] const std::optional<std::string>& error() const { return error_; }
  /// Returns the file with the fields that have been written.
  /// Releases each array once it is copied.
  [[nodiscard]] std::string to_file() &&;

  /// Writes or reads a field. If it is absent or null, `value` stays as it is. An enum needs the
  /// names of its values as `format`, and a struct the function that lists its fields. So do
  /// optionals and vectors of them.
  void field(std::string_view name, auto& value, const auto&... format) {
    field_ = name;
    if (!enter_field(name)) return;
    transfer(value, format...);
    leave();
    field_ = name;  // Nested fields have overwritten the name that check() reports.
  }
  /// Rejects the last field unless `is_valid`.
  void check(bool is_valid);

 private:
  struct Tree;

  // Each overload writes its argument to the current JSON value, or reads it from there.
  void transfer(bool& flag);
  void transfer(char& character);
  void transfer(std::string& text);
  void transfer(double& number);
  void transfer(std::uint32_t& number);
  void transfer(std::uint64_t& number);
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
  /// Writes or reads `numbers` as a masked array, whose values have the given `format`. Does
  /// nothing, and returns false, if they are or should be stored plainly.
  template <typename Number, typename... Format>
  bool transfer_masked(std::vector<Number>& numbers, Format... format);
  /// Makes the current value a list of `size` elements, or reads its size. Returns that size.
  std::size_t transfer_size(std::size_t size);

  /// Makes the field `name` the current value. Returns false, and stays at the same value, if a
  /// reader has failed or finds the field absent or null.
  [[nodiscard]] bool enter_field(std::string_view name);
  /// Makes the element `index` of the current list the current value.
  void enter_element(std::size_t index);
  /// Returns to the parent of the current value.
  void leave();

  bool is_reading_ = false;
  bool has_masks_ = false;
  std::unique_ptr<Tree> tree_;  ///< The header, and the position in it.
  std::string_view field_;      ///< The name of the last field.
  std::optional<std::string> error_;
  std::vector<std::string> written_arrays_;  ///< Kept apart, so no large buffer has to grow.
  std::string_view arrays_;                  ///< The arrays of the file that is being read.
  std::size_t copied_bytes_ = 0;  ///< The total size of the arrays that have been read or written.
};

/// Returns true if each of `values` is less than the next, as most lists in a model must be.
[[nodiscard]] bool is_sorted_and_unique(const auto& values) {
  return std::ranges::adjacent_find(values, std::greater_equal()) == values.end();
}

}  // namespace hogwild::sgd
