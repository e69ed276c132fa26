#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "sgd/replica/monitor.hpp"
#include "sgd/replica/recovery.hpp"
#include "sgd/replica/row_supply.hpp"

namespace hogwild::sgd {

/// The end of a run: a barrier over the live members, one final record, the upload, and when a
/// member may exit. Threads: network thread only.
class Termination {
 public:
  /// All arguments must outlive this object.
  Termination(RunContext& run, const StopRules& stop_rules, AntiEntropy& anti_entropy, RowFeeder& feeder)
      : run_(run), stop_rules_(stop_rules), anti_entropy_(anti_entropy), feeder_(feeder) {}

  /// Takes the next step of a member that has stopped. `is_fetching`: a state may be on its way.
  void on_tick(bool is_fetching, Instant now, RunOutbox& out);
  /// This member has measured the last state, or the kept one that turned out to be better.
  void on_evaluated(const EvaluationReport& report, const Evaluator::Outcome& outcome, Instant now,
                RunOutbox& out);
  /// Takes `record` if it counts. Of two records, which a partition can make, the one with more
  /// updates counts. No record replaces a state with clearly more. `kept` is the model that it
  /// names.
  void adopt(const FinalRecord& record, std::optional<BestModel> best_model, Instant now, RunOutbox& out);
  /// Confirms the final record if this member has its state, and else asks for that state.
  void confirm_if_equal(Instant now, RunOutbox& out);

  /// See Status::sees_all.
  [[nodiscard]] bool is_barrier_complete() const;
  /// Whether a member has a record that counts here, or links that are missing here.
  [[nodiscard]] bool needs_report_from(const Heartbeat& heartbeat) const;
  /// Members that may not have the final state: they did not confirm it in time, or fell silent
  /// without leaving.
  [[nodiscard]] const std::vector<PeerId>& unreached() const { return unreached_; }
  /// Members that hold the final state, this one among them. 0 before kDone.
  [[nodiscard]] std::size_t confirmed_count() const { return confirmed_count_; }
  /// Whether no other member needs this one any more.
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
  std::uint64_t abandoned_record_id_ = 0;              ///< a final record whose state no member has
  std::optional<Instant> orphaned_since_;  ///< no member has the final state
};

}  // namespace hogwild::sgd
