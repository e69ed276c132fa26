#pragma once

// sgd/run/state/ holds the state of a member's run, and the state machines that work without
// knowing the steps of a run (sgd/run/steps/). Nothing here does I/O or reads a clock. Functions
// take the time as `now`, and append their messages and events to a RunOutbox. All of it belongs to
// the network thread.
//
// Two structs in this file tie the folder together, and all steps share them:
// * LocalMember lives as long as the process. It has the options, the loaded data and Peers.
// * RunContext lives as long as this member is in one run. It has the RunSpec, the Replica, the
//   Evaluator, the phase and, in a synchronous run, Rounds.
//
// The other types are:
// * Peers: the other members and their newest heartbeats. It feeds round-trip times to Timeouts.
// * LeaderRanking and TakeoverTimer (leader.hpp): which member does the tasks that only one member
//   needs to do.
// * Rounds: the commits and the coordinator of a synchronous run.
// * Evaluator: the evaluation history and the best model.
// * Donor and Fetcher (transfer.hpp): chunked TCP transfers of snapshots and data sets.
// * SettingsMerger (settings_merge.hpp): the settings that users gave on different members.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "sgd/job/data_summary.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/learn/rule/weights.hpp"
#include "sgd/replica/replica.hpp"
#include "sgd/run/messages/bootstrap_message.hpp"
#include "sgd/run/messages/snapshot.hpp"
#include "sgd/run/state/evaluator.hpp"
#include "sgd/run/state/peers.hpp"
#include "sgd/run/state/rounds.hpp"

namespace hogwild::sgd {

/// The configuration of one node for Run, which comes from its command line.
struct RunOptions {
  RunSettings settings;  ///< The settings of the run, if this node creates it.
  /// The settings that the user gave. This node refuses to join a run with different values.
  SettingValues explicit_settings;
  /// True if the node has seeds (--join), and so creates no run until it has met another member.
  bool must_meet_peer = false;
  bool is_trainer = true;  ///< False if this member only replicates the state.
  double rate_limit = 0;   ///< The maximum number of updates per second; 0 means no limit.
  /// The capacity of the log of deltas that are kept for retransmission.
  std::size_t delta_log_bytes = std::size_t{64} << 20U;
  bool can_upload = true;      ///< False if this node has no destination for the result files.
  std::uint64_t name_key = 0;  ///< A hash of this member's name, which selects its rows.
  /// The rate limit for all TCP transfers to other members; 0 means no limit.
  double donor_bytes_per_second = 0;
  /// The maximum size of a chunk that this member serves.
  std::size_t chunk_bytes = kMaxChunkBytes;
  /// The number of origins without a live owner that stay active; see Replica. Their deltas can
  /// still be retransmitted, so it exceeds the number of members that may be cut off at once.
  std::size_t max_ended_origins = 512;
};

/// A description of the data sets that this node has loaded. The rows themselves stay with the
/// caller of Run.
struct LocalData {
  bool has_train = false;
  bool has_test = false;
  std::uint64_t test_fingerprint = 0;  ///< A hash of the test rows.
  /// The size, labels and feature statistics of the training rows.
  std::optional<RunConstants> constants{};
  /// The constants after centring and scaling, if any feature needs that. A new run uses them.
  std::optional<RunConstants> standardized{};
  /// The number of nonzero values in the training rows, as a new run would train on them.
  std::uint64_t nonzeros = 0;
  /// Identifies text input with --split, which has no `constants`, by a hash of its segment sizes.
  std::uint64_t text_id = 0;
  /// The statistics of this node's shard (--shard) or of its share of the text (--split), or null.
  std::shared_ptr<const DataSummary> summary{};
  /// The run whose feature order the rows were converted to; 0 if they have their own order.
  RunId indexed_for_run = 0;
  /// The model (--init) that a new run starts from, in the layout of `constants`. Null means zeros.
  std::shared_ptr<const InitialWeights> initial_model{};
  // Sources from which any node can generate the rows itself, such as "synth:rcv1"; else empty.
  std::string train_source{};
  std::string test_source{};
  std::string recipe{};  ///< RunSpec::recipe for a run that this member creates.
  std::string names{};   ///< RunSpec::feature_names for a run that this member creates.
  /// The loss that suits the training rows, if the user has not given one.
  std::optional<Loss> loss{};

