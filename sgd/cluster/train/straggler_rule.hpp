#pragma once

#include <cstdint>
#include <vector>

#include "sgd/cluster/state/election.hpp"
#include "sgd/cluster/train/row_feeder.hpp"

namespace hogwild::sgd {

/// Computes a moving average of the rows per second, for work that is completed in batches. The
/// measurement begins with the first batch, and ignores a single pause of a few seconds.
class SpeedMeter {
 public:
  /// Records `busy_s` more seconds of work, which ended with a batch of `rows`, or with none if
  /// `rows` is 0. Older work fades by the factor e in `averaging_s` seconds of work.
  void add(std::uint64_t rows, double busy_s, double averaging_s);

  /// Returns the rows per second, or 0 if they are unknown. This is only an upper bound as long as
  /// completed_s() is 0.
  [[nodiscard]] double speed() const;
  /// Returns the seconds of work on which speed() is based.
  [[nodiscard]] double busy_s() const { return with_next_.busy_s; }
  /// Returns the part of busy_s() that has ended with a batch.
  [[nodiscard]] double completed_s() const { return work_.busy_s; }

 private:
  struct Work {
    double rows = 0;
    double busy_s = 0;
  };

  Work work_;       ///< Exponentially weighted totals of the completed batches.
  Work with_next_;  ///< The same, if the next batch were completed now and as large as the last.
  double last_batch_rows_ = 0;
  double gap_s_ = 0;  ///< The seconds of work since the last batch.
  double longest_gap_s_ = 0;
};

/// Demotes this member if the other members train much faster. See docs/internals/protocol.md,
/// "Slow members".
///
/// A member's *speed* is the number of rows that it publishes per second in which it has work.
/// Unlike its rate, the speed does not fall while the member waits for the end of an epoch.
///
/// * A member that is much slower than the median is *slow*, and gives way to an otherwise
///   equal coordinator. It keeps its rows, because a slow member with a small share still helps.
/// * With --split, a slow member that keeps the others waiting goes on *standby*. It then counts as
///   a member without rows, and only follows the model, until no other member can replace it.
///
/// Each member judges only itself, so a bad link cannot make two members accuse each other.
/// Thread safety: network thread only.
class StragglerRule {
 public:
  /// All references must outlive this object.
  StragglerRule(LocalMember& local, const RunState& state, Coverage& coverage, Election& election,
                const RowFeeder& feeder)
      : local_(local), state_(state), coverage_(coverage), election_(election), feeder_(feeder) {}

  /// Updates the speed, and applies both rules. Call it on every tick.
  void on_tick(Instant now, RunOutbox& out);

  /// Returns this member's recent speed in rows per second, or 0 if it is still uncertain.
  [[nodiscard]] double speed() const;
  /// Returns true if this member has done its part of the epoch, and waits for the others.
  [[nodiscard]] bool is_idle() const { return is_idle_; }

 private:
  [[nodiscard]] double tolerance_s(Instant now) const;
  void measure(Instant now);
  [[nodiscard]] std::vector<double> list_speeds() const;
  [[nodiscard]] bool can_replace_this_member(const Peer& peer) const;
  [[nodiscard]] bool is_awaited(Instant now) const;
  void judge(Instant now, RunOutbox& out);

  LocalMember& local_;
  const RunState& state_;
  Coverage& coverage_;
  Election& election_;
  const RowFeeder& feeder_;

  // The measurement, and its inputs at the last tick.
  SpeedMeter meter_;
  Instant measured_at_{};
  std::uint64_t published_rows_ = 0;
  bool is_idle_ = false;

  // The verdict.
  Instant judged_at_{};
  bool was_awaited_ = false;
  double delay_s_ = 0;  ///< For how long the others have waited since this member fell behind.
};

}  // namespace hogwild::sgd
