#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <boost/thread/synchronized_value.hpp>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <mutex>
#include <optional>
#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include "daemon/commands/commands.hpp"
#include "daemon/commands/local/node_group.hpp"
#include "daemon/commands/local/parent_signals.hpp"
#include "daemon/commands/local/shared_inputs.hpp"
#include "daemon/commands/local/suggestions.hpp"
#include "daemon/log/console.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/log/screen_gate.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/os/process.hpp"
#include "daemon/os/thread_limits.hpp"
#include "daemon/report/run_files.hpp"
#include "daemon/secrets/user_key.hpp"
#include "http/util/strings.hpp"
#include "sgd/base/block_hash.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/cluster/member/local_member.hpp"
#include "sgd/job/options/settings.hpp"

namespace hogwild::daemon {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

/// How long the nodes may take to exit after SIGTERM, before they are killed.
constexpr seconds kShutdownTimeout{15};
/// How often the nodes are checked for hangs.
constexpr milliseconds kHangCheckInterval{250};

/// Returns the word that tells the user which termination `signal` has arrived.
const char* describe_termination(int signal) {
  if (signal == SIGINT) return "Interrupted";
  return signal == SIGHUP ? "Hung up" : "Terminated";
}

/// Returns `path` relative to the working directory if it lies in there, and otherwise unchanged.
std::string shorten_path(const std::string& path) {
  std::error_code error;
  const std::string prefix = std::filesystem::current_path(error).string() + '/';
  return !error && path.starts_with(prefix) ? path.substr(prefix.size()) : path;
}

/// Implements `hogwild local`: loads the data once, forks the nodes, prints their progress, and
/// waits for them to exit. With --split, the nodes read the data themselves, as separate nodes do.
///
/// Nodes that the user has added may outlive all of these. They know nothing of --out, --model and
/// --upload. So this process then forks an observer, an
/// idle member that receives the result like any other, and delivers it.
class LocalCluster {
 public:
  explicit LocalCluster(const LocalOptions& options)
      : options_(options.node),
        node_count_(options.node_count),
        first_port_(options.first_port),
        nodes_(options.node_count) {
    options_.log.screen_gate = share_with_children<ScreenGate>();
  }

  /// Runs the cluster until all nodes have exited or a signal arrives. Returns the exit code.
  int run() {
    if (const auto locked = lock_output_directory(); !locked) {
      return report_error("local", locked.error(), kFailed);
    }
    apply_cluster_defaults();
    print_introduction();

    auto inputs = load_shared_inputs(options_, {node_count_, thread_count(0)});
    if (!inputs) return report_error("local", inputs.error().message, inputs.error().exit_code);
    inputs_ = std::move(*inputs);

    // If only some nodes could start their threads, they would wait for the other nodes forever.
    if (const auto valid = validate_node_tasks(node_count_); !valid) {
      return report_error("local", valid.error(), kFailed);
    }

    const int start_code = start_nodes();
    if (start_code == kDone && !has_termination_signal()) {
      suggestions_.emplace(options_, nodes_, !inputs_.loaded);
      suggestions_->print_nodes();
      if (options_.log.level > 0) suggestions_->print_commands();
      follow_nodes();
      if (needs_observer() && start_observer()) follow_nodes();
    }

    const int received_signal = stop_nodes();  // 0 if no termination signal has arrived.
    return start_code == kDone ? finalize(received_signal) : start_code;
  }

 private:
  /// Locks the output directory for this run. If another run holds the lock, appends a number to
  /// the directory's name.
  std::expected<void, std::string> lock_output_directory() {
    const std::filesystem::path requested = options_.out.empty() ? "hogwild-out" : options_.out;
    options_.out = requested;
    for (int number = 2;; ++number) {
      auto locked = DirectoryLock::acquire(options_.out);
      if (locked) {
        out_lock_.emplace(std::move(*locked));
        break;
      }
      if (!locked.error().is_in_use) return std::unexpected(locked.error().message);
      options_.out = fmt::format("{}-{}", requested.string(), number);
    }

    if (options_.out != requested) {
      print_prose(
          stdout,
          fmt::format("Another run is using {}; the results of this run will be written to {}",
                      requested.string(), options_.out.string()));
    }
    return {};
  }

