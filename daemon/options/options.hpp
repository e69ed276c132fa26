#pragma once

#include <cstdint>
#include <expected>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "daemon/host/cpu_allowance.hpp"
#include "daemon/host/log_line.hpp"
#include "http/numbers.hpp"
#include "http/url.hpp"
#include "sgd/data/declared_shape.hpp"
#include "sgd/data/labels.hpp"
#include "sgd/data/recipe.hpp"
#include "sgd/learn/class_weight.hpp"
#include "sgd/learn/kernels.hpp"
#include "sgd/learn/loss.hpp"
#include "sgd/replica/run_settings.hpp"

namespace hogwild::daemon {

using http::Duration;
using http::HostPort;
using http::parse_host_port;

/// Commands as bits: an option names the set it belongs to.
using CommandMask = std::uint32_t;
enum Command : CommandMask {
  kPrintCommand = 0,  ///< --help and --version
  kNodeCommand = 1U << 0U,
  kTrainCommand = 1U << 1U,
  kPredictCommand = 1U << 2U,
  kDataInfoCommand = 1U << 3U,
  kDataConvertCommand = 1U << 4U,
  kDataSynthCommand = 1U << 5U,
  kStatusCommand = 1U << 6U,
  kMembersCommand = 1U << 7U,
  kStopCommand = 1U << 8U,
  kLeaveCommand = 1U << 9U,
  kKeygenCommand = 1U << 10U,
  kWatchCommand = 1U << 11U,
  kReportCommand = 1U << 12U,
  kLocalCommand = 1U << 13U,
  kDemoCommand = 1U << 14U,
};

/// The sources of the given options, by name without dashes: `--lambda`, `HOGWILD_LAMBDA` or
/// `lambda in FILE`.
using GivenOptions = std::map<std::string, std::string, std::less<>>;

/// How --fault harms incoming datagrams: shares from 0 to below 1, and the seed of the draws.
struct FaultSpec {
  double drop = 0;
  double duplicate = 0;
  double reorder = 0;
  std::uint64_t seed = 1;

