#include "daemon/log/log_line.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "daemon/log/message_parts.hpp"
#include "http/util/json.hpp"

namespace hogwild::daemon {
namespace {

bool needs_quotes(std::string_view text) {
  return text.empty() || text.find_first_of(" \"=\\") != std::string_view::npos ||
         http::to_printable(text) != text;
}

/// Appends `value` to a log line, in the syntax of JSON or of the `key=value` format.
void append_value(std::string& line, const LogValue& value, bool is_json) {
  std::visit(
      [&](const auto& held) {
        using Held = std::decay_t<decltype(held)>;
        if constexpr (std::same_as<Held, std::string_view>) {
          if (is_json || needs_quotes(held)) {
            http::append_quoted(line, held);
          } else {
            line += held;
          }
        } else if constexpr (std::same_as<Held, double>) {
          const auto six_digits = http::parse_finite_double(fmt::format("{:.6g}", held));
          line += is_json ? http::format_shortest(held) : http::format_rounded(six_digits);
        } else {
          line += fmt::format("{}", held);
        }
      },
      value.variant());
}

/// Returns the text of `field` if that is a message for the user, and otherwise null.
const std::string_view* find_message(const LogField& field) {
  if (field.key != "reason" && field.key != "hint") return nullptr;
  return std::get_if<std::string_view>(&field.value.variant());
}

}  // namespace

std::string format_text_line(const LogRecord& record) {
  std::string line = fmt::format("{} event={}", http::format_iso_8601(record.time), record.event);
  for (const auto& field : record.fields) {
    line += fmt::format(" {}=", field.key);
    append_value(line, field.value, /*is_json=*/false);
  }
  return line;
}

std::optional<std::string> format_sentence(const LogRecord& record) {
  if (record.fields.empty()) return std::nullopt;
  std::string sentence(record.event);
  std::ranges::replace(sentence, '_', ' ');

  std::string_view separator = ": ";
  for (const auto& field : record.fields) {
    const auto* const text = find_message(field);
    if (text == nullptr) return std::nullopt;
    sentence.append(separator).append(http::to_printable(*text));
    separator = "; ";
  }
  return sentence;
}

std::string format_json_line(const LogRecord& record) {
  std::string line =
      fmt::format(R"({{"time":"{}","level":{},"event":"{}")", http::format_iso_8601(record.time),
                  static_cast<unsigned>(record.level), record.event);
  for (const auto& field : record.fields) {
    line += fmt::format(R"(,"{}":)", field.key);
    append_value(line, field.value, /*is_json=*/true);

    // A message is repeated in parts, so that a calling program can reword it.
    const auto* const text = find_message(field);
    if (text == nullptr) continue;
    if (const auto parts = format_message_parts(*text)) {
      line += fmt::format(R"(,"{}_parts":{})", field.key, *parts);
    }
  }
  return line + '}';
}

}  // namespace hogwild::daemon
