#pragma once

// sgd/cluster/messages/ defines the messages that the members of a run exchange, and the output
// that Run returns to its caller. It contains only data types and their wire encoding, and no
// protocol logic.
//
// * heartbeat.hpp: Heartbeat, the periodic UDP message that contains a member's full protocol
//   state. Also Ack, which acknowledges deltas, and Nack, which requests their retransmission.
// * round_messages.hpp: RoundCommit and RoundReport, the UDP messages for synchronous rounds.
// * snapshot.hpp: the large messages, which are sent over TCP. Snapshot is a complete copy of a
//   run, used for joining and for checkpoints. FinalRecord identifies the result of a run, and is
//   sent in a RunReport. ReduceTask asks a member to compute its part of a sum over all partitions.
// * rpc_stream.hpp: RpcStream, which carries the bodies of one TCP request and its response.
// * outbox.hpp: RunOutbox, in which Run returns datagrams, TCP requests and events to its caller.
// * events.hpp: the event types, which are either commands or notices.
//
// Deltas, which carry the training updates, are defined in sgd/cluster/replica/delta.hpp.
//
// Each message has one code() function that both encodes and decodes it (sgd/base/codec.hpp).
// Decoding checks sizes and ranges, because any field may come from a faulty member.
// docs/internals/protocol.md describes when each message is sent.

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sgd/base/ids.hpp"
#include "sgd/cluster/replica/replica.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/job/stages/stop_rule.hpp"
#include "sgd/learn/metrics/history.hpp"

namespace hogwild::sgd {

/// A member's stage in its run, as reported to the other members. See
/// sgd/cluster/member/lifecycle.hpp for the more detailed local states and their transitions.
enum class Phase : std::uint8_t {
  kNoRun = 0,    ///< Not in a run. Waiting for other members, for data, or for a run to join.
  kJoining = 1,  ///< Waiting for a snapshot. Other members retain the newer deltas for it.
  /// Holds the run state and is training. A member without data only applies deltas.
  kTraining = 2,
  kStopped = 3,    ///< Has published its last delta.
  kConfirmed = 4,  ///< Holds exactly the state that the final record identifies.
  kDone = 5,  ///< All live members have confirmed, or this member has stopped waiting for them.
};

/// Returns true if `updates` exceeds 1.25 × `other_updates` + 1,000. This is used to choose between
/// two competing runs or states. The margin prevents a slightly outdated count from deciding the
/// outcome.
[[nodiscard]] inline bool is_clearly_ahead(std::uint64_t updates, std::uint64_t other_updates) {
  return static_cast<double>(updates) > 1.25 * static_cast<double>(other_updates) + 1000;
}

/// An instruction to all members to stop training, propagated through heartbeats. If several
/// members issue an order, all members adopt the order with the smallest (updates, peer).
struct StopOrder {
  std::uint64_t updates = 0;  ///< The run's update count when the order was issued.
  PeerId peer = 0;            ///< The member that issued the order.
  StopReason reason = StopReason::kEpochs;
  std::string note{};  ///< For kRequested, the user's message. At most kMaxNoteBytes long.

