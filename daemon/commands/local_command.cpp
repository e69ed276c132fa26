#include <fcntl.h>
#include <fmt/format.h>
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
#include "daemon/host/exit_code.hpp"
#include "daemon/host/load_display.hpp"
#include "daemon/host/memory_allowance.hpp"
#include "daemon/host/messages.hpp"
#include "daemon/host/output_file.hpp"
#include "daemon/host/process.hpp"
#include "daemon/report/run_files.hpp"
#include "daemon/training/initial_model.hpp"
#include "daemon/training/training_data.hpp"
#include "http/text.hpp"
#include "sgd/data/cache.hpp"
#include "sgd/data/data_source.hpp"
#include "sgd/data/svmlight.hpp"
#include "sgd/learn/sums_layout.hpp"
#include "sgd/replica/run_settings.hpp"

namespace hogwild::daemon {
namespace {

using std::chrono::seconds;

/// How long nodes may take to leave after SIGTERM, and how long the result may take to be
/// shown when the nodes have ended.
constexpr seconds kShutdownTimeout{15};
constexpr seconds kResultTimeout{5};

// ── Processes ──

/// Processes that end with this one, however it ends. Signals that concern them are blocked here,
/// to be waited for.
class ChildProcesses {
 public:
  struct ChildExit {
    pid_t pid;
    int exit_code;  ///< as a shell reports it
  };

  ChildProcesses() {
    ::sigemptyset(&blocked_signals_);
    for (const int signal : {SIGCHLD, SIGINT, SIGTERM, SIGHUP}) ::sigaddset(&blocked_signals_, signal);
    ::sigprocmask(SIG_BLOCK, &blocked_signals_, &previous_mask_);
  }
  ChildProcesses(const ChildProcesses&) = delete;
  ChildProcesses& operator=(const ChildProcesses&) = delete;

  /// A process that does `work` and exits with what that returns. -1 if there cannot be one more.
  pid_t start(const std::function<int()>& work) {
    const pid_t pid = start_child([&] {
      ::sigprocmask(SIG_SETMASK, &previous_mask_, nullptr);
      return work();
    });
    if (pid > 0) running_.push_back(pid);
    return pid;
  }

  /// The next process that has ended. Nothing if a signal asks for the end, or if
  /// `limit` passes.
  std::optional<ChildExit> wait(std::optional<seconds> timeout = {}) {
    for (;;) {
      int status = 0;
      const pid_t pid = ::waitpid(-1, &status, WNOHANG);
      if (pid > 0) {
        if (std::erase(running_, pid) == 0) continue;  // from before exec, as <(zcat …) is
        return ChildExit{pid, WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status)};
      }
      const timespec time{timeout.value_or(seconds(3600)).count(), 0};
      const int signal = ::sigtimedwait(&blocked_signals_, nullptr, &time);
      if (signal > 0 && signal != SIGCHLD) signal_ = signal;
      if (signal_ != 0 || (timeout && signal < 0 && errno == EAGAIN)) return std::nullopt;
    }
  }

  /// Ends all that run: nodes leave, and write what they have.
  void stop() {
    for (const pid_t pid : running_) ::kill(pid, SIGTERM);
    signal_ = 0;
    const auto deadline = std::chrono::steady_clock::now() + kShutdownTimeout;
    while (!running_.empty() && std::chrono::steady_clock::now() < deadline) {
      if (!wait(seconds(1)) && signal_ != 0) break;  // a second Ctrl-C
    }
    for (const pid_t pid : running_) ::kill(pid, SIGKILL);
    while (!running_.empty() && ::waitpid(running_.back(), nullptr, 0) > 0) running_.pop_back();
  }

  /// Whether a signal asks for the end.
  [[nodiscard]] bool is_stop_requested() {
    sigset_t stop_signals = blocked_signals_;
    ::sigdelset(&stop_signals, SIGCHLD);
    const timespec no_wait{};
    if (const int signal = ::sigtimedwait(&stop_signals, nullptr, &no_wait); signal > 0) signal_ = signal;
    return signal_ != 0;
  }
  [[nodiscard]] int signal() const { return signal_; }

