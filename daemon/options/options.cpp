#include "daemon/options/options.hpp"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "daemon/host/output_file.hpp"
#include "daemon/host/version.hpp"
#include "daemon/options/option_sources.hpp"
#include "daemon/options/option_table.hpp"
#include "http/text.hpp"
#include "sgd/data/data_source.hpp"
#include "sgd/data/raw_values.hpp"
#include "sgd/data/source.hpp"

namespace hogwild::daemon {
namespace {

using Violations = std::vector<std::string>;

bool is_help(std::string_view argument) { return argument == "--help" || argument == "-h"; }

/// Removes the words of a command from the front of `arguments`. Null if they are no command.
const CommandSpec* take_command(std::span<const std::string>& arguments) {
  const std::size_t count = arguments.size() > 1 && arguments[0] == "data" ? 2 : 1;
  std::string words = count == 2 ? "data " + arguments[1] : arguments[0];
  if (words == "top") words = "watch";
  const auto found = std::ranges::find(command_table(), words, &CommandSpec::words);
  if (found == command_table().end()) return nullptr;
  arguments = arguments.subspan(count);
  return &*found;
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

/// A value for messages. A URL is shown without user, password and query, which may be secret.
std::string shown_value(const OptionSpec& option, std::string_view text) {
  std::string value(text);
  if (!option.value.starts_with("URL")) return shown(value);
  const auto begin = static_cast<std::size_t>(http::UrlParts(text).authority.data() - text.data());
  if (const auto at = value.rfind('@'); at != std::string::npos) {
    const std::size_t first = at < begin ? 0 : begin;
    value.replace(first, at - first, "...");
  }
  if (value.contains('?')) value.replace(value.find('?'), std::string::npos, "?...");
  return shown(value);
}

/// Sets the option to `text`. `source` names it in a violation. Returns false after one.
bool apply(const OptionSpec& option, std::string_view source, std::string_view text,
           Options& options, Violations& violations) {
  const auto set = option.target.set(option, text, options);
  if (!set) {
    violations.push_back(
        fmt::format("{} '{}': {}", source, shown_value(option, text), set.error()));
  }
  return set.has_value();
}

/// `hogwild train DATA` is `hogwild train --train DATA`, and so on.
void take_data_word(const CommandSpec& command, CommandLine& line) {
  if (command.data_option.empty() || line.words.empty()) return;
  const std::string option(command.data_option);
  if (!line.options.try_emplace(option, "--" + option, std::vector{line.words.front()}).second)
    return;
  line.words.erase(line.words.begin());
}

void apply_words(const CommandSpec& command, const CommandLine& line, Options& options,
                 Violations& violations) {
  const auto positionals = command.positionals;
  const bool are_many = !positionals.empty() && positionals.back().target.repeatable;
  const auto taken = are_many ? line.words.size() : std::min(line.words.size(), positionals.size());
  for (std::size_t i = 0; i < taken; ++i) {
    const auto& word = positionals[std::min(i, positionals.size() - 1)];
    apply(word, word.value, line.words[i], options, violations);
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
  std::string_view option{};  ///< empty for a word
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
    files.push_back({from.source, from.texts.back(), is_written, name});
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
  const auto place_of = [&](const std::filesystem::path& path) {
    return weakly_canonical(absolute(behind_links(path), error), error);
  };
  return place_of(a) == place_of(b);
}

/// Whether two inputs are one pipe, which can be read only once.
bool is_same_pipe(const std::filesystem::path& a, const std::filesystem::path& b) {
  const auto look_up = [](const std::filesystem::path& path, struct stat& facts) {
    return (path == "-" ? ::fstat(STDIN_FILENO, &facts) : ::stat(path.c_str(), &facts)) == 0;
  };
  struct stat first {};
  struct stat second {};
  return look_up(a, first) && look_up(b, second) && S_ISFIFO(first.st_mode) &&
         first.st_dev == second.st_dev && first.st_ino == second.st_ino;
}

bool conflict(const NamedFile& a, const NamedFile& b) {
  if (a.path == "-" && b.path == "-") return a.is_written == b.is_written;
  if (!a.is_written && !b.is_written) return is_same_pipe(a.path, b.path);
  // A model may replace the one that it continues.
  if (a.option == "init" && b.option == "model") return false;
  return is_same_file(a.path, b.path);
}

/// No output may destroy an input or another output, and a pipe can be read once.
void check_files(const std::vector<NamedFile>& files, Violations& violations) {
  for (auto file = files.begin(); file != files.end(); ++file) {
    constexpr std::array kForeign{".xlsx", ".xls", ".ods", ".parquet"};
    const std::string ending = sgd::lower_cased(file->path.extension().string());
    if (file->is_written && std::ranges::find(kForeign, ending) != kForeign.end()) {
      violations.push_back(fmt::format("{} '{}': cannot write this format; for a table, use .csv",
                                       file->flag, shown(file->path.string())));
    }
    for (auto other = files.begin(); other != file; ++other) {
      if (!conflict(*other, *file)) continue;
      violations.push_back(fmt::format("{} and {} name the same file, '{}'; expected two files",
                                       other->flag, file->flag, shown(file->path.string())));
    }
  }
}

/// Whether other machines could join without a key, and the user has not allowed that.
bool is_exposed(const Options& options) {
  return options.key_file.empty() && !options.insecure && !options.gossip.is_loopback();
}

/// Finds options that contradict each other.
class Conflicts {
 public:
  Conflicts(const Options& options, Violations& violations)
      : options_(options), learn_(options.learn), violations_(violations) {}

  void check() {
    const Commands command = options_.command;
    if ((command & (kNodeCommand | kLocalCommand | kDemoCommand)) != 0) {
      check_learning(/*has_folds=*/false);
      check_network();
      if (options_.shard) check_shard();
      check_model_file("--model", options_.model);
      check_model_file("--weights-csv", options_.weights);
    } else if (command == kTrainCommand && !learn_.train.empty()) {
      check_learning(/*has_folds=*/true);
    } else if (command == kDataConvertCommand) {
      check_recipe(options_.data);
    }
    refuse(options_.scores && learn_.probabilities,
           "--scores and --probabilities: expected one of them");
  }

 private:
  template <typename... Values>
  void refuse(bool is_wrong, fmt::format_string<Values...> text, Values&&... values) {
    if (is_wrong) violations_.push_back(fmt::format(text, std::forward<Values>(values)...));
  }
  /// The flag, variable or line that set the option. Empty if none did.
  [[nodiscard]] std::string source_of(std::string_view name) const {
    const auto given = options_.given.find(name);
    return given == options_.given.end() ? "" : given->second;
  }
  [[nodiscard]] bool is_raw(const std::string& data) const {
    const auto source = sgd::parse_data_source(data, learn_.from);
    return source && source->raw;
  }

  /// Refuses options for a new recipe if none is made for `data`.
  void check_recipe(const std::string& data) {
    if (is_raw(data) && learn_.recipe.empty()) return;
    if (!sgd::foreign_form_of(data).empty()) return;  // Reading it gives a better message.
    for (const auto* name : {"fit", "hash", "ngrams", "weight", "label", "columns", "delimiter"}) {
      refuse(options_.given.contains(name), "{}: {}", source_of(name),
             learn_.recipe.empty()
                 ? "only for raw data; expected --from text or --from csv"
                 : "the recipe in --recipe defines this already; expected one of them");
    }
  }

  /// `has_folds`: whether the command has --cv.
  void check_learning(bool has_folds) {
    const bool has_lambdas = learn_.lambda.size() > 1;
    refuse(has_lambdas && !learn_.train.empty() && learn_.test.empty() && options_.folds == 0,
           "--lambda: several values need test rows to compare them; expected --test DATA{}",
           has_folds ? " or --cv K" : "");
    refuse(!learn_.init.empty() && (has_lambdas || options_.folds > 0),
           "--init: expected one --lambda{} with it", has_folds ? " and no --cv" : "");
    check_recipe(learn_.train);
    for (const auto& [name, is_set] : {std::pair("probabilities", learn_.probabilities),
                                       {"class-weight", !learn_.class_weight.empty()},
                                       {"labels", !learn_.shape.labels.empty()}}) {
      refuse(is_set && sgd::is_numeric(learn_.loss),
             "--{} and --loss {}: this loss predicts numbers, not classes; expected one of them",
             name, sgd::to_string(learn_.loss));
    }
    refuse(!learn_.raw.classes.empty() && !is_raw(learn_.train),
           "--labels: only CSV and text have names of classes; expected numbers such as -1,1");
    refuse(learn_.held_out_share() && learn_.train.empty(),
           "--test {}: a share of the training rows; expected --train with it, or DATA",
           learn_.test);
  }

  void check_network() {
    const HostPort& gossip = options_.gossip;
    const HostPort& http = options_.http;
    refuse(is_exposed(options_),
           "{} '{}': other machines could join without a key; add --key-file, or --insecure if you "
           "trust the network, or use 127.0.0.1:{}",
           source_of("gossip"), gossip.text(), gossip.port);
    const bool is_same_host =
        gossip.host == http.host || gossip.is_any_address() || http.is_any_address();
    refuse(gossip.port != 0 && gossip.port == http.port && is_same_host,
           "--http '{}': --gossip uses this port, too; expected another one", http.text());
    refuse(options_.http_cert.empty() != options_.http_key.empty(),
           "--http-cert and --http-key: expected both or none of them");
  }

  void check_shard() {
    refuse(options_.split,
           "--shard and --split: expected --shard if each node has its own files, or --split if "
           "all have the same ones");
    refuse(learn_.class_weight.text() == "balanced",
           "--shard and --class-weight balanced: no node knows how many rows of a class all parts "
           "have; expected weights");
    refuse(!learn_.init.empty(),
           "--shard and --init: no node has the features of all parts before the run begins; "
           "expected one of them");
    refuse(learn_.probabilities && learn_.loss != sgd::Loss::kLogistic,
           "--shard and --probabilities: no node has rows of all parts for the calibration; "
           "expected --loss logistic, which needs none");
    refuse(learn_.held_out_share().has_value(),
           "--shard and --test {}: no node has rows of all parts; expected the same test DATA on "
           "each",
           learn_.test);
    refuse(learn_.recipe.empty() && is_raw(learn_.train),
           "--shard: each node would learn its own recipe for raw data; expected --recipe with one "
           "recipe for all, see hogwild data convert --fit");
    refuse(learn_.train.empty() || options_.mode == NodeMode::kIdle,
           "{}: expected --train with this node's part of the data", source_of("shard"));
  }

  /// Several nodes may replace one file, but they cannot share a stream.
  void check_model_file(std::string_view flag, const std::filesystem::path& path) {
    if (path.empty()) return;
    const bool is_idle = options_.mode == NodeMode::kIdle;
    refuse(is_idle, "{}: an idle node writes no files; --init MODEL serves a model", flag);
    std::error_code error;
    refuse(!is_idle && (path == "-" || is_other(path, error)), "{} '{}': expected a regular file",
           flag, shown(path.string()));
  }

  const Options& options_;
  const LearnOptions& learn_;
  Violations& violations_;
};

/// Sets the defaults that depend on the command or on other options.
void complete(Options& options) {
  options.learn.is_loss_given = options.given.contains("loss");
  if (options.command == kLocalCommand || options.command == kDemoCommand) {
    options.gossip.host = "127.0.0.1";
    if (options.learn.train.empty() && options.learn.test.empty())
      options.learn.test = "synth:rcv1";
    if (options.learn.train.empty()) options.learn.train = "synth:rcv1";
  }
  if (is_exposed(options) && !options.given.contains("gossip")) {
    options.gossip.host = "127.0.0.1";
    options.notices.emplace_back(
        "only nodes on this machine can join (127.0.0.1); --key-file allows others");
  }
  // Which node ends must not depend on which others are there.
  if (options.command == kLeaveCommand && options.nodes.empty()) {
    options.nodes = {{"127.0.0.1", kDefaultHttpPort}};
  }
}

std::expected<Options, UsageError> parse_command(const CommandSpec& command,
                                                 std::span<const std::string> arguments,
                                                 std::span<const std::string> environment,
                                                 unsigned cpus) {
  Violations violations;
  auto line = read_command_line(command, arguments, violations);
  take_data_word(command, line);
  const auto given = given_options(command, std::move(line.options), environment, violations);

  Options options;
  options.command = command.command;
  options.learn.threads = std::max(cpus, 1U);
  for (const OptionSpec& option : option_table()) {
    if (!option.standard.empty()) apply(option, option.name, option.standard, options, violations);
  }
  for (const auto& [name, from] : given) {
    for (const std::string& text : from.texts) {
      // After an invalid value the default stays, and must not cause further violations.
      if (apply(*find_option(name), from.source, text, options, violations)) {
        options.given[name] = from.source;
      }
    }
  }
  const NodeMode flagged_mode = options.mode;
  apply_words(command, line, options, violations);
  if (options.mode != flagged_mode && options.given.contains("mode") &&
      options.given.at("mode") == "--mode") {
    violations.push_back(fmt::format("'{}' and --mode differ; expected one mode", line.words[0]));
  }
  check_required(command, given, violations);
  check_files(named_files(command, given, line), violations);
  complete(options);
  Conflicts(options, violations).check();
  if (violations.empty()) return options;
  return std::unexpected(UsageError{violations, fmt::format("hogwild {} --help", command.words)});
}

Options printing(std::string text) {
  Options options;
  options.text = std::move(text);
  return options;
}

}  // namespace

std::optional<double> LearnOptions::held_out_share() const {
  if (!test.ends_with('%')) return std::nullopt;
  const auto percent = http::parse_number(std::string_view(test).substr(0, test.size() - 1));
  return percent ? std::optional(*percent / 100) : std::nullopt;
}

std::string UsageError::text() const {
  std::string text;
  for (const auto& violation : violations) text += fmt::format("hogwild: {}\n", violation);
  return text + fmt::format("see {}\n", help_command);
}

std::expected<Options, UsageError> parse_options(std::span<const std::string> arguments,
                                                 std::span<const std::string> environment,
                                                 unsigned cpus) {
  const bool is_help_command = !arguments.empty() && arguments[0] == "help";
  if (is_help_command) arguments = arguments.subspan(1);
  if (arguments.empty() || is_help(arguments[0])) return printing(general_help());
  if (arguments[0] == "--version") {
    const std::string built_from = commit().empty() ? "" : fmt::format(" ({})", commit());
    return printing(fmt::format("hogwild {}{}\n", version(), built_from));
  }
  const CommandSpec* const command = take_command(arguments);
  const bool wants_help =
      is_help_command ||
      std::any_of(arguments.begin(), std::ranges::find(arguments, "--"), is_help);
  if (command != nullptr) {
    return wants_help ? printing(command_help(*command))
                      : parse_command(*command, arguments, environment, cpus);
  }
  if (is_help_command || (wants_help && arguments[0] == "data")) return printing(general_help());
  return std::unexpected(no_command(arguments));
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
