#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <string_view>
#include <utility>

#include "daemon/options/option_table.hpp"
#include "http/util/strings.hpp"

namespace hogwild::daemon {
namespace {

constexpr std::size_t kWidth = 90;
constexpr std::size_t kIndent = 28;

/// Wraps `text` to kWidth columns. Assumes that it starts at column kIndent, and indents to match.
std::string wrap_text(std::string_view text) {
  std::string lines;
  std::size_t column = kIndent;
  while (!text.empty()) {
    const auto word = http::take_until(text, ' ');
    if (column > kIndent && column + 1 + word.size() > kWidth) {
      lines += fmt::format("\n{:{}}", "", kIndent);
      column = kIndent;
    }
    if (column > kIndent) lines += ' ', ++column;
    lines += word;
    column += word.size();
  }
  return lines;
}

/// Formats a two-column help entry. If `head` is too long, `text` starts on the next line.
std::string format_entry(std::string_view head, std::string_view text) {
  const auto left = fmt::format("  {}", head);
  if (left.size() + 2 > kIndent)
    return fmt::format("{}\n{:{}}{}\n", left, "", kIndent, wrap_text(text));
  return fmt::format("{:{}}{}\n", left, kIndent, wrap_text(text));
}

/// The option groups in --help: the name of each group's first option, and the group's heading.
constexpr std::pair<std::string_view, std::string_view> kGroups[] = {
    {"train", "Data"},           {"from", "CSV and text input"},
    {"loss", "Learning"},        {"epochs", "Stopping"},
    {"name", "Cluster"},         {"on-finish", "Results"},
    {"http-token-file", "HTTP"}, {"log-level", "Logging"},
    {"fault", "Other"}};
/// A command with at most this many options lists them without group headings.
constexpr int kMaxUngroupedOptions = 15;

std::string format_usage_line(const CommandSpec& command) {
  std::string line = fmt::format("hogwild {}", command.name);
  for (const auto& positional : command.positionals) {
    line += positional.is_required_by(command.command)
                ? fmt::format(" {}", positional.value.placeholder)
                : fmt::format(" [{}]", positional.value.placeholder);
  }
  if (!command.data_option.empty()) line += " [DATA]";
  return line;
}

}  // namespace

std::string format_option_help(const OptionSpec& option, Command command) {
  const auto default_value =
      option.default_value.empty() ? option.default_description : option.default_value;
  std::string text(option.help);
  text +=
      option.is_required_by(command) ? " [required" : fmt::format(" [default: {}", default_value);
  for (const std::string& constraint : {format_choices(option), format_range(option)}) {
    if (!constraint.empty()) text += "; " + constraint;
  }
  return text + (option.target.repeatable ? "; repeatable]" : "]");
}

std::string format_general_help() {
  std::string text =
      "hogwild trains linear models on one machine or on many.\n\n"
      "usage: hogwild COMMAND [OPTION]...\n\n";
  for (const auto& command : command_table()) {
    text += format_entry(format_usage_line(command).substr(8), command.summary);
  }
  text +=
      "\n  hogwild COMMAND --help    list the options of a command\n"
      "  hogwild --version\n\n"
      "You can also set each option in the environment (HOGWILD_MAX_TIME=60s), or in a TOML file\n"
      "(--config). Flags override the environment, which overrides the file.\n"
      "Exit codes: 0 success, 1 failure or diverged model, 2 usage error, 3 invalid data,\n"
      "4 rejected by the cluster, 130 interrupted, 143 terminated before completion.\n";
  return text;
}

std::string format_command_help(const CommandSpec& command) {
  std::string text =
      fmt::format("usage: {} [OPTION]...\n\n{}\n\n", format_usage_line(command), command.summary);
  std::string_view examples = command.examples;
  while (!examples.empty()) text += fmt::format("    {}\n", http::take_until(examples, '\n'));
  if (!command.examples.empty()) text += '\n';
  for (const auto& positional : command.positionals)
    text += format_entry(positional.value.placeholder, positional.help);
  if (!command.data_option.empty()) {
    text += format_entry("DATA", fmt::format("Shorthand for --{} DATA.", command.data_option));
  }
  const auto count = std::ranges::count_if(
      option_table(), [&](const auto& option) { return option.belongs_to(command.command); });
  std::string_view heading;
  for (const auto& option : option_table()) {
    const auto group =
        std::ranges::find(kGroups, option.name, [](auto& each) { return each.first; });
    if (group != std::end(kGroups) && count > kMaxUngroupedOptions) heading = group->second;
    if (!option.belongs_to(command.command)) continue;
    if (!heading.empty()) {
      text += fmt::format("{}{}\n", text.ends_with("\n\n") ? "" : "\n", std::exchange(heading, {}));
    }
    const auto head = option.is_switch()
                          ? fmt::format("--{}", option.name)
                          : fmt::format("--{} {}", option.name, option.value.placeholder);
    text += format_entry(head, format_option_help(option, command.command));
  }
  return text;
}

}  // namespace hogwild::daemon
