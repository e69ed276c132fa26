#pragma once

// sgd/cluster/start/ handles a member's startup, until the member has entered a run.
//
// * Bootstrap decides whether this member creates a run, joins a run or resumes a checkpoint.
// * choose_job() selects the job from the definitions on the members' command lines.
// * compatibility.hpp checks whether this member's options and data are compatible with a run.
// * StatisticsExchange collects statistics when the rows are divided among members, and makes the
//   members agree on one recipe.
// * RunPriority decides which of two runs of the same job continues.
// * build_first_snapshot() builds a new run.

#include <cstdint>
#include <expected>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sgd/cluster/start/first_snapshot.hpp"
#include "sgd/cluster/start/job_choice.hpp"
#include "sgd/cluster/start/statistics_exchange.hpp"
#include "sgd/cluster/state/election.hpp"

namespace hogwild::sgd {

/// Decides which run this member enters. It can create a new run, join the run of another member,
/// or resume its checkpoint.
///
/// Each member either accepts the job from choose_job(), which it announces in its heartbeats, or
/// leaves. When --expect members have accepted the job, one of the members that define it creates
/// the run. The --expect count only has to be reached once: if members die afterwards, the
/// survivors continue without them, unless the job uses --shard.
///
/// Thread safety: network thread only.
class Bootstrap {
 public:
  /// Both arguments must outlive this object.
  Bootstrap(LocalMember& local, ReduceCollector& collector)
      : local_(local), statistics_(local, collector) {}

  /// Instructs the caller of step() to resume the run returned by take_checkpoint().
  struct Resume {};
  /// The next step for a member that is not in a run. A RunPlan means that it should create the
  /// run.
  using Step = std::variant<Wait, Refusal, Resume, RunPlan>;

  /// Returns the action that this member must take next, or the condition it is waiting for. Call
  /// it on every tick while the state is kWaiting.
  [[nodiscard]] Step step(Instant now, RunOutbox& out);
  /// Allows this member to start a run, because it has contacted a seed or has no seed to contact.
  void allow_start(Instant now);
  [[nodiscard]] bool needs_seed() const { return needs_seed_; }
  /// Clears the statistics and the checkpoint, because this member has entered a run.
  void on_run_entered();
  /// Sets the fields of `heartbeat` that describe a member without a run.
  void fill_heartbeat(Heartbeat& heartbeat) const;

  // ── Creating a run ──

  /// Returns true if the member count has reached --expect in the past, but has since dropped below
  /// it.
  [[nodiscard]] bool has_lost_members() const {
    return met_job_ && !has_expected_members(*met_job_);
  }
  /// Returns true if this member is collecting statistics for a new run and the readers are
  /// responding.
  [[nodiscard]] bool has_coordinator_task() const { return statistics_.is_collecting(); }
  /// Handles the departure of member `id`, whose last known state is `peer`.
  void on_member_departed(PeerId id, const Peer& peer);
  /// Records that `shards` cannot be combined with the local shard, so their members do not count
  /// towards --expect.
  void reject_shards(const std::vector<ShardKey>& shards) {
    unfit_shards_.insert(shards.begin(), shards.end());
  }

  // ── Joining the run of another member ──
  /// Returns the members that can send the job definition. This member needs the definition before
  /// it can read its rows. Returns an empty list if the definition is not needed now.
  [[nodiscard]] std::vector<PeerId> list_job_donors(Instant now) const;
  /// Returns true if this member should try to join the run that `peer` announces. That run must
  /// take precedence over both the previous target and this member's `current` run. `current` is
  /// null if this member is not in a run.
  [[nodiscard]] bool should_join(const Peer& peer, const RunState* current, Instant now) const;
  /// Checks that the run described by `spec` and `state` matches this member's job. The run comes
  /// either from a donor or from the checkpoint.
  [[nodiscard]] std::expected<void, std::string> validate_run(const RunSpec& spec,
                                                              const StateSnapshot& state) const;
  /// Records that this member is incompatible with `run`, for the given `reason`.
  void reject_run(RunId run, std::string reason) { rejected_runs_.emplace(run, std::move(reason)); }
  [[nodiscard]] bool has_rejected(RunId run) const { return rejected_runs_.contains(run); }

