#include "daemon/options/option_sources.hpp"

#include <toml++/toml.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "http/util/format.hpp"
#include "http/util/strings.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/input/formats/rcv1.hpp"
#include "sgd/rows/io/input_file.hpp"

namespace hogwild::daemon {
namespace {

/// Names that users know from other programs or commands, each with its counterpart.
constexpr std::pair<std::string_view, std::string_view> kSynonyms[] = {
    {"target", "label"},   {"alpha", "lambda"}, {"output", "out"},      {"out", "output"},
    {"host", "http"},      {"port", "http"},    {"port", "first-port"}, {"http", "first-port"},
    {"fit", "train"},      {"seeds", "join"},   {"peer", "join"},       {"peers", "join"},
    {"sync", "mode"},      {"async", "mode"},   {"format", "from"},     {"format", "json"},
    {"json", "log-format"}};

/// Appends `text` to the values of `raw`. For a repeatable option, splits it at commas first,
/// except at `\,`, and drops the blanks around each value.
void add_value(std::string_view text, RawOption& raw) {
  const OptionTarget& target = raw.option->target;
  if (!target.repeatable) {
    raw.values.emplace_back(text);
    return;
  }

  std::string value;
  const auto is_whole = [&] {
    return target.is_whole_value == nullptr || target.is_whole_value(http::trim_ascii(value));
  };
  for (const char c : text) {
    if (c == ',' && value.ends_with('\\')) {
      value.back() = ',';  // The comma replaces its escape character.
    } else if (c == ',' && is_whole()) {
      raw.values.emplace_back(http::trim_ascii(value));
      value.clear();
    } else {
      value += c;
    }
  }

  // A trailing comma adds no value. An empty text does, so that the option's parser sees it.
  const std::string_view last = http::trim_ascii(value);
  if (!last.empty() || !text.contains(',')) raw.values.emplace_back(last);
}

/// Returns `value` and the rest of its list, if the shell has split that list at the blanks after
/// its commas, as in `--keep id, name`. Removes that rest from the `following` arguments.
std::string complete_list(const OptionSpec& option, std::string value,
                          std::span<const std::string>& following) {
  if (!option.target.repeatable && option.name != "labels") return value;

  // A list may also just end in a comma, and be followed by an option or by the data.
  const auto is_item = [](const std::string& argument) {
    std::error_code error;
    const bool is_data = argument == "-" || argument.contains('*') ||
                         argument.starts_with("synth:") || sgd::is_bucket_url(argument) ||
                         std::filesystem::exists(argument, error);
    return !argument.starts_with("--") && !is_data;
  };
  while (value.ends_with(',') && !following.empty() && is_item(following.front())) {
    value += ' ' + following.front();
    following = following.subspan(1);
  }
  return value;
}

/// Converts a TOML value to its command-line form. Returns nullopt for values that have none, such
/// as tables and dates.
std::optional<std::string> toml_to_string(const toml::node& node) {
  if (const auto* text = node.as_string()) return text->get();
  if (const auto* number = node.as_integer()) return fmt::to_string(number->get());
  if (const auto* number = node.as_floating_point()) return fmt::to_string(number->get());
  if (const auto* boolean = node.as_boolean()) return boolean->get() ? "true" : "false";

  const auto* list = node.as_array();
  if (list == nullptr || list->empty()) return std::nullopt;
  std::string numbers;  // A comma-separated list, as for --labels.
  for (const toml::node& element : *list) {
    if (!element.is_number()) return std::nullopt;
    numbers += (numbers.empty() ? "" : ",") + *toml_to_string(element);
  }
  return numbers;
}

/// Appends a TOML value to the values. Returns false if the option cannot take its type.
bool add_toml_value(const toml::node& node, RawOption& raw) {
  if (const auto* list = node.as_array(); list != nullptr && raw.option->target.repeatable) {
    return std::all_of(list->begin(), list->end(), [&](const toml::node& element) {
      return !element.is_array() && add_toml_value(element, raw);
    });
  }

  const auto text = toml_to_string(node);
  if (text) add_value(*text, raw);
  return text.has_value();
}

/// Returns true if the surplus `argument` is a file and DATA is given, as when the shell expands
/// `--train *.csv`.
bool is_from_unquoted_pattern(const std::string& argument, const std::vector<RawOption>& given) {
  const auto is_data = [](const RawOption& each) {
    return each.option->value.kind == ValueKind::kData;
  };
  std::error_code error;
  return std::ranges::any_of(given, is_data) && std::filesystem::is_regular_file(argument, error);
}

/// Returns true if `argument` has the form that `positional` expects: a number, or one of its
/// choices. Does not check the range.
bool has_expected_form(const OptionSpec& positional, std::string_view argument) {
  if (positional.range) return http::parse_finite_double(argument).has_value();
  const auto choices = positional.target.choices;
  return choices.empty() || std::ranges::count(choices, argument) > 0;
}

/// Returns true if `argument` is meant for a shorthand of `command`, such as DATA. If the command
/// has its own positional arguments, the argument must also look like a path. `local asnyc` is thus
/// reported as a wrong mode, and not as a missing file.
bool is_for_shorthand(const CommandSpec& command, const std::string& argument) {
  if (command.positionals.empty()) return true;
  const auto fits = [&](const OptionSpec& each) { return has_expected_form(each, argument); };
  if (std::ranges::any_of(command.positionals, fits)) return false;

  std::error_code error;
  return argument == "-" || argument.find_first_of("./:*") != std::string::npos ||
         std::filesystem::exists(argument, error);
}

/// Returns true for a variable that Kubernetes sets to announce a service such as hogwild-http.
bool is_kubernetes_service_variable(std::string_view key, std::string_view value) {
  return value.starts_with("tcp://") || value.starts_with("udp://") || key.contains("_SERVICE_") ||
         key.contains("_PORT_");
}

/// Reads and parses the TOML file at `path`. On failure, adds to `errors` and returns nullopt.
std::optional<toml::table> load_config_table(const std::string& path, UsageErrors& errors) {
  // The file may be a pipe, which has no size. Reading one byte more reveals an oversized file.
  constexpr std::size_t kMaxLength = 1 << 20;
  std::string text(kMaxLength + 1, '\0');
  std::ifstream file(path, std::ios::binary);
  file.read(text.data(), std::ssize(text));
  if (!file.eof()) {
    errors.add("--config {}: {}", path, file ? "larger than 1 MiB" : std::strerror(errno));
    return std::nullopt;
  }
  text.resize(static_cast<std::size_t>(file.gcount()));

  try {
    return toml::parse(text);
  } catch (const toml::parse_error& error) {
    const auto [line, column] = error.source().begin;
    errors.add("--config {}:{}:{}: {}", path, line, column, error.description());
    return std::nullopt;
  }
}

/// Reads the sources from highest to lowest priority. The first source to set an option wins.
struct OptionCollector {
  const CommandSpec& command;
  UsageErrors& errors;
  std::map<std::string_view, RawOption> options{};
  std::vector<std::string> positionals{};
  bool has_unknown_flag = false;  ///< If true, a positional may really be that flag's value.

