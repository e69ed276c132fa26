#include "daemon/log/log_line.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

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

/// Converts a snake_case name to words.
std::string to_words(std::string_view name) {
  std::string words(name);
  std::ranges::replace(words, '_', ' ');
  return words;
}

/// Formats `field` as `key: value`, without quotes.
std::string format_detail(const LogField& field) {
  std::string detail = to_words(field.key) + ": ";
  if (const auto* text = std::get_if<std::string_view>(&field.value.variant())) {
    detail += *text;
  } else {
    append_value(detail, field.value, /*is_json=*/false);
  }
  return detail;
}

}  // namespace

std::string_view to_string(Severity severity) {
  constexpr std::array kNames{"debug", "info", "warn", "error"};
  return kNames[static_cast<std::size_t>(severity) - static_cast<std::size_t>(Severity::kDebug)];
}

std::string format_text_line(const LogRecord& record) {
  std::string line = fmt::format("{} level={} event={}", http::format_iso_8601(record.time),
                                 to_string(record.priority.severity), record.event);
  for (const auto& field : record.fields) {
    line += fmt::format(" {}=", field.key);
    append_value(line, field.value, /*is_json=*/false);
  }
  return line;
}

std::string format_sentence(const LogRecord& record) {
  std::vector<std::string> details;
  std::vector<std::string_view> messages;
  for (const auto& field : record.fields) {
    if (const auto* const text = find_message(field)) {
      messages.push_back(*text);
    } else {
      details.push_back(format_detail(field));
    }
  }

  std::string sentence = record.priority.severity == Severity::kError ? "error: " : "warning: ";
  sentence += to_words(record.event);
  if (!details.empty()) sentence += fmt::format(" ({})", fmt::join(details, ", "));
  if (!messages.empty()) sentence += fmt::format(": {}", fmt::join(messages, "; "));
  return http::to_printable(sentence);
}

std::string format_json_line(const LogRecord& record) {
  std::string line =
      fmt::format(R"({{"time":"{}","level":"{}","verbosity":{},"event":"{}")",
                  http::format_iso_8601(record.time), to_string(record.priority.severity),
                  static_cast<unsigned>(record.priority.verbosity), record.event);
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
