#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <vector>

#include "sgd/cluster/state/commit_policy.hpp"
#include "sgd/cluster/state/coverage.hpp"

namespace hogwild::sgd {

/// Repairs the local replica after lost deltas, and helps other members repair theirs. It sends and
/// serves Nacks and Acks, and trims the delta log. If retransmission fails, or the local state
/// differs from the final state, it falls back to another member's snapshot.
///
/// Thread safety: network thread only.
class AntiEntropy {
 public:
  /// All references must outlive this object.
  AntiEntropy(LocalMember& local, RunState& state, const Coverage& coverage, CommitPolicy& commits)
      : local_(local), state_(state), coverage_(coverage), commits_(commits) {}

  // ── Deltas ──
  /// Records the deltas that a heartbeat announces, so that any missing deltas can be requested.
  /// Adds a one-time warning to `out` if the sender has the same deltas but a different state.
  void on_heartbeat(PeerId from, const RunningSection& heartbeat, Instant now, RunOutbox& out);
  /// Handles a `nack` from member `from` by adding the requested deltas to `out`. A delta is
  /// skipped if it is no longer in the log, or if it would exceed the rate limit for that member.
  void on_nack(PeerId from, const Nack& nack, Instant now, RunOutbox& out);
  /// Records an acknowledgement of this member's deltas, or handles a request for an
  /// acknowledgement. If the requested deltas have arrived, adds the Ack to `out`.
  void on_ack(PeerId from, const Ack& ack, Instant now, RunOutbox& out);
  /// Adds an Ack to `out` if the publisher of `origin` has requested one and all of the requested
  /// deltas have arrived.
  void send_requested_ack(OriginId origin, RunOutbox& out);
  /// Adds retransmission requests (Nacks) to `out` for the missing deltas whose timers have
  /// expired. Falls back to fetching a snapshot if 25 requests for the same deltas have failed.
  void send_nacks(Instant now, RunOutbox& out);
  /// Drops the logged deltas that all members have received, removes origins that appear only in
  /// old heartbeats, and retires origins that ended long ago. Set `should_keep_deltas` while
  /// a snapshot is being sent or received, because its receiver will need the newer deltas.
  void collect_garbage(bool should_keep_deltas, Instant now);
  /// Returns the number of missing deltas that a live member could still retransmit.
  [[nodiscard]] std::uint64_t replica_lag() const;
  /// Returns how many of this member's deltas a typical peer has not acknowledged. The value is the
  /// median over the next kMaxAckPeers members in the ring of ids that are not on standby.
  [[nodiscard]] std::uint64_t lag() const;

  // ── Snapshots ──
  /// Records that the missing deltas have arrived after all, so that no snapshot is needed.
  void on_caught_up();
  /// Gives up on retransmission, so that a snapshot is fetched, and adds a FellBehind notice to
  /// `out`. `source` is the member that was asked for the missing deltas.
  void fall_back_to_snapshot(PeerId source, Instant now, RunOutbox& out);
  /// Returns the members to fetch a snapshot from, or an empty list if no snapshot is needed. A
  /// stopped member needs a snapshot for as long as it cannot confirm its final record.
  [[nodiscard]] std::vector<PeerId> donors() const;
  /// Replaces the local state with the snapshot `state` from member `donor`, and reapplies any
  /// logged deltas that are missing from the snapshot. Returns false if the snapshot is invalid,
  /// has no new deltas, or would lose local deltas. If no lossless snapshot has arrived after 4
  /// seconds, the member with fewer updates accepts the loss. If this member's own deltas are lost,
  /// a warning is added to `out`. May leave `state.replica` in a moved-from state.
  [[nodiscard]] bool try_install(StateSnapshot& state, PeerId donor, Instant now, RunOutbox& out);

 private:
  [[nodiscard]] PeerId choose_repair_source(const RepairRequest& request, Instant now);
  void give_up_on_retransmission(OriginId origin, PeerId source, Instant now, RunOutbox& out);
  [[nodiscard]] bool may_absent_member_need_deltas(Instant now) const;
  [[nodiscard]] bool should_accept_loss(const StateSnapshot& state, PeerId donor,
                                        Instant now) const;
  void trim_delta_log(Instant now);
  void retire_origins();

  LocalMember& local_;
  Peers& peers_ = local_.peers();
  RunState& state_;
  const Coverage& coverage_;
  CommitPolicy& commits_;
  bool has_mismatch_ = false;  ///< True once `digest_mismatch` has been reported.
  /// The index of the origin that the next call to trim_delta_log() will start with.
  std::size_t next_trim_index_ = 0;
  bool needs_snapshot_ = false;
  /// When this member gave up on retransmission. Cleared once the replica has caught up.
  std::optional<Instant> behind_since_;
  OriginId stalled_origin_ = 0;  ///< The origin whose deltas could not be retransmitted.
  /// The cumulative ack of stalled_origin_ when retransmission failed.
  std::uint64_t stalled_ack_ = 0;
  std::chrono::nanoseconds snapshot_backoff_{};
  Instant next_snapshot_at_{};
};

}  // namespace hogwild::sgd
