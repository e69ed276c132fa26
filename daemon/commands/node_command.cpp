#include <fmt/format.h>
#include <malloc.h>
#include <unistd.h>

#include <exception>
#include <expected>
#include <filesystem>
#include <optional>
#include <string>
#include <utility>

#include "daemon/commands/commands.hpp"
#include "daemon/load/read_retry.hpp"
#include "daemon/load/startup_watchdog.hpp"
#include "daemon/load/warm_start.hpp"
#include "daemon/log/console.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/log/screen_gate.hpp"
#include "daemon/node/context/join_command.hpp"
#include "daemon/node/context/run_options.hpp"
#include "daemon/node/node.hpp"
#include "daemon/node/services/checkpoint_file.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/memory_limits.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/os/permissions/output_access.hpp"
#include "daemon/os/process.hpp"
#include "daemon/secrets/user_key.hpp"
#include "http/util/strings.hpp"
#include "sgd/cluster/start/stored_snapshot.hpp"

namespace hogwild::daemon {
namespace {

/// Returns true if the options name no other node, which could be waiting for this one.
bool starts_alone(const NodeOptions& options) {
  return options.join.empty() && options.learn.settings().expect <= 1;
}

DataResult<JobInputs> load_node_inputs(NodeOptions& options) {
  const StartupWatchdog watchdog(/*may_wait=*/starts_alone(options));
  return load_job_inputs(options.learn, make_run_options(options).defines_job());
}

/// Loads the checkpoint from the --state directory, or returns nullopt if there is none. Fails if
/// it is unreadable or belongs to another cluster. May set the cluster name in `options`.
std::expected<std::optional<sgd::Snapshot>, DataFailure> load_checkpoint(NodeOptions& options) {
  if (options.state.empty()) return std::nullopt;
  const auto path = checkpoint_path(options.state);
  // If the read hangs, the watchdog ends a node that other nodes may be waiting for.
  const StartupWatchdog watchdog(/*may_wait=*/starts_alone(options));
  auto file = read_with_retries([&] { return read_checkpoint(path); });
  if (!file) return bad_data(file.error());
  if (!*file) return std::nullopt;

  // This node would take its cluster name from the node that it joins. Take the name from the
  // checkpoint instead, so that the saved run cannot reach another cluster.
  if (options.adopts_cluster_name) {
    options.cluster = (*file)->cluster;
    options.adopts_cluster_name = false;
  }
  if ((*file)->cluster != options.cluster) {
    return data_failure(kRefused, fmt::format("{0} belongs to cluster {1}, but this is cluster "
                                              "{2}; use --cluster {1} or a different --state",
                                              path.string(), (*file)->cluster, options.cluster));
  }

  auto checkpoint = sgd::decode_stored_snapshot((*file)->version, std::move((*file)->content));
  if (!checkpoint) {
    return data_failure(kBadData, fmt::format("{}: {}", path.string(), kNewerCheckpointMessage));
  }
  return checkpoint;
}

/// Shows a node's progress on a terminal by running `hogwild watch` on a thread. Does nothing if
/// the output is a pipe or a file, which get the plain log.
class TerminalView {
 public:
  /// Sets `hooks` so that the node passes its port to the view, and modifies `options` so that the
  /// node does not log what the view prints.
  TerminalView(NodeOptions& options, NodeHooks& hooks) {
    const LogOptions& log = options.log;
    if (log.is_watched || !log.file.empty() || options.sources.contains("log-format")) return;
    if (!terminal_width(STDOUT_FILENO) || !terminal_width(STDERR_FILENO)) return;

    // A background job must not draw on the terminal.
    const pid_t foreground_group = ::tcgetpgrp(STDOUT_FILENO);
    options.log.has_viewer = foreground_group <= 0 || foreground_group == ::getpgrp();
    options.log.is_watched = true;
    options.log.screen_gate = screen_gate_;

    hooks.on_join = print_join;
    hooks.on_end = [this](const http::NodeStatus& status) { last_status_ = status; };
    hooks.on_start = [this, &options](const NodeOptions& started, std::string_view /*id*/) {
      on_node_started(options, started);
    };
  }

  /// Prints how the node has ended, unless the watcher has done so. REQUIRES: its ports are closed.
  void finish(int exit_code) {
    stop_.request_stop();
    if (!watcher_.valid()) return;
    const bool has_printed_result = watcher_.get().exit_code.has_value();
    if (has_printed_result) return;

    screen_gate_->close();
    if (last_status_.result) {
      print_summary(stdout, last_status_.summary);
      return;
    }

    if (is_failure(exit_code) || !last_status_.run.id || directory_.empty()) return;
    print_prose(stdout,
                last_status_.node.name +
                    " left before the run was over; the run continues if other nodes remain");
    print_to(stdout, "files     {}\n", directory_.string());
  }

 private:
  /// Starts to follow the node, whose actual name and ports are in `started`.
  void on_node_started(const NodeOptions& options, const NodeOptions& started) {
    print_to(stdout, "{}  {}\n", started.name, started.http_url());
    if (started.join.empty()) print_join_advice(started);
    if (!options.log.has_viewer) {
      print_to(stdout, "To follow the run: hogwild watch\n");
      return;
    }

    if (started.mode != NodeMode::kIdle) directory_ = started.out;
    HostPort node = started.http;
    if (node.is_any_address()) node.host = "127.0.0.1";
    watcher_ = watch_own_nodes(options, {node}, {.stop = stop_.get_token()});
  }