  /// Sets the defaults that depend on the number of nodes and on this machine.
  void apply_cluster_defaults() {
    // Each run gets its own cluster name, so it never merges with another run on the same ports.
    if (!options_.sources.contains("cluster")) options_.cluster = "local-" + make_cluster_suffix();

    sgd::JobOptions& job = options_.learn.job;
    // With --expect, each node defines the job itself, instead of adopting it from the first node.
    if (!job.expect) job.expect = static_cast<unsigned>(nodes_.size());
    cpus_ = options_.sources.contains("threads") ? 0 : options_.learn.threads;
  }

  /// Returns a text that identifies this cluster. A checkpoint is tied to the name of its cluster,
  /// so with --state the text must be the same on every start.
  [[nodiscard]] std::string make_cluster_suffix() const {
    if (options_.state.empty()) return std::to_string(::getpid());
    std::error_code error;
    const auto first_state =
        std::filesystem::absolute(options_.state / "node-1", error).lexically_normal();
    return sgd::hash_text(first_state.string());
  }

  /// Tells the user what is about to start, and where its results will be uploaded.
  void print_introduction() const {
    print_prose(stdout, fmt::format("Starting {} in {} mode, with {} each, on {}",
                                    sgd::format_count(nodes_.size(), "node"),
                                    options_.mode == NodeMode::kSync ? "sync" : "async",
                                    sgd::format_count(thread_count(0), "thread"),
                                    shorten_path(options_.learn.train)));
    if (options_.upload) {
      const char* const files =
          options_.upload_model ? "The model, statistics and logs" : "Statistics and logs";
      print_prose(stdout,
                  fmt::format("{} will be uploaded to {}; use --upload none to prevent that", files,
                              options_.upload->text()));
    }
    std::fflush(stdout);
  }

  /// Returns a node's thread count. If the CPUs do not divide evenly, the first nodes get one more.
  [[nodiscard]] unsigned thread_count(std::size_t node) const {
    if (cpus_ == 0) return options_.learn.threads;
    const auto count = static_cast<unsigned>(nodes_.size());
    return std::max(1U, cpus_ / count + (node < cpus_ % count ? 1U : 0U));
  }

  // ── Nodes ──

  /// Starts the first node, then all the others, which join through it. Returns an exit code.
  int start_nodes() {
    signals_.block();

    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      if (has_termination_signal()) break;
      if (!fork_node(i, make_node_options(i), inputs_)) {
        return report_error("local",
                            "cannot start another process; use fewer nodes, or raise the limit on "
                            "processes (ulimit -u or pids.max)",
                            kFailed);
      }

      // Wait for the first node, because the others need its port. Those then start in parallel,
      // with one wait for all of them after the last fork.
      const bool is_first_or_last = i == 0 || i + 1 == nodes_.size();
      if (is_first_or_last) {
        if (const auto early_exit_code = wait_until_started(i + 1)) return *early_exit_code;
      }
    }
    return kDone;
  }

  /// Starts the process of the node `index`, and returns true if that has worked.
  /// REQUIRES: this process has no other thread.
  bool fork_node(std::size_t index, const NodeOptions& options, const JobInputs& inputs) {
    NodeProcess& node = nodes_[index];
    node.pid = start_child([&] {
      signals_.restore_mask();
      // The user has chosen --out, but not the node's directory in it.
      if (const std::error_code error = remove_link(options.out)) {
        const std::string reason = ": cannot remove this link: " + error.message();
        return report_error("local", options.out.string() + reason, kFailed);
      }
      return run_or_report([&] { return run_node(options, nodes_.make_hooks(index), &inputs); });
    });
    return node.pid > 0;
  }

  /// Waits until the first `count` nodes listen, or a termination signal arrives. If a node exits
  /// instead, returns its exit code; that node has already printed the reason.
  std::optional<int> wait_until_started(std::size_t count) {
    for (const NodeProcess& node : nodes_ | std::views::take(count)) {
      while (node.facts->gossip_port == 0 && !has_termination_signal()) {
        if (node.exit_code) return node.exit_code;
        wait(milliseconds(1));
        nodes_.resume_suspended_nodes();
      }
    }
    return std::nullopt;
  }