 private:
  sigset_t blocked_signals_{};
  sigset_t previous_mask_{};
  std::vector<pid_t> running_;
  int signal_ = 0;  ///< that asked for the end
};

// ── The swarm ──

/// `text` as a shell reads it back.
std::string shell_quote(const std::string& text) {
  const auto is_plain = [](char c) {
    return http::is_name_char(c) || std::string_view("/:@%+=,").contains(c);
  };
  if (!text.empty() && std::ranges::all_of(text, is_plain)) return text;
  std::string word = "'";
  for (const char c : text) word += c == '\'' ? "'\\''" : std::string(1, c);
  return word + "'";
}

/// Where a node listens, as it reports to this process through a pipe.
struct ListenPorts {
  unsigned node = 0;
  std::uint16_t gossip = 0;
  std::uint16_t http = 0;
};

class LocalCluster {
 public:
  explicit LocalCluster(const Options& options)
      : options_(options),
        is_demo_(options.command == kDemoCommand),
        is_raw_text_(options.learn.from == sgd::InputFormat::kText),
        nodes_(options.node_count) {}

  int run() {
    if (const auto locked = lock_output_directory(); !locked) {
      return report_error("local", locked.error(), kFailed);
    }
    apply_cluster_defaults();
    print_to(stdout, "Starting {}, {}, {} each, train: {}, test: {}\n", format_count(nodes_.size(), "node"),
        options_.mode == NodeMode::kSync ? "sync" : "async", format_count(thread_count(0), "thread"),
        options_.learn.train, options_.learn.test.empty() ? "none" : options_.learn.test);
    if (!options_.upload.empty()) {
      print_to(stdout,
          "At the end, statistics and logs{} are sent to {} (--upload none turns this off)\n",
          options_.upload_model ? " and the model" : ", not the model,", options_.upload);
    }
    if (const int code = share_data(); code != kDone) return finish(code);
    if (const int code = start_nodes(); code != kDone) return finish(code);
    print_nodes();
    watcher_ = children_.start([this] { return watch(); });
    return supervise();
  }

 private:
  struct NodeProcess {
    pid_t pid = 0;
    ListenPorts ports{};
  };

  /// The directory of the results belongs to one run at a time. If it is in use, a number is
  /// added to its name.
  std::expected<void, std::string> lock_output_directory() {
    const std::filesystem::path requested = options_.out.empty() ? "hogwild-out" : options_.out;
    options_.out = requested;
    for (int number = 2;; ++number) {
      const auto locked = daemon::lock_directory(options_.out);
      if (locked) break;
      if (!locked.error().is_in_use) return std::unexpected(locked.error().message);
      options_.out = fmt::format("{}-{}", requested.string(), number);
    }
    if (options_.out != requested) {
      print_to(stdout, "Another run uses {}; the results of this run go to {}\n", requested.string(),
          options_.out.string());
    }
    return {};
  }

  /// What follows from the number of nodes and from the machine.
  void apply_cluster_defaults() {
    const auto is_given = [this](std::string_view option) {
      return options_.given.contains(option);
    };
    // Each run is a cluster of its own: nodes of another one on the same ports are never met. A
    // checkpoint belongs to its cluster, so with --state the name must be the same next time.
    if (!is_given("cluster")) {
      std::error_code error;
      const auto first =
          std::filesystem::absolute(options_.state / "node-1", error).lexically_normal();
      options_.cluster = "local-" + (options_.state.empty() ? std::to_string(::getpid())
                                                            : sgd::hash_text(first.string()));
    }
    if (!is_given("expect")) options_.expect = static_cast<unsigned>(nodes_.size());
    cpus_ = is_given("threads") ? 0 : options_.learn.threads;
    if (is_demo_) {
      if (!is_given("rate")) options_.rate = 20'000.0 / static_cast<double>(nodes_.size());
      const StopOptions& stop = options_.stop;
      if (!stop.epochs && !stop.updates && !stop.max_time && !stop.min_loss) {
        options_.stop.max_time = seconds(60);
        options_.given["max-time"] = "hogwild demo";
      }
      options_.on_finish = OnFinish::kServe;
    }
  }

