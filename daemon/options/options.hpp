#pragma once

// daemon/options/ turns the command line, the environment and a TOML file into the options of one
// command. Each family of commands has its own struct, such as PredictOptions. Options that several
// families share form a group, such as ResultOptions, which is a base or a member of their structs.
//
// Each option is declared once, as an OptionSpec in option_table.cpp: its name, default, help text,
// range, and the struct member that it sets. Parsing, --help, the manual page, the shell
// completions and GET /v1/config are all generated from that table.
//
// parse_options() is the entry point. It works in four steps:
//
//   1. collect_options() (option_sources.hpp) gathers the unparsed values. A flag overrides a
//      HOGWILD_* variable, which overrides the --config file.
//   2. Each option's parser (option_parsers.hpp) converts the value and stores it in that member.
//   3. Defaults that depend on the command or on other options are filled in.
//   4. Combinations are validated, for example that no output file overwrites an input.
//
// Errors are accumulated, so the user sees all of them at once. To add an option, add a member to a
// struct below and a row to the table. Then regenerate docs/reference/options.md with
// `hogwild help options`.

#include <cstdint>
#include <expected>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "daemon/log/log_line.hpp"
#include "daemon/os/cpu_limits.hpp"
#include "http/url.hpp"
#include "http/util/format.hpp"
#include "sgd/base/ids.hpp"
#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/job/memory_estimate.hpp"
#include "sgd/job/options/job_options.hpp"
#include "sgd/learn/kernels/kernels.hpp"
#include "sgd/learn/losses/loss.hpp"
#include "sgd/rows/dataset/labels.hpp"

namespace hogwild::daemon {

using http::Duration;
using http::HostPort;
using http::parse_host_port;

/// A set of commands, as the bitwise OR of Command values.
using CommandMask = std::uint32_t;
/// A subcommand of the program. Each has its own bit, so commands combine into a CommandMask.
enum Command : CommandMask {
  kPrintCommand = 0,  ///< Only prints PrintOptions::text, for --help and --version.
  kNodeCommand = 1U << 0U,
  kTrainCommand = 1U << 1U,
  kPredictCommand = 1U << 2U,
  kDataInfoCommand = 1U << 3U,
  kDataConvertCommand = 1U << 4U,
  kStatusCommand = 1U << 5U,
  kMembersCommand = 1U << 6U,
  kStopCommand = 1U << 7U,
  kLeaveCommand = 1U << 8U,
  kKeygenCommand = 1U << 9U,
  kWatchCommand = 1U << 10U,
  kReportCommand = 1U << 11U,
  kLocalCommand = 1U << 12U,
  kExportCommand = 1U << 13U,
  kServeCommand = 1U << 14U,
  kInfoCommand = 1U << 15U,
};

/// The commands that run nodes, and all commands that train.
inline constexpr CommandMask kNodes = kNodeCommand | kLocalCommand;
inline constexpr CommandMask kLearning = kNodes | kTrainCommand;

/// Fault injection for tests (--fault): the probabilities, in [0, 1), that an incoming datagram is
/// dropped, duplicated or reordered, and the seed of the random generator.
struct FaultSpec {
  double drop = 0;
  double duplicate = 0;
  double reorder = 0;
  std::uint64_t seed = 1;

  /// Returns true if any fault has a nonzero probability.
  [[nodiscard]] bool is_enabled() const { return drop > 0 || duplicate > 0 || reorder > 0; }
  bool operator==(const FaultSpec&) const = default;
};

/// The commands whose output is a series of events, so that --json selects the format of their log.
inline constexpr CommandMask kEventPrinters = kTrainCommand | kNodeCommand | kServeCommand;

/// The format of a command's output. --json selects kJson.
enum class OutputFormat { kText, kJson };

// ── Groups of options that several commands share ──

/// The options that concern the process and its output, whatever the command.
struct CommonOptions {
  Command command = kPrintCommand;
  std::filesystem::path config;  ///< The TOML file of --config; may be empty.
  LogOptions log;
  OutputFormat format = OutputFormat::kText;
  bool exits_with_parent = false;  ///< True to exit when the parent process exits.