  /// Returns the options of the node `index`, with its own name, directories and ports.
  [[nodiscard]] NodeOptions make_node_options(std::size_t index) const {
    NodeOptions node = options_;
    node.name = nodes_[index].name;
    node.out = options_.out / node.name;
    if (!options_.state.empty()) node.state = options_.state / node.name;
    node.learn.threads = thread_count(index);

    // This process prints the progress and the result, so the nodes leave those out.
    node.log.is_watched = node.log.has_viewer = true;
    node.log.prefix = node.name + " | ";

    // Each node takes two adjacent ports. Port 0 lets the system choose.
    const unsigned first = first_port_;
    node.gossip.port = static_cast<std::uint16_t>(first == 0 ? 0 : first + 2 * index);
    node.http.port = static_cast<std::uint16_t>(first == 0 ? 0 : first + 2 * index + 1);
    if (index > 0) node.join = {{"127.0.0.1", nodes_[0].facts->gossip_port.load()}};
    // Be slow to warn of a failed join: the first node competes for the CPUs with all starting
    // nodes.
    node.join_warning_delay = seconds(30);
    return node;
  }

  // ── Following the run ──

  /// Prints the progress of the run until all nodes have exited, or a termination signal arrives.
  void follow_nodes() {
    std::vector<HostPort> endpoints;
    for (const NodeProcess& node : nodes_) {
      endpoints.push_back({"127.0.0.1", node.facts->http_port});
    }
    stop_watcher_ = {};
    watcher_ = watch_own_nodes(
        options_, endpoints,
        {.stop = stop_watcher_.get_token(),
         .on_coordinator =
             [this](const std::string& name) { suggestions_->suggest_election(name); },
         .on_result = [this] { is_result_printed_ = true; },
         .on_members = [this](const auto& members) { record_members(members); },
         .has_exited = [this](std::size_t node) { return nodes_[node].facts->has_exited.load(); },
         .is_cut_off = [this](std::size_t node) { return nodes_.is_cut_off(node); },
         .history = watched_.history});

    while (!has_termination_signal() && nodes_.is_any_running() && !find_data_failure()) {
      if (has_run_ended() && options_.on_finish != OnFinish::kServe) nodes_.kill_cut_off_nodes();
      wait(kHangCheckInterval);

      if (!nodes_.has_run_started()) {
        nodes_.resume_suspended_nodes();
      } else if (should_kill_hung_nodes()) {
        for (NodeProcess& node : nodes_) node.kill_if_hung();
      }
    }
    if (!has_termination_signal()) join_watcher();
  }

  /// Returns true if hung nodes keep this process from exiting, or from starting the observer.
  /// Until then, they may wake up and rejoin.
  [[nodiscard]] bool should_kill_hung_nodes() const {
    if (has_run_ended()) return options_.on_finish != OnFinish::kServe;

    const auto is_lost = [](const NodeProcess& node) {
      return !node.is_running() || node.is_hung();
    };
    return !added_names_->empty() && std::ranges::all_of(nodes_, is_lost);
  }

  /// Returns the exit code of a node that has found the data or the options unusable before the
  /// run. The other nodes would only take over its rows, and find the same error.
  [[nodiscard]] std::optional<int> find_data_failure() const {
    if (nodes_.has_run_started()) return std::nullopt;
    for (const NodeProcess& node : nodes_) {
      if (node.exit_code == kBadData || node.exit_code == kUsage) return node.exit_code;

      // The nodes have equal options, so without a checkpoint only the data can prevent their run.
      if (node.exit_code == kRefused && !inputs_.loaded && options_.state.empty()) return kBadData;
    }
    return std::nullopt;
  }

  /// Returns true once a node has delivered a result. The watcher alone can miss that result, for
  /// example while it waits for a hung node.
  [[nodiscard]] bool has_run_ended() const {
    const auto has_result = [](const NodeProcess& node) { return node.facts->has_result.load(); };
    return is_result_printed_ || std::ranges::any_of(nodes_, has_result);
  }

  /// Ends the watcher thread if there is one, and keeps its outcome in watched_.
  void join_watcher() {
    stop_watcher_.request_stop();
    if (watcher_.valid()) watched_ = watcher_.get();
  }

  /// Returns the members that were live at the end of the watch, and that are no children of this
  /// process.
  [[nodiscard]] std::vector<http::MemberStatus> list_added_members() const {
    std::vector<http::MemberStatus> members = watched_.live_members;
    std::erase_if(members, [this](const auto& member) { return nodes_.is_own_node(member); });
    return members;
  }

  /// Records which of the `live_members` the user has added.
  void record_members(const std::vector<http::MemberStatus>& live_members) {
    std::vector<std::string> names;
    for (const http::MemberStatus& member : live_members) {
      if (!nodes_.is_own_node(member)) names.push_back(member.name);
    }
    added_names_ = names;
  }

