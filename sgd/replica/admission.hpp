#pragma once

#include <chrono>
#include <cstdint>
#include <expected>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sgd/replica/joined_run.hpp"
#include "sgd/replica/user_settings.hpp"

namespace hogwild::sgd {

/// Decides which run this member enters: one that it creates, that of another member, or that of
/// its checkpoint. Threads: network thread only.
class Bootstrap {
 public:
  /// `own` must outlive this object.
  explicit Bootstrap(LocalMember& local);

  /// See UserSettings::hear().
  [[nodiscard]] std::expected<void, std::string> add_member_settings(PeerId from, const SettingValues& explicit_settings);
  void on_data_loaded(Instant now) { loaded_at_ = now; }

  /// The run that this member should create now, or nothing yet. Error: why it cannot.
  [[nodiscard]] std::expected<std::optional<RunSpec>, std::string> create(Instant now);
  /// This member has met another one, or there is none to meet.
  void allow_solo_start() { needs_peer_ = false; }
  /// Whether this member may create or resume a run.
  [[nodiscard]] bool can_start() const {
    return local_.data && target_run_ == 0 && !is_refused_ && !needs_peer_;
  }
  /// Whether only a message can change anything.
  [[nodiscard]] bool is_idle() const {
    return target_run_ == 0 && summary_source_ == 0 && !checkpoint_ && !is_due_;
  }

  /// Whether this member fetches parts for a run that it creates, and they arrive.
  [[nodiscard]] bool has_leader_task() const {
    const Peer* asked = local_.peers.find(summary_source_);
    return asked != nullptr && !asked->failing_since;
  }

  // ── The run of another member ──
  /// Returns true if the run of `peer` is wanted from now on, in place of `own`, which may be null.
  [[nodiscard]] bool consider_run(const Peer& peer, const RunContext* current, Instant now);
  /// The run whose state this member should fetch, or 0.
  [[nodiscard]] RunId target_run() const { return target_run_; }
  void clear_target_run() { target_run_ = 0; }
  /// This member contradicts the others, and enters no run any more.
  void refuse() {
    is_refused_ = true;
    clear_target_run();
  }
  [[nodiscard]] bool is_refused() const { return is_refused_; }

  // ── Private parts, and shares of split text ──
  /// The share that this member should survey, so that a run can be created.
  [[nodiscard]] StatsAssignment assigned_share() const { return assigned_share_; }
  /// The member whose part is needed for a run that this member creates, or 0.
  [[nodiscard]] PeerId summary_source() const { return summary_source_; }
  /// Returns false, and leaves the part out, if it does not fit this member's own.
  bool store_summary(PeerId member, DataSummary summary);

  // ── A checkpoint ──
  void set_checkpoint(Snapshot checkpoint) { checkpoint_ = std::move(checkpoint); }
  [[nodiscard]] const std::optional<Snapshot>& checkpoint() const { return checkpoint_; }
  /// Whether the checkpoint has deltas that `peer`, which is in its run, lacks. If not, a snapshot
  /// is better.
  [[nodiscard]] bool is_checkpoint_ahead_of(const Peer& peer) const;
  /// With private parts: how many of the expected members must still come back before the run of
  /// the checkpoint goes on. Otherwise the first one would train the model on its own rows alone.
  [[nodiscard]] std::uint32_t missing_member_count() const;
  /// Whether this member should resume its checkpoint now. Its work and that of the others merge
  /// later.
  [[nodiscard]] bool can_resume(Instant now) const;
  /// Hands over the checkpoint, with the current value of --expect. REQUIRES: checkpoint().
  [[nodiscard]] Snapshot take_checkpoint();

  /// This member is in a run.
  void on_run_entered();

 private:
  [[nodiscard]] std::optional<SettingsMerger::Merged> merge_settings() const;
  /// Returns the value of --expect for the run of the checkpoint. REQUIRES: checkpoint().
  [[nodiscard]] std::uint32_t expected_members() const;
  /// Whether `peer` may have a run, or resume one.
  [[nodiscard]] bool is_awaited(const Peer& peer, Instant now) const;
  /// REQUIRES: `id` is this member or a live one.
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
  bool is_due_ = false;  ///< a run could be created
  TakeoverTimer takeover_timer_;
  std::map<PeerId, DataSummary> summaries_;  ///< of others
  std::set<PeerId> incompatible_;               ///< members whose part does not go with this one's
  PeerId summary_source_ = 0;
  StatsAssignment assigned_share_;
  std::optional<Snapshot> checkpoint_;
};

/// Describes how this member's options or data contradict a run; empty if they do not.
[[nodiscard]] std::expected<void, std::string> validate_compatibility(const LocalMember& local, const RunSpec& spec);
/// The same for test data alone. The fingerprint 0 stands for none.
[[nodiscard]] std::expected<void, std::string> validate_test_data(std::uint64_t fingerprint, const RunSpec& spec);

}  // namespace hogwild::sgd