  /// For messages, the place where the user has set each option, by the option's name: `--lambda`,
  /// `HOGWILD_LAMBDA` or `lambda in run.toml:3`.
  std::map<std::string, std::string, std::less<>> sources;
  /// Returns the flag, variable or config file line that set `option`, or "" if it was not set.
  [[nodiscard]] std::string option_source(std::string_view option) const {
    return sources.contains(option) ? sources.find(option)->second : "";
  }
};

/// The data and learning options that `node` and `train` share.
struct LearnOptions {
  /// The options that belong to the job. load_job_inputs() adds what `init` and `recipe` hold.
  sgd::JobOptions job;
  [[nodiscard]] sgd::RunSettings settings() const { return sgd::resolve_settings(job); }

  std::string train;  ///< The source of the training data; empty if not given.
  /// The source of the test data, or a percentage of the training rows (`10%`); may be empty.
  std::string test;
  std::filesystem::path init;  ///< The model to warm-start from; may be empty.
  /// The file with the recipe (the conversion of CSV or text to features) to apply to the input, or
  /// that produced it (--recipe); may be empty.
  std::filesystem::path recipe{};
  /// Distinguishes shards whose rows are equal (--shard-id). It becomes part of the fingerprint.
  std::optional<std::uint64_t> shard_id{};
  unsigned threads = 0;  ///< The maximum number of worker threads; at least 1 after parsing.
  Pinning pin = Pinning::kAuto;
  sgd::InstructionSet instructions = sgd::best_instruction_set();
};

/// The files that hold the results of a run, and their upload.
struct ResultOptions {
  std::filesystem::path out;      ///< The output directory. If empty, a node chooses one.
  std::filesystem::path model;    ///< An extra path for the model, besides `out`; may be empty.
  std::filesystem::path weights;  ///< The path of --weights-csv; may be empty.
  std::filesystem::path report;   ///< An extra path for the report; may be empty.

  std::optional<http::Url> upload;  ///< The server to upload the results to.
  bool upload_model = false;        ///< True to upload the model as well as statistics and logs.
  /// A PEM file with the CA certificates to trust for HTTPS. If empty, the system's CAs.
  std::filesystem::path ca_file;
};

/// The HTTP server of a node or of `serve`.
struct HttpServerOptions {
  /// The listen address of the HTTP API.
  HostPort http;
  std::vector<std::string> http_hosts;  ///< Additional names that the Host header may have.
  std::filesystem::path http_cert;      ///< If empty, the HTTP server does not use TLS.
  /// The PEM file with the private key of `http_cert`.
  std::filesystem::path http_key;
  /// The file with the bearer token. If empty, a node generates a token, and `serve` has none.
  std::filesystem::path http_token_file;
  /// Returns the base URL of the node's HTTP server, such as `http://127.0.0.1:7421`.
  [[nodiscard]] std::string http_url() const {
    return (http_cert.empty() ? "http://" : "https://") + http.text();
  }
};

/// A saved model, and how to apply it.
struct ModelOptions {
  std::filesystem::path model;
  std::optional<std::string> positive;  ///< Overrides the model's positive class.
  std::optional<double> threshold;      ///< Overrides the model's threshold.
  unsigned threads = 0;                 ///< At least 1 after parsing.
};

/// The input of a command that reads rows without training on them.
struct InputOptions {
  std::string data;  ///< The source of the rows.
  sgd::TableOptions table;
  std::filesystem::path recipe;  ///< See LearnOptions::recipe.
};

// ── The options of each family of commands ──

/// How a node trains (--mode): without waiting for its peers, in synchronous rounds, or not at all.
enum class NodeMode { kAsync, kSync, kIdle };
/// The action of a node when its run ends (--on-finish): exit, or keep serving HTTP requests.
enum class OnFinish { kExit, kServe };

/// The configuration of a node. Most members hold the flag of the same name; see option_table.cpp.
struct NodeOptions : CommonOptions, ResultOptions, HttpServerOptions {
  LearnOptions learn;

