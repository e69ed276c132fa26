#pragma once

#include <cstddef>
#include <cstdint>

#include "membership/instant.hpp"

namespace hogwild::membership {

// The times and counts of the protocol. They suit all networks, because timeouts follow measured
// round trips. The comments name what each value affects.

// Probing. A shorter interval finds failures sooner and costs proportionally more while idle.
inline constexpr Duration kProbeInterval = std::chrono::milliseconds(700);
// Bounds of smoothed RTT + 4 deviations. A lower minimum is faster and more easily fooled by a
// busy host.
inline constexpr Duration kMinProbeTimeout = std::chrono::milliseconds(30);
inline constexpr Duration kMaxProbeTimeout = std::chrono::milliseconds(300);
// More helpers survive more loss; each costs four packets per failed direct probe.
inline constexpr std::uint32_t kIndirectProbeHelpers = 3;
// Longest wait for helpers and TCP. Longer: fewer false suspicions under loss, later detection.
inline constexpr Duration kIndirectProbeTimeout = std::chrono::milliseconds(500);
// Mean number of members that probe a newly suspected one at once, to confirm or to clear it.
inline constexpr std::uint32_t kSuspicionVerifiers = 5;

// Suspicion lasts base + per_log2 * log2(N), stretched by own ill health, once `confirmations`
// independent accusers agree; a lone accuser waits max_factor times as long. Longer: fewer false
// deaths, later detection.
inline constexpr Duration kSuspicionBase = std::chrono::seconds(2);
inline constexpr Duration kSuspicionPerLog2 = std::chrono::milliseconds(250);
inline constexpr std::uint32_t kSuspicionMaxFactor = 4;
inline constexpr std::uint32_t kSuspicionConfirmations = 3;
// How long a suspicion lasts if two observers know that the member's port is closed.
inline constexpr Duration kClosedPortSuspicionTimeout = std::chrono::milliseconds(300);

// Gossip. The timer runs only while there are rumors; shorter spreads faster and packs fewer into
// a packet.
inline constexpr Duration kGossipInterval = std::chrono::milliseconds(50);
inline constexpr std::uint32_t kGossipFanout = 3;
// A rumor is sent factor * ceil(log2(N + 1)) times. More: fewer syncs afterwards, more packets per
// change.
inline constexpr std::uint32_t kRetransmitFactor = 3;

// The shortest time between two syncs that this node starts.
inline constexpr Duration kMinPushPullInterval = std::chrono::seconds(1);
inline constexpr Duration kPushPullTimeout = std::chrono::seconds(3);
// How long views may differ, with nothing left to gossip, before they are compared.
inline constexpr Duration kDigestMismatchTimeout = std::chrono::milliseconds(200);

// Dead members are probed forever, first at the shorter interval, and later at the longer one.
inline constexpr Duration kMinReconnectInterval = std::chrono::seconds(2);
inline constexpr Duration kMaxReconnectInterval = std::chrono::seconds(10);
// How many of the dead are asked at a time, in turns.
inline constexpr std::uint32_t kReconnectFanout = 4;

// How long the ids of members that are no longer listed are kept, so that late rumors do not
// revive them.
inline constexpr Duration kTombstoneLifetime = std::chrono::hours(24);

inline constexpr Duration kLeaveTimeout = std::chrono::seconds(1);
inline constexpr Duration kLeaveResendInterval = std::chrono::milliseconds(200);
inline constexpr std::uint32_t kRequiredLeaveAcks = 3;
inline constexpr std::uint32_t kMaxLeaveRecipients = 128;

// How long an older member of this node's name has to answer before the name is taken over.
inline constexpr Duration kNameChallengeTimeout = std::chrono::milliseconds(600);

// Bounds. UDP payload without the daemon's envelope, so that no packet is longer than 1,280
// bytes;  bytes of one stream message.
inline constexpr std::size_t kMaxPayloadBytes = 1184;
inline constexpr std::size_t kMaxTcpMessageBytes = std::size_t{1} << 20U;

/// The limits that tests lower.
struct SwimConfig {
  /// How long dead and left members stay listed.
  Duration reap_after = std::chrono::minutes(10);
  /// Dead ones included. Their claims, 512 bytes each at most, must fit into kMaxStreamBytes.
  std::uint32_t max_members = 1024;
};

}  // namespace hogwild::membership
