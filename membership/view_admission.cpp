// View: newcomers, and whose name and address they want.

#include <utility>

#include "membership/view.hpp"

namespace hogwild::membership {

View::Outcome View::admit(const Claim& claim, const Context& context, Outbox& out) {
  const Profile& profile = *claim.profile;
  const Burial* burial = burials_.find(claim.subject);
  if (burial != nullptr &&
      (burial->state == MemberState::kLeft || claim.incarnation <= burial->incarnation)) {
    return Outcome::kIgnored;
  }
  if (!make_room(context.now, out)) {
    ++counters_.members_over_limit_total;
    return Outcome::kIgnored;
  }
  const bool is_disputed = burial != nullptr && burial->address_disputed;
  if (!is_disputed) {
    const Outcome settled = settle_address(claim, context);
    if (settled != Outcome::kBelieved) return settled;
  }
  if (!settle_name(profile, context, out)) return Outcome::kNameRefused;
  burials_.remove(claim.subject);

  Member newcomer;
  newcomer.profile = profile;
  newcomer.incarnation = claim.incarnation;
  newcomer.since = context.now;
  newcomer.probe_turn = context.now - draw_turn(claim.subject);
  const Member& member = table_.add(std::move(newcomer));
  last_change_ = context.now;
  ++counters_.joined_total;
  if (context.spread) rumors_.put(claim);
  out.events.push_back({MemberEventType::kJoined, member,
                        context.first_hand ? "introduced itself" : "heard from others"});
  return Outcome::kBelieved;
}

/// Whether one more member fits into the table. If it is full, removes the member that has been
/// dead or left for longest. Otherwise a rolling restart would keep new members out.
bool View::make_room(Instant now, Outbox& out) {
  if (table_.size() < config_.max_members) return true;
  const Member* oldest = nullptr;
  for (const Member& member : table_.all()) {
    if (member.is_self || member.is_live()) continue;
    if (oldest == nullptr || member.since < oldest->since) oldest = &member;
  }
  if (oldest == nullptr) return false;
  bury(oldest->short_id(), now, out);
  return true;
}

/// A random place in the order of probes, so that nodes that learn of many members at once do not
/// all probe them in the same order. The span is constant: if it grew with the number of members,
/// all nodes would probe the first known members last.
Duration View::draw_turn(std::uint64_t short_id) const {
  const std::uint64_t lot = (short_id ^ table_.self().short_id()) * 0x9e3779b97f4a7c15U;
  const auto share = static_cast<Duration::rep>(lot >> 54U);  // of 1024
  return kProbeInterval * share / 16;
}

/// Whether a newcomer may have its address. Of two processes at one address only one can be there,
/// and a claim may be old or a lie: a live member is asked before it loses its address. Hearsay of
/// an earlier start than the member's is old for sure.
View::Outcome View::settle_address(const Claim& claim, const Context& context) {
  const Profile& newcomer = *claim.profile;
  if (newcomer.gossip == table_.self().profile.gossip) {
    burials_.add({.short_id = claim.subject,
                  .state = MemberState::kDead,
                  .incarnation = claim.incarnation,
                  .gossip = newcomer.gossip,
                  .since = context.now,
                  .address_disputed = true});
    schedule_reap(context.now + config_.reap_after);
    rumors_.put({.state = MemberState::kDead,
                 .subject = claim.subject,
                 .incarnation = claim.incarnation,
                 .declared_by = table_.self().short_id()});
    return Outcome::kIgnored;
  }
  const Member* holder = table_.live_at(newcomer.gossip);
  if (holder == nullptr) return Outcome::kBelieved;
  const bool is_old = !context.first_hand && !started_before(holder->profile, newcomer);
  return is_old ? Outcome::kIgnored : Outcome::kAddressHeld;
}

/// One live member a name: an older one keeps it unless it is suspect. False if the newcomer must
/// wait for its end; it finds out about the older one by itself and challenges it.
bool View::settle_name(const Profile& newcomer, const Context& context, Outbox& out) {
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
