#include <fcntl.h>
#include <fmt/format.h>
#include <malloc.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cmath>
#include <csignal>
#include <cstdio>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "daemon/commands/commands.hpp"
#include "daemon/load/training_data.hpp"
#include "daemon/load/warm_start.hpp"
#include "daemon/log/console.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/log/load_display.hpp"
#include "daemon/node/context/join_command.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/memory_limits.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/os/output_file.hpp"
#include "daemon/os/process.hpp"
#include "daemon/report/run_files.hpp"
#include "http/util/strings.hpp"
#include "sgd/data/data_source.hpp"
#include "sgd/job/settings.hpp"
#include "sgd/learn/rule/sums_layout.hpp"

namespace hogwild::daemon {
namespace {

using std::chrono::seconds;

/// How long the nodes may take to exit after SIGTERM, before they are killed.
constexpr seconds kShutdownTimeout{15};
/// How long the watcher may take to print the result after all nodes have exited.
constexpr seconds kResultTimeout{5};

// ── Processes ──

/// Starts and reaps child processes, which never outlive this process. Blocks SIGCHLD and the
/// termination signals, so that wait() can receive them synchronously.
class ChildProcesses {
 public:
  struct ChildExit {
    pid_t pid;
    int exit_code;  ///< As in a shell: 128 + N if killed by signal N.
  };

  ChildProcesses() = default;
  ChildProcesses(const ChildProcesses&) = delete;
  ChildProcesses& operator=(const ChildProcesses&) = delete;

  /// Must be called before start(). Until then, a termination signal ends this process at once.
  void block_signals() {
    ::sigemptyset(&blocked_signals_);
    for (const int signal : {SIGCHLD, SIGINT, SIGTERM, SIGHUP})
      ::sigaddset(&blocked_signals_, signal);
    ::sigprocmask(SIG_BLOCK, &blocked_signals_, &previous_mask_);
  }

  /// Forks a child that runs `work` and exits with its result. Returns the pid, or -1 on failure.
  pid_t start(const std::function<int()>& work) {
    const pid_t pid = start_child([&] {
      ::sigprocmask(SIG_SETMASK, &previous_mask_, nullptr);
      return work();
    });
    if (pid > 0) running_.push_back(pid);
    return pid;
  }

  /// Waits for the next child to exit. Returns nullopt if a termination signal arrives or `timeout`
  /// expires.
  std::optional<ChildExit> wait(std::optional<seconds> timeout = {}) {
    for (;;) {
      int status = 0;
      const pid_t pid = ::waitpid(-1, &status, WNOHANG);
      if (pid > 0) {
        if (std::erase(running_, pid) == 0) continue;  // Inherited across exec, as from <(zcat …).
        return ChildExit{pid, WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status)};
      }
      const timespec time{timeout.value_or(seconds(3600)).count(), 0};
      const int signal = ::sigtimedwait(&blocked_signals_, nullptr, &time);
      if (signal > 0 && signal != SIGCHLD) signal_ = signal;
      if (signal_ != 0 || (timeout && signal < 0 && errno == EAGAIN)) return std::nullopt;
    }
  }

  /// Sends SIGTERM to all children, so that nodes leave cleanly. Kills those that take too long.
  /// Returns the exit codes of the others.
  std::vector<int> stop() {
    std::vector<int> exit_codes;
    for (const pid_t pid : running_) ::kill(pid, SIGTERM);
    signal_ = 0;
    const auto deadline = std::chrono::steady_clock::now() + kShutdownTimeout;
    while (!running_.empty() && std::chrono::steady_clock::now() < deadline) {
      const auto exited = wait(seconds(1));
      if (exited) exit_codes.push_back(exited->exit_code);
      if (!exited && signal_ != 0) break;  // A second Ctrl-C.
    }
    for (const pid_t pid : running_) ::kill(pid, SIGKILL);
    while (!running_.empty() && ::waitpid(running_.back(), nullptr, 0) > 0) running_.pop_back();
    return exit_codes;
  }

  /// Returns true if a termination signal has arrived. Does not block.
  [[nodiscard]] bool is_stop_requested() {
    sigset_t stop_signals = blocked_signals_;
    ::sigdelset(&stop_signals, SIGCHLD);
    const timespec no_wait{};
    if (const int signal = ::sigtimedwait(&stop_signals, nullptr, &no_wait); signal > 0)
      signal_ = signal;
    return signal_ != 0;
  }
  [[nodiscard]] int signal() const { return signal_; }

