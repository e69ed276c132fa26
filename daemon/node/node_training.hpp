#pragma once

#include <cstdint>
#include <memory>

#include "daemon/host/wake_signal.hpp"
#include "daemon/node/node_base.hpp"
#include "daemon/node/node_ports.hpp"
#include "daemon/training/training_session.hpp"

namespace hogwild::daemon {

/// This node's workers: gives them rows, and their work to the run. Threads: network thread only.
class Trainer {
 public:
  Trainer(NodeContext& context, const Transport& transport);

  /// Starts the workers on these rows, which must outlive them.
  void start(const sgd::TrainingRows& rows);
  /// They end soon.
  void stop();
  /// Ends them at once; what they have not published is lost.
  void abort() {
    session_.reset();
    wake_.close();
  }
  /// Part of each turn.
  void step(Instant now);
  /// When step() has something to do.
  [[nodiscard]] Instant next_deadline() const;

  /// Of all workers that this process had.
  [[nodiscard]] std::uint64_t nonzeros() const;
  [[nodiscard]] std::uint64_t updates() const;
  [[nodiscard]] std::uint64_t pending_updates() const;  ///< not published yet
  /// Share of the last seconds in which workers waited for the network.
  [[nodiscard]] double waiting_ratio() const { return waiting_ratio_; }

 private:
  /// Whether the socket and the other members can take more now.
  [[nodiscard]] bool can_publish() const;
  void feed(Instant now);
  void flush(Instant now);
  void step_round(Instant now);
  void update_worker_control(Instant now);
  void on_workers_exited();
  void update_waiting_ratio(Instant now);

  NodeContext& context_;
  const Transport& transport_;
  WakeSignal wake_;  ///< workers want rows, or the last one has left
  std::shared_ptr<const sgd::UpdateRule> rule_;
  std::unique_ptr<TrainingSession> session_;
  Instant next_flush_{};
  Instant next_feed_ = Instant::max();  ///< where the queue could not be filled
  bool is_throttled_ = false;           ///< see Supply::kHeldBack
  std::uint64_t past_nonzeros_ = 0;   ///< of sessions that ended
  std::uint64_t past_updates_ = 0;
  double waiting_ratio_ = 0;
  bool is_waiting_ = false;  ///< workers, since stepped_at_
  Instant stepped_at_{};
  bool has_logged_saturation_ = false;  ///< that more nodes will not help
};

}  // namespace hogwild::daemon