  // ── Resuming a checkpoint ──
  /// Stores a saved run for this member to resume.
  void set_checkpoint(Snapshot checkpoint);
  /// Returns true if there is a checkpoint and this member intends to resume it.
  [[nodiscard]] bool will_resume() const;
  /// Checks the checkpoint against this member's job, once the data is loaded. If the checkpoint
  /// belongs to a different job and its run has finished, it is dropped. If it belongs to a
  /// different job and its run is unfinished, returns an error message for the user.
  [[nodiscard]] std::expected<void, std::string> validate_checkpoint();
  /// Returns true if `peer` is training the same job as the checkpoint, but is missing some of the
  /// checkpoint's updates. This member then resumes its checkpoint instead of fetching a snapshot,
  /// so that no work is lost.
  [[nodiscard]] bool is_checkpoint_ahead_of(const Peer& peer) const;
  /// Moves the checkpoint out of this object, so that the caller can resume it.
  /// REQUIRES: there is a checkpoint.
  [[nodiscard]] Snapshot take_checkpoint();

 private:
  // The functions without a comment here are documented at their definitions.
  [[nodiscard]] Step step_towards_resuming(Instant now, RunOutbox& out);
  [[nodiscard]] Step step_towards_new_run(Instant now, RunOutbox& out);
  [[nodiscard]] bool is_loading() const;
  [[nodiscard]] Wait explain_missing_job(const Wait& wait_for_job) const;
  [[nodiscard]] bool is_open(const Heartbeat& heartbeat) const;
  [[nodiscard]] bool is_joinable(const Heartbeat& heartbeat, Instant now) const;
  [[nodiscard]] bool has_newcomers(Instant now) const;
  [[nodiscard]] std::optional<Refusal> find_refusal() const;
  [[nodiscard]] Step resume_unless_replaced() const;
  /// If other members are in a run that this member may still enter, or may start or resume such a
  /// run, returns a Wait that names those members.
  [[nodiscard]] std::optional<Wait> find_wait_for_run() const;
  /// Returns a Wait if a new member has not sent its first heartbeat yet. The wait is necessary
  /// because that member may already be in a run or define a different job.
  [[nodiscard]] std::optional<Wait> find_wait_for_newcomers(Instant now) const;
  /// Returns the peers that may count towards --expect, whether or not they are ready.
  [[nodiscard]] std::vector<PeerId> list_candidates(const RunSettings& settings) const;
  [[nodiscard]] bool has_expected_members(const Job& job) const;
  void track_expected_members(RunOutbox& out);
  [[nodiscard]] bool is_expect_met(const Job& job) const;
  [[nodiscard]] const char* find_pending_step(const Heartbeat& heartbeat,
                                              std::optional<std::uint64_t> job_key) const;
  struct Readiness;
  [[nodiscard]] Readiness group_by_readiness(const RunSettings& settings,
                                             std::optional<std::uint64_t> job_key) const;
  [[nodiscard]] std::expected<std::vector<PeerId>, Wait> count_members(
      const RunSettings& settings, std::optional<std::uint64_t> job_key) const;
  [[nodiscard]] RunPlan draft_plan(const Job& job, const std::vector<PeerId>& members) const;
  [[nodiscard]] Step plan_run(const Job& job, Instant now, RunOutbox& out);
  [[nodiscard]] std::optional<Wait> await_creator(const std::vector<PeerId>& readers, Instant now);
  void drop_checkpoint_of_other_shards();
  [[nodiscard]] std::optional<Wait> find_wait_to_resume(Instant now) const;

  LocalMember& local_;
  StatisticsExchange statistics_;
  bool needs_seed_ = local_.options().must_meet_peer;
  std::uint64_t accepted_job_ = 0;
  /// The job whose --expect count has been reached, or nullopt if there is none.
  std::optional<Job> met_job_;
  std::map<RunId, std::string> rejected_runs_;
  TakeoverTimer takeover_timer_;
  std::set<ShardKey> unfit_shards_;
  std::optional<Snapshot> checkpoint_;
};

}  // namespace hogwild::sgd
