// Generates the manual page and the shell completions from the option table, so that they always
// match the program. Usage: manual man|bash|zsh
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <boost/algorithm/string/replace.hpp>
#include <cstdio>
#include <set>
#include <string>
#include <string_view>

#include "daemon/options/help_text.hpp"
#include "daemon/options/option_table.hpp"
#include "daemon/os/version.hpp"

namespace hogwild::daemon {
namespace {

/// Escapes `text` so that roff interprets none of it as a command.
std::string escape_roff(std::string_view text) {
  std::string result(text);
  boost::replace_all(result, "\\", "\\e");
  boost::replace_all(result, "-", "\\-");
  std::erase(result, '`');
  return result.starts_with('.') || result.starts_with('\'') ? "\\&" + result : result;
}

/// Returns the page hogwild(1), in roff.
std::string render_man_page() {
  constexpr Markup kRoff{.section = ".SH {}\n",
                         .subsection = ".SS {}\n",
                         .paragraph = ".PP\n{}\n",
                         .example = ".PP\n.RS\n.nf\n{}\n.fi\n.RE\n",
                         .prepare = escape_roff};
  return fmt::format(
      ".TH HOGWILD 1 \"\" \"hogwild {}\" \"User Commands\"\n.SH NAME\n"
      "hogwild \\- train linear models on one machine or a cluster\n"
      ".SH SYNOPSIS\n.B hogwild\n.IR COMMAND \" [\" OPTION ]...\n"
      ".SH DESCRIPTION\n"
      "hogwild trains support vector machines, logistic regression and linear regression on one\n"
      "machine or on a peer\\-to\\-peer cluster. Nodes can join, leave or crash at any time. When\n"
      "a run ends, every node holds a bit\\-identical model.\n{}"
      ".SH SIGNALS\n"
      "SIGTERM and SIGINT make a node leave its cluster and exit. SIGHUP makes it reload its key\n"
      "file and reopen its log file, or leave if its terminal has been closed.\n"
      ".SH FILES\n"
      "/etc/hogwild/hogwild.toml: configuration of the service. /var/lib/hogwild: its output.\n",
      version(), format_manual(kRoff));
}

/// Returns the branches of a shell `case` that sets $flags to the options of each command.
std::string render_flag_cases() {
  std::string cases;
  for (const CommandSpec& command : command_table()) {
    std::string flags;
    for (const OptionSpec& option : option_table()) {
      if (option.belongs_to(command.command)) flags += fmt::format("--{} ", option.name);
    }
    cases += fmt::format("    '{}') flags='{}--help' ;;\n", command.name, flags);
  }
  return cases;
}

/// Returns the branches of a shell `case` that completes the value of each option with choices.
std::string render_choice_cases() {
  std::string choices;
  for (const OptionSpec& option : option_table()) {
    if (option.target.choices.empty()) continue;
    choices += fmt::format("    --{}) COMPREPLY=($(compgen -W '{}' -- \"$word\")); return ;;\n",
                           option.name, fmt::join(option.target.choices, " "));
  }
  return choices;
}

/// Returns a bash script that completes commands, options, and the choices of their values.
std::string render_bash_completion() {
  std::set<std::string_view> first_words;
  std::string data_subcommands;  // Each begins with a space.
  for (const CommandSpec& command : command_table()) {
    first_words.insert(command.name.substr(0, command.name.find(' ')));
    if (command.name.starts_with("data ")) {
      data_subcommands += command.name.substr(command.name.find(' '));
    }
  }

  return fmt::format(
      R"(# Completion of hogwild for bash.
_hogwild_complete() {{
  local word=${{COMP_WORDS[COMP_CWORD]}} previous=${{COMP_WORDS[COMP_CWORD - 1]}} command=${{COMP_WORDS[1]}} flags=''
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
    -*) COMPREPLY=($(compgen -W "$flags" -- "$word")) ;;
  esac
}}
complete -o default -F _hogwild_complete hogwild
)",
      fmt::join(first_words, " "), data_subcommands, render_choice_cases(), render_flag_cases());
}

/// Wraps the completion for bash, which zsh can run. The last line answers the first request.
std::string render_zsh_completion() {
  return "#compdef hogwild\nautoload -Uz bashcompinit && bashcompinit\n" +
         render_bash_completion() + "_bash_complete -o default -F _hogwild_complete\n";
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
