#include "daemon/options/option_table.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <string>

#include "daemon/options/option_parsers.hpp"

namespace hogwild::daemon {
namespace {

constexpr CommandMask kNodes = kNodeCommand | kLocalCommand | kDemoCommand;
constexpr CommandMask kLearning = kNodes | kTrainCommand;
constexpr CommandMask kClients = kStatusCommand | kMembersCommand | kStopCommand | kLeaveCommand;
constexpr CommandMask kData = kDataInfoCommand | kDataConvertCommand | kDataSynthCommand;
constexpr CommandMask kRecipeFitting = kLearning | kDataInfoCommand | kDataConvertCommand;
constexpr CommandMask kThreaded = kLearning | kPredictCommand | kData;

constexpr double kSecondsPerYear = 365.0 * 24 * 3600;
constexpr double kNoUpperBound = 1.8446744073709552e19;

constexpr ValueSpec kDataValue{"DATA", ValueKind::kData};
constexpr ValueSpec kFileValue{"FILE", ValueKind::kFile};
constexpr ValueSpec kOutputFileValue{"FILE", ValueKind::kOutputFile};
constexpr ValueSpec kOutValue{"OUT", ValueKind::kOutputFile};
constexpr ValueSpec kTimeValue{"TIME", ValueKind::kDuration};
constexpr ValueSpec kIntervalValue{"INTERVAL", ValueKind::kDuration};

// clang-format off
/// Columns: name, value, commands, default value, default description, help, target, range, and the
/// commands that require the option. Recipe options are hidden from /v1/config, because they may
/// name columns of the user's data and unauthenticated clients can read that endpoint.
constexpr OptionSpec kOptions[] = {
    // Data.
    {"train", kDataValue, kLearning, {}, "none",
     "The rows to learn from: a file (CSV with --label, svmlight text, a cache, or rows "
     "as CSR; plain or packed), several ('part-*.gz' or a directory), - for standard input, "
     "synth:rcv1[?n=ROWS&seed=S&part=P] or lyrl2004:DIR[?topic=T&part=P] (RCV1-v2).",
     member_target<&Options::learn, &LearnOptions::train>(), {}, kTrainCommand},
    {"test", kDataValue, kLearning, {}, "none",
     "The rows to measure loss and accuracy on; never learned from. 10% holds out that share of "
     "the training rows, the same rows on all nodes.",
     parsed_target<parse_test_data, &Options::learn, &LearnOptions::test>()},
    {"from", "FORM", kRecipeFitting | kPredictCommand,
     {}, "csv for names that end in .csv or .tsv, else svmlight text",
     "Read raw data. csv: a table with a header. text: lines of LABEL<TAB>TEXT, or of TEXT alone. "
     "Caches need no --from.",
     member_target<&Options::learn, &LearnOptions::from>()},
    {"label", "COLUMN", kRecipeFitting | kPredictCommand,
     {}, "the one that a model or recipe names, else label",
     "The column of a CSV table to predict: numbers, or names of classes.",
     hidden_target<parse_value<std::string>, &Options::learn, &LearnOptions::raw, &sgd::RecipeOptions::label_column>()},
    {"columns", "NAME=KIND,...", kRecipeFitting, {}, "found out from their values",
     "What columns of CSV are: numeric, date, categorical, text, ignored, or weight (how much each "
     "row counts).",
     hidden_target<parse_column_kind, &Options::learn, &LearnOptions::raw, &sgd::RecipeOptions::columns>()},
    {"fit", kOutputFileValue, kDataConvertCommand, {}, "not written",
     "Write the recipe to this file. It keeps how columns and words became features. Use it with "
     "--recipe on test data and new data.",
     member_target<&Options::fit>()},
    {"recipe", kFileValue, kRecipeFitting, {}, "none",
     "Use this recipe for raw data, instead of a new one. If the training rows are converted "
     "data, name their recipe: the model keeps it, and can predict raw data.",
     member_target<&Options::learn, &LearnOptions::recipe>()},
    {"hash", "BITS", kRecipeFitting, "18", {},
     "Use 2^BITS features for words and values. With more features, fewer words share one, but "
     "models are larger.",
     hidden_target<parse_value<unsigned>, &Options::learn, &LearnOptions::raw, &sgd::RecipeOptions::hash_bits>(), ValueRange{1, 24}},
    {"ngrams", "N", kRecipeFitting, "1", {},
     "Use sequences of up to N words as features.",
     hidden_target<parse_value<unsigned>, &Options::learn, &LearnOptions::raw, &sgd::RecipeOptions::ngrams>(), ValueRange{1, 5}},
    {"weight", "WEIGHT", kRecipeFitting, "tf-idf", {},
     "The weight of a word in a text. tf-idf: rare words weigh more. counts: how often it occurs. "
     "binary: 1. Each text is then scaled to length 1.",
     {set_option<parse_value<sgd::TermWeight>, &Options::learn, &LearnOptions::raw, &sgd::RecipeOptions::weight>,
      sgd::kTermWeightNames}},
    {"delimiter", "C", kRecipeFitting, {}, "detected in the first line: , or ; or | or tab",
     "The character between two fields of CSV, or tab.",
     hidden_target<parse_delimiter, &Options::learn, &LearnOptions::raw, &sgd::RecipeOptions::delimiter>()},
    // Learning.
    {"loss", "LOSS", kLearning, "hinge", {},
     "The loss function. hinge: a linear SVM. squared-hinge: the same, but outliers count more. "
     "logistic: logistic regression, which gives probabilities, but takes longer. squared: "
     "predicts numbers, such as prices. huber: the same for data with some wrong labels.",
     member_target<&Options::learn, &LearnOptions::loss>()},
    {"lambda", "L[,L...]", kLearning, "1e-4", {},
     "L2 regularization: the objective is L/2*|w|^2 + mean loss. Increase it if the model "
     "overfits. Smaller values fit the training rows more closely, and need more epochs. It "
     "equals scikit-learn's alpha, and 1/(C*rows) for LIBLINEAR's C. `train` accepts several "
     "values, and uses the one with the smallest loss on the test rows, or with --cv.",
     parsed_target<parse_lambdas, &Options::learn, &LearnOptions::lambda>(), ValueRange{0, 1e6}},
    {"bias", {}, kLearning, {}, "on",
     "Learn an intercept, which is not regularized. --bias=false leaves it out.",
     member_target<&Options::learn, &LearnOptions::bias>()},
    {"l1", "X", kLearning, "0", {},
     "L1 regularization: adds X*|w|_1 to the objective. Increase it to get fewer weights that are "
     "not 0. --lambda 0 leaves L1 alone.",
     member_target<&Options::learn, &LearnOptions::l1>(), ValueRange{0, 1e6}},
    {"class-weight", "L=W", kLearning, {}, "1 for each class",
     "Count the loss of rows with label L W times (1=5, or no=1,yes=5). Increase it if the model "
     "misses too many rows of a class. balanced gives all classes the same total weight.",
     OptionTarget{add_class_weight, {}, true}},
    {"init", {"MODEL", ValueKind::kFile}, kLearning, {}, "zeros",
     "Continue to train this model with new rows. It counts as much as the rows that it was "
     "trained on; a model of LIBLINEAR counts as two epochs. Without --loss, a model of classes "
     "keeps its loss. In a cluster, all nodes with --train need the same --init.",
     member_target<&Options::learn, &LearnOptions::init>()},
    {"keep-state", {}, kLearning, {}, "off",
     "The model file also keeps the sums that --init needs to continue where this run ends. Use it "
     "in each run that another one will continue. The file becomes about twice as large.",
     member_target<&Options::learn, &LearnOptions::keep_state>()},
    {"forget", "ROWS", kLearning, {}, "all rows that it was trained on",
     "The model of --init counts as this number of rows at most. Use it if the data change over "
     "time: the smaller the number, the faster old rows are forgotten.",
     member_target<&Options::learn, &LearnOptions::forget>()},
    {"features", "D", kLearning, {}, "those of the training rows",
     "The number of features. Use it if later rows may have features that the training rows "
     "lack, or to get models of equal size. A row with a larger feature id is an error.",
     member_target<&Options::learn, &LearnOptions::shape, &sgd::DeclaredSchema::features>(),
     ValueRange{1, sgd::DeclaredSchema::kMaxFeatures}},
    {"labels", "A,B[,...]", kLearning, {}, "those of the training rows",
     "The labels that rows may have. Use it if later rows may have labels that the training rows "
     "lack. A row with another label is an error.",
     {set_labels}},
    {"cv", "K", kTrainCommand, {}, "off",
     "Cross-validate each --lambda with K parts of the rows, then train on all rows. Trains as "
     "many models at a time as --threads, on one copy of the rows.",
     member_target<&Options::folds>(), ValueRange{2, 1000}},
    {"threads", "T", kThreaded, {}, "the CPUs that the process may use (affinity, cgroup)",
     "The highest number of worker threads. Small data use one. More threads than CPUs are "
     "slower, and give worse models.",
     member_target<&Options::learn, &LearnOptions::threads>(), ValueRange{1, 1024}},
    {"instructions", "PATH", kLearning, "auto", {},
     "The instruction set of the training loops: auto, portable or avx2. auto uses the "
     "fastest one of the CPU. Runs repeat bit for bit only with the same instruction set.",
     parsed_target<parse_instructions, &Options::learn, &LearnOptions::instructions>()},
    {"pin", "WHEN", kLearning, "auto", {},
     "Bind each worker thread to a CPU. auto does so if --threads is the number of CPUs that the "
     "process may use, and above 1. on is slower if other processes use these CPUs.",
     member_target<&Options::learn, &LearnOptions::pin>()},
    {"seed", "S", kLearning, {}, "random, and logged",
     "The seed for the order of the rows. The same seed gives the same model, bit for bit, with "
     "one thread on one node, and in sync mode with a --broadcast-interval in updates. Options "
     "that use the clock, such as --rate, can prevent that. Ids and keys never depend on it.",
     member_target<&Options::learn, &LearnOptions::seed>()},
    // Stopping.
    {"epochs", "E", kLearning,
     {}, "5, or up to 1,000 for small data; no limit with another stop rule",
     "Stop after E passes over the rows, counted over all nodes.",
     member_target<&Options::stop, &StopOptions::epochs>(), ValueRange{0, 1e6, true}},
    {"updates", "N", kLearning, {}, "no limit",
     "Stop after N processed rows, counted over all nodes.",
     member_target<&Options::stop, &StopOptions::updates>(), ValueRange{1, kNoUpperBound}},
    {"max-time", kTimeValue, kLearning, {}, "no limit",
     "Stop this long after the first update.",
     member_target<&Options::stop, &StopOptions::max_time>(), ValueRange{0.001, kSecondsPerYear}},
    {"min-loss", "X", kNodes, {}, "off",
     "Stop when the validation loss is below X. With --loss squared and huber, X is the RMSE. A "
     "lower X gives a better model, but later.",
     member_target<&Options::stop, &StopOptions::min_loss>(), ValueRange{0, 1e6}},
    {"early-stopping", "K", kLearning, {}, "3, or 0 with --epochs, --updates or --max-time",
     "Stop after K epochs in which the validation loss did not improve by more than 1e-4 of "
     "its value. The best weights are kept. 0 never stops early. If small data get more than 5 "
     "epochs, the default grows by the same factor.",
     member_target<&Options::stop, &StopOptions::early_stopping>(), ValueRange{0, 1e9}},
    // Cluster.
    {"name", "NAME", kNodeCommand, {}, "the host's name, and -PORT if the port is not 7420",
     "The name of this node. Each node of a cluster needs its own.",
     parsed_target<parse_name, &Options::name>()},
    {"gossip", "HOST:PORT", kNodeCommand, "0.0.0.0:7420", {},
     "Address and port for other nodes, TCP and UDP. Port 0 chooses a free port. Without "
     "--key-file or --insecure, only nodes on the same machine can connect.",
     member_target<&Options::gossip>()},
    {"advertise", "HOST[:PORT]", kNodeCommand, {}, "found from the interface",
     "The address that other nodes should use, if it is not the one of --gossip, for example "
     "behind address translation.",
     parsed_target<parse_advertised_address, &Options::advertise>()},
    {"http", "HOST:PORT", kNodeCommand, "127.0.0.1:7421", {},
     "Address and port of the page, the HTTP API and the metrics. Port 0 chooses a free port.",
     member_target<&Options::http>()},
    {"join", "HOST[:PORT]", kNodeCommand, {}, "none",
     "A node of the cluster to join; any live one will do. The node retries forever, and "
     "resolves names again each time.",
     parsed_target<parse_peer_address, &Options::join>()},
    {"join-timeout", kTimeValue, kNodeCommand, {}, "no limit",
     "Stop trying to join after this time, and exit with code 4.",
     member_target<&Options::join_timeout>(), ValueRange{0.1, kSecondsPerYear}},
    {"cluster", "NAME", kNodes, "hogwild", {},
     "The name of the cluster. Nodes of other clusters are never joined.",
     parsed_target<parse_name, &Options::cluster>()},
    {"key-file", kFileValue, kNodes, {}, "none",
     "Encrypt all traffic between nodes with the keys in this file, as `hogwild keygen` prints "
     "them. The first key encrypts, all keys decrypt. Other users must not be able to read the "
     "file.",
     member_target<&Options::key_file>()},
    {"insecure", {}, kNodeCommand, {}, "off",
     "Accept connections from other machines without a key. Use it only in a network where you "
     "trust everyone.",
     member_target<&Options::insecure>()},
    {"mode", "MODE", kNodes, "async", {},
     "async: each node trains without waiting for the others. sync: all nodes train in rounds, "
     "from the same state. idle: the node takes part without training.",
     member_target<&Options::mode>()},
    {"shard", {}, kNodeCommand, {}, "the same data on all nodes",
     "--train is the private part of this node. Its rows never leave the node, and other nodes "
     "do not train on them. --expect is the number of parts.",
     member_target<&Options::shard>()},
    {"split", {}, kNodes, {}, "every node holds all rows",
     "All nodes name the same files, and each one reads and keeps only its share. Use it if the "
     "rows do not fit into the memory of one machine. Set --expect to the number of nodes.",
     member_target<&Options::split>()},
    {"expect", "N", kNodes, "1", {},
     "Start training when N members are there.",
     member_target<&Options::expect>(), ValueRange{1, 1000}},
    {"loss-interval", kIntervalValue, kNodes, "1s", {},
     "Evaluate after this time (1s) or number of updates of all nodes (1000i), and also at "
     "0.1, 0.2, 0.5, 1, 2, 3, 4, 5, 10, 20, 50, 100 epochs and so on. Shorter intervals need "
     "more CPU.",
     member_target<&Options::loss_interval>(), ValueRange{0.001, 24 * 3600}},
    {"broadcast-interval", kIntervalValue, kNodes, "5ms", {},
     "Send updates after this time (5ms) or number of own updates (200i). Longer intervals "
     "need less network, but more epochs. Large or overloaded clusters lengthen a time by "
     "themselves. sync: the length of a round, 20ms by default. In "
     "updates, with --seed and the same members, a run can be repeated bit for bit.",
     member_target<&Options::broadcast_interval>(), ValueRange{0.0001, 3600}},
    {"rate", "U", kNodes, {}, "no limit",
     "Process at most U rows per second on this node.",
     member_target<&Options::rate>(), ValueRange{0, 1e12, true}},
    {"bandwidth", {"RATE", ValueKind::kBandwidth}, kNodes, "1Gbit", {},
     "Send at most this many bits per second (200Mbit, 1Gbit). The node adapts to slower links "
     "by itself. Lower it to leave room for other traffic.",
     parsed_target<parse_bandwidth_option, &Options::bandwidth_bits_per_second>(),
     ValueRange{1e5, 1e12}},
    // Results.
    {"on-finish", "WHAT", kNodes, "exit", {},
     "exit: the node ends after the run. serve: it continues to answer HTTP requests.",
     member_target<&Options::on_finish>()},
    {"out", "DIR", kNodes, {}, "./hogwild-out/NAME",
     "The directory for the report, the model and the logs.",
     member_target<&Options::out>()},
    {"state", "DIR", kNodes, {}, "none",
     "The directory for checkpoints and known members. With it, a node can rejoin after a "
     "restart, and a run can continue after all nodes were stopped.",
     member_target<&Options::state>()},
    {"checkpoint-interval", kTimeValue, kNodes, "10s", {},
     "Save the run to --state this often, and when the node leaves. Shorter intervals lose "
     "less work in a power cut, and write more.",
     member_target<&Options::checkpoint_interval>(), ValueRange{0.1, 24 * 3600}},
    {"upload", {"URL|none", ValueKind::kUrl}, kNodes | kReportCommand, "none", {},
     "Send statistics and logs of the run to this URL at the end, with PUT URL/NAME. Proxies "
     "are taken from http_proxy, https_proxy and no_proxy.",
     parsed_target<parse_upload_url, &Options::upload>()},
    {"upload-model", {}, kNodes | kReportCommand, {}, "off",
     "Also send the model and all other files of --out.",
     member_target<&Options::upload_model>()},
    {"ca-file", kFileValue, kNodes | kReportCommand | kClients | kWatchCommand,
     {}, "those of SSL_CERT_FILE, or the system's",
     "Trust the certificates in this file (PEM) for https addresses.",
     member_target<&Options::ca_file>()},
    {"model", kFileValue, kLearning | kPredictCommand, {}, "not written",
     "The file of the model. A name that ends in .bin stands for the binary form, which is "
     "smaller. Other names stand for LIBLINEAR's text.",
     member_target<&Options::model>(), {}, kPredictCommand},
    {"weights-csv", kOutputFileValue, kLearning, {}, "not written",
     "Write the weights to this table. For CSV and text, it also has the names of columns and "
     "words.",
     member_target<&Options::weights>()},
    {"report", kOutputFileValue, kTrainCommand | kPredictCommand, {}, "not written",
     "Write counts and results to this JSON file, with accuracy and other measures if they are "
     "known.",
     member_target<&Options::report>()},
    {"data", kDataValue, kPredictCommand, {}, {},
     "The rows to predict. If they have labels, the accuracy is printed, too.",
     member_target<&Options::data>(), {}, kPredictCommand},
    {"output", kOutputFileValue, kPredictCommand, {}, "standard output",
     "A line for each row. If the rows are CSV and the name ends in .csv: the same table, with the "
     "predictions as further columns.",
     member_target<&Options::output>()},
    {"scores", {}, kPredictCommand, {}, "labels",
     "Print the score w*x + b after the label, or LABEL:SCORE for each of several classes.",
     member_target<&Options::scores>()},
    {"probabilities", {}, kLearning | kPredictCommand, {}, "off",
     "predict prints LABEL:PROBABILITY for each class after the label. train and node calibrate "
     "the scores for this (Platt) with a tenth of the training rows, 20,000 at most. Models of "
     "--loss logistic have probabilities without it.",
     member_target<&Options::learn, &LearnOptions::probabilities>()},
    // HTTP.
    {"http-token-file", kFileValue, kNodes | kClients,
     {}, "created by the node; your commands on the same machine find it",
     "The file with the token for changes over HTTP, such as stop and leave.",
     member_target<&Options::http_token_file>()},
    {"http-host", "NAME", kNodes, {}, "none",
     "Another name that clients may use for this node, such as the name of a proxy.",
     parsed_target<parse_host_name, &Options::http_hosts>()},
    {"http-cert", kFileValue, kNodes, {}, "none",
     "Use HTTPS with this certificate, followed by its chain (PEM). Needs --http-key. SIGHUP "
     "reads both files again.",
     member_target<&Options::http_cert>()},
    {"http-key", kFileValue, kNodes, {}, "none",
     "The private key (PEM) of --http-cert.",
     member_target<&Options::http_key>()},
    {"metrics-per-peer", {}, kNodes, {}, "off",
     "Add metrics for each peer to /metrics. Their number grows with the number of members.",
     member_target<&Options::metrics_per_peer>()},
    {"json", {}, kDataInfoCommand, {}, "text",
     "Print one JSON object.",
     parsed_target<parse_json_switch, &Options::format>()},
    {"format", "FORMAT", kClients, "text", {},
     "text for people, or json for programs.",
     member_target<&Options::format>()},
    {"reason", "TEXT", kStopCommand, {}, "requested",
     "The reason that all reports of the run show. It has up to 200 bytes.",
     parsed_target<parse_stop_reason, &Options::reason>()},
    // Logs.
    {"log-level", "0..3", kLearning, "1", {},
     "0: warnings, the result and links. 1: also evaluations, and on the oldest node joins and "
     "deaths. 2: also all changes of members, and elections. "
     "3: also rounds, and every send and receive.",
     member_target<&Options::log, &LogOptions::level>(), ValueRange{0, 3}},
    {"log-format", "FORMAT", kNodeCommand | kTrainCommand, "text", {},
     "text: for people. json: one object per line for each event, and for errors.",
     member_target<&Options::log, &LogOptions::format>()},
    {"log-file", kOutputFileValue, kNodeCommand, {}, "standard error",
     "Append the log to this file. SIGHUP opens it again, for log rotation.",
     member_target<&Options::log, &LogOptions::file>()},
    // Other.
    {"exit-with-parent", {}, kNodeCommand | kTrainCommand, {}, "run on",
     "Stop when the process that started this one ends, even if it was killed.",
     member_target<&Options::learn, &LearnOptions::exits_with_parent>()},
    {"fault", "SPEC", kNodes, {}, "none",
     "For tests: drop, duplicate and reorder incoming datagrams "
     "(drop=.1,dup=.05,reorder=.1,seed=7).",
     hidden_target<parse_fault, &Options::fault>()},
    {"add-to", kFileValue, kKeygenCommand, {}, "none",
     "Step 1 of a change of keys: add a new key, which only decrypts. Copy the file to all "
     "nodes before the next step.",
     member_target<&Options::add_to>()},
    {"promote-in", kFileValue, kKeygenCommand, {}, "none",
     "Step 2: encrypt with the last key.",
     member_target<&Options::promote_in>()},
    {"retire-in", kFileValue, kKeygenCommand, {}, "none",
     "Step 3: remove all keys except the first.",
     member_target<&Options::retire_in>()},
    {"config", kFileValue, ~CommandMask{0}, {}, "none",
     "Read options from this TOML file. Keys are the option names without dashes in front. "
     "HOGWILD_CONFIG counts only for training and predicting.",
     member_target<&Options::config>()},
};
// clang-format on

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
    positional(kOutValue, "The file to write: .hwd (a cache, which loads fastest), .svm or .svm.gz.",
         parsed_target<parse_convert_output, &Options::output>(), kData)};
constexpr OptionSpec kSynthArguments[] = {
    positional(kDataValue, "synth:rcv1[?n=ROWS&seed=S&part=train|test].",
         parsed_target<parse_synthetic_source, &Options::data>(), kData),
    positional(kOutValue, "The file to write [standard output].", member_target<&Options::output>())};
constexpr OptionSpec kReportArguments[] = {positional("DIR",
                                            "The --out directory of a node whose run has ended.",
                                            member_target<&Options::out>(), kReportCommand)};
constexpr OptionSpec kClientArguments[] = {
    positional("HOST:PORT", "A node's HTTP endpoint [a node on this machine].", {add_node})};
constexpr OptionSpec kLeaveArguments[] = {
    positional("HOST:PORT", "A node's HTTP endpoint [127.0.0.1:7421].", {add_node})};
constexpr OptionSpec kWatchArguments[] = {
    positional("HOST:PORT...",
         "HTTP endpoints of nodes, tried in turn; they name the others [a node on this machine].",
         {add_node, {}, true})};
constexpr OptionSpec kLocalArguments[] = {
    positional("MODE",
         "async: nodes do not wait for each other. sync: all nodes train in rounds [async].",
         parsed_target<parse_training_mode, &Options::mode>()),
    positional("NODES", "The number of nodes, 1 to 1000 [4].", member_target<&Options::node_count>(), 0,
         ValueRange{1, 1000}),
    positional("LEVEL",
         "What to print. 0: the result. 1: also evaluations, joins and deaths. 2: also members and "
         "elections. 3: also rounds, and every send and receive [1].",
         member_target<&Options::log, &LogOptions::level>(), 0, ValueRange{0, 3})};

constexpr CommandSpec kCommands[] = {
    {kNodeCommand,
     "node",
     "run a node, which trains with others and answers HTTP requests",
     {},
     "hogwild node --train train.svm --test test.svm           # begins a run\n"
     "hogwild node --join 10.0.0.1:7420 --key-file cluster.key  # joins it, with settings and "
     "data\n"
     "hogwild node --mode idle --join 10.0.0.1:7420             # takes part without training\n"},
    {kLocalCommand, "local", "run several nodes on this machine, and show their result",
     kLocalArguments,
     "hogwild local                                        # four nodes, generated data\n"
     "hogwild local sync 8 --train train.svm --test test.svm\n"
     "hogwild local async 4 2 --max-time 60s --rate 20000  # slowly, with joins and elections\n"},
    {kDemoCommand, "demo", "run several nodes slowly enough to watch, until Ctrl-C", kLocalArguments,
     "hogwild demo\n"
     "hogwild demo sync 8 --max-time 300s\n"
     "hogwild demo --train customers.csv --label churned --test 10%\n"},
    {kTrainCommand,
     "train",
     "train a model on this machine, without a network",
     {},
     "hogwild train customers.csv --label churned --test 10% --model my.model\n"
     "hogwild train train.svm --cv 5 --lambda 1e-5,1e-4,1e-3 --model my.model\n"
     "hogwild train houses.csv --label price --loss squared --test 10% --model my.model\n",
     "train"},
    {kPredictCommand,
     "predict",
     "predict labels, scores or probabilities with a model",
     {},
     "hogwild predict new.csv --model my.model --output labels.txt\n"
     "hogwild predict test.csv --model my.model --report measures.json\n"
     "hogwild predict new.csv --model my.model --probabilities\n",
     "data"},
    {kDataInfoCommand, "data info", "describe a data set", kInfoArguments},
    {kDataConvertCommand, "data convert", "convert a data set to another form", kConvertArguments},
    {kDataSynthCommand, "data synth", "generate a data set as svmlight text", kSynthArguments},
    {kStatusCommand, "status", "show what a node does", kClientArguments},
    {kMembersCommand, "members", "show the members that a node knows", kClientArguments},
    {kWatchCommand, "watch", "follow a run from any of its nodes to its result", kWatchArguments,
     "hogwild watch                              # a run on this machine\n"
     "hogwild watch 10.0.0.1:7421 10.0.0.2:7421  # from the first node that answers\n"
     "hogwild watch https://node-1:7421 --ca-file ca.pem\n"},
    {kStopCommand, "stop", "end the run of a cluster, with its result", kClientArguments},
    {kLeaveCommand, "leave", "make a node leave its cluster", kLeaveArguments},
    {kReportCommand, "report", "show the result and files of a run; --upload sends them",
     kReportArguments},
    {kKeygenCommand, "keygen", "print a new cluster key, or change the keys of a cluster"},
};

std::string format_bound(const OptionSpec& option, double bound) {
  const ValueKind kind = option.value.kind;
  if (kind == ValueKind::kBandwidth) return http::format_bandwidth(static_cast<std::uint64_t>(bound));
  if (kind != ValueKind::kDuration) return http::format_rounded(bound);
  return http::format_duration(
      std::chrono::duration_cast<Duration>(std::chrono::duration<double>(bound)));
}

}  // namespace

