#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <span>
#include <vector>

#include "sgd/cluster/member/local_member.hpp"
#include "sgd/cluster/replica/replica.hpp"

namespace hogwild::sgd {

/// Schedules this member's heartbeats, and fills in the fields that differ per receiver. A *sweep*
/// sends one heartbeat to every peer. Sweeps are periodic, but a state change triggers an early
/// sweep.
///
/// Invariants: heartbeat numbers are strictly increasing, and early sweeps are rate-limited.
class HeartbeatSender {
 public:
  using Duration = std::chrono::nanoseconds;

  /// `local` must outlive this object.
  explicit HeartbeatSender(LocalMember& local) : local_(local) {}

  /// Sends `heartbeat` to each of the live members in `to`. Each copy echoes the receiver's last
  /// timestamp, and includes a rotating subset of the replica's version vector. `replica` is null
  /// before the first run. The first heartbeat that cannot be encoded adds an error to `out`.
  void send(Heartbeat heartbeat, std::span<const PeerId> to, Replica* replica, Instant now,
            RunOutbox& out);

  /// Returns when the next sweep is due, given the current `period` between sweeps.
  [[nodiscard]] Instant next_sweep_at(Duration period, Instant now);
  /// Records the start of a sweep, and returns the receivers to pass to send().
  [[nodiscard]] std::vector<PeerId> begin_sweep(Duration period, Instant now);

  /// Returns the heartbeat period for a member that is not in a run. Such a member may wait for
  /// months, so the period increases in two steps while nothing changes.
  [[nodiscard]] Duration idle_period(Instant now) const;
  /// Temporarily resets idle_period() to its minimum.
  void reset_idle_period(Instant now) { last_change_at_ = now; }

 private:
  LocalMember& local_;
  std::uint64_t number_ = 0;  ///< Number of the newest heartbeat.
  std::uint64_t sweep_count_ = 0;
  bool has_reported_failure_ = false;
  Instant last_sweep_at_{};
  Instant last_change_at_{};
  /// Rate limit for heartbeats in early sweeps.
  TokenBucket early_budget_{/*per_second=*/100, /*burst=*/1000};
  /// Rate limit for the further sweeps that announce a step; see TickSchedule. Among 100 members,
  /// `early_budget_` lasts for only ten sweeps, and each later step would wait for a second.
  TokenBucket step_budget_{/*per_second=*/0.2, /*burst=*/20};
};

/// Returns the coordinator's heartbeat period. Because heartbeats can be lost, the coordinator must
/// send several of them within each coordinator timeout. It never needs to send more than six per
/// kMinCoordinatorTimeout.
[[nodiscard]] inline std::chrono::nanoseconds coordinator_period(const Timeouts& timeouts) {
  return std::max<std::chrono::nanoseconds>(kMinCoordinatorTimeout / 6,
                                            timeouts.coordinator_heartbeat_interval());
}

}  // namespace hogwild::sgd
