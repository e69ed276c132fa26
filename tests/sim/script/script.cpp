#include "tests/sim/script/script.hpp"

#include <algorithm>
#include <stdexcept>
#include <utility>

namespace hogwild::sim {
namespace {

bool matches_wildcards(std::string_view pattern, std::string_view text) {
  const std::size_t star = pattern.find('*');
  if (star == std::string_view::npos) return pattern == text;
  if (!text.starts_with(pattern.substr(0, star))) return false;
  for (std::size_t end = star; end <= text.size(); ++end) {
    if (matches_wildcards(pattern.substr(star + 1), text.substr(end))) return true;
  }
  return false;
}

/// Returns the elements of the list whose `{` is at `open` in `line`.
Lines parse_choices(std::string_view line, std::size_t open) {
  return split_text(line.substr(open + 1, line.find('}', open) - open - 1), ",");
}

}  // namespace

std::vector<Script> parse_scripts(std::istream& file) {
  std::vector<Script> scripts(1);
  Lines input;
  bool is_output = false;
  std::string line;
  for (std::size_t number = 1; std::getline(file, line); ++number) {
    if (line.starts_with("==") && !scripts.back().empty()) scripts.emplace_back();
    is_output = is_output && !line.empty() && !line.starts_with("==");
    if (is_output) {
      scripts.back().back().expected.push_back(line);
    } else if (line == "----") {
      scripts.back().push_back({number, std::exchange(input, {})});
      is_output = true;
    } else {
      input.push_back(line);
    }
  }
  if (!input.empty()) {
    throw std::runtime_error("the file must end with ---- and the expected output");
  }
  return scripts;
}

std::string format_scripts(std::span<const Script> scripts) {
  std::string text;
  for (const Script& script : scripts) {
    for (const ScriptStep& step : script) {
      for (const std::string& line : step.input) text += line + '\n';
      text += "----\n";
      for (const std::string& line : step.expected) text += line + '\n';
    }
  }
  return text;
}

Lines split_text(std::string_view text, std::string_view separator) {
  Lines pieces;
  for (std::size_t begin = 0; begin < text.size();) {
    const std::size_t end = std::min(text.find(separator, begin), text.size());
    if (end > begin) pieces.emplace_back(text.substr(begin, end - begin));
    begin = end + separator.size();
  }
  return pieces;
}

std::size_t count_choices(std::string_view line) {
  std::size_t count = 1;
  for (auto open = line.find('{'); open != line.npos; open = line.find('{', open + 1)) {
    count = std::max(count, parse_choices(line, open).size());
  }
  return count;
}

std::string apply_choice(std::string line, std::size_t choice) {
  for (auto open = line.find('{'); open != line.npos; open = line.find('{')) {
    const Lines choices = parse_choices(line, open);
    line.replace(open, line.find('}', open) + 1 - open, choices[choice % choices.size()]);
  }
  return line;
}

bool matches_line(std::string_view expected, std::string_view line) {
  const std::string name(expected.substr(0, expected.find(' ') + 1));
  for (const std::string& alternative : split_text(expected.substr(name.size()), " | ")) {
    if (matches_wildcards(name + alternative, line)) return true;
  }
  return false;
}

}  // namespace hogwild::sim
