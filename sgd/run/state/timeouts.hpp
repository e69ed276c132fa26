#pragma once

#include <array>
#include <chrono>
#include <cstddef>

namespace hogwild::sgd {

/// The time that a small, healthy cluster waits for an inactive leader before a takeover.
inline constexpr std::chrono::milliseconds kMinLeaderTimeout{1500};

/// Computes the intervals and timeouts of a run from the cluster's size and its measured delays.
///
/// Fixed timers break an overloaded cluster: late messages look lost, so members repeat them,
/// replace their leader and fetch snapshots, which adds to the load. Here every timer has a minimum
/// for small, healthy clusters, and grows with two inputs:
///
/// * The number of members. Heartbeats and deltas go to all of them, so their intervals grow
///   linearly, and each member sends and receives a bounded number per second.
/// * The queueing delay: how much longer round trips take than they do at best. It is high when
///   links, receive buffers or CPUs are overloaded, but not when members are merely far apart.
///
/// Delays are medians of the latest heartbeats. So one slow member does not slow down the others,
/// and the timers shrink again a few heartbeats after the overload has ended.
///
/// Thread safety: network thread only.
/// Source: round trips as in RTCP (RFC 3550, 6.4.1); queueing delay as in LEDBAT (RFC 6817).
class Timeouts {
 public:
  using Duration = std::chrono::nanoseconds;

  /// Sets the number of live members, this one included.
  void set_member_count(std::size_t count) { member_count_ = count; }
  /// Records a round trip to a member. `best` is the shortest one that was measured to that member.
  void add_round_trip(Duration measured, Duration best);

  /// Returns the median of the recent round-trip times to other members.
  [[nodiscard]] Duration round_trip() const { return round_trip_; }
  /// Returns the median amount by which recent round trips exceeded the best to the same member.
  [[nodiscard]] Duration queueing_delay() const { return queueing_delay_; }

  /// Returns the time between two heartbeats to the same member.
  [[nodiscard]] Duration heartbeat_interval() const;
  /// Returns heartbeat_interval() without the effect of delays. Leaders use it, because the others
  /// would replace a leader that alone measures long delays and therefore sends less often.
  [[nodiscard]] Duration leader_heartbeat_interval() const;
  /// Returns the time between two heartbeats at the start and the end of a run, when members wait
  /// for each other's state. `minimum` applies to small, healthy clusters.
  [[nodiscard]] Duration fast_heartbeat_interval(Duration minimum) const;
  /// Returns the time between two checks of all timers and members while the run is busy.
  [[nodiscard]] Duration tick_interval() const;
  /// Returns the time between two broadcasts of deltas, or the length of a synchronous round.
  /// `minimum` is the value of --broadcast-interval.
  [[nodiscard]] Duration broadcast_interval(Duration minimum) const;
  /// Returns how long to wait for a response before a small request is sent again.
  [[nodiscard]] Duration retry_interval() const;
  /// Returns how long this member waits before it takes over a task that the leader leaves undone.
  /// The wait is multiplied by the number of members before it in the order of succession.
  [[nodiscard]] Duration leader_timeout() const;
  /// Returns `timeout`, lengthened for a large or overloaded cluster by the amount by which
  /// leader_timeout() exceeds its minimum. Use it for every wait that takes several heartbeats.
  [[nodiscard]] Duration extended(Duration timeout) const {
    return timeout + (leader_timeout() - kMinLeaderTimeout);
  }

 private:
  static constexpr std::size_t kSampleCount = 15;
  using Samples = std::array<Duration, kSampleCount>;

  [[nodiscard]] Duration per_member(Duration each) const {
    return each * static_cast<Duration::rep>(member_count_);
  }

  std::size_t member_count_ = 1;
  Samples round_trips_{};
  Samples queueing_delays_{};
  std::size_t next_sample_ = 0;
  Duration round_trip_{};      ///< the median of round_trips_
  Duration queueing_delay_{};  ///< the median of queueing_delays_
};

}  // namespace hogwild::sgd