  /// Returns true if all nodes of this process have gone without a result, but others remain.
  [[nodiscard]] bool needs_observer() const {
    return !has_termination_signal() && !has_run_ended() && !find_data_failure() &&
           !list_added_members().empty();
  }

  /// Starts the observer as the last of nodes_. Returns true once it listens.
  bool start_observer() {
    std::vector<std::string> names;
    std::vector<HostPort> seeds;
    for (const http::MemberStatus& member : list_added_members()) {
      names.push_back(member.name);
      if (const auto address = http::parse_destination(member.gossip)) seeds.push_back(*address);
    }
    print_prose(stdout,
                fmt::format("The original nodes are gone, and the run continues on {}. A node "
                            "named \"observer\" is joining to fetch the result; it does not train.",
                            fmt::join(names, ", ")));

    last_killed_.reset();
    nodes_.add("observer");
    if (!fork_node(nodes_.size() - 1, make_observer_options(std::move(seeds)), JobInputs())) {
      return false;
    }
    return !wait_until_started(nodes_.size()) && !has_termination_signal();
  }

  /// Returns the options of the observer, which joins through `seeds` and takes the job from them.
  [[nodiscard]] NodeOptions make_observer_options(std::vector<HostPort> seeds) const {
    NodeOptions observer = make_node_options(nodes_.size() - 1);
    observer.mode = NodeMode::kIdle;
    observer.is_observer = true;
    observer.learn.job = {};
    observer.state.clear();
    observer.join = std::move(seeds);
    observer.join_timeout = sgd::kDefaultJoinTimeout;  // A spare node would wait forever.

    // With these ports, the suggested commands and an open web page work again.
    observer.gossip.port = suggestions_->addressed_node().facts->gossip_port;
    observer.http.port = suggestions_->addressed_node().facts->http_port;
    return observer;
  }

  // ── Shutdown ──

  [[nodiscard]] bool has_termination_signal() const { return signals_.termination() != 0; }

  /// Waits up to `timeout` for a termination signal or a change in a node's state, and records it.
  void wait(milliseconds timeout) {
    std::fflush(stdout);
    const int signal = signals_.wait(timeout);
    if (signal == SIGCHLD) {
      update_node_states();
    } else if (signal == 0) {
      for (const NodeProcess& node : nodes_) node.facts->silence.advance(timeout);
    }
  }

  /// Updates the state of each node, and prints unexpected exits.
  void update_node_states() {
    for (NodeProcess& node : nodes_) {
      const bool has_exited = node.update_state();
      if (!has_exited || node.was_killed_as_hung) continue;

      const bool is_run_under_way = !nodes_.is_stopping() && watcher_.valid();
      if (node.facts->has_result || !is_run_under_way || find_data_failure()) continue;

      // The watcher reports a killed node when the other nodes notice its death. The last node has
      // to wait for finalize(), because added nodes may yet complete the run.
      const bool was_killed = node.exit_code > 128;
      if (was_killed && !nodes_.is_any_running()) {
        last_killed_ = node;
      } else if (!was_killed || options_.log.level == 0) {
        print_early_exit(node);
      }
    }
  }

  /// Prints that `node` has exited without a result, in place of a terminal's live line.
  static void print_early_exit(const NodeProcess& node) {
    if (terminal_width(STDOUT_FILENO)) redraw_line(stdout);
    print_to(stdout, "{} ended without a result (exit code {})\n", node.name, *node.exit_code);
  }

  /// Says what becomes of the run and its model if the nodes of this process leave now.
  [[nodiscard]] std::string describe_stop() const {
    if (has_run_ended()) return "stopping the nodes";

    if (const std::vector<std::string> added = added_names_.get(); !added.empty()) {
      return fmt::format(
          "leaving the run to the nodes that you have added ({}); no model will be saved here",
          sgd::format_short_list(added));
    }
    if (!nodes_.has_run_started()) return "stopping the nodes";
    return "stopping the nodes; the model trained so far will be saved";
  }

