#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "sgd/learn/round_board.hpp"
#include "sgd/replica/monitor.hpp"
#include "sgd/replica/recovery.hpp"
#include "sgd/replica/row_supply.hpp"

namespace hogwild::sgd {

/// A committed round, as one member saw it.
struct RoundSummary {
  std::uint64_t round = 0;
  std::uint64_t contributors = 0;  ///< members whose work it counts
  std::uint64_t updates = 0;      ///< that it counts
  double seconds = 0;              ///< since the one before
};

/// Connects Rounds with the rest of a synchronous run. It gives the workers their rows of each
/// round, and publishes their part. Threads: network thread only.
class RoundDriver {
 public:
  /// All arguments must outlive this object. REQUIRES: run.rounds.
  RoundDriver(RunContext& run, RowFeeder& feeder, StopRules& stop_rules, AntiEntropy& anti_entropy)
      : run_(run), feeder_(feeder), stop_rules_(stop_rules), anti_entropy_(anti_entropy) {}

  /// Calls `step(rounds, outbox)`, and acts on what the rounds report.
  void with_rounds(Instant now, RunOutbox& out, const auto& step) {
    if (run_.phase > Phase::kStopped) return;
    RunOutbox round_outbox;
    step(*run_.rounds, round_outbox);
    dispatch(round_outbox, now, out);
  }
  /// The members or their origins have changed.
  void on_members_changed(Instant now);
  void on_tick(Instant now, RunOutbox& out);
  /// See Run::work_round().
  void drive(PendingDelta& pending, RoundBarrier& barrier, bool can_send, Instant now, RunOutbox& out);
  /// Publishes this member's part of `round`.
  void contribute(PendingDelta& pending, std::uint64_t round, Instant now, RunOutbox& out);

  /// Returns true if the workers get no rows until another border has come.
  [[nodiscard]] bool is_waiting_for_commit() const { return !active_ && !can_start(); }
  /// When the time of the workers' round is over. Instant::max() if they are in none.
  [[nodiscard]] Instant deadline() const { return active_ ? active_->deadline : Instant::max(); }
  /// The newest round that trained.
  [[nodiscard]] const RoundSummary& last_round() const { return last_; }
  /// Rounds that counted work of every member that trains, and of some only.
  [[nodiscard]] std::uint64_t complete_total() const { return complete_total_; }
  [[nodiscard]] std::uint64_t partial_total() const { return partial_total_; }

 private:
  /// How many rows a member may train on in a round.
  struct BatchLimit {
    std::uint64_t rows = 0;
    bool is_capped = false;  ///< that is all, however long the round takes
  };
  [[nodiscard]] BatchLimit compute_batch_limit(Instant now) const;
  [[nodiscard]] bool can_start() const;
  void start_round(RoundBarrier& barrier, Instant now);
  void collect(RoundBarrier& barrier, Instant now);
  void update_inputs(Instant now);
  void dispatch(RunOutbox& round_outbox, Instant now, RunOutbox& out);
  void on_round_committed(Instant now, RunOutbox& out);

  /// The round that the workers are in.
  struct ActiveRound {
    std::uint64_t round = 0;
    std::uint64_t rows = 0;
    bool is_capped = false;  ///< see Limit
    Instant started_at{};
    Instant deadline{};
    bool is_collected = false;
  };

  RunContext& run_;
  RowFeeder& feeder_;
  StopRules& stop_rules_;
  AntiEntropy& anti_entropy_;
  std::optional<ActiveRound> active_;
  double rows_per_second_ = 0;                           ///< rows per second
  std::map<OriginId, std::uint64_t> committed_seqs_;  ///< the last delta of each member in a round
  std::uint64_t updates_ = 0;                 ///< of the newest round's state
  RoundSummary last_;
  Instant last_at_{};
  std::uint64_t complete_total_ = 0;
  std::uint64_t partial_total_ = 0;
};

}  // namespace hogwild::sgd
