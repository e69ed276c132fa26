#pragma once

// sgd/cluster/end/ takes a run from the stop order to its result, and a member out of its run.
//
// * Termination agrees on the final state, and decides when this member may exit.
// * FinalReductions decides how long the reductions of the final evaluation may take.
// * ReportExchange fetches the results that other members have, and merges them into the local
// state.
// * decide_departure() decides when a leaving member may go, and whether it is the last one.

#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "sgd/cluster/end/final_reductions.hpp"
#include "sgd/cluster/train/row_feeder.hpp"

namespace hogwild::sgd {

/// Says which members hold the result of a run, as far as this member knows.
struct Confirmation {
  std::size_t confirmed = 0;  ///< The members that hold the final state, including this member.
  /// The names of the members that have neither confirmed the result nor left in good order.
  std::vector<std::string> lost;
};

/// Ends a run after the stop order, so that all members export the same model.
///
/// It waits until all live members have stopped with the same deltas. The coordinator then
/// evaluates that state, which includes the refinement if the run has one, and creates the
/// FinalRecord, and every member confirms that it holds the recorded state.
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

  // ── The ticks. Each returns what this member waits for, if anything. ──
  /// Leads the final evaluation, or waits for its coordinator.
  /// REQUIRES: kStopped, without a record.
  std::optional<Wait> await_record(Instant now, RunOutbox& out);
  /// Confirms the final record once this member has its state. `is_fetching` is true while a
  /// snapshot is being downloaded. REQUIRES: kStopped, with a record.
  std::optional<Wait> await_final_state(bool is_fetching, Instant now, RunOutbox& out);
  /// Enters kDone when all live members have confirmed, or that wait times out.
  /// REQUIRES: kConfirmed.
  std::optional<Wait> await_confirmations(Instant now, RunOutbox& out);
  /// Returns the wait for the members that still need the result. REQUIRES: kDone.
  [[nodiscard]] std::optional<Wait> find_wait_to_exit(Instant now) const;

  /// Adopts the ending section of `heartbeat`, which is from this run. REQUIRES: it has one.
  void on_heartbeat(const Heartbeat& heartbeat, Instant now, RunOutbox& out);
  /// Handles the result of the final evaluation. `report` has the metrics that the caller
  /// computed, and `outcome` has the evaluated state and its history row. Creates the final
  /// record, adopts it, and adds the resulting events to `out`.
  void on_evaluated(const EvaluationReport& report, Evaluator::Outcome outcome, Instant now,
                    RunOutbox& out);
  /// Adopts `record` as the run's agreed outcome, unless the current record wins over it or the
  /// local state is clearly ahead of it. A partition can produce two records, of which an exported
  /// record wins, or else the record with more updates. Adds HistoryChanged to `out`, and the
  /// events of stopping and confirming if they follow.
  void adopt(const FinalRecord& record, Instant now, RunOutbox& out);
  /// Enters kConfirmed if this member has stopped, and its state equals that of the final record.
  void confirm_if_equal(Instant now, RunOutbox& out);
  /// Ends the run without the other members, because this member is the last one out.
  void end_alone(Instant now, RunOutbox& out);

  /// Returns true if all live members have stopped with the same deltas (in kStopped), or all
  /// members have confirmed the final state (in kDone).
  [[nodiscard]] bool is_barrier_complete() const;
  /// Returns true if the sender of `heartbeat` has a final record that this member should adopt.
  [[nodiscard]] bool needs_report_from(const Heartbeat& heartbeat) const;
  /// Returns which members hold the result. It is empty before kDone.
  [[nodiscard]] const Confirmation& confirmation() const { return confirmation_; }
  /// Returns true if the run is done and this process may exit, because no other member needs
  /// anything from it or the wait has timed out.
  [[nodiscard]] bool can_exit(Instant now) const;

 private:
  [[nodiscard]] bool has_stopped(const Peer& peer) const;
  [[nodiscard]] bool have_all_stopped() const;
  [[nodiscard]] bool has_point_of_final_state() const;
  [[nodiscard]] bool is_barrier_passed() const;
  [[nodiscard]] std::optional<Wait> find_wait_for_barrier(Instant now) const;
  [[nodiscard]] bool can_lead_refinement() const;
  [[nodiscard]] bool is_coordinator_overdue(Instant now) const;
  [[nodiscard]] Wait wait_for_result() const;
  [[nodiscard]] FinalRecord build_record(const EvaluationReport& report) const;
  [[nodiscard]] std::optional<Wait> await_coordinator(Instant now, RunOutbox& out);
  /// Returns true if a live member has exported the model of the final record with the id `record`.
  [[nodiscard]] bool is_exported(std::uint64_t record) const;
  /// Returns true if the final record with `updates` and `id` should replace that of this member.
  [[nodiscard]] bool prefers_record(std::uint64_t updates, std::uint64_t id) const;
  [[nodiscard]] bool expects_restarts(Instant now) const;
  [[nodiscard]] std::vector<PeerId> list_unconfirmed_members(Instant now) const;
  [[nodiscard]] std::size_t count_vouched_members() const;
  [[nodiscard]] Confirmation tally_confirmations(bool has_reached_all) const;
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
  std::set<OriginId> done_origins_;  ///< The processes that have been seen with a result.
  /// True if all live members had confirmed when this one finished.
  bool has_reached_all_ = false;
  /// The id of a final record that was rejected or whose state no member has.
  std::uint64_t abandoned_record_id_ = 0;
  /// The time since which no live member has held the final state.
  std::optional<Instant> orphaned_since_;
};

}  // namespace hogwild::sgd
