#pragma once

// sgd/cluster/end/ handles the end of a run, from the stop order to the agreed result. It also
// handles members that leave a run.
//
// * Termination agrees on the final state, and decides when this member may exit.
// * FinalReductions decides how long the reductions of the final evaluation may take.
// * ReportExchange fetches other members' results, and merges them into the local state.
// * decide_departure() decides when a member may finish leaving, and whether it is the last member.

#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "sgd/cluster/end/final_reductions.hpp"
#include "sgd/cluster/train/row_feeder.hpp"

namespace hogwild::sgd {

/// Summarizes which members are known to hold the result of a run.
struct Confirmation {
  /// Number of members that hold the final state, including this member.
  std::size_t confirmed = 0;
  /// The names of the members that have neither confirmed the result nor left gracefully. Slow
  /// members that are still fetching the result are listed only if `may_differ` is true.
  std::vector<std::string> lost;
  /// True if another member has finished the job with another record and without a warning, or if
  /// the lost members are too many to rule that out. All members for which this is false have the
  /// same result; see is_majority().
  bool may_differ = false;
};

/// Ends a run after the stop order, so that all members export the same model.
///
/// Termination first waits until all live members have stopped with the same deltas. The
/// coordinator then evaluates that state, runs the refinement if there is one, and creates the
/// FinalRecord. Finally, every member confirms that it holds the recorded state.
///
/// Thread safety: network thread only.
class Termination {
 public:
  /// All arguments must outlive this object.
  Termination(LocalMember& local, RunState& state, const Coverage& coverage, Election& election,
              CommitPolicy& commits, RowFeeder& feeder, FinalReductions& reductions)
      : local_(local),
        state_(state),
        coverage_(coverage),
        election_(election),
        commits_(commits),
        feeder_(feeder),
        reductions_(reductions) {}

  // ── Ticks. Each returns what this member is waiting for, if anything. ──
  /// Leads the final evaluation, or waits for the coordinator to complete it.
  /// REQUIRES: the state is kStopped, and there is no final record.
  std::optional<Wait> await_record(Instant now, RunOutbox& out);
  /// Confirms the final record once this member holds the matching state. `is_fetching` is true
  /// while a snapshot is being downloaded.
  /// REQUIRES: the state is kStopped, and there is a final record.
  std::optional<Wait> await_final_state(bool is_fetching, Instant now, RunOutbox& out);
  /// Enters kDone once all live members have confirmed the result, or after a timeout.
  /// REQUIRES: the state is kConfirmed.
  std::optional<Wait> await_confirmations(Instant now, RunOutbox& out);
  /// If any members still need the result, returns a Wait that describes them.
  /// REQUIRES: the state is kDone.
  [[nodiscard]] std::optional<Wait> find_wait_to_exit(Instant now) const;

  /// Merges the ending section of `heartbeat`, which comes from a member of this run, into the
  /// local state. REQUIRES: the section is present.
  void on_heartbeat(const Heartbeat& heartbeat, Instant now, RunOutbox& out);
  /// Handles the result of the final evaluation. `report` contains the metrics that the caller
  /// computed, and `outcome` contains the evaluated state and its history row. Creates the final
  /// record, adopts it, and adds the resulting events to `out`.
  void on_evaluated(const EvaluationReport& report, Evaluator::Outcome outcome, Instant now,
                    RunOutbox& out);
  /// Adopts `record` as the run's agreed outcome, unless the current record takes precedence or the
  /// local state is_ahead_of() `record`. A network partition can produce two records. In that
  /// case, an exported record wins, and otherwise the record with more updates wins. Adds
  /// HistoryChanged to `out`, along with any resulting stop and confirmation events.
  void adopt(const FinalRecord& record, Instant now, RunOutbox& out);
  /// Enters kConfirmed if this member has stopped and its state matches the final record.
  void confirm_if_equal(Instant now, RunOutbox& out);
  /// Ends the run without the other members, because this member is the last to leave.
  void end_alone(Instant now, RunOutbox& out);

  /// In kStopped, returns true if all live members have stopped with the same deltas. In kDone,
  /// returns true if all members have confirmed the final state.
  [[nodiscard]] bool is_barrier_complete() const;
  /// Returns true if the sender of `heartbeat` has a final record that this member should adopt.
  [[nodiscard]] bool needs_report_from(const Heartbeat& heartbeat) const;
  /// Returns which members hold the result. The value is empty before kDone.
  [[nodiscard]] const Confirmation& confirmation() const { return confirmation_; }
  /// Returns true if the run is done and this process may exit, because no other member needs
  /// anything from it or the wait has timed out.
  [[nodiscard]] bool can_exit(Instant now) const;

 private:
  /// The live members that are assumed to have the result without their own confirmation.
  enum class Assumed : std::uint8_t { kNobody, kAllButSlow, kAll };

  [[nodiscard]] bool has_stopped(const Peer& peer) const;
  [[nodiscard]] bool have_all_stopped() const;
  void announce_last_deltas();
  [[nodiscard]] bool has_point_of_final_state() const;
  [[nodiscard]] bool is_barrier_passed() const;
  [[nodiscard]] bool can_leave_behind(const std::vector<PeerId>& late, Instant now);
  [[nodiscard]] std::optional<Wait> find_wait_for_barrier(Instant now);
  [[nodiscard]] bool can_lead_refinement() const;
  [[nodiscard]] bool is_coordinator_overdue(Instant now) const;
  [[nodiscard]] Wait wait_for_result() const;
  [[nodiscard]] FinalRecord build_record(const EvaluationReport& report) const;
  [[nodiscard]] std::optional<Wait> await_coordinator(Instant now, RunOutbox& out);
  /// Returns true if a live member has exported the model of the final record with the id `record`.
  [[nodiscard]] bool is_exported(std::uint64_t record) const;
  /// Returns true if the local final record should be replaced by the record that has the given
  /// update count and id.
  [[nodiscard]] bool prefers_record(std::uint64_t updates, std::uint64_t id) const;
  [[nodiscard]] bool expects_restarts(Instant now) const;
  [[nodiscard]] bool expects_other_result() const;
  [[nodiscard]] bool expects_other_count() const;
  [[nodiscard]] std::vector<PeerId> list_unconfirmed_members(Instant now) const;
  [[nodiscard]] std::size_t count_vouched_members() const;
  [[nodiscard]] Assumed choose_assumption() const;
  [[nodiscard]] std::set<std::uint64_t> list_undisputed_records() const;
  [[nodiscard]] Confirmation tally_confirmations(Assumed assumed) const;
  [[nodiscard]] bool needs_result(const Peer& peer) const;

  LocalMember& local_;
  Lifecycle& lifecycle_ = local_.lifecycle();
  Peers& peers_ = local_.peers();
  RunState& state_;
  const Coverage& coverage_;
  Election& election_;
  CommitPolicy& commits_;
  RowFeeder& feeder_;
  FinalReductions& reductions_;
  Confirmation confirmation_;
  std::set<OriginId> done_origins_;   ///< The origins of the processes that have reported a result.
  std::uint64_t announced_hash_ = 0;  ///< See announce_last_deltas().
  Instant awaited_others_at_{};  ///< When this member last waited for a member that is not slow.
  /// True if all live members had confirmed by the time this member finished.
  bool has_reached_all_ = false;
  /// The id of a final record that this member has discarded, either because it was rejected or
  /// because no member holds the matching state.
  std::uint64_t abandoned_record_id_ = 0;
  /// If no live member holds the final state, the time at which this condition began.
  std::optional<Instant> orphaned_since_;
};

}  // namespace hogwild::sgd
