#include "sgd/cluster/state/run_state.hpp"

#include <cassert>
#include <limits>
#include <utility>

#include "sgd/job/data_summary.hpp"
#include "sgd/job/repeated_work.hpp"

namespace hogwild::sgd {

// The key leaves out --expect, which only says when a run starts. It includes the fingerprint of
// the training rows, because the job does not cover the rows of all shards.
std::uint64_t compute_job_key(const RunSpec& spec) {
  Job job = spec.job;
  job.options.expect.reset();
  return hash_job(job) ^ spec.constants.train_fingerprint;
}

PreparedRun prepare_run(Snapshot snapshot, OriginId origin, std::size_t delta_log_bytes) {
  auto spec = std::make_shared<const RunSpec>(std::move(snapshot.spec));
  auto replica = std::make_unique<Replica>(
      spec->id, origin, spec->layout(), delta_log_bytes,
      spec->settings.is_sync() ? ApplyMode::kOnCommit : ApplyMode::kImmediate,
      BlockCounts(spec->block_count()));

  // Move the sums into the replica. The state keeps a copy of the scalars, for the Evaluator.
  std::vector<std::int64_t> scalars = snapshot.state.replica.sums.scalars;
  const bool is_installed = replica->install(std::exchange(snapshot.state.replica, {}));
  assert(is_installed);
  snapshot.state.replica.sums.scalars = std::move(scalars);

  auto rule = std::make_shared<const UpdateRule>(spec->rule());
  const std::uint64_t encoding_key = hash_encoding(spec->constants);
  return {std::move(spec), std::move(rule), std::move(replica), std::move(snapshot.state),
          encoding_key};
}

RunState::RunState(PreparedRun& run, SnapshotSource source, const RunOptions& options, Instant now)
    : spec_(run.spec),
      rule_(run.rule),
      encoding_key_(run.encoding_key),
      replica_(std::move(run.replica)),
      copier_(options.max_inline_bytes),
      clock_(*replica_, run.state.elapsed_s, run.state.paused_s, now),
      evaluator_(*spec_, now) {
  StateSnapshot& state = run.state;
  if (source == SnapshotSource::kCheckpoint) {
    resumed_ = {.updates = updates(), .had_result = state.final_record.has_value(), .at = now};
    // The coordinator may have evaluated a newer state than the checkpoint contains.
    std::erase_if(state.history,
                  [this](const HistoryPoint& point) { return point.updates > updates(); });
  }

  evaluator_.set_history(std::move(state.history), state.replica.sums.scalars, now);
  if (!state.final_record) evaluator_.drop_refined_point();
}

bool RunState::matches(const FinalRecord& record) const {
  return record.applied_hash == replica_->applied_hash() && record.digest == replica_->digest();
}

// After a network partition, a replica may contain the work of both sides, and so have far more
// updates than either side's record. Such updates only repeat work, and are no reason to reject it.
bool RunState::is_ahead_of(const FinalRecord& record) const {
  if (has_reached_goal(*spec_, record.run_end())) return false;
  const std::uint64_t duplicates =
      estimate_duplicate_updates(*spec_, replica_->block_counts(), updates());
  return is_clearly_ahead(updates() - duplicates, record.updates);
}

// Exact passes read every row anyway, so SGD need not wait for its last blocks if they follow.
bool RunState::requires_every_row() const {
  const RunSettings& settings = spec_->settings;
  return !settings.divides_rows() && settings.epochs >= 1 &&
         settings.refinement == Refinement::kNone;
}

// With divided rows, an epoch that --epochs covers is trained to its last block, even if repeated
// blocks have already used up the update limit.
bool RunState::must_finish_epoch() const {
  const BlockCounts& counts = replica_->block_counts();
  if (requires_every_row()) return counts.never_trained_blocks() > 0;
  return spec_->settings.divides_rows() &&
         static_cast<double>(counts.progress().epoch + 1) <= spec_->settings.epochs;
}

std::uint64_t RunState::repeated_updates() const {
  return estimate_repeated_updates(*spec_, replica_->block_counts(), updates());
}

double RunState::max_updates() const {
  // While an epoch must be finished, only --updates limits the run, and --epochs does not.
  const double limit =
      must_finish_epoch() ? static_cast<double>(spec_->settings.updates) : spec_->max_updates();
  return limit > 0.0 ? limit + static_cast<double>(repeated_updates())
                     : std::numeric_limits<double>::infinity();
}

JobProgress RunState::progress(Instant now) const {
  return {.updates = updates() - repeated_updates(),
          .elapsed_s = clock_.active_s(now),
          .must_finish_epoch = must_finish_epoch()};
}

}  // namespace hogwild::sgd
