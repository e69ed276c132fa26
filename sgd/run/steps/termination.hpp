#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "sgd/run/steps/anti_entropy.hpp"
#include "sgd/run/steps/row_feeder.hpp"
#include "sgd/run/steps/stop_rules.hpp"

namespace hogwild::sgd {

/// Ends a run after the stop order, so that all members export the same model.
///
/// It waits until all live members have stopped with the same deltas. The leader then evaluates
/// that state, which includes the exact finish if the run has one, and creates the FinalRecord, and
/// every member confirms that it holds the recorded state. Finally one member uploads the results.
/// Every wait has a timeout.
///
/// Thread safety: network thread only.
class Termination {
 public:
  /// All arguments must outlive this object.
  Termination(RunContext& run, const StopRules& stop_rules, AntiEntropy& anti_entropy,
              RowFeeder& feeder)
      : run_(run), stop_rules_(stop_rules), anti_entropy_(anti_entropy), feeder_(feeder) {}

  /// Advances a stopped member through the final evaluation, the confirmation and the upload.
  /// `is_fetching` is true while a snapshot is being downloaded. Adds the events of these stages
  /// (such as kEvaluate, kConfirmed, kDone and kUpload) to `out`.
  void on_tick(bool is_fetching, Instant now, RunOutbox& out);
  /// Handles the result of the final evaluation. `report` has the metrics that the caller computed,
  /// and `outcome` has the evaluated state and its history row. If an earlier model had a clearly
  /// lower test loss, adds a kEvaluate event for that model to `out`. Otherwise creates the final
  /// record (the run's agreed outcome), adopts it, and adds the resulting events to `out`.
  void on_evaluated(const EvaluationReport& report, const Evaluator::Outcome& outcome, Instant now,
                    RunOutbox& out);
  /// Adopts `record` as the run's agreed outcome, unless the current record wins over it or the
  /// local state is clearly ahead of it. A partition can produce two records, of which the record
  /// with more updates wins. If `record` has a best_row, `best_model` must be the model of that
  /// row. Adds kHistoryChanged to `out`, and the events of stopping and confirming if they follow.
  void adopt(const FinalRecord& record, std::optional<BestModel> best_model, Instant now,
             RunOutbox& out);
  /// Enters kConfirmed, and adds that event to `out`, if the local state equals the state in the
  /// final record (the run's agreed outcome). Otherwise requests a snapshot. Does nothing unless
  /// this member has stopped and has a final record.
  void confirm_if_equal(Instant now, RunOutbox& out);

  /// Returns true if all live members have stopped with the same deltas (in kStopped), or all
  /// members have confirmed the final state (in kDone).
  [[nodiscard]] bool is_barrier_complete() const;
  /// Returns true if the sender of `heartbeat` has a final record that this member should adopt, or
  /// upload links that this member is missing.
  [[nodiscard]] bool needs_report_from(const Heartbeat& heartbeat) const;
  /// Returns the members that may not have the final state, because they did not confirm it in time
  /// or fell silent without leaving. Empty before kDone.
  [[nodiscard]] const std::vector<PeerId>& unreached() const { return unreached_; }
  /// Returns the number of members that hold the final state, including this member; 0 before
  /// kDone.
  [[nodiscard]] std::size_t confirmed_count() const { return confirmed_count_; }
  /// Returns true if the run is done and this process may exit, because no other member needs
  /// anything from it or the wait has timed out.
  [[nodiscard]] bool can_exit(Instant now) const;

 private:
  [[nodiscard]] bool have_all_stopped() const;
  [[nodiscard]] bool is_ready_to_evaluate(Instant now) const;
  void abandon_orphaned_record(bool is_fetching, Instant now);
  void finish_if_confirmed(Instant now, RunOutbox& out);
  void upload_if_due(Instant now, RunOutbox& out);

  RunContext& run_;
  const StopRules& stop_rules_;
  AntiEntropy& anti_entropy_;
  RowFeeder& feeder_;
  std::vector<PeerId> unreached_;
  std::size_t confirmed_count_ = 0;
  bool is_uploader_ = false;
  /// The id of a final record that was rejected or whose state no member has.
  std::uint64_t abandoned_record_id_ = 0;
  /// The time since which no live member has held the final state.
  std::optional<Instant> orphaned_since_;
};

}  // namespace hogwild::sgd
