#pragma once

// sgd/cluster/replica/ replicates the training state across all nodes.
//
// The state is a vector of integer counters, called cells (SumsLayout), from which the weights are
// computed. A node publishes its training updates as deltas: datagrams that add integers to cells.
// Each delta is identified by its origin (the publishing process) and a sequence number. Addition
// commutes, so nodes that have applied the same set of deltas have bit-identical state.
//
//   Replica     the entry point: publishes, applies and repairs deltas, and takes snapshots
//   delta.hpp   the wire format of a delta; wire.hpp defines the message types and size limit
//   SeqWindow   the sequence numbers received from one origin, to detect duplicates and gaps
//   NackTimer   decides when to request a lost delta, and when to retry
//   DeltaLog    recent deltas of all origins, so that any node can retransmit them
//
// A delta passes through four steps:
//
//   1. The origin calls publish() to encode and log the delta, and then sends it to all members.
//   2. A receiver calls apply(), which drops duplicates, logs the delta and adds it to the cells.
//      In sync mode, the addition is deferred until commit() ends the round.
//   3. If a sequence number is missing, take_due_repairs() returns a request. The caller sends it
//      as a NACK, and another node responds with the result of find_datagram().
//   4. Once all live members have the delta, discard_up_to() removes it from the log.
//
// A node that has fallen too far behind catches up by calling install() with another node's
// snapshot(). The code in this folder performs no I/O and reads no clock; it is driven by
// sgd/cluster/. See docs/internals/protocol.md, "Deltas".

#include <chrono>
#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <span>
#include <vector>

#include "sgd/base/ids.hpp"
#include "sgd/cluster/replica/delta.hpp"
#include "sgd/cluster/replica/delta_log.hpp"
#include "sgd/cluster/replica/nack_timer.hpp"
#include "sgd/cluster/replica/seq_window.hpp"
#include "sgd/job/sampling/block_counts.hpp"
#include "sgd/learn/rule/shared_sums.hpp"

namespace hogwild::sgd {

/// One entry of a version vector: the sequence numbers of the deltas that a member has received
/// from one origin.
struct VersionVectorEntry {
  OriginId origin = 0;
  std::uint64_t cumulative_ack = 0;      ///< all deltas from 1 to this number were received
  std::vector<SeqRange> selective_acks;  ///< received ranges after the first gap, sorted

