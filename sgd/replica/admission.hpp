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
class Admission {
 public:
  /// `own` must outlive this object.
  explicit Admission(LocalMember& own);

  /// See UserSettings::hear().
  [[nodiscard]] std::string hear(PeerId from, const SettingTexts& given);
  void data_loaded(Instant now) { loaded_at_ = now; }

  /// The run that this member should create now, or nothing yet. Error: why it cannot.
  [[nodiscard]] std::expected<std::optional<RunInfo>, std::string> create(Instant now);
  /// This member has met another one, or there is none to meet.
  void need_no_peer() { needs_peer_ = false; }
  /// Whether this member may create or resume a run.
  [[nodiscard]] bool may_begin() const {
    return own_.data && wanted_run_ == 0 && !is_refused_ && !needs_peer_;
  }
  /// Whether only a message can change anything.
  [[nodiscard]] bool is_idle() const {
    return wanted_run_ == 0 && wanted_part_ == 0 && !checkpoint_ && !is_due_;
  }

  /// Whether this member fetches parts for a run that it creates, and they arrive.
  [[nodiscard]] bool is_at_work() const {
    const Peer* asked = own_.peers.find(wanted_part_);
    return asked != nullptr && !asked->failing_since;
  }

  // ── The run of another member ──
  /// Returns true if the run of `peer` is wanted from now on, in place of `own`, which may be null.
  [[nodiscard]] bool consider(const Peer& peer, const JoinedRun* own, Instant now);
  /// The run whose state this member should fetch, or 0.
  [[nodiscard]] RunId wanted_run() const { return wanted_run_; }
  void want_no_run() { wanted_run_ = 0; }
  /// This member contradicts the others, and enters no run any more.
  void refuse() {
    is_refused_ = true;
    want_no_run();
  }
  [[nodiscard]] bool is_refused() const { return is_refused_; }

  // ── Private parts, and shares of split text ──
  /// The share that this member should survey, so that a run can be created.
  [[nodiscard]] SurveyShare wanted_share() const { return wanted_share_; }
  /// The member whose part is needed for a run that this member creates, or 0.
  [[nodiscard]] PeerId wanted_part() const { return wanted_part_; }
  /// Returns false, and leaves the part out, if it does not fit this member's own.
  bool store_part(PeerId of, PartSummary part);

  // ── A checkpoint ──
  void offer(Snapshot checkpoint) { checkpoint_ = std::move(checkpoint); }
  [[nodiscard]] const std::optional<Snapshot>& checkpoint() const { return checkpoint_; }
  /// Whether the checkpoint has deltas that `peer`, which is in its run, lacks. If not, a snapshot
  /// is better.
  [[nodiscard]] bool keeps_checkpoint_beside(const Peer& peer) const;
  /// With private parts: how many of the expected members must still come back before the run of
  /// the checkpoint goes on. Otherwise the first one would train the model on its own rows alone.
  [[nodiscard]] std::uint32_t members_awaited() const;
  /// Whether this member should resume its checkpoint now. Its work and that of the others merge
  /// later.
  [[nodiscard]] bool may_resume(Instant now) const;
  /// Hands over the checkpoint, with the current value of --expect. REQUIRES: checkpoint().
  [[nodiscard]] Snapshot take_checkpoint();

  /// This member is in a run.
  void entered();

 private:
  [[nodiscard]] std::optional<UserSettings::Agreed> agreed_settings() const;
  /// Returns the value of --expect for the run of the checkpoint. REQUIRES: checkpoint().
  [[nodiscard]] std::uint32_t expected_members() const;
  /// Whether `peer` may have a run, or resume one.
  [[nodiscard]] bool is_awaited(const Peer& peer, Instant now) const;
  /// REQUIRES: `id` is this member or a live one.
  [[nodiscard]] Rank rank_of(PeerId id) const;
  [[nodiscard]] bool has_other_text(const Peer& peer) const;
  [[nodiscard]] bool may_found(PeerId id, const Peer& peer, Instant now) const;
  [[nodiscard]] std::vector<PeerId> find_founders(std::uint32_t expected, Instant now) const;
  [[nodiscard]] bool follow_survey(const std::vector<PeerId>& surveyors);
  [[nodiscard]] bool collect_parts(const std::vector<PeerId>& members);
  [[nodiscard]] std::expected<RunInfo, std::string> describe(UserSettings::Agreed agreed) const;

  LocalMember& own_;
  UserSettings user_settings_;
  bool needs_peer_ = own_.options.must_meet_peer;
  bool is_refused_ = false;
  RunId wanted_run_ = 0;
  Instant loaded_at_{};
  bool is_due_ = false;  ///< a run could be created
  TaskTimer task_timer_;
  std::map<PeerId, PartSummary> parts_;  ///< of others
  std::set<PeerId> unfit_;               ///< members whose part does not go with this one's
  PeerId wanted_part_ = 0;
  SurveyShare wanted_share_;
  std::optional<Snapshot> checkpoint_;
};

/// Describes how this member's options or data contradict a run; empty if they do not.
[[nodiscard]] std::string contradiction(const LocalMember& own, const RunInfo& info);
/// The same for test data alone. The fingerprint 0 stands for none.
[[nodiscard]] std::string contradiction_of_test(std::uint64_t fingerprint, const RunInfo& info);

}  // namespace hogwild::sgd
