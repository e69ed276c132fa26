#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>

#include "sgd/cluster/member/timeouts.hpp"
#include "sgd/cluster/messages/outbox.hpp"
#include "sgd/cluster/messages/round_messages.hpp"
#include "sgd/cluster/replica/replica.hpp"

namespace hogwild::sgd {

/// The fixed configuration of the synchronous rounds.
struct RoundOptions {
  /// True in a reproducible run (RunSettings::is_reproducible()). Each round then waits
  /// indefinitely for every live trainer, and commits are never partially applied.
  bool is_reproducible = false;
  /// The minimum training time per round.
  std::chrono::nanoseconds round_time = kDefaultRoundTime;
};

/// The state of the run and of this member that Rounds needs for its decisions. SyncMode refreshes
/// it on every tick and after every commit.
struct RoundInputs {
  bool is_trainer = false;  ///< True if this member contributes to rounds.
  /// True if this member has published its last delta and wants to leave the roster.
  bool is_leaving = false;
  /// True if the run is stopping, so rounds only commit outstanding deltas.
  bool is_stopping = false;
  bool is_final = false;  ///< True if the state is final, so no further deltas may be committed.
  /// True while a reproducible run is being evaluated. If this member is the coordinator, it must
  /// not end a round during that time.
  bool is_paused = false;
  /// The number of trainers that the first round waits for, up to kFirstRoundTimeout. At least 1.
  std::size_t initial_members = 1;
  /// The number of members that would take over as coordinator before this member.
  int members_ahead = 0;
  /// The member that should coordinate instead of this member, which has proved slow, or else 0.
  PeerId faster_member = 0;
};

/// Cumulative counters of the synchronous rounds, for metrics.
struct RoundCounters {
  /// The number of coordinator changes seen, including the first coordinator.
  std::uint64_t elections_total = 0;
  /// The number of contributions that arrived too late for their round while this member was the
  /// coordinator.
  std::uint64_t stragglers_total = 0;
};

/// One member's state machine for the synchronous rounds of a run. It does no I/O.
///
/// A round has three steps:
///
/// 1. Every member trains from its committed state, broadcasts its deltas (its *contribution*), and
///    sends a RoundReport to the coordinator: on_contributed().
/// 2. When all contributions have arrived, or only stragglers are missing, the coordinator
///    broadcasts a RoundCommit, which lists the deltas of the next state: commit_round_if_due().
/// 3. Every member applies these deltas in one step, and can start the next round: on_commit().
///
/// Members usually start a round from the same state, but not always. If some deltas of a commit
/// are still missing when the next commit arrives, a member applies the deltas that it has, unless
/// the run is reproducible. It also applies the deltas of former members, even if no commit lists
/// them. The states converge again once every member has received these deltas.
///
/// The coordinator is elected by ranking, without voting (sgd/cluster/state/election.hpp). If SWIM
/// reports it dead, or it is silent for Timeouts::coordinator_timeout(), the next member in the
/// ranking takes over: tick_as_follower(). Two simultaneous coordinators are harmless, because
/// their commits can be merged. A coordinator hands over voluntarily if it is leaving, is slow
/// (see StragglerRule), or receives their reports but not their deltas.
///
/// Members route around broken links. A member that receives an outdated commit of another
/// coordinator responds with its newest commit. If a member's contribution remains uncommitted, it
/// also sends its report to each of the other members in turn, and they relay the report to the
/// coordinator.
///
/// Events: RoundCommitted whenever an applied commit advances the round, CoordinatorChanged,
/// CoordinatorLost, and FellBehind if a commit includes deltas that are no longer in the log.
/// Invariants: the number and the round of last_commit() never decrease, and applied deltas are
/// never undone.
/// Thread safety: network thread only.
class Rounds {
 public:
  using Duration = std::chrono::nanoseconds;

  /// Creates the state machine of member `self`. `replica` and `timeouts` must outlive it.
  /// REQUIRES: `replica` uses ApplyMode::kOnCommit.
  Rounds(PeerId self, RoundOptions options, Replica& replica, const Timeouts& timeouts,
         Instant now);

