// The part of View that compares it with the view of a peer, in a push-pull.

#include <algorithm>
#include <iterator>
#include <unordered_set>

#include "membership/view/view.hpp"

namespace hogwild::membership {

MemberUpdate View::make_update(MemberState state, std::uint64_t subject,
                               std::uint32_t incarnation) const {
  const std::uint64_t author = state == MemberState::kDead ? table_.self().short_id() : 0;
  return {.state = state, .subject = subject, .incarnation = incarnation, .declared_by = author};
}

MemberUpdate View::make_update(const Member& member) const {
  if (member.state == MemberState::kAlive) return make_alive_update(member);
  MemberUpdate update = make_update(member.state, member.short_id(), member.incarnation);
  update.accusations = member.suspected_by;
  update.leave_reason = member.leave_reason;
  return update;
}

MemberUpdate View::make_alive_update(const Member& member) {
  return {.state = MemberState::kAlive,
          .subject = member.short_id(),
          .incarnation = member.incarnation,
          .profile = member.profile};
}

std::vector<MemberUpdate> View::make_full_updates(std::uint64_t short_id) const {
  const Member* member = table_.find(short_id);
  if (member == nullptr) return {};
  std::vector<MemberUpdate> updates;
  if (member->is_live()) updates.push_back(make_alive_update(*member));
  if (member->state != MemberState::kAlive) updates.push_back(make_update(*member));
  return updates;
}

std::vector<MemberSummary> View::summaries() const {
  std::vector<MemberSummary> summaries;
  summaries.reserve(table_.size());
  for (const Member& member : table_.all()) {
    summaries.push_back({member.short_id(), member.incarnation, member.state});
  }
  return summaries;
}

View::ViewDiff View::reconcile(const std::vector<MemberSummary>& remote, std::uint64_t from,
                               Instant now) {
  ViewDiff difference;
  std::unordered_set<std::uint64_t> remote_ids;
  const auto add_updates = [&](std::vector<MemberUpdate> updates) {
    std::ranges::move(updates, std::back_inserter(difference.updates));
  };
  for (const MemberSummary& summary : remote) {
    if (!remote_ids.insert(summary.short_id).second) continue;
    const bool is_gone = summary.state == MemberState::kDead || summary.state == MemberState::kLeft;
    const Member* member = table_.find(summary.short_id);
    const bool needs_no_profile = is_gone || (member != nullptr && member->is_self);
    const bool is_trusted =
        summary.state == MemberState::kLeft || can_accuse(from, summary.short_id, now);
    if (needs_no_profile && is_trusted && summary.state != MemberState::kAlive) {
      apply({summary.state, summary.short_id, summary.incarnation}, {.now = now});
    }
    const std::uint64_t remote_precedence = precedence(summary.state, summary.incarnation);
    if (member != nullptr) {
      if (precedence(*member) > remote_precedence) add_updates(make_full_updates(summary.short_id));
      if (precedence(*member) < remote_precedence && !member->is_self) {
        difference.wanted.push_back(summary.short_id);
      }
    } else if (const Tombstone* tombstone = tombstones_.find(summary.short_id);
               tombstone != nullptr &&
               precedence(tombstone->state, tombstone->incarnation) >= remote_precedence) {
      if (!is_gone) {
        add_updates({make_update(tombstone->state, summary.short_id, tombstone->incarnation)});
      }
    } else if (!is_gone) {
      difference.wanted.push_back(summary.short_id);
    }
  }
  for (const Member& member : table_.all()) {
    if (member.is_live() && !remote_ids.contains(member.short_id())) {
      add_updates(make_full_updates(member.short_id()));
    }
  }
  return difference;
}

}  // namespace hogwild::membership
