#include "daemon/serving/json_rows.hpp"

#include <fmt/format.h>

#include <boost/json/basic_parser_impl.hpp>
#include <cstddef>
#include <limits>
#include <utility>

#include "sgd/base/text_buffer.hpp"

namespace hogwild::daemon {
namespace {

/// Collects rows from the events of boost::json::basic_parser. Each event returns true to continue.
class JsonRowCollector {
 public:
  using Error = boost::system::error_code;
  using Text = boost::json::string_view;
  using Type = JsonField::Type;
  using Shape = JsonRow::Shape;

  // The parser requires these names. The size of the request body bounds all four.
  static constexpr std::size_t max_object_size = std::numeric_limits<std::size_t>::max();
  static constexpr std::size_t max_array_size = max_object_size;
  static constexpr std::size_t max_key_size = max_object_size;
  static constexpr std::size_t max_string_size = max_object_size;

  bool on_document_begin(Error&) { return true; }
  bool on_document_end(Error&) { return true; }
  bool on_comment_part(Text, Error&) { return true; }
  bool on_comment(Text, Error&) { return true; }

  bool on_object_begin(Error&) { return open(Shape::kObject); }
  bool on_array_begin(Error&) { return open(Shape::kArray); }
  bool on_object_end(std::size_t, Error&) { return close(); }
  bool on_array_end(std::size_t, Error&) { return close(); }

  bool on_key_part(Text part, std::size_t, Error&) { return append(field_.key, part); }
  bool on_key(Text part, std::size_t, Error&) { return append(field_.key, part); }
  bool on_string_part(Text part, std::size_t, Error&) { return append(field_.text, part); }
  bool on_number_part(Text part, Error&) { return append(field_.text, part); }

  bool on_string(Text rest, std::size_t, Error&) { return add_field(Type::kString, rest); }
  bool on_int64(std::int64_t, Text rest, Error&) { return add_field(Type::kNumber, rest); }
  bool on_uint64(std::uint64_t, Text rest, Error&) { return add_field(Type::kNumber, rest); }
  bool on_double(double, Text rest, Error&) { return add_field(Type::kNumber, rest); }
  bool on_bool(bool value, Error&) { return add_field(Type::kBoolean, value ? "true" : "false"); }
  bool on_null(Error&) { return add_field(Type::kNull, ""); }

  [[nodiscard]] std::vector<JsonRow> take_rows() { return std::move(rows_); }

 private:
  static bool append(std::string& text, Text part) {
    text.append(part.data(), part.size());
    return true;
  }

  /// Enters an array or an object. At the depth of rows it begins a row,
  /// and below it a nested value.
  bool open(Shape shape) {
    // An object at the top level is a single row, without an array around it.
    if (depth_ == 0 && shape == Shape::kObject) row_depth_ = 0;
    if (depth_ == row_depth_) {
      rows_.push_back({.shape = shape});
    } else {
      add_field(Type::kNested, "");
    }
    ++depth_;
    return true;
  }

  bool close() {
    --depth_;
    return true;
  }

  /// Completes the current value, whose text ends with `rest`. A value at the depth of rows is a
  /// row of its own, a value one level deeper is a field of the last row, and others are dropped.
  bool add_field(Type type, Text rest) {
    JsonField field = std::exchange(field_, {});
    field.type = type;
    append(field.text, rest);

    if (depth_ == row_depth_) rows_.push_back({.shape = Shape::kScalar});
    if (depth_ == row_depth_ || depth_ == row_depth_ + 1) {
      rows_.back().fields.push_back(std::move(field));
    }
    return true;
  }

  std::vector<JsonRow> rows_;
  JsonField field_;            ///< The field that is being read.
  std::size_t depth_ = 0;      ///< The number of open arrays and objects.
  std::size_t row_depth_ = 1;  ///< The depth at which rows begin.
};

}  // namespace

std::expected<std::vector<JsonRow>, std::string> parse_json_rows(std::string_view body) {
  if (body.starts_with(sgd::kByteOrderMark)) body.remove_prefix(sgd::kByteOrderMark.size());
  boost::json::basic_parser<JsonRowCollector> parser{boost::json::parse_options()};
  boost::system::error_code error;
  const std::size_t used = parser.write_some(/*more=*/false, body.data(), body.size(), error);

  if (!error && used < body.size()) {
    return std::unexpected(
        fmt::format("the JSON ends after {} bytes, but more text follows; put all rows into one "
                    "array",
                    used));
  }
  if (error) {
    const std::string_view rest = body.substr(std::min(used, body.size()));
    const bool is_non_finite = rest.starts_with("NaN") || rest.starts_with("Infinity");
    return std::unexpected(fmt::format(
        "the body is not valid JSON: {} after {} bytes{}", error.message(), used,
        is_non_finite ? "; JSON has no NaN or Infinity, so send null for a missing value" : ""));
  }

  std::vector<JsonRow> rows = parser.handler().take_rows();
  if (rows.empty()) {
    return std::unexpected("no rows to predict; expected a JSON array with one object per row");
  }
  return rows;
}

}  // namespace hogwild::daemon
