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
  std::uint64_t examples = 0;      ///< that it counts
  double seconds = 0;              ///< since the one before
};

/// Connects Rounds with the rest of a synchronous run. It gives the workers their rows of each
/// round, and publishes their part. Threads: network thread only.
class RoundWork {
 public:
  /// All arguments must outlive this object. REQUIRES: run.rounds.
  RoundWork(JoinedRun& run, RowSupply& supply, Monitor& monitor, Recovery& recovery)
      : run_(run), supply_(supply), monitor_(monitor), recovery_(recovery) {}

  /// Calls `step(rounds, outbox)`, and acts on what the rounds report.
  void with_rounds(Instant now, RunOutbox& out, const auto& step) {
    if (run_.phase > Phase::kStopped) return;
    RunOutbox wanted;
    step(*run_.rounds, wanted);
    route(wanted, now, out);
  }
  /// The members or their origins have changed.
  void members_changed(Instant now);
  void on_tick(Instant now, RunOutbox& out);
  /// See Run::work_round().
  void work(OwnWork& own, RoundBoard& board, bool may_send, Instant now, RunOutbox& out);
  /// Publishes this member's part of `round`.
  void contribute(OwnWork& own, std::uint64_t round, Instant now, RunOutbox& out);

  /// Returns true if the workers get no rows until another border has come.
  [[nodiscard]] bool awaits_border() const { return !shift_ && !may_begin(); }
  /// When the time of the workers' round is over. Instant::max() if they are in none.
  [[nodiscard]] Instant ends() const { return shift_ ? shift_->ends : Instant::max(); }
  /// The newest round that trained.
  [[nodiscard]] const RoundSummary& last() const { return last_; }
  /// Rounds that counted work of every member that trains, and of some only.
  [[nodiscard]] std::uint64_t complete_total() const { return complete_total_; }
  [[nodiscard]] std::uint64_t partial_total() const { return partial_total_; }

 private:
  /// How many rows a member may train on in a round.
  struct Limit {
    std::uint64_t rows = 0;
    bool is_bounded = false;  ///< that is all, however long the round takes
  };
  [[nodiscard]] Limit limit(Instant now) const;
  [[nodiscard]] bool may_begin() const;
  void begin(RoundBoard& board, Instant now);
  void collect(RoundBoard& board, Instant now);
  void set_wishes(Instant now);
  void route(RunOutbox& wanted, Instant now, RunOutbox& out);
  void committed(Instant now, RunOutbox& out);

  /// The round that the workers are in.
  struct Shift {
    std::uint64_t round = 0;
    std::uint64_t rows = 0;
    bool is_bounded = false;  ///< see Limit
    Instant begun{};
    Instant ends{};
    bool is_collected = false;
  };

  JoinedRun& run_;
  RowSupply& supply_;
  Monitor& monitor_;
  Recovery& recovery_;
  std::optional<Shift> shift_;
  double speed_ = 0;                           ///< rows per second
  std::map<OriginId, std::uint64_t> counted_;  ///< the last delta of each member in a round
  std::uint64_t examples_ = 0;                 ///< of the newest round's state
  RoundSummary last_;
  Instant last_at_{};
  std::uint64_t complete_total_ = 0;
  std::uint64_t partial_total_ = 0;
};

}  // namespace hogwild::sgd
