#pragma once

#include <boost/asio/signal_set.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "daemon/node/checkpoints.hpp"
#include "daemon/node/node_base.hpp"
#include "daemon/node/node_ports.hpp"
#include "daemon/node/node_training.hpp"
#include "daemon/node/run_data.hpp"
#include "daemon/node/run_results.hpp"
#include "daemon/node/seeds.hpp"
#include "daemon/node/waiting.hpp"

namespace hogwild::daemon {

class NodeBackend;

/// One daemon: a NodeCore on real sockets, a clock and threads.
///
/// Threads: everything runs on the network thread, inside run(), but for workers, one thread that
/// loads data, and one of low priority for evaluations, exports and files; these hand their results
/// back by posting. A turn follows each handler, whatever it did: it steps the core, flushes what
/// workers made, and carries out what the core wants.
class Node {
 public:
  /// Opens the sockets; throws std::exception with a sentence for the user if that fails.
  /// `checkpoint`: what --state has of a run. `initial`: what --init names, or null.
  Node(NodeOptions options, KeyRing keys, std::optional<sgd::Snapshot> checkpoint, Logging& log,
       std::shared_ptr<const WarmStartModel> initial_model);
  ~Node();
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  /// Runs until the node has left; returns the process's exit code.
  int run();

 private:
  using Clock = NodeContext::Clock;

  // node.cpp: start, turns, end
  void open_ports();
  void init_name_and_directories();
  void create_core(KeyRing keys, const std::string& init_fingerprint);
  void log_start();
  void run_turn();
  void arm_timer();
  void drain_outbox();
  void reload_files();
  void wait_for_signal(bool is_interrupted = false);
  void handle_exit_signal(int signal);
  void check_shutdown(Instant now);
  void shut_down();
  void feed_watchdog();

  // node_events.cpp: what the cores report
  void on_member_event(const membership::MemberEvent& event);
  void on_run_event(sgd::RunEvent& event);
  void on_refusal(const RefusalEvent& refusal);
  void on_run_joined();
  void evaluate(sgd::EvaluationRequest request);
  void log_evaluation();

  NodeContext context_;
  // Parts
  Transport transport_{context_};
  SeedJoiner seeds_{context_, transport_};
  DataLoader loader_;
  WaitMonitor wait_monitor_{context_, seeds_, loader_};
  Trainer trainer_{context_, transport_};
  Checkpointer checkpointer_{context_};
  RunResults results_;
  std::unique_ptr<NodeBackend> backend_;
  // Signals
  int terminal_;  ///< found before signals_ replaces the handler of SIGHUP
  boost::asio::signal_set signals_{context_.io, SIGTERM, SIGINT, SIGHUP};
  // Turns
  boost::asio::steady_timer timer_{context_.io};
  std::optional<Instant> timer_deadline_;  ///< when timer_ ends, while it runs
  std::chrono::nanoseconds suspended_time_;   ///< how long the host had slept by the last turn
  NodeOutbox spare_outbox_;  ///< empty, with its memory, unless what was in it is being carried out
  std::uint64_t logged_updates_ = 0;
};

}  // namespace hogwild::daemon
