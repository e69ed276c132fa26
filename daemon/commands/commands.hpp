#pragma once

// daemon/commands/ contains the subcommands of the `hogwild` program.
//
// dispatch.cpp parses the command line into Options (daemon/options/) and calls one of the run_*()
// functions below. Each runs its command to completion and returns an ExitCode. Results go to
// standard output, and errors to standard error through report_error().
//
//   train, predict,         work on local files, without a network
//   export, info, data
//   serve                   answers HTTP requests with a saved model (daemon/serving/)
//   node                    runs one cluster member (daemon/node/)
//   local                   forks several nodes on this machine and follows their run
//   status, members,        are HTTP clients of a running node
//   stop, leave, watch
//   report                  prints or uploads the output directory of a finished run
//   keygen                  creates and rotates cluster keys
//
// The commands only connect the parts and print for the user. The algorithms are in sgd/.

#include <functional>
#include <future>
#include <stop_token>

#include "daemon/options/options.hpp"
#include "http/api/types.hpp"
#include "http/client/client.hpp"

namespace hogwild::daemon {

struct JobInputs;
struct NodeHooks;

/// Runs `hogwild train`, which trains a model on this machine. Returns the exit code.
int run_train(const TrainOptions& options);
/// Runs `hogwild predict`, which applies a saved model to a data set. Returns the exit code.
int run_predict(const PredictOptions& options);
/// Runs `hogwild serve`, which answers HTTP requests with a saved model. Returns the exit code.
int run_serve(const ServeOptions& options);
/// Runs `hogwild export`, which writes a saved model in another format. Returns the exit code.
int run_export(const ExportOptions& options);
/// Runs `hogwild info`, which describes a saved model. Returns the exit code.
int run_info(const InfoOptions& options);
/// Runs `hogwild data info` or `data convert`. Returns the exit code.
int run_data(const DataOptions& options);
/// Runs `hogwild status`, `members`, `stop` or `leave` against one node. Returns the exit code.
int run_client(ClientOptions options);
/// Runs `hogwild watch`, which prints a run's progress until the run ends. Returns the exit code.
int run_watch(const ClientOptions& options);
/// Runs `hogwild local`, which forks a cluster on this machine. Returns the exit code.
int run_local(const LocalOptions& options);
/// Runs `hogwild report`, which prints or uploads a finished run's files. Returns the exit code.
int run_report(ReportOptions options);
/// Runs `hogwild node`, a cluster member, until it shuts down. Returns the exit code.
/// `hogwild local` passes the inputs that it has `loaded`.
int run_node(NodeOptions options, NodeHooks hooks, const JobInputs* loaded = nullptr);
/// Runs `hogwild keygen`, which prints a new key or rotates a key file. Returns the exit code.
int run_keygen(const KeygenOptions& options);

/// Connects watch_own_nodes() to the command that has started the nodes.
struct WatchControl {
  /// Ends the watch. The last events of a node that has exited are still printed.
  std::stop_token stop{};
  /// Is called with the name of each coordinator that the watcher announces. May be empty.
  std::function<void(const std::string& name)> on_coordinator{};
  /// Called when the result has been printed. The upload may still be running. May be empty.
  std::function<void()> on_result{};
  /// Called with the live members, whenever a member has joined or gone.
  std::function<void(const std::vector<http::MemberStatus>&)> on_members{};
  /// Returns true if the node with this index has exited, so that its port may belong to another
  /// process. May be empty.
  std::function<bool(std::size_t node)> has_exited{};
  /// Returns true if the node with this index is on the smaller side of a network partition, and
  /// must not be followed. May be empty.
  std::function<bool(std::size_t node)> is_cut_off{};
  /// The evaluations that an earlier watch of the same run has seen, which are not printed again.
  std::vector<http::HistoryRow> history{};
};

/// Holds the last state of a run that a watcher has seen.
struct WatchOutcome {
  /// The exit code for the result that was printed. It is nullopt if the nodes exited without a
  /// result, or if the watch was stopped.
  std::optional<int> exit_code;
  std::vector<http::MemberStatus> live_members;  ///< As the last node that responded saw them.
  std::vector<http::HistoryRow> history;
};

/// Starts a thread that prints the progress of a run, as `hogwild watch` does. `nodes` are the HTTP
/// addresses of nodes that this program started with `options`. Trusts their --http-cert.
[[nodiscard]] std::future<WatchOutcome> watch_own_nodes(const NodeOptions& options,
                                                        std::vector<HostPort> nodes,
                                                        WatchControl control);

/// Returns the message of `error`, with a hint if the user may have given a wrong address.
[[nodiscard]] std::string describe_fetch_error(const http::FetchError& error);

/// Probes the default HTTP ports on 127.0.0.1 and returns the endpoint for a client command that
/// was given no address. Prefers a node with an active run, then a node that is waiting for a run,
/// then a node of the most recent finished run. Returns 127.0.0.1:7421 if no node responds.
[[nodiscard]] HostPort find_local_node();

}  // namespace hogwild::daemon
