#include "membership/view/view.hpp"

#include <algorithm>
#include <bit>
#include <cassert>
#include <utility>

namespace hogwild::membership {

namespace {

/// Adds the new accusations in `incoming`, and returns true if anything changed. An accusation with
/// `refused` reports a closed port, which is stronger evidence than a timeout. It replaces a
/// timeout from the same accuser, or from any accuser if the list is full.
bool merge_accusations(std::vector<Accusation>& accusations,
                       const std::vector<Accusation>& incoming) {
  bool changed = false;
  for (const Accusation& accusation : incoming) {
    const auto known = std::ranges::find(accusations, accusation.accuser, &Accusation::accuser);
    if (known != accusations.end()) {
      if (accusation.refused && !known->refused) {
        known->refused = true;
        changed = true;
      }
    } else if (accusations.size() < kMaxAccusations) {
      accusations.push_back(accusation);
      changed = true;
    } else if (accusation.refused) {
      const auto weaker = std::ranges::find(accusations, false, &Accusation::refused);
      if (weaker == accusations.end()) continue;
      *weaker = accusation;
      changed = true;
    }
  }
  return changed;
}

}  // namespace

View::View(const SwimConfig& config, Profile self, Instant now, std::vector<MemberEvent>& events)
    : config_(config), events_(&events), table_(std::move(self), now), last_change_(now) {}

// Applies one gossiped statement about a member, such as "X is suspect in incarnation 3", unless
// this view already has newer information.
View::ApplyResult View::apply(const MemberUpdate& update, const ApplyContext& context) {
  assert(update.profile.has_value() == (update.state == MemberState::kAlive));

  Member* member = table_.find(update.subject);
  if (member == nullptr) {
    // Only an alive update can add an unknown member, because only it carries a profile.
    return update.state == MemberState::kAlive ? admit(update, context) : ApplyResult::kIgnored;
  }
  if (member->is_self) {
    if (!has_left()) apply_to_self(update, context.now);
    return ApplyResult::kIgnored;
  }

  // Drop a stale update. An update of equal precedence may still add an accuser.
  if (precedence(update) < precedence(*member)) return ApplyResult::kIgnored;

  switch (update.state) {
    case MemberState::kAlive:
      return apply_alive(*member, update, context);
    case MemberState::kSuspect:
      return apply_suspect(*member, update, context, format_accusations(update.accusations));
    case MemberState::kDead: {
      std::string evidence = update.declared_by == 0
                                 ? "reported dead by another member"
                                 : "declared dead by " + table_.name(update.declared_by);
      return apply_dead_or_left(*member, update, context, std::move(evidence));
    }
    case MemberState::kLeft: {
      const char* evidence = member->state == MemberState::kAlive
                                 ? "left the cluster"
                                 : "left the cluster, or was removed by hand";
      return apply_dead_or_left(*member, update, context, evidence);
    }
  }
  return ApplyResult::kIgnored;
}

/// Handles an update about this node. An accusation is refuted with a higher incarnation, and is a
/// sign that this node is slow (Lifeguard). "Left" cannot be refuted, and is reported once.
void View::apply_to_self(const MemberUpdate& update, Instant now) {
  const Member& self = table_.self();
  if (update.state == MemberState::kLeft) {
    if (expelled_) return;
    expelled_ = true;
    events_->push_back(
        {MemberEventType::kExpelled, self, "the other members have marked this node as left"});
  } else if (update.state != MemberState::kAlive && update.incarnation >= self.incarnation) {
    announce_after(update.incarnation, now);
    health_.record_failure();
  }
}

void View::announce_after(std::uint32_t incarnation, Instant now) {
  Member& self = table_.self();
  table_.set_state(self, MemberState::kAlive, std::min(incarnation, kMaxIncarnation - 1) + 1, now);
  rumors_.enqueue(make_alive_update(self));
  last_change_ = now;
}

/// Applies an alive update about a known member. A higher incarnation refutes a suspicion or a
/// death, and may change the member's address and metadata, but never its id or name.
View::ApplyResult View::apply_alive(Member& member, const MemberUpdate& update,
                                    const ApplyContext& context) {
  const Profile& profile = *update.profile;
  const bool is_newer = update.incarnation > member.incarnation;
  if (!is_newer || profile.id != member.profile.id || profile.name != member.profile.name) {
    return ApplyResult::kIgnored;
  }

  const MemberState before = member.state;
  const bool is_changed = profile != member.profile;
  member.profile = profile;
  set_member_state(member, MemberState::kAlive, update.incarnation, context.now);
  if (context.should_gossip) rumors_.enqueue(update);

  const std::string evidence = "announced incarnation " + std::to_string(update.incarnation);
  if (before == MemberState::kSuspect) {
    events_->push_back({MemberEventType::kRefuted, member, evidence});
  } else if (before == MemberState::kDead) {
    events_->push_back({MemberEventType::kReturned, member, evidence});
  }
  if (is_changed) events_->push_back({MemberEventType::kMetaChanged, member, evidence});
  return ApplyResult::kApplied;
}

/// Starts a suspicion of `member`, or adds the update's accusers to the suspicion that is already
/// running for the same incarnation.
View::ApplyResult View::apply_suspect(Member& member, const MemberUpdate& update,
                                      const ApplyContext& context, std::string evidence) {
  const bool is_known =
      member.state == MemberState::kSuspect && member.incarnation == update.incarnation;
  if (is_known) {
    if (!merge_accusations(member.suspected_by, update.accusations)) return ApplyResult::kIgnored;
    update_suspicion(member, context.now);
    if (context.should_gossip) rumors_.enqueue(make_update(member));
    return ApplyResult::kNewAccuser;
  }

  const bool was_suspect = member.state == MemberState::kSuspect;
  set_member_state(member, MemberState::kSuspect, update.incarnation, context.now);
  member.suspected_by = update.accusations;
  start_suspicion(member, context.now);
  if (context.should_gossip) rumors_.enqueue(update);

  // A member that was already suspect in an earlier incarnation causes no second event.
  if (!was_suspect) events_->push_back({MemberEventType::kSuspected, member, std::move(evidence)});
  return ApplyResult::kNewSuspect;
}

/// Marks `member` as dead or left if the update overrides its state, and schedules its removal from
/// the table.
View::ApplyResult View::apply_dead_or_left(Member& member, const MemberUpdate& update,
                                           const ApplyContext& context, std::string evidence) {
  if (precedence(update) <= precedence(member)) return ApplyResult::kIgnored;

  // A suspect that dies without any report of a closed port is "lost": it may be alive behind a
  // partition. It stays lost if a later incarnation is declared dead too.
  const bool is_death = update.state != MemberState::kLeft;
  const bool is_repeated_death = is_death && !member.is_live();
  const bool was_only_silent =
      member.state == MemberState::kSuspect &&
      std::ranges::count(member.suspected_by, true, &Accusation::refused) == 0;
  member.is_lost = (is_death && was_only_silent) || (is_repeated_death && member.is_lost);

  set_member_state(member, update.state, update.incarnation, context.now);
  member.leave_reason = update.leave_reason;
  limit_confirmations();  // Fewer members may be left to confirm the other suspicions.
  schedule_reap(context.now + config_.reap_after);
  if (context.should_gossip) rumors_.enqueue(update);

  if (!is_repeated_death) {
    ++counters_.departures_total;
    const MemberEventType type = is_death ? MemberEventType::kFailed : MemberEventType::kLeft;
    events_->push_back({type, member, std::move(evidence)});
  }
  return ApplyResult::kApplied;
}

/// Changes the state of a peer, and ends any running suspicion of that peer.
void View::set_member_state(Member& member, MemberState state, std::uint32_t incarnation,
                            Instant now) {
  table_.set_state(member, state, incarnation, now);
  member.suspected_by.clear();
  if (member.is_live()) member.is_lost = false;
  suspicions_.erase(member.short_id());
  last_change_ = now;
}

bool View::can_accuse(std::uint64_t accuser, std::uint64_t subject, Instant now) const {
  const Member& self = table_.self();
  if (subject == self.short_id() || now - self.since < kMinAccuserAge) return true;
  const Member* member = table_.find(accuser);
  return member != nullptr && member->state == MemberState::kAlive &&
         now - member->since >= kMinAccuserAge;
}

void View::record_contact(std::uint64_t short_id, Instant now) {
  Member* member = table_.find(short_id);
  if (member != nullptr) member->last_contact = now;
}

void View::record_ack(std::uint64_t short_id, Instant now) {
  Member* member = table_.find(short_id);
  if (member != nullptr) member->last_ack = now;
}

void View::record_relayed_ack(std::uint64_t short_id, Instant now) {
  Member* member = table_.find(short_id);
  if (member != nullptr) member->last_relayed_ack = now;
}

void View::record_probe(std::uint64_t short_id, Instant now) {
  Member* member = table_.find(short_id);
  if (member != nullptr) member->last_probed = now;
}

bool View::try_start_closed_port_check(std::uint64_t short_id, Instant now) {
  Member* member = table_.find(short_id);
  if (member == nullptr || now < member->next_closed_port_check) return false;
  member->next_closed_port_check = now + kProbeInterval;
  return true;
}

void View::add_rtt_sample(std::uint64_t short_id, Duration sample) {
  Member* member = table_.find(short_id);
  if (member != nullptr) member->rtt.add(sample);
  cluster_rtt_.add(sample);
  counters_.rtt.add(sample);
}

Duration View::ack_timeout(const Member& member, Duration max_timeout) const {
  const RttEstimator& rtt = member.rtt.smoothed() ? member.rtt : cluster_rtt_;
  return rtt.timeout(std::min(kMinProbeTimeout, max_timeout), max_timeout);
}

void View::set_profile(Profile profile, Instant now) {
  Member& self = table_.self();
  assert(profile.id == self.profile.id && profile.name == self.profile.name);
  if (has_left() || self.profile == profile) return;
  self.profile = std::move(profile);
  announce_after(self.incarnation, now);
}

void View::leave(Instant now, std::vector<std::byte> leave_reason) {
  table_.self().leave_reason = std::move(leave_reason);
  table_.set_state(table_.self(), MemberState::kLeft, table_.self().incarnation, now);
  suspicions_.clear();
  rumors_.clear();
  rumors_.enqueue(make_update(table_.self()));
  last_change_ = now;
}

std::uint32_t View::retransmit_limit() const {
  // bit_width(n) is ceil(log2(n + 1)).
  return kRetransmitFactor * static_cast<std::uint32_t>(std::bit_width(table_.counts().live()));
}

const Member* View::find_older_name_holder() const {
  const Profile& self = table_.self().profile;
  const auto found = std::ranges::find_if(table_.all(), [&](const Member& member) {
    return !member.is_self && member.is_live() && member.profile.name == self.name &&
           started_before(member.profile, self);
  });
  return found == table_.all().end() ? nullptr : &*found;
}

std::string View::format_accusations(const std::vector<Accusation>& accusations) const {
  std::string text = "accused by";
  for (const Accusation& accusation : accusations) {
    text += ' ' + table_.name(accusation.accuser);
    if (accusation.refused) text += " (connection refused)";
  }
  return text;
}

}  // namespace hogwild::membership
