#pragma once

#include <chrono>
#include <cstdint>
#include <set>

#include "sgd/replica/joined_run.hpp"

namespace hogwild::sgd {

/// Chooses the nominee, the member that measures a run, stops it and makes its final record. On the
/// nominee it writes the history and orders the stop. On other members it copies the history.
///
/// The nominee is the first live member in an order that is the same on all members: has test data,
/// has training data, started first. A nominee that does not do its task is passed over. Threads:
/// network thread only.
class Nomination {
 public:
  /// `run` must outlive this object.
  explicit Nomination(JoinedRun& run) : run_(run) {}

  [[nodiscard]] PeerId nominee() const { return standing().nominee; }
  [[nodiscard]] bool leads() const { return nominee() == run_.own.id; }
  /// How many members would lead before this one.
  [[nodiscard]] std::size_t rank() const { return standing().rank; }

  /// A member that has a better state than the one kept here, if this member needs it; else 0.
  [[nodiscard]] PeerId best_state_source() const;

  void on_tick(Instant now, RunOutbox& out);
  /// On the nominee: stops the run at its limits, or begins an evaluation that is due.
  void decide(Instant now, RunOutbox& out);
  /// Adds the row that this member has measured, and stops the run if the row calls for it.
  void row_measured(Evaluator::Outcome outcome, Instant now, RunOutbox& out);
  /// Copies the newest rows from the nominee's status. Returns false if earlier ones are missing.
  [[nodiscard]] bool on_status(PeerId from, const Status& status, RunOutbox& out);
  /// Adds a row, of a state with these counters. Returns false if the history is full.
  bool append(const HistoryPoint& point, std::vector<std::int64_t> scalars, RunOutbox& out);

 private:
  struct Standing {
    PeerId nominee;
    std::size_t rank;
  };
  [[nodiscard]] Standing standing() const;
  void watch(Instant now, RunOutbox& out);

  /// A task, and the member that should do it.
  struct Expected {
    PeerId of = 0;
    Phase phase = Phase::kNoRun;
    std::size_t rows = 0;
  };

  JoinedRun& run_;
  Expected expected_;
  Instant expected_since_{};
  Instant watched_at_{};
  std::uint32_t rows_due_ = 0;  ///< since the newest row
  std::set<PeerId> passed_over_;
  std::uint32_t pardons_ = 0;
};

}  // namespace hogwild::sgd
