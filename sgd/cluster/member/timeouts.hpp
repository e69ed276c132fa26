#pragma once

// All intervals and timeouts used by the protocol in sgd/cluster/, with the rationale for each. The
// values apply to a small, healthy cluster. The Timeouts class at the end of this file adapts them
// to the cluster's size and delays. Constants marked "Extended" are lengthened by
// Timeouts::extended().

#include <array>
#include <chrono>
#include <cstddef>

namespace hogwild::sgd {

// Unless a derivation is given, the values here and in timeouts.cpp were chosen by hand. A shorter
// interval reacts sooner, but costs more messages. A shorter timeout recovers from a failure
// sooner, but is more likely to give up on a member that is slow but healthy.

// ── Heartbeats and ticks ──

/// The time between heartbeats. A stop order or a lost final delta is detected within this time.
inline constexpr std::chrono::milliseconds kMinHeartbeatInterval{100};
/// The heartbeat interval grows by this much per member, so that a member sends at most 100
/// heartbeats per second.
inline constexpr std::chrono::milliseconds kHeartbeatIntervalPerMember{10};
/// The heartbeat interval before a run exists. It can be long, because every change triggers an
/// early heartbeat.
inline constexpr std::chrono::seconds kIdleHeartbeatInterval{1};
/// The heartbeat interval during kWarmUpTime. It is short because heartbeats acknowledge deltas,
/// and frequent acknowledgements let the send rate increase faster.
inline constexpr std::chrono::milliseconds kWarmUpHeartbeatInterval{10};
/// The period after entering a run during which congestion control is still ramping up.
inline constexpr std::chrono::seconds kWarmUpTime{1};
/// The heartbeat interval at the end of a run, where each protocol step takes one heartbeat.
inline constexpr std::chrono::milliseconds kEndingHeartbeatInterval{20};
/// The warm-up and ending heartbeat intervals increase by this amount for each pair of members, but
/// never exceed the normal heartbeat interval.
inline constexpr std::chrono::microseconds kFastHeartbeatIntervalPerPair{100};
/// The minimum time between two sweeps of heartbeats, so that simultaneous changes share a sweep.
inline constexpr std::chrono::milliseconds kMinSweepInterval{5};
/// How long a heartbeat is considered recent. This spans 20 heartbeats, and losing that many in a
/// row indicates a broken link. Extended.
inline constexpr std::chrono::seconds kHeartbeatFreshness{2};
/// The time between ticks when a member has no workers, and therefore no short timers to check.
inline constexpr std::chrono::milliseconds kIdleTickInterval{100};
/// The minimum time between ticks is this value multiplied by the number of other members. Each
/// tick iterates over all members, so ticking on every message would have quadratic cost.
inline constexpr std::chrono::microseconds kMinTickIntervalPerMember{20};
/// The minimum time before a small request is retried. It is long enough to tolerate a scheduling
/// delay.
inline constexpr std::chrono::milliseconds kMinRetryInterval{20};
/// Round-trip times are clamped to this value, so that a faulty member cannot stall the timers.
inline constexpr std::chrono::seconds kMaxRoundTrip{10};

// ── The coordinator ──

/// How long to wait for an inactive coordinator before taking over. This is longer than the
/// scheduling pauses on a busy host.
inline constexpr std::chrono::milliseconds kMinCoordinatorTimeout{1500};
/// The maximum time to wait for another member to finish a task, such as an evaluation. It applies
/// only to tasks that this member can skip or perform itself, and prevents a faulty member from
/// blocking the run forever.
inline constexpr std::chrono::minutes kTaskTimeout{10};

// ── Entering a run ──

/// How long to wait for the first heartbeat from a live member, in case that member is already in a
/// run. Extended.
inline constexpr std::chrono::seconds kMaxSilenceWait{10};
/// How long a member with a checkpoint waits for its seeds, in case they have a newer state or a
/// different job.
inline constexpr std::chrono::seconds kMaxSeedWait{2};
/// The time within which all fragments of a member's first heartbeat are expected to arrive.
inline constexpr std::chrono::milliseconds kHeartbeatFragmentWait{200};
/// How long a joiner waits before it requests a snapshot. The delay lets its kJoining heartbeat
/// arrive first, so that the other members keep the deltas published after the snapshot.
inline constexpr std::chrono::milliseconds kSnapshotRequestDelay{10};
/// How long a new run waits for missing initial members, and keeps all deltas for them. Extended.
inline constexpr std::chrono::seconds kInitialMemberTimeout{10};
/// The default value of --join-timeout. It is long enough for a host to reboot, or for a
/// replacement pod to start on another machine.
inline constexpr std::chrono::minutes kDefaultJoinTimeout{10};
/// How long to wait before warning about missing data, in case a member with data is about to join.
inline constexpr std::chrono::seconds kMissingDataWarningDelay{5};

// ── Training ──

/// The broadcast interval grows by this much per member, so that a member sends at most 4,000
/// timer-driven batches of deltas per second.
inline constexpr std::chrono::microseconds kBroadcastIntervalPerMember{250};
/// Upper bound on the interval between deltas in an asynchronous run. The interval grows as the run
/// progresses, so this bound limits how much work is lost in a crash.
inline constexpr std::chrono::duration<double> kMaxBatchingTime{1};
/// How long an operation may go without progress before it is considered stalled. A run that
/// receives no updates for this long is reported as waiting, and a member that stalls during a
/// reduction or transfer is replaced. Dead members are detected before this timeout expires.
/// Extended.
inline constexpr std::chrono::seconds kStallDelay{30};
/// How often the workers' queue is refilled when --rate is set. The interval is short enough not to
/// be noticeable.
inline constexpr std::chrono::milliseconds kRateLimitedFeedInterval{20};
/// The capacity of the workers' queue, measured in training time. The queued work keeps the workers
/// busy if the network thread is delayed.
inline constexpr std::chrono::duration<double> kMaxQueuedTime{0.2};
/// A member that has fallen behind the others still finishes its partition if the remaining work
/// takes less than this long. Redistributing the rows would not be any faster.
inline constexpr std::chrono::duration<double> kMaxRemainingTime{0.02};
/// A member whose messages all queue for this long is limited by its own link or CPU. The value is
/// longer than a scheduling delay.
inline constexpr std::chrono::milliseconds kMaxOwnDelay{20};
/// The length of a first standby, which outlasts a typical hiccup. It doubles with each attempt to
/// return that fails. An attempt of a slow CPU delays the others by about half a second.
inline constexpr std::chrono::seconds kMinStandbyTime{15};
inline constexpr std::chrono::seconds kMaxStandbyTime{120};
/// How long a member must keep up after a standby before it no longer counts as slow.
inline constexpr std::chrono::seconds kProbationTime{5};

// ── Synchronous rounds ──

/// The default training time per round. It is long compared with a round trip on a local network.
inline constexpr std::chrono::milliseconds kDefaultRoundTime{20};
/// Rounds grow longer when messages are slow, but only up to this limit, so that the model is still
/// updated regularly.
inline constexpr std::chrono::milliseconds kMaxRoundTime{500};
/// The minimum extra time that a round waits for stragglers. It is long enough to tolerate a
/// scheduling delay.
inline constexpr std::chrono::milliseconds kMinStragglerGrace{10};
/// The maximum time that the first round waits for the initial members. Extended.
inline constexpr std::chrono::seconds kFirstRoundTimeout{10};
/// The rounds are considered stalled if there has been no coordinator for this long. A takeover
/// normally completes in less time.
inline constexpr std::chrono::seconds kStalledRoundsDelay{1};

// ── Repair ──

/// The minimum and maximum delay between snapshot downloads. The delay doubles each time a snapshot
/// fails to resolve the problem.
inline constexpr std::chrono::milliseconds kMinSnapshotBackoff{500};
inline constexpr std::chrono::seconds kMaxSnapshotBackoff{30};
/// How long to wait for a snapshot that can be installed without losing deltas. After this timeout,
/// the member with fewer updates installs a snapshot even if deltas are lost. Extended.
inline constexpr std::chrono::seconds kLosslessMergeTimeout{4};
/// How long a member keeps all deltas after resuming a run, in case other members restart later.
inline constexpr std::chrono::minutes kRestartRetention{10};

// ── Transfers ──

/// Members that start a download within this time of the first request share the same snapshot, so
/// the donor needs memory for only one copy.
inline constexpr std::chrono::seconds kSnapshotSharingWindow{1};
/// The minimum time between starting two downloads, so that failures do not cause a busy loop.
inline constexpr std::chrono::milliseconds kMinFetchInterval{100};

// ── The end of a run ──

/// How long the coordinator waits for all members to stop with the same deltas. This is longer than
/// it takes to detect a dead member. Extended.
inline constexpr std::chrono::seconds kMaxBarrierWait{10};
/// How long the barrier and the confirmation wait if only slow members are missing. These members
/// fetch the result later. Extended.
inline constexpr std::chrono::seconds kMaxSlowMemberWait{1};
/// The minimum time to wait for a slow member's share of a reduction before reassigning it. This is
/// longer than the scheduling pauses on a busy host.
inline constexpr std::chrono::seconds kMinReduceStragglerWait{1};
/// Member speeds are compared over a window that contains at least this much reduction time. The
/// window spans several scheduler time slices and several CPU quota periods.
inline constexpr std::chrono::milliseconds kMinPaceWindow{250};
/// The time limit for the reduction that evaluates the model after the user interrupts the
/// refinement. The sum of this timeout and kLeaveTimeout is less than the 10 s grace period of
/// `docker stop`.
inline constexpr std::chrono::seconds kInterruptedReduceTimeout{3};
/// How long to wait for the other members to confirm the final state, which may require them to
/// download a snapshot. Extended.
inline constexpr std::chrono::seconds kMaxConfirmationWait{15};
/// How long a donor may be silent before the result is requested from another donor. The timeout
/// doubles on each retry, to allow for slow links. It is short enough that this member can recover
/// from two stalled donors within kMaxConfirmationWait.
inline constexpr std::chrono::seconds kMinReportPatience = kMaxConfirmationWait / 4;
/// How long a member that has confirmed the result waits for members that have not joined the run
/// yet. This is needed because a short run can end before they have learned of it. Extended.
inline constexpr std::chrono::seconds kMaxJoinWait{2};
/// How long a finished member waits for members that still need the result but are making no
/// progress. Extended.
inline constexpr std::chrono::seconds kMaxExitWait{5};
/// How long to wait for the other members of a resumed run to restart, in case one of them already
/// has the result.
inline constexpr std::chrono::seconds kMaxRestartWait{10};
/// How long a leaving member waits for the others to receive its deltas. This is long enough for a
/// change of coordinator, but well within the 10 s grace period of `docker stop`. Extended.
inline constexpr std::chrono::seconds kLeaveTimeout{3};

/// Computes the intervals and timeouts of a run from the cluster's size and its measured delays.
///
/// Fixed timers fail in an overloaded cluster. Late messages appear to be lost, so members resend
/// them, replace their coordinator and fetch snapshots, all of which adds to the load. Every timer
/// therefore has a minimum for small, healthy clusters, and grows with two inputs:
///
/// * The number of members. Heartbeats and deltas are sent to every member, so their intervals grow
///   linearly. This bounds the number of messages that each member sends and receives per second.
/// * The queueing delay: how much longer round trips take than they do at best. It is high when
///   links, receive buffers or CPUs are overloaded, but not when members are merely far apart.
///
/// Delays are medians over the latest heartbeats. As a result, one slow member does not slow down
/// the others, and the timers shrink again a few heartbeats after the overload has ended.
///
/// Thread safety: network thread only.
/// Source: round trips as in RTCP (RFC 3550, 6.4.1); queueing delay as in LEDBAT (RFC 6817).
class Timeouts {
 public:
  using Duration = std::chrono::nanoseconds;

