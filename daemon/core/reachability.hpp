#pragma once

// Detects members that are alive, but cannot exchange datagrams with this node.
//
// SWIM keeps a member alive as long as any of its messages arrive, even if only over TCP. A
// training run needs more: deltas, heartbeats and commits travel over UDP, in both directions. The
// run would wait forever for a member that can send but not receive, or the reverse. NodeCore
// therefore treats such a member as lost, as if it were behind a network partition.
//
// A member is *unreachable* if several consecutive probes get no ack over UDP, although the member
// shows a sign of life after each probe. Three properties of this rule matter:
//
// * It tests round trips, so both ends of a one-way fault reach the same conclusion without having
//   to communicate.
// * An ack that is relayed by a third member counts. A single broken link therefore excludes no
//   member, and the run routes around it.
// * Silence alone is not evidence. SWIM decides about crashed, suspended and overloaded members.
//
// A healthy run needs no extra probes, because its heartbeats carry delivery receipts.
//
// Removing SWIM's TCP probe would not have the same effect: the member would refute each accusation
// over TCP, and alternate between dead and alive.

#include <cstdint>
#include <map>
#include <vector>

#include "membership/swim.hpp"
#include "sgd/cluster/member/peers.hpp"

namespace hogwild::daemon {

/// Tracks the probes that have failed on one route since its last successful round trip.
class RouteHealth {
 public:
  /// Records a successful round trip at `time`. Ignores a time that is not the latest.
  void confirm(membership::Instant time);
  /// Counts the probe that started at `probed_at` as missed, unless the route has been confirmed
  /// since then or the probe is already counted. Marks the route as blocked once the missed probes
  /// are numerous enough and span `timeout`.
  void record_probe(membership::Instant probed_at, membership::Duration timeout);

  /// Returns the time of the last successful round trip, or Instant{} if there was none.
  [[nodiscard]] membership::Instant confirmed_at() const { return confirmed_at_; }
  [[nodiscard]] bool has_missed_probes() const { return missed_probes_ > 0; }
  /// Returns true if the route is blocked. Only confirm() ends this state.
  [[nodiscard]] bool is_blocked() const { return is_blocked_; }

 private:
  membership::Instant confirmed_at_{};
  int missed_probes_ = 0;
  membership::Instant first_missed_at_{};
  membership::Instant last_missed_at_{};
  bool is_blocked_ = false;
};

/// Decides which members are unreachable over UDP, and which members to probe to find out.
///
/// Thread safety: network thread only.
class Reachability {
 public:
  /// The state of the UDP path to a member's current address.
  struct Path {
    membership::Endpoint address;
    membership::Instant created_at;
    RouteHealth direct{};             ///< Round trips between this node and the member.
    RouteHealth any_route{};          ///< Round trips that are direct or relayed by another member.
    membership::Instant probed_at{};  ///< Member::last_probed at the previous poll.
  };
  /// The actions that the caller must take after a poll. Members are identified by short id.
  struct PollResult {
    std::vector<std::uint64_t> to_probe;
    std::vector<std::uint64_t> changed;  ///< Members for which is_unreachable() has changed.
  };

  explicit Reachability(membership::Instant now) : next_poll_at_(now) {}

  /// Records that a datagram of the training run has arrived from any member.
  void record_datagram(membership::Instant now) { last_datagram_at_ = now; }
  /// Records that the member `id` has confirmed the delivery of new datagrams from this node.
  void record_receipt(std::uint64_t id, membership::Instant now);
  /// Records that the member `id` has left the cluster. If its path was already failing, it stays
  /// unreachable, because it may have finished the run without this node.
  void record_departure(std::uint64_t id, membership::Instant now);

  /// Updates all paths from the probes and acks that `swim` has recorded. `peers` are the members
  /// of the training run. Call it at next_poll_at(). Takes O(members × log members) time.
  [[nodiscard]] PollResult poll(const membership::Swim& swim, const sgd::Peers& peers, bool has_run,
                                membership::Instant now);
  [[nodiscard]] membership::Instant next_poll_at() const { return next_poll_at_; }

  /// Returns true if the member `id` is unreachable. A member that dies or leaves keeps its status.
  [[nodiscard]] bool is_unreachable(std::uint64_t id) const { return unreachable_.contains(id); }
  /// Returns the members that are unreachable, and since when.
  [[nodiscard]] const std::map<std::uint64_t, membership::Instant>& unreachable() const {
    return unreachable_;
  }
  /// Returns the path to the member `id`, or null if nothing is known about it yet.
  [[nodiscard]] const Path* find_path(std::uint64_t id) const;

 private:
  const Path& update_path(const membership::Member& member, bool trusts_acks,
                          membership::Duration timeout, membership::Instant now);

  std::map<std::uint64_t, Path> paths_;
  std::map<std::uint64_t, membership::Instant> unreachable_;
  membership::Instant last_datagram_at_{};
  membership::Instant next_poll_at_;
};

}  // namespace hogwild::daemon
