#pragma once

// Every time constant of the protocol in sgd/cluster/, each with its reason. The values apply to a
// small, healthy cluster. Timeouts, at the end of this file, adapts them to the cluster's size and
// delays: a constant that is marked "extended" goes through Timeouts::extended().

#include <array>
#include <chrono>
#include <cstddef>

namespace hogwild::sgd {

// Times without a derivation, here and in timeouts.cpp, are judgements. A shorter interval reacts
// sooner, but costs more messages. A shorter timeout recovers from a failure sooner, but gives up
// on a slow, healthy member more often.

// ── Heartbeats and ticks ──

/// The time between heartbeats. A stop or a lost last delta is noticed within this time.
inline constexpr std::chrono::milliseconds kMinHeartbeatInterval{100};
/// The interval grows by this much per member, so that a member sends at most 100 per second.
inline constexpr std::chrono::milliseconds kHeartbeatIntervalPerMember{10};
/// The interval before there is a run. Changes are sent early,
/// so regular heartbeats only repeat them.
inline constexpr std::chrono::seconds kIdleHeartbeatInterval{1};
/// The interval during kWarmUpTime. Heartbeats acknowledge deltas, and so raise the send rate.
inline constexpr std::chrono::milliseconds kWarmUpHeartbeatInterval{10};
/// The time after entering a run in which congestion control is still finding the send rate.
inline constexpr std::chrono::seconds kWarmUpTime{1};
/// The interval at the end of a run, where each step takes one heartbeat.
inline constexpr std::chrono::milliseconds kEndingHeartbeatInterval{20};
/// The two short intervals grow by this much per pair of members, until they equal the normal one.
inline constexpr std::chrono::microseconds kFastHeartbeatIntervalPerPair{100};
/// The minimum time between two sweeps of heartbeats, so that simultaneous changes share a sweep.
inline constexpr std::chrono::milliseconds kMinSweepInterval{5};
/// The age up to which a heartbeat counts as recent: 20 lost ones mean a broken link. Extended.
inline constexpr std::chrono::seconds kHeartbeatFreshness{2};
/// The time between ticks of a member without workers, which only has long timers to check.
inline constexpr std::chrono::milliseconds kIdleTickInterval{100};
/// The minimum time between two ticks, per other member. A tick looks at all members, so a tick for
/// each of their messages would have quadratic cost.
inline constexpr std::chrono::microseconds kMinTickIntervalPerMember{20};
/// The minimum time before a small request is repeated, which covers a scheduling delay.
inline constexpr std::chrono::milliseconds kMinRetryInterval{20};
/// Longer round trips are clamped, so that a faulty member cannot stall the timers.
inline constexpr std::chrono::seconds kMaxRoundTrip{10};

// ── The coordinator ──

/// The wait for an inactive coordinator before a takeover.
/// It outlasts a busy host's scheduling pauses.
inline constexpr std::chrono::milliseconds kMinCoordinatorTimeout{1500};
/// The longest wait for another member's task that this member can do without, or do itself, such
/// as an evaluation. It keeps a faulty member from blocking the run forever.
inline constexpr std::chrono::minutes kTaskTimeout{10};

// ── Entering a run ──

/// The wait for the first heartbeat of a live member, which may have a run. Extended.
inline constexpr std::chrono::seconds kMaxSilenceWait{10};
/// The wait of a member with a checkpoint for its seeds, which may have a newer state or job.
inline constexpr std::chrono::seconds kMaxSeedWait{2};
/// The time within which all fragments of a member's first heartbeat are expected to arrive.
inline constexpr std::chrono::milliseconds kHeartbeatFragmentWait{200};
/// A joiner waits this long before it requests a snapshot, so that its kJoining heartbeat arrives
/// first and the other members keep the later deltas.
inline constexpr std::chrono::milliseconds kSnapshotRequestDelay{10};
/// How long a new run expects its missing initial members, and keeps all deltas for them. Extended.
inline constexpr std::chrono::seconds kInitialMemberTimeout{10};
/// The default of --join-timeout. It allows for a reboot, or for a new pod on another machine.
inline constexpr std::chrono::minutes kDefaultJoinTimeout{10};
/// Missing data are reported only after this time, because a member with data may be about to join.
inline constexpr std::chrono::seconds kMissingDataWarningDelay{5};

// ── Training ──

/// The broadcast interval grows by this much per member, so that a member sends at most 4,000
/// timer-driven batches of deltas per second.
inline constexpr std::chrono::microseconds kBroadcastIntervalPerMember{250};
/// The time between asynchronous deltas grows with the age of a run up to this time, which bounds
/// the work that a crash loses.
inline constexpr std::chrono::duration<double> kMaxBatchingTime{1};
/// A run without any update for this time counts as waiting, and a member without progress on a sum
/// or a transfer is replaced. A dead member is noticed sooner. Extended.
inline constexpr std::chrono::seconds kStallDelay{30};
/// The time between refills of the workers' queue under --rate, which is too short to notice.
inline constexpr std::chrono::milliseconds kRateLimitedFeedInterval{20};
/// The training time that the workers' queue holds. It bridges a delay of the network thread.
inline constexpr std::chrono::duration<double> kMaxQueuedTime{0.2};
/// A member that the others have overtaken still finishes its partition if that takes less than
/// this time, because redistributing the rows would take as long.
inline constexpr std::chrono::duration<double> kMaxRemainingTime{0.02};

// ── Synchronous rounds ──

/// The training time of a round by default. It is long beside a round trip in a local network.
inline constexpr std::chrono::milliseconds kDefaultRoundTime{20};
/// Slow messages lengthen rounds up to this time, so that the model still changes steadily.
inline constexpr std::chrono::milliseconds kMaxRoundTime{500};
/// The minimum extra time that a round waits for stragglers, which covers a scheduling delay.
inline constexpr std::chrono::milliseconds kMinStragglerGrace{10};
/// The maximum time that the first round waits for the initial members. Extended.
inline constexpr std::chrono::seconds kFirstRoundTimeout{10};
/// A coordinator with a longer queueing delay is slow. The delay is worth several default rounds.
inline constexpr std::chrono::milliseconds kMaxCoordinatorDelay{100};
/// A slow coordinator hands over after this time, so that it costs about as much as a silent one.
inline constexpr std::chrono::milliseconds kSlowCoordinatorTimeout = kMinCoordinatorTimeout;
/// Rounds count as stalled after this time without a coordinator. A normal takeover is faster.
inline constexpr std::chrono::seconds kStalledRoundsDelay{1};

// ── Repair ──

/// The bounds of the delay between two snapshots. The delay doubles while snapshots do not help.
inline constexpr std::chrono::milliseconds kMinSnapshotBackoff{500};
inline constexpr std::chrono::seconds kMaxSnapshotBackoff{30};
/// The wait for a snapshot that loses no work, before one member accepts a loss. Extended.
inline constexpr std::chrono::seconds kLosslessMergeTimeout{4};
/// A resumed member keeps all deltas for this time, because other members may restart later.
inline constexpr std::chrono::minutes kRestartRetention{10};

// ── Transfers ──

/// Members that start a download within this time of the first member share its snapshot, so that
/// many joiners cost the memory of one.
inline constexpr std::chrono::seconds kSnapshotSharingWindow{1};
/// The minimum time between the starts of two downloads, so that failures do not loop.
inline constexpr std::chrono::milliseconds kMinFetchInterval{100};

// ── The end of a run ──

/// The coordinator's wait for all members to stop with the same deltas. It outlasts the detection
/// of a dead member. Extended.
inline constexpr std::chrono::seconds kMaxBarrierWait{10};
/// The minimum wait for a slow member's part of a sum before others do it. It outlasts a busy
/// host's scheduling pauses.
inline constexpr std::chrono::seconds kMinReduceStragglerWait{1};
/// The speeds of members are compared over at least this much summing, which spans several of a
/// scheduler's time slices, and of the periods of a CPU quota.
inline constexpr std::chrono::milliseconds kMinPaceWindow{250};
/// The time that a sum gets to measure the model after a user has interrupted the refinement. With
/// kLeaveTimeout, it fits into the 10 s that `docker stop` allows.
inline constexpr std::chrono::seconds kInterruptedReduceTimeout{3};
/// The wait for the others to confirm the final state, which may take a snapshot. Extended.
inline constexpr std::chrono::seconds kMaxConfirmationWait{15};
/// The silence after which a member first asks another donor for the result. It doubles each time,
/// for slow links. Two donors may stall before the others stop waiting for this member.
inline constexpr std::chrono::seconds kMinReportPatience = kMaxConfirmationWait / 4;
/// A confirmed member's wait for a member without a run to join. A short run may end before that
/// member has learned of it. Extended.
inline constexpr std::chrono::seconds kMaxJoinWait{2};
/// A finished member's wait for members that still need the result, but show no progress. Extended.
inline constexpr std::chrono::seconds kMaxExitWait{5};
/// The time in which the other members of a resumed run are expected back, perhaps with a result.
inline constexpr std::chrono::seconds kMaxRestartWait{10};
/// A leaving member's wait for the others to take its deltas. It covers a change of coordinator,
/// and leaves most of the 10 s that `docker stop` allows. Extended.
inline constexpr std::chrono::seconds kLeaveTimeout{3};

/// Computes the intervals and timeouts of a run from the cluster's size and its measured delays.
///
/// Fixed timers break an overloaded cluster: late messages look lost, so members repeat them,
/// replace their coordinator and fetch snapshots, which adds to the load. Here every timer has a
/// minimum for small, healthy clusters, and grows with two inputs:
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
  /// Returns heartbeat_interval() without the effect of delays. Coordinators use it, because the
  /// others would replace a coordinator that alone measures long delays and
  /// therefore sends less often.
  [[nodiscard]] Duration coordinator_heartbeat_interval() const;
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
  /// Returns how long this member waits before it takes over a task that the coordinator leaves
  /// undone. The wait is multiplied by the number of members before it in the order of succession.
  [[nodiscard]] Duration coordinator_timeout() const;
  /// Returns `timeout`, lengthened for a large or overloaded cluster by the amount by which
  /// coordinator_timeout() exceeds its minimum.
  /// Use it for every wait that takes several heartbeats.
  [[nodiscard]] Duration extended(Duration timeout) const {
    return timeout + (coordinator_timeout() - kMinCoordinatorTimeout);
  }

 private:
  static constexpr std::size_t kSampleCount = 15;
  using Samples = std::array<Duration, kSampleCount>;

  [[nodiscard]] Duration per_member(Duration each) const {
    return each * static_cast<Duration::rep>(member_count_);
  }
  /// Returns the shortest time between two heartbeats that the queueing delay allows.
  [[nodiscard]] Duration overload_interval() const;

  std::size_t member_count_ = 1;
  Samples round_trips_{};
  Samples queueing_delays_{};
  std::size_t next_sample_ = 0;
  Duration round_trip_{};      ///< The median of `round_trips_`.
  Duration queueing_delay_{};  ///< The median of `queueing_delays_`.
};

}  // namespace hogwild::sgd
