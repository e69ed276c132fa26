// The part of View that admits new members, and checks their names and addresses for conflicts.

#include <utility>

#include "membership/view/view.hpp"

namespace hogwild::membership {

/// Adds the unknown subject of an alive update to the table, unless the update is stale, the table
/// is full, or the newcomer's address or name is in use.
View::ApplyResult View::admit(const MemberUpdate& update, const ApplyContext& context) {
  const Profile& profile = *update.profile;

  // A tombstone remembers a member that was removed from the table. Such a member can return only
  // if it was declared dead, and has refuted that with a higher incarnation.
  const Tombstone* tombstone = tombstones_.find(update.subject);
  if (tombstone != nullptr &&
      (tombstone->state == MemberState::kLeft || update.incarnation <= tombstone->incarnation)) {
    return ApplyResult::kIgnored;
  }

  // If the newcomer was declared dead because its address seemed taken, its refutation proves that
  // it is alive, so the address is not checked again. Read that flag first, because evict_if_full()
  // adds a tombstone, which may displace `*tombstone`.
  const bool had_address_conflict = tombstone != nullptr && tombstone->had_address_conflict;
  if (!evict_if_full(context.now)) return ApplyResult::kIgnored;
  if (!had_address_conflict) {
    const ApplyResult result = check_address(update, context);
    if (result != ApplyResult::kApplied) return result;
  }
  if (!resolve_name_conflict(profile, context)) return ApplyResult::kNameInUse;
  tombstones_.remove(update.subject);

  Member newcomer;
  newcomer.profile = profile;
  newcomer.incarnation = update.incarnation;
  newcomer.since = context.now;
  // A pseudo-random age makes the nodes probe their new members in different orders.
  newcomer.last_probed = context.now - probe_order_offset(update.subject);
  const Member& member = table_.add(std::move(newcomer));
  last_change_ = context.now;

  if (context.should_gossip) rumors_.enqueue(update);
  events_->push_back({MemberEventType::kJoined, member,
                      context.is_first_hand ? "announced itself" : "announced by another member"});
  return ApplyResult::kApplied;
}

/// Returns true if the table can take another member. If the table is full, evicts the member that
/// has been dead or left for longest. Otherwise a rolling restart would keep new members out.
bool View::evict_if_full(Instant now) {
  if (table_.size() < config_.max_members) return true;

  const Member* oldest = nullptr;
  for (const Member& member : table_.all()) {
    if (member.is_self || member.is_live()) continue;
    if (oldest == nullptr || member.since < oldest->since) oldest = &member;
  }
  if (oldest == nullptr) return false;

  replace_with_tombstone(oldest->short_id(), now);
  return true;
}

/// Returns a pseudo-random age for a new member's last probe, so that nodes that learn of many
/// members at the same time probe them in different orders. The range is constant: if it grew with
/// the number of members, all nodes would probe the earliest members last.
Duration View::probe_order_offset(std::uint64_t short_id) const {
  // Fibonacci hashing: multiply by 2^64 / φ, and keep the top 10 bits.
  const std::uint64_t hash = (short_id ^ table_.self().short_id()) * 0x9e3779b97f4a7c15U;
  const auto sixteenths = static_cast<Duration::rep>(hash >> 54U);
  return kProbeInterval * sixteenths / 16;  // 0 to 64 probe intervals.
}

/// Checks a newcomer's address. Returns kApplied if the address is free, kAddressInUse if its
/// holder must be probed first, and kIgnored if the newcomer is rejected.
View::ApplyResult View::check_address(const MemberUpdate& update, const ApplyContext& context) {
  const Profile& newcomer = *update.profile;

  // No other process can be listening at this node's own address, so declare the newcomer dead.
  if (newcomer.gossip == table_.self().profile.gossip) {
    tombstones_.add({.short_id = update.subject,
                     .state = MemberState::kDead,
                     .incarnation = update.incarnation,
                     .gossip = newcomer.gossip,
                     .since = context.now,
                     .had_address_conflict = true});
    schedule_reap(context.now + config_.reap_after);
    rumors_.enqueue(make_update(MemberState::kDead, update.subject, update.incarnation));
    return ApplyResult::kIgnored;
  }

  const Member* holder = table_.find_live_at(newcomer.gossip);
  if (holder == nullptr) return ApplyResult::kApplied;

  // Second-hand news of a process that started before the holder is certainly stale. Any other
  // update may be stale or forged too, so the holder loses its address only after a probe.
  const bool is_stale = !context.is_first_hand && !started_before(holder->profile, newcomer);
  return is_stale ? ApplyResult::kIgnored : ApplyResult::kAddressInUse;
}

/// Returns false if an older alive member has the newcomer's name. The newcomer then discovers that
/// member by itself and challenges it. An older suspect with the name is declared dead.
bool View::resolve_name_conflict(const Profile& newcomer, const ApplyContext& context) {
  for (const Member& member : table_.all()) {
    const bool is_older_holder = member.is_live() && member.profile.name == newcomer.name &&
                                 started_before(member.profile, newcomer);
    if (!is_older_holder) continue;

    if (member.state == MemberState::kAlive) return false;
    declare_dead(member.short_id(), "was suspect, and a newer process has its name", context.now);
  }
  return true;
}

}  // namespace hogwild::membership
