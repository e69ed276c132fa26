#pragma once

#include <cstdint>
#include <vector>

#include "sgd/replica/joined_run.hpp"

namespace hogwild::sgd {

/// Writes the history of a run, and stops the run when a limit or a row calls for it.
///
/// The nominee measures (ranking.hpp), and the other members copy its rows. Each member orders the
/// stop at a limit, because all follow the earliest order. Threads: network thread only.
class StopRules {
 public:
  /// `run` must outlive this object.
  explicit StopRules(RunContext& run) : run_(run) {}

  /// Orders the stop at a limit, or begins an evaluation that is due if it is this member's turn.
  void on_tick(Instant now, RunOutbox& out);
  /// Adds the row that this member has measured, and stops the run if the row calls for it.
  void on_evaluated(Evaluator::Outcome outcome, Instant now, RunOutbox& out);
  /// Copies the newest rows from a status. Returns false if earlier ones are missing.
  /// REQUIRES: `from` is alive.
  [[nodiscard]] bool on_heartbeat(PeerId from, const Heartbeat& heartbeat, Instant now, RunOutbox& out);
  /// Copies the new ones of another member's `rows`, which begin with row number `first`.
  /// REQUIRES: the history has the rows before `first`.
  void copy_rows(std::uint64_t first, const std::vector<HistoryPoint>& rows, Instant now,
                 RunOutbox& out);
  /// A member that keeps the state of a later row than this one, if this member needs it; else 0.
  [[nodiscard]] PeerId best_model_source() const;

 private:
  RunContext& run_;
};

}  // namespace hogwild::sgd
