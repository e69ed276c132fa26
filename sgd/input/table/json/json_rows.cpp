#include "sgd/input/table/json/json_rows.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <boost/json/basic_parser_impl.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <charconv>
#include <limits>
#include <optional>
#include <unordered_map>
#include <utility>

#include "sgd/base/strings.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/base/unicode.hpp"

namespace hogwild::sgd {
namespace {

/// Fills JsonRows from the events of boost::json::basic_parser. Each returns true to continue.
class JsonFlattener {
 public:
  using Error = boost::system::error_code;
  using Text = boost::json::string_view;
  using Type = JsonField::Type;
  using Shape = JsonRow::Shape;

  // The parser requires these names. The size of the input bounds all four.
  static constexpr std::size_t max_object_size = std::numeric_limits<std::size_t>::max();
  static constexpr std::size_t max_array_size = max_object_size;
  static constexpr std::size_t max_key_size = max_object_size;
  static constexpr std::size_t max_string_size = max_object_size;

  explicit JsonFlattener(JsonRows* out) : out_(*out) {}

  /// Announces that the parser will read `parsed`, which is `written` or its repair_json().
  void set_text(std::string_view parsed, std::string_view written) {
    parsed_ = parsed;
    written_ = written;
  }

  bool on_document_begin(Error&) {
    is_in_array_of_rows_ = false;
    list_depth_ = 0;
    prefix_lengths_.clear();
    name_.clear();
    pending_.clear();
    field_start_ = out_.texts.size();
    return true;
  }
  bool on_document_end(Error&) { return true; }
  bool on_comment_part(Text, Error&) { return true; }
  bool on_comment(Text, Error&) { return true; }

  bool on_object_begin(Error&) {
    if (!is_in_row()) return begin_row(Shape::kObject);
    if (is_in_list() || out_.rows.back().shape == Shape::kArray) return open_in_list('{');

    add_field(Type::kObject);
    name_ += '.';
    prefix_lengths_.push_back(name_.size());
    return true;
  }
  bool on_array_begin(Error&) {
    if (is_in_row()) return open_in_list('[');
    if (is_in_array_of_rows_) return begin_row(Shape::kArray);
    is_in_array_of_rows_ = true;
    return true;
  }
  bool on_object_end(std::size_t, Error&) { return close('}'); }
  bool on_array_end(std::size_t, Error&) { return close(']'); }

  bool on_key_part(Text part, std::size_t, Error&) {
    pending_.append(part.data(), part.size());
    return true;
  }
  bool on_key(Text rest, std::size_t, Error& error) {
    if (out_.rows.back().end - out_.rows.back().begin >= kMaxFieldsPerRow) {
      error = boost::json::error::object_too_large;
      return false;
    }

    pending_.append(rest.data(), rest.size());
    if (is_in_list()) {
      out_.texts += boost::json::serialize(Text(pending_)) + ':';
    } else {
      name_.resize(prefix_lengths_.back());
      name_ += trim(pending_);  // The names in all other formats are trimmed too.
    }
    pending_.clear();
    return true;
  }

  bool on_string_part(Text part, std::size_t, Error&) {
    (is_in_list() ? pending_ : out_.texts).append(part.data(), part.size());
    return true;
  }
  bool on_string(Text rest, std::size_t, Error&) {
    if (!is_in_list()) return finish_value(Type::kString, rest);

    const std::string text = std::exchange(pending_, {}).append(rest.data(), rest.size());
    return finish_value(Type::kString, boost::json::serialize(Text(text)));
  }

  bool on_number_part(Text part, Error&) { return append(part); }
  bool on_int64(std::int64_t, Text rest, Error&) { return finish_value(Type::kNumber, rest); }
  bool on_uint64(std::uint64_t, Text rest, Error&) { return finish_value(Type::kNumber, rest); }
  bool on_double(double, Text rest, Error& error) {
    // The number may stand in for NaN or Infinity, so look up what was written in its place.
    const auto offset = static_cast<std::size_t>(rest.data() - parsed_.data());
    const std::string_view number = written_.substr(offset, rest.size());
    return number == "NaN" ? on_null(error) : finish_value(Type::kNumber, number);
  }
  bool on_bool(bool flag, Error&) { return finish_value(Type::kBoolean, flag ? "true" : "false"); }
  bool on_null(Error&) { return finish_value(Type::kNull, is_in_list() ? "null" : ""); }

