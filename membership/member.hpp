#pragma once

#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "membership/endpoint.hpp"
#include "membership/instant.hpp"

namespace hogwild::membership {

/// Identity of one process start: 128 random bits. A restarted daemon is a new member, so there is
/// no quarrel about incarnations between two lives of one name.
struct NodeId {
  std::uint64_t low = 0;
  std::uint64_t high = 0;

  /// Makes an id of two random words. A low word of 0 becomes 1, because short id 0 means "no
  /// member".
  [[nodiscard]] static NodeId from_words(std::uint64_t high, std::uint64_t low) {
    return {std::max<std::uint64_t>(low, 1), high};
  }
  /// The low 64 bits, which identify a member in packets. Never 0.
  [[nodiscard]] std::uint64_t short_id() const { return low; }

  friend auto operator<=>(const NodeId&, const NodeId&) = default;
};

/// 32 hexadecimal digits; the last 16 are those of the short id.
[[nodiscard]] std::string to_string(const NodeId& id);
/// 16 hexadecimal digits.
[[nodiscard]] std::string short_id_to_string(std::uint64_t short_id);

inline constexpr std::size_t kMaxNameBytes = 63;
inline constexpr std::size_t kMaxMetaBytes = 128;

/// What a member announces about itself. Only `meta` and `gossip` change during the life of the
/// process. Invariant once validated: is_valid(profile).
struct Profile {
  NodeId id;
  std::string name;  // 1 to 63 of [A-Za-z0-9._-]
  Endpoint gossip;   // what the others dial
  std::uint64_t start_time_unix_ms = 0;
  std::vector<std::byte> meta;  // opaque here, at most 128 bytes

  friend bool operator==(const Profile&, const Profile&) = default;
};

[[nodiscard]] bool is_valid_name(std::string_view name);
/// Name, length of meta, short id and address are all usable.
[[nodiscard]] bool is_valid(const Profile& profile);
/// The order of starts, ties broken by id: alike on every node.
[[nodiscard]] bool started_before(const Profile& a, const Profile& b);

/// Smoothed round-trip time and its mean deviation (Jacobson 1988; RFC 6298, 2). Callers leave out
/// samples of probes that were sent again, since such an answer belongs to either (Karn, Partridge
/// 1987).
class RttEstimator {
 public:
  void add(Duration sample);
  /// Empty before the first sample.
  [[nodiscard]] std::optional<Duration> smoothed() const;
  /// smoothed + 4 deviations within [at_least, at_most]; at_most before the first sample.
  [[nodiscard]] Duration timeout(Duration min_timeout, Duration max_timeout) const;

 private:
  bool has_sample_ = false;
  Duration smoothed_{0};
  Duration deviation_{0};
};

/// The numbers are those of the wire, and their order is the strength of a claim within one
/// incarnation.
enum class MemberState : std::uint8_t { kAlive = 0, kSuspect = 1, kDead = 2, kLeft = 3 };

/// "alive", "suspect", "dead", "left".
[[nodiscard]] std::string_view to_string(MemberState state);

/// One member's testimony against another.
struct Accusation {
  std::uint64_t accuser = 0;  // short id
  bool refused = false;       // its TCP probe was refused: the port is closed

  friend bool operator==(const Accusation&, const Accusation&) = default;
};

/// One row of the member table: a profile, its state in this view, and what was measured here.
struct Member {
  Profile profile;
  MemberState state = MemberState::kAlive;
  std::uint32_t incarnation = 0;  // raised by the member alone
  Instant since;                  // when this state began, here
  Instant last_heard;             // newest authenticated traffic from it; Instant{} if none
  Instant last_probed;          // when a probe of it last began here; before the first, drawn by lot
  Instant next_closed_port_check;  // no ICMP report of a closed port is checked before this time
  RttEstimator rtt;               // direct probes only
  std::vector<Accusation> suspected_by;  // empty unless suspect; at most kMaxAccusations
  bool is_self = false;
  /// Dead only because of its silence. It may be alive and cut off.
  bool is_lost = false;

  [[nodiscard]] std::uint64_t short_id() const { return profile.id.short_id(); }
  [[nodiscard]] bool is_live() const {
    return state == MemberState::kAlive || state == MemberState::kSuspect;
  }
};

inline constexpr std::size_t kMaxAccusations = 4;
/// Room above it for a refutation of every incarnation that the wire accepts.
inline constexpr std::uint32_t kMaxIncarnation = 0x7fff'ffff;

/// One statement about one member, as it travels: SWIM's alive, suspect, confirm, and leave.
/// Invariant once decoded: profile is there exactly for alive (and names `subject`), accusations
/// are 1 to kMaxAccusations exactly for suspect, incarnation <= kMaxIncarnation.
struct MemberUpdate {
  MemberState state = MemberState::kAlive;
  std::uint64_t subject = 0;  // short id
  std::uint32_t incarnation = 0;
  std::optional<Profile> profile{};       // alive
  std::vector<Accusation> accusations{};  // suspect
  std::uint64_t declared_by = 0;          // dead: the member that ended the suspicion

  friend bool operator==(const MemberUpdate&, const MemberUpdate&) = default;
};

/// The order of claims: a node only accepts a claim that is stronger than what it knows. `left`
/// always wins, then the higher incarnation, then dead over suspect over alive (SWIM, 4.2). So all
/// nodes reach the same view, whatever the order of arrival.
[[nodiscard]] constexpr std::uint64_t precedence(MemberState state, std::uint32_t incarnation) {
  if (state == MemberState::kLeft) return ~std::uint64_t{0};
  return std::uint64_t{incarnation} * 4 + static_cast<std::uint64_t>(state);
}

[[nodiscard]] inline std::uint64_t precedence(const MemberUpdate& update) {
  return precedence(update.state, update.incarnation);
}
[[nodiscard]] inline std::uint64_t precedence(const Member& member) {
  return precedence(member.state, member.incarnation);
}

}  // namespace hogwild::membership
