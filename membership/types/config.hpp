#pragma once

#include <cstddef>
#include <cstdint>

#include "membership/types/time.hpp"

namespace hogwild::membership {

// Timeouts and limits of the membership protocol. They are not configurable, because probe timeouts
// adapt to the measured round-trip times. Values without a derivation are heuristics, and their
// comments give the trade-offs. `bench membership` measures the resulting detection times, traffic
// and false deaths.

/// Time between two probes by this node. A shorter interval detects failures sooner, and costs
/// proportionally more traffic in an idle cluster.
inline constexpr Duration kProbeInterval = std::chrono::milliseconds(700);
/// Lower bound of the ack timeout (smoothed RTT + 4 deviations). A smaller value detects failures
/// sooner, but mistakes a busy host for a dead host more often.
inline constexpr Duration kMinProbeTimeout = std::chrono::milliseconds(30);
/// Upper bound of the ack timeout. It also applies until the first RTT sample exists.
inline constexpr Duration kMaxProbeTimeout = std::chrono::milliseconds(300);
/// Number of members that are asked to ping a target that did not ack a direct ping. More helpers
/// tolerate more packet loss. Each helper costs four packets.
inline constexpr std::uint32_t kIndirectProbeHelpers = 3;
/// Maximum number of pings that a helper has in progress. Additional requests are nacked
/// immediately.
inline constexpr std::size_t kMaxRelays = 64;
/// Time to wait, after direct pings have failed, for pings through other members and for a TCP
/// probe. A longer timeout causes fewer false suspicions under packet loss, but detects failures
/// later.
inline constexpr Duration kIndirectProbeTimeout = std::chrono::milliseconds(500);
/// Expected number of members that immediately probe a new suspect, to confirm or clear the
/// suspicion.
inline constexpr std::uint32_t kSuspicionVerifiers = 5;

/// Base of the time that a suspect has to respond before it is declared dead. The minimum of that
/// time is kSuspicionBase + kSuspicionPerLog2 × log2(live members), and more if this node is slow.
/// Longer timeouts cause fewer false deaths, but detect failures later.
inline constexpr Duration kSuspicionBase = std::chrono::seconds(2);
/// Increase of the minimum suspicion timeout for each doubling of the cluster size.
inline constexpr Duration kSuspicionPerLog2 = std::chrono::milliseconds(250);
/// Ratio of the suspicion timeout with a single accuser to the minimum suspicion timeout.
inline constexpr std::uint32_t kSuspicionMaxFactor = 4;
/// Number of accusers, besides the first, that reduce the suspicion timeout to its minimum.
inline constexpr std::uint32_t kSuspicionConfirmations = 3;
/// Remaining suspicion timeout once two members have found the suspect's TCP port closed.
inline constexpr Duration kClosedPortSuspicionTimeout = std::chrono::milliseconds(300);

/// Time between gossip rounds, which run only while member updates are queued. A shorter interval
/// spreads updates faster, but batches fewer updates into a packet.
inline constexpr Duration kGossipInterval = std::chrono::milliseconds(50);
/// Number of random members that receive a packet in each gossip round.
inline constexpr std::uint32_t kGossipFanout = 3;
/// Each member update is gossiped kRetransmitFactor × ceil(log2(live members + 1)) times. A larger
/// factor costs more packets per change, but leaves fewer differences for an exchange of full
/// member lists to repair.
inline constexpr std::uint32_t kRetransmitFactor = 3;

/// Minimum time between two push-pulls (exchanges of the member list over TCP) that this node
/// starts because a peer's hash of the list differs from its own.
inline constexpr Duration kMinPushPullInterval = std::chrono::seconds(1);
/// Timeout of each TCP request of a push-pull (an exchange of member lists between two nodes).
inline constexpr Duration kPushPullTimeout = std::chrono::seconds(3);
/// Time for which a peer's hash of the member list may differ from this node's, with no gossip
/// queued, before the two exchange their lists over TCP.
inline constexpr Duration kDigestMismatchTimeout = std::chrono::milliseconds(200);

/// Initial time between attempts to reconnect to dead members. The interval grows by half after
/// each attempt, and the attempts never stop.
inline constexpr Duration kMinReconnectInterval = std::chrono::seconds(2);
/// Upper bound of the time between attempts to reconnect to dead members, before jitter.
inline constexpr Duration kMaxReconnectInterval = std::chrono::seconds(10);
/// Number of addresses that each reconnect attempt tries, in round-robin order.
inline constexpr std::uint32_t kReconnectFanout = 4;
/// Number of addresses of dead members that count as recent. If there are more addresses, each
/// attempt also tries a random recent address. After thousands of restarts, the round-robin alone
/// would take hours to heal a partition.
inline constexpr std::size_t kRecentReconnectTargets = 16;

/// Time for which the id of a member is remembered after its removal from the table, so that
/// delayed gossip cannot revive it.
inline constexpr Duration kTombstoneLifetime = std::chrono::hours(24);

/// Maximum time that a leaving node waits for acks.
inline constexpr Duration kLeaveTimeout = std::chrono::seconds(1);
/// Time between leave packets to a member that has not acked yet.
inline constexpr Duration kLeaveResendInterval = std::chrono::milliseconds(200);
/// Number of members that must ack a node's leave for it to exit before kLeaveTimeout.
inline constexpr std::uint32_t kRequiredLeaveAcks = 3;
/// A leaving node notifies all other members directly if there are at most this many.
inline constexpr std::uint32_t kMaxLeaveRecipients = 128;

/// Time that an older member with this node's name has to respond before it is declared dead.
inline constexpr Duration kNameChallengeTimeout = std::chrono::milliseconds(600);

/// Maximum size of a UDP payload without the daemon's envelope. It keeps IP packets within 1,280
/// bytes, the minimum MTU of IPv6.
inline constexpr std::size_t kMaxPayloadBytes = 1184;
/// Maximum size of a membership message over TCP.
inline constexpr std::size_t kMaxTcpMessageBytes = std::size_t{1} << 20U;

/// Holds the membership limits that tests can lower. The daemon uses the defaults.
struct SwimConfig {
  /// Time for which dead and left members stay in the member table.
  Duration reap_after = std::chrono::minutes(10);
  /// Maximum size of the member table, including dead and left members. The updates of all members
  /// (at most 512 bytes per member) must fit into kMaxTcpMessageBytes.
  std::uint32_t max_members = 1024;
};

}  // namespace hogwild::membership
