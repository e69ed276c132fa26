#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>

#include "membership/types/config.hpp"
#include "membership/view/member_table.hpp"

namespace hogwild::daemon {

/// Notices that this node has missed the gossip about a member. A *stranger* is a node that sends
/// messages of the run, but is not in the member list.
///
/// If a hundred nodes join at once, a few miss one of the others, and the run cannot start. SWIM
/// compares the lists only after all gossip has ended, which then takes about three seconds.
class Strangers {
 public:
  using Instant = membership::Instant;

  /// Gossip introduces nearly all strangers within this time, unless the network is overloaded.
  static constexpr std::chrono::milliseconds kPatience{300};

  /// Records a message from the stranger with the short id `id`. Gossip takes a few hops, so it
  /// gets more time if messages have a `queueing_delay`.
  void record(std::uint64_t id, Instant now, std::chrono::nanoseconds queueing_delay = {}) {
    constexpr int kGossipHops = 4;
    if (due_at_.size() == kMaxStrangers) return;
    const Instant due_at = now + kPatience + (kGossipHops * queueing_delay);
    due_at_.try_emplace(id, due_at);
    next_poll_at_ = std::min(next_poll_at_, std::max(due_at, quiet_until_));
  }

  [[nodiscard]] Instant next_poll_at() const { return next_poll_at_; }

  /// Returns true if this node should now fetch a member list, because a stranger has stayed
  /// unknown for too long. That happens at most once per kMinPushPullInterval.
  [[nodiscard]] bool poll(const membership::MemberTable& members, Instant now) {
    if (now < next_poll_at_) return false;

    std::erase_if(due_at_, [&](const auto& each) { return members.find(each.first) != nullptr; });
    next_poll_at_ = Instant::max();
    for (const auto& [id, due_at] : due_at_) next_poll_at_ = std::min(next_poll_at_, due_at);
    if (now < next_poll_at_) return false;

    due_at_.clear();
    next_poll_at_ = Instant::max();
    quiet_until_ = now + membership::kMinPushPullInterval;
    return true;
  }

 private:
  static constexpr std::size_t kMaxStrangers = membership::SwimConfig().max_members;

  std::map<std::uint64_t, Instant> due_at_;  ///< When gossip should have introduced each stranger.
  Instant next_poll_at_ = Instant::max();
  Instant quiet_until_{};
};

}  // namespace hogwild::daemon
