#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "daemon/options/option_table.hpp"

namespace hogwild::daemon {

/// The two forms of help.
enum class HelpLength : std::uint8_t {
  kShort,  ///< `-h`: examples and the common options. It fits a terminal of 80 by 24 characters.
  kFull,   ///< `--help`: all but the tuning options, with defaults and ranges.
};

/// A line of `-h`: a common option or a positional argument, and what it does in a few words.
struct ShortHelp {
  std::string_view name;  ///< The option without dashes, or the placeholder of the positional.
  CommandMask commands;   ///< The commands that show this line.
  std::string_view text;
};

/// Returns the lines of `-h` for all commands, in the order in which they are shown.
[[nodiscard]] std::span<const ShortHelp> short_help_table();

/// Returns the command's name and positional arguments, such as `predict MODEL DATA`.
[[nodiscard]] std::string format_usage(const CommandSpec& command);
/// Returns the option's help text for `command`, with its default and range: `... [default: 1e-4; 0
/// to 1000]`.
[[nodiscard]] std::string format_option_help(const OptionSpec& option, Command command);
/// Returns the text of `hogwild -h` or `hogwild --help`, wrapped for a terminal with `columns`
/// columns. Examples are never wrapped, so that they can be pasted.
[[nodiscard]] std::string format_general_help(HelpLength length, std::size_t columns);
/// Returns the text of `hogwild COMMAND -h` or `hogwild COMMAND --help`, wrapped in the same way.
[[nodiscard]] std::string format_command_help(const CommandSpec& command, HelpLength length,
                                              std::size_t columns);

}  // namespace hogwild::daemon