  // ── Inputs ──
  /// Starts the rounds of a new run, with this member as the coordinator and only participant. Adds
  /// a CoordinatorChanged notice to `out`.
  void create_run(Instant now, RunOutbox& out);
  /// Resumes from a checkpoint's `commit`, with this member as the coordinator. If other members
  /// also resume, their commits are merged. Adds a new commit for the other members and a
  /// CoordinatorChanged notice to `out`.
  void resume(const RoundCommit& commit, Instant now, RunOutbox& out);
  /// Adopts `commit` as a follower. Call it after the replica has installed a snapshot of the state
  /// at that commit.
  void follow(const RoundCommit& commit, Instant now);
  /// Sets the other members that SWIM reports as alive. `live` maps each member to its origin, or
  /// to 0 if the origin is unknown.
  void set_live_members(std::map<PeerId, OriginId> live, Instant now);
  /// Stores the current state of the run and of this member, for use in later decisions.
  void set_inputs(const RoundInputs& inputs) { inputs_ = inputs; }
  /// Records that this member has published all of its deltas for `round`, and adds a report for
  /// the coordinator to `out`. If this member is the coordinator, it instead adds the commit once
  /// the round is complete.
  void on_contributed(std::uint64_t round, Instant now, RunOutbox& out);
  /// Handles a RoundMessage from member `from`. Returns false if it is malformed or its numbers are
  /// implausibly large. Messages of other runs are ignored. Adds replies, relayed reports, commits
  /// and events to `out`.
  bool on_datagram(PeerId from, std::span<const std::byte> payload, Instant now, RunOutbox& out);
  /// Handles a new delta from the publisher `origin`. It may be the last missing delta of a
  /// member's contribution or of a pending commit. Adds any resulting commit and events to `out`.
  void on_delta(OriginId origin, Instant now, RunOutbox& out);
  /// Runs the timers for round deadlines, keep-alives, repeated reports and coordinator takeover.
  /// Adds the resulting commits, reports and events to `out`.
  void on_tick(Instant now, RunOutbox& out);

  // ── Accessors ──
  /// Returns the newest commit that this member has applied.
  [[nodiscard]] const RoundCommit& last_commit() const { return commit_; }
  /// Returns the current coordinator, or 0 if none is known.
  [[nodiscard]] PeerId coordinator() const { return coordinator_.id; }
  [[nodiscard]] bool is_coordinator() const { return coordinator_.id == self_; }
  /// Returns when the current coordinator took over, or when the previous coordinator was lost.
  [[nodiscard]] Instant coordinator_since() const { return coordinator_.changed_at; }
  /// Returns a human-readable reason for the last change of coordinator.
  [[nodiscard]] const std::string& coordinator_reason() const { return coordinator_.reason; }
  /// Returns true if the last commit lists this member as a participant of the rounds.
  [[nodiscard]] bool is_member() const { return commit_.find(replica_.self()) != nullptr; }
  /// Returns true if the rounds are stalled, meaning that there has been no coordinator for one
  /// second.
  [[nodiscard]] bool lacks_coordinator(Instant now) const;
  /// Returns the member that sent the newest commit or relayed report. That member has all deltas
  /// listed in the message. Returns 0 if this member created the newest commit.
  [[nodiscard]] PeerId source() const { return coordinator_.source; }
  /// Returns the training time for the current round.
  [[nodiscard]] Duration round_time() const;
  /// Returns the last round for which this member has published its contribution.
  [[nodiscard]] std::uint64_t contributed_round() const { return contribution_.round; }
  /// Returns true until this member has received a commit that includes that contribution.
  [[nodiscard]] bool is_waiting_for_commit() const;
  [[nodiscard]] const RoundCounters& counters() const { return counters_; }
  /// Returns the time at which on_tick() must be called next.
  [[nodiscard]] Instant next_deadline() const { return next_deadline_; }

 private:
  /// The newest report of one member, and when it arrived.
  struct MemberReport {
    RoundReport report;
    Instant reported_at{};
    /// When the last direct (not relayed) report arrived.
    Instant direct_report_at{};
    bool is_late = false;  ///< True if the member missed the last round and has not reported since.
  };

  /// This member's latest contribution, and the state needed to report it.
  struct Contribution {
    std::uint64_t round = 0;  ///< The last round that this member contributed to.
    /// The sequence number of the last delta that this member published for `round`.
    std::uint64_t last_seq = 0;
    /// The member that is also asked to relay this member's reports, or 0 if there is none.
    PeerId relay = 0;
    Instant committed_at{};  ///< The last time that a commit included all of this member's work.
    Instant next_report_at{};
  };
  /// This member's view of the coordinator.
  struct CoordinatorState {
    PeerId id = 0;         ///< The coordinator's id, or 0 if there is no coordinator.
    Instant changed_at{};  ///< When `id` last changed, to another member or to 0.
    std::string reason{};
    Instant last_commit_at{};
    PeerId source = 0;  ///< See Rounds::source().
  };
  /// The timers that only the coordinator uses.
  struct Timing {
    Instant opened_at{};  ///< The start of the current round.
    /// When half of this round's contributions had arrived.
    std::optional<Instant> half_done_at{};
    Instant broadcast_at{};  ///< When a commit or keep-alive was last broadcast.
    /// When the last commit occurred that either included deltas from other members or was not
    /// missing any deltas.
    Instant deltas_received_at{};
    /// The moving average of the delay between a round's deadline and the arrival of its last
    /// contribution.
    Duration message_delay{};
  };

