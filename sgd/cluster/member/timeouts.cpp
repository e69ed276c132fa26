#include "sgd/cluster/member/timeouts.hpp"

#include <algorithm>

namespace hogwild::sgd {
namespace {

using namespace std::chrono_literals;

/// A coordinator is replaced when this many consecutive heartbeats are lost or show no activity.
constexpr int kHeartbeatsPerCoordinatorTimeout = 6;
/// A tick looks at every member, so ticks become rarer in step with heartbeats.
constexpr int kTicksPerHeartbeat = 20;
/// Under overload, a member sends at most this many heartbeats per queueing delay, to all members
/// together. If the number grew with the cluster, heartbeats alone would keep the queues full.
constexpr int kHeartbeatsPerQueueingDelay = 5;

template <typename Samples>
auto median(Samples samples) {
  const auto middle = samples.begin() + samples.size() / 2;
  std::ranges::nth_element(samples, middle);
  return *middle;
}

}  // namespace

void Timeouts::add_round_trip(Duration measured, Duration best) {
  round_trips_[next_sample_] = std::clamp<Duration>(measured, 0s, kMaxRoundTrip);
  queueing_delays_[next_sample_] = std::clamp<Duration>(measured - best, 0s, kMaxRoundTrip);
  next_sample_ = (next_sample_ + 1) % kSampleCount;
  round_trip_ = median(round_trips_);
  queueing_delay_ = median(queueing_delays_);
}

Timeouts::Duration Timeouts::coordinator_heartbeat_interval() const {
  return std::max<Duration>(kMinHeartbeatInterval, per_member(kHeartbeatIntervalPerMember));
}

// With N members and the queueing delay q, the interval is N × q / kHeartbeatsPerQueueingDelay, but
// at least 2 q.
Timeouts::Duration Timeouts::overload_interval() const {
  return std::clamp<Duration>(per_member(queueing_delay_) / kHeartbeatsPerQueueingDelay,
                              2 * queueing_delay_, 2 * kMaxRoundTrip);
}

Timeouts::Duration Timeouts::heartbeat_interval() const {
  return std::max(coordinator_heartbeat_interval(), overload_interval());
}

// The interval is quadratic in the cluster's size. With 10 members it can reach the minimum, and
// with 100 members it equals the regular interval.
Timeouts::Duration Timeouts::fast_heartbeat_interval(Duration minimum) const {
  const Duration interval = std::max(
      {minimum, per_member(per_member(kFastHeartbeatIntervalPerPair)), overload_interval()});
  return std::min(interval, heartbeat_interval());
}

Timeouts::Duration Timeouts::tick_interval() const {
  return heartbeat_interval() / kTicksPerHeartbeat;
}

Timeouts::Duration Timeouts::broadcast_interval(Duration minimum) const {
  if (member_count_ == 1) return minimum;
  return std::max({minimum, per_member(kBroadcastIntervalPerMember), 2 * queueing_delay_});
}

Timeouts::Duration Timeouts::retry_interval() const {
  return std::max<Duration>({kMinRetryInterval, heartbeat_interval() / 5, 2 * round_trip_});
}

Timeouts::Duration Timeouts::coordinator_timeout() const {
  return std::max<Duration>(kMinCoordinatorTimeout,
                            kHeartbeatsPerCoordinatorTimeout * heartbeat_interval() + round_trip_);
}

}  // namespace hogwild::sgd
