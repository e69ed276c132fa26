#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/thread_pool.hpp>
#include <chrono>
#include <exception>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "daemon/host/exit_code.hpp"
#include "daemon/host/logging.hpp"
#include "daemon/host/process.hpp"
#include "daemon/node/node_core.hpp"
#include "daemon/options/options.hpp"

namespace hogwild::daemon {

/// What the parts of a node share: its options, log, core and threads.
///
/// Threads: the network thread, but for jobs, which run on one thread of low urgency and hand their
/// results back by posting.
struct NodeContext {
  using Clock = std::chrono::steady_clock;

  NodeContext(NodeOptions node_options, Logging& node_log, membership::NodeId node_id)
      : options(std::move(node_options)), log(node_log), id(node_id) {}
  ~NodeContext() {
    background.stop();
    background.join();
  }
  NodeContext(const NodeContext&) = delete;
  NodeContext& operator=(const NodeContext&) = delete;

  NodeOptions options;
  Logging& log;
  const membership::NodeId id;
  const Instant started_at = Clock::now();
  boost::asio::io_context io{1};
  std::unique_ptr<NodeCore> core;         ///< there once the sockets are open
  NodeOutbox outbox;                      ///< what the core wants done
  std::shared_ptr<const sgd::UpdateRule> rule;  ///< of the run; null before the first one
  int exit_code = 0;                      ///< of the process, as far as is known
  bool has_failed = false;                ///< this node found that it cannot go on
  bool is_leaving = false;
  bool is_closed = false;  ///< nothing more is begun
  boost::asio::thread_pool background{1};

  [[nodiscard]] sgd::Run& run() const { return core->run(); }
  [[nodiscard]] const membership::MemberTable& members() const { return core->swim().members(); }
  [[nodiscard]] bool is_alone() const { return members().counts().live() < 2; }

  /// Returns true if a synchronous run is stalled because it has no coordinator.
  [[nodiscard]] bool lacks_coordinator() const {
    return run().rounds() != nullptr && run().phase() <= sgd::Phase::kStopped &&
           run().rounds()->lacks_coordinator(Clock::now());
  }

  /// Begins to leave the cluster. The process then exits with `code`.
  void leave(int code, std::string_view reason) {
    // An earlier failure matters more than a later signal.
    if (exit_code == kDone || code == kInterrupted) exit_code = code;
    if (std::exchange(is_leaving, true)) return;
    log.event(LogLevel::kMembership, "leave_begins", {{"why", reason}});
    notify_systemd("STOPPING=1");
    core->leave(Clock::now(), outbox);
  }
  /// Leaves, because this node cannot continue.
  void fail(const std::string& reason) {
    if (std::exchange(has_failed, true)) return;
    log.warning("failed", {{"reason", reason}});
    leave(kFailed, "failed");
  }

  /// Calls `run.step(arguments..., now, outbox)`.
  template <typename... Arguments>
  void call_run(auto step, Arguments&&... arguments) {
    core->call_run(Clock::now(), outbox, step, std::forward<Arguments>(arguments)...);
  }
  /// Calls `action` after `pause`, unless this node has ended by then.
  void schedule(Duration delay, std::function<void()> action) {
    const auto timer = std::make_shared<boost::asio::steady_timer>(io, delay);
    timer->async_wait(
        [this, timer, action = std::move(action)](const boost::system::error_code& error) {
          if (!error && !is_closed) action();
        });
  }
  /// Runs `job` on the background thread and `then(result)` back here.
  template <typename Job, typename OnDone>
  void run_in_background(Job job, OnDone on_done) {
    boost::asio::post(background, [this, job = std::move(job), on_done = std::move(on_done)]() mutable {
      run_and_post_result(job, std::move(on_done));
    });
  }
  /// Runs `job` on this thread and gives its result to `then` on the network thread. If `job`
  /// throws, the network thread throws the same exception.
  template <typename Job, typename OnDone>
  void run_and_post_result(Job& job, OnDone on_done) {
    try {
      boost::asio::post(
          io, [result = job(), on_done = std::move(on_done)]() mutable { on_done(std::move(result)); });
    } catch (...) {
      boost::asio::post(io,
                        [error = std::current_exception()] { std::rethrow_exception(error); });
    }
  }
};

}  // namespace hogwild::daemon