  /// Returns true if the member has received at least one sequence number in `ranges`.
  [[nodiscard]] bool covers_any(std::span<const SeqRange> ranges) const;
  friend bool operator==(const VersionVectorEntry&, const VersionVectorEntry&) = default;
};

/// A copy of a replica's state, used for checkpoints and to bring a new or lagging member up to
/// date. It contains the cells and the set of deltas that have been applied to them.
struct ReplicaSnapshot {
  SumsSnapshot sums;
  std::uint64_t digest = 0;        ///< the checksum of `sums`; see Replica::digest()
  std::uint64_t applied_hash = 0;  ///< see Replica::applied_hash()
  /// For each active origin, the deltas that are included in `sums`.
  std::vector<VersionVectorEntry> version_vector;
  BlockCounts block_counts{};
  /// For each retired origin, the deltas that are included in `sums`.
  std::vector<VersionVectorEntry> retired{};
};

/// A request to retransmit missing deltas of one origin. The caller sends it as a NACK.
struct RepairRequest {
  OriginId origin = 0;
  std::uint32_t retries = 0;  ///< the number of earlier requests that failed
  std::vector<SeqRange> missing;
};

/// The deltas of one origin that are known to exist but have not been received.
struct Gap {
  OriginId origin = 0;
  std::uint64_t count = 0;        ///< the number of missing deltas
  std::vector<SeqRange> missing;  ///< the first kMaxNackRanges missing ranges
};

/// A prefix of one origin's deltas: sequence numbers 1 to `last_seq`. A synchronous round is
/// committed by specifying one cut per origin.
struct OriginCut {
  OriginId origin = 0;
  std::uint64_t last_seq = 0;
};

/// Selects when a replica adds deltas to its cells: on arrival (async mode), or when the round that
/// includes them is committed (sync mode).
enum class ApplyMode : std::uint8_t { kImmediate, kOnCommit };

/// Statistics about received deltas.
struct ReplicaCounters {
  std::uint64_t duplicate_total = 0;       ///< deltas received more than once
  std::uint64_t repaired_total = 0;        ///< deltas that arrived after being requested
  std::uint64_t lost_total = 0;            ///< deltas requested at least once
  std::uint64_t remote_updates_total = 0;  ///< training updates in received deltas
};

/// One node's copy of the replicated training state, a vector of integers called cells. The state
/// is modified by deltas, which are numbered datagrams containing additions to cells. The process
/// that publishes a delta is called its origin. The replica applies each delta exactly once, in any
/// order, and tracks which deltas are missing. See docs/internals/protocol.md, "Deltas".
///
/// With ApplyMode::kOnCommit, deltas are only logged on arrival. commit() later applies a gapless
/// prefix of each origin's deltas.
///
/// Every process restart creates a new origin, so origins that ended long ago are retired. For a
/// retired origin, the replica remembers only which deltas were applied, and skips the origin in
/// all periodic work. If a new delta arrives, the origin becomes active again. Retirement therefore
/// never affects which deltas are applied, and members do not need to agree on it.
///
/// Invariants: the cells are the initial state plus the applied deltas, so an equal applied_hash()
/// implies an equal digest(). A received delta stays in the log until it is discarded or evicted.
/// A delta that a round could still commit is never discarded. No origin is both active and
/// retired, and the replica's own origin is never retired.
///
/// Thread safety: network thread only, except that workers may read sums(). The class performs no
/// I/O and reads no clock.
class Replica {
 public:
  /// The maximum number of active origins. This bounds the memory that deltas with forged origin
  /// ids can consume.
  static constexpr std::size_t kMaxOrigins = 4096;

  /// Creates a replica with the given `layout` and all cells set to zero. The replica publishes its
  /// deltas under the id `self`, and keeps up to `max_log_bytes` of deltas for retransmission.
  /// `mode` selects when deltas are applied, and `block_counts` is the initial record of which rows
  /// were trained on.
  Replica(RunId run, OriginId self, SumsLayout layout, std::size_t max_log_bytes,
          ApplyMode mode = ApplyMode::kImmediate, BlockCounts block_counts = BlockCounts());

  [[nodiscard]] RunId run() const { return run_; }
  /// Returns the id under which this node publishes its deltas.
  [[nodiscard]] OriginId self() const { return self_; }
  /// Returns the replicated state: the gradient sums, intercepts and counters.
  [[nodiscard]] SharedSums& sums() { return sums_; }
  [[nodiscard]] const SharedSums& sums() const { return sums_; }
  /// Returns how many times the cluster has trained on each block of rows, according to the deltas
  /// applied so far.
  [[nodiscard]] BlockCounts& block_counts() { return block_counts_; }
  [[nodiscard]] const BlockCounts& block_counts() const { return block_counts_; }

  /// Encodes this node's new `entries` as one or more deltas, logs them, and appends them to `out`
  /// for the caller to send.
  /// REQUIRES: the replica is not frozen, and `entries` is sorted by cell. In async mode, the
  /// entries have already been added to sums(). In sync mode, they must not have been added yet,
  /// because commit() adds them.
  void publish(std::span<const CellDelta> entries, DatagramBatch& out);

