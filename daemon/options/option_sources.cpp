#include "daemon/options/option_sources.hpp"

#include <fmt/format.h>
#include <toml++/toml.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <optional>

#include "http/text.hpp"
#include "sgd/data/raw_values.hpp"

namespace hogwild::daemon {

namespace {

/// The option of the command that `name` is most like, or nullptr if none is close.
const OptionSpec* nearest_option(const CommandSpec& command, std::string_view name) {
  const OptionSpec* nearest = nullptr;
  std::size_t least = 3;
  for (const auto& option : option_table()) {
    if (!option.belongs_to(command.command)) continue;
    const auto distance = sgd::edit_distance(name.substr(0, 64), option.name);
    // A name as short as the distance has nothing in common with it.
    if (distance < std::min({least, name.size(), option.name.size()}))
      nearest = &option, least = distance;
  }
  return nearest;
}

/// Why the command does not accept `name`, or nothing if it does. `source` names the place.
std::optional<std::string> why_not(const CommandSpec& command, std::string_view name,
                                   std::string_view source) {
  const auto* const option = find_option(name);
  if (option == nullptr) {
    const auto* const nearest = nearest_option(command, name);
    return nearest == nullptr ? fmt::format("{}: no option of hogwild {}", source, command.words)
                              : fmt::format("{}: unknown, did you mean {}{}?", source,
                                            source.starts_with('-') ? "--" : "", nearest->name);
  }
  if (!option->belongs_to(command.command)) {
    return fmt::format("{}: not an option of hogwild {}", source, command.words);
  }
  return std::nullopt;
}

/// Gives `option` this text; to a repeatable one, each part of a list with commas.
void add_text(const OptionSpec& option, std::string_view text, GivenTexts& given) {
  do {
    given.texts.emplace_back(option.target.repeatable ? http::take_until(text, ',') : text);
  } while (option.target.repeatable && !text.empty());
}

/// The value of a TOML key as it would be typed; nothing for what no option takes (a table, a
/// date).
std::optional<std::string> scalar_text(const toml::node& node) {
  if (const auto* text = node.as_string()) return text->get();
  if (const auto* number = node.as_integer()) return fmt::format("{}", number->get());
  if (const auto* number = node.as_floating_point()) return fmt::format("{}", number->get());
  if (const auto* truth = node.as_boolean()) return truth->get() ? "true" : "false";
  const auto* list = node.as_array();
  if (list == nullptr || list->empty()) return std::nullopt;
  std::string numbers;  // such as the values of --lambda
  for (const toml::node& element : *list) {
    if (!element.is_number()) return std::nullopt;
    numbers += (numbers.empty() ? "" : ",") + *scalar_text(element);
  }
  return numbers;
}

/// Gives `option` what a TOML key has; false if no option takes that kind of value.
bool add_toml(const OptionSpec& option, const toml::node& node, GivenTexts& given) {
  if (const auto* list = node.as_array(); list != nullptr && option.target.repeatable) {
    return std::all_of(list->begin(), list->end(), [&](const toml::node& element) {
      return !element.is_array() && add_toml(option, element, given);
    });
  }
  const auto text = scalar_text(node);
  if (text) add_text(option, *text, given);
  return text.has_value();
}

}  // namespace

std::string shown(std::string_view text) {
  constexpr std::size_t kLongest = 200;
  return http::printable(text.substr(0, kLongest)) + (text.size() > kLongest ? "..." : "");
}

CommandLine read_command_line(const CommandSpec& command, std::span<const std::string> arguments,
                              std::vector<std::string>& violations) {
  CommandLine line;
  for (auto next = arguments.begin(); next != arguments.end();) {
    const std::string& argument = *next++;
    if (argument == "--") {
      line.words.insert(line.words.end(), next, arguments.end());
      break;
    }
    if (argument == "-" || !argument.starts_with('-')) {
      line.words.push_back(argument);
      continue;
    }
    const auto equals = argument.find('=');
    const std::string flag = argument.substr(0, equals);
    const std::string name = flag.substr(std::min(flag.find_first_not_of('-'), flag.size()));
    auto reason = why_not(command, name, shown(flag));
    if (!reason && flag != "--" + name) reason = fmt::format("{}: expected --{}", flag, name);
    if (reason) {
      violations.push_back(std::move(*reason));
      line.has_unknown_flag = true;
      continue;
    }
    const OptionSpec& option = *find_option(name);
    GivenTexts& given = line.options[name];
    given.source = flag;
    if (equals != std::string::npos && equals + 1 < argument.size()) {
      add_text(option, std::string_view(argument).substr(equals + 1), given);
    } else if (option.is_switch() && equals == std::string::npos) {
      add_text(option, "true", given);
    } else if (equals == std::string::npos && next != arguments.end() && !next->starts_with("--")) {
      add_text(option, *next++, given);
    } else {
      violations.push_back(flag + ": its value is missing");
    }
  }
  for (auto& [name, given] : line.options) {
    const OptionSpec& option = *find_option(name);
    if (given.texts.size() < 2 || option.target.repeatable) continue;
    violations.push_back(fmt::format(
        "{}: given {} times, expected once{}", given.source, given.texts.size(),
        option.value == "DATA" ? "; to read several files: cat FILE... | hogwild ... --train -"
                               : ""));
    given.texts.resize(1);
  }
  return line;
}

namespace {

/// Whether Kubernetes set the variable, to announce a service such as hogwild-http.
bool is_service_link(std::string_view key, std::string_view value) {
  return value.starts_with("tcp://") || value.starts_with("udp://") ||
         key.find("_SERVICE_") != std::string_view::npos ||
         key.find("_PORT_") != std::string_view::npos;
}

GivenByName read_environment(const CommandSpec& command, std::span<const std::string> environment,
                             std::vector<std::string>& violations) {
  GivenByName given;
  for (const auto& entry : environment) {
    if (!entry.starts_with("HOGWILD_")) continue;
    std::string_view value = entry;
    const std::string key(http::take_until(value, '='));
    if (value.empty()) continue;  // as Compose and systemd leave out what is not set
    const auto option = std::ranges::find_if(
        option_table(), [&](const OptionSpec& spec) { return environment_key(spec.name) == key; });
    if (option == option_table().end()) {
      if (is_service_link(key, value)) continue;
      violations.push_back(
          fmt::format("{} in the environment: no option has this name", shown(key)));
    } else if (option->belongs_to(command.command)) {
      GivenTexts& texts = given[std::string(option->name)];
      texts.source = key;
      add_text(*option, value, texts);
    }
  }
  return given;
}

GivenByName read_config_file(const CommandSpec& command, const std::filesystem::path& path,
                             std::vector<std::string>& violations) {
  GivenByName given;
  constexpr std::size_t kLongest = 1 << 20;
  std::string text(kLongest + 1, '\0');
  std::ifstream file(path, std::ios::binary);  // It may be a pipe.
  file.read(text.data(), std::ssize(text));
  if (!file.eof()) {
    violations.push_back(fmt::format("--config {}: {}", path.string(),
                                     file ? "larger than 1 MiB" : std::strerror(errno)));
    return given;
  }
  text.resize(static_cast<std::size_t>(file.gcount()));
  toml::table table;
  try {
    table = toml::parse(text);
  } catch (const toml::parse_error& error) {
    const auto place = error.source().begin;
    violations.push_back(fmt::format("--config {}:{}:{}: {}", path.string(), place.line,
                                     place.column, error.description()));
    return given;
  }
  for (const auto& [key, node] : table) {
    const std::string name(key.str());
    const auto source =
        fmt::format("{} in {}:{}", shown(name), path.string(), node.source().begin.line);
    if (auto reason = why_not(command, name, source)) {
      violations.push_back(std::move(*reason));
      continue;
    }
    if (name == "config") {
      violations.push_back(fmt::format("{}: a configuration file cannot name another one", source));
      continue;
    }
    GivenTexts& texts = given[name];
    texts.source = source;
    if (!add_toml(*find_option(name), node, texts)) {
      violations.push_back(fmt::format("{}: expected one value, as on the command line", source));
      given.erase(name);
    }
  }
  return given;
}

}  // namespace

GivenByName given_options(const CommandSpec& command, GivenByName flags,
                          std::span<const std::string> environment,
                          std::vector<std::string>& violations) {
  auto variables = read_environment(command, environment, violations);
  // Each pair is one choice, so a flag overrides both variables.
  for (const auto& [one, other] : {std::pair("json", "format"), {"scores", "probabilities"}}) {
    if (!flags.contains(one) && !flags.contains(other)) continue;
    variables.erase(one);
    variables.erase(other);
  }
  flags.merge(variables);  // which keeps what is there
  if (const auto config = flags.find("config"); config != flags.end() &&
                                                !config->second.texts.empty() &&
                                                !config->second.texts.front().empty()) {
    flags.merge(read_config_file(command, config->second.texts.front(), violations));
  }
  return flags;
}

}  // namespace hogwild::daemon
