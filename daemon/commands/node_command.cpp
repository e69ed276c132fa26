#include <fcntl.h>
#include <fmt/format.h>
#include <malloc.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <exception>
#include <expected>
#include <filesystem>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "daemon/commands/commands.hpp"
#include "daemon/load/training_data.hpp"
#include "daemon/load/warm_start.hpp"
#include "daemon/log/console.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/node/context/join_command.hpp"
#include "daemon/node/node.hpp"
#include "daemon/node/services/checkpoint_file.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/memory_limits.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/os/output_file.hpp"
#include "daemon/os/process.hpp"
#include "sgd/data/data_source.hpp"
#include "sgd/data/io/input_file.hpp"

namespace hogwild::daemon {
namespace {

/// Loads the checkpoint from the --state directory, or returns nullopt if there is none. Fails if
/// it is unreadable or belongs to another cluster. A node that would adopt the cluster name of a
/// seed takes that of the checkpoint instead, so that its run cannot reach another cluster.
std::expected<std::optional<sgd::Snapshot>, DataFailure> load_checkpoint(NodeOptions& options) {
  if (options.state.empty()) return std::nullopt;
  const auto path = checkpoint_path(options.state);
  auto file = read_checkpoint(path);
  if (!file) return std::unexpected(DataFailure{kBadData, file.error()});
  if (!*file) return std::nullopt;
  if (std::exchange(options.adopts_cluster_name, false)) options.cluster = (*file)->cluster;
  if ((*file)->cluster != options.cluster) {
    return std::unexpected(
        DataFailure{kRefused, fmt::format("{0} belongs to cluster {1}, but this is cluster {2}; "
                                          "expected --cluster {1}, or another --state",
                                          path.string(), (*file)->cluster, options.cluster)});
  }
  auto checkpoint = sgd::decode<sgd::Snapshot>((*file)->content);
  if (!checkpoint) {
    return std::unexpected(DataFailure{
        kBadData,
        path.string() +
            ": this version of hogwild cannot read the checkpoint; remove it to start over"});
  }
  return checkpoint;
}

/// Shows a node's progress on a terminal by running `hogwild watch` in a child process. Does
/// nothing if the output is a pipe or a file, which get the plain log.
class TerminalView {
 public:
  /// Modifies `options` so that the node passes its port to the view, and does not log what the
  /// view prints. REQUIRES: the process is single-threaded, because this forks.
  explicit TerminalView(Options& options) {
    const LogOptions& log = options.log;
    if (log.is_watched || !log.file.empty() || options.explicit_options.contains("log-format"))
      return;
    if (!terminal_size(STDOUT_FILENO) || !terminal_size(STDERR_FILENO)) return;
    const pid_t foreground = ::tcgetpgrp(STDOUT_FILENO);
    if (foreground > 0 && foreground != ::getpgrp()) {  // A background job must not draw.
      options.log.is_watched = true;
      options.on_start = [](const NodeOptions& started) {
        print_addresses(started);
        print_to(stdout, "To follow the run: hogwild watch\n");
      };
      return;
    }
    int port[2];
    if (::pipe2(port, O_CLOEXEC) != 0) return;
    watcher_ = start_child([&options, &port]() -> int {
      ::close(port[1]);
      HostPort node{options.http.is_any_address() ? "127.0.0.1" : options.http.host};
      if (::read(port[0], &node.port, sizeof node.port) != sizeof node.port) return kFailed;
      const int exit_code = watch_local_nodes(options, {node});
      if (has_run_result(exit_code) && options.on_finish == OnFinish::kServe) {
        print_to(stdout, "Serving the result; Ctrl-C ends it\n");
      }
      return exit_code;
    });
    ::close(port[0]);
    options.log.is_watched = options.log.has_viewer = watcher_ > 0;
    options.on_start = [this, pipe = port[1]](const NodeOptions& started) {
      name_ = started.name;
      directory_ = started.out;
      print_addresses(started);
      std::fflush(stdout);
      static_cast<void>(!::write(pipe, &started.http.port, sizeof started.http.port));
      ::close(pipe);
    };
  }
  /// Waits up to two seconds for the view to print the result, then stops it. If the node was
  /// interrupted before the run ended, prints where its files are.
  void finish(int exit_code) const {
    if (watcher_ <= 0) return;
    std::error_code error;
    const bool has_result = last_write_time(directory_ / "model.bin", error) >= started_at_;
    for (int remaining = exit_code == kDone || has_result ? 200 : 0; remaining > 0; --remaining) {
      if (::waitpid(watcher_, nullptr, WNOHANG) != 0) return;
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    ::kill(watcher_, SIGTERM);
    ::waitpid(watcher_, nullptr, 0);
    redraw_line(stdout);  // Erase the live line.
    if (exit_code != kInterrupted && exit_code != kTerminated) return;
    if (last_write_time(directory_ / "report.html", error) < started_at_) return;  // No run began.
    print_prose(stdout, fmt::format("{} left before the run was over; {}", name_,
                                    has_result ? "it has written the model so far"
                                               : "any other nodes continue"));
    print_to(stdout, "files     {}\n", directory_.string());
  }

 private:
  static void print_addresses(const NodeOptions& started) {
    print_to(stdout, "{}  {}\n", started.name, started.http_url());
    print_to(stdout, "Add a node: hogwild {}\n",
             format_join_arguments(started, started.advertise->text()));
    if (!started.advertise->is_loopback()) {
      if (!started.key_file.empty()) print_to(stdout, "On another machine, copy the key first.\n");
    } else if (!started.explicit_options.contains("gossip") && !started.insecure &&
               started.key_file.empty()) {
      print_prose(stdout, "To add other machines, start all nodes with the same --key-file.");
    }
    if (!started.join.empty() || started.explicit_options.contains("gossip") ||
        started.gossip.port == kDefaultGossipPort) {
      return;
    }
    print_prose(
        stdout,
        fmt::format(
            "Port {} is in use, perhaps by a node from an earlier run; --join localhost would join "
            "that node",
            kDefaultGossipPort));
  }

  std::filesystem::file_time_type started_at_ = std::filesystem::file_time_type::clock::now();
  pid_t watcher_ = 0;
  std::string name_;
  std::filesystem::path directory_;
};

/// Runs a node until it has left the cluster, and returns the exit code.
/// REQUIRES: SIGHUP is blocked.
int run_job(NodeOptions& options, Logging& log, JobInputs inputs) {
  KeyRing keys;
  if (!options.key_file.empty()) {
    auto read = read_key_file(options.key_file);
    if (!read) return report_error("node", read.error(), kUsage);
    keys = std::move(*read);
  }
  auto checkpoint = load_checkpoint(options);
  if (!checkpoint) {
    return report_error("node", "--state " + checkpoint.error().message.text,
                        checkpoint.error().exit_code);
  }
  std::unique_ptr<Node> node;
  try {
    node = std::make_unique<Node>(options, std::move(keys), std::move(*checkpoint), log,
                                  std::move(inputs));
  } catch (const std::exception& error) {
    log.drain();
    return report_error("node", error.what(), kFailed);
  }
  set_sighup_blocked(false);
  const int exit_code = node->run();
  set_sighup_blocked(true);
  return exit_code;
}

}  // namespace

int run_node(Options options, const JobInputs* loaded) {
  // Faulting in new pages costs more than the work done on them. So the workers reuse the memory of
  // the loader's threads, and each sum reuses that of the last. Larger amounts go back to the
  // system.
  mallopt(M_ARENA_MAX, 1);
  mallopt(M_MMAP_THRESHOLD, 32 << 20);
  mallopt(M_TRIM_THRESHOLD, 64 << 20);
  // SIGHUP makes a node reopen its log. Block it until the node has installed its handler.
  set_sighup_blocked(true);
  const auto watchdog = start_memory_watchdog();
  if (options.learn.exits_with_parent) exit_with_parent();
  TerminalView view(options);
  auto log = Logging::open(options.log);
  if (!log) return report_error("node", log.error(), kUsage);
  for (const auto& path : {options.model, options.weights}) {  // Fail now, not after the run.
    if (const auto file = OutputFile::open_optional(path); !file) {
      return report_error("node", file.error(), kFailed);
    }
  }
  warn_if_not_private(options.http_token_file, **log);
  warn_if_not_private(options.http_key, **log);
  if (!options.key_file.empty() || !options.http_token_file.empty() || !options.http_key.empty()) {
    protect_secrets();
  }
  const auto inputs =
      loaded != nullptr ? *loaded : load_job_inputs(options.learn, options.explicit_options);
  if (!inputs) return report_error("node", inputs.error().message, inputs.error().exit_code);
  const int exit_code = run_job(options, **log, *inputs);
  view.finish(exit_code);
  return exit_code;
}

}  // namespace hogwild::daemon
