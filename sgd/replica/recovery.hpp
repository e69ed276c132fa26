#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <vector>

#include "sgd/replica/joined_run.hpp"

namespace hogwild::sgd {

/// Makes up for lost deltas. It asks for them again and answers such requests. If that does not
/// help, and at the end, it takes another member's whole state. Threads: network thread only.
class AntiEntropy {
 public:
  /// `run` must outlive this object.
  explicit AntiEntropy(RunContext& run) : run_(run) {}

  // ── Deltas ──
  /// Learns which deltas exist, and compares digests.
  void on_heartbeat(PeerId from, const Heartbeat& heartbeat, Instant now, RunOutbox& out);
  void on_nack(PeerId from, const Nack& nack, Instant now, RunOutbox& out);
  /// Records an acknowledgement of this member's deltas, or a request for one.
  void on_ack(PeerId from, const Ack& ack, Instant now, RunOutbox& out);
  /// Sends the acknowledgement that the owner of `origin` has requested, if its deltas are here.
  void send_requested_ack(OriginId origin, RunOutbox& out);
  /// Asks for the missing deltas that are due.
  void send_nacks(Instant now, RunOutbox& out);
  /// Forgets what no member needs any more. `keeps_deltas`: a member still reads an older state.
  void collect_garbage(bool should_keep_deltas, Instant now);

  // ── States ──
  /// Whether a state is needed: exactly the final one, if there is a final record.
  void set_needs_snapshot(bool is_needed) { needs_snapshot_ = is_needed; }
  /// Missing deltas are not kept any more. `source` is the member that was asked for them.
  void fall_back_to_snapshot(PeerId source, Instant now, RunOutbox& out);
  /// The members to ask for a state; none if no state is needed.
  [[nodiscard]] std::vector<PeerId> donors() const;
  /// Takes the state of `donor`, unless that gains nothing or loses work. Returns true if it did.
  [[nodiscard]] bool try_install(const StateSnapshot& state, PeerId donor, Instant now, RunOutbox& out);

 private:
  [[nodiscard]] PeerId choose_repair_source(const RepairRequest& request, Instant now);
  void trim_delta_log(Instant now);

  RunContext& run_;
  bool has_mismatch_ = false;       ///< kDigestMismatch was reported
  std::size_t next_trim_index_ = 0;  ///< where forget_stable() continues among the origins
  bool needs_snapshot_ = false;
  std::optional<Instant> behind_since_;  ///< repair does not help, and no state was taken since
  OriginId stalled_origin_ = 0;                      ///< what is missing
  std::uint64_t stalled_ack_ = 0;         ///< what was there of it
  std::chrono::nanoseconds snapshot_backoff_{};
  Instant next_snapshot_at_{};
};

}  // namespace hogwild::sgd
