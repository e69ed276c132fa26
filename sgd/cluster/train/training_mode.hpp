#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sgd/cluster/messages/snapshot.hpp"
#include "sgd/cluster/train/rounds.hpp"
#include "sgd/learn/workers/worker_channel.hpp"

namespace hogwild::sgd {

/// The caller's knowledge of the network, which limits how fast the workers may train.
struct LinkState {
  /// Returns true if neither the socket nor congestion control is holding back deltas.
  std::function<bool()> can_send;
  double latency_s = 0;  ///< The typical one-way delay to other members; 0 if unknown.
};

/// Status of the rounds of a synchronous run.
struct RoundStatus {
  std::uint64_t round = 0;
  bool has_started = false;  ///< False while the first round waits for the initial members.
  std::size_t members = 0;
  bool is_member = false;
  std::size_t contributors = 0;  ///< Members with deltas in the last round that had any.
  std::chrono::nanoseconds round_time{};

  std::uint64_t term = 0;
  bool is_coordinator = false;
  Instant coordinator_since{};
  std::string coordinator_reason{};  ///< Why the coordinator last changed.

  std::uint64_t complete_total = 0;  ///< Rounds with deltas from every trainer.
  std::uint64_t partial_total = 0;   ///< Rounds with deltas from only some trainers.
  RoundCounters counters{};
};

/// Decides when the workers may train, and when their updates are published. It is implemented by
/// AsyncMode and SyncMode.
///
/// Thread safety: network thread only.
class TrainingMode {
 public:
  virtual ~TrainingMode() = default;

  /// Begins with the `state` of the snapshot from which this member has entered the run.
  virtual void start(const StateSnapshot& state, SnapshotSource source, Instant now,
                     RunOutbox& out) = 0;

  // ── Inputs ──
  /// Handles a change of the live members, or of the origins under which they publish.
  virtual void on_members_changed(Instant now) = 0;
  /// Handles the arrival of a new delta of `origin`.
  virtual void on_delta(OriginId origin, Instant now, RunOutbox& out) = 0;
  /// Handles a RoundMessage from the live member `from`.
  virtual void on_round_message(PeerId from, std::span<const std::byte> payload, Instant now,
                                RunOutbox& out) = 0;
  /// Runs the timers of this mode.
  virtual void on_tick(Instant now, RunOutbox& out) = 0;

  // ── Workers ──
  /// Gives the workers rows, and publishes their updates, as far as either is due. Returns the time
  /// at which it must be called again if there is no other input.
  virtual Instant drive(WorkerChannel& workers, const LinkState& link, Instant now,
                        RunOutbox& out) = 0;
  /// Publishes the last updates of workers that have exited.
  virtual void publish_rest(PendingDelta& pending, Instant now, RunOutbox& out) = 0;

  /// Returns true if the workers are idle because the network does not keep up.
  [[nodiscard]] virtual bool is_waiting_for_network() const = 0;
  /// Returns nullopt if the mode has no rounds.
  [[nodiscard]] virtual std::optional<RoundStatus> round_status() const = 0;
};

}  // namespace hogwild::sgd
