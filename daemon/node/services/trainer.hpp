#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "daemon/load/training_data.hpp"
#include "daemon/node/context/node_context.hpp"
#include "daemon/node/context/transport.hpp"
#include "daemon/os/wake_signal.hpp"
#include "sgd/job/local/worker_pool.hpp"

namespace hogwild::daemon {

/// Runs this node's worker threads. It feeds them the rows that the run selects, and passes their
/// accumulated gradients to the run, which broadcasts (publishes) them to the other nodes.
///
/// Thread safety: network thread only.
class Trainer {
 public:
  /// Creates a trainer without workers. It holds back updates while the sockets of `transport` have
  /// a backlog. Both arguments must outlive it.
  Trainer(NodeContext& context, const Transport& transport);

  /// Creates the workers in the background, and starts them on the training rows of `data`.
  /// REQUIRES: the node has joined a run.
  void start(std::shared_ptr<const TrainingData> data);
  /// Asks the workers to stop, without waiting. Their remaining updates are broadcast when they
  /// exit.
  void stop();
  /// Stops and joins the workers immediately. Updates that were not broadcast yet are lost.
  void abort() {
    session_.reset();
    wake_.close();
  }
  /// Refills the workers' queue of rows and broadcasts their updates when due, or advances the
  /// synchronous round. Call it after every handler of the event loop.
  void step(Instant now);
  /// Returns the time at which step() is next due, or Instant::max() if no timer is needed.
  [[nodiscard]] Instant next_deadline() const { return session_ ? next_step_at_ : Instant::max(); }

  /// Returns the number of nonzero feature values that this process has trained on.
  [[nodiscard]] std::uint64_t nonzeros() const;
  /// Returns the number of rows that this process has trained on, counting repeats.
  [[nodiscard]] std::uint64_t updates() const;
  /// Returns both numbers, and the CPU time of this process.
  [[nodiscard]] sgd::ResourceUsage read_usage();
  /// Returns the number of rows that the workers have trained on, but whose updates have not been
  /// broadcast yet.
  [[nodiscard]] std::uint64_t pending_updates() const;
  /// Returns the updates of the cluster per update of this node, as the workers assume it, or 1.
  [[nodiscard]] double lookahead() const;
  /// Returns the fraction of time, from 0 to 1, that the workers have recently spent waiting for
  /// the network. It is an exponential moving average over about 3 s.
  [[nodiscard]] double waiting_ratio() const { return waiting_ratio_; }

 private:
  /// The worker threads for one run, and the state that they share with the network thread.
  struct Session {
    /// Creates the workers without starting them, in O(cells) time, on any thread.
    Session(const TrainingData& data, const sgd::RunState& run, const LearnOptions& learn,
            unsigned workers, const std::function<void()>& wake);

    std::vector<float> overlap;  ///< See sgd::WorkerContext::overlap.
    sgd::WorkerChannel channel;
    sgd::WorkerPool pool;  ///< Declared last, so that its threads are joined first.
  };

  void start_session(std::unique_ptr<Session> session, unsigned workers);
  void on_workers_exited();
  void update_waiting_ratio(Instant now);

  NodeContext& context_;
  const Transport& transport_;
  WakeSignal wake_;  ///< Raised when the workers need rows, and when the last worker exits.
  std::shared_ptr<const TrainingData> data_;  ///< Keeps the workers' rows alive.
  std::unique_ptr<Session> session_;          ///< Null while no workers run.
  bool should_stop_ = false;                  ///< True from stop() until the next start().
  Instant next_step_at_ = Instant::max();
  std::uint64_t past_nonzeros_ = 0;  ///< The total of earlier sessions.
  std::uint64_t past_updates_ = 0;   ///< The total of earlier sessions.
  double cpu_limit_ = 0;             ///< The value of read_cpu_limit() at `cpu_limit_read_at_`.
  Instant cpu_limit_read_at_{};
  double waiting_ratio_ = 0;
  Instant stepped_at_{};
  bool has_logged_saturation_ = false;
};

}  // namespace hogwild::daemon
