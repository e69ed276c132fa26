#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "membership/types/endpoint.hpp"
#include "membership/types/member.hpp"
#include "membership/types/time.hpp"

namespace hogwild::membership {

/// The number of members in each state, including this node.
struct MemberCounts {
  std::size_t alive = 0;
  std::size_t suspect = 0;
  std::size_t dead = 0;
  std::size_t left = 0;

  /// Returns the number of members that are alive or suspect.
  [[nodiscard]] std::size_t live() const { return alive + suspect; }
};

/// Stores all members that this node knows, including itself, with their number in each state and a
/// hash (digest) by which nodes compare their tables.
///
/// Pointers and spans into the table are valid until the next add() or remove().
/// Invariants: the counts and the digest match the rows; row 0 is this node; short ids are unique.
class MemberTable {
 public:
  /// Creates a table that contains only this node, in the alive state.
  MemberTable(Profile self, Instant now);

  /// Returns all members. This node comes first, and the others are in no particular order.
  [[nodiscard]] std::span<const Member> all() const { return members_; }
  /// Returns the row of this node.
  [[nodiscard]] const Member& self() const { return members_.front(); }
  /// Returns the member with this short id, or null if it is unknown.
  [[nodiscard]] const Member* find(std::uint64_t short_id) const;
  /// Returns an alive or suspect member, other than this node, that has this gossip address.
  /// Returns null if there is none.
  [[nodiscard]] const Member* find_live_at(const Endpoint& gossip) const;
  /// Returns the name of a member, or its short id in hexadecimal if the member is unknown.
  [[nodiscard]] std::string name(std::uint64_t short_id) const;
  /// Returns the number of members in each state, including this node.
  [[nodiscard]] const MemberCounts& counts() const { return counts_; }
  [[nodiscard]] std::size_t size() const { return members_.size(); }
  /// Returns an order-independent hash of the id, incarnation and state of all live members. Nodes
  /// compare it to detect that their views differ. Dead and left members are excluded, because each
  /// node reaps them at a different time.
  [[nodiscard]] std::uint64_t view_digest() const { return digest_; }

  /// Adds a member. REQUIRES: its short id is not in the table.
  Member& add(Member member);
  /// Removes a member. REQUIRES: it is in the table, is dead or left, and is not this node.
  void remove(std::uint64_t short_id);
  /// Returns the member with this short id, or null if it is unknown. Change its state and
  /// incarnation only through set_state(), which keeps the counts and the digest up to date.
  [[nodiscard]] Member* find(std::uint64_t short_id);
  /// Returns the row of this node. Change its state and incarnation only through set_state().
  [[nodiscard]] Member& self() { return members_.front(); }
  /// Sets the state and the incarnation of a member of this table. Sets `member.since` to `now`
  /// only if the state changes.
  void set_state(Member& member, MemberState state, std::uint32_t incarnation, Instant now);

 private:
  /// Adds the member to the counts and, if it is live, its hash to the digest.
  void add_to_totals(const Member& member);
  /// Reverses add_to_totals().
  void subtract_from_totals(const Member& member);

  std::vector<Member> members_;
  std::unordered_map<std::uint64_t, std::size_t> index_;  ///< Short id -> index in members_.
  MemberCounts counts_;
  std::uint64_t digest_ = 0;
};

/// The record of a dead or left member that is no longer in the member table. It prevents delayed
/// gossip from reviving the member.
struct Tombstone {
  std::uint64_t short_id = 0;
  MemberState state = MemberState::kDead;  ///< kDead or kLeft.
  /// The last known version of the member's state.
  std::uint32_t incarnation = 0;
  /// The address at which the member was last reachable.
  Endpoint gossip{};
  Instant since{};  ///< Time at which the tombstone was created.
  /// True if this node declared the member dead because it announced this node's own address. If
  /// the member refutes that, it is admitted without another address check.
  bool had_address_conflict = false;
  /// The member's name, by which a restarted process is recognized at its address.
  std::string name{};
};

/// Stores records (tombstones) of dead or left members that were removed from the member table, by
/// short id. Their ids keep delayed gossip from reviving them, and their addresses let this node
/// find the other side of a long partition again. Holds at most kMaxTombstones entries, and evicts
/// the oldest first.
class TombstoneSet {
 public:
  static constexpr std::size_t kMaxTombstones = 4096;

  /// Inserts a tombstone, or replaces the tombstone with the same short id.
  void add(Tombstone tombstone);
  /// Removes the tombstone with this short id, if there is one.
  void remove(std::uint64_t short_id) { by_id_.erase(short_id); }
  /// Returns the tombstone with this short id, or null if there is none.
  [[nodiscard]] const Tombstone* find(std::uint64_t short_id) const;
  /// Removes all tombstones that were created before `oldest`.
  void prune(Instant oldest);
  [[nodiscard]] std::size_t size() const { return by_id_.size(); }
  [[nodiscard]] bool empty() const { return by_id_.empty(); }
  /// Returns all tombstones, keyed by short id.
  [[nodiscard]] const std::unordered_map<std::uint64_t, Tombstone>& all() const { return by_id_; }

 private:
  std::unordered_map<std::uint64_t, Tombstone> by_id_;
};

}  // namespace hogwild::membership
