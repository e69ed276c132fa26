#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>

#include "sgd/cluster/end/report_exchange.hpp"
#include "sgd/cluster/member/stall_detector.hpp"
#include "sgd/cluster/status.hpp"
#include "sgd/cluster/train/anti_entropy.hpp"
#include "sgd/cluster/train/straggler_rule.hpp"
#include "sgd/cluster/train/training_mode.hpp"
#include "sgd/cluster/transfer/row_transfers.hpp"
#include "sgd/job/stages/model_state.hpp"
#include "sgd/job/stages/outcome.hpp"

namespace hogwild::sgd {

/// A snapshot of a run that is cheap to take, because its large parts are shared, not copied.
struct SharedSnapshot {
  std::shared_ptr<const RunSpec> spec;
  StateSnapshot state;  ///< The run's state, except for the gradient sums, which are in `sums`.
  std::shared_ptr<const SumsSnapshot> sums;

  /// Serializes this object as a Snapshot. Takes O(cells) time, and may be called on any thread.
  [[nodiscard]] Bytes encode() const;
};

/// Creates the commit policy of a run. `rounds` is null if the run is asynchronous.
[[nodiscard]] std::unique_ptr<CommitPolicy> make_commit_policy(const LocalMember& local,
                                                               RunState& state,
                                                               const Coverage& coverage,
                                                               Rounds* rounds);

/// This member's participation in one run. ActiveRun creates the run state and the components that
/// implement the protocol steps, connects them, and calls them in the right order. No component
/// refers back to this object.
///
/// Invariants: the replica is never frozen while the workers are training, and it matches the final
/// record in Phase::kConfirmed and later.
/// Thread safety: network thread only.
class ActiveRun {
 public:
  /// Moves the replica and the history out of `run`. The other references must outlive this object.
  ActiveRun(LocalMember& local, StallDetector& stalls, ReduceCollector& collector, PreparedRun& run,
            SnapshotSource source, Instant now);
  ActiveRun(const ActiveRun&) = delete;
  ActiveRun& operator=(const ActiveRun&) = delete;
  /// Starts the run from the prepared `snapshot`. Call it once, before passing in any input.
  void start(const StateSnapshot& snapshot, SnapshotSource source, Instant now, RunOutbox& out);

  // ── Inputs, which Run dispatches ──
  /// Starts the workers if the local rows are ready, or asks the caller to encode the rows.
  void on_rows_changed(Instant now, RunOutbox& out);
  void on_members_changed(const Peers::Changes& changes, Instant now, RunOutbox& out);
  /// Handles a `heartbeat` from a live member of this run.
  void on_heartbeat(PeerId from, const Heartbeat& heartbeat, Instant now, RunOutbox& out);
  /// Logs a warning if `heartbeat` comes from another run that has a different job. Each such run
  /// is reported only once.
  void warn_of_other_job(PeerId from, const Heartbeat& heartbeat, RunOutbox& out);
  /// Handles a broadcast or retransmitted delta. In an asynchronous run, the replica adds the delta
  /// to the sums immediately. In a synchronous run, it buffers the delta until it is committed.
  void on_delta(std::span<const std::byte> payload, Instant now, RunOutbox& out);
  /// Repairs the local state using a `snapshot` from another member. Does nothing if the snapshot
  /// belongs to a different run.
  void catch_up(Snapshot& snapshot, PeerId from, Instant now, RunOutbox& out);
  void on_evaluated(const EvaluationReport& report, Instant now, RunOutbox& out);
  void request_stop(std::string note, Instant now, RunOutbox& out);
  /// Runs the timers for the current state, and returns what this member is waiting for, if
  /// anything. `is_fetching` is true while a snapshot download may be in progress, and
  /// `is_sending_rows` while another member downloads rows from this member.
  [[nodiscard]] std::optional<Wait> tick(bool is_fetching, bool is_sending_rows, Instant now,
                                         RunOutbox& out);
  /// Frees old deltas and block counts; see AntiEntropy::collect_garbage().
  void collect_garbage(bool should_keep_deltas, Instant now);