  /// Returns the command's option `name`. If there is none, adds an error that mentions `source`
  /// and suggests a similar name, and returns null.
  const OptionSpec* find(std::string_view name, std::string_view source) {
    std::vector<std::string_view> names;
    for (const OptionSpec& option : option_table()) {
      if (!option.belongs_to(command.command)) continue;
      if (option.name == name) return &option;
      names.push_back(option.name);
    }

    if (const auto meant = find_intended_name(name, names)) {
      errors.add("{}: unknown option; did you mean {}{}?", source,
                 source.starts_with('-') ? "--" : "", *meant);
    } else {
      errors.add("{}: {} hogwild {}", source,
                 find_option(name) ? "not an option of" : "unknown option for", command.name);
    }
    return nullptr;
  }

  /// Sorts the command line into options and positional arguments.
  void read_arguments(std::span<const std::string> arguments) {
    while (!arguments.empty()) {
      const std::string& argument = arguments.front();
      arguments = arguments.subspan(1);

      if (argument == "--") {  // No options follow.
        positionals.insert(positionals.end(), arguments.begin(), arguments.end());
        return;
      }
      if (argument == "-" || !argument.starts_with('-')) {
        positionals.push_back(argument);
      } else {
        read_flag(argument, arguments);
      }
    }
  }

  /// Reads `--name=VALUE`, `--name VALUE` or `--switch`. In the second form, it removes the value
  /// from the front of the `following` arguments.
  void read_flag(std::string_view argument, std::span<const std::string>& following) {
    const bool has_equals = argument.contains('=');
    std::string_view attached_value = argument;
    const std::string flag(http::take_until(attached_value, '='));
    const std::string name = flag.substr(std::min(flag.find_first_not_of('-'), flag.size()));

    // The name must be known, and must follow exactly two dashes.
    const OptionSpec* const option = find(name, sanitize_for_message(flag));
    if (option == nullptr || flag != "--" + name) {
      errors.add_if(option != nullptr, "{}: expected --{}", flag, name);
      has_unknown_flag = true;
      return;
    }

    RawOption& raw = options.try_emplace(option->name, RawOption{option, flag}).first->second;
    const bool is_value_next = !following.empty() && !following.front().starts_with("--");
    if (!attached_value.empty()) {
      add_value(complete_list(*option, std::string(attached_value), following), raw);
    } else if (!has_equals && option->is_switch()) {
      add_value("true", raw);
    } else if (!has_equals && is_value_next) {
      const std::string& value = following.front();
      following = following.subspan(1);
      add_value(complete_list(*option, value, following), raw);
    } else {
      errors.add("{}: a value is required", flag);
    }
  }