  /// Validates and logs a received delta, and in async mode adds it to the cells. Returns the
  /// delta's origin if the delta is new. Returns 0 if the delta is ignored. That happens if it is a
  /// duplicate, belongs to another run or is too far ahead of a gap, or if the replica is frozen.
  /// Returns an error if the delta is malformed or would exceed kMaxOrigins.
  std::expected<OriginId, Rejection> apply(std::span<const std::byte> datagram, Instant now);
  /// Records a report that `origin` has published deltas up to `seq`, so that any missing deltas
  /// will be requested. This is how the loss of an origin's last delta is detected.
  void note_published(OriginId origin, std::uint64_t seq, Instant now);
  /// Removes unconfirmed origins. An origin is unconfirmed if other members have reported it, but
  /// none of its deltas has arrived. An origin is kept as long as `is_available(origin)` is true
  /// and fewer than 200 retransmission requests have failed.
  void drop_unconfirmed_origins(const std::function<bool(OriginId)>& is_available);

  /// Retires ended origins until at most `max_ended` remain, and drops their deltas from the log.
  /// An active origin has ended if `has_owner(origin)` is false. The least recently changed origins
  /// are retired first. An origin is skipped while its first delta is being requested, or while a
  /// round could still commit its deltas.
  void retire_ended_origins(std::size_t max_ended, const std::function<bool(OriginId)>& has_owner);
  /// Makes `origin` active again if it is retired.
  void revive(OriginId origin);
  /// Returns true if `origin` is known and not retired.
  [[nodiscard]] bool is_active(OriginId origin) const { return origins_.contains(origin); }
  [[nodiscard]] std::size_t active_origin_count() const { return origins_.size(); }
  /// Returns true if this replica has retired the origin of `entry`, and `entry` lists no delta
  /// that this replica could still apply. `entry` comes from another member's version vector.
  [[nodiscard]] bool is_settled(const VersionVectorEntry& entry) const;
  /// Returns the version vector entries of up to `count` retired origins. Successive calls cycle
  /// through all retired origins.
  [[nodiscard]] std::vector<VersionVectorEntry> next_retired_entries(std::size_t count);

  /// Sets the measured network delays, which are used to compute retransmission timeouts.
  /// `queueing` is the amount by which recent round-trip times exceed the minimum round-trip time.
  void set_delays(std::chrono::nanoseconds round_trip, std::chrono::nanoseconds queueing) {
    delays_.round_trip = round_trip;
    delays_.queueing = queueing;
  }
  /// Returns the retransmission requests that are due at `now`, and schedules their retries.
  [[nodiscard]] std::vector<RepairRequest> take_due_repairs(Instant now);
  /// Returns when take_due_repairs() should next be called, or Instant::max() if no delta is
  /// missing.
  [[nodiscard]] Instant next_repair_deadline() const;

  /// Returns a logged delta for retransmission, or an empty span if it is not in the log. The span
  /// is valid until the next non-const call.
  [[nodiscard]] std::span<const std::byte> find_datagram(OriginId origin, std::uint64_t seq) const {
    return log_.find(origin, seq);
  }
  /// Removes the committed deltas of `origin` up to `seq` from the log; in async mode, all deltas
  /// count as committed. Call this once every live member has received these deltas.
  void discard_up_to(OriginId origin, std::uint64_t seq);

  // ── Sync mode ──

  /// Returns the cuts that a synchronous round could commit now, sorted by origin. There is one cut
  /// for each origin (publisher) with uncommitted deltas. It ends at the last sequence number
  /// before the first gap.
  [[nodiscard]] std::vector<OriginCut> uncommitted_cuts() const;
  /// Ends a synchronous round by atomically applying each publisher's deltas up to its sequence
  /// number in `cuts`. Returns false, and changes nothing, if one of these deltas is not in the
  /// log. The caller then needs a snapshot.
  [[nodiscard]] bool commit(std::span<const OriginCut> cuts);
  /// Returns the sequence number of the last committed delta of `origin`. Sync mode only.
  [[nodiscard]] std::uint64_t last_committed_seq(OriginId origin) const;
  /// Publishes future deltas under `new_origin`, starting at sequence number 1. The deltas of the
  /// previous origin stay in the log.
  /// REQUIRES: `new_origin` is unknown to this replica.
  void switch_origin(OriginId new_origin);
  /// Returns the number of this node's own deltas that install() dropped because they were neither
  /// in the snapshot nor in the log.
  [[nodiscard]] std::uint64_t lost_local_deltas() const;