  static constexpr std::size_t kMaxNoteBytes = 200;
  /// Returns the stop reason as text for logs and reports.
  [[nodiscard]] std::string text() const {
    return reason == StopReason::kRequested ? note : std::string(to_string(reason));
  }
  /// Returns true if this order takes precedence over `other`.
  [[nodiscard]] bool is_before(const StopOrder& other) const {
    return std::pair(updates, peer) < std::pair(other.updates, other.peer);
  }
  friend bool operator==(const StopOrder&, const StopOrder&) = default;
};

/// The state of a member's training rows.
enum class RowState : std::uint8_t {
  kNone,      ///< The member has no training rows, because the user specified no training data.
  kLoading,   ///< Loading the training data that the user specified.
  kEmpty,     ///< The data is loaded, but contains no rows for the job.
  kStandby,   ///< The member has rows, but is too slow to use them; see StragglerRule.
  kEncoding,  ///< Converting the rows to the run's feature order.
  kReady,     ///< The member has rows and is ready to train on them.
};

/// The Heartbeat section sent by a member that is not in a run yet.
struct WaitingSection {
  bool has_checkpoint = false;  ///< True if the sender is about to resume a checkpoint.
  bool has_seeds = false;       ///< True if the sender was started with --join.
  /// True if --expect was reached earlier, but fewer members are present now; see
  /// Bootstrap::has_lost_members().
  bool has_lost_members = false;
};

/// The speed of a member, and the facts that are needed to compare it; see SpeedMonitor.
struct SpeedReport {
  std::uint64_t rows_per_second = 0;  ///< The rows per second of work; 0 if unknown.
  std::uint64_t row_length = 0;       ///< The mean number of nonzeros per row.
  std::uint64_t cpu_ns_per_row = 0;   ///< The CPU time of the whole process; 0 if unknown.
  std::uint64_t millicpus = 0;        ///< The CPUs that the process may use, in thousandths.
};

/// The Heartbeat section sent by a member that holds the state of a run.
struct RunningSection {
  OriginId origin = 0;  ///< The id under which the sender publishes deltas. Never 0.
  /// True if the sender's workers are running, so more deltas may follow.
  bool has_workers = false;
  /// True if the sender has too little free memory to lead the refinement; see lacks_memory().
  bool lacks_memory = false;
  /// True if the sender is too slow to coordinate or cannot reach a shard; see
  /// Election::is_slow().
  bool is_slow = false;
  bool is_stalled = false;  ///< True if the sender is no longer training at the reported `rate`.
  /// True if the sender must download the training rows before it can train; see
  /// Coverage::awaits_download().
  bool awaits_download = false;
  bool is_idle = false;  ///< True if the sender waits for others to finish the epoch.
  /// True if the sender has given up a record; see Lifecycle::has_withdrawn_confirmation().
  bool has_withdrawn_confirmation = false;
  /// The number of updates applied to the sender's replica, including other members' updates.
  std::uint64_t updates = 0;
  std::uint64_t last_seq = 0;  ///< The sequence number of the sender's last delta.
  std::uint64_t rate = 0;      ///< The sender's recent updates per second; 0 if unknown.
  SpeedReport speed{};
  /// The sender's rate limit in rows per second, if any; see RowFeeder::rate_limit().
  std::optional<double> rate_limit{};
  std::uint64_t first_epoch = 0;  ///< The first epoch in which the sender owns rows.
  std::uint64_t sweep = 0;        ///< The number of the sender's last BlockSweep, or 0.
  /// A hash of the set of deltas that the sender has applied; see Replica::applied_hash().
  std::uint64_t applied_hash = 0;
  /// A checksum of the sender's replicated state; see Replica::digest().
  std::uint64_t digest = 0;
  std::uint64_t history_size = 0;           ///< The number of rows in the evaluation history.
  std::vector<HistoryPoint> recent_rows{};  ///< The last few rows of the evaluation history.
  /// Lists the deltas that the sender has received. Each heartbeat covers only a subset of the
  /// origins; see HeartbeatSender::send().
  std::vector<VersionVectorEntry> version_vector{};
};

/// The Heartbeat section that a member includes once its run has been ordered to stop.
struct EndingSection {
  StopOrder stop{};  ///< The earliest stop order known to the sender.
  /// In kStopped, true if the sender knows that all live members have stopped with the same deltas.
  /// In kDone, true if all live members have confirmed the final state. Receivers trust this flag,
  /// so a broken link between two members does not delay the end of the run.
  bool is_barrier_complete = false;
  /// True if the user has interrupted the refinement; see FinalReductions::cancel().
  bool is_refinement_cancelled = false;
  /// True if the sender has confirmed a result for which has_reached_goal() is true.
  bool has_reached_goal = false;
  /// True if the sender has finished with a warning; see Confirmation::may_differ.
  bool may_differ = false;
  /// The last refinement pass that the sender worked on; see RefinementProgress::last_pass().
  std::uint64_t refinement_pass = 0;
  /// The last refinement pass that the sender saved; see RefinementProgress::saved_pass().
  std::uint64_t saved_pass = 0;
  /// The last refinement pass that the sender started as coordinator; see
  /// FinalReductions::led_pass().
  std::uint64_t led_pass = 0;
  /// The number of members that hold the final state (Confirmation::confirmed). 0 before kDone.
  std::uint64_t confirmed_members = 0;
  std::uint64_t final_record_id = 0;  ///< The id of the sender's final record, or 0 if it has none.
};

/// The UDP message that a member periodically sends to every other member to report its protocol
/// state. It consists of a header and optional sections that depend on the phase. A heartbeat
/// carries state rather than events, so if one is lost, the next one makes up for it. The period is
/// Timeouts::heartbeat_interval().
struct Heartbeat {
  /// Sequence number, which increases with each heartbeat. All fragments of a heartbeat have the
  /// same number.
  std::uint64_t number = 0;
  std::uint64_t sent_us = 0;  ///< The sender's clock, as returned by to_timestamp().
  /// An echo of the receiver's latest `sent_us`, plus the time since that heartbeat arrived. The
  /// receiver subtracts this value from its clock to compute the round-trip time. It is 0 if the
  /// sender has not yet received a heartbeat from the receiver.
  std::uint64_t echo_us = 0;
  /// A counter that increases while the sender makes progress on a long task; see
  /// LocalMember::progress().
  std::uint64_t progress = 0;
  Phase phase = Phase::kNoRun;
  RunId run = 0;  ///< The run that the sender is in or is joining; 0 in kNoRun.
  /// Identifies the sender's job; see RunState::job_key(). Before kTraining, it is the hash of the
  /// job that the sender has accepted, or 0 if there is none.
  std::uint64_t job_key = 0;
  /// If the sender is in a run, this is the run's Job::reading_key. Otherwise, it is the reading
  /// key of `job`.
  std::uint64_t reading_key = 0;
  /// If the sender defines a job, this is a copy of that job, shortened by abridge(). Members
  /// define a job only while they are not in a run.
  Job job{};
  RowState rows = RowState::kNone;
  std::optional<ShardKey> shard{};  ///< The partition that only the sender can read, if any.
  bool is_summing = false;  ///< True while the sender is computing its share of a reduction.
  /// True if the sender's receive queue recently overflowed. In that case, packet loss does not
  /// indicate a problem with the network link.
  bool is_overloaded = false;
  bool has_test = false;  ///< True if the sender has test rows to evaluate the model on.
  /// True if the sender is creating, evaluating or finalizing the run, or is waiting to take over
  /// the finalization. While this is set, lower-ranked members do not take over; see
  /// sgd/cluster/state/election.hpp.
  bool has_coordinator_task = false;
  bool is_leaving = false;  ///< True if the sender is about to leave the cluster.
  /// True if the sender knows that the receiver is leaving, from the receiver's `is_leaving` flag.
  bool knows_receiver_leaves = false;

