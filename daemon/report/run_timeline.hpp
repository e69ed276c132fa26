#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "http/api/timeline.hpp"

namespace hogwild::daemon {

/// The number of rows per second that one node trains on.
struct NodeRate {
  std::string name;
  double rows_per_second = 0;
};

/// Collects the throughput of each node and the changes of the cluster during a run.
///
/// Its size is bounded however long the run lasts. Time is divided into equal intervals, and when
/// there would be more than kMaxIntervals, adjacent intervals are merged. All times are seconds
/// since the start of the run. Not thread-safe.
class RunTimeline {
 public:
  static constexpr double kMinIntervalSeconds = 0.5;
  static constexpr std::size_t kMaxIntervals = 240;
  /// The maximum number of named series. Further nodes share one series without a name.
  static constexpr std::size_t kMaxNodes = 200;
  static constexpr std::size_t kMaxEvents = 500;

  /// Records that from `begin_s` to `end_s`, the nodes in `rates` trained at these rates, and all
  /// other nodes did not train. Ignores a period that is empty, negative or not finite.
  void add_rates(double begin_s, double end_s, std::span<const NodeRate> rates);
  /// Appends `event`, and drops the oldest event if there are more than kMaxEvents.
  void add_event(http::TimelineEvent event);

  /// Returns the mean rates in each interval, and the events.
  [[nodiscard]] http::Timeline to_response() const;

 private:
  struct Series {
    std::optional<std::string> name;
    std::vector<double> rows;  ///< The rows in the observed part of each interval.
  };
  /// Adds or merges intervals, so that they reach `end_s`.
  void extend_to(double end_s);
  Series& find_or_add_series(const std::optional<std::string>& name);
  /// Adds `per_second` × its overlap with [begin_s, end_s) to each interval's entry in `totals`.
  void accumulate(std::vector<double>& totals, double begin_s, double end_s,
                  double per_second) const;

  double interval_s_ = kMinIntervalSeconds;
  double end_s_ = 0;
  std::vector<double> observed_s_;  ///< The observed time in each interval.
  std::vector<Series> series_;      ///< Each has as many entries as `observed_s_`.
  std::deque<http::TimelineEvent> events_;
};

}  // namespace hogwild::daemon