  /// Makes the replica ignore new deltas and stop requesting missing deltas. Called once the run's
  /// final state has been determined.
  void freeze();

  /// Returns an order-independent hash of the set of applied deltas, the sum of hash(origin, seq).
  /// Replicas with equal hashes have applied the same deltas, barring collisions.
  [[nodiscard]] std::uint64_t applied_hash() const { return applied_hash_; }
  /// Returns a checksum of the replicated state. Replicas with equal states have equal digests.
  [[nodiscard]] std::uint64_t digest() const { return sums_.digest(); }
  /// Returns the sequence number of the last delta that this node published, or 0 if there is none.
  [[nodiscard]] std::uint64_t last_seq() const { return last_seq_; }
  /// Returns the deltas received from each active origin, sorted by origin. Each entry has at most
  /// 64 selective acks.
  [[nodiscard]] std::vector<VersionVectorEntry> version_vector() const;
  /// Returns the largest n such that deltas 1 to n have all been received from `origin`.
  [[nodiscard]] std::uint64_t cumulative_ack(OriginId origin) const;
  /// Returns the latest epoch in which `origin` has trained on one of its assigned blocks of rows.
  /// All blocks that it trained on in earlier epochs are then included in block_counts(). Returns 0
  /// if the epoch is unknown, for example because deltas are missing.
  [[nodiscard]] std::uint64_t origin_epoch(OriginId origin) const;
  /// Returns the number of assigned blocks of rows that `origin` trained on in `epoch`, excluding
  /// blocks that it took over from other members. The result may be 0 for an epoch that
  /// block_counts() has evicted.
  [[nodiscard]] std::uint64_t assigned_blocks_trained(OriginId origin, std::uint64_t epoch) const;
  /// Returns the highest sequence number that `origin` is known to have published, or 0 for an
  /// origin that is not active.
  [[nodiscard]] std::uint64_t highest_known(OriginId origin) const {
    return origin_state(origin).highest_known;
  }
  /// Returns one Gap for each origin with missing deltas, sorted by origin.
  [[nodiscard]] std::vector<Gap> gaps() const;
  /// Returns statistics about received deltas, summed over all origins.
  [[nodiscard]] const ReplicaCounters& counters() const { return counters_; }
  [[nodiscard]] ApplyMode mode() const { return mode_; }
  /// Returns true if the state is final, in which case new deltas are ignored.
  [[nodiscard]] bool is_frozen() const { return is_frozen_; }
  /// Returns the log of recent deltas, which are kept for retransmission.
  [[nodiscard]] const DeltaLog& delta_log() const { return log_; }

  /// Returns a copy of the cells and of the set of applied deltas. Takes O(cells) time.
  [[nodiscard]] ReplicaSnapshot snapshot() const;
  /// Like snapshot(), but omits the cells. Intended for callers that already have a copy of them.
  [[nodiscard]] ReplicaSnapshot snapshot_without_sums() const;
  /// Replaces the state with `snapshot`, and then replays the logged deltas that are missing from
  /// the snapshot. A frozen replica in async mode skips the replay. Returns false, and changes
  /// nothing, if the snapshot has a different layout or claims to include deltas from this node
  /// that were never published.
  /// REQUIRES: the snapshot's digest matches its cells, which decode() checks.
  [[nodiscard]] bool install(ReplicaSnapshot snapshot);
  /// Returns true if `snapshot` includes a delta that this replica has not applied.
  [[nodiscard]] bool would_gain_deltas(const ReplicaSnapshot& snapshot) const;
  /// Returns true if installing `snapshot` would lose an applied delta, because the delta is
  /// neither in the snapshot nor in the log.
  [[nodiscard]] bool would_lose_deltas(const ReplicaSnapshot& snapshot) const;

