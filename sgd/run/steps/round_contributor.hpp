#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "sgd/learn/workers/round_barrier.hpp"
#include "sgd/run/steps/anti_entropy.hpp"
#include "sgd/run/steps/row_feeder.hpp"
#include "sgd/run/steps/stop_rules.hpp"

namespace hogwild::sgd {

/// The statistics of one committed synchronous round, as this member observed it.
struct RoundSummary {
  std::uint64_t round = 0;
  std::uint64_t contributors = 0;  ///< The number of members whose deltas the round committed.
  std::uint64_t updates = 0;       ///< The number of updates that the round committed.
  double seconds = 0;              ///< The time since the previous commit.
};

/// Drives this member's workers in a synchronous run. It gives them a batch of rows for each round,
/// publishes their contribution, and passes the events of Rounds on to the other steps.
///
/// Thread safety: network thread only.
class RoundContributor {
 public:
  /// All arguments must outlive this object.
  /// REQUIRES: run.rounds is not null.
  RoundContributor(RunContext& run, RowFeeder& feeder, StopRules& stop_rules,
                   AntiEntropy& anti_entropy)
      : run_(run), feeder_(feeder), stop_rules_(stop_rules), anti_entropy_(anti_entropy) {}

  /// Calls `step(Rounds&, RunOutbox&)`, then handles the resulting events and forwards the
  /// datagrams to `out`. Does nothing once this member has confirmed the final state.
  void with_rounds(Instant now, RunOutbox& out, const auto& step) {
    if (run_.phase > Phase::kStopped) return;
    RunOutbox round_outbox;
    step(*run_.rounds, round_outbox);
    dispatch(round_outbox, now, out);
  }
  /// Tells the state machine of the rounds which members are alive, and under which ids they
  /// publish.
  void on_members_changed(Instant now);
  /// Passes the run's current state to the state machine of the rounds, and runs its timers if they
  /// are due. Adds the resulting commits, reports and events to `out`.
  void on_tick(Instant now, RunOutbox& out);
  /// Advances the workers through the current round. It starts a batch of rows on `barrier`, and
  /// ends the batch at the deadline. If `can_send` is true, it then adds the updates in `pending`
  /// to the broadcasts of `out`, with a report for the coordinator.
  void drive(PendingDelta& pending, RoundBarrier& barrier, bool can_send, Instant now,
             RunOutbox& out);
  /// Publishes the workers' updates in `pending` as this member's contribution to `round`. Adds the
  /// deltas and a report for the coordinator to `out`. If this member coordinates, the round's
  /// commit may follow.
  void contribute(PendingDelta& pending, std::uint64_t round, Instant now, RunOutbox& out);

  /// Returns true if the workers are idle until the next commit arrives.
  [[nodiscard]] bool is_waiting_for_commit() const { return !active_ && !can_start(); }
  /// Returns the time at which the workers must end their batch, or Instant::max() if there is
  /// none.
  [[nodiscard]] Instant deadline() const { return active_ ? active_->deadline : Instant::max(); }
  /// Returns the statistics of the last round that committed any deltas.
  [[nodiscard]] const RoundSummary& last_round() const { return last_; }
  /// Returns the number of rounds that committed deltas from every trainer.
  [[nodiscard]] std::uint64_t complete_total() const { return complete_total_; }
  /// Returns the number of rounds that committed deltas from only some of the trainers.
  [[nodiscard]] std::uint64_t partial_total() const { return partial_total_; }

 private:
  /// The maximum size of this member's batch in one round.
  struct BatchLimit {
    std::uint64_t rows = 0;
    /// True if more time would not allow more rows, so the round may end early.
    bool is_capped = false;
  };
  [[nodiscard]] BatchLimit compute_batch_limit(Instant now) const;
  [[nodiscard]] bool can_start() const;
  void start_round(RoundBarrier& barrier, Instant now);
  void collect(RoundBarrier& barrier, Instant now);
  void update_inputs(Instant now);
  void dispatch(RunOutbox& round_outbox, Instant now, RunOutbox& out);
  void on_round_committed(Instant now, RunOutbox& out);

  /// The round that the workers are training in.
  struct ActiveRound {
    std::uint64_t round = 0;
    std::uint64_t rows = 0;  ///< The size of the batch.
    bool is_capped = false;  ///< See BatchLimit::is_capped.
    Instant started_at{};
    Instant deadline{};
    bool is_collected = false;  ///< True once the untrained rows have been requeued.
  };

  RunContext& run_;
  RowFeeder& feeder_;
  StopRules& stop_rules_;
  AntiEntropy& anti_entropy_;
  std::optional<ActiveRound> active_;
  /// The moving average of the workers' speed; 0 until it is measured.
  double rows_per_second_ = 0;
  /// The last committed sequence number of each origin in the last roster.
  std::map<OriginId, std::uint64_t> committed_seqs_;
  std::uint64_t updates_ = 0;  ///< The update count after the last commit.
  RoundSummary last_;
  Instant last_at_{};
  std::uint64_t complete_total_ = 0;
  std::uint64_t partial_total_ = 0;
};

}  // namespace hogwild::sgd
