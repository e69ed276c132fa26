#include <fmt/format.h>
#include <fmt/ranges.h>
#include <malloc.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <boost/thread/synchronized_value.hpp>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "daemon/commands/commands.hpp"
#include "daemon/load/rows/row_loader.hpp"
#include "daemon/load/warm_start.hpp"
#include "daemon/log/console.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/log/progress_display.hpp"
#include "daemon/log/screen_gate.hpp"
#include "daemon/node/context/join_command.hpp"
#include "daemon/node/context/node_hooks.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/interrupt_tracker.hpp"
#include "daemon/os/memory_limits.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/os/process.hpp"
#include "daemon/os/thread_limits.hpp"
#include "daemon/report/run_files.hpp"
#include "daemon/secrets/user_key.hpp"
#include "http/util/strings.hpp"
#include "membership/types/member.hpp"
#include "sgd/base/block_hash.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/cluster/member/local_member.hpp"
#include "sgd/job/options/settings.hpp"
#include "sgd/rows/io/input_file.hpp"

namespace hogwild::daemon {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

/// How long the nodes may take to exit after SIGTERM, before they are killed.
constexpr seconds kShutdownTimeout{15};
/// The silence after which a node that was suspended, as by SIGSTOP, counts as hung.
constexpr seconds kMaxSuspendedSilence{2};
/// The silence after which any other node counts as hung. It allows for a slow disk or a busy host.
constexpr seconds kMaxNodeSilence{30};
/// How often the nodes are checked for hangs.
constexpr milliseconds kHangCheckInterval{250};

/// Creates a value that this process shares with the children that it forks afterwards.
template <typename T>
std::shared_ptr<T> share_with_children() {
  void* memory =
      ::mmap(nullptr, sizeof(T), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) throw std::bad_alloc();
  return {new (memory) T(), [](T* value) { ::munmap(value, sizeof(T)); }};
}

/// Measures how long the event loop of a node has been silent. It lives in shared memory: the
/// parent advances it, and the node resets it. Unlike a timestamp, it excludes any time for which
/// the parent was frozen too, as in a paused container.
class SilenceTimer {
 public:
  void advance(milliseconds time) { elapsed_ms_ += time.count(); }
  void reset() { elapsed_ms_ = 0; }
  [[nodiscard]] milliseconds elapsed() const { return milliseconds(elapsed_ms_.load()); }

 private:
  std::atomic<milliseconds::rep> elapsed_ms_ = 0;
};

/// Remembers which messages the nodes have shown, so that equal messages appear only once. It lives
/// in shared memory.
class ShownMessages {
 public:
  /// Returns true if no node has claimed `message` before, or if there is no room to remember it.
  bool claim(std::string_view message) {
    const std::uint64_t hash = sgd::hash_chunk(message) | 1U;
    for (std::atomic<std::uint64_t>& slot : hashes_) {
      std::uint64_t found = 0;
      if (slot.compare_exchange_strong(found, hash)) return true;
      if (found == hash) return false;
    }
    return true;
  }

 private:
  std::array<std::atomic<std::uint64_t>, 1024> hashes_{};
};

/// Status information that a node reports to its parent process.
struct NodeFacts {
  std::array<char, 64> id;  ///< The member id, as text that ends with a zero byte.
  std::atomic<std::uint16_t> http_port;
  std::atomic<std::uint16_t> gossip_port;  ///< Set last, when the node has started.
  std::atomic<sgd::Phase> phase;           ///< The latest phase that the node has ever reached.
  std::atomic<bool> has_result;            ///< Set when the node exits.
  std::atomic<bool> has_exited;            ///< Set by the parent.
  SilenceTimer silence;
  std::atomic<unsigned> reachable;    ///< The members that the node can reach, including itself.
  std::atomic<unsigned> unreachable;  ///< The members that it cannot reach over UDP.

  /// Returns true if the node has delivered a result, or is still working on it.
  [[nodiscard]] bool can_deliver() const {
    return has_result || (!has_exited && silence.elapsed() < kMaxSuspendedSilence);
  }
};

/// The child process that runs one node.
struct NodeProcess {
  std::string name;
  pid_t pid = 0;
  std::optional<int> exit_code;  ///< As in a shell: 128 + N if killed by signal N.
  bool is_suspended = false;     ///< True between a stop signal, such as SIGSTOP, and SIGCONT.
  bool was_killed_as_hung = false;
  std::shared_ptr<NodeFacts> facts = share_with_children<NodeFacts>();