  std::string name;  ///< If empty, default_node_name() is used once the port is known.
  HostPort gossip;   ///< The listen address for other nodes, TCP and UDP.
  /// True if the host of `gossip` is the default 0.0.0.0, which gives way to [::] where needed.
  bool may_listen_on_ipv6 = false;
  std::optional<HostPort> advertise;  ///< Port 0 means the port that `gossip` is bound to.
  std::vector<HostPort> join;         ///< The seed nodes to join the cluster through.
  /// The name of the cluster. Messages from clusters with other names are refused.
  std::string cluster;
  /// True if `cluster` is only a default, which gives way to the name of a seed in `join`.
  bool adopts_cluster_name = false;
  std::filesystem::path key_file;  ///< The file with the cluster's keys; may be empty.
  bool insecure = false;           ///< True to let other users and machines join without a key.
  /// Returns true if the node takes the private key of its user, and so admits only that user.
  [[nodiscard]] bool wants_user_key() const { return key_file.empty() && !insecure; }

  NodeMode mode = NodeMode::kAsync;
  /// True for the idle node through which `hogwild local` follows a run after its other nodes have
  /// gone. It writes and uploads the results in their place, and leaves if no other member remains.
  bool is_observer = false;
  /// Returns true if the node writes the results of a run, even if other members do so too.
  [[nodiscard]] bool writes_results() const { return mode != NodeMode::kIdle || is_observer; }
  /// The maximum number of rows that this node trains on per second.
  std::optional<double> rate;
  std::optional<std::uint64_t> bandwidth_bits_per_second;
  std::optional<Duration> join_timeout;
  /// How long the node waits for the first response of a seed or a member, at least, before it
  /// warns.
  std::chrono::seconds join_warning_delay{1};

  OnFinish on_finish = OnFinish::kExit;
  std::filesystem::path state;  ///< The checkpoint directory; nothing is saved if empty.
  Duration checkpoint_interval{};
  [[nodiscard]] sgd::OptionalFiles optional_files() const {
    return {.has_checkpoints = !state.empty(), .has_weights_csv = !weights.empty()};
  }

  /// Returns true if the node defines a job with --shard, but not how many shards that job has.
  [[nodiscard]] bool lacks_shard_count() const {
    return learn.job.is_sharded == true && join.empty() && !learn.job.expect;
  }

  /// Returns true if the node's job has --min-loss, but its test rows are divided among the nodes.
  [[nodiscard]] bool cannot_check_min_loss() const {
    return learn.job.min_loss > 0.0 && learn.job.holdout && learn.settings().divides_rows();
  }

