#include "daemon/options/options.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "daemon/log/errors.hpp"
#include "daemon/options/help_text.hpp"
#include "daemon/options/option_lookup.hpp"
#include "daemon/options/option_sources.hpp"
#include "daemon/options/option_table.hpp"
#include "daemon/os/output_file.hpp"
#include "daemon/os/version.hpp"
#include "http/util/strings.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/input/data_source.hpp"
#include "sgd/input/table/values/parse_values.hpp"
#include "sgd/rows/io/line_reader.hpp"
#include "sgd/rows/io/storage_call.hpp"

namespace hogwild::daemon {
namespace {

bool is_help(std::string_view argument) { return argument == "--help" || argument == "-h"; }

/// Removes the command name from the front of `arguments` and returns the command. Returns null,
/// and removes nothing, if the command is unknown.
const CommandSpec* take_command(std::span<const std::string>& arguments) {
  const std::size_t count = arguments.size() > 1 && arguments[0] == "data" ? 2 : 1;
  const std::string words = count == 2 ? "data " + arguments[1] : arguments[0];
  const auto found = std::ranges::find(command_table(), words, &CommandSpec::name);
  if (found == command_table().end()) return nullptr;
  arguments = arguments.subspan(count);
  return &*found;
}

/// Joins `errors` into the text for standard error, which refers to the help of `command`.
std::unexpected<std::string> usage_error(std::span<const std::string> errors,
                                         std::string_view command) {
  if (use_json_errors) return std::unexpected(fmt::format("{}", fmt::join(errors, "\n")));
  return std::unexpected(fmt::format("hogwild: {}\nsee hogwild {}{}--help\n",
                                     fmt::join(errors, "\nhogwild: "), command,
                                     command.empty() ? "" : " "));
}

std::string describe_unknown_command(std::string_view word) {
  if (word == "data") return "data: expected the subcommand info or convert";
  std::vector<std::string_view> names;
  for (const CommandSpec& command : command_table()) names.push_back(command.name);
  const auto meant = find_intended_name(word, names);
  return fmt::format("{}: unknown command{}", sanitize_for_message(word),
                     meant ? fmt::format("; did you mean {}?", *meant) : "");
}

/// Returns true if `data` is the URL of a web server, or a bucket URL with credentials, which would
/// end up in logs and reports.
bool is_refused_url(std::string_view data) {
  const http::UrlParts url(data);
  return url.is_http() ||
         (sgd::is_bucket_url(data) && url.authority.find_first_of(":@") != std::string_view::npos);
}

bool has_refused_url(const RawOption& given) {
  return given.option->value.kind == ValueKind::kData &&
         std::ranges::any_of(given.values, is_refused_url);
}

/// Returns a message that shows how `command` can read the remote `data` of `option`. A URL that
/// may hold credentials or a query, or that would need escaping, is replaced by a placeholder.
std::string describe_refused_url(std::string_view data, const OptionSpec& option,
                                 const CommandSpec& command) {
  // Buckets such as s3:// are supported, so this URL was refused for its credentials or its query.
  if (sgd::is_bucket_url(data)) {
    return "the URL may contain only a bucket and a path; for credentials and the endpoint, set "
           "AWS_ACCESS_KEY_ID, "
           "AWS_SECRET_ACCESS_KEY and AWS_ENDPOINT_URL instead";
  }

  // Parquet cannot be read from a pipe.
  const std::string path(data.substr(0, data.find_first_of("?#")));
  if (sgd::is_parquet(path)) return "cannot read from web servers; download the file first";

  const bool is_safe_to_show =
      data.find_first_of("@?#'") == std::string_view::npos && sanitize_for_message(data) == data;
  const auto file = sgd::parse_data_source(path);
  const bool is_table = file && file->format;  // A pipe has no file name that would tell.
  // For example: hogwild train --train - --from csv ...
  const std::string reader = fmt::format(
      "hogwild {} {}-{} ...", command.name,
      option.name.empty() ? "" : fmt::format("--{} ", option.name), is_table ? " --from csv" : "");
  return fmt::format("cannot read URLs; use a pipe: curl -fsSL '{}' | {}",
                     is_safe_to_show ? data : "URL", reader);
}

/// Formats a value for an error message. Redacts a URL's credentials and query.
std::string format_value_for_error(const OptionSpec& option, std::string_view text) {
  std::string value(text);
  if (option.value.kind != ValueKind::kUrl) return sanitize_for_message(value);

  value = hide_credentials(value);
  if (value.contains('?')) value.replace(value.find('?'), std::string::npos, "?...");
  return sanitize_for_message(value);
}

/// A file that a command reads or writes.
struct FileArgument {
  std::string_view source;
  std::string_view option;  ///< Empty for a positional argument.
  /// The path "-" is standard input for an input, and standard output for an output.
  std::filesystem::path path;
  bool is_written = false;

