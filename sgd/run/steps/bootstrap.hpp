#pragma once

// sgd/run/steps/ has one class or function for each concern in the life of a run. Run
// (sgd/run/run.hpp) owns them and passes messages and ticks to them in a fixed order. They work on
// LocalMember and RunContext (sgd/run/state/), ask Lifecycle for transitions, append their output
// to a RunOutbox, and do no I/O.
//
// Before a run:
// * Bootstrap decides whether this member creates a run, joins a run or resumes a checkpoint.
// * compatibility.hpp checks whether this member's options and data fit into a run.
// * build_first_snapshot() builds a new run.
//
// During training:
// * RowFeeder chooses the rows for the workers, and publishes their updates as deltas.
// * AntiEntropy requests lost deltas again, retransmits deltas, and falls back to snapshots.
// * StopRules triggers evaluations, and orders the stop when a limit is reached.
//
// At the end:
// * Termination agrees on the final state, and decides when this member may exit.
// * Holdouts collects the members' results on their private test rows.
// * decide_departure() decides when a leaving member may go, and whether it is the last one.
//
// Bootstrap lives as long as the process. The other steps are created again for each run.

#include <cstdint>
#include <expected>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sgd/run/state/run_context.hpp"
#include "sgd/run/steps/first_snapshot.hpp"

namespace hogwild::sgd {

/// How many members are there for the start of a run, and how many it needs (--expect).
struct Attendance {
  std::uint32_t present = 0;
  std::uint32_t expected = 0;
};

/// Decides which run this member enters. It can create a new run, join the run of another member,
/// or resume its checkpoint.
///
/// The oldest member with training data is the *decider*. Its settings become those of the run.
/// Every other member checks them against the settings that its own user gave, and either agrees in
/// its heartbeats or leaves. No other member's options have any effect.
///
/// Thread safety: network thread only.
class Bootstrap {
 public:
  /// `local` must outlive this object.
  explicit Bootstrap(LocalMember& local) : local_(local) {}

  /// Completes this member's settings from its data. The waits for other members count from now.
  void on_data_loaded(Instant now);
  /// Allows this member to start a run, because it has met a peer or there is no peer to meet.
  void allow_solo_start() { needs_peer_ = false; }
  /// Returns true if this member has its data, and nothing prevents it from creating or resuming a
  /// run.
  [[nodiscard]] bool can_start() const;
  /// Returns true if no timer is running, so only an incoming message can cause progress.
  [[nodiscard]] bool is_idle() const {
    return local_.lifecycle().target_run() == 0 && summary_source_ == 0 && !checkpoint_ && !is_due_;
  }
  /// Returns how many members count for --expect so far, including those that are still loading.
  [[nodiscard]] Attendance count_attendance(Instant now) const;
  /// Clears the summaries and the checkpoint, because this member has entered a run.
  void on_run_entered();

  // ── Agreeing on the settings ──
  /// Compares this member with the others before there is a run. Returns a message for the user if
  /// its settings or text files conflict with those of the decider, or if it fits into none of the
  /// cluster's runs. Otherwise updates agreed_decider().
  [[nodiscard]] std::expected<void, std::string> check_agreement(Instant now);
  /// Returns the decider whose settings this member accepts, which may be itself, or 0.
  [[nodiscard]] PeerId agreed_decider() const { return agreed_decider_; }
  /// Returns the settings of a run that this member creates, before apply_defaults().
  [[nodiscard]] const RunSettings& settings() const { return settings_; }

  // ── Creating a run ──
  /// Returns the plan of a new run if this member should create it now, or nothing if it must wait
  /// for members, statistics or an older member. Call it on every tick while can_start() is true.
  [[nodiscard]] std::optional<RunPlan> plan_run(Instant now);
  /// Returns true if this member is creating a run and is fetching data summaries for it from a
  /// responsive peer.
  [[nodiscard]] bool has_leader_task() const {
    const Peer* source = local_.peers().find(summary_source_);
    return source != nullptr && !source->failing_since;
  }
  /// Returns the share of the text (--split) that this member must compute statistics for before a
  /// run can be created. Its count is 0 if there is none.
  [[nodiscard]] StatsAssignment assigned_share() const { return assigned_share_; }
  /// Returns the member whose DataSummary must be fetched next to create the run, or 0.
  [[nodiscard]] PeerId summary_source() const { return summary_source_; }
  /// Stores the DataSummary of the peer `member` for the run that the local node creates. A null
  /// `summary` excludes the peer, which learns the reason when it tries to join.
  void store_summary(PeerId member, std::shared_ptr<const DataSummary> summary);

