#include "daemon/log/message_parts.hpp"

#include <algorithm>
#include <boost/json.hpp>
#include <cstdint>

#include "http/util/json.hpp"
#include "sgd/base/decimal.hpp"
#include "sgd/learn/losses/loss.hpp"

namespace hogwild::daemon {
namespace {

/// Returns the name or the number that starts at text[start].
std::string_view read_word_at(std::string_view text, std::size_t start) {
  text.remove_prefix(start);
  return text.substr(0, text.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-"));
}

/// Parses the mention of an option at the start of `text`, a piece of an error message.
/// For example, "--loss hinge needs…" gives {"text": "--loss hinge", "option": "loss", "value":
/// "hinge"}.
boost::json::object read_option_part(std::string_view text) {
  const std::string_view name = read_word_at(text, 2);
  const std::size_t end = 2 + name.size();
  const std::string_view rest = text.substr(end);

  // Any option may have a value in single quotes. In --columns 'NAME=KIND', the name may contain
  // apostrophes, so the search for the closing quote starts at the equals sign.
  constexpr std::size_t kValueStart = 2;  // After the space and the opening quote.
  const std::size_t close = rest.find('\'', name == "columns" ? rest.find('=') : kValueStart);
  if (rest.starts_with(" '") && close != rest.npos) {
    return {{"text", text.substr(0, end + close + 1)},
            {"option", name},
            {"value", rest.substr(kValueStart, close - kValueStart)}};
  }

  // An unquoted word is a value only if it is valid for one of these options.
  // Otherwise it is prose.
  const std::string_view value = rest.empty() ? "" : read_word_at(rest, 1);
  if ((name == "loss" && sgd::parse_loss(value)) ||
      (name == "min-count" && sgd::parse_number<std::uint64_t>(value))) {
    return {{"text", text.substr(0, end + 1 + value.size())}, {"option", name}, {"value", value}};
  }
  return {{"text", text.substr(0, end)}, {"option", name}};
}

/// Removes the punctuation of the surrounding sentence from the end of `path`. A closing
/// parenthesis is kept if it was opened within the path, as in "/data/rows(1)".
std::string_view trim_punctuation(std::string_view path) {
  for (; !path.empty(); path.remove_suffix(1)) {
    const bool is_unmatched_parenthesis =
        path.ends_with(')') && std::ranges::count(path, ')') > std::ranges::count(path, '(');
    if (!is_unmatched_parenthesis && !std::string_view(":,.").contains(path.back())) break;
  }
  return path;
}

/// Returns the part for the reference that `text` starts with, or an empty object.
boost::json::object read_reference(std::string_view text) {
  if (text.starts_with("--")) return read_option_part(text);

  // A place, /PATH or /PATH:LINE:COLUMN, without the punctuation that follows it.
  if (text.starts_with('/')) {
    const std::string_view place = trim_punctuation(text.substr(0, text.find_first_of(" ;\n")));
    return {{"text", place}, {"file", place.substr(0, place.find(':'))}};
  }

  // "line N" or "feature N".
  const std::string_view noun = read_word_at(text, 0);
  if ((noun != "line" && noun != "feature") || noun == text) return {};
  const std::string_view digits = read_word_at(text, noun.size() + 1);
  const auto number = sgd::parse_number<std::uint64_t>(digits);
  if (!number) return {};
  return {{"text", text.substr(0, noun.size() + 1 + digits.size())}, {noun, *number}};
}

}  // namespace

// Splits an error message into prose and references, such as "--label", "/data/a.csv" or "line 7",
// so that a calling program can substitute its own names. Returns the parts as a JSON array, or
// nullopt if there is no reference.
std::optional<std::string> format_message_parts(std::string_view message) {
  boost::json::array parts;
  std::size_t prose_start = 0;
  const auto add_prose = [&](std::size_t end) {
    if (end == prose_start) return;
    parts.push_back(boost::json::object{{"text", message.substr(prose_start, end - prose_start)}});
  };

  // Look for a reference at the start of each word. The text between references is prose.
  for (std::size_t at = 0; at < message.size(); ++at) {
    if (message[at] == '"') {
      // Skip the user's data, which may look like a reference.
      at = message.find('"', at + 1);
    } else if (boost::json::object part = read_reference(message.substr(at)); !part.empty()) {
      add_prose(at);
      at += part["text"].get_string().size();
      prose_start = at;
      parts.push_back(std::move(part));
    }

    // Move to the separator before the next word.
    at = std::min(message.find_first_of(" (\n", at), message.size());
  }

  if (parts.empty()) return std::nullopt;
  add_prose(message.size());
  return http::format_json_value(parts);
}

}  // namespace hogwild::daemon
