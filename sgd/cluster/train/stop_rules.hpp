#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sgd/cluster/state/election.hpp"

namespace hogwild::sgd {

/// Triggers the periodic evaluations of a run, and stops the run when it reaches a limit or
/// --min-loss.
///
/// The coordinator runs the evaluations (sgd/cluster/state/election.hpp), and the other members
/// copy its history rows. Any member that detects that a limit has been reached issues a stop
/// order. This is safe because all members adopt the earliest order.
///
/// Thread safety: network thread only.
class StopRules {
 public:
  /// All references must outlive this object.
  StopRules(LocalMember& local, RunState& state, Election& election)
      : local_(local), state_(state), election_(election) {}

  /// Orders the run to stop if it has reached its epoch, update or time limit. Otherwise starts an
  /// evaluation if one is due and this member is the coordinator or is taking over from it. Adds
  /// the stop events or the Evaluate command to `out`.
  void on_tick(Instant now, RunOutbox& out);
  /// Appends the result of this member's periodic evaluation to the history, and stops the run if
  /// --min-loss has been reached. Adds HistoryChanged and any stop events to `out`.
  void on_evaluated(Evaluator::Outcome outcome, Instant now, RunOutbox& out);
  /// Copies new rows of the evaluation history from a heartbeat, and adds HistoryChanged notices to
  /// `out`. Returns false if earlier rows are missing, in which case the caller must fetch a
  /// RunReport.
  /// REQUIRES: `from` is a live member.
  [[nodiscard]] bool on_heartbeat(PeerId from, const RunningSection& heartbeat, Instant now,
                                  RunOutbox& out);
  /// Appends any new entries in `rows`, which come from another member, to the local evaluation
  /// history. Adds HistoryChanged notices to `out`. `first` is the index of rows[0] in the history.
  /// REQUIRES: the local history has at least `first` rows.
  void copy_rows(std::uint64_t first, const std::vector<HistoryPoint>& rows, Instant now,
                 RunOutbox& out);

  /// Orders all members to stop training, unless a stop order is already known.
  /// REQUIRES: `note` has at most StopOrder::kMaxNoteBytes.
  void request_stop(StopReason reason, Instant now, RunOutbox& out, std::string note = {});
  /// Stops the run if a gradient sum or the update counter is about to overflow.
  void check_overflow(Instant now, RunOutbox& out);

 private:
  LocalMember& local_;
  RunState& state_;
  Election& election_;
};

}  // namespace hogwild::sgd
