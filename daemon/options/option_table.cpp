#include "daemon/options/option_table.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <string>

#include "daemon/options/option_parsers.hpp"

namespace hogwild::daemon {
namespace {

using sgd::JobOptions;
using sgd::TableOptions;

constexpr CommandMask kClients = kStatusCommand | kMembersCommand | kStopCommand | kLeaveCommand;
constexpr CommandMask kRecipeFitting = kLearning | kDataInfoCommand | kDataConvertCommand;
constexpr CommandMask kThreaded =
    kLearning | kPredictCommand | kServeCommand | kExportCommand | kData;

constexpr double kSecondsPerYear = 365.0 * 24 * 3600;
constexpr double kNoUpperBound = 1.8446744073709552e19;  // 2^64.

constexpr ValueSpec kFileValue{"FILE", ValueKind::kFile};
constexpr ValueSpec kOutputFileValue{"FILE", ValueKind::kOutputFile};
constexpr ValueSpec kTimeValue{"TIME", ValueKind::kDuration};
constexpr ValueSpec kIntervalValue{"INTERVAL", ValueKind::kDuration};

/// The help of --loss, padded with null characters.
constexpr auto kLossHelp = [] {
  std::array<char, 1024> text{};
  char* end = text.data();
  const auto append = [&](std::string_view part) { end = std::ranges::copy(part, end).out; };

  append("Loss function, such as logistic, hinge or squared.");
  for (const sgd::LossTraits& loss : sgd::kLossTraits) {
    for (const auto part :
         std::array<std::string_view, 5>{" ", loss.name, ": ", loss.purpose, "."}) {
      append(part);
    }
  }
  return text;
}();

// clang-format off
/// Columns: name, value, commands, default value, default description, help, target, range, and the
/// commands that require the option.
constexpr OptionSpec kOptions[] = {
    // Data.
    {"train", kDataValue, kLearning, {}, "none",
     "Training data. It may be a file (CSV or Parquet with --label, svmlight or .hwd; may be "
     "compressed), Parquet at `s3://BUCKET/PATH`, several files (`'part-*.gz'` or a directory), `-` "
     "for standard input, NumPy arrays (`X.npy,y.npy[,weights.npy]`), "
     "`synth:rcv1[?n=ROWS&seed=S&part=P]` or `lyrl2004:DIR[?topic=T&part=P]` (RCV1-v2).",
     member_target<&LearnOptions::train>(), {}, kTrainCommand},
    {"test", kDataValue, kLearning, {}, "none",
     "Test data, or a share of the rows, such as 10%. These rows measure loss and accuracy, and are "
     "never trained on. Every node holds out the same rows. 0.1 means 10%, unless a file has that name.",
     test_target()},
    {"from", "FORMAT", kRecipeFitting | kPredictCommand,
     {}, "csv for .csv and .tsv, jsonl for .jsonl, .ndjson and .json, otherwise svmlight",
     "Read csv, jsonl or text, whatever the file's name. Text has `LABEL<TAB>TEXT` or `TEXT` on each line.",
     member_target<&TableOptions::format>()},
    {"label", "COLUMN", kRecipeFitting | kPredictCommand,
     {}, "from the model or recipe, otherwise label",
     "Column to predict: its name, or last. A nested field has a name such as meta.topic. It may contain numbers or class names.",
     job_target<&TableOptions::label>()},
    {"columns", "NAME=KIND", kRecipeFitting, {}, "inferred from the values",
     "Set the type of columns, as in id=ignored,a=text. KIND is numeric, date, categorical, text, "
     "embedding (lists of numbers), ignored, "
     "weight (the sample weight of each row), exposure (the time or size that a count of --loss "
     "poisson covers), or group (such as a patient, whose rows then stay together in --test N%, in "
     "--cv and in the choice of lambda). date:dmy:1930 also sets the order of a date (mdy, dmy or ymd) and, optionally, "
     "the earliest two-digit year. date@Europe/Rome sets the time zone of its hours and weekdays. A "
     "name may contain commas. A nested field, such as meta.site, gives features only if it is named.",
     columns_target()},
    {"auto-features", {}, kRecipeFitting, {}, "off",
     "Find curves, pairs of columns and pieces of words. It turns on --splines, --char-ngrams and "
     "--ngrams 2, and chooses values for --cross on a sample of the training rows. The model is usually more "
     "accurate, but takes longer, and can be worse on rows from a later time.",
     member_target<&TableOptions::has_auto_features>()},
    {"cross", "A:B", kRecipeFitting, {}, "none",
     "Add the product of two columns as features. Each may hold numbers, dates or categories. "
     "A@8 cuts a number or a date into 8 bins, and A@values gives each number a weight of its own; "
     "both also work without B. A@hour, A@weekday and A@month are parts of a date.",
     parsed_job_target<parse_cross, &TableOptions::crosses>()},
    {"splines", {}, kRecipeFitting, {}, "off",
     "Learn a curve for each numeric column. It is piecewise linear, instead of a straight line.",
     member_target<&TableOptions::has_splines>()},
    {"recipe", {"MODEL", ValueKind::kFile}, kRecipeFitting | kPredictCommand, {}, "none",
     "Turn CSV or text into features as this model does. If the training data is already converted, "
     "the new model stores this recipe, and can then predict from CSV or text. Such a model reads "
     "converted data only with this option.",
     member_target<&LearnOptions::recipe, &InputOptions::recipe>()},
    {"hash", "BITS", kRecipeFitting, "18", {},
     "Hash words into 2^BITS features. Unlisted categories and very large crosses share them. "
     "More bits mean fewer collisions, but larger models.",
     job_target<&TableOptions::hash_bits>(), ValueRange{1, 24}},
    {"ngrams", "N", kRecipeFitting, "1", {},
     "Use word n-grams of up to N words as features.",
     job_target<&TableOptions::ngrams>(), ValueRange{1, 5}},
    {"char-ngrams", {}, kRecipeFitting, {}, "off",
     "Use pieces of 3 and 4 characters as features too. They relate words with a common stem or a "
     "typo, and include punctuation.",
     member_target<&TableOptions::has_char_ngrams>()},
    {"delimiter", "C", kRecipeFitting | kPredictCommand, {}, "detected per file: , or ; or | or tab",
     "CSV field delimiter: a single character, or tab.",
     parsed_job_target<parse_delimiter, &TableOptions::delimiter>()},
    {"decimal", "C", kRecipeFitting | kPredictCommand, {}, "detected per file",
     "Decimal separator in CSV: a point or a comma.",
     parsed_job_target<parse_decimal_separator, &TableOptions::decimal_separator>()},
    {"quoting", "STYLE", kRecipeFitting | kPredictCommand, {}, "detected per file",
     "Quotes in CSV: standard, backslash or none. standard: they enclose fields, and `\"\"` is a "
     "quote. backslash: `\\\"` is a quote too. none: they are text.",
     job_target<&TableOptions::quoting>()},
    {"header", {}, kRecipeFitting | kPredictCommand, {}, "as in the training data, otherwise on",
     "With =false, a CSV file has no line of names. Its columns are then named 1, 2, and so on.",
     job_target<&TableOptions::has_header>()},
    // Learning.
    {"loss", "LOSS", kLearning, {},
     "squared if the labels are many different numbers, else logistic",
     kLossHelp.data(),
     job_target<&JobOptions::loss>()},
    {"solver", "SOLVER", kLearning, {}, "auto",
     "Learn by auto (SGD, then exact passes) or sgd. The passes run for as long as they improve the "
     "model. Stochastic gradient descent (SGD) alone runs until --epochs, --updates or --max-time.",
     job_target<&JobOptions::solver>()},
    {"lambda", "L", kLearning, {}, "auto: chosen from the data, or about 1/rows",
     "L2 regularization strength [from the data]. The objective is `L/2*|w|^2` + mean loss, where "
     "numeric columns count as standardized. Increase it if the model overfits. It equals "
     "scikit-learn's alpha, and `1/(C*rows)` for LIBLINEAR's C.",
     parsed_job_target<parse_lambda, &JobOptions::lambda>(), ValueRange{0, 1e6}},
    {"bias", {}, kLearning, {}, "on",
     "Fit an intercept, unless --bias=false. It is not regularized.",
     job_target<&JobOptions::bias>()},
    {"l1", "X", kLearning, {}, "0",
     "L1 regularization strength, for a sparser model. It adds `X*|w|_1` to the objective. The L2 "
     "penalty stays; for the lasso, add --lambda 0.",
     job_target<&JobOptions::l1>(), ValueRange{0, 1e6}},
    {"min-count", "N", kLearning, {}, "1",
     "Drop features that occur in fewer than N training rows. With millions of features, 2 often "
     "halves the model and saves much time, but small data sets lose accuracy. An update keeps the "
     "features of its --init model, but counts only the new rows, so omit the option for small updates.",
     job_target<&JobOptions::min_count>(), ValueRange{1, 1e9}},
    {"class-weight", "L=W", kLearning, {}, "1 for each class",
     "Weight the classes: balanced, or such as no=1,yes=5. The loss of label L is multiplied by W. "
     "Increase W if the recall of a class is too low. balanced gives all classes the same total "
     "weight. Unlike --threshold, this distorts the probabilities.",
     OptionTarget{.set = add_class_weight, .repeatable = true}},
    {"init", {"MODEL", ValueKind::kFile}, kLearning, {}, "zeros",
     "Continue training this model on new rows. The result is about as if its earlier rows were there "
     "too. The model is first tested on the new rows. Only exact passes run, so --epochs has no effect. The model keeps its loss, "
     "regularization, class weights, positive class and threshold unless they are given. Joiners need no --init.",
     member_target<&LearnOptions::init>()},
    {"forget", "ROWS", kLearning, {}, "all rows it was trained on",
     "Weight the --init model as at most this many rows. Use it if the data drifts over time: "
     "smaller values forget old rows faster.",
     member_target<&JobOptions::forget>()},
    {"force", {}, kLearning, {}, "off",
     "Update the --init model even if the rows contradict it. Without this option, an update is "
     "refused if the model is far worse on the new rows than no model, or if they multiply the "
     "rows of a small class.",
     job_target<&JobOptions::is_forced>()},
    {"labels", "A,B[,...]", kLearning | kDataConvertCommand, {}, "from the training data",
     "Allowed labels. Set them if later data may have labels that the training data does not. Any "
     "other label is an error.",
     {set_labels}},
    {"positive", "CLASS", kLearning | kPredictCommand | kExportCommand | kServeCommand, {},
     "the model's; for a new model, the larger number, yes, true or positive, or else the clearly rarer class",
     "The positive one of two classes. Scores, --threshold, precision and recall refer to it. The "
     "model stores it. --threshold needs this option if the class would otherwise be a guess. You "
     "can name either class after training, too.",
     job_target<&JobOptions::positive, &ModelOptions::positive>()},
    {"cv", "K", kTrainCommand, {}, "off",
     "Estimate the quality by K-fold cross-validation. This repeats the whole job K times before it "
     "trains on all rows, so it suits data that are too small for --test.",
     member_target<&TrainOptions::folds>(), ValueRange{2, 1000}},
    {"threads", "T", kThreaded, {}, "the available CPUs (affinity mask, cgroup quota)",
     "Maximum number of worker threads. Small data sets and small requests use one, and SGD uses "
     "fewer if more would make the model worse. Fewer are also used if memory is short, or if the "
     "system limits threads. Using more threads than CPUs is slower.",
     member_target<&LearnOptions::threads, &ModelOptions::threads, &DataOptions::threads>(),
     ValueRange{1, 1024}},
    {"instructions", "SET", kLearning, "auto", {},
     "Instruction set: auto, portable or avx2. auto uses the fastest set that the CPU supports. Runs "
     "are reproducible only with the same set.",
     parsed_target<parse_instructions, &LearnOptions::instructions>()},
    {"pin", "WHEN", kLearning, "auto", {},
     "Pin each worker to a CPU: auto, on or off. auto pins if --threads is above 1 and equals the "
     "number of available CPUs. on is slower if other processes use the same CPUs.",
     member_target<&LearnOptions::pin>()},
    {"seed", "S", kLearning, {}, "1, or the seed of the run that a node joins",
     "Random seed for the row order. The same seed gives a bit-identical model with one thread in "
     "`train`, and in sync mode with a --broadcast-interval in updates. Time-based options such as "
     "--rate can prevent this. The seed never affects ids, keys or the rows of --test N%.",
     job_target<&JobOptions::seed>()},
    // Stopping.
    {"epochs", "E", kLearning,
     {}, "from the size of the data; no limit with --updates, or with --solver sgd --max-time",
     "End SGD after E passes over the data. The work of all nodes counts together.",
     job_target<&JobOptions::epochs>(), ValueRange{0, 1e6, /*is_min_exclusive=*/true}},
    {"updates", "N", kLearning, {}, "no limit",
     "End SGD after N rows, summed over all nodes.",
     job_target<&JobOptions::updates>(), ValueRange{1, kNoUpperBound}},
    {"max-time", kTimeValue, kLearning, {}, "no limit",
     "Stop after this time, such as 60s. It counts from the start of training, and the result is the "
     "model so far. With --solver auto it is only an upper bound, which includes the exact passes.",
     parsed_job_target<parse_seconds, &JobOptions::max_time_s>(), ValueRange{0.001, kSecondsPerYear}},
    {"min-loss", "X", kLearning, {}, "off",
     "End SGD when the test loss falls to X. For a regression, X is the RMSE. It needs "
     "--test. If X is not reached, SGD ends after --epochs or their default.",
     job_target<&JobOptions::min_loss>(), ValueRange{0, 1e6}},
    // Cluster.
    {"name", "NAME", kNodeCommand, {}, "the host name, plus -PORT unless the port is 7420",
     "Name of this node. It must be unique in the cluster.",
     parsed_target<parse_name, &NodeOptions::name>()},
    {"gossip", "[HOST:]PORT", kNodeCommand, "7420", {},
     "Address for other nodes, TCP and UDP. Port 0 picks a free port. The default host is 0.0.0.0 "
     "with --key-file or --insecure, or [::] on a machine without IPv4. Otherwise it is 127.0.0.1, which only "
     "this machine can reach.",
     member_target<&NodeOptions::gossip>()},
    {"advertise", "HOST[:PORT]", kNodeCommand, {}, "the address on the route to the other nodes",
     "Address at which other nodes reach this one. Set it if it differs from --gossip, as behind NAT.",
     parsed_target<parse_advertised_address, &NodeOptions::advertise>()},
    {"http", "[HOST:]PORT", kNodeCommand | kServeCommand, {}, "7421 for node, 8080 for serve",
     "Address of the web page and API [7421; serve: 8080]. Port 0 picks a free port. The default host "
     "is 127.0.0.1, which only this machine can reach.",
     member_target<&HttpServerOptions::http>()},
    {"first-port", "PORT", kLocalCommand, "7420", {},
     "Gossip port of the first node. Its HTTP port and the ports of the other nodes follow. "
     "Port 0 picks free ports.",
     member_target<&LocalOptions::first_port>(), ValueRange{0, 60000}},
    {"join", "HOST[:PORT]", kNodeCommand, {}, "none",
     "Join the cluster of this node. Any live member works, by its gossip address or its http:// "
     "address. A port alone means this machine. Each retry resolves the name again.",
     parsed_target<parse_peer_address, &NodeOptions::join>()},
    {"join-timeout", kTimeValue, kNodeCommand, {}, "10m, but a spare node waits for a job for ever",
     "Give up waiting for other nodes after this time. Any progress restarts the clock. The exit code "
     "is 4 before the node is in a run, and 5 afterwards.",
     member_target<&NodeOptions::join_timeout>(), ValueRange{0.1, kSecondsPerYear}},
    {"cluster", "NAME", kNodes, "hogwild", {},
     "Cluster name. A node only joins nodes with the same name. Without this option, a node with "
     "--join adopts the name of the node that it joins.",
     parsed_target<parse_name, &NodeOptions::cluster>()},
    {"key-file", kFileValue, kNodes, {}, "a private key that admits only your nodes on this machine",
     "Key from `hogwild keygen`; needed between machines. The first key encrypts the traffic, and any "
     "key can decrypt. The file must not be readable by other users.",
     member_target<&NodeOptions::key_file>()},
    {"insecure", {}, kNodeCommand, {}, "off",
     "Let other users and machines join without a key. Give it to all nodes, and only on a trusted network.",
     member_target<&NodeOptions::insecure>()},
    {"mode", "MODE", kNodes, "async", {},
     "Mode: async, sync or idle. async: nodes train without waiting for each other. sync: nodes train "
     "in rounds, starting from the same state. idle: join the cluster, but do not train.",
     member_target<&NodeOptions::mode>()},
    {"shard", {}, kNodeCommand, {}, "the same data on all nodes",
     "Treat --train as this node's private shard. Its rows never leave the node, and no other node "
     "trains on them. Set --expect to the number of shards. A shard may be empty. With --test "
     "N%, each node holds out that share of its own rows. A second node with the same rows is "
     "refused.",
     job_target<&JobOptions::is_sharded>()},
    {"shard-id", "N", kNodeCommand, {}, "a shard is identified by its rows alone",
     "Number that tells shards with equal rows apart. Shards with different numbers may have the same "
     "rows, which then count once for each shard.",
     member_target<&LearnOptions::shard_id>()},
    {"split", {}, kNodes, {}, "every node holds all rows",
     "Let each node load only its share of the data. All nodes name the same files. Use it for large "
     "data, to save time and memory. Set --expect to the number of nodes.",
     job_target<&JobOptions::is_split>()},
    {"expect", "N", kNodes, "1", {},
     "Wait for N members before training starts. With --shard or --split, only members with "
     "--train count. A node with --train states the job if it has this option or no --join; "
     "all such nodes need the same settings.",
     job_target<&JobOptions::expect>(), ValueRange{1, 1000}},
    {"loss-interval", kIntervalValue, kNodes, "1s", {},
     "Evaluate the model at this interval. It is a time (1s), or a number of updates over all nodes "
     "(1000i). It is also evaluated at 0.1, 0.2, 0.5, 1, 2, 3, 4, 5, 10, 20, 50, 100 epochs and so "
     "on. Shorter intervals use more CPU.",
     job_target<&JobOptions::loss_interval>(), ValueRange{0.001, 24 * 3600}},
    {"broadcast-interval", kIntervalValue, kNodes, "5ms", {},
     "Send updates at this interval. It is a time (5ms), or a number of local updates (200i). Longer "
     "intervals use less bandwidth, but need more epochs. Large, long or overloaded runs raise a "
     "time automatically. In sync mode, this is the round length (default 20ms); a number of updates "
     "makes the run reproducible, given the same members.",
     job_target<&JobOptions::broadcast_interval>(), ValueRange{0.0001, 3600}},
    {"rate", "U", kNodes, {}, "no limit",
     "Limit a node to U rows per second. Without it, a node that joins a run in which all nodes are "
     "limited takes the highest of their limits.",
     member_target<&NodeOptions::rate>(), ValueRange{0, 1e12, /*is_min_exclusive=*/true}},
    {"bandwidth", {"RATE", ValueKind::kBandwidth}, kNodes, {}, "no limit for TCP, and 1Gbit for UDP",
     "Limit outgoing bits per second, as in 200Mbit. That leaves room for other traffic. The node "
     "adapts to slower links automatically. Transfers and exact passes (TCP) get the part that the "
     "updates of SGD (UDP) leave, but at least half.",
     parsed_target<parse_bandwidth_option, &NodeOptions::bandwidth_bits_per_second>(),
     ValueRange{1e5, 1e12}},
    // Results.
    {"on-finish", "ACTION", kNodes, "exit", {},
     "After the run: exit, or serve HTTP requests.",
     member_target<&NodeOptions::on_finish>()},
    {"out", "DIR", kLearning, {}, "./hogwild-out/NAME, but none for train",
     "Directory for the model, reports and statistics. A node adds its logs, and each node of a local "
     "cluster has a subdirectory. The files of the previous run move to `earlier/`.",
     member_target<&ResultOptions::out>()},
    {"state", "DIR", kNodes, {}, "none",
     "Directory for checkpoints and the member list. It lets a node rejoin after a restart, and a "
     "run resume after all nodes have stopped. A job that is done returns its result again.",
     member_target<&NodeOptions::state>()},
    {"checkpoint-interval", kTimeValue, kNodes, "10s", {},
     "Save to --state at this interval. A node also saves when it leaves. Shorter intervals lose less "
     "work in a crash, but write more.",
     member_target<&NodeOptions::checkpoint_interval>(), ValueRange{0.1, 24 * 3600}},
    {"upload", {"URL|none", ValueKind::kUrl}, kLearning | kReportCommand, "none", {},
     "Upload the statistics and logs to this server. Each file is sent with PUT URL/NAME. Honors "
     "http_proxy, https_proxy and no_proxy. `train` needs --out for it, and sends no logs.",
     parsed_target<parse_upload_url, &ResultOptions::upload>()},
    {"upload-model", {}, kLearning | kReportCommand, {}, "off",
     "Also upload model.bin and all_logs.txt.",
     member_target<&ResultOptions::upload_model>()},
    {"ca-file", kFileValue, kLearning | kReportCommand | kClients | kWatchCommand,
     {}, "SSL_CERT_FILE, or the system trust store",
     "PEM file with the CA certificates to trust for HTTPS.",
     member_target<&ResultOptions::ca_file, &ClientOptions::ca_file>()},
    {"model", kFileValue, kDataConvertCommand | kLearning | kPredictCommand, {}, "not written",
     "Write the model to this file. An incomplete result never replaces it. `predict` reads it, and "
     "`data convert` writes only its recipe, which maps columns and words to features.",
     member_target<&ResultOptions::model, &ModelOptions::model, &DataOptions::model>(),
     {}, kPredictCommand},
    {"weights-csv", kOutputFileValue, kLearning, {}, "not written",
     "Write the weights to this CSV file. It names the columns and words of CSV and text input.",
     member_target<&ResultOptions::weights>()},
    {"report", kOutputFileValue, kLearning | kPredictCommand | kReportCommand, {}, "not written",
     "Write a report: JSON, or a page if it ends in .html. It has the metrics and the statistics.",
     member_target<&ResultOptions::report, &PredictOptions::report>()},
    // Predictions.
    {"data", kDataValue, kPredictCommand, {}, {},
     "Data to predict. If it has labels, the accuracy is also printed.",
     member_target<&InputOptions::data>(), {}, kPredictCommand},
    {"output", kOutputFileValue, kPredictCommand, {}, "standard output",
     "Write to this file; a .csv keeps the input columns. It has one prediction per row.",
     member_target<&PredictOptions::output>()},
    {"keep", "COLUMN", kPredictCommand, {}, "all columns for a .csv or .tsv, otherwise none",
     "Copy only these columns, such as id,url. Their values stay unchanged. The output is then a "
     "table with a header, also on standard output.",
     parsed_target<parse_value<std::string>, &PredictOptions::kept_columns>()},
    {"top", "K", kPredictCommand, {}, "off",
     "Print the K likeliest classes with probabilities. The predicted class comes first, even if a "
     "--threshold has chosen the less likely of two. The model needs the logistic loss.",
     member_target<&PredictOptions::top>(), ValueRange{1, 1'000'000}},
    {"scores", {}, kPredictCommand, {}, "labels",
     "Also print the scores. That is `w*x + b`, or LABEL:SCORE per class for a multiclass model.",
     member_target<&PredictOptions::scores>()},
    {"probabilities", {}, kPredictCommand, {}, "off",
     "Also print LABEL:PROBABILITY for each class. The model needs the logistic loss.",
     member_target<&PredictOptions::probabilities>()},
    {"contributions", {}, kPredictCommand, {}, "off",
     "Also print each column's part of the score. With the parts of the pairs and the intercept, "
     "they add up to it. The model must be trained on a table or on text.",
     member_target<&PredictOptions::contributions>()},
    {"binary-scores", {}, kPredictCommand, {}, "off",
     "Write only the scores, as binary doubles. They are little-endian, and have no header. There is "
     "one per row, or one per class for a multiclass model. Any --contributions follow in each row.",
     member_target<&PredictOptions::binary_scores>()},
    {"threshold", "P", kLearning | kPredictCommand | kExportCommand | kServeCommand, {}, "the model's, or 0.5",
     "Predict the positive class above probability P. Lower P to find more of that class, or "
     "raise it for the other. The model stores it, and needs the logistic loss.",
     job_target<&JobOptions::threshold, &ModelOptions::threshold>(),
     ValueRange{0, 1, /*is_min_exclusive=*/true}},
    {"keep-state", {}, kExportCommand, {}, "off",
     "Keep the training state, which --init needs. It can reveal training rows.",
     member_target<&ExportOptions::keeps_state>()},
    // HTTP.
    {"http-token-file", kFileValue, kNodes | kClients,
     {}, "generated by the node, and found automatically by your local commands",
     "Token for stop and leave; needed from other machines. It guards all requests that change state, "
     "and the training state in a downloaded model.",
     member_target<&NodeOptions::http_token_file, &ClientOptions::http_token_file>()},
    {"http-host", "NAME", kNodes | kServeCommand, {}, "none",
     "Another host name that clients use, such as a proxy's.",
     parsed_target<parse_host_name, &HttpServerOptions::http_hosts>()},
    {"http-cert", kFileValue, kNodes | kServeCommand, {}, "none",
     "Serve HTTPS with this PEM certificate and its chain. Requires --http-key. SIGHUP reloads both "
     "files.",
     member_target<&HttpServerOptions::http_cert>()},
    {"http-key", kFileValue, kNodes | kServeCommand, {}, "none",
     "PEM private key for --http-cert.",
     member_target<&HttpServerOptions::http_key>()},
    // Logs.
    {"log-level", "0..3", kLearning, "1", {},
     "Log verbosity. 0: warnings, the summary and links. 1: also the progress, the coordinator, "
     "joins, departures and deaths. 2: also the details of the result, and all "
     "membership changes and elections. "
     "3: also rounds, and every send and receive.",
     member_target<&LogOptions::level>(), ValueRange{0, 3}},
    {"log-format", "FORMAT", kNodeCommand | kTrainCommand | kPredictCommand | kServeCommand | kExportCommand | kDataConvertCommand | kReportCommand, "text", {},
     "Log format: text or json. json prints each event and error as one object per line.",
     member_target<&LogOptions::format>()},
    {"log-file", kOutputFileValue, kLearning | kServeCommand, {}, "standard error",
     "Append the log to this file. `node` and `serve` reopen it on SIGHUP, for log rotation. "
     "`train` and `local` still print their progress.",
     member_target<&LogOptions::file>()},
    // Other.
    {"exit-with-parent", {}, kNodeCommand | kTrainCommand | kPredictCommand | kServeCommand | kExportCommand | kDataConvertCommand | kReportCommand, {}, "off",
     "Exit when the parent process exits or is killed.",
     member_target<&CommonOptions::exits_with_parent>()},
    {"fault", "SPEC", kNodes, {}, "none",
     "Disturb incoming datagrams, for testing. An example is `drop=.1,dup=.05,reorder=.1,seed=7`.",
     hidden_target<parse_fault, &NodeOptions::fault>()},
    {"json", {}, kInfoCommand | kDataInfoCommand | kClients | kReportCommand | kPredictCommand | kEventPrinters, {}, "text",
     "Print JSON instead of text. `train`, `node` and `serve` print one object for each event, as "
     "with --log-format json. The other commands print one object. For `predict`, that is "
     "the report with the metrics, and the predictions go to --output. Without --output, "
     "`predict` ignores this setting in the environment and in a configuration file.",
     hidden_target<parse_json_switch, &CommonOptions::format>()},
    {"reason", "TEXT", kStopCommand, {}, "requested",
     "Stop reason for the reports, at most 200 bytes.",
     parsed_target<parse_stop_reason, &ClientOptions::reason>()},
    {"add-to", kFileValue, kKeygenCommand, {}, "none",
     "Key rotation, step 1: add a new key. It is used only to decrypt. Copy the file to all nodes "
     "before the next step.",
     member_target<&KeygenOptions::add_to>()},
    {"promote-in", kFileValue, kKeygenCommand, {}, "none",
     "Key rotation, step 2: encrypt with the last key.",
     member_target<&KeygenOptions::promote_in>()},
    {"retire-in", kFileValue, kKeygenCommand, {}, "none",
     "Key rotation, step 3: remove all keys but the first.",
     member_target<&KeygenOptions::retire_in>()},
    {"config", kFileValue, ~CommandMask{0}, {}, "none",
     "Read options from this TOML file. Keys are option names without the leading dashes. "
     "HOGWILD_CONFIG applies only to commands that train or predict.",
     hidden_target<parse_value<std::filesystem::path>, &CommonOptions::config>()},
};
// clang-format on

/// Formats one end of the range of `option`, with its unit.
std::string format_bound(const OptionSpec& option, double bound) {
  const ValueKind kind = option.value.kind;
  if (kind == ValueKind::kBandwidth) {
    return http::format_bandwidth(static_cast<std::uint64_t>(bound));
  }
  if (kind != ValueKind::kDuration) return http::format_rounded(bound);
  return http::format_duration(
      std::chrono::duration_cast<Duration>(std::chrono::duration<double>(bound)));
}

/// Returns where the value of the option `name` comes from, as GET /v1/config reports it.
const char* classify_option_source(const NodeOptions& options, std::string_view name) {
  const bool is_adopted = name == "cluster" && options.adopts_cluster_name &&
                          options.cluster != find_option(name)->default_value;
  if (is_adopted) return "cluster";

  const std::string source = options.option_source(name);
  if (source.empty()) return "default";
  if (source == environment_variable_name(name)) return "environment";
  return source.starts_with("--") ? "flag" : "file";
}

}  // namespace

std::span<const OptionSpec> option_table() { return kOptions; }

const OptionSpec* find_option(std::string_view name) {
  const auto found = std::ranges::find(kOptions, name, &OptionSpec::name);
  return found == std::end(kOptions) ? nullptr : found;
}

std::string environment_variable_name(std::string_view option_name) {
  std::string key = "HOGWILD_";
  for (const char c : option_name) key += c == '-' ? '_' : static_cast<char>(std::toupper(c));
  return key;
}

http::Config make_config_response(const NodeOptions& options,
                                  const boost::json::object& run_settings, bool has_run) {
  http::Config config;
  for (const OptionSpec& option : kOptions) {
    const auto to_json = option.target.to_json;
    const bool is_reported = to_json != nullptr && option.belongs_to(kNodeCommand);
    if (!is_reported || run_settings.contains(option.name)) continue;
    config.add(option.name, to_json(option, options), classify_option_source(options, option.name));
  }

  for (const auto& [name, value] : run_settings) {
    config.add(name, value, has_run ? "cluster" : classify_option_source(options, name));
  }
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
