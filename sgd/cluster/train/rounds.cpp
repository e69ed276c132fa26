#include "sgd/cluster/train/rounds.hpp"

#include <algorithm>
#include <array>
#include <cassert>
#include <ranges>
#include <set>

namespace hogwild::sgd {
namespace {

using std::chrono::milliseconds;
using Duration = Rounds::Duration;

/// A new coordinator raises the commit number by this amount. An old coordinator that wakes from a
/// pause sends a few more commits before it notices, and must not overtake its successor.
constexpr std::uint64_t kTakeoverNumberJump = 1000;
/// The maximum number of commits that a member can plausibly have missed, several months' worth.
constexpr std::uint64_t kMaxMissedCommits = std::uint64_t{1} << 30U;
/// A member is much faster than the coordinator if its queueing delay is this many times shorter.
constexpr std::uint64_t kMinSuccessorSpeedup = 8;
/// Smaller clusters back off less. Their few reports cost little, and repair lost datagrams sooner.
constexpr std::ptrdiff_t kMembersForFullBackoff = 30;

std::vector<OriginCut> to_cuts(const RoundCommit& commit) {
  std::vector<OriginCut> cuts;
  for (const RosterEntry& entry : commit.roster) cuts.push_back({entry.origin, entry.last_seq});
  return cuts;
}

std::uint64_t to_microseconds(Duration time) {
  return static_cast<std::uint64_t>(
      std::chrono::duration_cast<std::chrono::microseconds>(time).count());
}

}  // namespace

Rounds::Rounds(PeerId self, RoundOptions options, Replica& replica, const Timeouts& timeouts,
               Instant now)
    : self_(self),
      options_(options),
      replica_(replica),
      timeouts_(timeouts),
      contribution_{.committed_at = now},
      // A new member waits one extra timeout for the first commit before it may take over.
      coordinator_{.since = now + timeouts.coordinator_timeout(), .last_commit_at = now},
      next_deadline_(now) {
  assert(replica.mode() == ApplyMode::kOnCommit);
}

void Rounds::create_run(Instant now, RunOutbox& out) {
  commit_ = {.number = 1,
             .term = 1,
             .round_us = to_microseconds(options_.round_time),
             .roster = {{replica_.self(), self_, inputs_.is_trainer, 0}}};
  set_coordinator(self_, commit_.term, "created the run", now, out);
}

void Rounds::resume(const RoundCommit& commit, Instant now, RunOutbox& out) {
  commit_ = commit;
  take_over(now, out);
}

void Rounds::follow(const RoundCommit& commit, Instant now) {
  if (commit.is_newer_than(commit_)) {
    const std::uint64_t round = std::max(commit.round, commit_.round);
    commit_ = commit;
    commit_.round = round;
  }
  if (incoming_ && !incoming_->is_newer_than(commit_)) incoming_.reset();
  // Apply any deltas of the commit that are here but were not in the snapshot.
  static_cast<void>(replica_.commit(to_cuts(commit_)));
  next_deadline_ = now;
}

void Rounds::set_live_members(std::map<PeerId, OriginId> live, Instant now) {
  live_ = std::move(live);
  std::erase_if(members_, [this](const auto& entry) {
    return !is_alive(entry.second.report.peer, entry.first);
  });
  next_deadline_ = now;
}

void Rounds::on_contributed(std::uint64_t round, Instant now, RunOutbox& out) {
  contribution_.round = std::max(round, contribution_.round);
  contribution_.last_seq = replica_.last_seq();
  if (!is_coordinator()) return send_report(now, out);
  update_local_report(now);
  advance(now, out);
}

// All members must get the same limit, so it does not depend on measured delays. An overloaded
// coordinator would otherwise train for ever longer rounds, while the others wait for it.
Duration Rounds::max_round_time() const {
  return std::max<Duration>(
      {options_.round_time, kMaxRoundTime, 2 * timeouts_.coordinator_heartbeat_interval()});
}

Duration Rounds::round_time() const {
  return std::clamp<Duration>(std::chrono::microseconds(commit_.round_us), milliseconds(1),
                              max_round_time());
}

bool Rounds::lacks_coordinator(Instant now) const {
  return coordinator_.id == 0 && now - coordinator_.since > kStalledRoundsDelay;
}

// Also returns false if the member has since switched to another origin.
bool Rounds::is_alive(PeerId peer, OriginId origin) const {
  if (peer == self_) return origin == replica_.self();
  const auto at = live_.find(peer);
  return at != live_.end() && (at->second == 0 || at->second == origin);
}

// ── Commits ──

bool Rounds::on_datagram(PeerId from, std::span<const std::byte> payload, Instant now,
                         RunOutbox& out) {
  const auto message = decode<RoundMessage>(payload);
  if (!message) return false;
  if (message->run != replica_.run()) return true;
  // After a forged, huge number, the following numbers would soon exceed the decoders' limit.
  if (message->commit.number > newest().number + kMaxMissedCommits ||
      std::max(message->commit.round, message->report.contributed_round) >
          commit_.round + kMaxMissedCommits) {
    return false;
  }
  if (message->fragment_count == 0) {
    on_report(from, message->report, now, out);
  } else if (auto commit = assembler_.add(from, *message)) {
    on_commit(from, std::move(*commit), now, out);
  }
  return true;
}

void Rounds::on_commit(PeerId from, RoundCommit commit, Instant now, RunOutbox& out) {
  // Inform a coordinator that was cut off or paused of its successor.
  if (commit_.is_newer_than(commit)) return send_commit(std::array{from}, out);
  if (!commit.is_newer_than(newest())) return;
  coordinator_.source = from;
  // Apply the part of the pending commit that has arrived. A later commit includes the rest.
  if (incoming_ && !options_.waits_for_all) {
    for (RosterEntry& entry : incoming_->roster) {
      entry.last_seq = std::min(entry.last_seq, replica_.cumulative_ack(entry.origin));
    }
    static_cast<void>(apply(*incoming_, now, out));
  }
  incoming_ = std::move(commit);
  const PeerId first = incoming_->coordinator();
  if (first == self_ || live_.contains(first)) {
    coordinator_.last_commit_at = now;
    if (coordinator_.id != first) {
      set_coordinator(first, incoming_->term, "took term " + std::to_string(incoming_->term), now,
                      out);
    }
  }
  apply_incoming(now, out);
  // A successor that lacks deltas of the handover must not repeat its predecessor's roster.
  if (incoming_ && is_coordinator()) return take_over(now, out);
  // After this member has missed a round, the coordinator waits for it only if it reports again.
  if (contribution_.round < commit_.round && !is_coordinator()) send_report(now, out);
}

void Rounds::apply_incoming(Instant now, RunOutbox& out) {
  bool has_all = true;
  for (const RosterEntry& entry : incoming_->roster) {
    if (replica_.cumulative_ack(entry.origin) >= entry.last_seq) continue;
    replica_.note_published(entry.origin, entry.last_seq, now);
    has_all = false;
  }
  if (has_all && apply(*incoming_, now, out)) incoming_.reset();
}

bool Rounds::apply(RoundCommit commit, Instant now, RunOutbox& out) {
  std::vector<OriginCut> cuts = to_cuts(commit);
  // No commit includes the deltas of a member that left the roster, so apply them as they arrive.
  std::ranges::sort(cuts, {}, &OriginCut::origin);
  std::vector<OriginCut> dropped;
  std::ranges::set_difference(replica_.uncommitted_cuts(), cuts, std::back_inserter(dropped), {},
                              &OriginCut::origin, &OriginCut::origin);
  cuts.insert(cuts.end(), dropped.begin(), dropped.end());
  if (!replica_.is_frozen() && !replica_.commit(cuts)) {
    out.events.push_back(notice::FellBehind{coordinator_.id});
    return false;
  }
  const bool is_later = commit.round > commit_.round;
  commit.round = std::max(commit.round, commit_.round);
  commit_ = std::move(commit);
  // A contribution may consist of no deltas, so the round is compared too.
  const bool is_committed = commit_.round >= contribution_.round &&
                            replica_.last_committed_seq(replica_.self()) >= contribution_.last_seq;
  if (is_member() && is_committed) {
    contribution_.committed_at = now;
    contribution_.next_report_at =  // ends the backoff
        std::min(contribution_.next_report_at, now + timeouts_.heartbeat_interval());
  }
  next_deadline_ = now;
  if (is_later) out.events.push_back(notice::RoundCommitted{{.round = commit_.round}});
  return true;
}

void Rounds::on_delta(OriginId origin, Instant now, RunOutbox& out) {
  if (is_coordinator()) {
    if (has_contribution(origin)) advance(now, out);
  } else if (incoming_) {
    const RosterEntry* awaited = incoming_->find(origin);
    if (awaited != nullptr && replica_.cumulative_ack(origin) >= awaited->last_seq) {
      apply_incoming(now, out);
    }
  }
}

void Rounds::send_commit(std::span<const PeerId> to, RunOutbox& out) const {
  const std::vector<Bytes> fragments = encode_commit(replica_.run(), commit_);
  for (const PeerId peer : to) {
    for (const Bytes& fragment : fragments) out.datagrams.push_back({peer, fragment});
  }
}

// ── Reports ──

void Rounds::update_local_report(Instant now) {
  members_[replica_.self()] = {
      .report = {.peer = self_,
                 .origin = replica_.self(),
                 .is_trainer = inputs_.is_trainer,
                 .is_leaving = inputs_.is_leaving,
                 .queueing_delay_us =
                     static_cast<std::uint32_t>(to_microseconds(timeouts_.queueing_delay())),
                 .commit_number = newest().number,
                 .contributed_round = contribution_.round,
                 .last_seq = std::min(contribution_.last_seq, replica_.last_seq())},
      .reported_at = now,
      .direct_report_at = now};
}

void Rounds::send_report(Instant now, RunOutbox& out) {
  update_local_report(now);
  if (now - std::min(coordinator_.last_commit_at, contribution_.committed_at) > relay_timeout() &&
      !live_.empty()) {
    // Each member starts with its successor in the ring, so that whichever member takes over has
    // already received a report.
    const auto next = live_.upper_bound(contribution_.relay == 0 ? self_ : contribution_.relay);
    contribution_.relay = next == live_.end() ? live_.begin()->first : next->first;
  }
  const Bytes report = encode_round_report(replica_.run(), members_[replica_.self()].report);
  for (const PeerId peer :
       std::set<PeerId>{newest().coordinator(), coordinator_.source, contribution_.relay}) {
    if (live_.contains(peer)) out.datagrams.push_back({peer, report});
  }
  const bool is_waiting_for_commit = contribution_.round > commit_.round || incoming_;
  // If the commit was lost, the response to a repeated report delivers it.
  const Duration interval = is_waiting_for_commit
                                ? std::max(timeouts_.retry_interval(), round_time() / 4)
                                : timeouts_.heartbeat_interval();
  // The coordinator may instead be overloaded, which the medians of Timeouts do not show. Repeats
  // would then delay the commit further, so they back off, as far as has_recent_report() allows.
  const Duration waited = now - std::max(contribution_.committed_at, coordinator_.since);
  const auto members = std::min(std::ssize(live_) + 1, kMembersForFullBackoff);
  const Duration backoff =
      std::min(2 * waited * members / kMembersForFullBackoff, timeouts_.coordinator_timeout() / 2);
  contribution_.next_report_at = now + std::max(interval, backoff);
}

void Rounds::on_report(PeerId from, const RoundReport& report, Instant now, RunOutbox& out) {
  if (report.peer == self_ || !is_alive(report.peer, report.origin)) return;
  if (members_.size() >= kMaxRosterSize && !members_.contains(report.origin)) return;
  MemberReport& member = members_[report.origin];
  if (from == report.peer) {
    member.direct_report_at = now;
    const bool should_forward =
        coordinator_.id != 0 && coordinator_.id != from && !is_coordinator();
    if (should_forward) {
      out.datagrams.push_back({coordinator_.id, encode_round_report(replica_.run(), report)});
    }
  } else if (now - member.direct_report_at < relay_timeout()) {
    return;  // prefer the member's direct reports
  } else {
    coordinator_.source = from;  // the relay has the deltas too
  }
  member.reported_at = now;
  // A member that has contributed to the open round lacks only a keep-alive, and the next one goes
  // to all members anyway. Relays always respond, because their members may not get keep-alives.
  const bool has_open_round = is_coordinator() && report.contributed_round == commit_.round + 1;
  if (commit_.number > report.commit_number && !has_open_round) send_commit(std::array{from}, out);
  // These numbers never decrease, so smaller values mean that the report was reordered.
  if (report.contributed_round < member.report.contributed_round ||
      report.last_seq < member.report.last_seq) {
    return;
  }
  member.report = report;
  member.is_late = member.is_late && report.commit_number < commit_.number;
  replica_.note_published(report.origin, report.last_seq, now);
  if (is_coordinator()) advance(now, out);
}

// ── Change of coordinator ──

void Rounds::set_coordinator(PeerId peer, std::uint64_t term, std::string reason, Instant now,
                             RunOutbox& out) {
  if (peer == 0) {
    out.events.push_back(notice::CoordinatorLost{coordinator_.id, reason});
  } else {
    out.events.push_back(notice::CoordinatorChanged{peer, term, reason});
  }
  if (peer == self_) {
    timing_.opened_at = timing_.deltas_received_at = now;
    timing_.half_done_at.reset();
  }
  coordinator_.id = peer;
  timing_.slow_since.reset();
  contribution_.relay = 0;
  contribution_.next_report_at = now;
  coordinator_.since = now;
  coordinator_.reason = std::move(reason);
  counters_.elections_total += peer == 0 ? 0 : 1;
  next_deadline_ = now;
}

bool Rounds::has_recent_report(OriginId origin, Instant now) const {
  const MemberReport* member = find(origin);
  return member != nullptr && now - member->reported_at < timeouts_.coordinator_timeout();
}

// Returns false if other followers are alive but none of them has reported. This member is then
// probably the one that is cut off, and would only disrupt the rounds by taking over.
bool Rounds::can_reach_others(Instant now) const {
  bool is_alone = true;
  for (const RosterEntry& entry : commit_.roster | std::views::drop(1)) {
    if (entry.peer == self_ || !is_alive(entry.peer, entry.origin)) continue;
    if (has_recent_report(entry.origin, now)) return true;
    is_alone = false;
  }
  return is_alone;
}

// Broadcasts the last commit again, in a new term and with this member first in the roster.
void Rounds::take_over(Instant now, RunOutbox& out) {
  RoundCommit next = commit_;
  next.number = newest().number + kTakeoverNumberJump;
  ++next.term;
  const auto self_entry = std::ranges::find(next.roster, replica_.self(), &RosterEntry::origin);
  if (self_entry == next.roster.end()) {
    // Other members are added when they report.
    next.roster = {{replica_.self(), self_, inputs_.is_trainer, 0}};
  } else {
    std::rotate(next.roster.begin(), self_entry, self_entry + 1);
  }
  set_coordinator(self_, next.term, "took term " + std::to_string(next.term), now, out);
  broadcast_commit(std::move(next), now, out);
}

// Returns the first of the members that are much faster than this one, if they are a majority. A
// slow member measures long round trips to everyone, which barely move the medians of the others.
// If the whole cluster is overloaded, all medians are high, and no successor would do better.
std::optional<OriginId> Rounds::find_faster_successor() const {
  if (timeouts_.queueing_delay() <= kMaxCoordinatorDelay) return std::nullopt;
  const std::uint64_t max_delay_us =
      to_microseconds(timeouts_.queueing_delay()) / kMinSuccessorSpeedup;
  const auto is_faster = [&](const RosterEntry& entry) {
    const MemberReport* member = find(entry.origin);
    // An old report counts too, because heartbeats alone may keep this member from reading newer
    // ones.
    return member != nullptr && member->reported_at != Instant() &&
           is_alive(entry.peer, entry.origin) && !member->report.is_leaving &&
           member->report.queueing_delay_us <= max_delay_us;
  };
  if (2 * std::ranges::count_if(commit_.roster, is_faster) <= std::ssize(commit_.roster)) {
    return std::nullopt;
  }
  return std::ranges::find_if(commit_.roster, is_faster)->origin;
}

// Every round waits for the coordinator, but none waits long for another member. Rounds that wait
// for all members would gain nothing, and neither would a run that is stopping.
void Rounds::hand_over_if_slow(Instant now, RunOutbox& out) {
  const bool can_gain = commit_.has_started && !inputs_.is_stopping && !options_.waits_for_all;
  const auto successor = can_gain ? find_faster_successor() : std::nullopt;
  if (!successor) return timing_.slow_since.reset();
  if (!timing_.slow_since) timing_.slow_since = now;
  if (now - *timing_.slow_since < kSlowCoordinatorTimeout) return;
  RoundCommit next = commit_;
  ++next.term;
  std::ranges::rotate(next.roster,
                      std::ranges::find(next.roster, *successor, &RosterEntry::origin));
  if (broadcast_commit(std::move(next), now, out)) {
    set_coordinator(commit_.coordinator(), commit_.term, "the previous coordinator was slow", now,
                    out);
  }
}

void Rounds::on_tick(Instant now, RunOutbox& out) {
  next_deadline_ = now + timeouts_.tick_interval();
  if (is_coordinator()) {
    update_local_report(now);
    advance(now, out);
    if (is_coordinator()) hand_over_if_slow(now, out);
    if (is_coordinator() &&
        now - timing_.broadcast_at >= timeouts_.coordinator_heartbeat_interval()) {
      broadcast_commit(commit_, now, out);
    }
    return;
  }
  if (coordinator_.id != 0 && !live_.contains(coordinator_.id)) {
    set_coordinator(0, commit_.term, "the coordinator is gone", now, out);
  } else if (coordinator_.id != 0 &&
             now - coordinator_.last_commit_at > timeouts_.coordinator_timeout()) {
    set_coordinator(0, commit_.term, "the coordinator is silent", now, out);
  }
  const bool should_take_over =
      coordinator_.id == 0 &&
      now >= coordinator_.since + inputs_.members_ahead * timeouts_.coordinator_timeout();
  if (should_take_over && !inputs_.is_leaving && can_reach_others(now)) {
    take_over(now, out);
  } else if (now >= contribution_.next_report_at) {
    send_report(now, out);
  }
}

// ── The coordinator ──

const Rounds::MemberReport* Rounds::find(OriginId origin) const {
  const auto at = members_.find(origin);
  return at == members_.end() ? nullptr : &at->second;
}

/// Returns true if the contribution of `origin` has arrived with all of its deltas. A contribution
/// that missed the previous round counts for this round, because its member does not train until
/// the contribution is committed.
bool Rounds::has_contribution(OriginId origin) const {
  const MemberReport* member = find(origin);
  if (member == nullptr || replica_.cumulative_ack(origin) < member->report.last_seq) return false;
  const bool is_uncommitted = member->report.last_seq > replica_.last_committed_seq(origin);
  return member->report.contributed_round > commit_.round || (is_uncommitted && !inputs_.is_final);
}

// Returns the minimum time between commits outside of training. Each commit lists all members and
// goes to all members, so members that join or stop at about the same time should share a commit.
Duration Rounds::min_commit_interval() const { return timeouts_.broadcast_interval(Duration(0)); }

// Returns true if the round should end without its stragglers. Only a minority can be stragglers.
// If most contributions are late, the cluster is overloaded, and more commits would add to the
// load. Members without a recent report are not counted.
bool Rounds::is_round_expired(Instant now) {
  if (options_.waits_for_all) return false;
  if (!timing_.half_done_at) {
    int balance = 0;  // arrived contributions minus missing contributions
    for (const RosterEntry& entry : commit_.roster) {
      if (entry.is_trainer && has_recent_report(entry.origin, now)) {
        balance += has_contribution(entry.origin) ? 1 : -1;
      }
    }
    if (balance < 0 && now - timing_.opened_at < timeouts_.coordinator_timeout()) return false;
    timing_.half_done_at = now;
  }
  const Duration grace = std::max<Duration>({kMinStragglerGrace, 2 * timing_.message_delay,
                                             round_time() / 4, 2 * timeouts_.queueing_delay()});
  return now > std::max(timing_.opened_at + round_time(), *timing_.half_done_at) + grace;
}

bool Rounds::is_awaited(const RosterEntry& entry) const {
  if (!entry.is_trainer || !is_alive(entry.peer, entry.origin) || has_contribution(entry.origin)) {
    return false;
  }
  const MemberReport* member = find(entry.origin);
  return member == nullptr ||
         (!member->report.is_leaving && (options_.waits_for_all || !member->is_late));
}

/// Returns the commit that would end the current round. Its roster adds new members and drops dead
/// and leaving members. It includes a contribution only if all of its deltas have arrived.
RoundCommit Rounds::build_next_commit() const {
  RoundCommit next{.term = commit_.term, .round = commit_.round + 1, .roster = {}};
  std::set<OriginId> listed;
  const auto add = [&](OriginId origin, PeerId peer, bool is_trainer) {
    if (!is_alive(peer, origin) || !listed.insert(origin).second) return;
    RosterEntry entry{origin, peer, is_trainer, replica_.last_committed_seq(origin)};
    if (const MemberReport* member = find(origin)) {
      const RoundReport& report = member->report;
      // A member that was partitioned for a while may have completed more rounds than the others.
      next.round = std::max(next.round, report.contributed_round);
      const bool has_all = replica_.cumulative_ack(origin) >= report.last_seq;
      if (has_all && report.is_leaving) return;
      entry.is_trainer = report.is_trainer;
      if (has_all && !inputs_.is_final) entry.last_seq = std::max(entry.last_seq, report.last_seq);
    }
    if (next.roster.size() < kMaxRosterSize) next.roster.push_back(entry);
  };
  for (const RosterEntry& entry : commit_.roster) add(entry.origin, entry.peer, entry.is_trainer);
  for (const auto& [origin, member] : members_) {
    add(origin, member.report.peer, member.report.is_trainer);
  }
  if (next.roster.empty()) next.roster = commit_.roster;  // the last member keeps the old roster
  return next;
}

// Commits the current round if it is complete or has expired, and if there is anything to commit.
void Rounds::advance(Instant now, RunOutbox& out) {
  if (inputs_.is_paused || replica_.is_frozen()) return;
  const bool is_training = commit_.has_started && !inputs_.is_stopping;
  // Repeating a commit must not restart this wait, which on a slow network would then never end.
  const Instant committed_at = std::min(timing_.opened_at, timing_.broadcast_at);
  if (!is_training && now - committed_at < min_commit_interval()) return;
  // This function runs for every arriving contribution, so check before the costly
  // build_next_commit().
  const auto is_missing = [this](const RosterEntry& entry) { return is_awaited(entry); };
  if (is_training && !is_round_expired(now) && std::ranges::any_of(commit_.roster, is_missing)) {
    return;
  }

  RoundCommit next = build_next_commit();
  const auto identity = [](const RosterEntry& entry) {
    return std::pair(entry.origin, entry.is_trainer);
  };
  const bool has_change = !std::ranges::equal(next.roster, commit_.roster, {}, identity, identity);
  const bool has_work = std::ranges::any_of(next.roster, [this](const RosterEntry& entry) {
    return entry.last_seq > replica_.last_committed_seq(entry.origin) ||
           has_contribution(entry.origin);
  });
  const auto trainers = std::ranges::count(next.roster, true, &RosterEntry::is_trainer);
  next.has_started = commit_.has_started ||
                     static_cast<std::size_t>(trainers) >= inputs_.initial_members ||
                     now - timing_.opened_at > timeouts_.extended(kFirstRoundTimeout);
  const bool is_starting = next.has_started && !commit_.has_started && !inputs_.is_stopping;
  if (has_change || has_work || is_starting) commit_round(std::move(next), now, out);
}

void Rounds::commit_round(RoundCommit next, Instant now, RunOutbox& out) {
  const bool is_training = commit_.has_started && !inputs_.is_stopping;
  bool has_stragglers = false;
  for (const RosterEntry& entry : commit_.roster) {
    if (!is_alive(entry.peer, entry.origin)) continue;
    const bool is_late = is_training && entry.is_trainer && !has_contribution(entry.origin);
    // A new coordinator may not have a report from this member yet.
    const RoundReport placeholder{
        .peer = entry.peer, .origin = entry.origin, .is_trainer = entry.is_trainer};
    members_.try_emplace(entry.origin, MemberReport{.report = placeholder}).first->second.is_late =
        is_late;
    if (!is_late) continue;
    ++counters_.stragglers_total;
    has_stragglers = true;
  }
  // A round lasts at least four times as long as its messages take, not counting stragglers.
  Duration time = round_time();
  if (is_training && !options_.waits_for_all) {
    const Instant done_at = has_stragglers ? timing_.half_done_at.value_or(now) : now;
    const Duration delay =
        std::clamp<Duration>(done_at - timing_.opened_at - time, {}, max_round_time());
    timing_.message_delay += (delay - timing_.message_delay) / 8;
    time = std::min(
        std::max(4 * timing_.message_delay, timeouts_.broadcast_interval(options_.round_time)),
        max_round_time());
  }
  next.round_us = to_microseconds(time);
  timing_.opened_at = now;
  timing_.half_done_at.reset();
  // If reports arrive but deltas do not, the path to this member may be dropping large packets. The
  // next member in the roster then becomes the coordinator.
  const bool has_remote_deltas = std::ranges::any_of(next.roster, [this](const RosterEntry& entry) {
    return entry.peer != self_ && entry.last_seq > replica_.last_committed_seq(entry.origin);
  });
  const bool is_missing_deltas = std::ranges::any_of(members_, [this](const auto& entry) {
    return replica_.cumulative_ack(entry.first) < entry.second.report.last_seq;
  });
  if (has_remote_deltas || !is_missing_deltas) timing_.deltas_received_at = now;
  if (now - timing_.deltas_received_at > timeouts_.coordinator_timeout()) {
    std::rotate(next.roster.begin(), next.roster.begin() + 1, next.roster.end());
  }
  const PeerId first = next.coordinator();
  if (first != self_) ++next.term;
  if (!broadcast_commit(std::move(next), now, out)) return;
  if (first != self_) {
    set_coordinator(first, commit_.term, "the previous coordinator handed over", now, out);
  }
}

bool Rounds::broadcast_commit(RoundCommit commit, Instant now, RunOutbox& out) {
  commit.number = std::max(commit.number, newest().number) + 1;
  // This member may have applied more under another coordinator, and the others must catch up.
  for (RosterEntry& entry : commit.roster) {
    entry.last_seq = std::max(entry.last_seq, replica_.last_committed_seq(entry.origin));
  }
  incoming_.reset();
  timing_.broadcast_at = now;
  coordinator_.last_commit_at = now;
  coordinator_.source = 0;
  if (!apply(std::move(commit), now, out)) return false;
  const auto peers = std::views::keys(live_);
  send_commit(std::vector<PeerId>(peers.begin(), peers.end()), out);
  return true;
}

}  // namespace hogwild::sgd
