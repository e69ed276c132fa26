#pragma once

// sgd/cluster/member/ holds the state of a member's run, and the state machines that work without
// knowing the steps of a run. Nothing here does I/O or reads a clock. Functions
// take the time as `now`, and append their messages and events to a RunOutbox. All of it belongs to
// the network thread.
//
// * Lifecycle has the states of a member and all transitions. Start there.
// * LocalMember lives as long as the process. It owns the options, the data, Lifecycle and Peers.
// * RunContext (this file) lives as long as this member is in one run. It owns the RunSpec, the
//   Replica and the Evaluator.
// * Peers has the other members and their newest heartbeats. It feeds round-trip times to Timeouts.
// * Attendance has the names that have entered the run.
// * FinishProgress has the state from which the exact finish resumes.
// * WaitTimer (wait.hpp) has the reason why this member waits, and limits that wait.
// * timeouts.hpp has every time constant of the protocol.
// * CoordinatorRanking and TakeoverTimer (election.hpp) elect the coordinator.
// * Evaluator has the evaluation history.
// * TrainingMode is the interface behind which asynchronous and synchronous runs differ.
// * Donor and Fetcher (transfer.hpp) transfer snapshots and data sets over TCP.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "sgd/cluster/member/local_member.hpp"
#include "sgd/cluster/state/attendance.hpp"
#include "sgd/cluster/state/evaluator.hpp"
#include "sgd/cluster/state/finish_progress.hpp"
#include "sgd/cluster/state/run_clock.hpp"
#include "sgd/cluster/state/sums_copier.hpp"
#include "sgd/cluster/train/training_mode.hpp"
#include "sgd/job/stages/stop_rule.hpp"
#include "sgd/replica/replica.hpp"

namespace hogwild::sgd {

/// A run that is ready to be entered: a Snapshot with everything that is derived from it.
struct PreparedRun {
  std::shared_ptr<const RunSpec> spec;
  std::shared_ptr<const UpdateRule> rule;
  std::unique_ptr<Replica> replica;
  StateSnapshot state;  ///< `state.replica` was moved into `replica`, except for its scalars.
  std::uint64_t encoding_key = 0;  ///< The hash_encoding() of the run.
};

/// Builds the replica and the update rule of `snapshot`. The replica publishes as `origin`, and
/// logs up to `delta_log_bytes`. Takes O(cells) time; any thread may call it. REQUIRES: the sizes
/// in `snapshot` match its spec, which decode() checks.
[[nodiscard]] PreparedRun prepare_run(Snapshot snapshot, OriginId origin,
                                      std::size_t delta_log_bytes);

/// Returns RunContext::job_key() for the run `spec`.
[[nodiscard]] std::uint64_t compute_job_key(const RunSpec& spec);

/// Describes the checkpoint from which this member resumed its run.
struct ResumeInfo {
  std::uint64_t updates = 0;  ///< The number of updates in the checkpoint.
  bool had_result = false;    ///< True if the checkpoint had the final record.
  Instant at{};               ///< The time at which the run was resumed.
};

/// The run that this member is in. The steps of the protocol share one instance,
/// which is replaced when the member enters another run.
///
/// Thread safety: network thread only.
class RunContext {
 public:
  /// Takes the replica and the history out of `run`, which comes from `source`.
  /// `local` must outlive this object. Call set_mode() next.
  RunContext(LocalMember& local, PreparedRun& run, SnapshotSource source, Instant now);
  RunContext(const RunContext&) = delete;
  RunContext& operator=(const RunContext&) = delete;
  /// Sets the mode of the run, which must live as long as this object is used.
  void set_mode(TrainingMode& mode) { mode_ = &mode; }

  // ── Parts ──
  [[nodiscard]] LocalMember& local() const { return local_; }
  [[nodiscard]] Lifecycle& lifecycle() const { return local_.lifecycle(); }
  [[nodiscard]] Peers& peers() const { return local_.peers(); }
  [[nodiscard]] const Timeouts& timeouts() const { return local_.timeouts(); }
  [[nodiscard]] TrainingMode& mode() const { return *mode_; }
  [[nodiscard]] const RunSpec& spec() const { return *spec_; }
  /// Returns the hash_encoding() of the run.
  [[nodiscard]] std::uint64_t encoding_key() const { return encoding_key_; }
  /// Returns the spec for a background job, which may outlive this object.
  [[nodiscard]] const std::shared_ptr<const RunSpec>& shared_spec() const { return spec_; }
  /// Returns the rule that computes the model's weights from the replica's sums.
  [[nodiscard]] const std::shared_ptr<const UpdateRule>& rule() const { return rule_; }
  /// Returns the pool that serves the solver, and all passes and their messages on this member.
  [[nodiscard]] const ArrayPool& pass_vectors() const { return pass_vectors_; }
  [[nodiscard]] ReduceFormat reduce_format() const { return {spec_, rule_, pass_vectors_}; }
  [[nodiscard]] Replica& replica() { return *replica_; }
  [[nodiscard]] const Replica& replica() const { return *replica_; }
  [[nodiscard]] Evaluator& evaluator() { return evaluator_; }
  [[nodiscard]] const Evaluator& evaluator() const { return evaluator_; }
  [[nodiscard]] Attendance& attendance() { return attendance_; }
  [[nodiscard]] const Attendance& attendance() const { return attendance_; }
  [[nodiscard]] FinishProgress& finish() { return finish_; }
  [[nodiscard]] const FinishProgress& finish() const { return finish_; }

