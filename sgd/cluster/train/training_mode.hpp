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

/// Network conditions reported by the caller, which limit how fast the workers may train.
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
  /// Number of members that contributed to the last non-empty round.
  std::size_t contributors = 0;
  std::chrono::nanoseconds round_time{};

  std::uint64_t term = 0;
  bool is_coordinator = false;
  Instant coordinator_since{};
  std::string coordinator_reason{};  ///< Why the coordinator last changed.

  std::uint64_t complete_total = 0;  ///< Number of rounds with deltas from every trainer.
  std::uint64_t partial_total = 0;   ///< Number of rounds with deltas from only some trainers.
  RoundCounters counters{};
};

/// Decides when the workers may train, and when their updates are published. It is implemented by
/// AsyncMode and SyncMode.
///
/// Thread safety: network thread only.
class TrainingMode {
 public:
  virtual ~TrainingMode() = default;

  /// Starts training from the snapshot `state` that this member used to enter the run.
  virtual void start(const StateSnapshot& state, SnapshotSource source, Instant now,
                     RunOutbox& out) = 0;

  // ── Inputs ──
  /// Handles a change in the set of live members or in their origins.
  virtual void on_members_changed(Instant now) = 0;
  /// Handles a new delta from `origin`.
  virtual void on_delta(OriginId origin, Instant now, RunOutbox& out) = 0;
  /// Handles a RoundMessage from the live member `from`.
  virtual void on_round_message(PeerId from, std::span<const std::byte> payload, Instant now,
                                RunOutbox& out) = 0;
  /// Runs the timers of this mode.
  virtual void on_tick(Instant now, RunOutbox& out) = 0;

  // ── Workers ──
  /// Feeds rows to the workers and publishes their updates, if either is due. Returns the time at
  /// which this function must be called again if no other input arrives.
  virtual Instant drive(WorkerChannel& workers, const LinkState& link, Instant now,
                        RunOutbox& out) = 0;
  /// Publishes the remaining updates after the workers have exited.
  virtual void publish_rest(WorkerChannel& workers, Instant now, RunOutbox& out) = 0;

  /// Returns true if the workers are idle because the network cannot keep up.
  [[nodiscard]] virtual bool is_waiting_for_network() const = 0;
  /// Returns true if this member has done all that it can, and waits for acks, for its send rate or
  /// for the end of a round.
  [[nodiscard]] virtual bool is_waiting_for_others() const = 0;
  /// Returns the status of the rounds, or nullopt if this mode does not use rounds.
  [[nodiscard]] virtual std::optional<RoundStatus> round_status() const = 0;
};

}  // namespace hogwild::sgd
