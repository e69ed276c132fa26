#pragma once

// daemon/node/ is the event loop of one `hogwild node` process. It connects the protocol logic
// (NodeCore in daemon/core/, which performs no I/O) to real sockets, clocks and threads.
//
//   context/   the state that all components share, the sockets, and the seeds
//   services/  data loading, training, checkpoints and results
//   api/       the node's side of the HTTP API
//   Node       owns all of these components and runs the loop
//
// The loop runs one Asio handler (a datagram, a timer, an HTTP request or a finished job), and then
// one *turn*. A turn ticks the core, publishes the workers' updates, and drains the core's outbox:
// it sends the queued messages and dispatches the queued events to the services (events.cpp).
//
// Threads:
//   network     the thread that calls Node::run(); it owns the core, and no other thread uses it
//   workers     run SGD, and wake the network thread when they need more rows
//   loader      reads a data set, one job at a time
//   readers     read one segment each, so that the requesting thread can abandon a hung read
//   background  evaluates and writes models
//   reduce      computes this node's part of each reduction (a sum over all partitions)
//   serving     computes predictions, and formats models for HTTP
//   protocol    encodes and decodes large snapshots, and builds the state of a run
//   disk        writes checkpoints and downloads
// The last five threads post their results to the network thread. The network thread never does any
// work that is proportional to the model size.

#include <boost/asio/signal_set.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <csignal>
#include <memory>
#include <optional>

#include "daemon/node/context/node_context.hpp"
#include "daemon/node/services/services.hpp"
#include "daemon/os/coroutine.hpp"
#include "daemon/os/interrupt_tracker.hpp"
#include "daemon/os/process.hpp"
#include "sgd/job/stages/stepwise_evaluation.hpp"

namespace hogwild::daemon {

class NodeBackend;

using OutboxHandler = std::function<void(const NodeOutbox&)>;

/// Returns a handler that logs the events in the core's outbox and dispatches them to `services`
/// and `backend`. Both must outlive the handler.
[[nodiscard]] OutboxHandler make_event_handler(NodeServices& services, NodeBackend& backend);

/// Runs one cluster node: owns its sockets, its protocol core and its services, and drives them
/// from an event loop.
///
/// Thread safety: construct it and call run() on one thread, which becomes the network thread.
class Node {
 public:
  /// Opens the sockets and locks the --state and --out directories.
  /// `keys` is used to encrypt traffic between nodes; if it is empty, traffic is sent unencrypted.
  /// `checkpoint` is the saved run found in --state, if any. `log` must outlive the node.
  /// Throws a std::exception with a user-facing message if the node cannot start. Usage errors are
  /// thrown as std::invalid_argument.
  Node(NodeOptions options, NodeHooks hooks, KeyRing keys, std::optional<sgd::Snapshot> checkpoint,
       Logging& log, JobInputs inputs);
  ~Node();
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  /// Runs the event loop until the node has left the cluster. Returns the process's exit code.
  int run();

 private:
  // Startup, the event loop and shutdown (node.cpp).
  void open_ports();
  void init_name_and_directories();
  void create_core(KeyRing keys);
  void log_start();
  /// Ticks the core, steps the trainer and drains the outbox. Runs after every Asio handler.
  void run_turn();
  /// Notifies the failure detector if the host has been suspended since the last turn.
  void detect_host_suspend(Instant now);
  /// Sets the timer to the next deadline of the core or the trainer.
  void arm_timer();
  /// Sends the core's queued messages and dispatches its queued events, until none are left.
  void drain_outbox();
  /// Reopens the log file, and reloads the TLS certificate and the cluster keys (SIGHUP).
  void reload_files();
  void wait_for_signal();
  void handle_exit_signal(int signal);
  /// Waits until the run ends or this node leaves it, and then performs the shutdown steps.
  Coroutine run_to_end();
  void shut_down();

  /// The lock on the --state directory. It must outlive the threads in context_.
  std::optional<DirectoryLock> state_lock_;
  NodeContext context_;
  // Components
  NodeServices services_;
  std::unique_ptr<NodeBackend> backend_;
  // Signals
  /// Must be initialized before signals_ replaces the SIGHUP handler.
  Terminal terminal_;
  boost::asio::signal_set signals_{context_.io};
  InterruptTracker interrupts_;
  // Event loop
  Coroutine end_ = run_to_end();
  boost::asio::steady_timer timer_{context_.io};
  std::optional<Instant> timer_deadline_;  ///< When timer_ expires; empty if it is not armed.
  /// The total time that the host had spent suspended, as of the last check.
  std::chrono::nanoseconds suspended_time_;
  OutboxHandler handle_events_ = make_event_handler(services_, *backend_);
  NodeOutbox spare_outbox_;  ///< Swapped with the outbox while draining, to reuse its memory.
};

}  // namespace hogwild::daemon