 private:
  /// A nested field with a longer name is dropped. Each name repeats the keys above it, so one long
  /// key over many short keys would otherwise take quadratic memory.
  static constexpr std::size_t kMaxNestedNameBytes = 256;

  [[nodiscard]] bool is_in_row() const { return !prefix_lengths_.empty(); }
  [[nodiscard]] bool is_in_list() const { return list_depth_ > 0; }

  bool append(Text part) {
    out_.texts.append(part.data(), part.size());
    return true;
  }

  bool begin_row(Shape shape) {
    const std::size_t first = out_.fields.size();
    out_.rows.push_back(
        {.shape = shape, .line = out_.rows.size() + 1, .begin = first, .end = first});
    name_.clear();
    if (shape != Shape::kScalar) prefix_lengths_.push_back(0);
    return true;
  }

  /// Starts a list, or an array or an object within a list. All of it becomes the text of one
  /// field.
  bool open_in_list(char bracket) {
    ++list_depth_;
    out_.texts += bracket;
    return true;
  }

  bool close(char bracket) {
    if (!is_in_list()) {
      if (is_in_row()) prefix_lengths_.pop_back();
      return true;
    }

    --list_depth_;
    if (out_.texts.back() == ',') out_.texts.pop_back();  // Every element is followed by a comma.
    return finish_value(Type::kList, {&bracket, 1});
  }

  /// Completes a value whose text ends with `rest`.
  bool finish_value(Type type, Text rest) {
    append(rest);
    if (is_in_list()) {
      out_.texts += ',';
      return true;
    }

    if (!is_in_row()) begin_row(Shape::kScalar);
    add_field(type);
    return true;
  }

  /// Adds the field `name_` to the last row, with all text since the previous field.
  void add_field(Type type) {
    const std::size_t begin = std::exchange(field_start_, out_.texts.size());
    const bool is_nested = prefix_lengths_.size() > 1;
    if (is_nested && name_.size() > kMaxNestedNameBytes) return;

    const std::uint32_t index = find_key();
    JsonKey& key = out_.keys[index];
    key.is_nested |= is_nested;
    key.has_object |= type == Type::kObject;
    key.has_value |= type != Type::kObject && type != Type::kNull;

    out_.fields.push_back({.key = index, .type = type, .begin = begin, .end = field_start_});
    out_.rows.back().end = out_.fields.size();
  }

  /// Returns the index of `name_` in JsonRows::keys, where it is added if it is new.
  std::uint32_t find_key() {
    // Most rows have their keys in the order of the first row, which saves hashing them.
    const std::size_t position = out_.fields.size() - out_.rows.back().begin;
    if (position < out_.keys.size() && out_.keys[position].name == name_) {
      return static_cast<std::uint32_t>(position);
    }

    const auto [entry, is_new] =
        key_indices_.try_emplace(name_, static_cast<std::uint32_t>(out_.keys.size()));
    if (is_new) out_.keys.push_back({name_});
    return entry->second;
  }

