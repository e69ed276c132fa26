#pragma once

#include <algorithm>
#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "daemon/options/options.hpp"
#include "http/api/types.hpp"

namespace hogwild::daemon {

/// The valid range of a numeric option, in seconds for a duration. Both bounds are inclusive unless
/// `is_min_exclusive` is set.
struct ValueRange {
  double min = 0;
  double max = 0;
  bool is_min_exclusive = false;
};

/// The kinds of option values that need special treatment beyond parsing.
enum class ValueKind : std::uint8_t {
  kOther,
  kDuration,    ///< The range is in seconds, and is printed with time units.
  kBandwidth,   ///< The value and range are in bits per second, and are printed as `200Mbit`.
  kUrl,         ///< Error messages redact the credentials and the query.
  kData,        ///< A data source. No output file may overwrite its files.
  kFile,        ///< A file that no output file may overwrite.
  kOutputFile,  ///< A file that the command writes.
};

/// Describes the value that an option takes. The default describes a switch, which takes none.
struct ValueSpec {
  constexpr ValueSpec(const char* text = "", ValueKind value_kind = ValueKind::kOther)
      : placeholder(text), kind(value_kind) {}

  std::string_view placeholder;  ///< The value's name in help and errors, such as `HOST:PORT`.
  ValueKind kind;
};

struct OptionSpec;
/// Parses `text` and stores the value in Options. On failure, returns what was expected instead.
using OptionSetter = std::expected<void, std::string> (*)(const OptionSpec&, std::string_view text,
                                                          Options&);

/// Binds an option to its struct member: how to parse and store a value, and how to report it.
/// The helpers in daemon/options/option_parsers.hpp create targets.
struct OptionTarget {
  OptionSetter set = nullptr;                      ///< Never null in the option table.
  std::span<const std::string_view> choices = {};  ///< The valid values of an enum option.
  bool repeatable = false;  ///< True if the option may be given more than once.
  /// Returns the option's value for GET /v1/config. Null if that endpoint omits the option.
  boost::json::value (*to_json)(const OptionSpec&, const NodeOptions&) = nullptr;
  /// Returns true if `text` is a whole value of a repeatable option, so that a comma after it
  /// starts the next value. Null if every comma does.
  bool (*is_whole_value)(std::string_view text) = nullptr;
  /// True if the option is part of a job. It then stays unset unless the user specifies it.
  bool is_of_job = false;
  /// Returns true if the command's struct has a member for the option. Null for a custom setter.
  bool (*has_member)(Options&) = nullptr;
};

/// Declares one option or positional argument: its help text, its valid values and its target.
struct OptionSpec {
  /// The flag without leading dashes, which is also the config file key. Empty for a positional.
  std::string_view name;
  ValueSpec value;
  CommandMask commands = 0;  ///< The commands that accept the option.
  /// The default as the user would type it. It is parsed like any other value, unless
  /// sgd::resolve_settings() supplies it.
  std::string_view default_value;
  /// Describes the behaviour without the option, for the manual. Used if `default_value` is empty.
  std::string_view default_description;
  /// The paragraph in the manual. Its first sentence is the option's line in --help.
  std::string_view help;
  /// Parses the option's value and stores it in the command's struct.
  OptionTarget target;
  std::optional<ValueRange> range = {};
  CommandMask required_by = 0;  ///< The commands that require this positional or shorthand.

  /// Returns the first sentence of `help`, without its full stop.
  [[nodiscard]] std::string_view summary() const {
    return help.substr(0, std::min(help.find(". "), help.size() - 1));
  }
  /// Returns true if the option is a boolean flag, which needs no value.
  [[nodiscard]] bool is_switch() const { return value.placeholder.empty(); }
  /// Returns true if `command` accepts the option.
  [[nodiscard]] bool belongs_to(Command command) const { return (commands & command) != 0; }
  [[nodiscard]] bool is_required_by(Command command) const { return (required_by & command) != 0; }
};

/// An option whose value may also be given as a positional argument, as in `hogwild train DATA`.
struct Shorthand {
  std::string_view option;       ///< The option's name, without dashes.
  std::string_view placeholder;  ///< The argument's name, such as `DATA`.
  std::string_view help;
};

/// Declares one subcommand: its name, its help text and its positional arguments.
struct CommandSpec {
  Command command;
  Options (*make_options)();  ///< Creates the struct that holds the command's options.
  std::string_view name;      ///< The name as typed, such as `data info`.
  std::string_view summary;
  std::span<const OptionSpec> positionals = {};  ///< The positional arguments, in order.
  std::string_view examples = {};                ///< Example commands, one per line.
  std::span<const Shorthand> shorthands = {};    ///< In the order of their arguments.
  /// The options that `-h` shows, separated by spaces. Empty if all options fit on a screen.
  std::string_view common_options = {};
};

/// Returns all options of all commands, in the order in which --help lists them.
[[nodiscard]] std::span<const OptionSpec> option_table();
/// Returns all subcommands, in the order in which --help lists them.
[[nodiscard]] std::span<const CommandSpec> command_table();
/// Returns the name of `command` as typed, such as `data info`. REQUIRES: not kPrintCommand.
[[nodiscard]] std::string_view command_name(Command command);
/// Returns the option called `name` (without leading dashes), or null if there is none.
[[nodiscard]] const OptionSpec* find_option(std::string_view name);
/// Returns the environment variable that sets an option: `HOGWILD_MAX_TIME` for `max-time`.
[[nodiscard]] std::string environment_variable_name(std::string_view option_name);
/// Builds the response to GET /v1/config: the node's options, then `run_settings`, each with its
/// source. If `has_run`, the run settings have the source "cluster". Otherwise they are the
/// settings that this node would start a run with, and have their local source.
[[nodiscard]] http::Config make_config_response(const NodeOptions& options,
                                                const boost::json::object& run_settings,
                                                bool has_run);
/// Formats the option's range for help and errors, such as `1ms to 1h`. Returns "" if it has none.
[[nodiscard]] std::string format_range(const OptionSpec& option);
/// Formats the option's valid values, such as `text or json`. Returns "" if it is not an enum.
[[nodiscard]] std::string format_choices(const OptionSpec& option);

}  // namespace hogwild::daemon
