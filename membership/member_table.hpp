#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "membership/endpoint.hpp"
#include "membership/instant.hpp"
#include "membership/member.hpp"

namespace hogwild::membership {

struct MemberCounts {
  std::size_t alive = 0;  // this node included
  std::size_t suspect = 0;
  std::size_t dead = 0;
  std::size_t left = 0;

  [[nodiscard]] std::size_t live() const { return alive + suspect; }
};

/// All members that this node knows, itself first, and the digest of that view.
///
/// Owns its rows. Pointers and spans into it are valid until the next add() or remove().
/// Invariant: counts and digest match the rows; row 0 is this node; short ids are unique.
class MemberTable {
 public:
  MemberTable(Profile self, Instant now);

  /// This node first, then in no order.
  [[nodiscard]] std::span<const Member> all() const { return members_; }
  [[nodiscard]] const Member& self() const { return members_.front(); }
  /// Null for an unknown id.
  [[nodiscard]] const Member* find(std::uint64_t short_id) const;
  /// A live member at an address, other than this node. Null if there is none.
  [[nodiscard]] const Member* find_live_at(const Endpoint& gossip) const;
  [[nodiscard]] const MemberCounts& counts() const { return counts_; }
  [[nodiscard]] std::size_t size() const { return members_.size(); }
  /// Sum over live members of a hash of (id, incarnation, state): equal views have equal digests,
  /// in any order of arrival. Dead and left members are outside, so that reaping, which each node
  /// does in its own time, changes nothing.
  [[nodiscard]] std::uint64_t view_digest() const { return digest_; }

  /// Adds a member. REQUIRES: its short id is not in the table.
  Member& add(Member member);
  /// Forgets a member. REQUIRES: it is in the table, not this node, and dead or left.
  void remove(std::uint64_t short_id);
  /// The row, for fields that neither counts nor digest depend on. Null for an unknown id.
  [[nodiscard]] Member* find(std::uint64_t short_id);
  [[nodiscard]] Member& self() { return members_.front(); }
  /// Changes what is believed of a row of this table. `since` moves only if the state changes.
  void set_state(Member& member, MemberState state, std::uint32_t incarnation, Instant now);

 private:
  void adjust_totals(const Member& member, bool add);

  std::vector<Member> members_;
  std::unordered_map<std::uint64_t, std::size_t> index_;
  MemberCounts counts_;
  std::uint64_t digest_ = 0;
};

/// What is kept of a member that is listed no longer.
struct Tombstone {
  std::uint64_t short_id = 0;
  MemberState state = MemberState::kDead;  // dead or left
  std::uint32_t incarnation = 0;
  Endpoint gossip{};
  Instant since{};
  bool had_address_conflict = false;  // reported dead because this node has its address; only once
};

/// Ids of dead and left members that were reaped, so that late rumors do not revive them, and the
/// addresses of the dead, so that the other side of a long partition is found again. Invariant: at
/// most kMaxBurials; the oldest makes room.
class TombstoneSet {
 public:
  static constexpr std::size_t kMaxTombstones = 4096;

  void add(Tombstone tombstone);
  void remove(std::uint64_t short_id);
  [[nodiscard]] const Tombstone* find(std::uint64_t short_id) const;
  /// Forgets those buried before `oldest`.
  void prune(Instant oldest);
  [[nodiscard]] std::size_t size() const { return by_id_.size(); }
  [[nodiscard]] bool empty() const { return by_id_.empty(); }
  /// In no order.
  [[nodiscard]] const std::unordered_map<std::uint64_t, Tombstone>& all() const { return by_id_; }

 private:
  std::unordered_map<std::uint64_t, Tombstone> by_id_;
  std::deque<std::uint64_t> order_;  // the same ids, oldest first
};

}  // namespace hogwild::membership
