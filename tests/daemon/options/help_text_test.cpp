#include "daemon/options/help_text.hpp"

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <iomanip>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "http/util/strings.hpp"

namespace hogwild::daemon {
namespace {

using enum HelpLength;

std::vector<std::string> split_lines(std::string_view text) {
  std::vector<std::string> lines;
  while (!text.empty()) lines.emplace_back(http::take_until(text, '\n'));
  return lines;
}

std::vector<std::string> split_words(const std::string& text) {
  std::vector<std::string> words;
  std::istringstream stream(text);
  for (std::string word; stream >> std::quoted(word, '\'');) words.push_back(word);
  return words;
}

/// Returns the general help, and the help of each command.
std::vector<std::string> all_help_texts(HelpLength length, std::size_t columns) {
  std::vector<std::string> texts{format_general_help(length, columns)};
  for (const CommandSpec& command : command_table()) {
    texts.push_back(format_command_help(command, length, columns));
  }
  return texts;
}

BOOST_AUTO_TEST_SUITE(help_text)

BOOST_AUTO_TEST_CASE(short_help_fits_80_by_24_characters_with_the_next_prompt) {
  for (const std::string& text : all_help_texts(kShort, 80)) {
    BOOST_TEST(split_lines(text).size() < 24U, text);
    for (const std::string& line : split_lines(text)) BOOST_TEST(line.size() <= 80U, line);
  }
}

BOOST_AUTO_TEST_CASE(full_help_fills_the_terminal_but_only_examples_exceed_it) {
  for (const std::size_t columns : {40U, 60U, 80U, 120U}) {
    std::size_t longest = 0;
    for (const std::string& text : all_help_texts(kFull, columns)) {
      for (const std::string& line : split_lines(text)) {
        const bool is_example = line.find_first_not_of(' ') == 4;
        const bool is_one_word =
            !line.substr(std::min(line.find_first_not_of(' '), line.size())).contains(' ');
        if (is_example || is_one_word) continue;
        BOOST_TEST(line.size() <= columns, line);
        longest = std::max(longest, line.size());
      }
    }
    BOOST_TEST(longest == columns);
  }
}

BOOST_AUTO_TEST_CASE(every_command_has_examples_that_parse) {
  for (const CommandSpec& command : command_table()) {
    BOOST_TEST(!command.examples.empty(), command.name);
    for (std::string line : split_lines(command.examples)) {
      line = line.substr(line.find("hogwild ") + 8);
      const auto options =
          parse_options(split_words(line.substr(0, line.find_first_of("#>"))), {}, 1);
      BOOST_TEST((options && options->command == command.command),
                 line << (options ? "" : options.error()));
    }
  }
}

BOOST_AUTO_TEST_CASE(short_help_names_only_arguments_that_the_command_has) {
  for (const ShortHelp& line : short_help_table()) {
    for (const CommandSpec& command : command_table()) {
      if ((line.commands & command.command) == 0) continue;
      const OptionSpec* const option = find_option(line.name);
      BOOST_TEST((option ? option->belongs_to(command.command)
                         : format_usage(command).contains(line.name)),
                 command.name << ' ' << line.name);
    }
  }
}

BOOST_AUTO_TEST_CASE(full_help_lists_every_command_and_each_option_once_except_those_for_tuning) {
  const std::set<std::string_view> tuning{
      "bandwidth", "broadcast-interval", "checkpoint-interval", "exit-with-parent",
      "fault",     "instructions",       "loss-interval",       "pin",
      "shard-id"};
  for (const CommandSpec& command : command_table()) {
    BOOST_TEST(format_general_help(kFull, 80).contains("\n  " + std::string(command.name)));
    BOOST_TEST(format_general_help(kShort, 200).contains(" " + std::string(command.name)));
    const auto lines = split_lines(format_command_help(command, kFull, 80));
    for (const OptionSpec& option : option_table()) {
      const auto count = std::ranges::count_if(lines, [&](const std::string& line) {
        return (line + ' ').starts_with("  --" + std::string(option.name) + ' ');
      });
      BOOST_TEST(
          count == (option.belongs_to(command.command) && !tuning.contains(option.name) ? 1 : 0),
          option.name);
    }
  }
}

BOOST_AUTO_TEST_CASE(options_are_grouped_and_the_manual_is_named_last) {
  const auto& node = *std::ranges::find(command_table(), kNodeCommand, &CommandSpec::command);
  const std::string help = format_command_help(node, kFull, 80);
  std::size_t position = 0;
  for (const char* text : {"\n\nData\n  --train", "\n\nCSV and text input\n  --from", "  --recipe",
                           "\n\nLearning\n  --loss", "\n\nStopping\n  --epochs", "\n  --config",
                           "\n\n`man hogwild`"}) {
    position = help.find(text, position);
    BOOST_TEST_REQUIRE(position != std::string::npos, text);
  }
  BOOST_TEST(!help.contains("\n\n\n"));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::daemon
