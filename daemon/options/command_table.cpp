// The subcommands, with their positional arguments and examples.

#include <algorithm>

#include "daemon/options/option_parsers.hpp"
#include "daemon/options/option_table.hpp"

namespace hogwild::daemon {
namespace {

constexpr ValueSpec kOutValue{"OUT", ValueKind::kOutputFile};

/// Returns the OptionSpec for a positional argument.
constexpr OptionSpec positional(ValueSpec value, std::string_view help, OptionTarget target,
                                CommandMask required_by = 0, std::optional<ValueRange> range = {}) {
  return {.name = {},
          .value = value,
          .default_value = {},
          .default_description = {},
          .help = help,
          .target = target,
          .range = range,
          .required_by = required_by};
}

constexpr OptionSpec kDataArgument =
    positional(kDataValue, "A file, a directory or -. See --train for all sources.",
               member_target<&InputOptions::data>(), kData);
constexpr OptionSpec kInfoArguments[] = {kDataArgument};
constexpr OptionSpec kConvertArguments[] = {
    positional({"IN", ValueKind::kData}, kDataArgument.help, kDataArgument.target, kData),
    positional(kOutValue, "A .hwd (fastest), .svm or .svm.gz file; - for stdout.",
               member_target<&DataOptions::output>(), kData)};
constexpr OptionSpec kExportArguments[] = {
    positional({"MODEL", ValueKind::kFile}, "Model file; may be compressed.",
               member_target<&ModelOptions::model>(), kExportCommand),
    positional(kOutValue, "Output file: .liblinear, .csv (the weights) or .model.",
               member_target<&ExportOptions::output>(), kExportCommand)};
constexpr OptionSpec kModelInfoArguments[] = {
    positional({"MODEL", ValueKind::kFile}, "Model file; may be compressed.",
               member_target<&InfoOptions::model>(), kInfoCommand)};
constexpr OptionSpec kServeArguments[] = {positional(
    {"MODEL", ValueKind::kFile}, "Model file; may be compressed. Send SIGHUP to reload the file.",
    member_target<&ModelOptions::model>(), kServeCommand)};
constexpr OptionSpec kReportArguments[] = {
    positional("DIR",
               "The --out directory of a finished run. If it contains a subdirectory for each "
               "node, the newest report is used.",
               member_target<&ResultOptions::out>(), kReportCommand)};
constexpr OptionSpec kClientArguments[] = {
    positional("HOST:PORT", "HTTP address or port of a node [a local node].", {add_node})};
constexpr OptionSpec kLeaveArguments[] = {
    positional("HOST:PORT",
               "HTTP address or port of the node [7421]. If the run has not finished, the node "
               "exits with code 143. The last node to leave saves the model trained so far.",
               {add_node})};
constexpr OptionSpec kWatchArguments[] = {positional(
    "HOST:PORT...",
    "HTTP addresses or ports to try [a local node]. The other nodes are discovered automatically.",
    {.set = add_node, .repeatable = true})};
constexpr std::string_view kTrainingModes[] = {"async", "sync"};
constexpr OptionSpec kLocalArguments[] = {
    positional("MODE", "async, or sync to train in rounds [async].",
               {set_option<parse_value<NodeMode>, &NodeOptions::mode>, kTrainingModes}),
    positional("NODES", "Number of nodes, 1 to 1000 [4].",
               member_target<&LocalOptions::node_count>(),
               /*required_by=*/0, ValueRange{1, 1000}),
    positional("LEVEL", "Verbosity, from 0 to 3 [1]. See --log-level.",
               member_target<&LogOptions::level>(), /*required_by=*/0, ValueRange{0, 3})};

constexpr Shorthand kTrainShorthands[] = {
    {"train", "DATA", "A CSV, Parquet or svmlight file or directory"}};
constexpr Shorthand kNodeShorthands[] = {
    {"train", "DATA", "Training data; optional when joining a cluster"}};
constexpr Shorthand kLocalShorthands[] = {
    {"train", "DATA", "A CSV, Parquet or svmlight file [generated data]"}};
constexpr Shorthand kPredictShorthands[] = {{"model", "MODEL", "The model file"},
                                            {"data", "DATA", "The rows to predict: a file, or -"}};

template <typename Struct>
Options make_options() {
  return Struct();
}

/// Columns: command, its struct, name, summary, positional arguments, examples, shorthands, and the
/// options that `-h` shows.
constexpr CommandSpec kCommands[] = {
    {kTrainCommand,
     make_options<TrainOptions>,
     "train",
     "Train a model on this machine, without a network",
     {},
     "hogwild train customers.csv --label churned --test 10% --model my.model\n"
     "hogwild train train.svm --cv 5 --model my.model\n"
     "hogwild train houses.csv --label price --test 10% --model my.model\n",
     kTrainShorthands,
     "label test model report out from columns auto-features loss lambda cv solver epochs"},
    {kPredictCommand,
     make_options<PredictOptions>,
     "predict",
     "Predict labels, scores or probabilities with a model",
     {},
     "hogwild predict my.model new.csv\n"
     "hogwild predict my.model new.csv --probabilities --output predicted.csv\n"
     "hogwild predict my.model test.csv --report metrics.json\n",
     kPredictShorthands,
     "output keep top probabilities scores contributions words threshold from label report"},
    {kServeCommand, make_options<ServeOptions>, "serve", "Serve a model's predictions over HTTP",
     kServeArguments,
     "hogwild serve my.model                      # at http://127.0.0.1:8080\n"
     "hogwild serve my.model --http 0.0.0.0:8080  # for other machines too\n"
     "hogwild serve my.model --http-cert cert.pem --http-key key.pem\n"},
    {kNodeCommand,
     make_options<NodeOptions>,
     "node",
     "Run one node of a cluster",
     {},
     "hogwild node train.svm --test 10% --key-file cluster.key --expect 3\n"
     "hogwild node --join alpha --key-file cluster.key  # on the other machines\n"
     "hogwild node --join localhost                     # on the same machine\n",
     kNodeShorthands,
     "label test model report out epochs max-time join key-file expect mode http"},
    {kLocalCommand, make_options<LocalOptions>, "local",
     "Run a cluster on this machine and print the result", kLocalArguments,
     "hogwild local 4                                # generated data\n"
     "hogwild local sync 8 train.svm --test test.svm\n"
     "hogwild local 4 2 --epochs 20 --rate 20000  # slow, with more logs\n",
     kLocalShorthands, "label test model report out loss solver epochs max-time rate"},
    {kInfoCommand, make_options<InfoOptions>, "info", "Describe a model", kModelInfoArguments,
     "hogwild info my.model\n"
     "hogwild info my.model --json\n"},
    {kExportCommand, make_options<ExportOptions>, "export",
     "Export a model for sharing, or export its weights", kExportArguments,
     "hogwild export my.model public.model  # without its training state\n"
     "hogwild export my.model my.liblinear\n"
     "hogwild export my.model weights.csv\n"
     "hogwild export my.model strict.model --positive spam --threshold 0.9\n"},
    {kDataInfoCommand,
     make_options<DataOptions>,
     "data info",
     "Describe a data set",
     kInfoArguments,
     "hogwild data info customers.csv --label churned\n"
     "hogwild data info 'part-*.svm.gz' --json\n",
     {},
     "label from columns json"},
    {kDataConvertCommand,
     make_options<DataOptions>,
     "data convert",
     "Convert a data set to another format",
     kConvertArguments,
     "hogwild data convert train.svm.gz train.hwd\n"
     "hogwild data convert train.csv train.svm --label churned --model fit.model\n"
     "hogwild data convert test.csv test.svm --recipe fit.model\n",
     {},
     "label from columns model recipe"},
    {kStatusCommand, make_options<ClientOptions>, "status", "Show the status of a node",
     kClientArguments,
     "hogwild status\n"
     "hogwild status 10.0.0.1:7421 --json\n"},
    {kMembersCommand, make_options<ClientOptions>, "members",
     "List the cluster members known to a node", kClientArguments,
     "hogwild members\n"
     "hogwild members 10.0.0.1:7421 --json\n"},
    {kWatchCommand, make_options<ClientOptions>, "watch", "Follow a run's progress until it ends",
     kWatchArguments,
     "hogwild watch                              # a run on this machine\n"
     "hogwild watch 10.0.0.1:7421 10.0.0.2:7421  # the first node that responds\n"
     "hogwild watch https://node-1:7421 --ca-file ca.pem\n"},
    {kStopCommand, make_options<ClientOptions>, "stop",
     "Stop the cluster's run and save its result", kClientArguments,
     "hogwild stop\n"
     "hogwild stop 10.0.0.1:7421 --http-token-file token --reason 'good enough'\n"},
    {kLeaveCommand, make_options<ClientOptions>, "leave", "Make a node leave its cluster",
     kLeaveArguments,
     "hogwild leave 127.0.0.1:7423\n"
     "hogwild leave 10.0.0.2:7421 --http-token-file token\n"},
    {kReportCommand, make_options<ReportOptions>, "report",
     "Show the result of a finished run, or upload it", kReportArguments,
     "hogwild report hogwild-out/node-1\n"
     "hogwild report hogwild-out/node-1 --upload https://files.example.org\n"},
    {kKeygenCommand,
     make_options<KeygenOptions>,
     "keygen",
     "Generate a cluster key, or rotate the keys in a file",
     {},
     "(umask 077; hogwild keygen > cluster.key)\n"
     "hogwild keygen --add-to cluster.key\n"},
};

}  // namespace

std::span<const CommandSpec> command_table() { return kCommands; }

std::string_view command_name(Command command) {
  return std::ranges::find(kCommands, command, &CommandSpec::command)->name;
}

}  // namespace hogwild::daemon
