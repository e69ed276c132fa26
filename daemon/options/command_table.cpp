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
  return {{}, value, 0, {}, {}, help, target, range, required_by};
}

constexpr OptionSpec kDataArgument =
    positional(kDataValue, "A file, a directory, 'part-*.gz', -, synth:… or lyrl2004:….",
               member_target<&Options::data>(), kData);
constexpr OptionSpec kInfoArguments[] = {kDataArgument};
constexpr OptionSpec kConvertArguments[] = {
    positional({"IN", ValueKind::kData}, kDataArgument.help, kDataArgument.target, kData),
    positional(kOutValue, "Output file: .hwd (binary rows, fastest to load), .svm or .svm.gz.",
               member_target<&Options::output>(), kData)};
constexpr OptionSpec kSynthArguments[] = {
    positional(kDataValue, "synth:rcv1[?n=ROWS&seed=S&part=train|test].",
               parsed_target<parse_synthetic_source, &Options::data>(), kData),
    positional(kOutValue, "Output file [standard output].", member_target<&Options::output>())};
constexpr OptionSpec kExportArguments[] = {
    positional({"MODEL", ValueKind::kFile}, "Model file; may be compressed.",
               member_target<&Options::model>(), kExportCommand),
    positional(kOutValue,
               "Output file: .liblinear for LIBLINEAR's text format, .csv for the table of "
               "weights, or .model for a model file.",
               member_target<&Options::output>(), kExportCommand)};
constexpr OptionSpec kServeArguments[] = {
    positional({"MODEL", ValueKind::kFile}, "Model file; may be compressed. SIGHUP reloads it.",
               member_target<&Options::model>(), kServeCommand)};
constexpr OptionSpec kReportArguments[] = {
    positional("DIR", "The --out directory of a finished run.", member_target<&Options::out>(),
               kReportCommand)};
constexpr OptionSpec kClientArguments[] = {
    positional("HOST:PORT", "HTTP endpoint of the node [a node on this machine].", {add_node})};
constexpr OptionSpec kLeaveArguments[] = {
    positional("HOST:PORT",
               "HTTP endpoint of the node. In an unfinished run, the node exits with code 143, and "
               "the last node writes the model so far [127.0.0.1:7421].",
               {add_node})};
constexpr OptionSpec kWatchArguments[] = {positional(
    "HOST:PORT...",
    "HTTP endpoints to try in order; other members are discovered [a node on this machine].",
    {add_node, {}, true})};
constexpr std::string_view kTrainingModes[] = {"async", "sync"};
constexpr OptionSpec kLocalArguments[] = {
    positional("MODE",
               "async: nodes do not wait for each other. sync: nodes train in rounds [async].",
               {set_option<parse_training_mode, &Options::mode>, kTrainingModes}),
    positional("NODES", "Number of nodes, 1 to 1000 [4].", member_target<&Options::node_count>(), 0,
               ValueRange{1, 1000}),
    positional("LEVEL",
               "Verbosity. 0: the result. 1: also evaluations, joins, deaths and the coordinator. "
               "2: also membership "
               "changes and elections. 3: also rounds, and every send and receive [1].",
               member_target<&Options::log, &LogOptions::level>(), 0, ValueRange{0, 3})};

constexpr Shorthand kTrainShorthands[] = {
    {"train", "a CSV, Parquet or svmlight file or directory"}};
constexpr Shorthand kNodeShorthands[] = {{"train", "training data; a node that joins needs none"}};
constexpr Shorthand kLocalShorthands[] = {
    {"train", "a CSV, Parquet or svmlight file [generated data]"}};
constexpr Shorthand kPredictShorthands[] = {{"model", "the model file"},
                                            {"data", "the rows to predict: a file, or -"}};