 private:
  sigset_t blocked_signals_{};
  sigset_t previous_mask_{};
  std::vector<pid_t> running_;
  int signal_ = 0;  ///< The termination signal received, or 0.
};

// ── The cluster ──

/// The ports that a node listens on. The node sends them to this process through a pipe.
struct ListenPorts {
  unsigned node = 0;
  std::uint16_t gossip = 0;
  std::uint16_t http = 0;
};

std::string format_node_name(std::size_t index) { return fmt::format("node-{}", index + 1); }

/// Returns `path` relative to the working directory if it lies in there, and otherwise unchanged.
std::string shorten_path(const std::string& path) {
  std::error_code error;
  const std::string prefix = std::filesystem::current_path(error).string() + '/';
  return !error && path.starts_with(prefix) ? path.substr(prefix.size()) : path;
}

/// Prints a shell command for the user to paste. If it is too wide for the terminal, its `end` goes
/// on a continuation line.
void suggest_command(std::string_view label, std::string_view start, std::string_view end) {
  constexpr std::size_t kCommandColumn = 16;
  const std::string line = fmt::format("{:{}}{} ", label, kCommandColumn, start);
  const auto size = terminal_size(STDOUT_FILENO);
  const bool fits = !size || line.size() + end.size() <= size->columns;
  print_to(stdout, "{}{}{}\n", line, fits ? "" : "\\\n" + std::string(kCommandColumn + 2, ' '),
           end);
}

/// Implements `hogwild local` and `demo`: loads the data once, forks the nodes and a watcher that
/// prints their progress, and waits for them to exit.
class LocalCluster {
 public:
  explicit LocalCluster(const Options& options)
      : options_(options),
        is_demo_(options.command == kDemoCommand),
        is_text_input_(options.learn.from == sgd::InputFormat::kText),
        nodes_(options.node_count) {}

  int run() {
    if (const auto locked = lock_output_directory(); !locked) {
      return report_error("local", locked.error(), kFailed);
    }
    apply_cluster_defaults();
    print_prose(
        stdout,
        fmt::format("Starting {}, {}, {} each, on {}", format_count(nodes_.size(), "node"),
                    options_.mode == NodeMode::kSync ? "sync" : "async",
                    format_count(thread_count(0), "thread"), shorten_path(options_.learn.train)));
    if (!options_.upload.empty()) {
      print_prose(stdout, fmt::format("{} will go to {}, unless --upload is none",
                                      options_.upload_model ? "The model, statistics and logs"
                                                            : "Statistics and logs",
                                      options_.upload));
    }
    std::fflush(stdout);
    if (const auto loaded = load_rows(); !loaded)
      return finish(report_error("local", loaded.error().message, loaded.error().exit_code));
    children_.block_signals();
    if (const int code = start_nodes(); code != kDone) return finish(code);
    print_nodes();
    if (options_.log.level > 0) print_suggestions();
    watcher_ = children_.start([this] { return watch(); });
    return supervise();
  }

