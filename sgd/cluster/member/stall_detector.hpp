#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "sgd/cluster/member/local_member.hpp"

namespace hogwild::sgd {

/// Detects three kinds of stall: this process was frozen, the run is receiving no updates, or a
/// wait has made no progress for longer than the --join-timeout limit. The caller decides how to
/// react. In all methods, `run` is the id of this member's run, or 0 if it is not in a run.
///
/// Invariant: time during which the process was frozen never counts towards --join-timeout.
class StallDetector {
 public:
  /// `local` must outlive this object.
  StallDetector(LocalMember& local, Instant now) : local_(local), last_tick_at_(now) {}

  // ── Frozen process ──
  /// Checks whether the tick scheduled for `due` is so late that this process must have been
  /// frozen. If so, returns the time since the last tick, which should not count as training time.
  std::optional<std::chrono::nanoseconds> detect_freeze(Instant due, RunId run, Instant now);
  [[nodiscard]] Instant last_tick_at() const { return last_tick_at_; }

  // ── Missing updates ──
  /// Records the run's update count. `is_paused` is true if training is paused because some rows
  /// have no reader.
  void note_training(std::uint64_t updates, bool is_paused, Instant now);
  /// Resets is_paused() at the start of a tick.
  void clear_pause() { is_paused_ = false; }
  [[nodiscard]] bool is_paused() const { return is_paused_; }
  /// If no update has arrived within kStallDelay, returns a Wait indicating that this member is
  /// waiting for the other trainers. Time before `entered_at` is not counted.
  [[nodiscard]] std::optional<Wait> find_wait_for_updates(Instant entered_at, Instant now) const;

  // ── Waits ──
  /// Restarts --join-timeout if `heartbeat` shows progress compared with the previous heartbeat
  /// from `peer`. Returns true if the peer has reached a new refinement pass, which can happen only
  /// if `run` != 0.
  bool note_heartbeat(const Peer& peer, const Heartbeat& heartbeat, RunId run, Instant now);
  /// Records what this member is waiting for in this tick, and adds a DataMissing notice to `out`
  /// when one is due.
  void record_wait(std::optional<Wait> wait, RunId run, Instant now, RunOutbox& out);
  /// Returns true if the recorded wait has timed out. Otherwise schedules a tick for its deadline.
  [[nodiscard]] bool check_timeout(RunId run, Instant now);

 private:
  LocalMember& local_;
  Instant last_tick_at_;
  std::uint64_t last_updates_ = 0;
  Instant last_update_at_{};  ///< When `last_updates_` last changed, or training was last paused.
  bool is_paused_ = false;
};

}  // namespace hogwild::sgd