  [[nodiscard]] bool is_running() const { return pid > 0 && !exit_code; }
  [[nodiscard]] bool is_awake() const { return is_running() && !is_suspended; }

  [[nodiscard]] bool is_hung() const {
    const seconds limit = is_suspended ? kMaxSuspendedSilence : kMaxNodeSilence;
    return is_running() && facts->silence.elapsed() >= limit;
  }

  /// Fetches the state of the process from the kernel. Returns true if it has just exited.
  bool update_state() {
    if (!is_running()) return false;
    int status = 0;
    if (::waitpid(pid, &status, WNOHANG | WUNTRACED | WCONTINUED) <= 0) return false;

    is_suspended = WIFSTOPPED(status);
    if (WIFCONTINUED(status)) facts->silence.reset();
    if (is_suspended || WIFCONTINUED(status)) return false;

    exit_code = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
    facts->has_exited = true;
    return true;
  }

  /// Sends `signal` to the process, unless it has exited.
  void send(int signal) const {
    if (is_running()) ::kill(pid, signal);
  }

  /// Kills the process if it hangs.
  void kill_if_hung() {
    if (!is_hung()) return;
    was_killed_as_hung = true;
    send(SIGKILL);
  }
};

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

/// Puts sudo before `command` if this process has become root through sudo. Only the user of the
/// nodes can join or kill them.
std::string as_this_user(const std::string& command) {
  const std::string_view caller = http::get_env("SUDO_UID");
  const bool has_used_sudo = ::geteuid() == 0 && !caller.empty() && caller != "0";
  return has_used_sudo ? "sudo " + command : command;
}

/// Prints a shell command for the user to paste. If it is too wide for the terminal, its `end` goes
/// on a continuation line.
void suggest_command(std::string_view label, std::string_view start, std::string_view end) {
  constexpr std::size_t kCommandColumn = 16;
  const std::string line = fmt::format("{:{}}{} ", label, kCommandColumn, start);
  const auto width = terminal_width(STDOUT_FILENO);
  const bool fits = !width || line.size() + end.size() <= *width;
  print_to(stdout, "{}{}{}\n", line, fits ? "" : "\\\n" + std::string(kCommandColumn + 2, ' '),
           end);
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
    for (std::size_t i = 0; i < nodes_.size(); ++i) nodes_[i].name = fmt::format("node-{}", i + 1);
    options_.log.screen_gate = share_with_children<ScreenGate>();
  }

