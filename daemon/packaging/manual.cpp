// Generates the manual page and the shell completions from the option table, so that they always
// match the program. Usage: manual man|bash|zsh
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <boost/algorithm/string/replace.hpp>
#include <cstdio>
#include <string>
#include <string_view>
#include <vector>

#include "daemon/options/help_text.hpp"
#include "daemon/options/option_table.hpp"
#include "daemon/os/version.hpp"

namespace hogwild::daemon {
namespace {

std::vector<const OptionSpec*> command_options(const CommandSpec& command) {
  std::vector<const OptionSpec*> options;
  for (const OptionSpec& option : option_table()) {
    if (option.belongs_to(command.command)) options.push_back(&option);
  }
  return options;
}

/// Escapes `text` so that roff interprets none of it as a command.
std::string escape_roff(std::string_view text) {
  std::string result(text);
  boost::replace_all(result, "\\", "\\e");
  boost::replace_all(result, "-", "\\-");
  return result.starts_with('.') || result.starts_with('\'') ? "\\&" + result : result;
}

std::string render_man_page() {
  std::string page = fmt::format(
      ".TH HOGWILD 1 \"\" \"hogwild {}\" \"User Commands\"\n.SH NAME\n"
      "hogwild \\- train linear models on sparse data, on one machine or a cluster\n.SH SYNOPSIS\n",
      version());
  for (const CommandSpec& command : command_table()) {
    page += fmt::format(".B hogwild {}\n", escape_roff(format_usage(command)));
    page += ".RI [ OPTION ...]\n.br\n";
  }
  page +=
      ".SH DESCRIPTION\n"
      "hogwild trains support vector machines, logistic regression and linear regression on one\n"
      "machine or on a peer\\-to\\-peer cluster. Nodes can join, leave or crash at any time. When\n"
      "a run ends, every node holds a bit\\-identical model.\n"
      ".PP\nYou can also set each option in the environment (HOGWILD_MAX_TIME for\n"
      "\\-\\-max\\-time), or in the TOML file given to \\-\\-config, without the leading dashes.\n"
      "Flags override the environment, which overrides the file.\n";
  for (const CommandSpec& command : command_table()) {
    page += fmt::format(".SH HOGWILD {}\n{}\n", command.name, escape_roff(command.summary));
    page += fmt::format(".PP\n.RS\n.nf\n{}.fi\n.RE\n", escape_roff(command.examples));
    for (const OptionSpec& positional : command.positionals) {
      page += fmt::format(".TP\n.I {}\n{}\n", escape_roff(positional.value.placeholder),
                          escape_roff(positional.help));
    }
    for (const OptionSpec* option : command_options(command)) {
      page += fmt::format(".TP\n.BI \\-\\-{} \" {}\"\n{}\n", escape_roff(option->name),
                          escape_roff(option->value.placeholder),
                          escape_roff(format_option_help(*option, command.command)));
    }
  }
  page +=
      ".SH EXIT STATUS\n"
      "0 success; 1 runtime failure or diverged model; 2 usage error; 3 invalid data or model;\n"
      "4 rejected by the cluster; 5 incomplete result;\n"
      "130 interrupted; 143 terminated before completion.\n"
      ".SH SIGNALS\n"
      "SIGTERM and SIGINT make a node leave its cluster and exit. SIGHUP makes it reload its key\n"
      "file and reopen its log file, or leave if its terminal has been closed.\n"
      ".SH FILES\n"
      "/etc/hogwild/hogwild.toml: configuration of the service. /var/lib/hogwild: its output.\n";
  return page;
}

/// Returns the distinct first words of the commands: `data` stands for all its subcommands.
std::vector<std::string> top_level_commands() {
  std::vector<std::string> words;
  for (const CommandSpec& command : command_table()) {
    const std::string word(command.name.substr(0, command.name.find(' ')));
    if (std::ranges::find(words, word) == words.end()) words.push_back(word);
  }
  return words;
}

std::string render_bash_completion() {
  std::string cases;
  std::string data_subcommands;
  for (const CommandSpec& command : command_table()) {
    std::vector<std::string> flags;
    for (const OptionSpec* option : command_options(command))
      flags.push_back(fmt::format("--{}", option->name));
    flags.emplace_back("--help");
    cases += fmt::format("    '{}') words='{}' ;;\n", command.name, fmt::join(flags, " "));
    if (command.name.starts_with("data ")) data_subcommands += std::string(command.name.substr(4));
  }
  std::string choices;
  for (const OptionSpec& option : option_table()) {
    if (option.target.choices.empty()) continue;
    choices += fmt::format("    --{}) COMPREPLY=($(compgen -W '{}' -- \"$word\")); return ;;\n",
                           option.name, fmt::join(option.target.choices, " "));
  }
  return fmt::format(
      R"(# Completion of hogwild for bash.
_hogwild() {{
  local word=${{COMP_WORDS[COMP_CWORD]}} previous=${{COMP_WORDS[COMP_CWORD - 1]}} command=${{COMP_WORDS[1]}} words=''
  COMPREPLY=()
  if [ "$COMP_CWORD" -eq 1 ]; then
    COMPREPLY=($(compgen -W '{} version --help --version' -- "$word"))
    return
  fi
  if [ "$command" = data ]; then
    if [ "$COMP_CWORD" -eq 2 ]; then
      COMPREPLY=($(compgen -W '{}' -- "$word"))
      return
    fi
    command="data ${{COMP_WORDS[2]}}"
  fi
  case $previous in
{}  esac
  case $command in
{}  esac
  case $word in
    -*) COMPREPLY=($(compgen -W "$words" -- "$word")) ;;
    *) COMPREPLY=($(compgen -f -- "$word")) ;;
  esac
}}
complete -o filenames -F _hogwild hogwild
)",
      fmt::join(top_level_commands(), " "), data_subcommands, choices, cases);
}

