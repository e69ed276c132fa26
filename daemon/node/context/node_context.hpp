#pragma once

// daemon/node/context/ holds the foundation that every service of a node builds on.
//
//   NodeContext         the options, the log, the protocol core and its outbox, the event loop
//                       and the helper threads; every component holds a reference to it
//   Transport           the UDP and TCP sockets to other nodes, and the cluster keys
//   SeedJoiner          resolves the seed addresses and joins the cluster through them
//   AddressMonitor      warns of advertised addresses that do not work
//   FailureReport       tells the other members why this node has failed
//   make_run_options()  converts the command line to the options of a run
//
// Transport passes each incoming message to the core. Components call into the run with
// NodeContext::call_run(). In both cases the core only appends messages and events to its outbox,
// which Node (daemon/node/node.hpp) drains after the current handler.
// Slow work goes through run_on(), whose result returns to the network thread.

#include <algorithm>
#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/thread_pool.hpp>
#include <exception>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "daemon/core/node_core.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/log/logging.hpp"
#include "daemon/node/context/failure_report.hpp"
#include "daemon/node/context/node_hooks.hpp"
#include "daemon/options/options.hpp"
#include "daemon/os/clocks.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/process.hpp"
#include "daemon/os/task.hpp"
#include "sgd/rows/io/progress.hpp"

namespace hogwild::daemon {

/// Holds the state that all components of a node share: the options, the log, the protocol core,
/// the event loop and the helper threads.
///
/// Thread safety: use it only on the network thread, except for run_and_post_result().
struct NodeContext {
  NodeContext(NodeOptions node_options, NodeHooks node_hooks, Logging& node_log,
              membership::NodeId node_id)
      : options(std::move(node_options)),
        hooks(std::move(node_hooks)),
        log(node_log),
        id(node_id) {}
  /// Ends the jobs that poll `is_leaving`, such as a write that waits for disk space. The threads
  /// are declared last, so they are joined before the other members are destroyed.
  ~NodeContext() { is_leaving = true; }
  NodeContext(const NodeContext&) = delete;
  NodeContext& operator=(const NodeContext&) = delete;

  NodeOptions options;
  const NodeHooks hooks;
  Logging& log;
  const membership::NodeId id;
  /// The time at which this node was created.
  const Instant started_at = Clock::now();
  boost::asio::io_context io{1};   ///< The event loop of the network thread.
  std::unique_ptr<NodeCore> core;  ///< Null until the sockets are open.
  int exit_code = 0;               ///< The process's exit code, as known so far.
  double reading_s = 0;  ///< The wall time spent on downloading, reading and converting rows.
  std::vector<std::string> data_warnings;  ///< About the rows read so far. They may quote the data.
  unsigned max_workers = 0;  ///< The largest number of threads that have run SGD at the same time.
  bool has_failed = false;   ///< True after fail().
  std::atomic<bool> is_leaving = false;  ///< True after leave(). Any thread may read it.
  bool is_closed = false;                ///< True after shutdown. Scheduled actions no longer run.
  /// True once reductions should make no exact pass and load no rows. Any thread may read it.
  std::atomic<bool> cancels_refinement{false};
  sgd::ProgressMeter reduce_progress{};  ///< Follows this node's part of the latest reduction.

  // Five threads, so that a long evaluation or a slow disk delays no joiner and no prediction.
  boost::asio::thread_pool background{1};       ///< Evaluates and writes the model.
  boost::asio::thread_pool reduce_thread{1};    ///< Computes this node's part of reductions.
  boost::asio::thread_pool serving_thread{1};   ///< Answers HTTP requests that need the model.
  boost::asio::thread_pool protocol_thread{1};  ///< Runs the jobs of the core.
  boost::asio::thread_pool disk_thread{1};      ///< Writes checkpoints and downloads.