  FaultSpec fault;
  /// Messages about defaults that were chosen automatically. The node logs them at startup.
  std::vector<std::string> notices;
};

/// The error message for a node that NodeOptions::lacks_shard_count().
inline constexpr std::string_view kShardCountRequirement =
    "--shard requires --expect with the number of shards, so that training waits for all of them; "
    "to join the job of another node, add --join instead";

/// The error message for a node that NodeOptions::cannot_check_min_loss().
inline constexpr std::string_view kMinLossRequirement =
    "--min-loss requires a test file with --split or --shard, because the held-out rows of all "
    "nodes are evaluated only at the end; use --test DATA, or replace --min-loss by --epochs";

/// The options of `local`.
struct LocalOptions {
  NodeOptions node;         ///< The options that all nodes have in common.
  unsigned node_count = 4;  ///< The number of nodes to start.
  unsigned first_port = 0;  ///< The gossip port of the first node, or 0 for any free ports.
};

/// The options of `train`.
struct TrainOptions : CommonOptions, ResultOptions {
  LearnOptions learn;
  unsigned folds = 0;  ///< The number of cross-validation folds; 0 disables it.
};

/// The options of `predict`.
struct PredictOptions : CommonOptions, ModelOptions, InputOptions {
  std::filesystem::path output;  ///< Standard output if empty.
  std::filesystem::path report;  ///< The file for the metrics; may be empty.
  bool binary_scores = false;    ///< True if `predict` writes only the scores, as doubles.
  bool scores = false;           ///< True if `predict` also prints the scores.
  bool probabilities = false;    ///< True to print the probability of each class.
  bool contributions = false;    ///< True to print each term's part of the scores.
  /// The columns that `predict` copies into its output. If empty, a table gets all columns.
  std::vector<std::string> kept_columns;
  std::optional<std::size_t> top;    ///< Number of top classes that `predict` prints.
  std::optional<std::size_t> words;  ///< Number of words that it prints for and against a class.
};

/// The options of `serve`.
struct ServeOptions : CommonOptions, ModelOptions, HttpServerOptions {};

/// The options of `export`.
struct ExportOptions : CommonOptions, ModelOptions {
  std::filesystem::path output;
  bool keeps_state = false;  ///< True to keep the training state.
};

/// The options of `info`.
struct InfoOptions : CommonOptions {
  std::filesystem::path model;
};

/// The options of `data info` and `data convert`.
struct DataOptions : CommonOptions, InputOptions {
  std::filesystem::path output;  ///< The output of `data convert`; "-" is standard output.
  std::filesystem::path model;   ///< The file for the fitted recipe; may be empty.
  unsigned threads = 0;          ///< At least 1 after parsing.
};

/// The options of `report`.
struct ReportOptions : CommonOptions, ResultOptions {};

/// The options of `status`, `members`, `stop`, `leave` and `watch`.
struct ClientOptions : CommonOptions {
  std::vector<HostPort> nodes;  ///< HTTP endpoints. If empty, find_local_node() chooses one.
  bool is_tls = false;          ///< True if the endpoints use HTTPS.
  bool has_scheme = false;      ///< True if any endpoint was given with http:// or https://.
  std::string reason;           ///< The stop reason. If empty, the node uses its default.
  std::filesystem::path http_token_file;  ///< If empty, the token of a local node is looked up.
  std::filesystem::path ca_file;          ///< If empty, the system's CAs are trusted.
};

/// The options of `keygen`: the key file for each step of a key rotation. At most one may be set.
struct KeygenOptions : CommonOptions {
  /// The key file to append a new key to.
  std::filesystem::path add_to;
  /// The key file whose last key becomes the key that encrypts.
  std::filesystem::path promote_in;
  /// The key file from which all keys but the first are removed.
  std::filesystem::path retire_in;
};

/// The response to --help or --version.
struct PrintOptions : CommonOptions {
  std::string text;
};

/// The options of one command. Only parsing and dispatching use this type; see option_lookup.hpp.
using Options = std::variant<PrintOptions, NodeOptions, LocalOptions, TrainOptions, PredictOptions,
                             ServeOptions, ExportOptions, InfoOptions, DataOptions, ReportOptions,
                             ClientOptions, KeygenOptions>;

/// Parses and validates a command line, together with HOGWILD_* variables and the --config file.
///
/// `arguments` excludes the program name, `environment` holds `KEY=VALUE` entries, and `cpus` is
/// the default for --threads. On failure, returns the text for standard error, with all errors.
[[nodiscard]] std::expected<Options, std::string> parse_options(
    std::span<const std::string> arguments, std::span<const std::string> environment,
    unsigned cpus);

/// Returns `host_name` as a valid node name: truncated, and with invalid characters replaced by
/// `-`. Appends `-PORT` unless `gossip_port` is the default port.
[[nodiscard]] std::string default_node_name(std::string_view host_name, std::uint16_t gossip_port);

inline constexpr std::uint16_t kDefaultGossipPort = 7420;
inline constexpr std::uint16_t kDefaultHttpPort = 7421;
/// The port of `serve`. It differs from a node's, so that a server never displaces a node.
inline constexpr std::uint16_t kDefaultServePort = 8080;

}  // namespace hogwild::daemon