 private:
  struct NodeProcess {
    pid_t pid = 0;
    ListenPorts ports{};
  };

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
      print_prose(stdout, fmt::format("Another run uses {}; the results of this run go to {}",
                                      requested.string(), options_.out.string()));
    }
    return {};
  }

  /// Sets the defaults that depend on the number of nodes and on this machine.
  void apply_cluster_defaults() {
    const auto is_explicit = [this](std::string_view option) {
      return options_.explicit_options.contains(option);
    };
    // Each run gets its own cluster name, so it never merges with another run on the same ports. A
    // checkpoint is tied to its cluster, so with --state the name must be the same on every start.
    if (!is_explicit("cluster")) {
      std::error_code error;
      const auto first =
          std::filesystem::absolute(options_.state / "node-1", error).lexically_normal();
      options_.cluster = "local-" + (options_.state.empty() ? std::to_string(::getpid())
                                                            : sgd::hash_text(first.string()));
    }
    if (!is_explicit("expect"))
      options_.learn.settings.expect = static_cast<unsigned>(nodes_.size());
    options_.explicit_options.try_emplace("expect", "hogwild local");  // Each node states the job.
    cpus_ = is_explicit("threads") ? 0 : options_.learn.threads;
    if (is_demo_) {
      if (!is_explicit("rate")) options_.rate = 20'000.0 / static_cast<double>(nodes_.size());
      if (std::ranges::none_of(std::array{"epochs", "updates", "max-time", "min-loss"},
                               is_explicit)) {
        options_.learn.settings.max_time_s = 60;
        options_.explicit_options["max-time"] = "hogwild demo";
      }
      options_.on_finish = OnFinish::kServe;
    }
  }

  /// Returns a node's thread count. If the CPUs do not divide evenly, the first nodes get one more.
  [[nodiscard]] unsigned thread_count(std::size_t node) const {
    if (cpus_ == 0) return options_.learn.threads;
    const auto count = static_cast<unsigned>(nodes_.size());
    return std::max(1U, cpus_ / count + (node < cpus_ % count ? 1U : 0U));
  }

  // ── Data ──

  /// Loads the rows before the nodes are forked, so that all of them share one copy. Fails if the
  /// nodes would not fit in memory.
  DataResult<void> load_rows() {
    const auto start = std::chrono::steady_clock::now();
    const auto watchdog = start_memory_watchdog();
    LoadDisplay display;
    auto inputs = load_job_inputs(options_.learn, options_.explicit_options);
    if (!inputs) return std::unexpected(inputs.error());
    RowLoader loader(options_.learn, *inputs, {display.progress()});
    if (const auto opened = loader.open(); !opened) return std::unexpected(opened.error());
    display.finish();
    const auto data = std::make_shared<TrainingData>(loader.take_data());
    data->reading_s =
        std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
    for (const SensitiveText& note : options_.log.level > 0 ? data->notes : data->warnings)
      print_prose(stdout, note.text);
    data->notes = data->warnings = {};
    inputs_ = {inputs->initial, inputs->recipe, data};
    ::malloc_trim(0);  // Each node would otherwise inherit the loader's free buffers.

    constexpr std::uint64_t kBaseBytes = 12U << 20U;
    const std::uint64_t features = data->train->feature_count();
    const std::uint64_t bytes_per_node =
        kBaseBytes +
        sgd::estimate_learner_bytes(features, data->train->output_count(), thread_count(0));
    const auto valid = validate_memory(
        fmt::format("{} with {} features", format_count(nodes_.size(), "node"), features),
        nodes_.size() * bytes_per_node, available_memory_bytes());
    if (!valid) return data_failure(kFailed, valid.error());
    return {};
  }

  // ── Nodes ──

  /// Starts the first node, then all the others, which join through it. Returns an exit code.
  int start_nodes() {
    for (const auto& [first, last] :
         {std::pair<std::size_t, std::size_t>(0, 1), {1, nodes_.size()}}) {
      int pipe[2];
      if (::pipe(pipe) != 0) return report_error("local", "cannot create a pipe", kFailed);
      for (std::size_t i = first; i < last; ++i) {
        nodes_[i].pid = children_.start([&, i] {
          ::close(pipe[0]);
          return run_node(make_node_options(i, pipe[1]), &inputs_);
        });
        if (nodes_[i].pid < 0)
          return report_error("local", "cannot start another process; use fewer nodes", kFailed);
      }
      ::close(pipe[1]);  // The reader gets EOF once every node has written or exited.
      for (pollfd readable{pipe[0], POLLIN, 0};;) {
        if (::poll(&readable, 1, 100) == 0) {  // A node may be loading a large checkpoint.
          if (children_.is_stop_requested()) return kFailed;
          continue;
        }
        ListenPorts ports;
        if (::read(pipe[0], &ports, sizeof ports) != sizeof ports) break;
        nodes_[ports.node].ports = ports;
      }
      ::close(pipe[0]);
      if (nodes_[0].ports.gossip != 0) continue;
      const auto exited = children_.wait();  // The first node failed, and printed why.
      return exited ? exited->exit_code : kFailed;
    }
    return kDone;
  }

  [[nodiscard]] Options make_node_options(std::size_t index, int pipe) const {
    Options node = options_;
    node.name = format_node_name(index);
    node.out = options_.out / node.name;
    if (!options_.state.empty()) node.state = options_.state / node.name;
    node.learn.threads = thread_count(index);
    node.log.is_watched = node.log.has_viewer = true;
    node.log.prefix = node.name + " | ";
    const unsigned first = options_.first_port;
    node.gossip.port = static_cast<std::uint16_t>(first == 0 ? 0 : first + 2 * index);
    node.http.port = static_cast<std::uint16_t>(first == 0 ? 0 : first + 2 * index + 1);
    if (index > 0) node.join = {{"127.0.0.1", nodes_[0].ports.gossip}};
    // The first node is already listening, but it competes for the CPUs with all starting nodes.
    node.join_warning_delay = seconds(30);
    node.on_start = [=](const NodeOptions& started) {
      const ListenPorts ports{static_cast<unsigned>(index), started.gossip.port, started.http.port};
      static_cast<void>(!::write(pipe, &ports, sizeof ports));
      ::close(pipe);
    };
    return node;
  }

  [[nodiscard]] std::string format_url(const NodeProcess& node) const {
    return fmt::format("{}://127.0.0.1:{}", options_.http_cert.empty() ? "http" : "https",
                       node.ports.http);
  }

  /// Lists the nodes. At log level 0 and on one screen, one address is enough to reach the run.
  void print_nodes() const {
    constexpr std::size_t kMaxPrintedNodes = 8;
    const bool is_one_screen = options_.log.level == 1 && terminal_size(STDOUT_FILENO);
    if (is_one_screen && options_.rate) return;  // The suggestions have an address.
    const std::size_t count = options_.log.level == 0 || is_one_screen ? 1 : nodes_.size();
    for (std::size_t i = 0; i < count; ++i) {
      if (i == kMaxPrintedNodes && count > kMaxPrintedNodes + 1) {
        print_to(stdout, "...\n");
        i = count - 1;
      }
      print_to(stdout, "{}  {}  process {}\n", format_node_name(i), format_url(nodes_[i]),
               nodes_[i].pid);
    }
  }

  /// Prints commands that interact with the run. They still work after the suggested kill, which
  /// hits the last node, or in sync mode the coordinator. The oldest node coordinates first.
  void print_suggestions() const {
    const bool is_sync = options_.mode == NodeMode::kSync;
    const NodeProcess& survivor = is_sync ? nodes_.back() : nodes_.front();
    std::error_code error;
    const auto program = std::filesystem::read_symlink("/proc/self/exe", error);
    // The command must work as it is, in any directory, so the new node gets its rows from a peer.
    NodeOptions shared = options_;
    shared.learn.settings.is_split = false;
    if (!shared.key_file.empty()) shared.key_file = std::filesystem::absolute(shared.key_file);
    const auto suggest_join = [&] {
      suggest_command(
          "Add a node:", shell_quote(error ? "hogwild" : program.string()),
          format_join_arguments(shared, fmt::format("127.0.0.1:{}", survivor.ports.gossip)));
    };
    if (!options_.rate) return suggest_join();
    // With a rate limit, the run is slow enough for the user to interact with it.
    const std::string url = format_url(survivor);
    const std::string curl = options_.http_cert.empty() ? "curl" : "curl --insecure";
    print_to(stdout, "Look at it:     {} in a browser\n", url);
    suggest_command("Ask a node:", curl, url + "/v1/status");
    if (is_text_input_) {
      suggest_command("Classify text:", curl + " -d 'a bird'",
                      shell_quote(url + "/v1/predict?from=text"));
    }
    suggest_join();
    if (!is_sync) suggest_command("Kill a node:", "kill -9", std::to_string(nodes_.back().pid));
  }

  /// Suggests killing the coordinator `name`, unless the other suggestions depend on that node.
  void suggest_election(const std::string& name) const {
    if (!options_.rate) return;
    for (std::size_t i = 0; i + 1 < nodes_.size(); ++i) {
      if (format_node_name(i) == name)
        suggest_command("Kill it:", "kill -9", std::to_string(nodes_[i].pid));
    }
  }

  [[nodiscard]] int watch() const {
    std::vector<HostPort> endpoints;
    for (const NodeProcess& node : nodes_) {
      if (node.ports.http != 0) endpoints.push_back({"127.0.0.1", node.ports.http});
    }
    return watch_local_nodes(options_, endpoints,
                             [this](const std::string& name) { suggest_election(name); });
  }

  // ── Shutdown ──

  /// Waits until all children have exited or a termination signal arrives. Returns the exit code.
  int supervise() {
    int watcher_exit_code = -1;
    int failure = kDone;             // The exit code of the first node that failed.
    std::optional<int> result_code;  // The exit code of a node that has written a model.
    for (std::size_t remaining = nodes_.size(); remaining > 0 || watcher_exit_code < 0;) {
      std::fflush(stdout);
      const auto exited =
          children_.wait(remaining > 0 ? std::nullopt : std::optional(kResultTimeout));
      if (!exited) break;
      if (exited->pid == watcher_) {
        watcher_exit_code = exited->exit_code;
        if (has_run_result(watcher_exit_code) && options_.on_finish == OnFinish::kServe &&
            remaining > 0) {
          print_to(stdout, "Serving the result; Ctrl-C ends it\n");
        }
        continue;
      }
      --remaining;
      const auto node = std::ranges::find(nodes_, exited->pid, &NodeProcess::pid);
      if (has_written_model(static_cast<std::size_t>(node - nodes_.begin()))) {
        if (result_code != kDone) result_code = exited->exit_code;
        continue;
      }
      if (failure == kDone) failure = exited->exit_code;
      // The watcher reports a killed node when the others notice it.
      if (watcher_exit_code < 0 && exited->exit_code > 128 && options_.log.level > 0) continue;
      print_to(stdout, "node-{} ended without a result, exit code {}\n", node - nodes_.begin() + 1,
               exited->exit_code);
    }
    has_printed_result_ = has_run_result(watcher_exit_code);
    // The watcher decides if no node can: they still serve, were killed, or left the run to others.
    const bool were_killed = result_code > 128 && watcher_exit_code == kDone;
    const bool could_not_write = !result_code && failure == kFailed;
    if (has_printed_result_ &&
        (children_.signal() != 0 || were_killed || (!result_code && !could_not_write))) {
      return finish(watcher_exit_code);
    }
    return finish(result_code.value_or(failure));
  }

  [[nodiscard]] bool has_written_model(std::size_t node) const {
    std::error_code error;
    return last_write_time(options_.out / format_node_name(node) / "model.bin", error) >=
           started_at_;
  }

  /// Stops all children. Returns `code`, or 128 + N if signal N arrived. As for a single node,
  /// SIGTERM after the end of the run is not a failure.
  int finish(int code) {
    const int signal = children_.signal();
    if (signal != 0) {
      print_to(stdout, "\n{}: stopping the nodes of this run\n",
               signal == SIGINT   ? "Interrupted"
               : signal == SIGHUP ? "Hung up"
                                  : "Terminated");
      std::fflush(stdout);
    }
    // Nodes that could not write their files keep serving the model, and fail only now.
    const std::vector<int> exit_codes = children_.stop();
    if (code == kDone && std::ranges::count(exit_codes, kFailed) > 0 &&
        std::ranges::count(exit_codes, kDone) == 0 && signal != 0) {
      code = kFailed;
    }
    if (!has_printed_result_) print_written_result(/*is_interrupted=*/signal != 0);
    return signal == 0 || (signal == SIGTERM && has_printed_result_) ? code : 128 + signal;
  }

  /// Prints the report of a node that has written a model, for a result that the watcher missed.
  void print_written_result(bool is_interrupted) const {
    for (std::size_t index = 0; index < nodes_.size(); ++index) {
      if (!has_written_model(index)) continue;
      Options report;
      report.out = options_.out / format_node_name(index);
      if (is_interrupted) print_to(stdout, "The nodes have written the model so far:\n");
      static_cast<void>(run_report(report));
      return;
    }
  }

  std::filesystem::file_time_type started_at_ = std::filesystem::file_time_type::clock::now();
  Options options_;
  JobInputs inputs_;
  std::optional<DirectoryLock> out_lock_;
  bool is_demo_;
  bool is_text_input_;  ///< True if the model classifies lines of text.
  std::vector<NodeProcess> nodes_;
  unsigned cpus_ = 0;  ///< The CPUs to divide among the nodes; 0 if --threads was given.
  ChildProcesses children_;
  pid_t watcher_ = 0;
  bool has_printed_result_ = false;
};

}  // namespace

int run_local(const Options& options) { return LocalCluster(options).run(); }

}  // namespace hogwild::daemon
