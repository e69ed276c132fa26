#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sgd/base/ids.hpp"
#include "sgd/cluster/messages/heartbeat.hpp"
#include "sgd/cluster/messages/outbox.hpp"
#include "sgd/cluster/messages/round_messages.hpp"
#include "sgd/cluster/replica/replica.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/job/stages/outcome.hpp"
#include "sgd/job/stages/reduction_codec.hpp"
#include "sgd/learn/metrics/history.hpp"

namespace hogwild::sgd {

/// How much one private shard (--shard) has contributed to a run.
struct ShardResult {
  ShardKey shard;
  std::string holder;       ///< The name of the last node that had the shard; empty if unknown.
  double epochs = 0;        ///< The number of passes made over the shard's rows.
  bool is_missing = false;  ///< True if the run ended because this shard was missing.
};

/// The agreed outcome of a run. It identifies the final state and holds the metrics of the final
/// model. The coordinator creates it, and every member obtains it before it exports the model.
struct FinalRecord {
  // The two highest bits of id() are set when the corresponding step was skipped. Because the lower
  // id wins a tie, a record with skipped steps cannot replace the record of a refined model.
  static constexpr std::uint64_t kUncheckedBit = std::uint64_t{1} << 63U;
  static constexpr std::uint64_t kUnrefinedBit = std::uint64_t{1} << 62U;

  RunId run = 0;
  PeerId coordinator = 0;          ///< The member that created this record.
  std::uint64_t applied_hash = 0;  ///< Identifies the set of deltas in the final state.
  std::uint64_t digest = 0;        ///< The checksum of the final state.
  std::uint64_t updates = 0;       ///< The number of updates in the final state.
  StopOrder stop;
  EvaluationReport result;
  /// The whole evaluation history. Its last row is the final state.
  std::vector<HistoryPoint> history{};
  /// The number of epochs for which the counts of missed and repeated rows can no longer change.
  std::uint64_t closed_epochs = 0;
  /// The contribution of each shard. Empty unless the run uses --shard.
  std::vector<ShardResult> shards{};

