#pragma once

// sgd/cluster/start/ takes a member from its command line into a run.
//
// * Bootstrap decides whether this member creates a run, joins a run or resumes a checkpoint.
// * choose_job() finds the job that the members state.
// * compatibility.hpp checks whether this member's options and data fit into a run.
// * StatisticsExchange collects the statistics of divided rows, and agrees on their recipe.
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
/// Each member accepts the job of choose_job() in its heartbeats, or leaves. When --expect members
/// have accepted it, one of the members that state it creates the run. --expect need only be met
/// once: if members then die, the survivors go on without them, unless the job uses --shard.
///
/// Thread safety: network thread only.
class Bootstrap {
 public:
  /// Both arguments must outlive this object.
  Bootstrap(LocalMember& local, ReduceCollector& collector)
      : local_(local), statistics_(local, collector) {}

  /// Tells the caller of step() to resume the run of take_checkpoint().
  struct Resume {};
  /// The next step of a member without a run. A RunPlan tells it to create that run.
  using Step = std::variant<Wait, Refusal, Resume, RunPlan>;

  /// Returns what this member must do or wait for. Call it on every tick in kWaiting.
  [[nodiscard]] Step step(Instant now, RunOutbox& out);
  /// Allows this member to start a run, because it has met a seed or there is none to meet.
  void allow_start(Instant now);
  [[nodiscard]] bool needs_seed() const { return needs_seed_; }
  /// Clears the statistics and the checkpoint, because this member has entered a run.
  void on_run_entered();
  /// Sets the fields of `heartbeat` that describe a member without a run.
  void fill_heartbeat(Heartbeat& heartbeat) const;

  // ── Creating a run ──

  /// Returns true if --expect has been met, and fewer members are there now.
  [[nodiscard]] bool has_lost_members() const {
    return met_job_ && !has_expected_members(*met_job_);
  }
  /// Returns true if this member collects the statistics for a new run from responsive members.
  [[nodiscard]] bool has_coordinator_task() const { return statistics_.is_collecting(); }
  /// Handles the departure of `peer`, which was the member `id`.
  void on_member_departed(PeerId id, const Peer& peer);
  /// Records that `shards` cannot be combined with the local shard, so their members do not count.
  void reject_shards(const std::vector<ShardKey>& shards) {
    unfit_shards_.insert(shards.begin(), shards.end());
  }

  // ── Joining the run of another member ──
  /// Returns the members that can send the job by which this member must read its rows. Returns
  /// none if it needs no job now.
  [[nodiscard]] std::vector<PeerId> list_job_donors(Instant now) const;
  /// Returns true if this member should aim at the run that `peer` announces. That run must take
  /// precedence over the previous target and over this member's `current` run, which is null if it
  /// is in none.
  [[nodiscard]] bool should_join(const Peer& peer, const RunState* current, Instant now) const;
  /// Checks that the run `spec` with `state`, from a donor or the checkpoint, is this member's job.
  [[nodiscard]] std::expected<void, std::string> validate_run(const RunSpec& spec,
                                                              const StateSnapshot& state) const;
  /// Records that this member does not fit into `run`, for the given `reason`.
  void reject_run(RunId run, std::string reason) { rejected_runs_.emplace(run, std::move(reason)); }
  [[nodiscard]] bool has_rejected(RunId run) const { return rejected_runs_.contains(run); }

  // ── Resuming a checkpoint ──
  /// Stores a saved run for this member to resume.
  void set_checkpoint(Snapshot checkpoint);
  /// Returns true if there is a checkpoint, and this member means to resume it.
  [[nodiscard]] bool will_resume() const;
  /// Checks the checkpoint against this member's job, once its data are loaded. Drops a finished
  /// run of another job. Returns a message for the user if an unfinished run has another job.
  [[nodiscard]] std::expected<void, std::string> validate_checkpoint();
  /// Returns true if `peer` trains the checkpoint's job, and lacks work that the checkpoint
  /// has. This member then resumes its checkpoint instead of fetching a snapshot, so that no work
  /// is lost.
  [[nodiscard]] bool is_checkpoint_ahead_of(const Peer& peer) const;
  /// Moves the checkpoint out of this object, to resume it.
  /// REQUIRES: there is one.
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
  /// Returns the wait for the members that have a run which this member may still enter.
  [[nodiscard]] std::optional<Wait> find_wait_for_run() const;
  /// Returns the wait for the first heartbeat of new members, which may have a run or another job.
  [[nodiscard]] std::optional<Wait> find_wait_for_newcomers(Instant now) const;
  /// Returns the peers that may count for --expect, whether or not they are ready.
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
  [[nodiscard]] CoordinatorRank compute_rank(PeerId id) const;
  [[nodiscard]] RunPlan draft_plan(const Job& job, const std::vector<PeerId>& members) const;
  [[nodiscard]] Step plan_run(const Job& job, Instant now, RunOutbox& out);
  [[nodiscard]] std::optional<Wait> await_creator(const std::vector<PeerId>& readers, Instant now);
  void drop_checkpoint_of_other_shards();
  [[nodiscard]] std::optional<Wait> find_wait_to_resume(Instant now) const;

  LocalMember& local_;
  StatisticsExchange statistics_;
  bool needs_seed_ = local_.options().must_meet_peer;
  std::uint64_t accepted_job_ = 0;
  std::optional<Job> met_job_;  ///< The stated job, once its --expect has been met.
  std::map<RunId, std::string> rejected_runs_;
  TakeoverTimer takeover_timer_;
  std::set<ShardKey> unfit_shards_;
  std::optional<Snapshot> checkpoint_;
};

}  // namespace hogwild::sgd