  /// Runs the cluster until all nodes have exited or a signal arrives. Returns the exit code.
  int run() {
    if (const auto locked = lock_output_directory(); !locked) {
      return report_error("local", locked.error(), kFailed);
    }
    apply_cluster_defaults();
    print_introduction();

    if (const auto loaded = load_rows(); !loaded) {
      return report_error("local", loaded.error().message, loaded.error().exit_code);
    }

    // If only some nodes could start their threads, they would wait for the other nodes forever.
    if (const auto valid = validate_node_tasks(node_count_); !valid) {
      return report_error("local", valid.error(), kFailed);
    }

    const int start_code = start_nodes();
    if (start_code == kDone && !has_termination_signal()) {
      print_nodes();
      if (options_.log.level > 0) print_suggestions();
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

  // ── Data ──

  /// Returns true if the job has --split, and each node can open all of its files.
  [[nodiscard]] bool can_nodes_divide_rows() const {
    const LearnOptions& learn = options_.learn;
    if (!learn.settings().is_split) return false;

    // If a file is missing, the loader reports it.
    const auto train = locate_input(learn.train, learn.job.table.format, sgd::DataSplit::kTrain);
    if (!train || !train->can_divide()) return false;
    if (learn.test.empty() || learn.job.holdout) return true;
    const auto test = locate_input(learn.test, learn.job.table.format, sgd::DataSplit::kTest);
    return test && test->is_repeatable();
  }

  /// Loads the rows before the nodes are forked, so that all of them share one copy, unless the
  /// nodes divide them. Fails if the nodes would not fit in memory.
  DataResult<void> load_rows() {
    const auto start = std::chrono::steady_clock::now();
    const auto watchdog = start_memory_watchdog();
    ProgressDisplay display({.prints_lines = options_.log.level > 0,
                             .notes = options_.log.level > 0 ? stdout : nullptr});
    auto inputs = load_job_inputs(options_.learn);
    if (!inputs) return std::unexpected(inputs.error());
    if (can_nodes_divide_rows()) {
      inputs_ = std::move(*inputs);
      inputs_.local_node_count = node_count_;
      return {};
    }

    RowLoader loader(options_.learn, *inputs,
                     {.progress = display.progress(),
                      .files = options_.optional_files(),
                      .local_nodes = LocalNodes{node_count_, thread_count(0)}});
    const auto spec = loader.open();
    if (!spec) return std::unexpected(spec.error());
    display.finish();

    const auto data = std::make_shared<TrainingData>(loader.take_data());
    data->reading_s =
        std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();

    // Print the notes on the data, or at log level 0 only the warnings among them. Then clear both
    // lists, so that the nodes do not repeat them.
    for (const SensitiveText& note :
         options_.log.level > 0 ? data->notes.lines : data->notes.warnings) {
      print_prose(stdout, note.text);
    }
    data->notes.shown_warnings = data->notes.warnings;
    data->notes.lines = data->notes.warnings = {};

    // start_nodes() hands the --init model and the rows to every node.
    inputs_ = {.initial = inputs->initial, .loaded = data};
    ::malloc_trim(0);  // Each node would otherwise inherit the loader's free buffers.
    return {};
  }

  // ── Nodes ──

  /// Starts the first node, then all the others, which join through it. Returns an exit code.
  int start_nodes() {
    // From here on, wait() receives these signals.
    ::sigemptyset(&signals_);
    for (const int signal : {SIGCHLD, SIGTERM}) ::sigaddset(&signals_, signal);
    for (const int signal : {SIGINT, SIGHUP}) {
      // Linux queues a blocked signal even if it is ignored, which would defeat nohup.
      if (!is_signal_ignored(signal)) ::sigaddset(&signals_, signal);
    }
    ::sigprocmask(SIG_BLOCK, &signals_, &previous_mask_);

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
      ::sigprocmask(SIG_SETMASK, &previous_mask_, nullptr);
      // The user has chosen --out, but not the node's directory in it.
      if (const std::error_code error = remove_link(options.out)) {
        const std::string reason = ": cannot remove this link: " + error.message();
        return report_error("local", options.out.string() + reason, kFailed);
      }
      return run_or_report([&] { return run_node(options, make_node_hooks(index), &inputs); });
    });
    return node.pid > 0;
  }

