#pragma once

// membership/types/ holds the values that the membership protocol works with. It has no protocol
// logic, and includes no other folder.
//
// * member.hpp: a Profile is the identity that a member announces. A Member is a row of the local
//   member table. A MemberUpdate is a statement about a member ("alive", "suspect", "dead" or
//   "left") that nodes gossip, and precedence() decides between two such statements.
// * wire.hpp: Packet (UDP) and TcpMessage, which carry the updates, and their encoding.
// * outbox.hpp: the datagrams, TCP requests and events that the protocol hands to its caller.
// * config.hpp and counters.hpp: the timeouts and limits, and the statistics.
// * endpoint.hpp and time.hpp: addresses and times, independent of sockets and clocks.
//
// Received bytes are decoded into a Packet or a TcpMessage. membership/view/ applies the updates in
// the message to its Members. The protocol encodes its responses into an Outbox.

#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "membership/types/endpoint.hpp"
#include "membership/types/time.hpp"

namespace hogwild::membership {

/// Identifies one daemon process by 128 random bits. The low 64 bits are its short id, which
/// packets carry. A restarted daemon is a new member, so gossip about its previous process does not
/// apply to it.
struct NodeId {
  std::uint64_t low = 0;
  std::uint64_t high = 0;

  /// Builds an id from two random words. A low word of 0 becomes 1, because short id 0 means "no
  /// member".
  [[nodiscard]] static NodeId from_words(std::uint64_t high, std::uint64_t low) {
    return {std::max<std::uint64_t>(low, 1), high};
  }
  /// Returns the low 64 bits, which identify the member in packets. A valid short id is never 0.
  [[nodiscard]] std::uint64_t short_id() const { return low; }

  friend auto operator<=>(const NodeId&, const NodeId&) = default;
};

/// Formats an id as 32 hexadecimal digits. The last 16 digits are the short id.
[[nodiscard]] std::string to_string(const NodeId& id);
/// Formats a short id (the low 64 bits of a NodeId) as 16 hexadecimal digits.
[[nodiscard]] std::string short_id_to_string(std::uint64_t short_id);

/// Maximum length of a member's name.
inline constexpr std::size_t kMaxNameBytes = 63;
/// Maximum size of the application metadata in a member's profile.
inline constexpr std::size_t kMaxMetaBytes = 128;
/// Maximum size of the application data that a member sends when it leaves.
inline constexpr std::size_t kMaxLeaveReasonBytes = 240;

/// The identity, address and metadata that a member announces to the cluster. Only `meta` and
/// `gossip` can change during the life of the process. Decoded profiles satisfy is_valid().
struct Profile {
  NodeId id;
  std::string name;  ///< 1 to 63 characters from [A-Za-z0-9._-].
  Endpoint gossip;   ///< The UDP and TCP address at which other members reach this member.
  std::uint64_t start_time_unix_ms = 0;
  std::vector<std::byte> meta;  ///< Opaque application data, at most kMaxMetaBytes.

  friend bool operator==(const Profile&, const Profile&) = default;
};

/// Returns true if `name` consists of 1 to 63 characters from [A-Za-z0-9._-].
[[nodiscard]] bool is_valid_name(std::string_view name);
/// Returns true if the profile has a valid name, at most kMaxMetaBytes of metadata, a nonzero short
/// id, and an address that other nodes can connect to.
[[nodiscard]] bool is_valid(const Profile& profile);
/// Returns true if process `a` started before process `b`, by the start times that they announce.
/// Ties are broken by id, so all nodes agree on the order.
[[nodiscard]] bool started_before(const Profile& a, const Profile& b);

/// Estimates the smoothed round-trip time (RTT) and its mean deviation, as TCP does.
///
/// Source: Jacobson 1988; RFC 6298, section 2.
class RttEstimator {
 public:
  /// Updates the estimate with a measured RTT. Do not pass samples of resent pings, because the ack
  /// could belong to either ping (Karn and Partridge 1987).
  void add(Duration sample);
  /// Returns the smoothed RTT, or nullopt before the first sample.
  [[nodiscard]] std::optional<Duration> smoothed() const { return smoothed_; }
  /// Returns the smoothed RTT plus four deviations, clamped to [min_timeout, max_timeout]. Returns
  /// max_timeout before the first sample.
  [[nodiscard]] Duration timeout(Duration min_timeout, Duration max_timeout) const;

 private:
  std::optional<Duration> smoothed_;
  Duration deviation_{0};
};

/// The state of a member in a node's view. The values are used on the wire. Within one incarnation,
/// a higher value overrides a lower value.
enum class MemberState : std::uint8_t { kAlive = 0, kSuspect = 1, kDead = 2, kLeft = 3 };

/// Returns "alive", "suspect", "dead" or "left".
[[nodiscard]] std::string_view to_string(MemberState state);

/// A report by one member that its probe of another member failed.
struct Accusation {
  std::uint64_t accuser = 0;  ///< Short id of the member whose probe failed.
  bool refused = false;       ///< True if the TCP probe found the port closed or reused.