  /// The sender's startup state. Present if and only if phase < kTraining.
  std::optional<WaitingSection> waiting{};
  /// The sender's training state. Present if and only if phase >= kTraining.
  std::optional<RunningSection> running{};
  /// The sender's progress in ending the run. It is present in kStopped and later phases, and in
  /// kTraining while the workers are stopping after a stop order.
  std::optional<EndingSection> ending{};

  /// Returns true if `run` and the optional sections are consistent with `phase`.
  [[nodiscard]] bool fits_phase() const;
  [[nodiscard]] bool has_train() const { return rows == RowState::kReady; }
  [[nodiscard]] bool is_on_standby() const { return rows == RowState::kStandby; }
  [[nodiscard]] bool is_slow() const { return running && running->is_slow; }
  [[nodiscard]] bool defines_job() const { return waiting && !is_leaving && job.is_defined; }
  [[nodiscard]] bool has_checkpoint() const { return waiting && waiting->has_checkpoint; }
  /// Returns the id under which the sender publishes deltas, or 0 if it is not in a run.
  [[nodiscard]] OriginId origin() const { return running ? running->origin : 0; }
  [[nodiscard]] std::uint64_t saved_pass() const { return ending ? ending->saved_pass : 0; }
  /// Returns the FinalRecord::id() of the sender's final record, or 0 if it has none.
  [[nodiscard]] std::uint64_t final_record_id() const {
    return ending ? ending->final_record_id : 0;
  }
  /// Returns true if the sender has confirmed that it holds the final state identified by the
  /// FinalRecord with id `record_id`.
  [[nodiscard]] bool has_confirmed(std::uint64_t record_id) const {
    return phase >= Phase::kConfirmed && final_record_id() == record_id;
  }
};

/// Returns `time` in microseconds, modulo the range of Heartbeat::sent_us.
[[nodiscard]] inline std::uint64_t to_timestamp(Instant time) {
  const auto count = std::chrono::floor<std::chrono::microseconds>(time.time_since_epoch()).count();
  return static_cast<std::uint64_t>(count) % ByteReader::kMaxCounter;
}

/// Encodes `heartbeat` as datagrams of at most kMaxPayloadBytes bytes. A long version vector is
/// split over several datagrams, each of which decodes as a complete Heartbeat.
[[nodiscard]] std::vector<Bytes> encode_heartbeat(const Heartbeat& heartbeat);

/// A negative acknowledgement, which asks the receiver to retransmit lost deltas of one origin.
struct Nack {
  RunId run = 0;
  OriginId origin = 0;
  std::vector<SeqRange> missing;  ///< The sequence numbers to retransmit, in ascending order.
};

/// A cumulative acknowledgement, which confirms that the sender has received all deltas from
/// `origin` up to sequence number `seq`. The same message is also used to request an
/// acknowledgement. SendWindow uses acks for flow control.
struct Ack {
  RunId run = 0;
  OriginId origin = 0;
  std::uint64_t seq = 0;
  /// True if this message asks the receiver to send an Ack as soon as it has received delta `seq`.
  bool is_request = false;
};

/// Encodes or decodes a message, depending on the direction of `codec`.
void code(Codec& codec, Heartbeat& heartbeat);
/// Encodes or decodes `ack`, depending on the direction of `codec`.
void code(Codec& codec, Ack& ack);
/// Encodes or decodes `nack`, depending on the direction of `codec`.
void code(Codec& codec, Nack& nack);
/// Encodes or decodes `entry`, depending on the direction of `codec`. Decoding rejects more than
/// `max_ranges` selective acks.
void code(Codec& codec, VersionVectorEntry& entry, std::size_t max_ranges);
/// Encodes or decodes `stop`, depending on the direction of `codec`.
void code(Codec& codec, StopOrder& stop);

}  // namespace hogwild::sgd