  /// Returns true if this member can enter a new run from the creator's announcement (a
  /// BootstrapMessage) alone, without downloading a snapshot. An initial model, merged statistics,
  /// a feature recipe and feature names are sent only in snapshots.
  [[nodiscard]] bool can_skip_snapshot() const {
    return constants && !initial_model && !summary && recipe.empty() && names.empty();
  }
  /// Returns the part of the --split files that the field `summary` describes, or 0 of 0 parts.
  [[nodiscard]] StatsAssignment summarized_share() const {
    return summary ? summary->assignment : StatsAssignment{};
  }
};

/// The state of this member that outlives any one run, including its table of peers. Run and all of
/// its steps share one instance.
///
/// Thread safety: network thread only.
struct LocalMember {
  PeerId id = 0;
  std::uint64_t start_time = 0;  ///< The start of the process, as Unix time in milliseconds.
  RunOptions options;
  std::optional<LocalData> data{};  ///< Absent until loading has finished.
  Peers peers{};
  std::mt19937_64 random{};
  bool is_training = false;  ///< True while this member's workers run.
  /// Set by Run::leave(). No new rows are trained on from then on.
  std::optional<Instant> leaving_since{};
  /// A run that this member enters as soon as its workers have stopped.
  std::optional<Snapshot> next_run{};
  bool has_heartbeat_changes = false;  ///< True if the next heartbeat should be sent early.
  Instant next_deadline{};             ///< The time at which Run::on_tick() must be called next.

  /// Returns the protocol's intervals and timeouts, adapted to the cluster's size and delays.
  [[nodiscard]] const Timeouts& timeouts() const { return peers.timeouts(); }
  /// Makes sure that Run::on_tick() is called no later than `time`.
  void wake_at(Instant time) { next_deadline = std::min(next_deadline, time); }
  /// Schedules an early heartbeat, because this member's state has changed.
  void schedule_heartbeat(Instant now) {
    has_heartbeat_changes = true;
    wake_at(now);
  }
  /// Returns a random, nonzero id for a new run or origin.
  [[nodiscard]] std::uint64_t generate_id() { return std::max<std::uint64_t>(random(), 1); }
};

/// Describes the checkpoint from which this member resumed its run.
struct ResumeInfo {
  std::uint64_t updates = 0;  ///< The number of updates in the checkpoint.
  /// True if other members took part, whose checkpoints may be newer.
  bool has_other_origins = false;
  bool was_stopped = false;  ///< True if the run had already stopped, so no training follows.
  Instant at{};              ///< The time at which the run was resumed.
};

/// The state of the run that this member is in. The steps of the protocol (sgd/run/steps/) share
/// one instance, which is replaced when the member enters another run.
///
/// Thread safety: network thread only.
struct RunContext {
  /// Creates the all-zero state of a run that began `elapsed_s` seconds before `now`. `local` must
  /// outlive this object.
  RunContext(LocalMember& local, RunSpec spec, double elapsed_s, Instant now);
  RunContext(const RunContext&) = delete;
  RunContext& operator=(const RunContext&) = delete;

  LocalMember& local;
  const RunSpec spec;
  Replica replica;
  std::unique_ptr<Rounds> rounds;  ///< Null in an asynchronous run. It refers to `replica`.
  Evaluator evaluator;
  Phase phase = Phase::kTraining;
  Instant phase_since;
  /// The start of the run. It moves forward while no member has training rows, so that pauses do
  /// not count.
  Instant start;
  std::optional<ResumeInfo> resumed{};  ///< Set if this member resumed the run from its checkpoint.
  std::optional<StopOrder> stop{};      ///< The earliest known stop order.
  /// elapsed_s() at the time when this member learned of the stop.
  double stopped_at_s = 0;
  std::optional<FinalRecord> final_record{};
  std::optional<UploadLinks> links{};  ///< Set when the upload of the results has finished.
  TakeoverTimer takeover_timer{};
  PeerId bypassed_leader = 0;  ///< The last leader whose task this member took over.