  /// Waits until the first `count` nodes listen, or a termination signal arrives. If a node exits
  /// instead, returns its exit code; that node has already printed the reason.
  std::optional<int> wait_until_started(std::size_t count) {
    for (const NodeProcess& node : std::span(nodes_).first(count)) {
      while (node.facts->gossip_port == 0 && !has_termination_signal()) {
        if (node.exit_code) return node.exit_code;
        wait(milliseconds(1));
        resume_suspended_nodes();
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

  /// Returns the hooks that connect the node `index` to this process, through shared memory.
  [[nodiscard]] NodeHooks make_node_hooks(std::size_t index) const {
    NodeHooks hooks;
    const auto facts = nodes_[index].facts;
    hooks.on_start = [facts](const NodeOptions& started, std::string_view id) {
      id.copy(facts->id.data(), facts->id.size() - 1);
      facts->http_port = started.http.port;
      facts->gossip_port = started.gossip.port;
    };
    hooks.on_reachability = [facts](unsigned reachable, unsigned unreachable) {
      facts->reachable = reachable;
      facts->unreachable = unreachable;
    };
    hooks.is_cut_off = [this, index] { return is_cut_off(index); };
    hooks.on_end = [this, index, facts](const auto& status) {
      facts->has_result = status.result && !is_cut_off(index);
    };
    hooks.on_turn = [facts](sgd::Phase phase) {
      facts->silence.reset();
      facts->phase = std::max(facts->phase.load(), phase);
    };
    hooks.is_known_dead = [this](sgd::PeerId id) { return has_died_without_result(id); };
    hooks.claim_message = [this](std::string_view text) { return shown_messages_->claim(text); };
    hooks.should_leave = [this] { return is_stopping_->load(); };
    return hooks;
  }

  [[nodiscard]] std::string format_url(const NodeProcess& node) const {
    return fmt::format("{}://127.0.0.1:{}", options_.http_cert.empty() ? "http" : "https",
                       node.facts->http_port.load());
  }

  /// Lists the nodes with their addresses. At log level 0, and if the output should fit on one
  /// screen, it lists only the first node.
  void print_nodes() const {
    constexpr std::size_t kMaxPrintedNodes = 8;
    const bool is_one_screen = options_.log.level == 1 && terminal_width(STDOUT_FILENO);
    if (is_one_screen && options_.rate) return;  // The suggestions have an address.

    const std::size_t count = options_.log.level == 0 || is_one_screen ? 1 : nodes_.size();
    for (std::size_t i = 0; i < count; ++i) {
      // In a long list, skip ahead to the last node.
      if (i == kMaxPrintedNodes && count > kMaxPrintedNodes + 1) {
        print_to(stdout, "...\n");
        i = count - 1;
      }
      print_to(stdout, "{}  {}  process {}\n", nodes_[i].name, format_url(nodes_[i]),
               nodes_[i].pid);
    }
  }

  /// Returns the node that the suggested commands address.
  [[nodiscard]] const NodeProcess& suggested_node() const {
    return nodes_[options_.mode == NodeMode::kSync ? node_count_ - 1 : 0];
  }

  /// Prints commands that interact with the run. They address a node that survives the suggested
  /// kill. That kill hits the last node, or in sync mode the coordinator, which at first is the
  /// oldest node.
  void print_suggestions() const {
    const bool is_sync = options_.mode == NodeMode::kSync;
    const NodeProcess& survivor = suggested_node();
    if (!options_.rate) {
      if (has_time_for_joiners()) suggest_join(survivor);
      return;
    }

    // With a rate limit, the run is slow enough for the user to interact with it.
    const std::string url = format_url(survivor);
    const std::string curl = options_.http_cert.empty() ? "curl" : "curl --insecure";
    print_to(stdout, "Look at it:     {} in a browser\n", url);
    suggest_command("Ask a node:", curl, url);
    if (options_.learn.job.table.format == sgd::InputFormat::kText) {
      suggest_command("Classify text:", curl + " -d 'a bird'", url + "/v1/predict");
    }
    suggest_join(survivor);
    if (!is_sync) {
      suggest_command("Kill a node:", as_this_user("kill -9"), std::to_string(nodes_.back().pid));
    }
  }

  /// Returns true if only a time limit ends the run, and leaves the user time to paste a command.
  /// At full speed, any other run may be over in a moment.
  [[nodiscard]] bool has_time_for_joiners() const {
    constexpr double kMinSeconds = 10;
    const sgd::JobOptions& job = options_.learn.job;
    const bool may_end_earlier = job.epochs || job.updates || job.min_loss;
    return !may_end_earlier && job.max_time_s >= kMinSeconds;
  }

  /// Prints the command that starts another node, which joins through `seed`.
  void suggest_join(const NodeProcess& seed) const {
    // The command must work as it is, in any directory. The new node gets its rows from a peer,
    // unless they are divided.
    NodeOptions joiner = options_;
    joiner.learn.job.is_split = false;
    if (!joiner.key_file.empty()) joiner.key_file = std::filesystem::absolute(joiner.key_file);

    std::error_code error;
    const auto program = std::filesystem::read_symlink("/proc/self/exe", error);
    const std::string address = fmt::format("127.0.0.1:{}", seed.facts->gossip_port.load());
    std::string arguments = format_join_arguments(joiner, address);
    if (!inputs_.loaded) arguments += " --train " + http::shell_quote(locate_training_data());
    suggest_command(
        "Add a node:", as_this_user(http::shell_quote(error ? "hogwild" : program.string())),
        arguments);
  }

  /// Returns --train in a form that is valid in any directory.
  [[nodiscard]] std::string locate_training_data() const {
    const std::string& train = options_.learn.train;
    std::error_code error;
    return sgd::is_bucket_url(train) ? train : std::filesystem::absolute(train, error).string();
  }

  /// Suggests killing the coordinator `name`, unless the other suggestions depend on that node.
  void suggest_election(const std::string& name) const {
    if (!options_.rate) return;
    for (std::size_t i = 0; i + 1 < nodes_.size(); ++i) {
      if (nodes_[i].name == name && !nodes_[i].facts->has_exited) {
        suggest_command("Kill it:", as_this_user("kill -9"), std::to_string(nodes_[i].pid));
      }
    }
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
         .on_coordinator = [this](const std::string& name) { suggest_election(name); },
         .on_result = [this] { is_result_printed_ = true; },
         .on_members = [this](const auto& members) { record_members(members); },
         .has_exited = [this](std::size_t node) { return nodes_[node].facts->has_exited.load(); },
         .is_cut_off = [this](std::size_t node) { return is_cut_off(node); },
         .history = watched_.history});

    while (!has_termination_signal() && is_any_running() && !find_data_failure()) {
      if (has_run_ended() && options_.on_finish != OnFinish::kServe) kill_cut_off_nodes();
      wait(kHangCheckInterval);

      if (!has_run_started()) {
        resume_suspended_nodes();
      } else if (should_kill_hung_nodes()) {
        for (NodeProcess& node : nodes_) node.kill_if_hung();
      }
    }
    if (!has_termination_signal()) join_watcher();
  }

  /// Resumes the nodes that have been suspended for too long. It is used during startup, which
  /// waits for every node, so that killing the node would not help.
  void resume_suspended_nodes() {
    for (const NodeProcess& node : nodes_) {
      if (!node.is_suspended || !node.is_hung()) continue;
      if (terminal_width(STDOUT_FILENO)) redraw_line(stdout);
      print_prose(stdout,
                  fmt::format("Resuming {}, which was suspended during startup", node.name));
      node.facts->silence.reset();
      node.send(SIGCONT);
    }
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
    if (has_run_started()) return std::nullopt;
    for (const NodeProcess& node : nodes_) {
      if (node.exit_code == kBadData || node.exit_code == kUsage) return node.exit_code;

      // The nodes have equal options, so without a checkpoint only the data can prevent their run.
      if (node.exit_code == kRefused && !inputs_.loaded && options_.state.empty()) return kBadData;
    }
    return std::nullopt;
  }

  [[nodiscard]] bool has_run_started() const {
    const auto has_joined = [](const NodeProcess& node) {
      return node.facts->phase >= sgd::Phase::kTraining;
    };
    return std::ranges::any_of(nodes_, has_joined);
  }

  /// Returns true once a node has delivered a result. The watcher alone can miss that result, for
  /// example while it waits for a hung node.
  [[nodiscard]] bool has_run_ended() const {
    const auto has_result = [](const NodeProcess& node) { return node.facts->has_result.load(); };
    return is_result_printed_ || std::ranges::any_of(nodes_, has_result);
  }

  /// Returns true if the node `index` cannot reach half or more of the cluster, and a node on a
  /// larger side can deliver the result. If every node is alone, the first node delivers it.
  /// Reads only shared memory, so the watcher thread and the nodes may call it too.
  [[nodiscard]] bool is_cut_off(std::size_t index) const {
    const NodeFacts& node = *nodes_[index].facts;
    if (node.unreachable == 0 || node.unreachable < node.reachable) return false;

    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      const NodeFacts& other = *nodes_[i].facts;
      const bool wins_tie = node.reachable == 1 && i < index;
      if (other.can_deliver() && (other.reachable > node.reachable || wins_tie)) return true;
    }
    return false;
  }