  // ── Copying. Large models are copied one slice per call, so repeat until there is a result. ──
  /// Copies the final model if it has been confirmed, and otherwise the current model.
  [[nodiscard]] std::optional<ModelState> try_copy_model();
  /// Copies the run for a checkpoint.
  [[nodiscard]] std::optional<SharedSnapshot> try_copy_checkpoint(Instant now);
  /// Takes a snapshot of the run to send to another member.
  [[nodiscard]] std::optional<SharedSnapshot> try_copy_snapshot(Instant now);

  // ── Queries ──
  /// Sets the fields of `heartbeat` that depend on the run, except for the version vector.
  void fill_heartbeat(Heartbeat& heartbeat, Instant now) const;
  [[nodiscard]] std::chrono::nanoseconds heartbeat_period(Instant now) const;
  /// Returns true during the short handshakes at the end of a run, or while this member is leaving.
  [[nodiscard]] bool is_ending() const;
  [[nodiscard]] RunStatus status(Instant now) const;
  /// Returns whether the job was completed as specified. REQUIRES: there is a final record.
  [[nodiscard]] Outcome outcome() const;
  void check_invariants() const;

  // ── Components. Run calls a component directly if an input affects no other component. ──
  [[nodiscard]] RunState& state() { return state_; }
  [[nodiscard]] const RunState& state() const { return state_; }
  [[nodiscard]] const Coverage& coverage() const { return coverage_; }
  /// Returns the state machine for synchronous rounds, or null in an asynchronous run.
  [[nodiscard]] const Rounds* rounds() const { return rounds_.get(); }
  [[nodiscard]] const CommitPolicy& commits() const { return *commits_; }
  [[nodiscard]] Election& election() { return election_; }
  [[nodiscard]] const Election& election() const { return election_; }
  [[nodiscard]] StopRules& stop_rules() { return stop_rules_; }
  [[nodiscard]] AntiEntropy& anti_entropy() { return anti_entropy_; }
  [[nodiscard]] const AntiEntropy& anti_entropy() const { return anti_entropy_; }
  [[nodiscard]] TrainingMode& mode() { return *mode_; }
  [[nodiscard]] const TrainingMode& mode() const { return *mode_; }
  [[nodiscard]] FinalReductions& final_reductions() { return final_reductions_; }
  [[nodiscard]] Termination& termination() { return termination_; }
  [[nodiscard]] ReportExchange& reports() { return reports_; }
  [[nodiscard]] RowTransfers& rows() { return rows_; }

 private:
  void adopt_termination(const StateSnapshot& state, Instant now, RunOutbox& out);
  [[nodiscard]] bool are_rows_unavailable(Instant now) const;
  [[nodiscard]] std::optional<Wait> find_training_wait(Instant now);
  [[nodiscard]] std::optional<SharedSnapshot> try_copy_run(Instant now);
  [[nodiscard]] RunningSection build_running_section(Instant now) const;
  [[nodiscard]] EndingSection build_ending_section() const;

  LocalMember& local_;
  Lifecycle& lifecycle_ = local_.lifecycle();
  StallDetector& stalls_;

  // Each component depends only on the components declared above it.
  RunState state_;
  Coverage coverage_{local_, state_};
  std::unique_ptr<Rounds> rounds_;
  std::unique_ptr<CommitPolicy> commits_;
  Election election_{local_, state_, coverage_, *commits_};
  RowFeeder feeder_;
  StragglerRule straggler_rule_{local_, state_, coverage_, election_, feeder_};
  StopRules stop_rules_{local_, state_, election_};
  AntiEntropy anti_entropy_{local_, state_, coverage_, *commits_};
  std::unique_ptr<TrainingMode> mode_;
  FinalReductions final_reductions_;
  Termination termination_{local_,    state_,  coverage_,        election_,
                           *commits_, feeder_, final_reductions_};
  ReportExchange reports_{local_, state_, stop_rules_, termination_};
  RowTransfers rows_{local_, state_.spec().id};

  std::set<RunId> ignored_runs_;  ///< Runs that warn_of_other_job() has already reported.
};

}  // namespace hogwild::sgd
