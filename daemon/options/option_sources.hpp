#pragma once

#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "daemon/options/option_table.hpp"

namespace hogwild::daemon {

/// The texts that one source gave for one option, and what to call that source in a message:
/// `--lambda`, `HOGWILD_LAMBDA`, `lambda in run.toml`.
struct GivenTexts {
  std::string source;
  std::vector<std::string> texts;
};

/// By option name. Holds only options that belong to the command.
using GivenByName = std::map<std::string, GivenTexts, std::less<>>;

struct CommandLine {
  GivenByName options;
  std::vector<std::string> words;  ///< those without a flag, in order
  bool has_unknown_flag = false;   ///< then a word may be that flag's value
};

/// Takes what it can, and adds a line to `violations` for everything that is wrong.
[[nodiscard]] CommandLine read_command_line(const CommandSpec& command,
                                            std::span<const std::string> arguments,
                                            std::vector<std::string>& violations);

/// What is given for the options of `command`, in the same way: by `flags`, else by HOGWILD_* of
/// `environment` (an empty variable is none, and those of other commands are passed over), else by
/// the file that --config names.
[[nodiscard]] GivenByName given_options(const CommandSpec& command, GivenByName flags,
                                        std::span<const std::string> environment,
                                        std::vector<std::string>& violations);

/// `text` for a message: control characters become '?', and long text is cut.
[[nodiscard]] std::string shown(std::string_view text);

}  // namespace hogwild::daemon