  /// Makes the remaining nodes leave, and kills them after a timeout or a second Ctrl-C. Returns
  /// the termination signal that had arrived before, or 0.
  int stop_nodes() {
    stop_watcher_.request_stop();
    const int signal = signals_.termination();
    if (signal != 0) {
      print_prose(stdout, fmt::format("\n{}: {}", describe_termination(signal), describe_stop()));
    }

    // Signals arrive one by one. Without the flag, the first node could hand the run over to a node
    // that has not got its signal yet, and so write no model.
    nodes_.announce_stop();
    signal_nodes_and_wait(SIGTERM);

    if (signals_.should_abort()) print_to(stdout, "\nAborted: killing the nodes\n");
    signals_.reset_abort();  // Wait for the killed nodes, unless the user presses Ctrl-C yet again.
    signal_nodes_and_wait(SIGKILL);
    return signal;
  }

  /// Sends `signal` to the running nodes. Waits until they have exited, kShutdownTimeout has
  /// passed, or the user presses Ctrl-C again.
  void signal_nodes_and_wait(int signal) {
    for (const NodeProcess& node : nodes_) node.send(signal);

    const auto deadline = std::chrono::steady_clock::now() + kShutdownTimeout;
    while (nodes_.is_any_running() && !signals_.should_abort() &&
           std::chrono::steady_clock::now() < deadline) {
      end_hung_nodes();
      wait(kHangCheckInterval);
    }
  }

  /// Keeps hung nodes from delaying a shutdown. Their models are stale, so they are killed once
  /// another node has saved a model. If no other node is left to do that, they are resumed.
  void end_hung_nodes() {
    if (has_run_ended()) {
      for (NodeProcess& node : nodes_) node.kill_if_hung();
    } else if (std::ranges::none_of(nodes_, &NodeProcess::is_awake)) {
      for (const NodeProcess& node : nodes_) node.send(SIGCONT);
    }
  }

  /// Prints the result of the run, unless the watcher thread has done so. Returns the exit code of
  /// the most successful node, or 128 + `signal` if a signal has stopped the cluster. As for a
  /// single node, SIGTERM after the end of the run is not a failure.
  int finalize(int signal) {
    // The watcher returns an exit code only if it has seen and printed the result.
    join_watcher();
    const std::optional<int> watched_code = watched_.exit_code;

    // The most successful node has a result, and among those nodes the lowest exit code.
    const auto best = std::ranges::min_element(nodes_, {}, [](const NodeProcess& node) {
      return std::pair(!node.facts->has_result, node.exit_code);
    });
    const bool has_result = best->facts->has_result;
    if (has_result && !watched_code) {
      ReportOptions report;
      report.out = options_.out / best->name;
      static_cast<void>(run_report(report));
    }
    nodes_.print_hung();

    const bool is_terminated_after_run = signal == SIGTERM && has_run_ended();
    if (signal != 0 && !is_terminated_after_run) return 128 + signal;
    // If all nodes were killed after the result, their exit codes say nothing about the run.
    const bool were_all_killed = !has_result || best->was_killed_as_hung;
    if (were_all_killed && watched_code) return *watched_code;
    if (has_result) return best->exit_code.value_or(kFailed);

    if (const auto failure = find_data_failure()) return *failure;
    if (last_killed_) print_early_exit(*last_killed_);
    // An idle node exits with 0 when it is told to leave, but without a result that is no success.
    return best->exit_code > kDone ? *best->exit_code : kFailed;
  }

  NodeOptions options_;        ///< The options that all nodes have in common.
  const unsigned node_count_;  ///< Does not count the observer.
  const unsigned first_port_;
  JobInputs inputs_;
  std::optional<DirectoryLock> out_lock_;
  NodeGroup nodes_;
  std::optional<NodeProcess> last_killed_;  ///< The last running node, if a signal has ended it.
  unsigned cpus_ = 0;  ///< The CPUs to divide among the nodes; 0 if --threads was given.
  ParentSignals signals_;
  std::optional<Suggestions> suggestions_;       ///< Set once the nodes have started.
  std::atomic<bool> is_result_printed_ = false;  ///< Set by the watcher thread.
  boost::synchronized_value<std::vector<std::string>, std::mutex> added_names_;  ///< Likewise.
  std::stop_source stop_watcher_;
  std::future<WatchOutcome> watcher_;
  WatchOutcome watched_;  ///< The outcome of the last watch that has ended.
};

}  // namespace

int run_local(const LocalOptions& options) {
  // Report a missing key once, instead of once for each node.
  if (options.node.wants_user_key()) {
    const auto key = provide_user_key();
    if (!key) return report_error("local", key.error(), kUsage);
  }
  return LocalCluster(options).run();
}

}  // namespace hogwild::daemon