  JsonRows& out_;
  std::unordered_map<std::string, std::uint32_t> key_indices_;
  // The current document, and the place in it.
  std::string_view parsed_;
  std::string_view written_;
  bool is_in_array_of_rows_ = false;
  std::size_t list_depth_ = 0;  ///< The open brackets and braces of the current list.
  /// For the row and each open object in it, the length of the start of `name_` that its fields
  /// share.
  std::vector<std::size_t> prefix_lengths_;
  std::string name_;             ///< The JsonKey::name of the current value.
  std::string pending_;          ///< The parts so far of a key, or of a string in a list.
  std::size_t field_start_ = 0;  ///< The start of the current value in JsonRows::texts.
};

constexpr std::string_view kReplacementEscape = "\\ufffd";

/// Returns true if `text` starts with the escape of one of the 1,024 surrogates from `first` on.
bool starts_with_surrogate(std::string_view text, unsigned first) {
  if (text.size() < kReplacementEscape.size() || !text.starts_with("\\u")) return false;
  unsigned unit = 0;
  std::from_chars(text.data() + 2, text.data() + kReplacementEscape.size(), unit, 16);
  return unit >= first && unit < first + 0x400;
}

/// Returns `json` with each unpaired surrogate replaced by U+FFFD. Unpaired surrogates occur if a
/// text is cut in the middle of an emoji. Byte offsets are preserved. Boost.JSON 1.81 has no option
/// for this.
std::string replace_lone_surrogates(std::string_view json) {
  constexpr unsigned kFirstHigh = 0xd800;
  constexpr unsigned kFirstLow = 0xdc00;
  constexpr std::size_t kEscapeBytes = kReplacementEscape.size();

  // The search skips the character after each backslash, because that may be a backslash too.
  std::string repaired(json);
  for (std::size_t at = json.find('\\'); at < json.size(); at = json.find('\\', at + 2)) {
    const bool is_high = starts_with_surrogate(json.substr(at), kFirstHigh);
    if (is_high && starts_with_surrogate(json.substr(at + kEscapeBytes), kFirstLow)) {
      at += kEscapeBytes;
    } else if (is_high || starts_with_surrogate(json.substr(at), kFirstLow)) {
      repaired.replace(at, kEscapeBytes, kReplacementEscape);
    }
  }
  return repaired;
}

/// Returns the length of the string or bare word at the start of `json`. Any other character is a
/// single-character token.
/// REQUIRES: `json` is not empty.
std::size_t measure_json_token(std::string_view json) {
  if (json.front() != '"') {
    return std::clamp<std::size_t>(json.find_first_of("[]{},:\" \t\r\n"), 1, json.size());
  }

  std::size_t end = 1;
  while (end < json.size() && json[end] != '"') end += json[end] == '\\' ? 2U : 1U;
  return std::min(end + 1, json.size());
}

/// Returns `json` without lone surrogates, and with a number of the same length in place of each
/// NaN and Infinity, which Python writes but Boost.JSON 1.81 cannot read.
std::string repair_json(std::string_view json) {
  std::string repaired = replace_lone_surrogates(json);
  if (!json.contains("NaN") && !json.contains("Infinity")) return repaired;

  for (std::size_t at = 0; at < json.size();) {
    const std::string_view token = json.substr(at, measure_json_token(json.substr(at)));
    if (token == "NaN" || token == "Infinity" || token == "-Infinity") {
      repaired.replace(at, token.size(), "0." + std::string(token.size() - 2, '0'));
    }
    at += token.size();
  }
  return repaired;
}

boost::json::parse_options make_json_options() {
  boost::json::parse_options options;
  options.max_depth = 128;            // The parser is recursive, so this bounds its stack.
  options.allow_invalid_utf8 = true;  // The callers use validate_utf8(), which is faster.
  return options;
}

/// Returns the content of the JSON string `quoted`, or `quoted` itself if it is malformed.
std::string unquote_json(std::string_view quoted) {
  if (quoted.size() >= 2 && !quoted.contains('\\')) {
    return std::string(quoted.substr(1, quoted.size() - 2));
  }

  boost::system::error_code error;
  const boost::json::value value = boost::json::parse(quoted, error, {}, make_json_options());
  return error ? std::string(quoted) : std::string(value.get_string());
}

/// Describes malformed JSON.
struct JsonSyntaxError {
  std::size_t offset;
  std::string reason;
  bool has_excess_fields;
};

/// Appends JSON documents to JsonRows.
class JsonDocumentParser {
 public:
  explicit JsonDocumentParser(JsonRows& out) : out_(out), parser_(make_json_options(), &out) {}

  /// Parses the first document of `text`, and returns its length, with the white space after it.
  /// A malformed document adds no row. `text` is `written`, or its repair_json().
  std::expected<std::size_t, JsonSyntaxError> parse(std::string_view text,
                                                    std::string_view written) {
    const std::size_t rows_before = out_.rows.size();
    boost::system::error_code error;
    parser_.reset();
    parser_.handler().set_text(text, written);
    const std::size_t used = parser_.write_some(/*more=*/false, text.data(), text.size(), error);
    if (!error) return used;

    out_.rows.resize(rows_before);
    return std::unexpected(
        JsonSyntaxError{used, error.message(), error == boost::json::error::object_too_large});
  }

