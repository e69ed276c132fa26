#include "daemon/options/help_text.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <iterator>
#include <utility>
#include <vector>

#include "daemon/log/console.hpp"
#include "http/util/strings.hpp"

namespace hogwild::daemon {
namespace {

/// The option groups in --help: the name of each group's first option, and the group's heading.
constexpr std::pair<std::string_view, std::string_view> kGroups[] = {
    {"train", "Data"},           {"from", "CSV and text input"},
    {"loss", "Learning"},        {"epochs", "Stopping"},
    {"name", "Cluster"},         {"on-finish", "Results"},
    {"http-token-file", "HTTP"}, {"log-level", "Logging"},
    {"add-to", "Other"}};
/// The options for tuning and testing, which --help leaves to the manual.
constexpr std::string_view kTuningOptions[] = {"instructions",
                                               "pin",
                                               "shard-id",
                                               "loss-interval",
                                               "broadcast-interval",
                                               "bandwidth",
                                               "exit-with-parent",
                                               "checkpoint-interval",
                                               "fault"};
/// A command with at most this many options lists them without group headings.
constexpr int kMaxUngroupedOptions = 15;
/// The commands that `hogwild -h` explains. It only names the others.
constexpr Command kMainCommands[] = {kTrainCommand,  kPredictCommand, kServeCommand,
                                     kDemoCommand,   kLocalCommand,   kNodeCommand,
                                     kStatusCommand, kWatchCommand,   kStopCommand};

/// Builds a help text from paragraphs, examples and two-column entries, wrapped to a terminal.
class HelpWriter {
 public:
  explicit HelpWriter(std::size_t columns) : width_(std::clamp(columns, kMinWidth, kMaxWidth)) {}

  /// Adds `text`, wrapped between words.
  void add_paragraph(std::string_view text) { text_ += wrap_text(text, width_, 0); }

  /// Adds an entry whose `text` is aligned with that of the other entries. If `head` is too long,
  /// or the terminal is narrow, `text` starts on the next line.
  void add_entry(std::string_view head, std::string_view text) {
    const std::size_t indent = width_ < kMinTwoColumnWidth ? kNarrowIndent : kIndent;
    std::string line = fmt::format("  {}", head);
    if (line.size() + 2 > indent) text_ += std::exchange(line, {}) + '\n';
    line.resize(indent, ' ');
    text_ += wrap_text(line.append(text), width_, indent);
  }

  /// Adds each line of `examples`, indented but not wrapped.
  void add_examples(std::string_view examples) {
    while (!examples.empty()) text_ += fmt::format("    {}\n", http::take_until(examples, '\n'));
  }

  /// Adds an empty line, unless the last line is empty.
  void separate() {
    if (!text_.ends_with("\n\n")) text_ += '\n';
  }

  [[nodiscard]] std::string text() && { return std::move(text_); }

 private:
  static constexpr std::size_t kMinWidth = 40;
  static constexpr std::size_t kMaxWidth = 120;  ///< Longer lines are hard to read.
  static constexpr std::size_t kMinTwoColumnWidth = 64;
  static constexpr std::size_t kIndent = 26;
  static constexpr std::size_t kNarrowIndent = 6;

