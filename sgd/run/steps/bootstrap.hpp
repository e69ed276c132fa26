#pragma once

// sgd/run/steps/ has one class for each concern in the life of a run. Run (sgd/run/run.hpp) owns
// them and passes messages and ticks to them in a fixed order. They share LocalMember and
// RunContext (sgd/run/state/), append their output to a RunOutbox, and do no I/O.
//
// Before a run:
// * Bootstrap decides whether this member creates a run, joins a run or resumes a checkpoint.
//
// During training:
// * RowFeeder chooses the rows for the workers, and publishes their updates as deltas. Its
//   SendWindow limits the unacknowledged rows of an asynchronous run.
// * RoundContributor connects RowFeeder and the workers to Rounds in a synchronous run.
// * AntiEntropy requests lost deltas again, retransmits deltas, and falls back to snapshots.
// * StopRules triggers evaluations, and orders the stop when a limit is reached.
//
// After the stop:
// * Termination agrees on the final state, and decides when this member may exit.
//
// Bootstrap lives as long as the process. The other steps are created again for each run.

#include <chrono>
#include <cstdint>
#include <expected>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sgd/run/state/run_context.hpp"
#include "sgd/run/state/settings_merge.hpp"

namespace hogwild::sgd {

/// Decides which run this member enters. It can create a new run, join the run of another member,
/// or resume its checkpoint. If several runs exist in the cluster, it picks the run that wins.
///
/// Thread safety: network thread only.
class Bootstrap {
 public:
  /// `local` must outlive this object.
  explicit Bootstrap(LocalMember& local);

  /// Stores the explicit settings from a heartbeat of the live member `from`. Returns an error
  /// message if that member started earlier and its settings conflict with the local settings.
  [[nodiscard]] std::expected<void, std::string> add_member_settings(
      PeerId from, const SettingValues& explicit_settings);
  /// Records the time at which loading finished. The waits for other members count from it.
  void on_data_loaded(Instant now) {
    loaded_at_ = now;
    if (local_.data->loss) settings_merger_.set_default_loss(*local_.data->loss);
  }

  /// Returns the spec of a new run if this member should create it now, or nothing if it must wait
  /// for members, statistics or an older member. Returns an error message if its data or settings
  /// make a run impossible. Call it on every tick while can_start() is true.
  [[nodiscard]] std::expected<std::optional<RunSpec>, std::string> create(Instant now);
  /// Allows this member to start a run, because it has met a peer or there is no peer to meet.
  void allow_solo_start() { needs_peer_ = false; }
  /// Returns true if this member has its data, and nothing prevents it from creating or resuming a
  /// run.
  [[nodiscard]] bool can_start() const {
    return local_.data && target_run_ == 0 && !is_refused_ && !needs_peer_;
  }
  /// Returns true if no timer is running, so only an incoming message can cause progress.
  [[nodiscard]] bool is_idle() const {
    return target_run_ == 0 && summary_source_ == 0 && !checkpoint_ && !is_due_;
  }

  /// Returns true if this member is creating a run and is fetching data summaries for it from a
  /// responsive peer.
  [[nodiscard]] bool has_leader_task() const {
    const Peer* source = local_.peers.find(summary_source_);
    return source != nullptr && !source->failing_since;
  }

  // ── Joining the run of another member ──
  /// Decides whether to join the run that `peer` announces. That run becomes the target_run() if it
  /// takes precedence over this member's `current` run and over the previous target. `current` is
  /// null if this member is in no run. Returns true if the target changed.
  [[nodiscard]] bool consider_run(const Peer& peer, const RunContext* current, Instant now);
  /// Returns the run that this member should join by fetching a snapshot, or 0 if there is none.
  [[nodiscard]] RunId target_run() const { return target_run_; }
  /// Abandons the attempt to join another member's run.
  void clear_target_run() { target_run_ = 0; }
  /// Records that this member's options or data conflict with the cluster. It enters no run
  /// afterwards.
  void refuse() {
    is_refused_ = true;
    clear_target_run();
  }
  /// Returns true if this member enters no run, because its options or data conflict with the
  /// cluster.
  [[nodiscard]] bool is_refused() const { return is_refused_; }