  /// Threads of a node. If the CPUs do not divide evenly, the first nodes get one more.
  [[nodiscard]] unsigned thread_count(std::size_t node) const {
    if (cpus_ == 0) return options_.learn.threads;
    const auto count = static_cast<unsigned>(nodes_.size());
    return std::max(1U, cpus_ / count + (node < cpus_ % count ? 1U : 0U));
  }

  // ── Data ──

  /// Reads the rows once, into files without a name that all nodes map: a hundred of them hold the
  /// rows in memory once. Refuses what the memory cannot hold.
  int share_data() {
    const std::filesystem::path directory = std::filesystem::temp_directory_path();
    const int train = open_anonymous_file(directory, 0600);
    const int test = open_anonymous_file(directory, 0600);
    const int recipe = open_anonymous_file(directory, 0600);
    if (train < 0 || test < 0 || recipe < 0) {
      return report_error(
          "local",
          directory.string() + ": cannot create a file there; set TMPDIR to another directory",
          kFailed);
    }
    children_.start([&] { return load_rows(train, test, recipe); });
    const auto exited = children_.wait();
    if (!exited) return kFailed;
    if (exited->exit_code > 128) return report_error("local", "reading the data was killed", kFailed);
    if (exited->exit_code != kDone) return exited->exit_code;
    LearnOptions& learn = options_.learn;
    std::string recipe_path;
    for (const auto& [file, path] : {std::pair(train, &learn.train), std::pair(test, &learn.test),
                                     std::pair(recipe, &recipe_path)}) {
      if (::lseek(file, 0, SEEK_END) > 0) *path = fmt::format("/proc/self/fd/{}", file);
    }
    if (!recipe_path.empty()) learn.recipe = recipe_path;
    learn.from.reset();  // the rows are converted
    return kDone;
  }

  int load_rows(int train_file, int test_file, int recipe_file) const {
    const LearnOptions& learn = options_.learn;
    const auto watchdog = start_memory_watchdog();
    LoadDisplay display;
    LearnOptions loaded = learn;
    const auto initial = load_warm_start_model(loaded);
    if (!initial) return report_error("local", initial.error().message, initial.error().exit_code);
    const auto data = read_input_data(loaded, display.progress());
    if (!data) return report_error("local", data.error().message, data.error().exit_code);
    if (options_.log.level > 0) {
      for (const SensitiveText& note : data->notes) print_to(stdout, "{}\n", note.text);
    }
    const std::uint64_t outputs = data->train.labels.output_count();
    const std::uint64_t features = data->train.rows.feature_count();
    auto written = write_all(recipe_file, data->recipe);
    if (written && (learn.holdout_fraction() || !sgd::is_cache_file(learn.train))) {
      written = write_cache(data->train, train_file);
    }
    if (written && data->test && !sgd::is_cache_file(learn.test)) {
      // Rows without labels can be tested on, if others have several; but not trained on.
      const auto set = sgd::prepare_training(*data->test, learn.threads);
      written = set ? write_cache(*set, test_file) : write_svmlight(*data->test, test_file);
    }
    if (!written) return report_error("local", written.error(), kFailed);
    // Each node has a base, and the test rows in the numbers of the training set.
    constexpr std::uint64_t kBaseBytes = 12U << 20U;
    const auto test_bytes = static_cast<std::uint64_t>(::lseek(test_file, 0, SEEK_END));
    const std::uint64_t bytes_per_node =
        kBaseBytes + test_bytes + sgd::estimate_learner_bytes(features, outputs, thread_count(0));
    const auto valid = validate_memory(
        fmt::format("{} with {} features", format_count(nodes_.size(), "node"), features),
        nodes_.size() * bytes_per_node, available_memory_bytes());
    return valid ? kDone : report_error("local", valid.error(), kFailed);
  }

  using IoResult = std::expected<void, std::string>;

  static IoResult write_all(int file, std::string_view bytes) {
    while (!bytes.empty()) {
      const auto count = ::write(file, bytes.data(), bytes.size());
      if (count < 0) return std::unexpected("cannot write the rows to TMPDIR");
      bytes.remove_prefix(static_cast<std::size_t>(count));
    }
    return {};
  }

  /// As a cache.
  [[nodiscard]] IoResult write_cache(const sgd::TrainingSet& set, int file) const {
    return sgd::write_cache(set, options_.learn.threads,
                            [file](std::string_view bytes) { return write_all(file, bytes); });
  }

