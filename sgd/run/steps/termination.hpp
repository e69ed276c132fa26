#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "sgd/run/steps/row_feeder.hpp"
#include "sgd/run/steps/sum_collector.hpp"

namespace hogwild::sgd {

/// Says which members hold the result of a run, as far as this member knows.
struct Confirmation {
  std::size_t confirmed = 0;  ///< The members that hold the final state, including this member.
  /// The names of the members that died or fell silent, and have neither been removed nor returned.
  std::vector<std::string> lost;
  /// The names of the members that may have ended with another model: all that have not confirmed
  /// this one, unless a majority has.
  std::vector<std::string> unreached;

  /// Returns true if the run may have another result besides this one.
  [[nodiscard]] bool is_partial() const { return !unreached.empty(); }
};

/// Ends a run after the stop order, so that all members export the same model.
///
/// It waits until all live members have stopped with the same deltas. The leader then evaluates
/// that state, which includes the exact finish if the run has one, and creates the FinalRecord, and
/// every member confirms that it holds the recorded state.
///
/// Thread safety: network thread only.
class Termination {
 public:
  /// All arguments must outlive this object.
  Termination(RunContext& run, RowFeeder& feeder) : run_(run), feeder_(feeder) {}

  /// Advances a stopped member through the final evaluation and the confirmation.
  /// `is_fetching` is true while a snapshot is being downloaded. Adds the events of these stages
  /// (such as Evaluate and ExportModel) to `out`.
  /// Returns what this member waits for, if anything.
  std::optional<Wait> on_tick(bool is_fetching, Instant now, RunOutbox& out);
  /// Notes the result and the majority that `heartbeat`, from this run, reports.
  void on_heartbeat(const Heartbeat& heartbeat);
  /// Notes that a majority has confirmed the final record with the id `record`.
  void note_majority(std::uint64_t record) { majority_record_ = record; }
  /// Lets this member create the final record even if training rows are missing.
  void give_up_on_rows() { sums_.stop_waiting(); }
  /// Handles the result of the final evaluation. `report` has the metrics that the caller
  /// computed, and `outcome` has the evaluated state and its history row. Creates the final
  /// record, adopts it, and adds the resulting events to `out`.
  void on_evaluated(const EvaluationReport& report, Evaluator::Outcome outcome, Instant now,
                    RunOutbox& out);
  /// Adopts `record` as the run's agreed outcome, unless the current record wins over it or the
  /// local state is clearly ahead of it. A partition can produce two records, of which the record
  /// with more updates wins. Adds HistoryChanged to `out`, and the events of stopping and
  /// confirming if they follow.
  void adopt(const FinalRecord& record, Instant now, RunOutbox& out);
  /// Enters kConfirmed if this member has stopped, its state equals that of the final record, and
  /// its vote for that record is saved.
  void confirm_if_equal(Instant now, RunOutbox& out);
  /// Ends the run without the other members, because this member is the last one out.
  void end_alone(Instant now, RunOutbox& out);

  /// Returns true if all live members have stopped with the same deltas (in kStopped), or all
  /// members have confirmed the final state (in kDone).
  [[nodiscard]] bool is_barrier_complete() const;
  /// Returns true if this member and a majority of the run have confirmed the final record.
  [[nodiscard]] bool has_majority() const;
  /// Returns true if the sender of `heartbeat` has a final record that this member should adopt.
  [[nodiscard]] bool needs_report_from(const Heartbeat& heartbeat) const;
  /// Returns which members hold the result. It is empty before kDone.
  [[nodiscard]] const Confirmation& confirmation() const { return confirmation_; }
  /// Returns the collector of the sums that the final evaluation needs.
  [[nodiscard]] SumCollector& sums() { return sums_; }
  /// Returns true if the run is done and this process may exit, because no other member needs
  /// anything from it or the wait has timed out.
  [[nodiscard]] bool can_exit(Instant now) const;

 private:
  [[nodiscard]] bool has_stopped(const Peer& peer) const;
  [[nodiscard]] bool have_all_stopped() const;
  [[nodiscard]] bool is_barrier_passed() const;
  [[nodiscard]] std::optional<Wait> find_wait_for_barrier(Instant now) const;
  [[nodiscard]] std::optional<Wait> await_leader(Instant now, RunOutbox& out);
  [[nodiscard]] std::optional<Wait> evaluate_if_due(Instant now, RunOutbox& out);
  [[nodiscard]] bool try_vote(Instant now);
  [[nodiscard]] Wait await_final_state(bool is_fetching, Instant now);
  [[nodiscard]] std::optional<Wait> finish_if_confirmed(Instant now, RunOutbox& out);
  [[nodiscard]] std::optional<Wait> find_wait_to_exit(Instant now) const;

  RunContext& run_;
  RowFeeder& feeder_;
  SumCollector sums_{run_};
  Confirmation confirmation_;
  Instant voted_at_{};
  std::set<OriginId> done_origins_;  ///< The processes that have been seen with a result.
  bool has_reached_all_ =
      false;  ///< True if all live members had confirmed when this one finished.
  std::uint64_t majority_record_ = 0;  ///< The id of a record that is known to have a majority.
  /// The id of a final record that was rejected or whose state no member has.
  std::uint64_t abandoned_record_id_ = 0;
  /// The time since which no live member has held the final state.
  std::optional<Instant> orphaned_since_;
};

}  // namespace hogwild::sgd
