#pragma once

#include <fmt/format.h>

#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "daemon/options/option_table.hpp"

namespace hogwild::daemon {

/// Accumulates the usage errors of a command line, one message per element.
struct UsageErrors : std::vector<std::string> {
  /// Appends a formatted message.
  template <typename... Values>
  void add(fmt::format_string<Values...> text, Values&&... values) {
    push_back(fmt::format(text, std::forward<Values>(values)...));
  }
  /// Appends a formatted message if `condition` is true.
  template <typename... Values>
  void add_if(bool condition, fmt::format_string<Values...> text, Values&&... values) {
    if (condition) add(text, std::forward<Values>(values)...);
  }
};

/// The unparsed values of one option or positional argument, and the place where they were set.
struct RawOption {
  const OptionSpec* option = nullptr;
  /// The place, for error messages: `--lambda`, `HOGWILD_LAMBDA`, `lambda in run.toml:3` or `OUT`.
  std::string source;
  std::vector<std::string> values{};
};

/// Returns the unparsed options of `command`, sorted by name, followed by its positional arguments.
///
/// `arguments` override HOGWILD_* variables in `environment`, which override the --config file.
/// Empty variables and variables for other commands are ignored. Adds unknown options and syntax
/// errors to `errors`, but does not validate values.
[[nodiscard]] std::vector<RawOption> collect_options(const CommandSpec& command,
                                                     std::span<const std::string> arguments,
                                                     std::span<const std::string> environment,
                                                     UsageErrors& errors);

/// Returns the entry of `names` of which `word` is a synonym, a misspelling or the beginning.
[[nodiscard]] std::optional<std::string_view> find_intended_name(
    std::string_view word, std::span<const std::string_view> names);

/// Replaces the user name and password in `url` by "...", even if it is malformed.
[[nodiscard]] std::string hide_credentials(std::string_view url);

/// Makes user input safe to print in an error message: replaces control characters with '?', and
/// truncates the text after 200 bytes.
[[nodiscard]] std::string sanitize_for_message(std::string_view text);

}  // namespace hogwild::daemon