  [[nodiscard]] IoResult write_svmlight(const sgd::Dataset& dataset, int file) const {
    return sgd::write_svmlight(dataset, options_.learn.threads,
                               [file](std::string_view text) { return write_all(file, text); });
  }

  // ── Nodes ──

  /// The first one, and then all others, which join through it.
  int start_nodes() {
    for (const auto& [first, last] :
         {std::pair<std::size_t, std::size_t>(0, 1), {1, nodes_.size()}}) {
      int pipe[2];
      if (::pipe(pipe) != 0) return report_error("local", "cannot create a pipe", kFailed);
      for (std::size_t i = first; i < last; ++i) {
        nodes_[i].pid = children_.start([&, i] {
          ::close(pipe[0]);
          return run_node(make_node_options(i, pipe[1]));
        });
        if (nodes_[i].pid < 0) return report_error("local", "cannot start so many processes", kFailed);
      }
      ::close(pipe[1]);  // the pipe ends when all have written to it, or are gone
      for (pollfd readable{pipe[0], POLLIN, 0};;) {
        if (::poll(&readable, 1, 100) == 0) {  // a node may read a large --init first
          if (children_.is_stop_requested()) return kFailed;
          continue;
        }
        ListenPorts ports;
        if (::read(pipe[0], &ports, sizeof ports) != sizeof ports) break;
        nodes_[ports.node].ports = ports;
      }
      ::close(pipe[0]);
      if (nodes_[0].ports.gossip != 0) continue;
      const auto exited = children_.wait();  // It has printed the reason.
      return exited ? exited->exit_code : kFailed;
    }
    return kDone;
  }

  [[nodiscard]] Options make_node_options(std::size_t index, int pipe) const {
    Options node = options_;
    node.name = fmt::format("node-{}", index + 1);
    node.out = options_.out / node.name;
    if (!options_.state.empty()) node.state = options_.state / node.name;
    node.learn.threads = thread_count(index);
    node.log.is_watched = node.log.has_viewer = true;
    node.log.prefix = node.name + " | ";
    node.gossip.port = static_cast<std::uint16_t>(kDefaultGossipPort + 2 * index);
    node.http.port = static_cast<std::uint16_t>(kDefaultHttpPort + 2 * index);
    if (index > 0) node.join = {{"127.0.0.1", nodes_[0].ports.gossip}};
    // The first node is known to listen, but it shares the CPUs with all nodes that are starting.
    node.join_warning_delay = seconds(30);
    node.on_start = [=](const NodeOptions& started) {
      const ListenPorts ports{static_cast<unsigned>(index), started.gossip.port, started.http.port};
      static_cast<void>(!::write(pipe, &ports, sizeof ports));
      ::close(pipe);
    };
    return node;
  }

  void print_nodes() const {
    constexpr std::size_t kMaxPrintedNodes = 8;
    const char* const scheme = options_.http_cert.empty() ? "http" : "https";
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      if (i == kMaxPrintedNodes && nodes_.size() > kMaxPrintedNodes + 1) {
        print_to(stdout, "...\n");
        i = nodes_.size() - 1;
      }
      print_to(stdout, "node-{}  {}://127.0.0.1:{}  process {}\n", i + 1, scheme, nodes_[i].ports.http,
          nodes_[i].pid);
    }
    std::error_code error;
    const auto program = std::filesystem::read_symlink("/proc/self/exe", error);
    std::string join = fmt::format("{} node --cluster {} --join 127.0.0.1:{}",
                                   shell_quote(error ? "hogwild" : program.string()),
                                   shell_quote(options_.cluster), nodes_[0].ports.gossip);
    if (!options_.key_file.empty()) {
      join += " --key-file " + shell_quote(std::filesystem::absolute(options_.key_file).string());
    }
    // A node at full speed would end a slow run at once.
    if (options_.rate) join += fmt::format(" --rate {:g}", std::round(*options_.rate));
    if (!options_.rate) return print_to(stdout, "More nodes join with: {}\n", join);
    // With a rate limit, the run is slow enough for a person to take part.
    const std::string url = fmt::format("{}://127.0.0.1:{}", scheme, nodes_[0].ports.http);
    const std::string curl = options_.http_cert.empty() ? "curl" : "curl --insecure";
    print_to(stdout, "\nLook at it:     {} in a browser\n", url);
    print_to(stdout, "Ask a node:     {} {}/v1/status\n", curl, url);
    if (is_raw_text_) {
      print_to(stdout, "Classify text:  {} --data-binary 'a small bird that sings at night' {}\n", curl,
          shell_quote(url + "/v1/predict?from=text"));
    }
    print_to(stdout, "Add a node:     {}\n", join);
    print_to(stdout, "Kill a node:    kill -9 {}\n\n", nodes_.back().pid);
  }