std::span<const OptionSpec> option_table() { return kOptions; }

std::span<const CommandSpec> command_table() { return kCommands; }

std::string_view command_name(Command command) {
  return std::ranges::find(kCommands, command, &CommandSpec::command)->name;
}

const OptionSpec* find_option(std::string_view name) {
  const auto found = std::ranges::find(kOptions, name, &OptionSpec::name);
  return found == std::end(kOptions) ? nullptr : found;
}

std::string environment_variable_name(std::string_view option_name) {
  std::string key = "HOGWILD_";
  for (const char c : option_name) key += c == '-' ? '_' : static_cast<char>(std::toupper(c));
  return key;
}

http::Config make_config_response(const NodeOptions& options, const boost::json::object& run_settings,
                       bool has_run) {
  const auto source_kind = [&](std::string_view name) -> const char* {
    const std::string source = options.option_source(name);
    if (source == environment_variable_name(name)) return "environment";
    return source.empty() ? "default" : source.starts_with("--") ? "flag" : "file";
  };
  http::Config config;
  for (const OptionSpec& option : kOptions) {
    const auto to_json = option.target.to_json;
    if (to_json == nullptr || !option.belongs_to(kNodeCommand) || run_settings.contains(option.name))
      continue;
    config.add(option.name, to_json(option, options), source_kind(option.name));
  }
  for (const auto& [name, value] : run_settings)
    config.add(name, value, has_run ? "cluster" : source_kind(name));
  return config;
}

std::string format_range(const OptionSpec& option) {
  if (!option.range) return {};
  const auto& range = *option.range;
  const auto min = format_bound(option, range.min);
  if (range.max >= kNoUpperBound) return fmt::format("{} or more", min);
  const auto max = format_bound(option, range.max);
  return range.is_min_exclusive ? fmt::format("above {}, up to {}", min, max)
                           : fmt::format("{} to {}", min, max);
}

std::string format_choices(const OptionSpec& option) {
  return fmt::format("{}", fmt::join(option.target.choices, " or "));
}

}  // namespace hogwild::daemon