  /// Returns the core's state machine for training runs. It exists before any run is joined.
  [[nodiscard]] sgd::Run& run() const { return core->run(); }
  /// Returns true once this node has created or joined a run, even if that run has ended since.
  [[nodiscard]] bool has_joined_run() const { return run().joined() != nullptr; }
  /// Returns true if the node has joined a run, and its rows use the feature order of that run.
  [[nodiscard]] bool has_encoded_rows() const {
    return has_joined_run() && run().joined()->coverage().has_encoded_rows();
  }
  /// Counts the other live members that have training data or are loading them.
  [[nodiscard]] std::size_t count_peers_with_rows() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(run().list_peers(Clock::now()), &sgd::PeerStatus::has_rows));
  }
  /// Returns this node's view of the cluster's members, including itself.
  [[nodiscard]] const membership::MemberTable& members() const { return core->swim().members(); }
  /// Returns true if this node knows no other alive or suspect member.
  [[nodiscard]] bool is_alone() const { return members().counts().live() < 2; }

  /// Returns the run's current status and metrics.
  [[nodiscard]] sgd::RunStatus run_status() const { return run().status(Clock::now()); }

  /// Returns the exit code for a node that is told to leave now. It is kTerminated if its work is
  /// unfinished, so that a Kubernetes Job or a batch system does not count the work as done.
  [[nodiscard]] int leave_code() const {
    const bool is_done =
        is_leaving || options.mode == NodeMode::kIdle || run().phase() == sgd::Phase::kDone;
    return is_done ? kDone : kTerminated;
  }

  /// Starts to leave the cluster gracefully and logs `reason`. The process then exits with `code`,
  /// unless an earlier call has set a failure code. Repeated calls are safe.
  ///
  /// If `code` is a failure, the other members receive it with `reason`. So `reason` must make
  /// sense in their logs, and must not quote the data.
  void leave(int code, std::string_view reason) {
    if (exit_code == kDone && is_failure(code)) set_failure(code, reason);
    // An earlier failure code is kept. Only Ctrl-C overrides it.
    if (exit_code == kDone || code == kInterrupted) exit_code = code;

    const bool was_leaving = is_leaving.exchange(true);
    if (was_leaving) return;
    log.event(LogLevel::kMembership, "leave_started", {{"reason", reason}});
    notify_systemd("STOPPING=1");
    core->leave(Clock::now());
  }

  /// Sets the exit code, and the explanation that the other members receive when this node leaves.
  void set_failure(int code, std::string_view reason) {
    exit_code = code;
    core->set_leave_reason(
        encode_failure_report({static_cast<std::uint8_t>(code), std::string(reason)}));
  }

  /// Logs `reason` as a fatal error, and leaves the cluster with the exit code kFailed.
  void fail(const std::string& reason) {
    if (has_failed) return;
    has_failed = true;
    log.error("failed", {{"reason", reason}});
    leave(kFailed, reason);
  }

  /// Calls the sgd::Run member function `step` with `arguments` and the current time. The messages
  /// and events that it produces are appended to the core's outbox.
  template <typename... Arguments>
  void call_run(auto step, Arguments&&... arguments) {
    core->call_run(Clock::now(), step, std::forward<Arguments>(arguments)...);
  }

  /// Calls `action` on the network thread after `delay`, unless the node has shut down by then.
  void schedule(Duration delay, std::function<void()> action) {
    const auto timer = std::make_shared<boost::asio::steady_timer>(io, delay);
    timer->async_wait(
        [this, timer, action = std::move(action)](const boost::system::error_code& error) {
          if (!error && !is_closed) action();
        });
  }

  /// Calls `attempt` until it returns a value, and then `on_done(value)`. The first call is made
  /// immediately. Other handlers of the network thread run between the calls.
  template <typename Attempt, typename OnDone>
  void repeat_until_done(Attempt attempt, OnDone on_done) {
    if (auto value = attempt()) {
      on_done(std::move(*value));
      return;
    }
    post_task(io, [this, attempt = std::move(attempt), on_done = std::move(on_done)]() mutable {
      repeat_until_done(std::move(attempt), std::move(on_done));
    });
  }

  /// Calls `on_done(sgd::ModelState)` with a copy of the model, without blocking the network
  /// thread. REQUIRES: the node has joined a run.
  template <typename OnDone>
  void copy_model(OnDone on_done) {
    repeat_until_done([this] { return run().try_copy_model(); }, std::move(on_done));
  }

  /// Runs `job` on `thread`, and then `on_done(result)` on the network thread. See
  /// run_and_post_result() for errors.
  template <typename Job, typename OnDone>
  void run_on(boost::asio::thread_pool& thread, Job job, OnDone on_done, Task on_error = {}) {
    post_task(thread, [this, job = std::move(job), on_done = std::move(on_done),
                       on_error = std::move(on_error)]() mutable {
      run_and_post_result(job, std::move(on_done), std::move(on_error));
    });
  }

  /// Runs `job` on the calling thread, and posts `on_done(result)` to the network thread. If `job`
  /// throws, it posts fail() and `on_error` instead. A job that a leaving node waits for needs an
  /// `on_error` that ends the wait. Any thread may call this.
  template <typename Job, typename OnDone>
  void run_and_post_result(Job& job, OnDone on_done, Task on_error = {}) {
    try {
      post_task(io, [result = job(), on_done = std::move(on_done)]() mutable {
        on_done(std::move(result));
      });
    } catch (const std::exception& error) {
      post_failure(describe_exception(error), std::move(on_error));
    }
  }

 private:
  void post_failure(std::string reason, Task on_error) {
    post_task(io, [this, reason = std::move(reason), on_error = std::move(on_error)]() mutable {
      fail(reason);
      if (on_error) on_error();
    });
  }
};

}  // namespace hogwild::daemon