  // ── Partitions ──
  /// Returns the fixed list of the run's partitions. Messages name a partition by its index here.
  [[nodiscard]] const std::vector<Partition>& partitions() const { return partitions_; }
  /// Returns the live members that can read partitions of the run now,
  /// including this member if it can.
  [[nodiscard]] std::vector<PeerId> find_readers() const;
  /// Returns the shards of the run that have no reader.
  [[nodiscard]] std::vector<ShardKey> find_missing_shards() const;
  /// Returns the number of rows in the missing shards, or nothing if the run has no shards.
  [[nodiscard]] std::optional<std::uint64_t> rows_missing() const;
  /// Returns the wait for a reader, if a partition has none. Training is paused meanwhile.
  [[nodiscard]] std::optional<Wait> find_wait_for_partitions() const;
  /// Returns the shards for the final record. A shard without a reader counts as missing only if
  /// the run `has_given_up` waiting for it.
  [[nodiscard]] std::vector<ShardResult> list_shards(bool has_given_up) const;

  // ── The coordinator's tasks ──
  /// Elects the coordinator, and returns this member's position in the order of succession. It
  /// ranks the members that SWIM reports as alive, if they hold the run's state and have sent a
  /// heartbeat since `seen_since`.
  [[nodiscard]] CoordinatorRanking ranking(Instant seen_since = {}) const;
  /// Returns true if this member should now do a task that one member does for all, such as an
  /// evaluation. Call it on every tick while the task is due.
  ///
  /// The coordinator gets true at once. Another member gets true when all members before it in the
  /// order of succession (by available data, then by age) have been inactive for a timeout each. It
  /// then adds a warning to `out`, once per coordinator.
  [[nodiscard]] bool try_take_task(Instant now, RunOutbox& out);
  /// Returns true if `member` is the last coordinator from which try_take_task() has taken a task.
  [[nodiscard]] bool has_bypassed(PeerId member) const { return member == bypassed_coordinator_; }
  /// Restarts the wait of try_take_task(), because another member has done the task.
  void note_task_done(Instant now) { takeover_timer_.restart(now); }

  // ── Stopping ──
  /// Orders all members to stop training, unless a stop order is already known.
  /// REQUIRES: `note` has at most StopOrder::kMaxNoteBytes.
  void request_stop(StopReason reason, Instant now, RunOutbox& out, std::string note = {});
  /// Stops the run if a gradient sum or the update counter is about to overflow.
  void check_overflow(Instant now, RunOutbox& out);

  // ── Copies and evaluations ──
  /// Returns a copy of the current sums, or null if the copy is not complete yet. Each call copies
  /// at most RunOptions::max_inline_bytes. Callers share a copy until the sums change.
  [[nodiscard]] std::shared_ptr<const SumsSnapshot> try_copy_sums() {
    return copier_.try_copy(replica_->sums());
  }
  /// Starts an evaluation of the current state. The Evaluate command is added to `out` here, or by
  /// continue_evaluation() if the state is large. REQUIRES: !is_evaluating().
  void begin_evaluation(EvaluationKind kind, Instant now, RunOutbox& out);
  /// Continues to copy the state for the evaluation that has begun, if any. Call it on every tick.
  void continue_evaluation(Instant now, RunOutbox& out);
  /// Returns true from begin_evaluation() until the report has arrived.
  [[nodiscard]] bool is_evaluating() const { return wanted_evaluation_ || evaluator_.is_busy(); }
  /// Returns true if the free memory of this member is too small to lead the exact finish.
  [[nodiscard]] bool lacks_memory() const {
    return local_.data() && local_.data()->memory_bytes < finish_bytes_;
  }
  /// Returns true if this member has kept delaying a finish that it led. It then ranks behind
  /// equally capable members.
  [[nodiscard]] bool is_slow() const { return is_slow_; }
  void note_slow() { is_slow_ = true; }
  /// Returns the members whose saved request is FinishProgress::kMaxLag passes ahead, or more.
  [[nodiscard]] std::vector<PeerId> find_members_ahead_in_finish() const;

  // ── Time ──
  [[nodiscard]] RunClock& clock() { return clock_; }
  [[nodiscard]] const RunClock& clock() const { return clock_; }
  /// Describes the checkpoint, if this member resumed the run from one.
  [[nodiscard]] const std::optional<ResumeInfo>& resumed() const { return resumed_; }

