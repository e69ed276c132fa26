#include "daemon/options/help_text.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "daemon/log/console.hpp"
#include "http/util/strings.hpp"

namespace hogwild::daemon {
namespace {

/// The option groups: the name of each group's first option, and the group's heading.
constexpr std::pair<std::string_view, std::string_view> kGroups[] = {
    {"train", "Data"},        {"from", "CSV and text input"},
    {"loss", "Learning"},     {"epochs", "Stopping"},
    {"name", "Cluster"},      {"on-finish", "Results"},
    {"data", "Predictions"},  {"http-token-file", "HTTP"},
    {"log-level", "Logging"}, {"exit-with-parent", "Other"}};
/// The commands that `hogwild -h` explains. It only names the others.
constexpr CommandMask kMainCommands =
    kLearning | kPredictCommand | kServeCommand | kStatusCommand | kWatchCommand | kStopCommand;
constexpr std::size_t kHelpColumns = 80;
/// The manual omits a range whose upper bound is at least this large. Such a bound only guards
/// against overflow, and would not help a reader.
constexpr double kMinUnlistedBound = 1e6;

constexpr std::string_view kSourcesHelp =
    "You can also set each option in the environment (`HOGWILD_MAX_TIME=60s`), or in a TOML file "
    "passed to --config (`max-time = \"60s\"`). Flags override the environment, which overrides "
    "the file.";
constexpr std::string_view kConventionsHelp =
    "An option without a default is off. For a list, repeat the option or separate its values by "
    "commas.";
constexpr std::string_view kExitCodesHelp =
    "0 success, 1 failure or diverged model, 2 usage error, 3 invalid data or model, 4 rejected by "
    "the cluster, 5 incomplete result, 130 interrupted, 143 terminated before completion.";

/// Returns the heading of the group that begins with `option`, if there is such a group.
std::optional<std::string_view> find_heading(const OptionSpec& option) {
  for (const auto& [first_option, heading] : kGroups) {
    if (first_option == option.name) return heading;
  }
  return std::nullopt;
}

std::string format_flag(const OptionSpec& option) {
  return option.is_switch() ? fmt::format("--{}", option.name)
                            : fmt::format("--{} {}", option.name, option.value.placeholder);
}

/// Returns the command with its positional arguments: `hogwild predict MODEL DATA [OPTION]...`.
std::string format_usage(const CommandSpec& command) {
  std::string line = fmt::format("hogwild {}", command.name);
  const auto add = [&](std::string_view name, const OptionSpec& option) {
    line += option.is_required_by(command.command) ? fmt::format(" {}", name)
                                                   : fmt::format(" [{}]", name);
  };
  for (const OptionSpec& each : command.positionals) add(each.value.placeholder, each);
  for (const Shorthand& each : command.shorthands) add(each.placeholder, *find_option(each.option));
  return line + " [OPTION]...";
}

std::string format_help_line(std::string_view name, std::string_view text) {
  return fmt::format("  {:22}  {}\n", name, text);
}

/// Returns the line of `option` in the help of `command`.
std::string format_option_line(const OptionSpec& option, const CommandSpec& command) {
  std::string text(option.summary());
  if (!option.default_value.empty()) text += fmt::format(" [{}]", option.default_value);
  for (const Shorthand& shorthand : command.shorthands) {
    if (shorthand.option == option.name) {
      text = fmt::format("The same as {}", shorthand.placeholder);
    }
  }
  return format_help_line(format_flag(option), text);
}

/// Lists all options of `command`, in groups unless they fit on a screen.
std::string format_option_lines(const CommandSpec& command) {
  const bool has_headings = !command.common_options.empty();
  std::string text;
  std::string_view pending_heading;  // Printed only if its group has an option to show.
  for (const OptionSpec& option : option_table()) {
    if (has_headings) pending_heading = find_heading(option).value_or(pending_heading);
    if (!option.belongs_to(command.command)) continue;

    if (!pending_heading.empty()) text += fmt::format("\n{}\n", pending_heading);
    pending_heading = {};
    text += format_option_line(option, command);
  }
  return text;
}

/// Lists the names of the commands in `commands`, separated by commas.
std::string format_commands(CommandMask commands) {
  std::vector<std::string_view> names;
  for (const CommandSpec& command : command_table()) {
    if ((command.command & commands) != 0) names.push_back(command.name);
  }
  return fmt::format("{}", fmt::join(names, ", "));
}

/// Returns the set of commands that occurs most often among the options under `heading`.
CommandMask find_group_commands(std::string_view heading) {
  std::vector<CommandMask> masks;
  std::string_view current_heading;
  for (const OptionSpec& option : option_table()) {
    current_heading = find_heading(option).value_or(current_heading);
    if (current_heading == heading) masks.push_back(option.commands);
  }
  const auto count_options = [&](CommandMask mask) { return std::ranges::count(masks, mask); };
  return *std::ranges::max_element(masks, {}, count_options);
}

/// Formats the default of `option`, its valid values, and its commands if they differ from
/// `group_commands`. Returns "" if there is nothing to say.
std::string format_option_facts(const OptionSpec& option, CommandMask group_commands) {
  std::vector<std::string> facts;
  const auto add = [&](std::string_view name, std::string_view value) {
    if (!value.empty()) facts.push_back(fmt::format("{}: {}.", name, value));
  };

  const std::string_view default_text =
      option.default_value.empty() ? option.default_description : option.default_value;
  if (default_text != "none" && default_text != "off") add("Default", default_text);
  add("Values", format_choices(option));
  if (option.range && option.range->max < kMinUnlistedBound) add("Range", format_range(option));
  if (option.target.repeatable) facts.emplace_back("Accepts a list.");

  if ((option.commands & group_commands) == group_commands) {
    add("Also for", format_commands(option.commands & ~group_commands));
  } else {
    add("Only for", format_commands(option.commands));
  }
  return fmt::format("{}", fmt::join(facts, " "));
}

}  // namespace

std::string format_general_help(HelpLength length) {
  std::string text =
      "usage: hogwild COMMAND [OPTION]...\n"
      "Train linear models on one machine or on many.\n\n"
      "    hogwild train customers.csv --label churned --test 10% --model my.model\n"
      "    hogwild predict my.model new.csv\n"
      "    hogwild serve my.model\n"
      "    hogwild local 4\n\n";

  // The short help explains only the main commands, and names the others in the notes.
  std::string notes = "\nOther commands: ";
  for (const CommandSpec& command : command_table()) {
    if (length == HelpLength::kFull || (command.command & kMainCommands) != 0) {
      text += format_help_line(command.name, command.summary);
    } else {
      notes += fmt::format("{}, ", command.name);
    }
  }
  notes += "help, version.\n\n";

  if (length == HelpLength::kFull) {
    notes += fmt::format("{}\n\nExit codes: {}\n\n", kSourcesHelp, kExitCodesHelp);
  }
  notes += "`hogwild COMMAND -h` shows the common options, and --help shows all of them.";
  return text + wrap_text(notes, kHelpColumns, 0);
}

std::string format_command_help(const CommandSpec& command, HelpLength length) {
  std::string text = fmt::format("usage: {}\n{}.\n\n", format_usage(command), command.summary);
  for (std::string_view rest = command.examples; !rest.empty();) {
    text += fmt::format("    {}\n", http::take_until(rest, '\n'));
  }
  text += '\n';

  for (const OptionSpec& each : command.positionals) {
    text += format_help_line(each.value.placeholder, each.summary());
  }
  for (const Shorthand& each : command.shorthands) {
    text += format_help_line(each.placeholder, each.help);
  }

  if (length == HelpLength::kFull || command.common_options.empty()) {
    return text + format_option_lines(command) + "\n`hogwild help options` explains each option.\n";
  }
  for (std::string_view rest = command.common_options; !rest.empty();) {
    text += format_option_line(*find_option(http::take_until(rest, ' ')), command);
  }
  return text + fmt::format("\n`hogwild {} --help` shows all options.\n", command.name);
}

// Returns the manual of all commands and options. `markup` has a format string for each kind of
// element, such as ".SH {}" for a section in roff, and a function that escapes text.
std::string format_manual(const Markup& markup) {
  std::string page;
  const auto add = [&](std::string_view element, std::string_view text) {
    page += fmt::format(fmt::runtime(element), markup.prepare(text));
  };
  add(markup.paragraph, kSourcesHelp);
  add(markup.paragraph, kConventionsHelp);

  add(markup.section, "Commands");
  for (const CommandSpec& command : command_table()) {
    add(markup.subsection, fmt::format("hogwild {}", command.name));
    add(markup.paragraph, fmt::format("`{}`", format_usage(command)));
    add(markup.paragraph, fmt::format("{}.", command.summary));
    add(markup.example, command.examples.substr(0, command.examples.rfind('\n')));
    for (const OptionSpec& each : command.positionals) {
      add(markup.paragraph, fmt::format("`{}`: {}", each.value.placeholder, each.help));
    }
    for (const auto& [option, placeholder, help] : command.shorthands) {
      add(markup.paragraph, fmt::format("`{}`: {}. The same as --{}.", placeholder, help, option));
    }
  }

  CommandMask group_commands = 0;
  for (const OptionSpec& option : option_table()) {
    if (const auto heading = find_heading(option)) {
      group_commands = find_group_commands(*heading);
      add(markup.section, *heading);
      add(markup.paragraph,
          fmt::format("Commands, unless noted: {}.", format_commands(group_commands)));
    }

    add(markup.subsection, format_flag(option));
    add(markup.paragraph, option.help);
    const std::string facts = format_option_facts(option, group_commands);
    if (!facts.empty()) add(markup.paragraph, facts);
  }

  add(markup.section, "Exit codes");
  add(markup.paragraph, kExitCodesHelp);
  return page;
}

std::string format_markdown_manual() {
  const auto wrap = [](std::string_view text) {
    const std::string lines = wrap_text(text, kHelpColumns, 0);
    return lines.substr(0, lines.size() - 1);
  };
  const Markup markdown{.section = "\n## {}\n",
                        .subsection = "\n### `{}`\n",
                        .paragraph = "\n{}\n",
                        .example = "\n```text\n{}\n```\n",
                        .prepare = wrap};
  return "# Commands and options\n\n`hogwild help options` prints this page.\n" +
         format_manual(markdown);
}

}  // namespace hogwild::daemon