  /// Returns the number of training rows in the missing shards.
  [[nodiscard]] std::uint64_t rows_missing() const;
  /// Returns how the run has ended, for derive_outcome().
  [[nodiscard]] RunEnd run_end() const {
    return {stop.reason, rows_missing(), updates, stop.updates};
  }
  /// Returns a nonzero hash that identifies this record in heartbeats.
  [[nodiscard]] std::uint64_t id() const;
  /// Returns true if another final record of the same run takes precedence over this record. The
  /// record with more updates wins, and the lower id breaks a tie.
  [[nodiscard]] bool is_superseded_by(std::uint64_t other_updates, std::uint64_t other_id) const {
    if (other_updates != updates) return other_updates > updates;
    return other_id < id();
  }
};

/// A subset of a job's partitions.
struct PartitionSet {
  std::vector<std::uint32_t> indices;  ///< Positions in the list of all partitions, ascending.
};

/// The partitions that one member is asked to sum.
struct Share {
  PeerId member = 0;
  PartitionSet partitions;
};

/// The shares of a member and of its descendants in the reduction tree. The member's own share
/// comes first.
using Subtree = std::vector<Share>;

/// The part of a reduction assigned to one subtree. The sender encodes the request only once for
/// all of its children.
struct ReduceTask {
  Subtree shares;
  ReduceRequest request;
};

/// The time that one member spent on its share of a reduction, excluding waits for other members.
struct ShareTime {
  PeerId member = 0;
  PeerId parent = 0;  ///< The member that sent the task, or 0 if the root sent it.
  float computing_s = 0;
  float transfer_s = 0;  ///< Time spent encoding, transferring and decoding the task and answer.
};

/// The response to a ReduceTask. It omits the shares of members that failed.
struct PartialSum {
  PartitionSet covered;
  ReduceAnswer sums;
  std::vector<ShareTime> times{};
  float elapsed_s = 0;  ///< The time from decoding the task to completing the total.
};

/// The name and last known state of a member that may train a job; see RunParticipants.
struct RunMember {
  PeerId id = 0;
  std::string name{};
  /// The id of the final record that the member has confirmed, or 0 if there is none.
  std::uint64_t confirmed_record = 0;
  /// The job of the run that the member has entered, or 0 if it is not known to have entered one.
  std::uint64_t job_key = 0;
  /// The member's position in the order of joining the cluster, starting at 1.
  std::uint64_t arrival = 0;
  /// The highest `arrival` of any member when this member was last heard from.
  std::uint64_t known_arrivals = 0;
  /// True if the member has given up a record; see Lifecycle::has_withdrawn_confirmation().
  bool has_withdrawn_confirmation = false;
};
/// The maximum number of member names recorded for a run.
inline constexpr std::size_t kMaxRunMembers = 4096;

/// A copy of everything that changes during a run. It is sent to members that join or have fallen
/// behind, and is stored in checkpoints.
struct StateSnapshot {
  double elapsed_s = 0.0;   ///< The time since the start of the run.
  double paused_s = 0.0;    ///< The part of `elapsed_s` that does not count towards --max-time.
  ReplicaSnapshot replica;  ///< The sums, and the version vector of the deltas that they contain.
  std::vector<HistoryPoint> history;
  std::optional<StopOrder> stop;
  /// The saved request from which the refinement can resume; see RefinementProgress::saved().
  std::shared_ptr<const ReduceRequest> refinement;
  /// The final record, if any. A checkpoint includes it only if the run cannot be continued.
  std::optional<FinalRecord> final_record;
  /// In a synchronous run, the commit that produced this state.
  std::optional<RoundCommit> commit;
  /// The members of the run. The last entry is the member that wrote the snapshot.
  std::vector<RunMember> members;
};

/// A complete copy of a run, which is all that a member needs to join or resume the run.
struct Snapshot {
  RunSpec spec;
  StateSnapshot state;
};

/// A member's evaluation history and the run's outcome, if known. Other members fetch it over TCP
/// when a heartbeat shows that they are missing history rows, exact passes or the final record.
struct RunReport {
  std::vector<HistoryPoint> history;
  std::optional<FinalRecord> final_record;
  /// The saved request from which the refinement can resume; see RefinementProgress::saved().
  std::shared_ptr<const ReduceRequest> refinement{};
};

/// Serializes `spec` (the immutable description of a run) and `state` (its mutable state) as one
/// Snapshot, without copying either. `sums` is written instead of the sums in `state`. Returns an
/// empty buffer if the decoder would reject the snapshot.
[[nodiscard]] Bytes encode_snapshot(const RunSpec& spec, const StateSnapshot& state,
                                    const SumsSnapshot& sums);
/// Encodes or decodes a message, depending on the direction of `codec`. Decoding fails if the sizes
/// or digests in the message do not match the run's spec.
void code(Codec& codec, Snapshot& snapshot);
/// Encodes or decodes `report`, depending on the direction of `codec`. Decoding fails if the report
/// does not match the run described by `spec`. If the model in the final record equals `known`,
/// only its hash is sent. In that case, the receiver must pass the same model as `known`, or
/// decoding fails.
void code(Codec& codec, RunReport& report, const RunSpec& spec,
          const std::shared_ptr<const Solution>& known = nullptr);
/// Encodes or decodes `shares`. After decoding, the receiver must verify that it can read the
/// partitions in the first share.
void code(Codec& codec, Subtree& shares);
/// Encodes or decodes `task`.
void code(Codec& codec, ReduceTask& task, const ReduceFormat& format);
/// Encodes or decodes `sum`. The receiver must check that it requested all partitions in
/// `sum.covered`.
void code(Codec& codec, PartialSum& sum, const ReduceRequest& request, const ReduceFormat& format);

}  // namespace hogwild::sgd
