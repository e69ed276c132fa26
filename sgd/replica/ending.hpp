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
class Ending {
 public:
  /// All arguments must outlive this object.
  Ending(JoinedRun& run, const Monitor& monitor, Recovery& recovery, RowSupply& supply)
      : run_(run), monitor_(monitor), recovery_(recovery), supply_(supply) {}

  /// Takes the next step of a member that has stopped. `is_fetching`: a state may be on its way.
  void on_tick(bool is_fetching, Instant now, RunOutbox& out);
  /// This member has measured the last state, or the kept one that turned out to be better.
  void measured(const EvaluationReport& report, const Evaluator::Measured& outcome, Instant now,
                RunOutbox& out);
  /// Takes `record` if it counts. Of two records, which a partition can make, the one with more
  /// updates counts. No record replaces a state with clearly more. `kept` is the model that it
  /// names.
  void adopt(const FinalRecord& record, std::optional<KeptState> kept, Instant now, RunOutbox& out);
  /// Confirms the final record if this member has its state, and else asks for that state.
  void confirm_if_equal(Instant now, RunOutbox& out);

  /// See Status::sees_all.
  [[nodiscard]] bool sees_all() const;
  /// Whether a member has a record that counts here, or links that are missing here.
  [[nodiscard]] bool wants_report_of(const Status& status) const;
  /// Members that may not have the final state: they did not confirm it in time, or fell silent
  /// without leaving.
  [[nodiscard]] const std::vector<PeerId>& unreached() const { return unreached_; }
  /// Members that hold the final state, this one among them. 0 before kDone.
  [[nodiscard]] std::size_t holders() const { return holders_; }
  /// Whether no other member needs this one any more.
  [[nodiscard]] bool may_exit(Instant now) const;

 private:
  [[nodiscard]] bool sees_all_stopped() const;
  [[nodiscard]] bool may_measure(Instant now) const;
  void give_up_stateless_record(bool is_fetching, Instant now);
  void finish_if_confirmed(Instant now, RunOutbox& out);
  void upload_if_due(Instant now, RunOutbox& out);

  JoinedRun& run_;
  const Monitor& monitor_;
  Recovery& recovery_;
  RowSupply& supply_;
  std::vector<PeerId> unreached_;
  std::size_t holders_ = 0;
  bool is_uploader_ = false;
  std::uint64_t given_up_ = 0;              ///< a final record whose state no member has
  std::optional<Instant> stateless_since_;  ///< no member has the final state
};

}  // namespace hogwild::sgd
