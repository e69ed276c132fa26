#include "daemon/options/help_text.hpp"

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <iomanip>
#include <sstream>
#include <string>
#include <vector>

#include "daemon/options/option_lookup.hpp"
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
std::vector<std::string> all_help_texts(HelpLength length) {
  std::vector<std::string> texts{format_general_help(length)};
  for (const CommandSpec& command : command_table()) {
    texts.push_back(format_command_help(command, length));
  }
  return texts;
}

BOOST_AUTO_TEST_SUITE(help_text)

BOOST_AUTO_TEST_CASE(short_help_fits_80_by_24_characters_with_the_next_prompt) {
  for (const std::string& text : all_help_texts(kShort)) {
    BOOST_TEST(split_lines(text).size() < 24U, text);
    for (const std::string& line : split_lines(text)) BOOST_TEST(line.size() <= 80U, line);
  }
}

BOOST_AUTO_TEST_CASE(full_help_fits_80_columns) {
  for (const std::string& text : all_help_texts(kFull)) {
    for (const std::string& line : split_lines(text)) BOOST_TEST(line.size() <= 80U, line);
  }
}

BOOST_AUTO_TEST_CASE(every_command_has_examples_that_parse) {
  for (const CommandSpec& command : command_table()) {
    BOOST_TEST(!command.examples.empty(), command.name);
    for (std::string line : split_lines(command.examples)) {
      line = line.substr(line.find("hogwild ") + 8);
      auto options = parse_options(split_words(line.substr(0, line.find_first_of("#>"))), {}, 1);
      BOOST_TEST((options && common_options(*options).command == command.command),
                 line << (options ? "" : options.error()));
    }
  }
}

BOOST_AUTO_TEST_CASE(short_help_names_only_options_that_the_command_has) {
  for (const CommandSpec& command : command_table()) {
    for (const std::string& name : split_words(std::string(command.common_options))) {
      BOOST_TEST((find_option(name) && find_option(name)->belongs_to(command.command)), name);
    }
  }
}

BOOST_AUTO_TEST_CASE(full_help_lists_every_command_and_each_option_once) {
  for (const CommandSpec& command : command_table()) {
    BOOST_TEST(format_general_help(kFull).contains("\n  " + std::string(command.name)));
    const auto lines = split_lines(format_command_help(command, kFull));
    for (const OptionSpec& option : option_table()) {
      const auto count = std::ranges::count_if(lines, [&](const std::string& line) {
        return (line + ' ').starts_with("  --" + std::string(option.name) + ' ');
      });
      BOOST_TEST(count == (option.belongs_to(command.command) ? 1 : 0), option.name);
    }
  }
}

BOOST_AUTO_TEST_CASE(options_are_grouped_and_the_manual_is_named_last) {
  const auto& node = *std::ranges::find(command_table(), kNodeCommand, &CommandSpec::command);
  const std::string help = format_command_help(node, kFull);
  std::size_t position = 0;
  for (const char* text : {"\n\nData\n  --train", "\n\nCSV and text input\n  --from", "  --recipe",
                           "\n\nLearning\n  --loss", "\n\nStopping\n  --epochs", "\n  --config",
                           "\n\n`hogwild help options`"}) {
    position = help.find(text, position);
    BOOST_TEST_REQUIRE(position != std::string::npos, text);
  }
  BOOST_TEST(!help.contains("\n\n\n"));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::daemon
