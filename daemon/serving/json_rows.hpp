#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <string_view>
#include <vector>

namespace hogwild::daemon {

/// One value in a row of a JSON request.
struct JsonField {
  /// kNested is an array or an object, whose content is dropped.
  enum class Type : std::uint8_t { kNull, kBoolean, kNumber, kString, kNested };

  std::string key{};  ///< Empty unless the row is an object.
  Type type = Type::kNull;
  /// The content of a string, or a number or boolean exactly as it is written. Otherwise empty.
  std::string text{};
};

/// One row of a JSON request. A scalar row has exactly one field.
struct JsonRow {
  enum class Shape : std::uint8_t { kObject, kArray, kScalar };

  Shape shape = Shape::kObject;
  std::vector<JsonField> fields{};
};

/// Parses `body`, which is a JSON array with one element per row, or one object as a single row.
///
/// Numbers stay text, so that the readers of CSV and svmlight round them as they do in a file, and
/// a code such as 1.10 remains the same category. Returns a message if `body` is not such JSON.
[[nodiscard]] std::expected<std::vector<JsonRow>, std::string> parse_json_rows(
    std::string_view body);

}  // namespace hogwild::daemon
