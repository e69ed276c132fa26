#pragma once

// sgd/cluster/state/ holds the state of one run, and the views of it that several protocol steps
// share. These objects are created again for each run, and belong to the network thread.
//
// * RunState (this file) owns the data: the spec, the Replica, the RunClock, the learning curve
//   (Evaluator) and the solver's state (RefinementProgress).
// * Coverage reports which members can read which training rows.
// * Election chooses the coordinator.
// * CommitPolicy hides whether deltas take effect immediately or in synchronous rounds.

#include <cstdint>
#include <memory>
#include <optional>

#include "sgd/cluster/member/local_member.hpp"
#include "sgd/cluster/state/evaluator.hpp"
#include "sgd/cluster/state/refinement_progress.hpp"
#include "sgd/cluster/state/run_clock.hpp"
#include "sgd/cluster/state/sums_copier.hpp"
#include "sgd/job/stages/stop_rule.hpp"

namespace hogwild::sgd {

/// A Snapshot together with the objects derived from it, which a member needs in order to enter the
/// run.
struct PreparedRun {
  std::shared_ptr<const RunSpec> spec;
  std::shared_ptr<const UpdateRule> rule;
  std::unique_ptr<Replica> replica;
  /// The rest of the snapshot. `state.replica` has been moved into `replica`, except for its
  /// scalars.
  StateSnapshot state;
  std::uint64_t encoding_key = 0;  ///< See hash_encoding().
};

/// Builds the replica and the update rule of `snapshot`. The replica publishes as `origin`, and
/// keeps up to `delta_log_bytes` bytes of deltas in its log. Takes O(cells) time; any thread may
/// call it.
/// REQUIRES: the sizes in `snapshot` match its spec, which decode() checks.
[[nodiscard]] PreparedRun prepare_run(Snapshot snapshot, OriginId origin,
                                      std::size_t delta_log_bytes);

/// Hashes the settings and the training data of `spec`. Runs with equal keys train the same job, so
/// either run can replace the other.
[[nodiscard]] std::uint64_t compute_job_key(const RunSpec& spec);

/// Describes the checkpoint from which this member resumed its run.
struct ResumeInfo {
  std::uint64_t updates = 0;  ///< Number of updates in the checkpoint.
  bool had_result = false;    ///< True if the checkpoint contained the final record.
  Instant at{};               ///< When the run was resumed.
};

/// This member's copy of a run: the in-memory form of a Snapshot. It holds data only. It has no
/// access to the peers or the lifecycle, and sends no messages.
///
/// Invariant: the spec and everything derived from it never change.
class RunState {
 public:
  /// Moves the replica and the history out of `run`.
  RunState(PreparedRun& run, SnapshotSource source, const RunOptions& options, Instant now);

  // ── Fixed parts. Background jobs may keep the shared pointers after the run has ended. ──
  [[nodiscard]] const RunSpec& spec() const { return *spec_; }
  [[nodiscard]] const std::shared_ptr<const RunSpec>& shared_spec() const { return spec_; }
  /// Returns the rule that computes the model's weights from the replica's sums.
  [[nodiscard]] const std::shared_ptr<const UpdateRule>& rule() const { return rule_; }
  [[nodiscard]] std::uint64_t job_key() const { return job_key_; }
  [[nodiscard]] std::uint64_t encoding_key() const { return encoding_key_; }
  /// Returns the estimated memory needed to lead the refinement.
  [[nodiscard]] std::uint64_t refinement_bytes() const { return refinement_bytes_; }
  [[nodiscard]] const std::optional<ResumeInfo>& resumed() const { return resumed_; }
  /// Returns the memory pool for the vectors used by the solver, the passes and their messages.
  [[nodiscard]] const ArrayPool& pass_vectors() const { return pass_vectors_; }
  [[nodiscard]] ReduceFormat reduce_format() const { return {spec_, rule_, pass_vectors_}; }

  // ── State that changes during the run ──
  [[nodiscard]] Replica& replica() { return *replica_; }
  [[nodiscard]] const Replica& replica() const { return *replica_; }
  [[nodiscard]] RunClock& clock() { return clock_; }
  [[nodiscard]] const RunClock& clock() const { return clock_; }
  [[nodiscard]] Evaluator& evaluator() { return evaluator_; }
  [[nodiscard]] const Evaluator& evaluator() const { return evaluator_; }
  [[nodiscard]] RefinementProgress& refinement() { return refinement_; }
  [[nodiscard]] const RefinementProgress& refinement() const { return refinement_; }
  /// Copies the next slice of the sums; see SumsCopier.
  [[nodiscard]] std::shared_ptr<const SumsSnapshot> try_copy_sums() {
    return copier_.try_copy(replica_->sums());
  }
  /// Returns the hash of the sums, which identifies the current SGD model.
  [[nodiscard]] std::uint64_t digest() const { return replica_->digest(); }
  /// Returns true if the replica has exactly the final state that `record` describes.
  [[nodiscard]] bool matches(const FinalRecord& record) const;
  /// Returns true if the run ended early with `record`, and the replica has trained clearly
  /// further. This member must then reject the record, so that its own work is not lost.
  [[nodiscard]] bool is_ahead_of(const FinalRecord& record) const;

  // ── Progress. An update is one trained row. ──
  /// Returns the number of updates, from all members, that the local replica contains.
  [[nodiscard]] std::uint64_t updates() const { return replica_->sums().updates(); }
  /// Returns the number of updates that duplicated other work. They do not count towards limits.
  [[nodiscard]] std::uint64_t repeated_updates() const;
  /// Returns the value of updates() at which the run stops, or infinity if it has no such limit.
  [[nodiscard]] double max_updates() const;
  [[nodiscard]] JobProgress progress(Instant now) const;
  /// Returns true if --epochs must not end the run yet, because some rows still await their turn.
  [[nodiscard]] bool must_finish_epoch() const;
  /// Returns true if all members have all rows, and SGD must train on each row at least once.
  [[nodiscard]] bool requires_every_row() const;

 private:
  std::shared_ptr<const RunSpec> spec_;
  std::shared_ptr<const UpdateRule> rule_;
  std::uint64_t job_key_ = compute_job_key(*spec_);
  std::uint64_t encoding_key_;
  std::uint64_t refinement_bytes_ = estimate_refinement_bytes(*spec_);
  std::optional<ResumeInfo> resumed_;
  ArrayPool pass_vectors_;

  std::unique_ptr<Replica> replica_;
  SumsCopier copier_;
  RunClock clock_;
  Evaluator evaluator_;
  RefinementProgress refinement_;
};

}  // namespace hogwild::sgd