  /// Reports each option that has several values but takes only one, and keeps its first value.
  void reject_repeated_options() {
    for (auto& [name, raw] : options) {
      if (raw.values.size() < 2 || raw.option->target.repeatable) continue;
      errors.add("{}: given {} times, expected once{}", raw.source, raw.values.size(),
                 raw.option->value.kind == ValueKind::kData
                     ? "; to read several files: cat FILE... | hogwild ... --train -"
                     : "");
      raw.values.resize(1);
    }
  }

  /// Treats `hogwild train DATA` as `hogwild train --train DATA`, and likewise for the other
  /// shorthands that no flag has set. If there are too few arguments, the first shorthands stay
  /// unset, so `hogwild predict DATA` can take its model from the environment.
  void take_shorthands() {
    std::vector<const OptionSpec*> unset;
    for (const Shorthand& shorthand : command.shorthands) {
      if (!options.contains(shorthand.option)) unset.push_back(find_option(shorthand.option));
    }

    std::vector<std::string> taken;
    std::vector<std::string> remaining;
    for (std::string& argument : positionals) {
      if (taken.size() < unset.size() && is_for_shorthand(command, argument)) {
        taken.push_back(std::move(argument));
      } else {
        remaining.push_back(std::move(argument));
      }
    }
    positionals = std::move(remaining);

    const std::size_t skipped = unset.size() - taken.size();
    for (std::size_t i = 0; i < taken.size(); ++i) {
      const OptionSpec* const option = unset[skipped + i];
      options[option->name] = {option, fmt::format("--{}", option->name), {taken[i]}};
    }
  }

  /// Returns the options that lower-priority sources can no longer set. --scores and
  /// --probabilities exclude each other, so setting either one blocks both.
  [[nodiscard]] std::set<std::string_view> overriding_options() const {
    std::set<std::string_view> overridden;
    for (const auto& [name, raw] : options) overridden.insert(name);
    if (options.contains("scores") || options.contains("probabilities")) {
      overridden.insert("scores");
      overridden.insert("probabilities");
    }
    return overridden;
  }

  /// Reads the HOGWILD_* variables among the `KEY=VALUE` entries of `environment`.
  void read_environment(std::span<const std::string> environment) {
    // A variable cannot change an option that the command line has set.
    auto overridden = overriding_options();
    // HOGWILD_CONFIG is meant for the node. It must not affect `hogwild status` or `report` when
    // they run in the node's environment. So only the commands that have --model read it.
    const bool trains_or_predicts = find_option("model")->belongs_to(command.command);
    if (!trains_or_predicts) overridden.insert("config");

    for (std::string_view value : environment) {
      const std::string key(http::take_until(value, '='));
      // Compose and systemd pass unset variables as empty ones.
      if (!key.starts_with("HOGWILD_") || value.empty()) continue;

      const auto option = std::ranges::find(option_table(), key, [](const OptionSpec& each) {
        return environment_variable_name(each.name);
      });
      if (option == option_table().end()) {
        errors.add_if(!is_kubernetes_service_variable(key, value),
                      "{} in the environment: no option has this name", sanitize_for_message(key));
      } else if (option->belongs_to(command.command) && !overridden.contains(option->name)) {
        RawOption& raw = options[option->name];
        raw = {.option = &*option, .source = key};
        add_value(value, raw);
      }
    }
  }

  /// Reads the options in the TOML file at `path`. Overridden options are checked, but not used.
  void read_config_file(const std::string& path) {
    const std::optional<toml::table> table = load_config_table(path, errors);
    if (!table) return;

    const auto overridden = overriding_options();
    for (const auto& [name, node] : *table) {
      const auto source =
          fmt::format("{} in {}:{}", sanitize_for_message(name), path, node.source().begin.line);
      RawOption raw{find(name, source), source};
      if (raw.option == nullptr) continue;

      if (name == "config") {
        errors.add("{}: a configuration file cannot include another one", source);
      } else if (!add_toml_value(node, raw)) {
        errors.add("{}: expected one value, as on the command line", source);
      } else if (!overridden.contains(raw.option->name)) {
        options.emplace(raw.option->name, raw);
      }
    }
  }