  /// Returns this member's position in the order of succession for the leader. It considers the
  /// members that hold the run's state and have sent a heartbeat since `seen_since`.
  [[nodiscard]] LeaderRanking ranking(Instant seen_since = {}) const;
  /// Returns true if this member should now do a task that one member does for all, such as an
  /// evaluation or the upload. Call it on every tick while the task is due.
  ///
  /// The leader gets true at once. Another member gets true when all members before it in the order
  /// of succession (by available data, then by age) have been inactive for a timeout each. It then
  /// adds a kLeaderBypassed event to `out`, once per leader. Pass false for `is_capable` if this
  /// member would do the task worse, for example without an upload destination. It then waits
  /// kTaskTimeout for each member before it.
  [[nodiscard]] bool try_take_task(Instant now, RunOutbox& out, bool is_capable = true);
  /// Enters phase `next`, restarts the wait before taking over from the leader, and schedules a
  /// heartbeat.
  void set_phase(Phase next, Instant now);
  /// Orders all members to stop training, unless a stop order is already known. `reason` is
  /// truncated to StopOrder::kMaxReasonBytes. Adds kStopping to `out`, and kStopTraining if workers
  /// are running.
  void request_stop(std::string reason, Instant now, RunOutbox& out);
  /// Adopts an order to stop training, unless the known order takes precedence. The first order
  /// adds kStopping to `out`, and kStopTraining if workers are running.
  void adopt_stop(const StopOrder& order, Instant now, RunOutbox& out);
  /// Stops the run if a gradient sum or the update counter is about to overflow. Adds the stop
  /// events to `out`, and kOverflow for a gradient sum.
  void check_overflow(Instant now, RunOutbox& out);
  /// Adds a kEvaluate event to `out`, which asks the caller of Run to compute the metrics of the
  /// model state `sums`. `kind` is the purpose of the evaluation.
  /// REQUIRES: !evaluator.is_busy().
  void begin_evaluation(EvaluationKind kind, SumsSnapshot sums, Instant now, RunOutbox& out);

  /// Returns the number of training updates of all members in the local replica.
  [[nodiscard]] std::uint64_t updates() const { return replica.sums().updates(); }
  /// Returns how many of updates() repeated other updates, and so do not count towards the limits.
  [[nodiscard]] std::uint64_t repeated_updates() const;
  /// Returns true if each member trains on its own private rows (--shard).
  [[nodiscard]] bool is_sharded() const { return spec.settings.is_sharded; }
  /// Returns true if the run uses synchronous rounds of a fixed number of updates, so that the same
  /// seed and members give the same model.
  [[nodiscard]] bool is_reproducible() const { return spec.settings.is_reproducible(); }
  /// Returns true if this member's rows use the run's feature order. With --shard, or --split on
  /// text, the order comes from merged statistics, so members convert their rows after they join.
  [[nodiscard]] bool has_indexed_rows() const {
    return !spec.is_built_from_summaries() ||
           (local.data && local.data->indexed_for_run == spec.id);
  }
  /// Returns true if this member has the run's training rows and is allowed to train on them now.
  [[nodiscard]] bool can_train() const;
  /// Returns true if this member has test rows in the run's feature order.
  [[nodiscard]] bool can_evaluate() const;
  /// Returns true if this member can train now, or will once its rows use the run's feature order.
  [[nodiscard]] bool will_train() const;
  /// Returns the number of the run's rows whose shard is on no live trainer. Returns nothing unless
  /// the run uses --shard.
  [[nodiscard]] std::optional<std::uint64_t> rows_missing() const;

  /// Returns the seconds since the start of the run, without pauses for missing data.
  [[nodiscard]] double elapsed_s(Instant now) const;
  /// Returns true in the first 10 seconds of training (more under load), in which initial members
  /// that have not joined yet are still expected.
  [[nodiscard]] bool is_waiting_for_initial_members(Instant now) const;
  /// Returns true if `peer` trains in this run, or is an initial member that is expected to.
  /// Without the second case, the creator of a short run would finish it before the others begin.
  [[nodiscard]] bool is_trainer(PeerId id, const Peer& peer, Instant now) const;
  /// Returns true if the run uses --split and --epochs covers the whole current epoch. The epoch is
  /// then trained to its last block, even if repeated blocks have already used up the update limit.
  [[nodiscard]] bool must_finish_epoch() const;
  /// Returns the cluster-wide number of updates at which the run stops, or infinity without a
  /// limit. It grows with repeated_updates().
  [[nodiscard]] double max_updates() const;
  /// Returns true if the run is reproducible and has reached the update count of its stop order.
  /// The run then ends with exactly this state, and later contributions are discarded.
  [[nodiscard]] bool is_at_reproducible_end() const {
    return is_reproducible() && stop && replica.sums().updates() >= stop->updates;
  }
  /// Returns the name of the limit that the run has reached ("epochs", "updates" or "max_time"), or
  /// an empty string if it has reached none.
  [[nodiscard]] std::string_view find_met_stop_rule(Instant now) const;

  /// Returns true if a synchronous run has not committed this member's latest contribution yet.
  [[nodiscard]] bool has_uncommitted_work() const {
    return rounds && replica.last_committed_seq(replica.self()) < replica.last_seq();
  }
  /// Returns the number of deltas that this member is missing and could still get from a live
  /// member.
  [[nodiscard]] std::uint64_t divergence() const;
  /// Returns how many of this member's deltas a typical peer is not known to have. The value is the
  /// median over the next kMaxWitnesses members in the ring of ids.
  [[nodiscard]] std::uint64_t lag() const;
};

}  // namespace hogwild::sgd