/// Escapes `text` for use inside a single-quoted spec for zsh's _arguments or _describe.
std::string escape_zsh(std::string_view text) {
  std::string result;
  for (const char c : text) {
    if (c == '\'') {
      result += "'\\''";
      continue;
    }
    if (c == '[' || c == ']' || c == ':' || c == '\\') result += '\\';
    result += c;
  }
  return result;
}

std::string render_zsh_completion() {
  std::string commands = "    'data:inspect, convert or generate data sets'\n";
  std::string data_commands;  // The subcommands of `data`.
  std::string cases;
  for (const CommandSpec& command : command_table()) {
    const std::string_view words = command.name;
    const bool is_data = words.starts_with("data ");
    (is_data ? data_commands : commands) +=
        fmt::format("    '{}:{}'\n", is_data ? words.substr(words.find(' ') + 1) : words,
                    escape_zsh(command.summary));
    cases += fmt::format("    ('{}') arguments=(\n", command.name);
    for (const OptionSpec* option : command_options(command)) {
      std::string value;
      if (!option->target.choices.empty()) {
        value = fmt::format(":{}:({})", escape_zsh(option->value.placeholder),
                            fmt::join(option->target.choices, " "));
      } else if (!option->is_switch()) {
        value = fmt::format(":{}:_files", escape_zsh(option->value.placeholder));
      }
      cases +=
          fmt::format("      '{}--{}[{}]{}'\n", option->target.repeatable ? "*" : "", option->name,
                      escape_zsh(option->help.substr(0, option->help.find_first_of(".:"))), value);
    }
    cases += "      '*:file:_files') ;;\n";
  }
  return fmt::format(R"(#compdef hogwild
# Completion of hogwild for zsh.
_hogwild() {{
  local -a commands data_commands arguments
  commands=(
{})
  data_commands=(
{})
  if (( CURRENT == 2 )); then
    _describe command commands
    return
  fi
  local command=$words[2]
  if [[ $command == data ]]; then
    if (( CURRENT == 3 )); then
      _describe command data_commands
      return
    fi
    command="data $words[3]"
  fi
  case $command in
{}  esac
  _arguments $arguments
}}
_hogwild "$@"
)",
                     commands, data_commands, cases);
}

}  // namespace
}  // namespace hogwild::daemon

int main(int count, char** arguments) {
  const std::string_view format = count == 2 ? arguments[1] : "";
  if (format == "man") {
    fmt::print("{}", hogwild::daemon::render_man_page());
  } else if (format == "bash") {
    fmt::print("{}", hogwild::daemon::render_bash_completion());
  } else if (format == "zsh") {
    fmt::print("{}", hogwild::daemon::render_zsh_completion());
  } else {
    fmt::print(stderr, "usage: manual man|bash|zsh\n");
    return 2;
  }
  return std::fflush(stdout) == 0 ? 0 : 1;
}