 private:
  JsonRows& out_;
  boost::json::basic_parser<JsonFlattener> parser_;
};

constexpr std::string_view kJsonWhiteSpace = " \t\r\n";

bool starts_with_brace(std::string_view json) {
  const std::size_t first = json.find_first_not_of(kJsonWhiteSpace);
  return first != std::string_view::npos && json[first] == '{';
}

}  // namespace

Result<void> parse_json_lines(std::string_view text, const std::string& file,
                              std::uint64_t first_line, JsonRows& rows) {
  rows.texts.reserve(text.size());
  JsonDocumentParser parser(rows);

  for (std::uint64_t number = first_line; !text.empty(); ++number) {
    // Each of several concatenated files may start with a byte order mark.
    std::string_view line = take_line(text);
    if (line.starts_with(kByteOrderMark)) line.remove_prefix(kByteOrderMark.size());
    if (line.find_first_not_of(kJsonWhiteSpace) == std::string_view::npos) continue;

    if (auto valid = validate_utf8(line, file, number); !valid) return valid;
    const auto line_error = [&](std::size_t offset, std::string reason) -> Result<void> {
      return error_at(file, {number, offset + 1}, std::move(reason));
    };
    const auto stray_text_error = [&](std::size_t offset) {
      return line_error(offset, fmt::format("found {}; expected one JSON object on each line",
                                            quote_value(line.substr(offset))));
    };
    if (!starts_with_brace(line)) return stray_text_error(0);

    auto used = parser.parse(line, line);
    if (!used && !used.error().has_excess_fields) used = parser.parse(repair_json(line), line);
    if (!used) {
      const auto& [offset, reason, has_excess_fields] = used.error();
      if (has_excess_fields) return line_error(offset, describe_excess_fields());
      return line_error(
          offset,
          fmt::format("the line is not valid JSON: {}; expected one object on each line", reason));
    }
    if (*used < line.size()) {
      rows.rows.pop_back();
      return stray_text_error(*used);
    }
    rows.rows.back().line = number;
  }
  return {};
}

std::expected<JsonRows, std::string> parse_json_request(std::string_view body) {
  if (body.starts_with(kByteOrderMark)) body.remove_prefix(kByteOrderMark.size());
  if (const auto valid = validate_utf8(body, "body"); !valid) {
    return std::unexpected(valid.error().message());
  }
  const std::string repaired = repair_json(body);
  const bool has_objects = starts_with_brace(body);

  JsonRows rows;
  JsonDocumentParser parser(rows);
  std::size_t done = 0;
  do {
    const auto used = parser.parse(std::string_view(repaired).substr(done), body.substr(done));
    if (!used) {
      const auto& [offset, reason, has_excess_fields] = used.error();
      if (has_excess_fields) return std::unexpected(describe_excess_fields());
      return std::unexpected(
          fmt::format("the body is not valid JSON: {} after {} bytes", reason, done + offset));
    }
    done += *used;
  } while (has_objects && starts_with_brace(body.substr(done)));

  if (done < body.size()) {
    return std::unexpected(fmt::format(
        "the JSON ends after {} bytes, but more text follows; put all rows into one array", done));
  }
  if (rows.rows.empty()) {
    return std::unexpected("no rows to predict; expected a JSON array with one object per row");
  }
  return rows;
}

JsonList read_json_list(std::string_view json, char decimal_separator) {
  JsonList list;
  if (json.starts_with('[')) json.remove_prefix(1);

  while (!json.empty()) {
    const std::string_view token = json.substr(0, measure_json_token(json));
    json.remove_prefix(token.size());
    const bool is_key = json.starts_with(':');
    if (is_key || std::string_view("[]{},:").contains(token.front())) continue;

    std::string& value = list.values.emplace_back();
    if (token.front() == '"') {
      value = unquote_json(token);
    } else if (token != "null") {
      value = token;
      std::ranges::replace(value, '.', decimal_separator);
    }
  }
  return list;
}

}  // namespace hogwild::sgd