  friend bool operator==(const Accusation&, const Accusation&) = default;
};

/// A row of the member table: a member's profile, its state in this node's view, and this node's
/// measurements of it.
struct Member {
  Profile profile;
  MemberState state = MemberState::kAlive;
  /// Version of the member's state. Only the member itself increments it, to refute an accusation
  /// or to announce a new profile.
  std::uint32_t incarnation = 0;
  /// Time at which this node saw the member enter its current state.
  Instant since;
  /// Time of the last authenticated message from the member, or Instant{} if there was none.
  Instant last_contact;
  /// Time of the last ack from the member, however late. It proves that UDP passes both ways.
  Instant last_ack;
  /// Time at which a helper last relayed an ack from the member, however late.
  Instant last_relayed_ack;
  /// Time at which this node last started to probe the member. Before the first probe, it is a
  /// pseudo-random time in the past, which shuffles the probe order.
  Instant last_probed;
  /// ICMP "port unreachable" errors for the member are ignored until this time.
  Instant next_closed_port_check;
  /// Round-trip time, measured by direct probes only.
  RttEstimator rtt;
  /// The reports by members that failed to reach this member, at most kMaxAccusations. Empty unless
  /// it is suspect.
  std::vector<Accusation> suspected_by;
  bool is_self = false;
  /// True if the member was declared dead only because it was silent. It may be alive behind a
  /// network partition.
  bool is_lost = false;
  /// Opaque application data that the member sent when it left, such as the reason. May be empty.
  std::vector<std::byte> leave_reason;

  /// Returns the low 64 bits of the member's id, which identify it in packets. Never 0.
  [[nodiscard]] std::uint64_t short_id() const { return profile.id.short_id(); }
  /// Returns true if the member is alive or suspect.
  [[nodiscard]] bool is_live() const {
    return state == MemberState::kAlive || state == MemberState::kSuspect;
  }
};

/// Maximum number of accusers that are stored and gossiped for one suspect.
inline constexpr std::size_t kMaxAccusations = 4;
/// The largest incarnation (version of a member's state) that decoders accept. A node's own
/// incarnation saturates here.
inline constexpr std::uint32_t kMaxIncarnation = 0x7fff'ffff;

/// A gossiped statement that a member is alive, suspect or dead, or has left (SWIM's alive, suspect
/// and confirm messages, plus leave).
///
/// Invariants after decoding: `profile` is set if and only if the state is alive, and its id
/// matches `subject`. `accusations` has 1 to kMaxAccusations entries if the state is suspect, and
/// is empty otherwise. `incarnation` is at most kMaxIncarnation. `leave_reason` has at most
/// kMaxLeaveReasonBytes, and is empty unless the state is left.
struct MemberUpdate {
  MemberState state = MemberState::kAlive;
  std::uint64_t subject = 0;  ///< Short id of the member that the update is about.
  /// The version of the subject's state that the statement applies to.
  /// Only the subject increments it.
  std::uint32_t incarnation = 0;
  std::optional<Profile> profile{};       ///< Set only if the state is alive.
  std::vector<Accusation> accusations{};  ///< Nonempty only if the state is suspect.
  /// If the state is dead, the short id of the member that declared it, or 0 if unknown.
  std::uint64_t declared_by = 0;
  /// If the state is left, the opaque application data that the subject sent with its leave.
  std::vector<std::byte> leave_reason{};

  friend bool operator==(const MemberUpdate&, const MemberUpdate&) = default;
};

/// Returns a number that orders the updates about one member: an update overrides any update with a
/// lower number. "Left" ranks highest. Otherwise the higher incarnation (the version that the
/// member itself assigns) wins, and within an incarnation dead > suspect > alive (SWIM, section
/// 4.2). So all nodes converge to the same view, regardless of the order of arrival.
[[nodiscard]] constexpr std::uint64_t precedence(MemberState state, std::uint32_t incarnation) {
  if (state == MemberState::kLeft) return ~std::uint64_t{0};
  return std::uint64_t{incarnation} * 4 + static_cast<std::uint64_t>(state);
}

/// Returns the rank that decides between conflicting updates about one member; the higher wins.
/// "Left" ranks highest, then the higher incarnation, then dead > suspect > alive.
[[nodiscard]] inline std::uint64_t precedence(const MemberUpdate& update) {
  return precedence(update.state, update.incarnation);
}
/// Returns the rank of a member's current state, which an update must exceed to change it. "Left"
/// ranks highest, then the higher incarnation, then dead > suspect > alive.
[[nodiscard]] inline std::uint64_t precedence(const Member& member) {
  return precedence(member.state, member.incarnation);
}

}  // namespace hogwild::membership