  /// Sets the number of live members, including this member.
  void set_member_count(std::size_t count) { member_count_ = count; }
  /// Records a round-trip time to a member. `best` is the shortest time measured to that member.
  void add_round_trip(Duration measured, Duration best);

  /// Returns the median of the recent round-trip times to other members.
  [[nodiscard]] Duration round_trip() const { return round_trip_; }
  /// Returns the median amount by which recent round-trip times exceeded the shortest time measured
  /// to the same member.
  [[nodiscard]] Duration queueing_delay() const { return queueing_delay_; }

  /// Returns the time between two heartbeats to the same member.
  [[nodiscard]] Duration heartbeat_interval() const;
  /// Returns heartbeat_interval() without the adjustment for delays. Coordinators use this
  /// interval. Otherwise, if only the coordinator measured long delays, it would send heartbeats
  /// less often than the other members expect, and they would replace it.
  [[nodiscard]] Duration coordinator_heartbeat_interval() const;
  /// Returns the heartbeat interval used at the start and end of a run, when members are waiting
  /// for each other's state. `minimum` is the interval for a small, healthy cluster.
  [[nodiscard]] Duration fast_heartbeat_interval(Duration minimum) const;
  /// Returns the interval between ticks while the run is busy. Each tick checks all timers and
  /// members.
  [[nodiscard]] Duration tick_interval() const;
  /// Returns the time between two broadcasts of deltas, or the length of a synchronous round.
  /// `minimum` is the value of --broadcast-interval.
  [[nodiscard]] Duration broadcast_interval(Duration minimum) const;
  /// Returns how long to wait for a response before a small request is sent again.
  [[nodiscard]] Duration retry_interval() const;
  /// Returns how long a member waits before taking over a task from an inactive coordinator.
  /// Callers multiply this timeout by the number of members that rank ahead of this member.
  [[nodiscard]] Duration coordinator_timeout() const;
  /// Returns `timeout`, lengthened for a large or overloaded cluster. The extra time is the amount
  /// by which coordinator_timeout() exceeds its minimum. Use this function for every wait that
  /// spans several heartbeats.
  [[nodiscard]] Duration extended(Duration timeout) const {
    return timeout + (coordinator_timeout() - kMinCoordinatorTimeout);
  }

 private:
  static constexpr std::size_t kSampleCount = 15;
  using Samples = std::array<Duration, kSampleCount>;

  [[nodiscard]] Duration per_member(Duration each) const {
    return each * static_cast<Duration::rep>(member_count_);
  }
  /// Returns the lower bound on the heartbeat interval, derived from the current queueing delay.
  [[nodiscard]] Duration overload_interval() const;

  std::size_t member_count_ = 1;
  Samples round_trips_{};
  Samples queueing_delays_{};
  std::size_t next_sample_ = 0;
  Duration round_trip_{};      ///< The median of `round_trips_`.
  Duration queueing_delay_{};  ///< The median of `queueing_delays_`.
};

}  // namespace hogwild::sgd