 private:
  struct OriginState {
    SeqWindow window;           ///< the received sequence numbers
    std::uint64_t applied = 0;  ///< in sync mode, the last committed sequence number
    /// For each recent epoch, the number of assigned blocks that the origin has trained on.
    std::map<std::uint64_t, std::uint64_t> blocks;
    std::uint64_t highest_known = 0;     ///< the highest known published sequence number
    std::uint64_t last_counted_seq = 0;  ///< lost_total includes the gaps up to this number
    /// The value of change_count_ when the origin was activated or last had a new delta.
    std::uint64_t changed_at = 0;
    NackTimer nack_timer;
    // The range of requested deltas that is being timed to measure the repair time, and the time of
    // the request.
    SeqRange timed_range;
    Instant timed_since{};
  };

  [[nodiscard]] DeltaLog::PinPredicate make_pin_predicate(ApplyMode mode) const;
  /// Returns the state of `origin`, or an empty state if the origin is not active.
  [[nodiscard]] const OriginState& origin_state(OriginId origin) const;
  /// Returns the state of `origin`, adding or reviving it if needed. Returns null if that would
  /// exceed kMaxOrigins.
  [[nodiscard]] OriginState* find_or_add_origin(OriginId origin);
  /// Activates the origin of `entry`, and marks exactly the deltas in `entry` as received and
  /// applied.
  OriginState& activate(const VersionVectorEntry& entry);
  /// Returns the deltas of the active origin `id` that have been applied to the cells.
  [[nodiscard]] VersionVectorEntry applied_entry(OriginId id, const OriginState& origin) const;
  /// Returns the sequence numbers of the deltas applied from `origin`. The origin may be active or
  /// retired.
  [[nodiscard]] SeqWindow applied_seqs(OriginId origin) const;
  [[nodiscard]] bool has_received(OriginId origin, std::uint64_t seq) const;
  /// Returns true if `entry` includes a delta that this replica has not applied.
  [[nodiscard]] bool has_unapplied_delta(const VersionVectorEntry& entry) const;
  /// Adds a decoded delta to the state. `header` is its header, and entries_ holds its content.
  void add(OriginState& from, const DeltaHeader& header);
  /// Decodes the logged delta (id, seq) and adds it to the state.
  void add_from_log(OriginState& from, OriginId id, std::uint64_t seq);
  /// Adds the entries that describe blocks to block_counts_, and returns the remaining entries,
  /// which update cells.
  [[nodiscard]] std::span<const CellDelta> count_blocks(OriginState& from,
                                                        std::span<const CellDelta> entries);
  void mark_received(OriginState& origin, std::uint64_t seq);
  void count_lost(OriginState& origin, std::span<const SeqRange> missing);
  void sample_repair_time(OriginState& origin, std::uint64_t seq, Instant now);
  [[nodiscard]] std::size_t publish_delta(std::span<const CellDelta> entries, DatagramBatch& out);

  // The steps of install().
  [[nodiscard]] bool can_install(const ReplicaSnapshot& snapshot) const;
  void install_origins(const ReplicaSnapshot& snapshot,
                       const std::map<OriginId, OriginState>& old_origins);
  void replay_log(const std::map<OriginId, OriginState>& old_origins);

  // Fixed after construction.
  RunId run_;
  ApplyMode mode_;
  // Network thread only, except as documented in SharedSums.
  OriginId self_;
  SharedSums sums_;
  BlockCounts block_counts_;
  DeltaLog log_;
  std::map<OriginId, OriginState> origins_;         ///< the active origins
  std::map<OriginId, VersionVectorEntry> retired_;  ///< the applied deltas of each retired origin
  /// The last origin returned by next_retired_entries().
  OriginId last_listed_retired_ = 0;
  std::uint64_t change_count_ = 0;  ///< a logical clock for OriginState::changed_at
  std::uint64_t applied_hash_ = 0;
  std::uint64_t last_seq_ = 0;
  bool is_frozen_ = false;
  RepairDelays delays_;
  std::vector<CellDelta> entries_;  ///< scratch buffer for decoding
  ReplicaCounters counters_;
};

}  // namespace hogwild::sgd