  // ── Statistics of shards (--shard) and of text (--split) ──
  /// Returns the share of the text that this member must compute statistics for before a run can be
  /// created. Its count is 0 if there is none.
  [[nodiscard]] StatsAssignment assigned_share() const { return assigned_share_; }
  /// Returns the member whose DataSummary must be fetched next to create the run, or 0.
  [[nodiscard]] PeerId summary_source() const { return summary_source_; }
  /// Stores the DataSummary of the peer `member` for the run that the local node creates. Returns
  /// false, and excludes the peer, if its shard cannot be combined with the local shard.
  bool store_summary(PeerId member, DataSummary summary);

  // ── Resuming a checkpoint ──
  /// Stores a saved run for this member to resume.
  void set_checkpoint(Snapshot checkpoint) { checkpoint_ = std::move(checkpoint); }
  /// Returns the saved run that waits to be resumed, if there is one.
  [[nodiscard]] const std::optional<Snapshot>& checkpoint() const { return checkpoint_; }
  /// Returns true if `peer` is in the checkpoint's run and is missing deltas that the checkpoint
  /// has. This member then resumes its checkpoint instead of fetching a snapshot, so that no work
  /// is lost.
  [[nodiscard]] bool is_checkpoint_ahead_of(const Peer& peer) const;
  /// Returns how many more members must return before the checkpoint of a --shard run is resumed,
  /// or 0 for any other run. Without this wait, the first member would train on its shard alone.
  [[nodiscard]] std::uint32_t missing_member_count() const;
  /// Returns true if this member should resume its checkpoint now. Its state is merged with the
  /// states of the other members later.
  [[nodiscard]] bool can_resume(Instant now) const;
  /// Moves the checkpoint out of this object, to resume it.
  /// REQUIRES: checkpoint() has a value.
  [[nodiscard]] Snapshot take_checkpoint();

  /// Clears the target run, the summaries and the checkpoint, because this member has entered a
  /// run.
  void on_run_entered();

 private:
  [[nodiscard]] std::optional<SettingsMerger::Merged> merge_settings() const;
  /// Returns the value of --expect for the run of the checkpoint. REQUIRES: checkpoint().
  [[nodiscard]] std::uint32_t expected_members() const;
  /// Returns true if creating a run must wait, because `peer` may have a run or may resume one.
  [[nodiscard]] bool is_awaited(const Peer& peer, Instant now) const;
  /// REQUIRES: `id` is this member or a live peer.
  [[nodiscard]] LeaderRank compute_rank(PeerId id) const;
  [[nodiscard]] bool has_different_text(const Peer& peer) const;
  [[nodiscard]] bool can_be_initial_member(PeerId id, const Peer& peer, Instant now) const;
  [[nodiscard]] std::vector<PeerId> find_initial_members(std::uint32_t expected, Instant now) const;
  [[nodiscard]] bool assign_shares(const std::vector<PeerId>& readers);
  [[nodiscard]] bool collect_summaries(const std::vector<PeerId>& members);
  [[nodiscard]] std::expected<RunSpec, std::string> build_spec(SettingsMerger::Merged merged) const;

  LocalMember& local_;
  SettingsMerger settings_merger_;
  bool needs_peer_ = local_.options.must_meet_peer;
  bool is_refused_ = false;
  RunId target_run_ = 0;
  Instant loaded_at_{};
  bool is_due_ = false;  ///< True if the members for a new run are ready.
  TakeoverTimer takeover_timer_;
  std::map<PeerId, DataSummary> summaries_;  ///< The summaries of other members.
  /// The members whose shards cannot be combined with the local shard.
  std::set<PeerId> incompatible_;
  PeerId summary_source_ = 0;
  StatsAssignment assigned_share_;
  std::optional<Snapshot> checkpoint_;
};

/// Checks that this member may join a run. `local` supplies the settings that its user gave and the
/// description of its loaded data, and `spec` what the run requires. Returns a message for the user
/// that describes the first difference.
[[nodiscard]] std::expected<void, std::string> validate_compatibility(const LocalMember& local,
                                                                      const RunSpec& spec);
/// Checks that the local test data with `fingerprint` is the test data of the run `spec`. Succeeds
/// if either side has no test data (fingerprint 0). Otherwise returns a message for the user.
[[nodiscard]] std::expected<void, std::string> validate_test_data(std::uint64_t fingerprint,
                                                                  const RunSpec& spec);

}  // namespace hogwild::sgd