constexpr CommandSpec kCommands[] = {
    {kNodeCommand,
     "node",
     "run one node of a cluster",
     {},
     "hogwild node train.svm --test 10% --key-file cluster.key --expect 3\n"
     "hogwild node --join alpha --key-file cluster.key  # on the other machines\n"
     "hogwild node --join localhost                     # on the same machine\n",
     kNodeShorthands},
    {kLocalCommand, "local", "run a cluster on this machine and print the result", kLocalArguments,
     "hogwild local 4                                # generated data\n"
     "hogwild local sync 8 train.svm --test test.svm\n"
     "hogwild local 4 2 --epochs 20 --rate 20000  # slow, with more logs\n",
     kLocalShorthands},
    {kDemoCommand, "demo", "run a slow local cluster to watch, until Ctrl-C", kLocalArguments,
     "hogwild demo\n"
     "hogwild demo 8 --max-time 300s\n"
     "hogwild demo customers.csv --label churned --test 10%\n",
     kLocalShorthands},
    {kTrainCommand,
     "train",
     "train a model on this machine, without a network",
     {},
     "hogwild train customers.csv --label churned --test 10% --model my.model\n"
     "hogwild train train.svm --cv 5 --model my.model\n"
     "hogwild train houses.csv --label price --test 10% --model my.model\n",
     kTrainShorthands},
    {kPredictCommand,
     "predict",
     "predict labels, scores or probabilities with a model",
     {},
     "hogwild predict my.model new.csv\n"
     "hogwild predict my.model new.csv --probabilities --output predicted.csv\n"
     "hogwild predict my.model test.csv --report metrics.json\n",
     kPredictShorthands},
    {kServeCommand, "serve", "answer HTTP requests for predictions with a model", kServeArguments,
     "hogwild serve my.model                      # at http://127.0.0.1:8080\n"
     "hogwild serve my.model --http 0.0.0.0:8080  # for other machines too\n"
     "hogwild serve my.model --http-cert cert.pem --http-key key.pem\n"},
    {kExportCommand, "export", "convert a model, or write its table of weights", kExportArguments,
     "hogwild export my.model my.liblinear\n"
     "hogwild export my.model weights.csv\n"
     "hogwild export my.model strict.model --threshold 0.9\n"},
    {kDataInfoCommand, "data info", "describe a data set", kInfoArguments,
     "hogwild data info customers.csv --label churned\n"
     "hogwild data info 'part-*.svm.gz' --json\n"},
    {kDataConvertCommand, "data convert", "convert a data set to another format", kConvertArguments,
     "hogwild data convert train.svm.gz train.hwd\n"
     "hogwild data convert train.csv train.svm --label churned --model fit.model\n"
     "hogwild data convert test.csv test.svm --recipe fit.model\n"},
    {kDataSynthCommand, "data synth", "generate a synthetic data set in svmlight format",
     kSynthArguments,
     "hogwild data synth 'synth:rcv1?n=100000' train.svm\n"
     "hogwild data synth 'synth:rcv1?n=10000&part=test' test.svm\n"},
    {kStatusCommand, "status", "show the status of a node", kClientArguments,
     "hogwild status\n"
     "hogwild status 10.0.0.1:7421 --format json\n"},
    {kMembersCommand, "members", "list the cluster members known to a node", kClientArguments,
     "hogwild members\n"
     "hogwild members 10.0.0.1:7421 --format json\n"},
    {kWatchCommand, "watch", "follow a run's progress until it ends", kWatchArguments,
     "hogwild watch                              # a run on this machine\n"
     "hogwild watch 10.0.0.1:7421 10.0.0.2:7421  # the first node that responds\n"
     "hogwild watch https://node-1:7421 --ca-file ca.pem\n"},
    {kStopCommand, "stop", "stop the cluster's run and save its result", kClientArguments,
     "hogwild stop\n"
     "hogwild stop 10.0.0.1:7421 --http-token-file token --reason 'good enough'\n"},
    {kLeaveCommand, "leave", "make a node leave its cluster", kLeaveArguments,
     "hogwild leave 127.0.0.1:7423\n"
     "hogwild leave 10.0.0.2:7421 --http-token-file token\n"},
    {kReportCommand, "report", "show the result of a finished run, or upload it", kReportArguments,
     "hogwild report hogwild-out/node-1\n"
     "hogwild report hogwild-out/node-1 --upload https://files.example.org\n"},
    {kKeygenCommand,
     "keygen",
     "generate a cluster key, or rotate the keys in a file",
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
