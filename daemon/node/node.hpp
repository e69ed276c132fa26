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
       std::shared_ptr<const InitialModel> initial);
  ~Node();
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  /// Runs until the node has left; returns the process's exit code.
  int run();

 private:
  using Clock = NodeBase::Clock;

  // node.cpp: start, turns, end
  void open_ports();
  void claim_places();
  void create_core(KeyRing keys, const std::string& initial);
  void log_start();
  void take_turn();
  void arm_timer();
  void carry_out();
  void reload();
  void wait_for_signal(bool is_interrupted = false);
  void end_on(int signal);
  void check_end(Instant now);
  void close_all();
  void feed_watchdog();

  // node_events.cpp: what the cores report
  void on_member_event(const membership::MemberEvent& event);
  void on_run_event(sgd::RunEvent& event);
  void on_refusal(const RefusalEvent& refusal);
  void run_joined();
  void evaluate(sgd::EvaluationRequest request);
  void log_point();

  NodeBase base_;
  // Parts
  NodePorts ports_{base_};
  Seeds seeds_{base_, ports_};
  RunData data_;
  Waiting waiting_{base_, seeds_, data_};
  NodeTraining training_{base_, ports_};
  Checkpoints checkpoints_{base_};
  RunResults results_;
  std::unique_ptr<NodeBackend> backend_;
  // Signals
  int terminal_;  ///< found before signals_ replaces the handler of SIGHUP
  boost::asio::signal_set signals_{base_.context, SIGTERM, SIGINT, SIGHUP};
  // Turns
  boost::asio::steady_timer timer_{base_.context};
  std::optional<Instant> armed_for_;  ///< when timer_ ends, while it runs
  std::chrono::nanoseconds asleep_;   ///< how long the host had slept by the last turn
  NodeOutbox spare_box_;  ///< empty, with its memory, unless what was in it is being carried out
  std::uint64_t logged_updates_ = 0;
};

}  // namespace hogwild::daemon
