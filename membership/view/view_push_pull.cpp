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
  for (const MemberSummary& summary : remote) {
    const bool is_duplicate = !remote_ids.insert(summary.short_id).second;
    if (is_duplicate) continue;
    apply_summary(summary, from, now);
    compare_summary(summary, difference);
  }

  // Add the live members that the peer does not know at all.
  for (const Member& member : table_.all()) {
    if (member.is_live() && !remote_ids.contains(member.short_id())) {
      std::ranges::move(make_full_updates(member.short_id()),
                        std::back_inserter(difference.updates));
    }
  }
  return difference;
}

/// Applies a summary from the peer `from` if it says that a member is dead or left, or that this
/// node is suspect. All other changes need a full update, with a profile or accusers.
void View::apply_summary(const MemberSummary& summary, std::uint64_t from, Instant now) {
  if (summary.state == MemberState::kAlive) return;
  if (summary.state == MemberState::kSuspect && summary.short_id != table_.self().short_id()) {
    return;
  }

  const bool is_trusted =
      summary.state == MemberState::kLeft || can_accuse(from, summary.short_id, now);
  if (is_trusted) apply({summary.state, summary.short_id, summary.incarnation}, {.now = now});
}

/// Compares a peer's summary of one member with this view. Adds updates to `difference` if this
/// view is newer, and marks the member as wanted if the peer's view is newer.
void View::compare_summary(const MemberSummary& summary, ViewDiff& difference) const {
  const std::uint64_t id = summary.short_id;
  const std::uint64_t remote_precedence = precedence(summary.state, summary.incarnation);

  if (const Member* member = table_.find(id)) {
    if (precedence(*member) > remote_precedence) {
      std::ranges::move(make_full_updates(id), std::back_inserter(difference.updates));
    } else if (precedence(*member) < remote_precedence && !member->is_self) {
      difference.wanted.push_back(id);
    }
    return;
  }

  // A member that is not in the table matters only if the peer considers it live.
  if (summary.state == MemberState::kDead || summary.state == MemberState::kLeft) return;

  const Tombstone* tombstone = tombstones_.find(id);
  const bool has_peer_missed_departure =
      tombstone != nullptr &&
      precedence(tombstone->state, tombstone->incarnation) >= remote_precedence;
  if (has_peer_missed_departure) {
    difference.updates.push_back(make_update(tombstone->state, id, tombstone->incarnation));
  } else {
    difference.wanted.push_back(id);
  }
}

}  // namespace hogwild::membership