  // The functions without a comment here are documented at their definitions.

  // Used by every member.
  /// Returns the newest commit known to this member, whether or not it has been applied.
  [[nodiscard]] const RoundCommit& newest() const { return incoming_ ? *incoming_ : commit_; }
  /// Returns how long a member waits for a commit before it also sends its reports through a relay.
  [[nodiscard]] Duration relay_timeout() const { return timeouts_.coordinator_timeout() / 6; }
  [[nodiscard]] bool is_alive(PeerId peer, OriginId origin) const;
  void on_commit(PeerId from, RoundCommit commit, Instant now, RunOutbox& out);
  void apply_arrived_part_of_incoming(Instant now, RunOutbox& out);
  void apply_incoming_if_complete(Instant now, RunOutbox& out);
  [[nodiscard]] std::vector<OriginCut> list_cuts_to_apply(const RoundCommit& commit) const;
  bool apply(RoundCommit commit, Instant now, RunOutbox& out);
  void update_local_report(Instant now);
  void send_report(Instant now, RunOutbox& out);
  void choose_next_relay();
  [[nodiscard]] Duration time_to_next_report(Instant now) const;
  void send_commit(std::span<const PeerId> to, RunOutbox& out) const;
  void on_report(PeerId from, const RoundReport& report, Instant now, RunOutbox& out);

  // Timers for the coordinator and follower roles.
  void tick_as_coordinator(Instant now, RunOutbox& out);
  void tick_as_follower(Instant now, RunOutbox& out);

  // Change of coordinator.
  void set_coordinator(PeerId peer, std::uint64_t term, std::string reason, Instant now,
                       RunOutbox& out);
  void detect_lost_coordinator(Instant now, RunOutbox& out);
  [[nodiscard]] bool has_recent_report(OriginId origin, Instant now) const;
  [[nodiscard]] bool can_reach_others(Instant now) const;
  void take_over(Instant now, RunOutbox& out);
  void hand_over_if_slow(Instant now, RunOutbox& out);

  // Used by the coordinator.
  [[nodiscard]] const MemberReport* find_member(OriginId origin) const;
  /// Returns true from the start of the first round until the stop order.
  [[nodiscard]] bool is_training() const { return commit_.has_started && !inputs_.is_stopping; }
  [[nodiscard]] bool has_contribution(OriginId origin) const;
  [[nodiscard]] Duration min_commit_interval() const;
  [[nodiscard]] Duration max_round_time() const;
  [[nodiscard]] bool has_half_of_contributions(Instant now) const;
  void note_if_half_done(Instant now);
  [[nodiscard]] bool is_round_expired(Instant now) const;
  [[nodiscard]] bool is_awaited(const RosterEntry& entry) const;
  [[nodiscard]] bool can_end_round(Instant now) const;
  void add_to_roster(RosterEntry entry, RoundCommit& next) const;
  [[nodiscard]] RoundCommit build_next_commit() const;
  [[nodiscard]] bool is_worth_committing(const RoundCommit& next, Instant now) const;
  void commit_round_if_due(Instant now, RunOutbox& out);
  [[nodiscard]] std::uint64_t mark_stragglers();
  [[nodiscard]] Duration adapt_round_time(bool has_stragglers, Instant now);
  [[nodiscard]] bool are_deltas_arriving(const RoundCommit& next) const;
  void commit_round(RoundCommit next, Instant now, RunOutbox& out);
  bool broadcast_commit(RoundCommit commit, Instant now, RunOutbox& out);

  // Fixed after construction.
  PeerId self_;
  RoundOptions options_;
  Replica& replica_;
  const Timeouts& timeouts_;

  // The state of this member.
  RoundInputs inputs_;
  Contribution contribution_;

  // This member's view of the run.
  std::map<PeerId, OriginId> live_;  ///< See set_live_members().
  /// The live members that have reported, including this member.
  std::map<OriginId, MemberReport> members_;
  RoundCommit commit_;  ///< The newest commit that has been applied.
  /// A commit newer than commit_ that cannot be applied until its remaining deltas arrive.
  std::optional<RoundCommit> incoming_;
  CommitAssembler assembler_;
  CoordinatorState coordinator_;
  Timing timing_;
  Instant next_deadline_{};
  RoundCounters counters_;
};

}  // namespace hogwild::sgd