  [[nodiscard]] bool is_enabled() const { return drop > 0 || duplicate > 0 || reorder > 0; }
  bool operator==(const FaultSpec&) const = default;
};

/// What is learned and from what; of `node` and `train` alike.
struct LearnOptions {
  std::string train;  ///< DATA, empty if none was named
  std::string test;   ///< DATA, or a share of the training rows (`10%`); empty: neither
  /// What labels are read as.
  [[nodiscard]] sgd::LabelKind label_kind() const {
    return sgd::is_regression(loss) ? sgd::LabelKind::kRegression : sgd::LabelKind::kClasses;
  }
  /// Of the training rows, if `test` is one, above 0 and below 1.
  [[nodiscard]] std::optional<double> holdout_fraction() const;
  std::optional<sgd::InputFormat> from{};  ///< of files, whatever their names end in
  sgd::RecipeOptions raw{};            ///< how a recipe is learned from raw data
  sgd::Loss loss = sgd::Loss::kHinge;
  bool is_loss_given = false;
  std::vector<double> lambda{};  ///< one at least once parsed; several are to choose from
  double l1 = 0;
  sgd::ClassWeightSetting class_weight;
  sgd::DeclaredSchema shape{};
  std::filesystem::path init;             ///< a model to start from; empty: zeros
  std::optional<std::uint64_t> forget{};  ///< most rows that it stands for
  bool keep_state = false;
  std::vector<std::uint32_t> extra_features{};  ///< that it has, once it has been read
  bool bias = true;
  bool probabilities = false;      ///< the model's scores are to become probabilities
  std::filesystem::path recipe{};  ///< that the rows were made by, or are; empty: none
  std::string recipe_text{};       ///< its content, once it was read
  bool exits_with_parent = false;
  unsigned threads = 0;  ///< 1 or more once parsed
  Pinning pin = Pinning::kAuto;
  sgd::InstructionSet instructions = sgd::best_instruction_set();
  std::optional<std::uint64_t> seed;
};

/// When training ends at the latest: the first of those that are set.
struct StopOptions {
  std::optional<double> epochs;
  std::optional<std::uint64_t> updates;
  std::optional<Duration> max_time;
  std::optional<double> min_loss;
  /// Epochs without improvement; 0: never. Unset: 3, or never if another limit is set.
  std::optional<std::uint64_t> early_stopping;
};

enum class NodeMode { kAsync, kSync, kIdle };
enum class OnFinish { kExit, kServe };

struct NodeOptions {
  LearnOptions learn;
  StopOptions stop;
  LogOptions log;
  std::string name;  ///< empty: default_node_name() once the port is known
  HostPort gossip;
  std::optional<HostPort> advertise;  ///< port 0: the one that gossip is bound to
  HostPort http;
  std::vector<HostPort> join;
  std::string cluster;
  std::filesystem::path key_file;  ///< empty: nothing between nodes is sealed
  bool insecure = false;
  NodeMode mode = NodeMode::kAsync;
  sgd::Interval loss_interval;
  sgd::Interval broadcast_interval;
  bool shard = false;
  bool split = false;
  unsigned expect = 1;
  std::optional<double> rate;  ///< updates per second
  std::uint64_t bandwidth_bits_per_second = 0;
  std::optional<Duration> join_timeout;
  /// How long the seeds may be silent before the node warns that it cannot join.
  std::chrono::seconds join_warning_delay{1};
  OnFinish on_finish = OnFinish::kExit;
  std::filesystem::path out;      ///< empty: ./hogwild-out/NAME
  std::filesystem::path model;    ///< empty: written only to `out`
  std::filesystem::path weights;  ///< the same
  std::filesystem::path state;    ///< empty: nothing is remembered
  Duration checkpoint_interval{};
  std::string upload;         ///< http:// or https:// URL without a slash at its end; empty: none
  bool upload_model = false;  ///< besides statistics and logs
  std::filesystem::path ca_file;
  std::filesystem::path http_token_file;
  std::vector<std::string> http_hosts;
  std::filesystem::path http_cert;  ///< empty: HTTP is not encrypted
  std::filesystem::path http_key;
  /// Where the node answers.
  [[nodiscard]] std::string http_url() const {
    return (http_cert.empty() ? "http://" : "https://") + http.text();
  }
  bool metrics_per_peer = false;
  FaultSpec fault;
  /// A joiner is checked against its run on these alone.
  GivenOptions given;
  /// The flag, variable or line that set an option. Empty if none did.
  [[nodiscard]] std::string option_source(std::string_view option) const {
    return given.contains(option) ? given.find(option)->second : "";
  }
  /// Sentences about automatic decisions, to log at the start.
  std::vector<std::string> notices;
  /// Called when the node listens, with the ports and the name that it has.
  std::function<void(const NodeOptions&)> on_start{};
};

enum class OutputFormat { kText, kJson };

/// The options of any command. Those of other commands have their defaults.
struct Options : NodeOptions {
  Command command = kPrintCommand;
  std::string text;  ///< to print for --help and --version
  std::filesystem::path config;
  // train, predict, data, report
  std::string data;
  std::filesystem::path output;  ///< empty: standard output
  std::filesystem::path report;  ///< empty: not written
  std::filesystem::path fit;     ///< the file for a new recipe; empty: not written
  unsigned folds = 0;            ///< of a cross-validation; 0: none
  bool scores = false;
  OutputFormat format = OutputFormat::kText;
  // status, members, stop, leave, watch
  std::vector<HostPort> nodes;  ///< HTTP endpoints; none: see find_node()
  bool is_tls = false;
  std::string reason;  ///< to stop the run; empty: the node's default
  // local, demo
  unsigned node_count = 4;
  // keygen: the steps of a change of keys; empty: not this step
  std::filesystem::path add_to;
  std::filesystem::path promote_in;
  std::filesystem::path retire_in;
};

/// Reads the options of a command, see given_options(). `arguments` are without the program's name,
/// and `environment` has `KEY=VALUE`. `cpus` is the default of --threads. The error is the whole
/// text for standard error, with all violations.
[[nodiscard]] std::expected<Options, std::string> parse_options(
    std::span<const std::string> arguments, std::span<const std::string> environment,
    unsigned cpus);

/// The host's name as a valid name of a node, with `-PORT` unless the port is the default one.
[[nodiscard]] std::string default_node_name(std::string_view host_name, std::uint16_t gossip_port);

inline constexpr std::uint16_t kDefaultGossipPort = 7420;
inline constexpr std::uint16_t kDefaultHttpPort = 7421;

}  // namespace hogwild::daemon
