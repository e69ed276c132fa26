#include "daemon/options/options.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cassert>

#include "daemon/host/output_file.hpp"
#include "daemon/host/version.hpp"
#include "daemon/options/help_text.hpp"
#include "daemon/options/option_sources.hpp"
#include "daemon/options/option_table.hpp"
#include "sgd/data/data_source.hpp"
#include "sgd/data/raw_values.hpp"
#include "sgd/data/source.hpp"

namespace hogwild::daemon {
namespace {

using Violations = std::vector<std::string>;

bool is_help(std::string_view argument) { return argument == "--help" || argument == "-h"; }

/// Whether --help is among the arguments, before a `--` that ends the flags.
bool asks_for_help(std::span<const std::string> arguments) {
  const auto flags = std::ranges::find(arguments, "--");
  return std::any_of(arguments.begin(), flags, is_help);
}

/// The command that the arguments begin with, and how many words it has; nullptr where none.
struct FoundCommand {
  const CommandSpec* command = nullptr;
  std::size_t words = 0;
};

FoundCommand find_command(std::span<const std::string> arguments) {
  for (const std::size_t words : {std::size_t{2}, std::size_t{1}}) {
    if (arguments.size() < words) continue;
    auto text = words == 1 ? arguments[0] : arguments[0] + ' ' + arguments[1];
    if (text == "top") text = "watch";  // its name before 0.2
    const auto found = std::ranges::find(command_table(), text, &CommandSpec::words);
    if (found != command_table().end()) return {.command = &*found, .words = words};
  }
  return {};
}

UsageError no_command(std::span<const std::string> arguments) {
  UsageError error{.violations = {}, .help_command = "hogwild --help"};
  if (arguments[0] == "data") {
    error.violations = {"data: expected info, convert or synth after it"};
  } else {
    const auto distance = [&](const CommandSpec& command) {
      return sgd::edit_distance(std::string_view(arguments[0]).substr(0, 64), command.words);
    };
    const CommandSpec& nearest = *std::ranges::min_element(command_table(), {}, distance);
    error.violations = {
        fmt::format("{}: unknown command{}", shown(arguments[0]),
                    distance(nearest) < 3 ? fmt::format(", did you mean {}?", nearest.words) : "")};
  }
  return error;
}

void apply_defaults(OptionValues& values) {
  for (const auto& option : option_table()) {
    if (option.standard.empty()) continue;
    [[maybe_unused]] const auto set = option.target.set(option, option.standard, values);
    assert(set.has_value());
  }
}

/// A value for messages. Of a URL, neither the user name and password nor a query, which may be as
/// secret.
std::string shown_value(const OptionSpec& option, std::string_view text) {
  if (!option.value.starts_with("URL")) return shown(text);
  const auto scheme_end = text.find("://");
  const auto begin = scheme_end == std::string_view::npos ? 0 : scheme_end + 3;
  const auto at = text.rfind('@');
  std::string hidden(text.substr(0, begin));
  if (at != std::string_view::npos && at >= begin) {
    hidden += "...";
    text.remove_prefix(at);
  } else {
    text.remove_prefix(begin);
  }
  const auto query = text.find('?');
  hidden += text.substr(0, query);
  if (query != std::string_view::npos) hidden += "?...";
  return shown(hidden);
}

/// Whether all of its texts are values that it can have.
bool apply(const OptionSpec& option, const GivenTexts& given, OptionValues& values,
           Violations& violations) {
  const auto before = violations.size();
  for (const auto& text : given.texts) {
    if (const auto set = option.target.set(option, text, values); !set) {
      violations.push_back(
          fmt::format("{} '{}': {}", given.source, shown_value(option, text), set.error()));
    }
  }
  return violations.size() == before;
}

/// `hogwild train DATA` is `hogwild train --train DATA`, and so on.
void take_data_word(const CommandSpec& command, CommandLine& line) {
  if (command.data_option.empty() || line.words.empty()) return;
  const std::string option(command.data_option);
  if (!line.options.try_emplace(option, "--" + option, std::vector{line.words.front()}).second)
    return;
  line.words.erase(line.words.begin());
}

void apply_words(const CommandSpec& command, const CommandLine& line, OptionValues& values,
                 Violations& violations) {
  const auto positionals = command.positionals;
  const bool are_many = !positionals.empty() && positionals.back().target.repeatable;
  const auto taken = are_many ? line.words.size() : std::min(line.words.size(), positionals.size());
  for (std::size_t i = 0; i < taken; ++i) {
    const auto& word = positionals[std::min(i, positionals.size() - 1)];
    if (const auto set = word.target.set(word, line.words[i], values); !set) {
      violations.push_back(
          fmt::format("{} '{}': {}", word.value, shown(line.words[i]), set.error()));
    }
  }
  if (line.has_unknown_flag) return;
  for (std::size_t i = taken; i < line.words.size(); ++i) {
    violations.push_back(fmt::format("'{}': not expected here", shown(line.words[i])));
  }
  for (const auto& word : positionals.subspan(std::min(taken, positionals.size()))) {
    if (!word.is_required_by(command.command)) continue;
    violations.push_back(fmt::format("{} is missing: {}", word.value, word.meaning));
  }
}

void check_required(const CommandSpec& command, const GivenByName& given, Violations& violations) {
  for (const auto& option : option_table()) {
    if (option.is_required_by(command.command) && !given.contains(option.name)) {
      violations.push_back(
          fmt::format("--{} {} is missing: {}", option.name, option.value,
                      option.meaning.substr(0, option.meaning.find_first_of(":;."))));
    }
  }
}

/// A file that the command line names.
struct NamedFile {
  std::string flag;
  std::filesystem::path path;
  bool is_written = false;
};

std::vector<NamedFile> named_files(const CommandSpec& command, const GivenByName& given,
                                   const CommandLine& line) {
  constexpr std::array<std::string_view, 5> kWritten{"output", "report", "weights-csv", "fit",
                                                     "log-file"};
  std::vector<NamedFile> files;
  for (const auto& [name, from] : given) {
    const std::string_view value = find_option(name)->value;
    if ((value != "FILE" && value != "DATA" && value != "MODEL") || from.texts.empty()) continue;
    const bool is_written = std::ranges::find(kWritten, name) != kWritten.end() ||
                            (name == "model" && command.command != kPredictCommand);
    files.push_back({from.source, from.texts.back(), is_written});
  }
  for (std::size_t i = 0; i < std::min(line.words.size(), command.positionals.size()); ++i) {
    const std::string_view word = command.positionals[i].value;
    if (word != "IN" && word != "OUT") continue;
    files.push_back({std::string(word), line.words[i], word == "OUT"});
  }
  return files;
}

/// False for devices and pipes: they can take several outputs.
bool is_same_file(const std::filesystem::path& a, const std::filesystem::path& b) {
  std::error_code error;
  if (std::filesystem::exists(a, error)) {
    return std::filesystem::is_regular_file(a, error) && std::filesystem::equivalent(a, b, error);
  }
  return std::filesystem::weakly_canonical(behind_links(a), error) ==
         std::filesystem::weakly_canonical(behind_links(b), error);
}

/// No output may destroy an input or another output, and standard input can be read once.
void check_files(const std::vector<NamedFile>& files, Violations& violations) {
  for (auto file = files.begin(); file != files.end(); ++file) {
    constexpr std::array kForeign{".xlsx", ".xls", ".ods", ".parquet"};
    const std::string ending = sgd::lower_cased(file->path.extension().string());
    if (file->is_written && std::ranges::find(kForeign, ending) != kForeign.end()) {
      violations.push_back(fmt::format("{} '{}': cannot write this format; for a table, use .csv",
                                       file->flag, shown(file->path.string())));
    }
    for (auto other = files.begin(); other != file; ++other) {
      const bool are_read = !file->is_written && !other->is_written;
      const bool are_streams = file->path == "-" && other->path == "-";
      if (are_streams ? file->is_written != other->is_written
                      : are_read || !is_same_file(file->path, other->path)) {
        continue;
      }
      violations.push_back(fmt::format("{} and {} name the same file, '{}'; expected two files",
                                       other->flag, file->flag, shown(file->path.string())));
    }
  }
}

/// Without a key nobody outside this machine may take part, unless the user says so.
void settle_gossip(NodeOptions& node, Violations& violations) {
  if (!node.key_file.empty() || node.insecure || node.gossip.is_loopback()) return;
  const auto given = node.given.find("gossip");
  if (given != node.given.end()) {
    violations.push_back(
        fmt::format("{} '{}': other machines could join without a key; add --key-file, or "
                    "--insecure if you trust the network, or use 127.0.0.1:{}",
                    given->second, node.gossip.text(), node.gossip.port));
    return;
  }
  node.gossip.host = "127.0.0.1";
  node.notices.push_back(fmt::format(
      "only nodes on this machine can join ({}); --key-file allows others", node.gossip.host));
}

void check_ports(const NodeOptions& node, Violations& violations) {
  const bool is_same_host = node.gossip.host == node.http.host || node.gossip.is_any_address() ||
                            node.http.is_any_address();
  if (node.gossip.port == 0 || node.gossip.port != node.http.port || !is_same_host) return;
  violations.push_back(fmt::format(
      "--http '{}': --gossip uses this port, too; expected another one", node.http.text()));
}

void check_certificate(const NodeOptions& node, Violations& violations) {
  if (node.http_cert.empty() == node.http_key.empty()) return;
  violations.push_back("--http-cert and --http-key: expected both or none of them");
}

/// Several nodes may replace one file, but they cannot share a stream.
void check_model_files(const NodeOptions& node, Violations& violations) {
  for (const auto& [flag, path] :
       {std::pair("--model", node.model), {"--weights-csv", node.weights}}) {
    std::error_code error;
    if (!path.empty() && node.mode == NodeMode::kIdle) {
      violations.push_back(
          fmt::format("{}: an idle node writes no files; --init MODEL serves a model", flag));
    } else if (path == "-" || is_other(path, error)) {
      violations.push_back(
          fmt::format("{} '{}': expected a regular file", flag, shown(path.string())));
    }
  }
}

bool is_raw(const std::string& data, std::optional<sgd::RawForm> from) {
  const auto source = sgd::parse_data_source(data, from);
  return source && source->is_raw();
}

/// Options that are for classes.
void check_loss(const LearnOptions& learn, Violations& violations) {
  if (!sgd::is_numeric(learn.loss)) return;
  const auto refuse = [&](bool is_given, std::string_view name) {
    if (!is_given) return;
    violations.push_back(fmt::format(
        "--{} and --loss {}: this loss predicts numbers, not classes; expected one of them", name,
        sgd::to_string(learn.loss)));
  };
  refuse(learn.probabilities, "probabilities");
  refuse(!learn.class_weight.empty(), "class-weight");
  refuse(!learn.shape.labels.empty(), "labels");
}

void check_shard(const NodeOptions& node, Violations& violations) {
  if (node.shard && node.split) {
    violations.push_back(
        "--shard and --split: expected --shard if each node has its own files, or --split if all "
        "have the same ones");
  }
  if (node.shard && node.learn.class_weight.text() == "balanced") {
    violations.push_back(
        "--shard and --class-weight balanced: no node knows how many rows of a class all parts "
        "have; expected weights");
  }
  if (node.shard && !node.learn.init.empty()) {
    violations.push_back(
        "--shard and --init: no node has the features of all parts before the run begins; expected "
        "one of them");
  }
  if (node.shard && node.learn.probabilities && node.learn.loss != sgd::Loss::kLogistic) {
    violations.push_back(
        "--shard and --probabilities: no node has rows of all parts for the calibration; expected "
        "--loss logistic, which needs none");
  }
  if (node.shard && node.learn.held_out_share()) {
    violations.push_back(fmt::format(
        "--shard and --test {}: no node has rows of all parts; expected the same test DATA on each",
        node.learn.test));
  }
  if (node.shard && node.learn.recipe.empty() && is_raw(node.learn.train, node.learn.from)) {
    violations.push_back(
        "--shard: each node would learn its own recipe for raw data; expected --recipe with one "
        "recipe for all, see hogwild data convert --fit");
  }
  if (!node.shard || (!node.learn.train.empty() && node.mode != NodeMode::kIdle)) return;
  const auto given = node.given.find("shard");
  violations.push_back(fmt::format("{}: expected --train with this node's part of the data",
                                   given == node.given.end() ? "--shard" : given->second));
}

/// Options by which a recipe is learned, and none is.
void check_raw(const std::string& data, std::optional<sgd::RawForm> from, bool has_recipe,
               const GivenOptions& given, Violations& violations) {
  constexpr std::array kLearned{"fit", "hash", "ngrams", "weight", "label", "columns", "delimiter"};
  if (is_raw(data, from) && !has_recipe) return;
  if (!sgd::foreign_form_of(data).empty()) return;  // reading it gives a better reason
  for (const char* const name : kLearned) {
    const auto found = given.find(name);
    if (found == given.end()) continue;
    violations.push_back(
        found->second + (has_recipe
                             ? ": the recipe in --recipe defines this already; expected one of them"
                             : ": only for raw data; expected --from text or --from csv"));
  }
}

void check_learned(const LearnOptions& learn, const GivenOptions& given, Violations& violations) {
  check_raw(learn.train, learn.from, !learn.recipe.empty(), given, violations);
  check_loss(learn, violations);
  if (!learn.raw.classes.empty() && !is_raw(learn.train, learn.from)) {
    violations.push_back(
        "--labels: only CSV and text have names of classes; expected numbers such as -1,1");
  }
  if (!learn.held_out_share() || !learn.train.empty()) return;
  violations.push_back(fmt::format(
      "--test {}: a share of the training rows; expected --train with it, or DATA", learn.test));
}

Invocation node_invocation(OptionValues&& values, GivenOptions&& given, Violations& violations) {
  NodeOptions node = std::move(values.node);
  node.learn = std::move(values.learn);
  node.stop = values.stop;
  node.model = std::move(values.train.model);
  node.weights = std::move(values.train.weights);
  node.log = std::move(values.log);
  node.given = std::move(given);
  if (node.learn.lambda.size() > 1 && !node.learn.train.empty() && node.learn.test.empty()) {
    violations.push_back(
        "--lambda: several values need test rows to compare them; expected --test DATA");
  }
  if (node.learn.lambda.size() > 1 && !node.learn.init.empty()) {
    violations.push_back("--init: expected one --lambda with it");
  }
  check_learned(node.learn, node.given, violations);
  settle_gossip(node, violations);
  check_ports(node, violations);
  check_certificate(node, violations);
  check_shard(node, violations);
  check_model_files(node, violations);
  return node;
}

Invocation train_invocation(OptionValues&& values, GivenOptions&& given, Violations& violations) {
  TrainOptions train = std::move(values.train);
  train.learn = std::move(values.learn);
  if (train.learn.lambda.size() > 1 && train.folds == 0 && train.learn.test.empty()) {
    violations.push_back(
        "--lambda: several values need test rows to compare them; expected --test DATA or --cv K");
  }
  if (!train.learn.init.empty() && (train.learn.lambda.size() > 1 || train.folds > 0)) {
    violations.push_back("--init: expected one --lambda and no --cv with it");
  }
  train.stop = values.stop;
  train.log = std::move(values.log);
  train.given = std::move(given);
  if (train.learn.train.empty()) return train;  // which is said already
  check_learned(train.learn, train.given, violations);
  return train;
}

Invocation predict_invocation(OptionValues&& values, Violations& violations) {
  PredictOptions predict = std::move(values.predict);
  predict.model = std::move(values.train.model);
  predict.report = std::move(values.train.report);
  predict.probabilities = values.learn.probabilities;
  predict.threads = values.learn.threads;
  predict.from = values.learn.from;
  if (predict.scores && predict.probabilities) {
    violations.push_back("--scores and --probabilities: expected one of them");
  }
  return predict;
}

Invocation data_invocation(Command command, OptionValues&& values, const GivenOptions& given,
                           Violations& violations) {
  DataOptions data = std::move(values.data);
  data.command = command;
  data.threads = values.learn.threads;
  data.recipe = std::move(values.learn.recipe);
  data.from = values.learn.from;
  data.raw = std::move(values.learn.raw);
  check_raw(data.data, data.from, !data.recipe.empty(), given, violations);
  return data;
}

Invocation client_invocation(Command command, OptionValues&& values) {
  ClientOptions client = std::move(values.client);
  client.command = command;
  // Which node ends must not depend on who else is there.
  if (command == kLeaveCommand && client.node.port == 0) {
    client.node = {"127.0.0.1", kDefaultHttpPort};
  }
  client.ca_file = std::move(values.node.ca_file);
  client.http_token_file = std::move(values.node.http_token_file);
  return client;
}

Invocation watch_invocation(OptionValues&& values) {
  WatchOptions watch = std::move(values.watch);
  watch.ca_file = std::move(values.node.ca_file);
  return watch;
}

Invocation local_invocation(Command command, OptionValues&& values, GivenOptions&& given,
                            Violations& violations) {
  LocalOptions local = std::move(values.local);
  local.is_demo = command == kDemoCommand;
  values.node.gossip.host = "127.0.0.1";
  if (values.learn.train.empty()) {
    values.learn.train = "synth:rcv1";
    if (values.learn.test.empty()) values.learn.test = "synth:rcv1";
  }
  Invocation node = node_invocation(std::move(values), std::move(given), violations);
  local.node = std::move(std::get<NodeOptions>(node));
  return local;
}

Invocation report_invocation(OptionValues&& values) {
  return ReportOptions{std::move(values.report.directory), std::move(values.node.upload),
                       values.node.upload_model, std::move(values.node.ca_file)};
}

Invocation invocation(Command command, OptionValues&& values, GivenOptions&& given,
                      Violations& violations) {
  switch (command) {
    case kNodeCommand:
      return node_invocation(std::move(values), std::move(given), violations);
    case kTrainCommand:
      return train_invocation(std::move(values), std::move(given), violations);
    case kPredictCommand:
      return predict_invocation(std::move(values), violations);
    case kDataInfoCommand:
    case kDataConvertCommand:
    case kDataSynthCommand:
      return data_invocation(command, std::move(values), given, violations);
    case kStatusCommand:
    case kMembersCommand:
    case kStopCommand:
    case kLeaveCommand:
      return client_invocation(command, std::move(values));
    case kWatchCommand:
      return watch_invocation(std::move(values));
    case kLocalCommand:
    case kDemoCommand:
      return local_invocation(command, std::move(values), std::move(given), violations);
    case kReportCommand:
      return report_invocation(std::move(values));
    case kKeygenCommand:
      break;
  }
  return values.keygen;
}

std::expected<Invocation, UsageError> parse_command(const CommandSpec& command,
                                                    std::span<const std::string> arguments,
                                                    std::span<const std::string> environment,
                                                    unsigned cpus) {
  Violations violations;
  auto line = read_command_line(command, arguments, violations);
  take_data_word(command, line);
  const auto given = given_options(command, std::move(line.options), environment, violations);

  OptionValues values;
  values.learn.threads = std::max(cpus, 1U);
  apply_defaults(values);
  GivenOptions sources;
  for (const auto& [name, texts] : given) {
    // Its standard value stands in for one that cannot be: nobody gave that, so it is no violation,
    // too.
    const bool is_set = apply(*find_option(name), texts, values, violations);
    if (is_set && !texts.texts.empty()) sources[name] = texts.source;
  }
  apply_words(command, line, values, violations);
  check_required(command, given, violations);
  check_files(named_files(command, given, line), violations);
  auto result = invocation(command.command, std::move(values), std::move(sources), violations);
  if (violations.empty()) return result;
  return std::unexpected(
      UsageError{.violations = std::move(violations),
                 .help_command = fmt::format("hogwild {} --help", command.words)});
}

}  // namespace

std::optional<double> LearnOptions::held_out_share() const {
  if (!test.ends_with('%')) return std::nullopt;
  const auto percent = parse_number(std::string_view(test).substr(0, test.size() - 1));
  return percent ? std::optional(*percent / 100) : std::nullopt;
}

std::string UsageError::text() const {
  std::string text;
  for (const auto& violation : violations) text += fmt::format("hogwild: {}\n", violation);
  return text + fmt::format("see {}\n", help_command);
}

std::expected<Invocation, UsageError> parse_options(std::span<const std::string> arguments,
                                                    std::span<const std::string> environment,
                                                    unsigned cpus) {
  if (arguments.size() > 1 && arguments[0] == "help") {
    const auto [asked, count] = find_command(arguments.subspan(1));
    if (asked != nullptr) return PrintedText{command_help(*asked)};
  }
  if (arguments.empty() || is_help(arguments[0]) || arguments[0] == "help") {
    return PrintedText{general_help()};
  }
  if (arguments[0] == "--version") {
    const std::string built_from = commit().empty() ? "" : fmt::format(" ({})", commit());
    return PrintedText{fmt::format("hogwild {}{}\n", version(), built_from)};
  }
  const auto [command, words] = find_command(arguments);
  if (command == nullptr) {
    const bool is_help_of_data =
        arguments.size() == 2 && arguments[0] == "data" && is_help(arguments[1]);
    if (is_help_of_data) return PrintedText{general_help()};
    return std::unexpected(no_command(arguments));
  }
  const auto rest = arguments.subspan(words);
  if (asks_for_help(rest)) return PrintedText{command_help(*command)};
  return parse_command(*command, rest, environment, cpus);
}

std::vector<std::string> process_environment() {
  std::vector<std::string> entries;
  for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry)
    entries.emplace_back(*entry);
  return entries;
}

std::string default_node_name(std::string_view host_name, std::uint16_t gossip_port) {
  constexpr std::size_t kLongest = 63;
  const auto suffix =
      gossip_port == kDefaultGossipPort ? std::string() : fmt::format("-{}", gossip_port);
  std::string name;
  for (const char letter : host_name.substr(0, kLongest - suffix.size())) {
    name += http::is_name_letter(letter) ? letter : '-';
  }
  return (name.empty() ? "node" : name) + suffix;
}

std::filesystem::path default_output_directory(std::string_view node_name) {
  return std::filesystem::path("hogwild-out") / node_name;
}

}  // namespace hogwild::daemon
