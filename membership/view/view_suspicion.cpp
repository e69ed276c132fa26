// The part of View that handles accusations, suspicion timers, and the reaping of dead members.

#include <algorithm>
#include <cmath>
#include <utility>

#include "membership/view/view.hpp"

namespace hogwild::membership {

namespace {

// The thresholds in this file are heuristics that balance failure detection time against false
// deaths. `bench membership` measures both.

/// The period in which is_suspicion_storm() counts new suspects.
constexpr Duration kStormWindow = std::chrono::seconds(2);
/// Number of members that must find a suspect's port closed to cut its suspicion short.
constexpr std::uint32_t kClosedPortObservers = 2;
/// A suspicion lasts at least this many queueing delays.
constexpr int kRefutationHops = 8;

}  // namespace

void View::accuse(std::uint64_t short_id, bool refused, std::string evidence, Instant now) {
  Member* member = table_.find(short_id);
  if (member == nullptr || member->is_self || !member->is_live()) return;
  MemberUpdate update = make_update(MemberState::kSuspect, short_id, member->incarnation);
  update.accusations = {{.accuser = table_.self().short_id(), .refused = refused}};
  const ApplyResult result = apply_suspect(*member, update, {.now = now}, std::move(evidence));

  // Repeat an accusation that still needs confirmations. The other members may have ignored it
  // because this node had just been accused itself, typically by the suspect; see can_accuse().
  if (result == ApplyResult::kIgnored && member->suspected_by.size() < kMaxAccusations) {
    rumors_.enqueue(make_update(*member));
  }
}

void View::declare_dead(std::uint64_t short_id, std::string evidence, Instant now) {
  Member* member = table_.find(short_id);
  if (member == nullptr || member->is_self || !member->is_live()) return;
  const MemberUpdate update = make_update(MemberState::kDead, short_id, member->incarnation);
  apply_dead_or_left(*member, update, {.now = now}, std::move(evidence));
}

bool View::remove(std::uint64_t short_id, Instant now) {
  Member* member = table_.find(short_id);
  if (member == nullptr || member->is_self) return false;
  if (member->state != MemberState::kSuspect && member->state != MemberState::kDead) return false;
  const MemberUpdate update = make_update(MemberState::kLeft, short_id, member->incarnation);
  apply_dead_or_left(*member, update, {.now = now}, "removed by hand");
  return true;
}

/// Starts the timer of a new suspect. Gossip needs O(log N) rounds to reach N live members, so the
/// minimum timeout on a healthy node is kSuspicionBase + kSuspicionPerLog2 · log2(N).
void View::start_suspicion(const Member& member, Instant now) {
  const double log2_members = std::log2(static_cast<double>(table_.counts().live()));
  const auto extra = static_cast<double>(kSuspicionPerLog2.count()) * log2_members;
  const Duration min_timeout =
      health_.scale_long_timeout(kSuspicionBase + Duration(static_cast<Duration::rep>(extra)));

  suspicions_.insert_or_assign(member.short_id(),
                               Suspicion(now, {.min_timeout = min_timeout,
                                               .max_timeout = min_timeout * kSuspicionMaxFactor,
                                               .confirmations = kSuspicionConfirmations}));
  limit_confirmations();
  update_suspicion(member, now);
}

/// Shortens the timer of a suspect according to its current accusers.
void View::update_suspicion(const Member& member, Instant now) {
  Suspicion& suspicion = suspicions_.at(member.short_id());
  suspicion.set_accusers(static_cast<std::uint32_t>(member.suspected_by.size()));

  // A closed port shows that the process has exited, so no refutation is to be expected.
  const auto refused = std::ranges::count(member.suspected_by, true, &Accusation::refused);
  const auto observers = std::min<std::size_t>(kClosedPortObservers, table_.counts().alive);
  if (static_cast<std::size_t>(refused) >= observers) {
    suspicion.cap_deadline(now + kClosedPortSuspicionTimeout);
  }
}

/// Limits the confirmations that each suspicion waits for to the number of alive members, minus the
/// first accuser.
void View::limit_confirmations() {
  const std::size_t alive = table_.counts().alive;
  for (auto& [id, suspicion] : suspicions_) {
    suspicion.limit_confirmations(static_cast<std::uint32_t>(std::max<std::size_t>(alive, 1) - 1));
  }
}

void View::on_tick(Instant now) {
  expire_suspicions(now);
  if (next_reap_ <= now) reap(now);
}

/// Declares each suspect dead whose timer has expired, unless its refutation may still be on the
/// way.
void View::expire_suspicions(Instant now) {
  // Collect the ids first, because declare_dead() erases from suspicions_.
  std::vector<std::uint64_t> due;
  for (const auto& [id, suspicion] : suspicions_) {
    if (suspicion.deadline() <= now) due.push_back(id);
  }

  for (const std::uint64_t id : due) {
    Suspicion& suspicion = suspicions_.at(id);
    const Member& member = *table_.find(id);

    // If this node was stalled, the refutation may be waiting in its socket.
    const bool was_late = now - suspicion.deadline() > kMaxTimerLateness;
    if (was_late) health_.record_failure();

    // A suspect that still sends is alive, and will refute as soon as it gets the accusation. The
    // extension is bounded, because a member that cannot receive is of no use.
    const bool is_sending = member.last_contact > suspicion.start() &&
                            now - member.last_contact < kProbeInterval &&
                            now < suspicion.start() + suspicion.max_timeout();

    // Queues may have grown since the suspicion began. The accusation and its refutation travel by
    // gossip, so they pass through several queues.
    const bool may_be_queued = now - suspicion.start() < kRefutationHops * health_.queueing_delay();

    if (was_late || is_sending || may_be_queued) {
      suspicion.postpone(now + kProbeInterval);
      continue;
    }

    const auto silence =
        std::chrono::duration_cast<std::chrono::milliseconds>(now - suspicion.start());
    std::string evidence = "suspicion not refuted within " + std::to_string(silence.count()) +
                           " ms, " + format_accusations(member.suspected_by);
    declare_dead(id, std::move(evidence), now);
  }
}

void View::postpone_suspicions(Instant now) {
  for (auto& [id, suspicion] : suspicions_) suspicion.postpone(now + 2 * kProbeInterval);
}

void View::schedule_reap(Instant at) { next_reap_ = std::min(next_reap_, at); }

/// Replaces the members that have been dead or left for long enough by tombstones, drops expired
/// tombstones, and schedules the next call.
void View::reap(Instant now) {
  next_reap_ = kNever;

  std::vector<std::uint64_t> due;
  for (const Member& member : table_.all()) {
    if (member.is_self || member.is_live()) continue;
    const Instant reap_at = member.since + config_.reap_after;
    if (reap_at <= now) {
      due.push_back(member.short_id());
    } else {
      schedule_reap(reap_at);
    }
  }
  for (const std::uint64_t id : due) replace_with_tombstone(id, now);

  tombstones_.prune(now - kTombstoneLifetime);
  if (!tombstones_.empty()) schedule_reap(now + config_.reap_after);
}

void View::replace_with_tombstone(std::uint64_t short_id, Instant now) {
  const Member& member = *table_.find(short_id);
  tombstones_.add({.short_id = short_id,
                   .state = member.state,
                   .incarnation = member.incarnation,
                   .gossip = member.profile.gossip,
                   .since = now,
                   .name = member.profile.name});
  events_->push_back({MemberEventType::kReaped, member, "removed from the member list"});

  rumors_.remove(short_id);
  table_.remove(short_id);
}

Instant View::next_deadline() const {
  Instant next = next_reap_;
  for (const auto& [id, suspicion] : suspicions_) next = std::min(next, suspicion.deadline());
  return next;
}

bool View::is_suspicion_storm(Instant now) const {
  const auto recent = static_cast<std::size_t>(std::ranges::count_if(
      suspicions_, [&](const auto& entry) { return now - entry.second.start() < kStormWindow; }));
  return recent > std::max<std::size_t>(2, table_.counts().live() / 4);
}

}  // namespace hogwild::membership
