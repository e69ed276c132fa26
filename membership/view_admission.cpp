// View: newcomers, and whose name and address they want.

#include <utility>

#include "membership/view.hpp"

namespace hogwild::membership {

View::ApplyResult View::admit(const MemberUpdate& update, const ApplyContext& context, Outbox& out) {
  const Profile& profile = *update.profile;
  const Tombstone* tombstone = tombstones_.find(update.subject);
  if (tombstone != nullptr &&
      (tombstone->state == MemberState::kLeft || update.incarnation <= tombstone->incarnation)) {
    return ApplyResult::kIgnored;
  }
  if (!evict_if_full(context.now, out)) {
    ++counters_.members_over_limit_total;
    return ApplyResult::kIgnored;
  }
  const bool had_address_conflict = tombstone != nullptr && tombstone->had_address_conflict;
  if (!had_address_conflict) {
    const ApplyResult result = check_address(update, context);
    if (result != ApplyResult::kApplied) return result;
  }
  if (!resolve_name_conflict(profile, context, out)) return ApplyResult::kNameInUse;
  tombstones_.remove(update.subject);

  Member newcomer;
  newcomer.profile = profile;
  newcomer.incarnation = update.incarnation;
  newcomer.since = context.now;
  newcomer.last_probed = context.now - probe_order_offset(update.subject);
  const Member& member = table_.add(std::move(newcomer));
  last_change_ = context.now;
  ++counters_.joined_total;
  if (context.should_gossip) rumors_.enqueue(update);
  out.events.push_back({MemberEventType::kJoined, member,
                        context.is_first_hand ? "introduced itself" : "heard from others"});
  return ApplyResult::kApplied;
}

/// Whether one more member fits into the table. If it is full, removes the member that has been
/// dead or left for longest. Otherwise a rolling restart would keep new members out.
bool View::evict_if_full(Instant now, Outbox& out) {
  if (table_.size() < config_.max_members) return true;
  const Member* oldest = nullptr;
  for (const Member& member : table_.all()) {
    if (member.is_self || member.is_live()) continue;
    if (oldest == nullptr || member.since < oldest->since) oldest = &member;
  }
  if (oldest == nullptr) return false;
  replace_with_tombstone(oldest->short_id(), now, out);
  return true;
}

/// A random place in the order of probes, so that nodes that learn of many members at once do not
/// all probe them in the same order. The span is constant: if it grew with the number of members,
/// all nodes would probe the first known members last.
Duration View::probe_order_offset(std::uint64_t short_id) const {
  const std::uint64_t hash = (short_id ^ table_.self().short_id()) * 0x9e3779b97f4a7c15U;
  const auto fraction = static_cast<Duration::rep>(hash >> 54U);  // of 1024
  return kProbeInterval * fraction / 16;
}

/// Whether a newcomer may have its address. Of two processes at one address only one can be there,
/// and a claim may be old or a lie: a live member is asked before it loses its address. Hearsay of
/// an earlier start than the member's is old for sure.
View::ApplyResult View::check_address(const MemberUpdate& update, const ApplyContext& context) {
  const Profile& newcomer = *update.profile;
  if (newcomer.gossip == table_.self().profile.gossip) {
    tombstones_.add({.short_id = update.subject,
                  .state = MemberState::kDead,
                  .incarnation = update.incarnation,
                  .gossip = newcomer.gossip,
                  .since = context.now,
                  .had_address_conflict = true});
    schedule_reap(context.now + config_.reap_after);
    rumors_.enqueue({.state = MemberState::kDead,
                 .subject = update.subject,
                 .incarnation = update.incarnation,
                 .declared_by = table_.self().short_id()});
    return ApplyResult::kIgnored;
  }
  const Member* holder = table_.find_live_at(newcomer.gossip);
  if (holder == nullptr) return ApplyResult::kApplied;
  const bool is_stale = !context.is_first_hand && !started_before(holder->profile, newcomer);
  return is_stale ? ApplyResult::kIgnored : ApplyResult::kAddressInUse;
}

/// One live member a name: an older one keeps it unless it is suspect. False if the newcomer must
/// wait for its end; it finds out about the older one by itself and challenges it.
bool View::resolve_name_conflict(const Profile& newcomer, const ApplyContext& context, Outbox& out) {
  for (const Member& member : table_.all()) {
    if (!member.is_live() || member.profile.name != newcomer.name ||
        !started_before(member.profile, newcomer)) {
      continue;
    }
    if (member.state == MemberState::kAlive) {
      return false;
    }
    declare_dead(member.short_id(), "suspect, and a newer process has its name", context.now, out);
  }
  return true;
}

}  // namespace hogwild::membership
