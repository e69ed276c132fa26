#include "membership/view/member_table.hpp"

#include <algorithm>
#include <array>
#include <cassert>
#include <utility>

#include "membership/types/member.hpp"

namespace hogwild::membership {
namespace {

/// Hashes a word with the finalizer of SplitMix64 (Steele, Lea and Flood 2014).
std::uint64_t mix(std::uint64_t word) {
  word = (word ^ (word >> 30U)) * 0xbf58476d1ce4e5b9U;
  word = (word ^ (word >> 27U)) * 0x94d049bb133111ebU;
  return word ^ (word >> 31U);
}

std::uint64_t hash_member(const Member& member) {
  return mix(mix(member.short_id()) + precedence(member));
}

std::size_t& select_state_count(MemberCounts& counts, MemberState state) {
  const std::array by_state = {&counts.alive, &counts.suspect, &counts.dead, &counts.left};
  return *by_state[static_cast<std::size_t>(state)];
}

}  // namespace

MemberTable::MemberTable(Profile self, Instant now) {
  Member member;
  member.profile = std::move(self);
  member.since = now;
  member.is_self = true;
  add(std::move(member));
}

const Member* MemberTable::find(std::uint64_t short_id) const {
  const auto found = index_.find(short_id);
  return found == index_.end() ? nullptr : &members_[found->second];
}

const Member* MemberTable::find_live_at(const Endpoint& gossip) const {
  const auto found = std::ranges::find_if(members_, [&](const Member& member) {
    return !member.is_self && member.is_live() && member.profile.gossip == gossip;
  });
  return found == members_.end() ? nullptr : &*found;
}

Member* MemberTable::find(std::uint64_t short_id) {
  return const_cast<Member*>(std::as_const(*this).find(short_id));
}

std::string MemberTable::name(std::uint64_t short_id) const {
  const Member* member = find(short_id);
  return member != nullptr ? member->profile.name : short_id_to_string(short_id);
}

Member& MemberTable::add(Member member) {
  const bool is_new = index_.emplace(member.short_id(), members_.size()).second;
  assert(is_new);
  members_.push_back(std::move(member));
  add_to_totals(members_.back());
  return members_.back();
}

void MemberTable::remove(std::uint64_t short_id) {
  const auto found = index_.find(short_id);
  assert(found != index_.end());
  const std::size_t row = found->second;
  assert(row != 0);
  assert(!members_[row].is_live());

  subtract_from_totals(members_[row]);
  index_.erase(found);

  // Fill the gap with the last row.
  if (row + 1 != members_.size()) {
    members_[row] = std::move(members_.back());
    index_[members_[row].short_id()] = row;
  }
  members_.pop_back();
}

void MemberTable::set_state(Member& member, MemberState state, std::uint32_t incarnation,
                            Instant now) {
  subtract_from_totals(member);
  if (member.state != state) member.since = now;
  member.state = state;
  member.incarnation = incarnation;
  add_to_totals(member);
}

void MemberTable::add_to_totals(const Member& member) {
  ++select_state_count(counts_, member.state);
  if (member.is_live()) digest_ += hash_member(member);
}

void MemberTable::subtract_from_totals(const Member& member) {
  --select_state_count(counts_, member.state);
  if (member.is_live()) digest_ -= hash_member(member);
}

void TombstoneSet::add(Tombstone tombstone) {
  const std::uint64_t id = tombstone.short_id;
  const auto creation_order = [](const auto& entry) {
    return std::pair(entry.second.since, entry.first);
  };
  if (by_id_.size() == kMaxTombstones && !by_id_.contains(id)) {
    by_id_.erase(std::ranges::min_element(by_id_, {}, creation_order));
  }
  by_id_[id] = std::move(tombstone);
}

const Tombstone* TombstoneSet::find(std::uint64_t short_id) const {
  const auto found = by_id_.find(short_id);
  return found == by_id_.end() ? nullptr : &found->second;
}

void TombstoneSet::prune(Instant oldest) {
  std::erase_if(by_id_, [&](const auto& entry) { return entry.second.since < oldest; });
}

}  // namespace hogwild::membership
