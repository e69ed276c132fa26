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
struct NodeBase {
  using Clock = std::chrono::steady_clock;

  NodeBase(NodeOptions node_options, Logging& node_log, membership::NodeId node_id)
      : options(std::move(node_options)), log(node_log), id(node_id) {}
  ~NodeBase() {
    background.stop();
    background.join();
  }
  NodeBase(const NodeBase&) = delete;
  NodeBase& operator=(const NodeBase&) = delete;

  NodeOptions options;
  Logging& log;
  const membership::NodeId id;
  const Instant started_at = Clock::now();
  boost::asio::io_context context{1};
  std::unique_ptr<NodeCore> core;         ///< there once the sockets are open
  NodeOutbox outbox;                      ///< what the core wants done
  std::shared_ptr<const sgd::Rule> rule;  ///< of the run; null before the first one
  int exit_code = 0;                      ///< of the process, as far as is known
  bool has_failed = false;                ///< this node found that it cannot go on
  bool is_leaving = false;
  bool is_over = false;  ///< nothing more is begun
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
  void leave(int code, std::string_view why) {
    // An earlier failure matters more than a later signal.
    if (exit_code == kDone || code == kInterrupted) exit_code = code;
    if (std::exchange(is_leaving, true)) return;
    log.event(LogLevel::kMembership, "leave_begins", {{"why", why}});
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
  void after(Duration pause, std::function<void()> action) {
    const auto timer = std::make_shared<boost::asio::steady_timer>(context, pause);
    timer->async_wait(
        [this, timer, action = std::move(action)](const boost::system::error_code& error) {
          if (!error && !is_over) action();
        });
  }
  /// Runs `job` on the background thread and `then(result)` back here.
  template <typename Job, typename Then>
  void in_background(Job job, Then then) {
    boost::asio::post(background, [this, job = std::move(job), then = std::move(then)]() mutable {
      give_result(job, std::move(then));
    });
  }
  /// Runs `job` on this thread and gives its result to `then` on the network thread. If `job`
  /// throws, the network thread throws the same exception.
  template <typename Job, typename Then>
  void give_result(Job& job, Then then) {
    try {
      boost::asio::post(
          context, [result = job(), then = std::move(then)]() mutable { then(std::move(result)); });
    } catch (...) {
      boost::asio::post(context,
                        [error = std::current_exception()] { std::rethrow_exception(error); });
    }
  }
};

}  // namespace hogwild::daemon