  // ── Queries ──
  [[nodiscard]] Phase phase() const { return lifecycle().phase(); }
  [[nodiscard]] const std::optional<StopOrder>& stop_order() const {
    return lifecycle().stop_order();
  }
  [[nodiscard]] const std::optional<FinalRecord>& final_record() const {
    return lifecycle().final_record();
  }
  /// Returns true if there is a final record, and the replica has the state that it names.
  [[nodiscard]] bool has_final_state() const;
  /// Returns a hash of the run's settings and training data. Runs with equal keys train the same
  /// job, so one of them can replace the other.
  [[nodiscard]] std::uint64_t job_key() const { return job_key_; }
  /// Returns the number of training updates of all members in the local replica.
  [[nodiscard]] std::uint64_t updates() const { return replica_->sums().updates(); }
  /// Returns how many of updates() repeated other updates, and so do not count towards the limits.
  [[nodiscard]] std::uint64_t repeated_updates() const;
  /// Returns true if the run uses synchronous rounds of a fixed number of updates, so that the same
  /// seed and members give the same model.
  [[nodiscard]] bool is_reproducible() const { return spec_->settings.is_reproducible(); }
  /// Returns true if this member's rows use the run's feature order. If the rows are read in
  /// parts, the order comes from merged statistics, so members encode their rows after they join.
  [[nodiscard]] bool has_encoded_rows() const;
  /// Returns true if this member has the run's training rows and is allowed to train on them now.
  [[nodiscard]] bool can_train() const { return will_train() && has_encoded_rows(); }
  /// Returns true if this member has test rows in the run's feature order.
  [[nodiscard]] bool can_evaluate() const;
  /// Returns true if this member can train now, or will once its rows use the run's feature order.
  [[nodiscard]] bool will_train() const { return local_.will_train(); }
  /// Returns true if this member is to train on rows that it has not downloaded yet.
  [[nodiscard]] bool awaits_download() const;
  /// Returns the wait for training rows, if no live member of the run has any.
  [[nodiscard]] std::optional<Wait> find_wait_for_rows() const;
  /// Returns true if a silent member of the run may still return, so that deltas must be kept for
  /// retransmission to it.
  [[nodiscard]] bool is_lost_member_expected() const;

  /// Returns true during kInitialMemberTimeout, in which initial members that have not joined yet
  /// are still expected.
  [[nodiscard]] bool is_waiting_for_initial_members(Instant now) const;
  /// Returns true if `peer` trains in this run, or is an initial member that is expected to.
  /// Without the second case, the creator of a short run would finish it before the others begin.
  [[nodiscard]] bool is_trainer(PeerId id, const Peer& peer, Instant now) const;
  /// Returns true if the rows are divided and --epochs covers the whole current epoch. The epoch is
  /// then trained to its last block, even if repeated blocks have already used up the update limit.
  [[nodiscard]] bool must_finish_epoch() const;
  /// Returns the cluster-wide number of updates at which the run stops, or infinity without a
  /// limit. It grows with repeated_updates().
  [[nodiscard]] double max_updates() const;
  /// Returns the progress of the whole cluster towards the limits of the job.
  [[nodiscard]] JobProgress progress(Instant now) const;

  /// Returns true if every member of the run is known to have all of this member's deltas.
  [[nodiscard]] bool is_acknowledged_by_all() const;
  /// Returns the number of deltas that this member is missing and could still get
  /// from a live member.
  [[nodiscard]] std::uint64_t replica_lag() const;
  /// Returns how many of this member's deltas a typical peer is not known to have. The value is the
  /// median over the next kMaxWitnesses members in the ring of ids.
  [[nodiscard]] std::uint64_t lag() const;

 private:
  LocalMember& local_;
  std::shared_ptr<const RunSpec> spec_;
  std::shared_ptr<const UpdateRule> rule_;
  std::uint64_t job_key_;
  std::uint64_t encoding_key_;
  std::vector<Partition> partitions_ = spec_->partitions();
  std::unique_ptr<Replica> replica_;
  Evaluator evaluator_;
  Attendance attendance_;
  TrainingMode* mode_ = nullptr;

  RunClock clock_;
  bool is_slow_ = false;
  std::optional<ResumeInfo> resumed_;

  TakeoverTimer takeover_timer_;
  PeerId bypassed_coordinator_ = 0;  ///< The last coordinator whose task this member took over.

  SumsCopier copier_{local_.options().max_inline_bytes};
  /// The evaluation that waits for try_copy_sums().
  std::optional<EvaluationKind> wanted_evaluation_;
  FinishProgress finish_;
  ArrayPool pass_vectors_;
  std::uint64_t finish_bytes_ = estimate_finish_bytes(*spec_);
};

}  // namespace hogwild::sgd