  // ── Joining the run of another member ──
  /// Returns true if this member should aim at the run that `peer` announces. That run must take
  /// precedence over the previous target and over this member's `current` run, which is null if it
  /// is in none.
  [[nodiscard]] bool should_join(const Peer& peer, const RunContext* current, Instant now) const;
  /// Records that this member does not fit into `run`, for the given `reason`.
  void reject_run(RunId run, std::string reason) { rejected_runs_.emplace(run, std::move(reason)); }

  // ── Resuming a checkpoint ──
  /// Stores a saved run for this member to resume.
  void set_checkpoint(Snapshot checkpoint);
  /// Returns the saved run that waits to be resumed, if there is one.
  [[nodiscard]] const std::optional<Snapshot>& checkpoint() const { return checkpoint_; }
  /// Returns true if this process started with a checkpoint, even if it has been used or dropped.
  [[nodiscard]] bool had_checkpoint() const { return had_checkpoint_; }
  /// Returns true if `peer` is in the checkpoint's run and is missing deltas that the checkpoint
  /// has. This member then resumes its checkpoint instead of fetching a snapshot, so that no work
  /// is lost.
  [[nodiscard]] bool is_checkpoint_ahead_of(const Peer& peer) const;
  /// Returns true if this member should resume its checkpoint now. Its state is merged with the
  /// states of the other members later.
  [[nodiscard]] bool can_resume(Instant now) const;
  /// Moves the checkpoint out of this object, to resume it.
  /// REQUIRES: checkpoint() has a value.
  [[nodiscard]] Snapshot take_checkpoint();

 private:
  /// Returns the decider, which may be this member, or 0 if no member has training data.
  [[nodiscard]] PeerId find_decider(Instant now) const;
  /// Returns the settings of `decider`, or null while they are unknown.
  [[nodiscard]] const SettingValues* find_settings(PeerId decider) const;
  /// Returns true if the next run comes from another member or from a checkpoint.
  [[nodiscard]] bool is_run_expected() const;
  /// Returns true if creating a run must wait, because `peer` may have a run or may resume one.
  [[nodiscard]] bool is_awaited(const Peer& peer, Instant now) const;
  /// Returns the value of --expect that applies, and whether it counts parts of the data.
  [[nodiscard]] std::pair<std::uint32_t, bool> find_expectation(PeerId decider) const;
  /// Returns the members that count for --expect, including this member if it does, oldest first.
  [[nodiscard]] std::vector<PeerId> list_attending(bool counts_parts, auto&& is_ready) const;
  /// REQUIRES: `id` is this member or a live peer.
  [[nodiscard]] LeaderRank compute_rank(PeerId id) const;
  [[nodiscard]] bool has_different_text(const Peer& peer) const;
  [[nodiscard]] bool can_be_initial_member(PeerId id, Instant now) const;
  [[nodiscard]] bool should_create(PeerId decider, const std::vector<PeerId>& initial_members,
                                   Instant now);
  [[nodiscard]] bool assign_shares(const std::vector<PeerId>& readers);
  [[nodiscard]] bool collect_summaries(const std::vector<PeerId>& members);

  LocalMember& local_;
  RunSettings settings_ = local_.options().settings;
  SettingValues heartbeat_settings_;  ///< settings_, once the data are loaded.
  bool needs_peer_ = local_.options().must_meet_peer;
  Instant loaded_at_{};
  PeerId agreed_decider_ = 0;
  std::map<RunId, std::string> rejected_runs_;
  bool is_due_ = false;  ///< True if the members for a new run are ready.
  TakeoverTimer takeover_timer_;
  /// The summaries of other members. Null if a shard cannot be combined with the local shard.
  std::map<PeerId, std::shared_ptr<const DataSummary>> summaries_;
  PeerId summary_source_ = 0;
  StatsAssignment assigned_share_;
  std::optional<Snapshot> checkpoint_;
  bool had_checkpoint_ = false;
};

}  // namespace hogwild::sgd
