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
     "Training data. This is usually a CSV, Parquet, svmlight or .hwd file, which may be "
     "compressed. For CSV and Parquet, use --label to name the column to predict. To read several "
     "files, pass a directory or a pattern such as `'part-*.gz'`. You can also pass `-` for "
     "standard input, `s3://BUCKET/PATH` for Parquet files in a bucket, or "
     "`X.npy,y.npy[,weights.npy]` for NumPy arrays. `synth:rcv1[?n=ROWS&seed=S&part=P]` generates "
     "data, and `lyrl2004:DIR[?topic=T&part=P]` reads the RCV1-v2 corpus.",
     member_target<&LearnOptions::train>(), {}, kTrainCommand},
    {"test", kDataValue, kLearning, {}, "none",
     "Test data, or a percentage to hold out, such as 10%. Test rows are used to measure loss and "
     "accuracy, and never for training. Every node holds out the same rows. You can also write "
     "10% as 0.1, unless a file with that name exists.",
     test_target()},
    {"from", "FORMAT", kRecipeFitting | kPredictCommand,
     {}, "csv for .csv and .tsv, jsonl for .jsonl, .ndjson and .json, otherwise svmlight",
     "Input format: csv, jsonl or text. Use it if the file extension does not show the format. "
     "With csv, a file that is named or starts like JSON Lines is still read as such. In the text "
     "format, each line is `LABEL<TAB>TEXT`, or `__label__A __label__B TEXT` as for fastText, or "
     "just `TEXT`. A file in fastText's format needs no --from.",
     member_target<&TableOptions::format>()},
    {"label", "COLUMN", kRecipeFitting | kPredictCommand,
     {}, "the label column of the model or recipe, or else the column named label",
     "Name of the column to predict, or `last`. The column may contain numbers, class names "
     "or lists of tags. To select a nested field, use a dotted name such as meta.topic. With this option, a file of an unknown format is read as a table.",
     job_target<&TableOptions::label>()},
    {"columns", "NAME=KIND", kRecipeFitting, {}, "inferred from the values",
     "Set column types, as in id=ignored,a=text. KIND is numeric, date, categorical, text, "
     "embedding, ignored, weight, exposure or group. An embedding column contains lists of "
     "numbers. A weight column contains the sample weight of each row. An exposure column, for "
     "--loss poisson, contains the time or size over which each count was observed. A group "
     "column, such as a patient id, identifies related rows. These rows stay together when the "
     "data is split for --test N%, for --cv or to choose lambda. For dates, date:dmy:1930 also "
     "sets the field order (mdy, dmy or ymd) and, optionally, the earliest year that a two-digit "
     "year can represent. date@Europe/Rome sets the time zone used for hours and weekdays. Column "
     "names may contain commas. A nested field, such as meta.site, is used as a feature only if "
     "you list it here.",
     columns_target()},
    {"auto-features", {}, kRecipeFitting, {}, "off",
     "Add splines, crosses and n-grams automatically. This option turns on --splines, "
     "--char-ngrams and --ngrams 2, and uses a sample of the training rows to choose values for "
     "--cross. The model is usually more accurate, but it takes longer to train, and may do worse "
     "on data collected later.",
     member_target<&TableOptions::has_auto_features>()},
    {"cross", "A:B", kRecipeFitting, {}, "none",
     "Add the product of two columns as features. Each column may be numeric, a date or "
     "categorical. A@8 divides a numeric or date column into 8 bins, and A@values learns a "
     "separate weight for each distinct number. You can also use either form on its own, without "
     "a second column. A@hour, A@weekday and A@month extract parts of a date.",
     parsed_job_target<parse_cross, &TableOptions::crosses>()},
    {"splines", {}, kRecipeFitting, {}, "off",
     "Learn a curve for each numeric column. The model fits a piecewise linear function instead "
     "of a straight line.",
     member_target<&TableOptions::has_splines>()},
    {"recipe", {"MODEL", ValueKind::kFile}, kRecipeFitting | kPredictCommand, {}, "none",
     "Reuse this model's feature extraction for CSV or text. If the training data has already "
     "been converted, the recipe is stored in the new model, so that the model accepts CSV or "
     "text input. To use such a model on converted data, you must pass this option again.",
     member_target<&LearnOptions::recipe, &InputOptions::recipe>()},
    {"hash", "BITS", kRecipeFitting,
     {}, "18, or up to 22 if the data fills over half of these features",
     "Hash words into 2^BITS features. Categories that the recipe does not list and very large "
     "crosses are hashed into the same features. More bits mean fewer collisions, but larger "
     "models.",
     job_target<&TableOptions::hash_bits>(), ValueRange{1, 24}},
    {"ngrams", "N", kRecipeFitting, "1", {},
     "Use word n-grams of up to N words as features.",
     job_target<&TableOptions::ngrams>(), ValueRange{1, 5}},
    {"char-ngrams", {}, kRecipeFitting, {}, "off",
     "Also use character 3-grams and 4-grams as features. They help the model to match words that "
     "share a stem or contain a typo, and they include punctuation.",
     member_target<&TableOptions::has_char_ngrams>()},
    {"delimiter", "C", kRecipeFitting | kPredictCommand, {},
     "detected per file: , or ; or | or tab or a space",
     "CSV field delimiter: a single character, or tab.",
     parsed_job_target<parse_delimiter, &TableOptions::delimiter>()},
    {"decimal", "C", kRecipeFitting | kPredictCommand, {}, "detected per file",
     "Decimal separator in CSV: a point or a comma.",
     parsed_job_target<parse_decimal_separator, &TableOptions::decimal_separator>()},
    {"quoting", "STYLE", kRecipeFitting | kPredictCommand, {}, "detected per file",
     "CSV quoting style: standard, backslash or none. With standard, quotes enclose fields, and "
     "`\"\"` is a literal quote. With backslash, `\\\"` is also a literal quote. With none, "
     "quotes are ordinary characters.",
     job_target<&TableOptions::quoting>()},
    {"header", {}, kRecipeFitting | kPredictCommand, {}, "as in the training data, otherwise on",
     "Use --header=false if the CSV file has no header line. The columns are then named 1, 2, and "
     "so on.",
     job_target<&TableOptions::has_header>()},
    // Learning.
    {"loss", "LOSS", kLearning, {},
     "squared if the labels are numbers with many distinct values, otherwise logistic",
     kLossHelp.data(),
     job_target<&JobOptions::loss>()},
    {"solver", "SOLVER", kLearning, {}, "auto",
     "Solver: auto (SGD, then exact passes) or sgd. With auto, the exact passes continue as long "
     "as they improve the model. With sgd, only stochastic gradient descent (SGD) runs, until it "
     "reaches --epochs, --updates or --max-time.",
     job_target<&JobOptions::solver>()},
    {"lambda", "L", kLearning, {}, "auto: chosen from the data, or about 1/rows",
     "L2 regularization strength [chosen from the data]. The objective is `L/2*|w|^2` plus the "
     "mean loss, with numeric columns treated as standardized. Increase L if the model overfits. "
     "L is the same as scikit-learn's alpha, and equals `1/(C*rows)` for LIBLINEAR's C.",
     parsed_job_target<parse_lambda, &JobOptions::lambda>(), ValueRange{0, 1e6}},
    {"bias", {}, kLearning, {}, "on",
     "Fit an intercept. The intercept is not regularized. Use --bias=false to omit it.",
     job_target<&JobOptions::bias>()},
    {"l1", "X", kLearning, {}, "0",
     "L1 regularization strength, for a sparser model. This adds `X*|w|_1` to the objective. The "
     "L2 penalty still applies, so add --lambda 0 if you want the lasso.",
     job_target<&JobOptions::l1>(), ValueRange{0, 1e6}},
    {"min-count", "N", kLearning, {}, "1",
     "Drop features that occur in fewer than N training rows. With millions of features, a value "
     "of 2 often halves the model size and saves a lot of time, but on small data sets it reduces "
     "accuracy. With --init, the features of the initial model are always kept. Other features "
     "are counted only in the new rows, so omit this option for small updates.",
     job_target<&JobOptions::min_count>(), ValueRange{1, 1e9}},
    {"class-weight", "L=W", kLearning, {}, "1 for each class",
     "Class weights: balanced, or a list such as no=1,yes=5. The loss of rows with label L is "
     "multiplied by W. Increase W if the recall of a class is too low. With balanced, all classes "
     "have the same total weight. Unlike --threshold, class weights distort the predicted "
     "probabilities.",
     OptionTarget{.set = add_class_weight, .repeatable = true}},
    {"init", {"MODEL", ValueKind::kFile}, kLearning, {}, "zeros",
     "Continue training this model on new rows. The result approximates training on the old and "
     "new rows together. The model is first evaluated on the new rows. Only exact passes run, so "
     "--epochs has no effect. The model keeps its loss, regularization, class weights, positive "
     "class and threshold unless you override them. Nodes that join the run do not need --init.",
     member_target<&LearnOptions::init>()},
    {"forget", "ROWS", kLearning, {}, "all rows that the model was trained on",
     "Limit the weight of the --init model to ROWS rows. Use this if your data drifts over time. "
     "With smaller values, the model forgets old rows faster.",
     member_target<&JobOptions::forget>()},
    {"force", {}, kLearning, {}, "off",
     "Update the --init model even if new rows contradict it. Without this option, the update is "
     "refused if the model does far worse on the new rows than an untrained model. It is also "
     "refused if the new rows make a small class many times larger.",
     job_target<&JobOptions::is_forced>()},
    {"labels", "A,B[,...]", kLearning | kDataConvertCommand, {}, "from the training data",
     "Allowed labels. Set this if future data may contain labels that do not occur in the training "
     "data. A label that is not in the list causes an error.",
     {set_labels}},
    {"positive", "CLASS", kLearning | kPredictCommand | kExportCommand | kServeCommand, {},
     "the model's positive class. A new model uses the larger number, or the class named yes, "
     "true or positive. Failing that, it uses the class that is clearly rarer",
     "Positive class for binary classification. Scores, --threshold, precision and recall all "
     "refer to this class, which is stored in the model. If the positive class cannot be inferred "
     "from the labels, --threshold requires this option. You can also change the positive class "
     "after training.",
     job_target<&JobOptions::positive, &ModelOptions::positive>()},
    {"cv", "K", kTrainCommand, {}, "off",
     "Estimate model quality by K-fold cross-validation. The whole job runs K times before the "
     "final model is trained on all rows. Use this for data sets that are too small for --test.",
     member_target<&TrainOptions::folds>(), ValueRange{2, 1000}},
    {"threads", "T", kThreaded, {}, "the available CPUs (affinity mask, cgroup quota)",
     "Maximum number of worker threads. SGD uses fewer threads if more would make the model worse, "
     "and without this option also if the job is small. Small requests use a single thread. The "
     "number is also reduced if memory is low or the system limits threads. Using more threads "
     "than CPUs is slower.",
     member_target<&LearnOptions::threads, &ModelOptions::threads, &DataOptions::threads>(),
     ValueRange{1, 1024}},
    {"instructions", "SET", kLearning, "auto", {},
     "Instruction set: auto, portable or avx2. With auto, the fastest set that the CPU supports "
     "is used. Runs are reproducible only with the same instruction set.",
     parsed_target<parse_instructions, &LearnOptions::instructions>()},
    {"pin", "WHEN", kLearning, "auto", {},
     "Pin each worker to a CPU: auto, on or off. With auto, workers are pinned if --threads is "
     "greater than 1 and equals the number of available CPUs. Pinning slows down training if "
     "other processes use the same CPUs.",
     member_target<&LearnOptions::pin>()},
    {"seed", "S", kLearning, {}, "1, or the seed of the run that a node joins",
     "Random seed for the row order. The same seed produces a bit-identical model in two cases: "
     "in `train` with one thread, and in sync mode if --broadcast-interval is a number of "
     "updates. Time-based options such as --rate can break this reproducibility. The seed never "
     "affects ids, keys or which rows --test N% holds out.",
     job_target<&JobOptions::seed>()},
    // Stopping.
    {"epochs", "E", kLearning,
     {},
     "depends on the data size. There is no limit if you use --updates, or if you use --max-time "
     "with --solver sgd",
     "Stop SGD after E passes over the data. Passes are counted for the whole cluster, not for "
     "each node.",
     job_target<&JobOptions::epochs>(), ValueRange{0, 1e6, /*is_min_exclusive=*/true}},
    {"updates", "N", kLearning, {}, "no limit",
     "Stop SGD after N rows, summed over all nodes.",
     job_target<&JobOptions::updates>(), ValueRange{1, kNoUpperBound}},
    {"max-time", kTimeValue, kLearning, {}, "no limit",
     "Stop after this time, such as 60s. The time is measured from the start of training, and the "
     "best model so far becomes the result. With --solver auto, training may finish earlier, "
     "and the limit includes the exact passes.",
     parsed_job_target<parse_seconds, &JobOptions::max_time_s>(), ValueRange{0.001, kSecondsPerYear}},
    {"min-loss", "X", kLearning, {}, "off",
     "Stop SGD when the test loss falls to X. For regression, X is the RMSE. Requires --test, "
     "and with --split or --shard, a test file. If the loss never reaches X, SGD stops after "
     "--epochs, or after the default number of epochs.",
     job_target<&JobOptions::min_loss>(), ValueRange{0, 1e6}},
    // Cluster.
    {"name", "NAME", kNodeCommand, {}, "the host name, followed by -PORT if the port is not 7420",
     "Name of this node. The name must be unique within the cluster.",
     parsed_target<parse_name, &NodeOptions::name>()},
    {"gossip", "[HOST:]PORT", kNodeCommand, "7420", {},
     "Address to listen on for other nodes. Both TCP and UDP are used. Port 0 picks a free port. "
     "With --key-file or --insecure, the default host is 0.0.0.0, or [::] on a machine without "
     "IPv4. Otherwise the default is 127.0.0.1, which is reachable only from this machine.",
     member_target<&NodeOptions::gossip>()},
    {"advertise", "HOST[:PORT]", kNodeCommand, {},
     "the local address that is used to reach the other nodes",
     "Address that other nodes use to reach this node. Set this if the address differs from "
     "--gossip, for example behind NAT.",
     parsed_target<parse_advertised_address, &NodeOptions::advertise>()},
    {"http", "[HOST:]PORT", kNodeCommand | kServeCommand, {}, "7421 for node, 8080 for serve",
     "Address of the web page and API [7421; serve: 8080]. Port 0 picks a free port. The default "
     "host is 127.0.0.1, which is reachable only from this machine.",
     member_target<&HttpServerOptions::http>()},
    {"first-port", "PORT", kLocalCommand, "7420", {},
     "Gossip port of the first node. The ports after it are used for that node's HTTP server and "
     "for the other nodes. Port 0 picks free ports.",
     member_target<&LocalOptions::first_port>(), ValueRange{0, 60000}},
    {"join", "HOST[:PORT]", kNodeCommand, {}, "none",
     "Join a cluster through the node at this address. You can use the gossip address or the "
     "http:// address of any live node. A port without a host refers to this machine. The host "
     "name is resolved again on each retry.",
     parsed_target<parse_peer_address, &NodeOptions::join>()},
    {"join-timeout", kTimeValue, kNodeCommand, {},
     "10m. There is no timeout for a spare node that is waiting for a job",
     "Maximum time to wait for other nodes. The timer restarts whenever there is progress. On a "
     "timeout, the exit code is 4 if the node has not entered a run yet, and 5 if it has.",
     member_target<&NodeOptions::join_timeout>(), ValueRange{0.1, kSecondsPerYear}},
    {"cluster", "NAME", kNodes, "hogwild", {},
     "Cluster name. A node only joins nodes with the same cluster name. Without this option, a node with --join adopts the cluster name of the node that it joins.",
     parsed_target<parse_name, &NodeOptions::cluster>()},
    {"key-file", kFileValue, kNodes, {},
     "an automatically generated key, so that only your own nodes on this machine can join",
     "Key from `hogwild keygen`; required between machines. The first key in the file is used to "
     "encrypt traffic, and any of the keys can be used to decrypt it. The file must not be "
     "readable by other users.",
     member_target<&NodeOptions::key_file>()},
    {"insecure", {}, kNodeCommand, {}, "off",
     "Let other users and machines join without a key. Pass this option to every node. Use it "
     "only on a trusted network.",
     member_target<&NodeOptions::insecure>()},
    {"mode", "MODE", kNodes, "async", {},
     "Mode: async, sync or idle. In async mode, nodes train without waiting for each other. In "
     "sync mode, they train in rounds and start each round from the same state. An idle node "
     "joins the cluster but does not train.",
     member_target<&NodeOptions::mode>()},
    {"shard", {}, kNodeCommand, {}, "the same data on all nodes",
     "Treat --train as this node's private shard. The rows never leave the node, and no other "
     "node trains on them. The node that defines the job must set --expect to the number of shards. A shard may be empty. With --test N%, each node holds out that percentage of its own rows. A node is rejected if another node already has the same rows.",
     job_target<&JobOptions::is_sharded>()},
    {"shard-id", "N", kNodeCommand, {}, "shards are identified only by their rows",
     "Number that distinguishes shards with identical rows. Shards with different numbers may "
     "contain the same rows, which are then counted once per shard.",
     member_target<&LearnOptions::shard_id>()},
    {"split", {}, kNodes, {}, "every node holds all rows",
     "Load only part of the data on each node. Pass the same files to every node, and set "
     "--expect to the number of nodes. This saves time and memory on large data sets.",
     job_target<&JobOptions::is_split>()},
    {"expect", "N", kNodes, "1", {},
     "Wait for N nodes before training starts. With --shard or --split, only nodes with --train "
     "are counted. A node that has --train defines the job, unless it is started with --join and "
     "without --expect. All nodes that define the job must use the same settings.",
     job_target<&JobOptions::expect>(), ValueRange{1, 1000}},
    {"loss-interval", kIntervalValue, kNodes, "1s", {},
     "Evaluate the model at this interval. The interval is either a time (1s) or a number of "
     "updates summed over all nodes (1000i). The model is also evaluated after 0.1, 0.2, 0.5, 1, "
     "2, 3, 4, 5, 10, 20, 50, 100 epochs and so on. Shorter intervals use more CPU.",
     job_target<&JobOptions::loss_interval>(), ValueRange{0.001, 24 * 3600}},
    {"broadcast-interval", kIntervalValue, kNodes, "5ms", {},
     "Send updates at this interval. The interval is either a time (5ms) or a number of local "
     "updates (200i). Longer intervals use less bandwidth, but require more epochs. If you "
     "specify a time, it is increased automatically when the run is large, long or overloaded. In "
     "sync mode, this option sets the round length (default 20ms). If you specify a number of "
     "updates, a sync run is reproducible as long as the same nodes take part.",
     job_target<&JobOptions::broadcast_interval>(), ValueRange{0.0001, 3600}},
    {"rate", "U", kNodes, {}, "no limit",
     "Limit a node to U rows per second. If all nodes in a run are limited, a node that joins "
     "without this option adopts the highest limit.",
     member_target<&NodeOptions::rate>(), ValueRange{0, 1e12, /*is_min_exclusive=*/true}},
    {"bandwidth", {"RATE", ValueKind::kBandwidth}, kNodes, {},
     "no limit for TCP, and 1Gbit for UDP",
     "Limit outgoing bits per second, as in 200Mbit. Use this to leave room for other traffic. "
     "The node adapts to slower links automatically. SGD updates use UDP, while transfers and "
     "exact passes use TCP. TCP traffic can use any bandwidth that UDP leaves free, and is always "
     "allowed at least half of the limit.",
     parsed_target<parse_bandwidth_option, &NodeOptions::bandwidth_bits_per_second>(),
     ValueRange{1e5, 1e12}},
    // Results.
    {"on-finish", "ACTION", kNodes, "exit", {},
     "What to do after the run: exit or serve. With serve, the node keeps answering HTTP requests.",
     member_target<&NodeOptions::on_finish>()},
    {"out", "DIR", kLearning, {}, "./hogwild-out/NAME. `train` has no default directory",
     "Directory for the model, reports and statistics. A node also writes its logs there, and "
     "each node of a local cluster uses its own subdirectory. Files from the previous run are "
     "moved to `earlier/`.",
     member_target<&ResultOptions::out>()},
    {"state", "DIR", kNodes, {}, "none",
     "Directory for checkpoints and the member list. With this option, a node can rejoin after a "
     "restart, and a run can resume after all nodes have stopped. If the job has already "
     "finished, running it again returns the saved result.",
     member_target<&NodeOptions::state>()},
    {"checkpoint-interval", kTimeValue, kNodes, "10s", {},
     "Time between checkpoints in --state. A node also saves a checkpoint when it leaves. With a "
     "shorter interval, less work is lost in a crash, but more is written to disk.",
     member_target<&NodeOptions::checkpoint_interval>(), ValueRange{0.1, 24 * 3600}},
    {"upload", {"URL|none", ValueKind::kUrl}, kLearning | kReportCommand, "none", {},
     "Upload statistics and logs to this server. Each file is sent with PUT URL/RUN-NAME, where "
     "RUN is the id of the run. If the server needs a password, write "
     "https://USER:PASSWORD@HOST. The "
     "variables http_proxy, https_proxy and no_proxy are respected. With `train`, this option "
     "requires --out, and no logs are sent.",
     parsed_target<parse_upload_url, &ResultOptions::upload>()},
    {"upload-model", {}, kLearning | kReportCommand, {}, "off",
     "Also upload model.bin and all_logs.txt.",
     member_target<&ResultOptions::upload_model>()},
    {"ca-file", kFileValue, kLearning | kReportCommand | kClients | kWatchCommand,
     {}, "SSL_CERT_FILE, or the system trust store",
     "PEM file with the CA certificates to trust for HTTPS.",
     member_target<&ResultOptions::ca_file, &ClientOptions::ca_file>()},
    {"model", kFileValue, kDataConvertCommand | kLearning | kPredictCommand, {}, "not written",
     "Write the model to this file. An existing file is never overwritten with an incomplete "
     "result. For `predict`, this is the model to read. `data convert` writes only the recipe, "
     "which maps columns and words to features.",
     member_target<&ResultOptions::model, &ModelOptions::model, &DataOptions::model>(),
     {}, kPredictCommand},
    {"weights-csv", kOutputFileValue, kLearning, {}, "not written",
     "Write the weights to this CSV file. For CSV and text input, the weights are labelled with "
     "column names and words.",
     member_target<&ResultOptions::weights>()},
    {"report", kOutputFileValue, kLearning | kPredictCommand | kReportCommand, {}, "not written",
     "Write a report as JSON, or as HTML for a .html file. The report contains the metrics and "
     "statistics.",
     member_target<&ResultOptions::report, &PredictOptions::report>()},
    // Predictions.
    {"data", kDataValue, kPredictCommand, {}, {},
     "Data to make predictions for. If the data has labels, the accuracy is also printed.",
     member_target<&InputOptions::data>(), {}, kPredictCommand},
    {"output", kOutputFileValue, kPredictCommand, {}, "standard output",
     "Output file; a .csv file includes the input columns. The output contains one prediction per "
     "input row.",
     member_target<&PredictOptions::output>()},
    {"keep", "COLUMN", kPredictCommand, {}, "all columns for a .csv or .tsv, otherwise none",
     "Copy only these input columns, such as id,url. Values stay unchanged, except that a "
     "spreadsheet formula gets a leading apostrophe. With this option, the output is always a "
     "table with a header, even on standard output.",
     parsed_target<parse_value<std::string>, &PredictOptions::kept_columns>()},
    {"top", "K", kPredictCommand, {}, "off",
     "Print the K most likely classes with probabilities. The predicted class always comes first, "
     "even if --threshold selected the less likely of two classes. Requires a model trained with "
     "the logistic loss.",
     member_target<&PredictOptions::top>(), ValueRange{1, 1'000'000}},
    {"scores", {}, kPredictCommand, {}, "labels",
     "Also print the scores. The score is `w*x + b`. For a multiclass model, LABEL:SCORE is "
     "printed for each class.",
     member_target<&PredictOptions::scores>()},
    {"probabilities", {}, kPredictCommand, {}, "off",
     "Also print LABEL:PROBABILITY for each class. Requires a model trained with the logistic "
     "loss.",
     member_target<&PredictOptions::probabilities>()},
    {"contributions", {}, kPredictCommand, {}, "off",
     "Also print each column's contribution to the score. The contributions of the columns, the "
     "column pairs and the intercept add up to the score. Requires a model trained on a table or "
     "on text. With --top, only the listed classes are explained.",
     member_target<&PredictOptions::contributions>()},
    {"words", "K", kPredictCommand, {}, "off",
     "Also print the top K words for and against the result. Each word or n-gram of the row's "
     "text has its part of the score. These parts and a rest add up to the text's contribution. "
     "With --top, each listed class is explained. Requires a model that reads text.",
     member_target<&PredictOptions::words>(), ValueRange{1, 1000}},
    {"binary-scores", {}, kPredictCommand, {}, "off",
     "Write only the scores, as binary doubles. The values are little-endian, and there is no "
     "header. Each row has one score, or one score per class for a multiclass model. With "
     "--contributions, each row's contributions follow its scores.",
     member_target<&PredictOptions::binary_scores>()},
    {"threshold", "P", kLearning | kPredictCommand | kExportCommand | kServeCommand, {},
     "as in the model, otherwise 0.5",
     "Probability threshold for the positive class. The positive class is predicted if its probability exceeds P. Lower P to predict the positive class more "
     "often, or raise P to predict it less often. With tags, P applies to each tag. The threshold "
     "is stored in the model. Requires the logistic loss.",
     job_target<&JobOptions::threshold, &ModelOptions::threshold>(),
     ValueRange{0, 1, /*is_min_exclusive=*/true}},
    {"keep-state", {}, kExportCommand, {}, "off",
     "Keep the training state, which --init needs. The training state can reveal training rows.",
     member_target<&ExportOptions::keeps_state>()},
    // HTTP.
    {"http-token-file", kFileValue, kNodes | kServeCommand | kClients | kWatchCommand,
     {},
     "a node generates a token, which stop and leave find on the same machine",
     "File with the HTTP token. Requests that change state need the token, and so does a download "
     "of the training state. Other users and machines also need it to see values from the rows, "
     "such as the model, its categories and its words.",
     member_target<&HttpServerOptions::http_token_file, &ClientOptions::http_token_file>()},
    {"http-host", "NAME", kNodes | kServeCommand, {}, "none",
     "Additional host name to accept in HTTP requests. For example, pass the name of a reverse "
     "proxy.",
     parsed_target<parse_host_name, &HttpServerOptions::http_hosts>()},
    {"http-cert", kFileValue, kNodes | kServeCommand, {}, "none",
     "Serve HTTPS with this PEM certificate and its chain. Requires --http-key. SIGHUP reloads "
     "both "
     "files.",
     member_target<&HttpServerOptions::http_cert>()},
    {"http-key", kFileValue, kNodes | kServeCommand, {}, "none",
     "PEM private key for --http-cert.",
     member_target<&HttpServerOptions::http_key>()},
    // Logs.
    {"log-level", "0..3", kLearning, "1", {},
     "Log verbosity. Level 0 shows warnings, the summary and links. Level 1 also shows progress, the current coordinator, and nodes joining, leaving or failing. Level 2 adds the details "
     "of the result, and all membership changes and elections. Level 3 adds rounds and every "
     "message sent or received.",
     member_target<&LogOptions::level>(), ValueRange{0, 3}},
    {"log-format", "FORMAT", kNodeCommand | kTrainCommand | kPredictCommand | kServeCommand | kExportCommand | kDataConvertCommand | kReportCommand, "text", {},
     "Log format: text or json. With json, each event or error is printed as one JSON object per "
     "line.",
     member_target<&LogOptions::format>()},
    {"log-file", kOutputFileValue, kLearning | kServeCommand, {}, "standard error",
     "Append the log to this file. `node` and `serve` reopen the file on SIGHUP, for log "
     "rotation. `train` and `local` still print their progress.",
     member_target<&LogOptions::file>()},
    // Other.
    {"exit-with-parent", {}, kNodeCommand | kTrainCommand | kPredictCommand | kServeCommand | kExportCommand | kDataConvertCommand | kReportCommand, {}, "off",
     "Exit when the parent process exits or is killed.",
     member_target<&CommonOptions::exits_with_parent>()},
    {"fault", "SPEC", kNodes, {}, "none",
     "Inject faults into incoming datagrams, for testing. For example: "
     "`drop=.1,dup=.05,reorder=.1,seed=7`.",
     hidden_target<parse_fault, &NodeOptions::fault>()},
    {"json", {}, kInfoCommand | kDataInfoCommand | kClients | kReportCommand | kPredictCommand | kEventPrinters, {}, "text",
     "Print JSON instead of text. `train`, `node` and `serve` print one object per event, as with "
     "--log-format json. The other commands print a single object. `predict` prints the report "
     "with the metrics, and writes the predictions to --output. Without --output, `predict` "
     "ignores a json setting that comes from the environment or a configuration file.",
     hidden_target<parse_json_switch, &CommonOptions::format>()},
    {"reason", "TEXT", kStopCommand, {}, "requested",
     "Reason to record in the reports, at most 200 bytes.",
     parsed_target<parse_stop_reason, &ClientOptions::reason>()},
    {"add-to", kFileValue, kKeygenCommand, {}, "none",
     "Key rotation, step 1: add a new key. The new key is used only for decryption at first. Copy "
     "the file to all nodes before the next step.",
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
