#include "daemon/options/option_sources.hpp"

#include <toml++/toml.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <map>
#include <optional>
#include <set>

#include "http/text.hpp"
#include "sgd/data/raw_values.hpp"

namespace hogwild::daemon {
namespace {

/// Adds `text`, or for a repeatable option each part of a list with commas.
void add_text(std::string_view text, Given& given) {
  const bool is_list = given.option->target.repeatable;
  do {
    given.texts.emplace_back(is_list ? http::take_until(text, ',') : text);
  } while (is_list && !text.empty());
}

/// The value of a TOML key as it would be typed. Nothing for a table, a date and the like.
std::optional<std::string> typed_text(const toml::node& node) {
  if (const auto* text = node.as_string()) return text->get();
  if (const auto* number = node.as_integer()) return fmt::to_string(number->get());
  if (const auto* number = node.as_floating_point()) return fmt::to_string(number->get());
  if (const auto* truth = node.as_boolean()) return truth->get() ? "true" : "false";
  const auto* list = node.as_array();
  if (list == nullptr || list->empty()) return std::nullopt;
  std::string numbers;  // such as the values of --lambda
  for (const toml::node& element : *list) {
    if (!element.is_number()) return std::nullopt;
    numbers += (numbers.empty() ? "" : ",") + *typed_text(element);
  }
  return numbers;
}

/// Adds the value of a TOML key. False if the option takes no such value.
bool add_toml(const toml::node& node, Given& given) {
  if (const auto* list = node.as_array(); list != nullptr && given.option->target.repeatable) {
    return std::all_of(list->begin(), list->end(), [&](const toml::node& element) {
      return !element.is_array() && add_toml(element, given);
    });
  }
  const auto text = typed_text(node);
  if (text) add_text(*text, given);
  return text.has_value();
}

/// Reads the sources by falling priority: an option that an earlier one has stays as it is.
struct Sources {
  const CommandSpec& command;
  Violations& violations;
  std::map<std::string_view, Given> options{};
  std::vector<std::string> words{};
  bool has_unknown_flag = false;  ///< Then a word may be that flag's value.

  /// The option `name`, or null after a violation. `source` names the place.
  const OptionSpec* find(std::string_view name, std::string_view source) {
    if (const OptionSpec* const option = find_option(name)) {
      if (option->belongs_to(command.command)) return option;
      violations.add("{}: not an option of hogwild {}", source, command.words);
      return nullptr;
    }
    std::pair<std::size_t, std::string_view> nearest{3, {}};
    for (const OptionSpec& option : option_table()) {
      const std::size_t distance = sgd::edit_distance(name.substr(0, 64), option.name);
      // A name as short as the distance has nothing in common with it.
      const bool is_nearer = distance < std::min({nearest.first, name.size(), option.name.size()});
      if (is_nearer && option.belongs_to(command.command)) nearest = {distance, option.name};
    }
    violations.add_if(nearest.second.empty(), "{}: no option of hogwild {}", source, command.words);
    violations.add_if(!nearest.second.empty(), "{}: unknown, did you mean {}{}?", source,
                      source.starts_with('-') ? "--" : "", nearest.second);
    return nullptr;
  }

  void read_arguments(std::span<const std::string> arguments) {
    for (auto next = arguments.begin(); next != arguments.end();) {
      std::string_view value = *next++;
      if (value == "--") return void(words.insert(words.end(), next, arguments.end()));
      if (value == "-" || !value.starts_with('-')) {
        words.emplace_back(value);
        continue;
      }
      const bool has_equals = value.contains('=');
      const std::string flag(http::take_until(value, '='));
      const std::string name = flag.substr(std::min(flag.find_first_not_of('-'), flag.size()));
      const OptionSpec* const option = find(name, shown(flag));
      if (option == nullptr || flag != "--" + name) {
        violations.add_if(option != nullptr, "{}: expected --{}", flag, name);
        has_unknown_flag = true;
        continue;
      }
      Given& given = options.try_emplace(option->name, Given{option, flag}).first->second;
      if (!value.empty() || (!has_equals && option->is_switch())) {
        add_text(has_equals ? value : "true", given);
      } else if (!has_equals && next != arguments.end() && !next->starts_with("--")) {
        add_text(*next++, given);
      } else {
        violations.add("{}: its value is missing", flag);
      }
    }
  }

  void refuse_repetitions() {
    for (auto& [name, given] : options) {
      if (given.texts.size() < 2 || given.option->target.repeatable) continue;
      violations.add("{}: given {} times, expected once{}", given.source, given.texts.size(),
                     given.option->value.kind == ValueKind::kData
                         ? "; to read several files: cat FILE... | hogwild ... --train -"
                         : "");
      given.texts.resize(1);
    }
  }

