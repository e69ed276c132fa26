#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "daemon/options/options.hpp"
#include "http/status.hpp"

namespace hogwild::daemon {

/// Bounds of a number, both ends included unless `above_least`; of a duration in seconds.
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
/// Stores `text` as the value of the option. The error names what was expected.
using OptionSetter = std::expected<void, std::string> (*)(const OptionSpec&, std::string_view text,
                                                          Options&);

/// Where the value of an option goes, and what it can be: see daemon/options/option_readers.hpp.
struct OptionTarget {
  OptionSetter set = nullptr;                      ///< never null in the tables
  std::span<const std::string_view> choices = {};  ///< empty: any text that `set` takes
  bool repeatable = false;
  /// The value for /v1/config. Null: the option is not shown.
  boost::json::value (*to_json)(const OptionSpec&, const NodeOptions&) = nullptr;
};

/// One option: all that --help prints, that values are checked against, and where they go.
struct OptionSpec {
  std::string_view name;       ///< without dashes; the key of the config file; empty: a word
  ValueSpec value;
  CommandMask commands = 0;       ///< those that take it
  std::string_view default_value;   ///< the default, as it would be typed
  std::string_view default_description;  ///< without a default text: what happens without the option
  std::string_view help;    ///< its effect, then when to change it
  OptionTarget target;
  std::optional<ValueRange> range = {};
  CommandMask required_by = 0;  ///< those that need it

  [[nodiscard]] bool is_switch() const { return value.placeholder.empty(); }
  [[nodiscard]] bool belongs_to(Command command) const { return (commands & command) != 0; }
  [[nodiscard]] bool is_required_by(Command command) const { return (required_by & command) != 0; }
};

struct CommandSpec {
  Command command;
  std::string_view name;  ///< `data info`
  std::string_view summary;
  std::span<const OptionSpec> positionals = {};  ///< words without a flag, in order
  std::string_view examples = {};                ///< for --help, a line each
  std::string_view data_option = {};             ///< whose value may stand without the flag
};

/// Every option, in the order of --help.
[[nodiscard]] std::span<const OptionSpec> option_table();
[[nodiscard]] std::span<const CommandSpec> command_table();
/// `data info`
[[nodiscard]] std::string_view command_name(Command command);
/// The option of that name, or nullptr.
[[nodiscard]] const OptionSpec* find_option(std::string_view name);
/// `HOGWILD_MAX_TIME` of `max-time`.
[[nodiscard]] std::string environment_variable_name(std::string_view option_name);
/// The options of a node that is running, and after them the settings of its run. Those have the
/// source "cluster" if `has_run`; else they are what the node would bring to a run.
[[nodiscard]] http::Config make_config_response(const NodeOptions& options, const boost::json::object& run_settings,
                                     bool has_run);
/// `0 to 1000`, `1ms to 1h`: the range as in --help and errors. Empty without one.
[[nodiscard]] std::string format_range(const OptionSpec& option);
/// `async or idle`; empty if any text may be given.
[[nodiscard]] std::string format_choices(const OptionSpec& option);
/// The meaning of `option`, with its default and bounds: `... [default: 1e-4; 0 to 1000]`.
[[nodiscard]] std::string format_option_help(const OptionSpec& option, Command command);
/// The text of `hogwild --help`.
[[nodiscard]] std::string format_general_help();
/// The text of `hogwild COMMAND --help`.
[[nodiscard]] std::string format_command_help(const CommandSpec& command);

}  // namespace hogwild::daemon