  [[nodiscard]] bool is_standard_stream() const { return path == "-"; }
};

/// Returns the status of `file`, or nullopt if it does not exist.
std::optional<struct stat> stat_argument(const FileArgument& file) {
  const sgd::StorageCall call(file.path);  // Lets a watchdog notice if the storage hangs.
  const int stream = file.is_written ? STDOUT_FILENO : STDIN_FILENO;
  struct stat info{};
  const int result =
      file.is_standard_stream() ? ::fstat(stream, &info) : ::stat(file.path.c_str(), &info);
  return result == 0 ? std::optional(info) : std::nullopt;
}

/// Returns true if `first` is the status of a file of the `type`, such as S_IFREG, and `second` is
/// that very file.
bool is_same_inode(const struct stat& first, const FileArgument& second, mode_t type) {
  if ((first.st_mode & S_IFMT) != type) return false;
  const auto other = stat_argument(second);
  return other && first.st_dev == other->st_dev && first.st_ino == other->st_ino;
}

/// Returns true if both arguments refer to the same regular file, or would once it is created.
/// Returns false for devices and pipes, which several outputs can share.
bool is_same_file(const FileArgument& a, const FileArgument& b) {
  if (const auto info = stat_argument(a)) return is_same_inode(*info, b, S_IFREG);
  if (a.is_standard_stream() || b.is_standard_stream()) return false;

  // The file does not exist yet, so compare the places where it would be created.
  std::error_code error;
  const auto resolve = [&](const std::filesystem::path& path) {
    return weakly_canonical(absolute(resolve_trusted_links(path), error), error);
  };
  return resolve(a.path) == resolve(b.path);
}

/// Returns true if two inputs are the same pipe, which can be read only once.
bool is_same_pipe(const FileArgument& a, const FileArgument& b) {
  const auto info = stat_argument(a);
  return info && is_same_inode(*info, b, S_IFIFO);
}

/// Returns true if using one of the files would overwrite or consume the other.
bool is_conflict(const FileArgument& a, const FileArgument& b) {
  if (a.is_written == b.is_written) {
    if (a.is_standard_stream() && b.is_standard_stream()) return true;
    return a.is_written ? is_same_file(a, b) : is_same_pipe(a, b);
  }

  // An input may stand for several files, each with a file of sample weights beside it.
  const FileArgument& output = a.is_written ? a : b;
  const FileArgument& input = a.is_written ? b : a;
  const auto is_output = [&](const std::string& path) {
    return is_same_file({.source = input.source, .option = input.option, .path = path}, output);
  };
  const bool may_be_weight_file =
      output.is_standard_stream() || output.path.extension() == sgd::kWeightSuffix;
  return std::ranges::any_of(sgd::list_source_files(input.path), [&](const std::string& file) {
    return is_output(file) ||
           (may_be_weight_file && is_output(file + std::string(sgd::kWeightSuffix)));
  });
}

/// Returns the endings that name a format which `option` writes, with the usual one first. The name
/// of a positional argument is empty.
std::vector<std::string_view> list_output_endings(std::string_view option,
                                                  const CommonOptions& options) {
  if (option == "model") return {".model", ".bin"};
  if (option == "weights-csv") return {".csv"};
  if (option == "report") return {".json", ".html", ".htm"};
  if (option == "output") return {".csv", ".tsv", ".txt", ".gz"};
  if (option == "log-file" && options.log.format == LogFormat::kJson) {
    return {".log", ".jsonl", ".json"};
  }
  if (option == "log-file") return {".log"};
  if (options.command == kExportCommand) return {".model", ".bin", ".liblinear", ".csv"};
  return {".svm", ".hwd", ".svmlight", ".libsvm", ".gz"};
}

/// Returns the ending that names the format of the output `file`. If the output `can_compress`,
/// that is the ending before any `.gz`.
std::string find_format_ending(const FileArgument& file, bool can_compress) {
  std::string ending = file.path.extension();
  if (ending == ".gz" && can_compress) {
    ending = file.path.stem().extension();
    // Only text can be compressed. These double endings are kept, so that they are refused.
    if (ending == ".hwd" || ending == ".gz") ending += ".gz";
  }

  // `.gz`, and the endings of positional outputs, select their format only in lower case.
  const std::string lower = sgd::to_lower(ending);
  const bool is_case_sensitive = file.option.empty() || lower == ".gz";
  return is_case_sensitive ? ending : lower;
}

/// Rejects an output `file` whose extension names a format that is not written, as in --model
/// m.json. Also rejects a terminal as the destination of a model.
void validate_ending(const FileArgument& file, const CommonOptions& options, UsageErrors& errors) {
  // The list begins with the usual ending, and ends with ".gz" if the output can be compressed.
  const std::vector<std::string_view> endings = list_output_endings(file.option, options);
  const bool is_model = endings.front() == ".model";
  errors.add_if(is_model && is_terminal(file.path),
                "{}: a model file is binary; write it to a file or a pipe instead of the terminal",
                file.source);

  const std::string ending = find_format_ending(file, /*can_compress=*/endings.back() == ".gz");
  if (std::ranges::count(endings, ending) > 0) return;

  // These endings name no format, and neither do numbers and dates. Such files get the default one.
  constexpr std::array<std::string_view, 4> kNeutralEndings{".txt", ".out", ".tmp", ".new"};
  const bool is_number = ending.find_first_not_of(".0123456789-_") == std::string::npos;
  if (is_number || std::ranges::count(kNeutralEndings, ending) > 0) return;

  // A pipe or a device may have any name.
  std::error_code error;
  errors.add_if(!is_other(file.path, error), "{}'{}': cannot write this format; use {}",
                file.option.empty() ? "" : fmt::format("{} ", file.source),
                sanitize_for_message(file.path.string()),
                fmt::to_string(fmt::join(endings, " or ")));
}

/// Returns the files among `raw_options` that `command` reads or writes.
std::vector<FileArgument> list_file_arguments(const std::vector<RawOption>& raw_options,
                                              Command command) {
  std::vector<FileArgument> files;
  for (const auto& [option, source, values] : raw_options) {
    const ValueKind kind = option->value.kind;
    const bool is_path =
        kind == ValueKind::kData || kind == ValueKind::kFile || kind == ValueKind::kOutputFile;
    if (values.empty() || !is_path) continue;

    const bool is_written =
        kind == ValueKind::kOutputFile || (option->name == "model" && command != kPredictCommand);
    files.push_back({source, option->name, values[0], is_written});
  }
  return files;
}

/// Returns the message for two arguments that name the same file.
std::string describe_file_conflict(const FileArgument& first, const FileArgument& second) {
  const bool replaces_initial_model = first.option == "init" && second.option == "model";
  const char* const advice =
      replaces_initial_model
          ? "save the new model under a different name (for example, add the date). Otherwise, a "
            "retry would train on the same rows twice, and you could not undo a bad update"
          : "use two different files";
  // Show the name of the output, unless only the other argument has a name.
  const FileArgument& output = second.is_written ? second : first;
  const FileArgument& other = second.is_written ? first : second;
  const std::filesystem::path& shown = output.is_standard_stream() ? other.path : output.path;
  return fmt::format("{} and {} name the same file, '{}'; {}", first.source, second.source,
                     sanitize_for_message(shown.string()), advice);
}

/// Checks that the shell has not redirected standard output into one of the `files` of `command`,
/// as in `hogwild predict MODEL rows.csv >>rows.csv`.
void validate_redirection(const std::vector<FileArgument>& files, Command command,
                          UsageErrors& errors) {
  const FileArgument redirected{
      .source = "standard output", .option = {}, .path = "-", .is_written = true};
  const auto info = stat_argument(redirected);
  if (!info || !S_ISREG(info->st_mode)) return;

  // A node must not touch storage, which may hang, before it has joined. And a stream that is named
  // as an output has been checked like all others.
  const auto is_named = [](const FileArgument& file) {
    return file.is_written && is_standard_output(file.path);
  };
  if ((command & kNodes) != 0 || std::ranges::any_of(files, is_named)) return;

  // Another output may replace the file if that has only messages, but not if it has predictions.
  const bool has_predictions =
      command == kPredictCommand && std::ranges::count(files, "output", &FileArgument::option) == 0;
  for (const FileArgument& file : files) {
    if ((has_predictions || !file.is_written) && is_conflict(file, redirected)) {
      errors.push_back(describe_file_conflict(file, redirected));
    }
  }
}

/// Checks that no output overwrites an input or another output, that no pipe is read twice, and
/// that each output has a suitable ending.
void validate_files(const std::vector<RawOption>& raw_options, const CommonOptions& options,
                    UsageErrors& errors) {
  const std::vector<FileArgument> files = list_file_arguments(raw_options, options.command);
  bool has_conflict = false;
  for (std::size_t i = 0; i < files.size(); ++i) {
    for (std::size_t earlier = 0; earlier < i; ++earlier) {
      if (!is_conflict(files[earlier], files[i])) continue;
      errors.push_back(describe_file_conflict(files[earlier], files[i]));
      has_conflict = true;
    }
  }

  validate_redirection(files, options.command, errors);

  // An output that names an input also has the wrong ending, which is not worth a second error.
  if (has_conflict) return;
  for (const FileArgument& file : files) {
    if (file.is_written) validate_ending(file, options, errors);
  }
}

/// Returns true if other machines could join without a key, and --insecure was not given.
bool is_exposed(const NodeOptions& options) {
  return options.wants_user_key() && !options.gossip.is_loopback();
}

bool is_table_or_text(const std::string& data, const sgd::TableOptions& table) {
  if (sgd::is_table_by_name(data, table.format)) return true;
  const auto source = sgd::parse_data_source(data, table.format);
  return source && source->format;
}

/// Rejects options that shape the recipe, the conversion of columns and text to features, if they
/// would have no effect: if `input` is numeric already, or if --recipe supplies a finished recipe.
void validate_recipe(const CommonOptions& options, const InputOptions& input, UsageErrors& errors) {
  const std::string& data = input.data;
  const auto names = {"model", "hash",    "ngrams",      "label",        "columns",
                      "cross", "splines", "char-ngrams", "auto-features"};
  const auto is_given = [&](const char* name) {
    // --model names a recipe only for `data convert`.
    if (name == std::string_view("model") && options.command != kDataConvertCommand) return false;
    return !options.option_source(name).empty();
  };

  // Inspect the data only if necessary. If a read hung here, before the node has joined, the other
  // nodes would never learn of this node, and would keep waiting for it.
  if (std::ranges::none_of(names, is_given)) return;
  if (data.empty()) return;
  const bool will_fit_recipe = is_table_or_text(data, input.table) && input.recipe.empty();
  if (will_fit_recipe) return;

  // No recipe will be fitted, so the options are a mistake. Choose the most helpful message.
  if (const auto arrays = sgd::parse_npy_paths(data);
      arrays && !options.option_source("label").empty()) {
    errors.add(
        "--label: applies only to CSV; for a NumPy array, add the label file after a comma: "
        "{},y.npy",
        sanitize_for_message(arrays->values));
    return;
  }
  // For an unsupported file format, the loader gives a more helpful error.
  const std::string prefix = sgd::read_file_prefix(sgd::list_files(data).front(), 512);
  if (!sgd::describe_unsupported_format(prefix).empty()) return;

  for (const auto* name : names) {
    // Tolerate environment variables, which may be meant for the command that converted this data.
    const std::string source = options.option_source(name);
    errors.add_if(is_given(name) && source != environment_variable_name(name), "{}: {}", source,
                  input.recipe.empty()
                      ? "applies only to CSV or text input; add --from text or --from csv"
                      : "cannot be used with --recipe, which already includes this setting");
  }
}

/// Rejects the options and the inputs that do not work with --cv.
void validate_cross_validation(const LearnOptions& learn, UsageErrors& errors) {
  for (const auto& [name, is_set] :
       {std::pair("init", !learn.init.empty()), {"min-loss", learn.job.min_loss > 0.0}}) {
    errors.add_if(
        is_set, "--cv cannot be used with --{}, because test rows could leak into training", name);
  }

  const auto is_pipe = [](const std::string& file) {
    std::error_code error;
    return file == "-" || std::filesystem::is_other(file, error);
  };
  errors.add_if(
      is_pipe(learn.recipe) || std::ranges::any_of(sgd::list_source_files(learn.train), is_pipe),
      "--cv reads its input again for each fold; use a file instead of a pipe");
}

/// Rejects combinations of options that make no sense for a command that trains.
void validate_learning(const CommonOptions& options, const LearnOptions& learn,
                       UsageErrors& errors) {
  validate_recipe(options, {learn.train, learn.job.table, learn.recipe}, errors);

  // Options about classes.
  for (const auto& [name, is_set] : {std::pair("threshold", learn.job.threshold.has_value()),
                                     {"positive", learn.job.positive.has_value()},
                                     {"class-weight", learn.job.class_weight.has_value()},
                                     {"labels", learn.job.labels.has_value()}}) {
    errors.add_if(is_set && sgd::is_regression(learn.job.label_kind()),
                  "--{} cannot be used with --loss {}, because a regression loss has no classes",
                  name, sgd::to_string(learn.settings().loss));
  }
  errors.add_if(!learn.job.table.classes.empty() && !is_table_or_text(learn.train, learn.job.table),
                "--labels: class names require CSV or text input; for other formats, use numbers "
                "from -16777215 to 16777215");

  // Options that need another option.
  errors.add_if(
      learn.job.holdout && learn.train.empty(),
      "--test {}: there is no training data to hold out rows from; add --train, or use --test DATA",
      learn.test);
}

/// Checks that a job with --min-loss has test rows.
void validate_min_loss(const LearnOptions& learn, UsageErrors& errors) {
  errors.add_if(learn.job.min_loss > 0.0 && learn.test.empty(),
                "--min-loss requires test data; add --test DATA or --test 10%");
}

/// Checks that the gossip port is protected, and differs from the HTTP port.
void validate_network(const NodeOptions& options, UsageErrors& errors) {
  const HostPort& gossip = options.gossip;
  const HostPort& http = options.http;
  errors.add_if(is_exposed(options),
                "{} '{}': other machines could join without a key; add --key-file, or use "
                "127.0.0.1:{}. On a trusted network, you can add --insecure instead",
                options.option_source("gossip"), gossip.text(), gossip.port);

  const bool is_same_host =
      gossip.host == http.host || gossip.is_any_address() || http.is_any_address();
  errors.add_if(gossip.port != 0 && gossip.port == http.port && is_same_host,
                "--http '{}': --gossip already uses this port; choose a different one",
                http.text());
}

/// Checks the options of a node with --shard.
void validate_shard(const NodeOptions& options, UsageErrors& errors) {
  const LearnOptions& learn = options.learn;
  errors.add_if(learn.job.is_split == true,
                "--shard cannot be used with --split; use --shard if each node has its own files, "
                "or --split if all nodes have the same files");
  errors.add_if(learn.train.empty() || options.mode == NodeMode::kIdle,
                "{} requires --train with this node's shard of the data",
                options.option_source("shard"));

  // A node with --state may get the number of shards from its checkpoint, which is read later.
  errors.add_if(options.lacks_shard_count() && options.state.empty(), "{}", kShardCountRequirement);
}

/// Checks that a node's outputs are regular files. Several nodes can each replace the same file,
/// but they cannot share a stream.
void validate_node_outputs(const NodeOptions& options, UsageErrors& errors) {
  for (const auto& [flag, path] : {std::pair("--model", options.model),
                                   {"--weights-csv", options.weights},
                                   {"--report", options.report}}) {
    std::error_code error;
    if (!path.empty() && options.mode == NodeMode::kIdle) {
      errors.add("{}: an idle node writes no files; to serve a model, run hogwild serve MODEL",
                 flag);
    } else if (path == "-" || is_other(path, error)) {
      errors.add("{} '{}': expected a regular file", flag, sanitize_for_message(path.string()));
    }
  }
}

void validate_node_options(const NodeOptions& options, UsageErrors& errors) {
  const LearnOptions& learn = options.learn;
  validate_learning(options, learn, errors);
  // A node with --join and without --expect never creates a run, and gets test rows from the
  // cluster.
  const bool may_create_run = !learn.train.empty() && (options.join.empty() || learn.job.expect);
  if (may_create_run) validate_min_loss(learn, errors);
  // A node with --state checks this once it knows that it has no run to resume.
  errors.add_if(options.cannot_check_min_loss() && options.state.empty(), "{}",
                kMinLossRequirement);

  validate_network(options, errors);
  if (learn.settings().is_sharded) validate_shard(options, errors);
  errors.add_if(learn.shard_id && !learn.settings().is_sharded, "--shard-id requires --shard");
  validate_node_outputs(options, errors);
  errors.add_if(options.command != kNodeCommand && options.mode == NodeMode::kIdle,
                "--mode idle: no node would train; expected async or sync");
}

void validate_train_options(const TrainOptions& options, UsageErrors& errors) {
  if (options.learn.train.empty()) return;  // This error has been reported already.
  if (options.folds > 0) validate_cross_validation(options.learn, errors);
  validate_learning(options, options.learn, errors);
  errors.add_if(options.upload && options.out.empty(),
                "{} requires an output directory to upload from; add --out DIR",
                options.option_source("upload"));
  validate_min_loss(options.learn, errors);
}

void validate_predict_options(const PredictOptions& options, UsageErrors& errors) {
  errors.add_if(options.binary_scores && (options.scores || options.probabilities),
                "--binary-scores cannot be combined with --scores or --probabilities");
  errors.add_if(options.scores && options.probabilities,
                "--scores cannot be combined with --probabilities");
  errors.add_if(
      options.top && (options.scores || options.binary_scores),
      "--top prints probabilities, so it cannot be combined with --scores or --binary-scores");
  errors.add_if(options.binary_scores && options.words,
                "--words cannot be combined with --binary-scores");
  errors.add_if(options.binary_scores && !options.kept_columns.empty(),
                "--keep cannot be combined with --binary-scores");
  errors.add_if(options.format == OutputFormat::kJson && is_standard_output(options.output),
                "--json prints the metrics to standard output, so add --output FILE for the "
                "predictions. To get predictions as JSON, use hogwild serve");
}

/// Rejects options that contradict each other.
void validate_combinations(Options& options, UsageErrors& errors) {
  if (const auto* node = find_group<NodeOptions>(options)) {
    validate_node_options(*node, errors);
  } else if (const auto* train = find_group<TrainOptions>(options)) {
    validate_train_options(*train, errors);
  } else if (const auto* predict = find_group<PredictOptions>(options)) {
    validate_predict_options(*predict, errors);
  } else if (const auto* data = find_group<DataOptions>(options)) {
    validate_recipe(*data, *data, errors);
  } else if (const auto* report = find_group<ReportOptions>(options)) {
    errors.add_if(report->upload && report->format == OutputFormat::kJson,
                  "--json cannot be combined with --upload; upload first, then run with --json to "
                  "see the links");
  }

  errors.add_if(common_options(options).log.file == "-",
                "--log-file '-': expected a file, such as run.log");
  if (const auto* server = find_group<HttpServerOptions>(options)) {
    errors.add_if(server->http_cert.empty() != server->http_key.empty(),
                  "--http-cert and --http-key must be used together");
  }
}

/// Sets the defaults of `local`, which trains on generated data unless it gets other data.
void apply_local_cluster_defaults(NodeOptions& options) {
  LearnOptions& learn = options.learn;
  options.gossip = {"127.0.0.1", kDefaultGossipPort};
  if (learn.train.empty()) {
    learn.train = "synth:rcv1";
    if (learn.test.empty()) learn.test = "synth:rcv1";
  }
}

/// Sets the defaults of a node that depend on its other options.
void apply_node_defaults(NodeOptions& options) {
  if (options.command == kLocalCommand) apply_local_cluster_defaults(options);
  options.adopts_cluster_name = !options.join.empty() && !options.sources.contains("cluster");

  // The job has a mode only if the user has asked for one. `--mode idle` describes only this node,
  // so it cannot conflict with the mode of a run.
  sgd::JobOptions& job = options.learn.job;
  if (options.mode == NodeMode::kSync) job.mode = sgd::Mode::kSync;
  if (options.mode == NodeMode::kAsync && options.sources.contains("mode")) {
    job.mode = sgd::Mode::kAsync;
  }

  // Gossip listens on all interfaces, unless is_exposed() finds that anyone could then join.
  if (options.gossip.host.empty()) {
    options.gossip.host = "0.0.0.0";
    if (is_exposed(options)) {
      options.gossip.host = "127.0.0.1";
      options.notices.emplace_back(
          "only nodes on this machine can join (127.0.0.1); use --key-file to admit other "
          "machines");
    }
    options.may_listen_on_ipv6 = options.gossip.is_any_address();
  }
}

/// Reads files of an unknown format, such as rows.txt, as tables if --label names a column.
void apply_table_default(Options& options) {
  // An environment variable may be meant for the command that converted these files.
  const std::string source = common_options(options).option_source("label");
  if (source.empty() || source == environment_variable_name("label")) return;

  const auto imply_format = [](sgd::TableOptions& table, const std::string& train,
                               const std::string& test) {
    if (!table.format && sgd::needs_table_format(train, test)) {
      table.format = sgd::InputFormat::kTable;
    }
  };
  const auto apply_to_job = [&](LearnOptions& learn) {
    if (!learn.recipe.empty()) return;
    imply_format(learn.job.table, learn.train, learn.job.holdout ? "" : learn.test);
  };

  if (auto* const node = find_group<NodeOptions>(options)) {
    apply_to_job(node->learn);
  } else if (auto* const train = find_group<TrainOptions>(options)) {
    apply_to_job(train->learn);
  } else if (auto* const data = find_group<DataOptions>(options)) {
    if (data->recipe.empty()) imply_format(data->table, data->data, "");
  }
}

/// Sets the defaults that depend on the command or on other options.
void apply_dependent_defaults(Options& options) {
  CommonOptions& common = common_options(options);
  if (common.format == OutputFormat::kJson && (common.command & kEventPrinters) != 0) {
    common.log.format = LogFormat::kJson;
    common.sources["log-format"] = common.sources.at("json");
  }

  // HOGWILD_JSON and a configuration file apply to many commands, so they must not take the
  // standard output away from the predictions. Only the flag itself conflicts with them.
  const auto* const predict = find_group<PredictOptions>(options);
  const bool prints_predictions = predict != nullptr && is_standard_output(predict->output);
  if (prints_predictions && common.option_source("json") != "--json") {
    common.format = OutputFormat::kText;
  }

  if (auto* const node = find_group<NodeOptions>(options)) apply_node_defaults(*node);
  apply_table_default(options);
  if (auto* const server = find_group<HttpServerOptions>(options)) {
    if (server->http.host.empty()) server->http.host = "127.0.0.1";
    if (!common.sources.contains("http")) {
      server->http.port = common.command == kServeCommand ? kDefaultServePort : kDefaultHttpPort;
    }
  }

  // `leave` does not search for a node: which node exits must not depend on which others are up.
  if (common.command == kLeaveCommand) {
    auto& nodes = std::get<ClientOptions>(options).nodes;
    if (nodes.empty()) nodes = {{"127.0.0.1", kDefaultHttpPort}};
  }
}

/// Returns the options of `command` with the defaults of the option table. The options of the job
/// stay unset, so that a default can be told from a value that the user has given.
Options make_default_command_options(const CommandSpec& command, unsigned cpus) {
  Options options = command.make_options();
  common_options(options).command = command.command;
  if (unsigned* const threads = find_thread_option(options)) *threads = std::max(cpus, 1U);

  for (const OptionSpec& option : option_table()) {
    const bool has_default = !option.default_value.empty() && !option.target.is_of_job;
    if (has_default && option.belongs_to(command.command)) {
      option.target.set(option, option.default_value, options).value();
    }
  }
  return options;
}

/// Parses the values of `raw` into `options`, and records their source. An invalid value adds an
/// error, and otherwise counts as not given, so that it causes no further errors.
void apply_raw_option(const RawOption& raw, const CommandSpec& command, Options& options,
                      UsageErrors& errors) {
  const OptionSpec& option = *raw.option;
  const bool is_positional = option.name.empty();
  CommonOptions& common = common_options(options);
  const auto* const node = find_group<NodeOptions>(options);
  const auto mode = [node] { return node != nullptr ? node->mode : NodeMode::kAsync; };

  for (const std::string& text : raw.values) {
    if (option.value.kind == ValueKind::kData && is_refused_url(text)) {
      errors.add("{}: {}", raw.source, describe_refused_url(text, option, command));
      continue;
    }
    // Taken for a path, such a URL would appear in later messages with its password.
    if (option.value.kind != ValueKind::kUrl && http::UrlParts(text).is_http() &&
        text.contains('@')) {
      errors.add("{}: only --upload takes a URL with a password", raw.source);
      continue;
    }

    const NodeMode mode_before = mode();
    if (const auto set = option.target.set(option, text, options); !set) {
      // In other gossip systems, a seed is the address of a member.
      const bool may_mean_join = option.name == "seed" && command.command == kNodeCommand;
      errors.add("{} '{}': {}{}", raw.source, format_value_for_error(option, text), set.error(),
                 may_mean_join ? "; to join a cluster, use --join HOST" : "");
    } else if (!is_positional) {
      common.sources[std::string(option.name)] = raw.source;
    } else if (mode() != mode_before && common.option_source("mode") == "--mode") {
      // The positional MODE contradicts the flag, as in `hogwild local sync --mode async`.
      errors.add("'{}' conflicts with --mode; specify the mode only once", text);
    }
  }
}

/// Reports each shorthand, such as DATA, that `command` requires but that is missing from
/// `raw_options`.
void validate_required_shorthands(const CommandSpec& command,
                                  const std::vector<RawOption>& raw_options, UsageErrors& errors) {
  for (const auto& [name, placeholder, help] : command.shorthands) {
    const OptionSpec& option = *find_option(name);
    const bool is_explicit = std::ranges::count(raw_options, &option, &RawOption::option) > 0;
    errors.add_if(option.is_required_by(command.command) && !is_explicit, "--{} {} is missing: {}",
                  option.name, option.value.placeholder, help);
  }
}

/// Parses and validates the options of `command`. `arguments` are those after the command's name.
std::expected<Options, std::string> parse_command(const CommandSpec& command,
                                                  std::span<const std::string> arguments,
                                                  std::span<const std::string> environment,
                                                  unsigned cpus) {
  UsageErrors errors;
  const std::vector<RawOption> raw_options =
      collect_options(command, arguments, environment, errors);
  Options options = make_default_command_options(command, cpus);
  for (const RawOption& raw : raw_options) apply_raw_option(raw, command, options, errors);
  validate_required_shorthands(command, raw_options, errors);

  // The checks below would mistake a URL for a missing file, or print it.
  if (std::ranges::any_of(raw_options, has_refused_url)) return usage_error(errors, command.name);

  validate_files(raw_options, common_options(options), errors);
  apply_dependent_defaults(options);
  validate_combinations(options, errors);
  if (errors.empty()) return options;
  return usage_error(errors, command.name);
}

Options make_print_command(std::string text) {
  PrintOptions options;
  options.text = std::move(text);
  return options;
}

}  // namespace

std::expected<Options, std::string> parse_options(std::span<const std::string> arguments,
                                                  std::span<const std::string> environment,
                                                  unsigned cpus) {
  // Help is requested by `hogwild help ...`, or by -h or --help anywhere before `--`.
  const auto flags = std::span(arguments.begin(), std::ranges::find(arguments, "--"));
  const bool is_help_command = !arguments.empty() && arguments[0] == "help";
  const bool wants_full_help = is_help_command || std::ranges::count(flags, "--help") > 0;
  const bool wants_help = is_help_command || std::ranges::any_of(flags, is_help);
  const HelpLength length = wants_full_help ? HelpLength::kFull : HelpLength::kShort;
  if (is_help_command) arguments = arguments.subspan(1);

  // Answer the requests that name no command.
  if (arguments.empty() || is_help(arguments[0])) {
    return make_print_command(format_general_help(length));
  }
  if (is_help_command && arguments[0] == "options") {
    return make_print_command(format_markdown_manual());
  }
  if (arguments[0] == "version" || arguments[0] == "--version" || arguments[0] == "-V") {
    if (arguments.size() > 1 && !wants_help) {
      const std::string error = fmt::format("'{}': hogwild version takes no arguments",
                                            sanitize_for_message(arguments[1]));
      return usage_error(std::array{error}, /*command=*/"");
    }
    const std::string built_from = git_commit().empty() ? "" : fmt::format(" ({})", git_commit());
    return make_print_command(fmt::format("hogwild {}{}\n", version(), built_from));
  }

  if (const CommandSpec* const command = take_command(arguments)) {
    return wants_help ? make_print_command(format_command_help(*command, length))
                      : parse_command(*command, arguments, environment, cpus);
  }

  // The command is unknown, or is `data` without its second word.
  if (is_help_command || (wants_help && arguments[0] == "data")) {
    return make_print_command(format_general_help(HelpLength::kFull));
  }
  return usage_error(std::array{describe_unknown_command(arguments[0])}, /*command=*/"");
}

std::string default_node_name(std::string_view host_name, std::uint16_t gossip_port) {
  constexpr std::size_t kMaxLength = 63;
  const auto suffix =
      gossip_port == kDefaultGossipPort ? std::string() : fmt::format("-{}", gossip_port);
  std::string name;
  for (const char c : host_name.substr(0, kMaxLength - suffix.size())) {
    name += http::is_name_char(c) ? c : '-';
  }
  return (name.empty() ? "node" : name) + suffix;
}

}  // namespace hogwild::daemon
