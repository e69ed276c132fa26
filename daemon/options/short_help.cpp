#include "daemon/options/help_text.hpp"

namespace hogwild::daemon {
namespace {

constexpr CommandMask kLocalClusters = kLocalCommand | kDemoCommand;
constexpr CommandMask kTrainers = kTrainCommand | kNodeCommand | kLocalClusters;
constexpr CommandMask kDataReaders = kDataInfoCommand | kDataConvertCommand;
constexpr CommandMask kViewers = kStatusCommand | kMembersCommand;
constexpr CommandMask kControllers = kStopCommand | kLeaveCommand;

// A text of up to 54 characters takes one line. A positional argument that is not listed here is
// shown with its full help.
// clang-format off
constexpr ShortHelp kShortHelp[] = {
    {"MODE", kLocalClusters, "async, or sync to train in rounds [async]"},
    {"NODES", kLocalClusters, "number of nodes [4]"},
    {"LEVEL", kLocalClusters, "verbosity, from 0 to 3 [1]"},
    {"label", kTrainers | kDataReaders, "CSV column to predict"},
    {"test", kTrainers, "test data, or a share of the rows, such as 10%"},
    {"model", kTrainers, "write the model to this file"},
    {"report", kTrainCommand, "write a report, as a web page if it ends in .html"},
    {"from", kTrainCommand | kPredictCommand | kDataReaders, "csv or text, if the file name does not show it"},
    {"columns", kTrainCommand | kDataReaders, "set the type of columns, such as id=ignored"},
    {"loss", kTrainCommand | kLocalClusters, "logistic, hinge, squared, ... [from the data]"},
    {"lambda", kTrainCommand, "L2 regularization strength [from the data]"},
    {"cv", kTrainCommand, "estimate the quality by cross-validation"},
    {"solver", kTrainers, "auto (SGD, then exact passes) or sgd"},
    {"epochs", kTrainers, "end SGD after E passes over the data"},
    {"max-time", kNodeCommand | kLocalClusters, "stop after this time, such as 60s"},
    {"rate", kLocalClusters, "limit each node to U rows per second"},
    {"join", kNodeCommand, "join the cluster of this node"},
    {"key-file", kNodeCommand, "key from `hogwild keygen`; needed between machines"},
    {"expect", kNodeCommand, "wait for N nodes before training [1]"},
    {"mode", kNodeCommand, "async, sync (in rounds) or idle [async]"},
    {"http", kNodeCommand, "address of the web page and API [127.0.0.1:7421]"},
    {"out", kNodeCommand | kLocalClusters, "directory for the report, the model and the logs"},
    {"output", kPredictCommand, "write to this file; a .csv keeps the input columns"},
    {"probabilities", kPredictCommand, "also print the probability of each class"},
    {"scores", kPredictCommand, "also print the scores"},
    {"label", kPredictCommand, "CSV column with the true labels [as in training]"},
    {"report", kPredictCommand, "write the accuracy and other metrics as JSON"},
    {"http", kServeCommand, "address to listen on [127.0.0.1:8080]"},
    {"http-host", kServeCommand, "host name that clients use, such as a proxy's"},
    {"http-cert", kServeCommand, "serve HTTPS with this PEM certificate"},
    {"http-key", kServeCommand, "PEM private key of the certificate"},
    {"json", kDataInfoCommand, "print JSON"},
    {"model", kDataConvertCommand, "save how columns and words become features"},
    {"recipe", kDataConvertCommand, "convert as for this model"},
    {"format", kViewers, "text or json [text]"},
    {"reason", kStopCommand, "stop reason to record in the reports"},
    {"http-token-file", kControllers, "the node's token; needed from another machine"},
    {"upload", kReportCommand, "upload the statistics and logs to this server"},
    {"upload-model", kReportCommand, "also upload the model"},
    {"ca-file", kViewers | kControllers | kWatchCommand, "CA certificates to trust for HTTPS"},
    {"add-to", kKeygenCommand, "rotation, step 1: add a new key"},
    {"promote-in", kKeygenCommand, "rotation, step 2: encrypt with the new key"},
    {"retire-in", kKeygenCommand, "rotation, step 3: remove the old keys"},
};
// clang-format on

}  // namespace

std::span<const ShortHelp> short_help_table() { return kShortHelp; }

}  // namespace hogwild::daemon