  /// Returns true if the member `id` is a child of this process, and has exited before it had a
  /// result. Reads only shared memory, so the nodes may call it.
  [[nodiscard]] bool has_died_without_result(sgd::PeerId id) const {
    const std::string short_id = membership::short_id_to_string(id.bits);
    return std::ranges::any_of(nodes_, [&](const NodeProcess& node) {
      const NodeFacts& facts = *node.facts;
      return facts.has_exited && facts.phase < sgd::Phase::kConfirmed &&
             std::string_view(facts.id.data()).ends_with(short_id);
    });
  }

  /// Kills the nodes that would otherwise train on alone after the run has ended.
  void kill_cut_off_nodes() const {
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      if (is_cut_off(i)) nodes_[i].send(SIGKILL);
    }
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
    std::erase_if(members, [this](const auto& member) { return is_own_node(member); });
    return members;
  }

  /// Returns true if `member` is a child of this process. It compares ids, because a user may give
  /// a new node the name and the port of a dead node.
  [[nodiscard]] bool is_own_node(const http::MemberStatus& member) const {
    return std::ranges::any_of(
        nodes_, [&](const NodeProcess& node) { return member.id == node.facts->id.data(); });
  }

  /// Records which of the `live_members` the user has added.
  void record_members(const std::vector<http::MemberStatus>& live_members) {
    std::vector<std::string> names;
    for (const http::MemberStatus& member : live_members) {
      if (!is_own_node(member)) names.push_back(member.name);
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
    nodes_.emplace_back().name = "observer";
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
    observer.gossip.port = suggested_node().facts->gossip_port;
    observer.http.port = suggested_node().facts->http_port;
    return observer;
  }

  // ── Shutdown ──

  [[nodiscard]] bool has_termination_signal() const { return signal_ != 0; }

  [[nodiscard]] bool is_any_running() const {
    return std::ranges::any_of(nodes_, &NodeProcess::is_running);
  }

  /// Waits up to `timeout` for a termination signal or a change in a node's state, and records it.
  void wait(milliseconds timeout) {
    std::fflush(stdout);
    const timespec time{timeout / seconds(1),
                        std::chrono::nanoseconds(timeout % seconds(1)).count()};
    const int signal = ::sigtimedwait(&signals_, nullptr, &time);
    if (signal == SIGCHLD) {
      update_node_states();
    } else if (signal > 0) {
      if (signal_ == 0) signal_ = signal;
      if (signal == SIGINT && interrupts_.record() == InterruptKind::kSecond) should_abort_ = true;
    } else {
      for (const NodeProcess& node : nodes_) node.facts->silence.advance(timeout);
    }
  }

  /// Updates the state of each node, and prints unexpected exits.
  void update_node_states() {
    for (NodeProcess& node : nodes_) {
      const bool has_exited = node.update_state();
      if (!has_exited || node.was_killed_as_hung) continue;

      const bool is_run_under_way = !*is_stopping_ && watcher_.valid();
      if (node.facts->has_result || !is_run_under_way || find_data_failure()) continue;

      // The watcher reports a killed node when the other nodes notice its death. The last node has
      // to wait for finalize(), because added nodes may yet complete the run.
      const bool was_killed = node.exit_code > 128;
      if (was_killed && !is_any_running()) {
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
    if (!has_run_started()) return "stopping the nodes";
    return "stopping the nodes; the model trained so far will be saved";
  }

  /// Makes the remaining nodes leave, and kills them after a timeout or a second Ctrl-C. Returns
  /// the termination signal that had arrived before, or 0.
  int stop_nodes() {
    stop_watcher_.request_stop();
    const int signal = signal_;
    if (signal != 0) {
      print_prose(stdout, fmt::format("\n{}: {}", describe_termination(signal), describe_stop()));
    }

    // Signals arrive one by one. Without the flag, the first node could hand the run over to a node
    // that has not got its signal yet, and so write no model.
    *is_stopping_ = true;
    signal_nodes_and_wait(SIGTERM);

    if (should_abort_) print_to(stdout, "\nAborted: killing the nodes\n");
    should_abort_ = false;  // Wait for the killed nodes, unless the user presses Ctrl-C yet again.
    signal_nodes_and_wait(SIGKILL);
    return signal;
  }

  /// Sends `signal` to the running nodes. Waits until they have exited, kShutdownTimeout has
  /// passed, or the user presses Ctrl-C again.
  void signal_nodes_and_wait(int signal) {
    for (const NodeProcess& node : nodes_) node.send(signal);

    const auto deadline = std::chrono::steady_clock::now() + kShutdownTimeout;
    while (is_any_running() && !should_abort_ && std::chrono::steady_clock::now() < deadline) {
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

  /// Names the nodes that were killed because they hung.
  void print_hung_nodes() const {
    std::vector<std::string_view> names;
    for (const NodeProcess& node : nodes_) {
      if (node.was_killed_as_hung) names.push_back(node.name);
    }
    if (names.empty()) return;
    print_prose(stdout,
                fmt::format("Killed {}, which had stopped responding", fmt::join(names, ", ")));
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
    print_hung_nodes();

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
  std::vector<NodeProcess> nodes_;
  std::optional<NodeProcess> last_killed_;  ///< The last running node, if a signal has ended it.
  unsigned cpus_ = 0;  ///< The CPUs to divide among the nodes; 0 if --threads was given.
  sigset_t signals_{};
  sigset_t previous_mask_{};  ///< The blocked signals with which the nodes start.
  int signal_ = 0;            ///< The first termination signal that has arrived, or 0.
  InterruptTracker interrupts_;
  bool should_abort_ = false;  ///< Set by a second Ctrl-C.
  std::shared_ptr<std::atomic<bool>> is_stopping_ = share_with_children<std::atomic<bool>>();
  std::shared_ptr<ShownMessages> shown_messages_ = share_with_children<ShownMessages>();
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