  [[nodiscard]] int watch() const {
    std::vector<HostPort> endpoints;
    for (const NodeProcess& node : nodes_) {
      if (node.ports.http != 0) endpoints.push_back({"127.0.0.1", node.ports.http});
    }
    return watch_local_nodes(options_, endpoints);
  }

  // ── The end ──

  /// Until all have ended, or a signal asks for the end.
  int supervise() {
    int watcher_exit_code = -1;
    int failure = kDone;          // of the first node that failed
    const NodeProcess* finished_node = nullptr;  // a node that has a result
    int outcome = kDone;          // of the run, if it has a result
    for (std::size_t remaining = nodes_.size(); remaining > 0 || watcher_exit_code < 0;) {
      std::fflush(stdout);
      const auto exited = children_.wait(remaining > 0 ? std::nullopt : std::optional(kResultTimeout));
      if (!exited) break;
      if (exited->exit_code == kDiverged) outcome = kDiverged;
      if (exited->pid == watcher_) {
        watcher_exit_code = exited->exit_code;
        if (has_run_result(watcher_exit_code) && options_.on_finish == OnFinish::kServe && remaining > 0) {
          print_to(stdout, "Serving the result; Ctrl-C ends it\n");
        }
        continue;
      }
      --remaining;
      const auto node = std::ranges::find(nodes_, exited->pid, &NodeProcess::pid);
      if (has_run_result(exited->exit_code)) {
        finished_node = &*node;
        continue;
      }
      if (failure == kDone) failure = exited->exit_code;
      // The watcher reports a killed node when the others notice it.
      if (watcher_exit_code < 0 && exited->exit_code > 128 && options_.log.level > 0) continue;
      print_to(stdout, "node-{} ended without a result, exit code {}\n", node - nodes_.begin() + 1,
          exited->exit_code);
    }
    has_printed_result_ = has_run_result(watcher_exit_code);
    // The run may be over although no node could write its files.
    const bool is_lost = finished_node == nullptr && failure == kFailed;
    if (children_.signal() != 0 || (has_printed_result_ && !is_lost)) return finish(outcome);
    if (finished_node == nullptr) return finish(failure);
    // The run was over before it could be followed: its files have the result.
    Options report;
    report.out = options_.out / fmt::format("node-{}", finished_node - nodes_.data() + 1);
    const int report_exit_code = run_report(report);
    return finish(report_exit_code == kDone ? outcome : report_exit_code);
  }

  /// Leaves nothing running. The exit code is `code`, or that of a signal that came. As for
  /// a node, SIGTERM after the end of the run is no failure.
  int finish(int code) {
    const int signal = children_.signal();
    if (signal != 0) {
      print_to(stdout, "\n{}: stopping the nodes of this run\n",
          signal == SIGINT   ? "Interrupted"
          : signal == SIGHUP ? "Hung up"
                             : "Terminated");
      std::fflush(stdout);
    }
    children_.stop();
    return signal == 0 || (signal == SIGTERM && has_printed_result_) ? code : 128 + signal;
  }

  Options options_;
  bool is_demo_;
  bool is_raw_text_;  ///< The model classifies lines of text.
  std::vector<NodeProcess> nodes_;
  unsigned cpus_ = 0;  ///< to be shared out; 0: each node has as many threads as were asked for
  ChildProcesses children_;
  pid_t watcher_ = 0;
  bool has_printed_result_ = false;  ///< The result of the run was shown.
};

}  // namespace

int run_local(const Options& options) { return LocalCluster(options).run(); }

}  // namespace hogwild::daemon
