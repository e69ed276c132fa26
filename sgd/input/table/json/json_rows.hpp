#pragma once

// sgd/input/table/json/ flattens JSON into rows of named values, for files and for HTTP requests
// alike.
//
//   {"id": 7, "meta": {"url": "a.org"}, "vector": [0.5, 1]}
//
//   key        type      text
//   id         kNumber   7
//   meta       kObject
//   meta.url   kString   a.org
//   vector     kList     [0.5,1]
//
// Boost.JSON checks the syntax and decodes the strings. Numbers are kept as text, so that they are
// rounded exactly as in a CSV file, and so that a 64-bit id or a code such as 1.10 keeps all its
// digits. Web text is often cut inside an emoji, so a lone surrogate
// becomes U+FFFD. Python's NaN is read as null. Infinity is kept as text, and is only invalid where
// a number is expected.

#include <cstddef>
#include <cstdint>
#include <expected>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/base/error.hpp"

namespace hogwild::sgd {

/// A distinct key in a set of rows, and the value types seen for it.
struct JsonKey {
  std::string name{};      ///< The path of keys from the row to the value, joined by dots.
  bool is_nested = false;  ///< True if the key belongs to an object nested inside a row.
  bool has_value = false;  ///< True if a boolean, number, string or list has been seen.
  bool has_object = false;

  /// Returns true if the key is a column. A key that only holds objects is not a column, because
  /// the objects' fields become columns instead.
  [[nodiscard]] bool is_column() const { return !name.empty() && (has_value || !has_object); }
  /// Merges in the types seen for the same key in other rows.
  void merge(const JsonKey& other) {
    is_nested |= other.is_nested;
    has_value |= other.has_value;
    has_object |= other.has_object;
  }
};

/// One value of a row.
struct JsonField {
  enum class Type : std::uint8_t { kNull, kBoolean, kNumber, kString, kList, kObject };

  /// An index into JsonRows::keys. If the value is not inside an object, the key's name is empty.
  std::uint32_t key = 0;
  Type type = Type::kNull;
  // The position of the value's text in JsonRows::texts.
  std::size_t begin = 0;
  std::size_t end = 0;
};

/// One row. A scalar row has exactly one field, and an array has a field for each element.
struct JsonRow {
  enum class Shape : std::uint8_t { kObject, kArray, kScalar };

  Shape shape = Shape::kObject;
  std::uint64_t line = 0;  ///< The line number, or the 1-based row number in a request.
  // The range of this row's fields in JsonRows::fields.
  std::size_t begin = 0;
  std::size_t end = 0;
};

/// The rows of a request or of a chunk of JSON Lines.
struct JsonRows {
  std::vector<JsonRow> rows{};
  std::vector<JsonField> fields{};
  std::vector<JsonKey> keys{};  ///< The distinct keys, in order of first appearance.
  std::string texts{};

  [[nodiscard]] std::span<const JsonField> list_fields(const JsonRow& row) const {
    return std::span(fields).subspan(row.begin, row.end - row.begin);
  }
  /// Returns the text of a field: the contents of a string, a number or boolean as written, or a
  /// list as compact JSON. Returns an empty string for null or an object.
  [[nodiscard]] std::string_view text(const JsonField& field) const {
    return std::string_view(texts).substr(field.begin, field.end - field.begin);
  }
};

/// Parses the untrusted `text` into `rows`, which must be empty. Each line must either be blank or
/// hold an object. The text starts on line `first_line` of `file`. On error, `rows` contains the
/// lines before the error.
[[nodiscard]] Result<void> parse_json_lines(std::string_view text, const std::string& file,
                                            std::uint64_t first_line, JsonRows& rows);

/// Parses the untrusted `body` of a request. The body is either an array with one element per row,
/// or a sequence of objects, as in JSON Lines. Returns an error message if the body is malformed or
/// has no rows.
[[nodiscard]] std::expected<JsonRows, std::string> parse_json_request(std::string_view body);

/// The flattened contents of a JSON list.
struct JsonList {
  /// All strings, numbers and booleans in the list, at any depth. Object keys are not included. A
  /// null is stored as an empty string.
  std::vector<std::string> values{};
};

/// Parses a list in compact JSON, such as the text of a JsonField. Numbers are rewritten to use
/// `decimal_separator`. Malformed text is safe to pass, but produces arbitrary values.
[[nodiscard]] JsonList read_json_list(std::string_view json, char decimal_separator);

}  // namespace hogwild::sgd