  std::size_t width_;
  std::string text_;
};

/// Returns the name by which a positional argument stands for `option`: `DATA` or `MODEL`.
std::string format_shorthand(std::string_view option) {
  if (find_option(option)->value.kind == ValueKind::kData) return "DATA";
  std::string name;
  for (const char c : option) name += static_cast<char>(std::toupper(c));
  return name;
}

std::string format_flag(const OptionSpec& option) {
  return option.is_switch() ? fmt::format("--{}", option.name)
                            : fmt::format("--{} {}", option.name, option.value.placeholder);
}

const ShortHelp* find_short_help(std::string_view name, Command command) {
  const auto found = std::ranges::find_if(short_help_table(), [&](const ShortHelp& line) {
    return line.name == name && (line.commands & command) != 0;
  });
  return found == short_help_table().end() ? nullptr : &*found;
}

void add_arguments(HelpWriter& help, const CommandSpec& command, HelpLength length) {
  for (const OptionSpec& positional : command.positionals) {
    const std::string_view name = positional.value.placeholder;
    const ShortHelp* const line = find_short_help(name, command.command);
    help.add_entry(name, length == HelpLength::kShort && line ? line->text : positional.help);
  }
  for (const Shorthand& shorthand : command.shorthands) {
    help.add_entry(format_shorthand(shorthand.option),
                   length == HelpLength::kShort
                       ? std::string(shorthand.help)
                       : fmt::format("The same as --{}.", shorthand.option));
  }
}

void add_common_options(HelpWriter& help, Command command) {
  for (const ShortHelp& line : short_help_table()) {
    const OptionSpec* const option = find_option(line.name);
    if (option && (line.commands & command) != 0) help.add_entry(format_flag(*option), line.text);
  }
}

void add_all_options(HelpWriter& help, Command command) {
  const bool has_groups = std::ranges::count_if(option_table(), [&](const OptionSpec& option) {
                            return option.belongs_to(command);
                          }) > kMaxUngroupedOptions;
  std::string_view heading;  // Not printed yet, because its group may have no option to show.
  const auto add = [&](const OptionSpec& option) {
    if (has_groups && !heading.empty()) {
      help.separate();
      help.add_paragraph(std::exchange(heading, {}));
    }
    help.add_entry(format_flag(option), format_option_help(option, command));
  };
  bool has_tuning_options = false;
  for (const OptionSpec& option : option_table()) {
    for (const auto& [first_option, group] : kGroups) {
      if (first_option == option.name) heading = group;
    }
    if (!option.belongs_to(command)) continue;
    if (std::ranges::count(kTuningOptions, option.name) > 0) {
      has_tuning_options = true;
    } else {
      add(option);
    }
  }
  if (!has_tuning_options) return;
  help.separate();
  help.add_paragraph("`man hogwild` also has the options for tuning and testing.");
}

void add_main_commands(HelpWriter& help) {
  for (const Command main : kMainCommands) {
    const CommandSpec& command = *std::ranges::find(command_table(), main, &CommandSpec::command);
    help.add_entry(command.name, command.summary);
  }
  std::vector<std::string_view> others;
  for (const CommandSpec& command : command_table()) {
    if (std::ranges::count(kMainCommands, command.command) == 0) others.push_back(command.name);
  }
  help.separate();
  help.add_paragraph(fmt::format("Other commands: {}, version.", fmt::join(others, ", ")));
}

}  // namespace

std::string format_usage(const CommandSpec& command) {
  std::string line(command.name);
  const auto add = [&](std::string_view name, bool is_required) {
    line += is_required ? fmt::format(" {}", name) : fmt::format(" [{}]", name);
  };
  for (const OptionSpec& positional : command.positionals) {
    add(positional.value.placeholder, positional.is_required_by(command.command));
  }
  for (const Shorthand& shorthand : command.shorthands) {
    add(format_shorthand(shorthand.option),
        find_option(shorthand.option)->is_required_by(command.command));
  }
  return line;
}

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

std::string format_general_help(HelpLength length, std::size_t columns) {
  HelpWriter help(columns);
  help.add_paragraph("usage: hogwild COMMAND [OPTION]...");
  help.add_paragraph("Train linear models on one machine or on many.");
  help.separate();
  help.add_examples(
      "hogwild train customers.csv --label churned --test 10% --model my.model\n"
      "hogwild predict my.model new.csv\n"
      "hogwild serve my.model\n"
      "hogwild demo\n");
  help.separate();
  if (length == HelpLength::kShort) {
    add_main_commands(help);
  } else {
    for (const auto& command : command_table()) help.add_entry(command.name, command.summary);
    help.add_entry("version", "print the version, as --version does");
    help.separate();
    help.add_paragraph(
        "You can also set each option in the environment (HOGWILD_MAX_TIME=60s), or in a TOML "
        "file (--config). Flags override the environment, which overrides the file.");
    help.separate();
    help.add_paragraph(
        "Exit codes: 0 success, 1 failure or diverged model, 2 usage error, 3 invalid data, "
        "4 rejected by the cluster, 5 incomplete result, 130 interrupted, 143 terminated before "
        "completion.");
  }
  help.separate();
  help.add_paragraph("`hogwild COMMAND -h` shows the common options, and --help shows more.");
  return std::move(help).text();
}

std::string format_command_help(const CommandSpec& command, HelpLength length,
                                std::size_t columns) {
  HelpWriter help(columns);
  help.add_paragraph(fmt::format("usage: hogwild {} [OPTION]...", format_usage(command)));
  std::string summary = fmt::format("{}.", command.summary);
  summary.front() = static_cast<char>(std::toupper(summary.front()));
  help.add_paragraph(summary);
  help.separate();
  help.add_examples(command.examples);
  help.separate();
  add_arguments(help, command, length);
  if (length == HelpLength::kShort) {
    add_common_options(help, command.command);
    help.separate();
    help.add_paragraph(fmt::format("`hogwild {} --help` shows more options.", command.name));
  } else {
    add_all_options(help, command.command);
  }
  return std::move(help).text();
}

}  // namespace hogwild::daemon