  /// Prints that the node has joined `cluster`, in place of the live line.
  static void print_join(std::string_view cluster) {
    ::flockfile(stdout);  // The watcher thread must not draw between the two calls.
    redraw_line(stdout);
    print_prose(stdout, fmt::format("Joined the cluster \"{}\"", http::to_printable(cluster)));
    ::funlockfile(stdout);
  }

  /// Prints how other nodes can join the first node of a cluster.
  static void print_join_advice(const NodeOptions& started) {
    print_to(stdout, "Add a node: hogwild {}\n",
             format_join_arguments(started, started.advertise->text()));

    const bool is_address_default = !started.sources.contains("gossip");
    if (!started.advertise->is_loopback()) {
      if (!started.key_file.empty()) {
        print_to(stdout, "To add a node on another machine, copy the key file there first.\n");
      }
    } else if (is_address_default && started.wants_user_key()) {
      print_prose(stdout, "To add other machines, start all nodes with the same --key-file.");
    }

    // The first node of a cluster is expected at the default port, so warn if it is elsewhere.
    const bool has_moved_port = is_address_default && started.gossip.port != kDefaultGossipPort;
    if (!has_moved_port) return;
    print_prose(stdout,
                fmt::format("Port {} is in use, perhaps by another node. This node starts a "
                            "separate cluster. To join that node instead, run:\t"
                            "hogwild node --join localhost",
                            kDefaultGossipPort));
  }

  std::shared_ptr<ScreenGate> screen_gate_ = std::make_shared<ScreenGate>();
  std::stop_source stop_;
  std::future<WatchOutcome> watcher_;
  http::NodeStatus last_status_;
  std::filesystem::path directory_;
};

/// Returns the keys of --key-file, no key with --insecure, and otherwise the key of this user.
std::expected<KeyRing, std::string> load_cluster_keys(const NodeOptions& options) {
  if (!options.key_file.empty()) return read_key_file(options.key_file);
  if (options.insecure) return KeyRing();
  return provide_user_key();
}

/// Runs `node`, and returns its exit code. An exception terminates the process immediately, because
/// other threads may still be using the node.
int run_event_loop(Node& node, Logging& log) {
  try {
    return node.run();
  } catch (const std::exception& error) {
    log.drain();
    ::_exit(report_error("node", describe_exception(error), kFailed));
  }
}

/// Runs a node until it has left the cluster, and returns the exit code.
/// REQUIRES: SIGHUP is blocked.
int run_job(NodeOptions& options, NodeHooks hooks, Logging& log, JobInputs inputs) {
  auto keys = load_cluster_keys(options);
  if (!keys) return report_error("node", keys.error(), kUsage);

  auto checkpoint = load_checkpoint(options);
  if (!checkpoint) {
    return report_error("node", "--state " + checkpoint.error().message.text,
                        checkpoint.error().exit_code);
  }

  if (*checkpoint) {
    // Other shards may replace a finished run, and their new run must use the present rules.
    const auto& [spec, state] = **checkpoint;
    if (!spec.settings.is_sharded || !state.final_record) inputs.saved = SavedReading::of(spec);
  }
  if (options.cannot_check_min_loss() && !*checkpoint) {
    return report_error("node", kMinLossRequirement, kUsage);
  }
  if (options.lacks_shard_count()) {
    if (!*checkpoint) return report_error("node", kShardCountRequirement, kUsage);
    options.learn.job.expect = (*checkpoint)->spec.settings.expect;
  }

  std::unique_ptr<Node> node;
  try {
    node = std::make_unique<Node>(options, std::move(hooks), std::move(*keys),
                                  std::move(*checkpoint), log, std::move(inputs));
  } catch (const std::invalid_argument& error) {
    return report_error("node", error.what(), kUsage);
  } catch (const std::exception& error) {
    log.drain();
    return report_error("node", describe_exception(error), kFailed);
  }

  // SIGHUP has a handler only while the node exists.
  set_sighup_blocked(false);
  const int exit_code = run_event_loop(*node, log);
  set_sighup_blocked(true);
  return exit_code;
}

}  // namespace

// Sets up the process of one cluster member, and runs that member. `loaded` is null, unless
// `hogwild local` has loaded the inputs before it forked this process.
int run_node(NodeOptions options, NodeHooks hooks, const JobInputs* loaded) {
  // Faulting in new pages costs more than the work done on them, so keep freed memory for reuse.
  // With one arena, each thread can reuse what other threads have freed. Only blocks of at least 32
  // MiB, and more than 64 MiB of free heap, go back to the system.
  mallopt(M_ARENA_MAX, 1);
  mallopt(M_MMAP_THRESHOLD, 32 << 20);
  mallopt(M_TRIM_THRESHOLD, 64 << 20);

  // SIGHUP makes a node reopen its log. Block it until the node has installed its handler.
  set_sighup_blocked(true);
  const auto watchdog = start_memory_watchdog();

  TerminalView view(options, hooks);
  auto log = Logging::open(options.log);
  if (!log) return report_error("node", log.error(), kUsage);

  warn_if_not_private(options.http_token_file, **log);
  warn_if_not_private(options.http_key, **log);
  if (!options.key_file.empty() || !options.http_token_file.empty() || !options.http_key.empty()) {
    protect_secrets();
  }

  const bool reads_training_files = !options.learn.train.empty() && options.mode != NodeMode::kIdle;
  if (!reads_training_files || options.learn.job.is_sharded == true) record_foreign_input();

  const auto inputs = loaded != nullptr ? *loaded : load_node_inputs(options);
  if (!inputs) return report_error("node", inputs.error().message, inputs.error().exit_code);
  const int exit_code = run_job(options, std::move(hooks), **log, *inputs);
  view.finish(exit_code);
  return exit_code;
}

}  // namespace hogwild::daemon
