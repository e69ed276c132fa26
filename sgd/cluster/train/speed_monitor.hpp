#pragma once

#include <cstdint>
#include <vector>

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

/// Computes moving averages of the resources that this member needs for one row.
class RowCostMeter {
 public:
  /// Records the current totals of the process.
  void add(const ResourceUsage& usage);

  /// Returns a report of these costs, without a speed. Its row length is at least 1.
  [[nodiscard]] SpeedReport report() const;

 private:
  ResourceUsage last_;
  ResourceUsage recent_;      ///< Exponentially weighted totals of the intervals with any rows.
  double pending_decay_ = 1;  ///< The factor by which `recent_` has faded since its last rows.
};

/// Measures the *speed* of this member: the rows that it publishes per second in which it has work.
/// Unlike its rate, the speed does not fall while other members or their links keep it waiting.
/// Where two speeds are hard to compare, the doubt favours this member.
///
/// Thread safety: network thread only.
class SpeedMonitor {
 public:
  /// Both arguments must outlive this object.
  SpeedMonitor(const LocalMember& local, const RowFeeder& feeder)
      : local_(local), feeder_(feeder) {}

  /// Records the time since the last tick, and returns the seconds of it that count as work.
  /// `awaits_others` is TrainingMode::is_waiting_for_others(). See SpeedMeter for `averaging_s`.
  double measure(bool awaits_others, double averaging_s, Instant now);
  /// Records the resources that the rows have needed. Call it about once per heartbeat.
  void measure_costs();
  /// Forgets the speed.
  void restart() { meter_ = {}; }

  /// Returns true if own_speed() rests on enough work to judge this member.
  [[nodiscard]] bool is_measured() const;
  [[nodiscard]] double own_speed() const { return meter_.speed(); }
  /// Returns the speeds of all members that train, including this member, in ascending order.
  [[nodiscard]] std::vector<double> list_speeds() const;

  /// Returns the report with which other members compare their speed.
  [[nodiscard]] SpeedReport report() const;
  /// Returns true if this member has done its part of the epoch, and waits for the others.
  [[nodiscard]] bool is_idle() const { return is_idle_; }

 private:
  [[nodiscard]] double measure_stall(double elapsed_s);

  const LocalMember& local_;
  const RowFeeder& feeder_;
  SpeedMeter meter_;
  RowCostMeter costs_;

  // The inputs at the last tick.
  Instant measured_at_{};
  std::uint64_t published_rows_ = 0;
  bool is_idle_ = false;
  bool is_waiting_ = false;  ///< True if this member is idle, or is delayed by the others.
  double stalled_s_ = 0;     ///< See measure_stall().
  bool has_waited_ = false;  ///< True if it has waited since the speed was first known.
};

}  // namespace hogwild::sgd