  /// `hogwild train DATA` is `hogwild train --train DATA`, and so on.
  void take_data_word() {
    const OptionSpec* const option = find_option(command.data_option);
    if (option == nullptr || words.empty() || options.contains(option->name)) return;
    options[option->name] = {option, fmt::format("--{}", option->name), {words.front()}};
    words.erase(words.begin());
  }

  /// The options that later sources cannot set. --scores and --probabilities are one choice.
  [[nodiscard]] std::set<std::string_view> decided_options() const {
    std::set<std::string_view> decided;
    for (const auto& [name, given] : options) decided.insert(name);
    if (options.contains("scores") || options.contains("probabilities")) {
      decided.insert("scores");
      decided.insert("probabilities");
    }
    return decided;
  }

  void read_environment(std::span<const std::string> environment) {
    auto decided = decided_options();
    // The file of a node must not change `hogwild status` or `report` in the node's environment.
    if (!find_option("model")->belongs_to(command.command)) decided.insert("config");
    for (std::string_view value : environment) {
      const std::string key(http::take_until(value, '='));
      // Compose and systemd pass on an empty variable for one that is not set.
      if (!key.starts_with("HOGWILD_") || value.empty()) continue;
      const auto option = std::ranges::find(
          option_table(), key, [](const OptionSpec& each) { return environment_key(each.name); });
      if (option == option_table().end()) {
        // Kubernetes sets such variables to announce a service such as hogwild-http.
        const bool is_service_link = value.starts_with("tcp://") || value.starts_with("udp://") ||
                                     key.contains("_SERVICE_") || key.contains("_PORT_");
        violations.add_if(!is_service_link, "{} in the environment: no option has this name",
                          shown(key));
      } else if (option->belongs_to(command.command) && !decided.contains(option->name)) {
        add_text(value, options[option->name] = {&*option, key});
      }
    }
  }

  void read_file(const std::string& path) {
    constexpr std::size_t kLongest = 1 << 20;
    std::string text(kLongest + 1, '\0');
    std::ifstream file(path, std::ios::binary);  // It may be a pipe.
    if (!file.read(text.data(), std::ssize(text)).eof()) {
      return violations.add("--config {}: {}", path,
                            file ? "larger than 1 MiB" : std::strerror(errno));
    }
    text.resize(static_cast<std::size_t>(file.gcount()));
    toml::table table;
    try {
      table = toml::parse(text);
    } catch (const toml::parse_error& error) {
      const auto [line, column] = error.source().begin;
      return violations.add("--config {}:{}:{}: {}", path, line, column, error.description());
    }
    const auto decided = decided_options();
    for (const auto& [name, node] : table) {
      const auto source = fmt::format("{} in {}:{}", shown(name), path, node.source().begin.line);
      Given given{find(name, source), source};
      if (given.option == nullptr) continue;
      if (name == "config") {
        violations.add("{}: a configuration file cannot name another one", source);
      } else if (!add_toml(node, given)) {
        violations.add("{}: expected one value, as on the command line", source);
      } else if (!decided.contains(given.option->name)) {
        options.emplace(given.option->name, given);
      }
    }
  }

  /// The options by name, and then the words.
  std::vector<Given> all() {
    std::vector<Given> given;
    for (const auto& [name, each] : options) given.push_back(each);
    auto expected = command.positionals;
    for (const std::string& word : words) {
      if (expected.empty()) {
        violations.add_if(!has_unknown_flag, "'{}': not expected here", shown(word));
        continue;
      }
      given.push_back({&expected[0], std::string(expected[0].value.placeholder), {word}});
      if (!expected[0].target.repeatable) expected = expected.subspan(1);
    }
    for (const OptionSpec& word : expected) {
      violations.add_if(word.is_required_by(command.command) && !has_unknown_flag,
                        "{} is missing: {}", word.value.placeholder, word.meaning);
    }
    return given;
  }
};

}  // namespace

std::string shown(std::string_view text) {
  constexpr std::size_t kLongest = 200;
  return http::printable(text.substr(0, kLongest)) + (text.size() > kLongest ? "..." : "");
}

std::vector<Given> given_options(const CommandSpec& command, std::span<const std::string> arguments,
                                 std::span<const std::string> environment, Violations& violations) {
  Sources sources{command, violations};
  sources.read_arguments(arguments);
  sources.refuse_repetitions();
  sources.take_data_word();
  sources.read_environment(environment);
  if (const auto config = sources.options.find("config"); config != sources.options.end()) {
    for (const std::string& path : config->second.texts) {
      if (!path.empty()) sources.read_file(path);
    }
  }
  return sources.all();
}

}  // namespace hogwild::daemon