  /// Reports the `surplus` positional arguments, which the command does not take.
  void reject_surplus(std::span<const std::string> surplus, const std::vector<RawOption>& given) {
    if (has_unknown_flag) return;
    for (const std::string& argument : surplus) {
      if (const auto advice = sgd::advise_on_lyrl2004_file(argument)) {
        errors.push_back(http::to_printable(*advice));
        return;
      }
      if (is_from_unquoted_pattern(argument, given)) {
        errors.add(
            "'{}': unexpected argument; to read several files, put the pattern in "
            "quotes, such as '*.csv', or name their directory",
            sanitize_for_message(argument));
        return;  // One message covers all files of the pattern.
      }
      // A URL may hold credentials.
      const std::string shown = argument.contains("://") ? "URL" : sanitize_for_message(argument);
      errors.add("'{}': unexpected argument", shown);
    }
  }

  /// Returns the unparsed options, sorted by name, and then the positional arguments. Reports
  /// missing and surplus arguments.
  std::vector<RawOption> finish() {
    std::vector<RawOption> raw_options;
    for (const auto& [name, each] : options) raw_options.push_back(each);

    // Give each argument to the first unfilled parameter that it looks like. In `hogwild local 4`,
    // the 4 is not a MODE, so it becomes the number of nodes.
    std::vector<const OptionSpec*> expected;
    for (const OptionSpec& each : command.positionals) expected.push_back(&each);
    std::vector<std::string> surplus;
    for (const std::string& positional : positionals) {
      if (expected.empty()) {
        surplus.push_back(positional);
        continue;
      }
      auto match = std::ranges::find_if(
          expected, [&](const OptionSpec* each) { return has_expected_form(*each, positional); });
      if (match == expected.end()) match = expected.begin();  // Its parser explains the mistake.
      raw_options.push_back({*match, std::string((*match)->value.placeholder), {positional}});
      if (!(*match)->target.repeatable) expected.erase(match);
    }

    reject_surplus(surplus, raw_options);
    for (const OptionSpec* positional : expected) {
      errors.add_if(positional->is_required_by(command.command) && !has_unknown_flag,
                    "{} is missing: {}", positional->value.placeholder, positional->help);
    }
    return raw_options;
  }
};

}  // namespace

// Returns the one of `names` that the user probably meant by the unknown `word`, if there is one.
std::optional<std::string_view> find_intended_name(std::string_view word,
                                                   std::span<const std::string_view> names) {
  for (const auto& [synonym, name] : kSynonyms) {
    if (synonym == word && std::ranges::count(names, name) > 0) return name;
  }

  // Do not guess from a very short word, or from a valid option of another command.
  if (word.size() < 3 || find_option(word) != nullptr) return std::nullopt;

  // An abbreviation and swapped letters each count as one mistake.
  const auto distance = [&](std::string_view name) {
    return name.starts_with(word) || std::ranges::is_permutation(word, name)
               ? 1
               : sgd::edit_distance(word.substr(0, 64), name);
  };

  // A typo rarely affects the first letter, or more than one letter in four.
  const std::string_view nearest = std::ranges::min(names, {}, distance);
  if (nearest[0] != word[0] || 4 * distance(nearest) > nearest.size()) return std::nullopt;
  return nearest;
}

std::string hide_credentials(std::string_view url) {
  const std::string_view secret = http::find_credentials(url);
  if (secret.empty()) return std::string(url);
  const auto start = static_cast<std::size_t>(secret.data() - url.data());
  return std::string(url).replace(start, secret.size(), "...");
}

std::string sanitize_for_message(std::string_view text) {
  constexpr std::size_t kMaxLength = 200;
  // After a typo, the URL of --upload may be quoted as any other argument.
  const std::string safe = text.contains("://") ? hide_credentials(text) : std::string(text);
  return http::to_printable(safe.substr(0, kMaxLength)) + (safe.size() > kMaxLength ? "..." : "");
}

std::vector<RawOption> collect_options(const CommandSpec& command,
                                       std::span<const std::string> arguments,
                                       std::span<const std::string> environment,
                                       UsageErrors& errors) {
  OptionCollector collector{command, errors};
  collector.read_arguments(arguments);
  collector.reject_repeated_options();
  collector.take_shorthands();

  collector.read_environment(environment);
  if (const auto config = collector.options.find("config"); config != collector.options.end()) {
    for (const std::string& path : config->second.values) {
      if (!path.empty()) collector.read_config_file(path);
    }
  }
  return collector.finish();
}

}  // namespace hogwild::daemon
