#include "sgd/data/io/file_type.hpp"

#include <algorithm>
#include <tuple>

#include "sgd/base/decimal.hpp"
#include "sgd/base/text_buffer.hpp"

namespace hogwild::sgd {
namespace {

/// Skips white space. If `token` follows, consumes it and returns true.
bool take_token(std::string_view& text, char token) {
  text.remove_prefix(std::min(text.size(), text.find_first_not_of(" \r\n")));
  if (!text.starts_with(token)) return false;
  text.remove_prefix(1);
  return true;
}

/// Returns true if `text` starts with an object and its first key, as in `{"name":`.
bool starts_with_json_object(std::string_view text) {
  if (!take_token(text, '{') || !take_token(text, '"')) return false;
  std::ignore = take_until(text, '"');
  return take_token(text, ':');
}

/// Returns true for a line such as `1 0.5 'tag|words good:2 film`: a label, optionally a weight, a
/// base and a tag, and then a bar.
bool is_vowpal_wabbit_line(std::string_view line) {
  constexpr std::ptrdiff_t kMaxSpacesBeforeBar = 4;
  if (!line.contains('|') || line.contains('\t')) return false;

  std::string_view head = take_until(line, '|');
  const std::ptrdiff_t spaces = std::ranges::count(head, ' ');
  if (spaces == 0 || spaces > kMaxSpacesBeforeBar || line.empty()) return false;

  if (head.starts_with('+')) head.remove_prefix(1);
  const std::string_view label = take_until(head, ' ');
  return parse_number<double>(label).has_value();
}

}  // namespace

std::optional<std::string> describe_foreign_format(std::string_view text) {
  std::string_view rest = text;
  const bool is_array = take_token(rest, '[');
  if (starts_with_json_object(rest)) {
    return std::string("the file looks like ") + (is_array ? "JSON" : "JSON Lines") +
           ", which is not read; convert it to CSV or Parquet, as with pandas.read_json(FILE" +
           (is_array ? "" : ", lines=True") + ").to_parquet(NEW)";
  }

  if (!is_vowpal_wabbit_line(take_line(text))) return std::nullopt;
  return "the file looks like the format of Vowpal Wabbit, which is not read; write its namespaces "
         "as columns of a CSV file, or its numbered features as svmlight text";
}

}  // namespace hogwild::sgd
