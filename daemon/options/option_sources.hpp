#pragma once

#include <fmt/format.h>

#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "daemon/options/option_table.hpp"

namespace hogwild::daemon {

/// All that is wrong with a command, a line each.
struct UsageErrors : std::vector<std::string> {
  template <typename... Values>
  void add(fmt::format_string<Values...> text, Values&&... values) {
    push_back(fmt::format(text, std::forward<Values>(values)...));
  }
  template <typename... Values>
  void add_if(bool condition, fmt::format_string<Values...> text, Values&&... values) {
    if (condition) add(text, std::forward<Values>(values)...);
  }
};

/// The texts that one source has for an option, or for a word without a flag.
struct RawOption {
  const OptionSpec* option = nullptr;
  std::string
      source;  ///< For messages: `--lambda`, `HOGWILD_LAMBDA`, `lambda in run.toml:3`, `OUT`.
  std::vector<std::string> values{};
};

/// Collects the options of `command` by name, and then its words. An option comes from `arguments`,
/// else from HOGWILD_* in `environment`, else from the file of --config. Empty variables and those
/// of other commands do not count. Values are not checked here.
[[nodiscard]] std::vector<RawOption> collect_options(const CommandSpec& command,
                                               std::span<const std::string> arguments,
                                               std::span<const std::string> environment,
                                               UsageErrors& errors);

/// `text` for a message: control characters become '?', and long text is cut.
[[nodiscard]] std::string sanitize_for_message(std::string_view text);

}  // namespace hogwild::daemon
