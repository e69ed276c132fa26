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
/// Clusters of this size repeat their reports with the full backoff. Smaller clusters back off
/// less, because their few reports cost little and repair lost datagrams sooner.
constexpr std::ptrdiff_t kMembersForFullBackoff = 30;

/// Returns, for each member in the roster, the prefix of its deltas that `commit` includes.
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
      coordinator_{.changed_at = now + timeouts.coordinator_timeout(), .last_commit_at = now},
      next_deadline_(now) {
  assert(replica.mode() == ApplyMode::kOnCommit);
}

void Rounds::create_run(Instant now, RunOutbox& out) {
  commit_ = {
      .number = 1,
      .term = 1,
      .round_us = to_microseconds(options_.round_time),
      .roster = {{.origin = replica_.self(), .peer = self_, .is_trainer = inputs_.is_trainer}}};
  set_coordinator(self_, commit_.term, "created the run", now, out);
}

void Rounds::resume(const RoundCommit& commit, Instant now, RunOutbox& out) {
  commit_ = commit;
  take_over(now, out);
}

void Rounds::follow(const RoundCommit& commit, Instant now) {
  if (commit.is_newer_than(commit_)) {
    // The round never decreases, even if the newer commit has counted fewer rounds.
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

  if (is_coordinator()) {
    update_local_report(now);
    commit_round_if_due(now, out);
  } else {
    send_report(now, out);
  }
}

/// Returns the upper limit of round_time(). All members must compute the same limit, so it does not
/// depend on measured delays. An overloaded coordinator would otherwise train for ever longer
/// rounds, while the others wait for it.
Duration Rounds::max_round_time() const {
  return std::max<Duration>(
      {options_.round_time, kMaxRoundTime, 2 * timeouts_.coordinator_heartbeat_interval()});
}

Duration Rounds::round_time() const {
  return std::clamp<Duration>(std::chrono::microseconds(commit_.round_us), milliseconds(1),
                              max_round_time());
}

bool Rounds::lacks_coordinator(Instant now) const {
  if (coordinator_.id != 0) return false;
  const Instant lost_at = coordinator_.changed_at;
  return now - lost_at > kStalledRoundsDelay;
}

bool Rounds::is_waiting_for_commit() const {
  const RosterEntry* own = newest().find(replica_.self());
  return contribution_.round > newest().round || own == nullptr ||
         own->last_seq < contribution_.last_seq;
}

/// Returns true if SWIM reports `peer` as alive, unless `peer` is known to have switched from
/// `origin` to another origin.
bool Rounds::is_alive(PeerId peer, OriginId origin) const {
  if (peer == self_) return origin == replica_.self();

  const auto member = live_.find(peer);
  if (member == live_.end()) return false;
  const OriginId known_origin = member->second;
  return known_origin == 0 || known_origin == origin;
}

// ── Commits ──

bool Rounds::on_datagram(PeerId from, std::span<const std::byte> payload, Instant now,
                         RunOutbox& out) {
  const auto message = decode<RoundMessage>(payload);
  if (!message) return false;
  if (message->run != replica_.run()) return true;

  // Reject implausible numbers. If a forged, huge number were adopted, the numbers that follow it
  // would soon exceed the decoders' limit.
  const std::uint64_t round = std::max(message->commit.round, message->report.contributed_round);
  if (message->commit.number > newest().number + kMaxMissedCommits) return false;
  if (round > commit_.round + kMaxMissedCommits) return false;

  const bool is_round_report = message->fragment_count == 0;
  if (is_round_report) {
    on_report(from, message->report, now, out);
  } else if (auto commit = assembler_.add(from, *message)) {
    on_commit(from, std::move(*commit), now, out);
  }
  return true;
}

/// Handles a `commit` that the member `from` has made or relayed. If it is the newest so far, this
/// member follows its coordinator, and applies it as soon as all of its deltas are here.
///
/// A commit ends a round, and lists the deltas of the next state. `commit_` is the last applied
/// commit, and `incoming_` holds a newer commit until it can be applied.
void Rounds::on_commit(PeerId from, RoundCommit commit, Instant now, RunOutbox& out) {
  if (commit_.is_newer_than(commit)) {
    // The sender may be an old coordinator that was cut off or paused. Tell it of its successor. A
    // commit that was merely reordered needs no response, which could be outdated in turn.
    if (commit.coordinator() != commit_.coordinator()) send_commit(std::array{from}, out);
    return;
  }
  if (!commit.is_newer_than(newest())) return;

  // The new commit replaces any earlier commit that still waits for deltas.
  coordinator_.source = from;
  if (incoming_ && !options_.is_reproducible) apply_arrived_part_of_incoming(now, out);
  incoming_ = std::move(commit);

  // Follow the coordinator that the commit names, provided that SWIM reports it as alive.
  const PeerId named_coordinator = incoming_->coordinator();
  if (named_coordinator == self_ || live_.contains(named_coordinator)) {
    coordinator_.last_commit_at = now;
    if (coordinator_.id != named_coordinator) {
      const std::uint64_t term = incoming_->term;
      set_coordinator(named_coordinator, term, "elected by ranking", now, out);
    }
  }

  apply_incoming_if_complete(now, out);

  if (is_coordinator()) {
    // The commit hands the rounds over to this member. If it could not be applied, commit_ still
    // names the predecessor as coordinator, and keep-alives must not repeat that.
    const bool is_unapplied = incoming_.has_value();
    if (is_unapplied) take_over(now, out);
  } else if (contribution_.round < commit_.round) {
    // This member has missed a round. The coordinator waits for it again only after a new report.
    send_report(now, out);
  }
}

/// Applies the waiting commit as far as its deltas have arrived. A later commit includes the rest.
void Rounds::apply_arrived_part_of_incoming(Instant now, RunOutbox& out) {
  for (RosterEntry& entry : incoming_->roster) {
    entry.last_seq = std::min(entry.last_seq, replica_.cumulative_ack(entry.origin));
  }
  apply(*incoming_, now, out);
}

/// Applies the waiting commit if all of its deltas have arrived. Otherwise tells the replica of the
/// missing deltas, so that they are requested.
void Rounds::apply_incoming_if_complete(Instant now, RunOutbox& out) {
  bool has_all_deltas = true;
  for (const RosterEntry& entry : incoming_->roster) {
    if (replica_.cumulative_ack(entry.origin) < entry.last_seq) {
      replica_.note_published(entry.origin, entry.last_seq, now);
      has_all_deltas = false;
    }
  }
  if (!has_all_deltas) return;

  const bool is_applied = apply(*incoming_, now, out);
  if (is_applied) incoming_.reset();
}

/// Returns the deltas that `commit` includes, plus all received deltas of origins outside its
/// roster. No commit would ever include the last deltas of a member that has left the roster.
std::vector<OriginCut> Rounds::list_cuts_to_apply(const RoundCommit& commit) const {
  std::vector<OriginCut> cuts = to_cuts(commit);
  std::ranges::sort(cuts, {}, &OriginCut::origin);

  std::vector<OriginCut> outside_roster;
  std::ranges::set_difference(replica_.uncommitted_cuts(), cuts, std::back_inserter(outside_roster),
                              {}, &OriginCut::origin, &OriginCut::origin);
  cuts.insert(cuts.end(), outside_roster.begin(), outside_roster.end());
  return cuts;
}

/// Adds the deltas of `commit` to the replica in one step, and makes it the last_commit(). Returns
/// false, and reports FellBehind, if some of these deltas are no longer in the log.
bool Rounds::apply(RoundCommit commit, Instant now, RunOutbox& out) {
  // A frozen replica holds the run's final state, and takes no more deltas.
  if (!replica_.is_frozen()) {
    const bool has_all_deltas = replica_.commit(list_cuts_to_apply(commit));
    if (!has_all_deltas) {
      out.events.push_back(notice::FellBehind{coordinator_.id});
      return false;
    }
  }

  // Keep-alives and takeovers repeat a round that has already ended.
  const bool ends_new_round = commit.round > commit_.round;
  commit.round = std::max(commit.round, commit_.round);
  commit_ = std::move(commit);

  // A member repeats its report to the coordinator ever more slowly while its work for a round (its
  // contribution) is uncommitted. End that backoff if this commit includes the work. A contribution
  // may consist of no deltas, so the round is compared too.
  const bool is_own_work_committed =
      commit_.round >= contribution_.round &&
      replica_.last_committed_seq(replica_.self()) >= contribution_.last_seq;
  if (is_member() && is_own_work_committed) {
    contribution_.committed_at = now;
    contribution_.next_report_at =
        std::min(contribution_.next_report_at, now + timeouts_.heartbeat_interval());
  }

  next_deadline_ = now;
  if (ends_new_round) out.events.push_back(notice::RoundCommitted{{.round = commit_.round}});
  return true;
}

void Rounds::on_delta(OriginId origin, Instant now, RunOutbox& out) {
  if (is_coordinator()) {
    if (has_contribution(origin)) commit_round_if_due(now, out);
  } else if (incoming_) {
    const RosterEntry* awaited = incoming_->find(origin);
    if (awaited != nullptr && replica_.cumulative_ack(origin) >= awaited->last_seq) {
      apply_incoming_if_complete(now, out);
    }
  }
}

/// Sends the last applied commit to the members `to`.
void Rounds::send_commit(std::span<const PeerId> to, RunOutbox& out) const {
  const std::vector<Bytes> fragments = encode_commit(replica_.run(), commit_);
  for (const PeerId peer : to) {
    for (const Bytes& fragment : fragments) out.datagrams.push_back({peer, fragment});
  }
}

// ── Reports ──

/// Stores this member's current report among the reports of the others, so that a coordinator can
/// treat its own contribution like any other.
void Rounds::update_local_report(Instant now) {
  members_[replica_.self()] = {
      .report = {.peer = self_,
                 .origin = replica_.self(),
                 .is_trainer = inputs_.is_trainer,
                 .is_leaving = inputs_.is_leaving,
                 .commit_number = newest().number,
                 .contributed_round = contribution_.round,
                 .last_seq = std::min(contribution_.last_seq, replica_.last_seq())},
      .reported_at = now,
      .direct_report_at = now};
}

/// Sends this follower's report to the coordinator, and schedules its repetition. In case the
/// direct link is broken, copies go to the sender of the newest commit and to a relay.
void Rounds::send_report(Instant now, RunOutbox& out) {
  update_local_report(now);

  const Instant answered_at = std::min(coordinator_.last_commit_at, contribution_.committed_at);
  if (now - answered_at > relay_timeout()) choose_next_relay();

  const Bytes report = encode_round_report(replica_.run(), members_[replica_.self()].report);
  const std::set<PeerId> receivers{newest().coordinator(), coordinator_.source,
                                   contribution_.relay};
  for (const PeerId peer : receivers) {
    if (live_.contains(peer)) out.datagrams.push_back({peer, report});
  }

  contribution_.next_report_at = now + time_to_next_report(now);
}

/// Moves the relay to the next live member in the ring of ids. Each member starts with its own
/// successor, so that whichever member takes over has already received a report.
void Rounds::choose_next_relay() {
  if (live_.empty()) return;

  const PeerId previous = contribution_.relay == 0 ? self_ : contribution_.relay;
  const auto next = live_.upper_bound(previous);
  contribution_.relay = next == live_.end() ? live_.begin()->first : next->first;
}

/// Returns the time after which this follower repeats its report.
Duration Rounds::time_to_next_report(Instant now) const {
  // An awaited commit may have been lost. Repeat soon, because the response delivers it again.
  const bool is_commit_missing = contribution_.round > commit_.round || incoming_;
  const Duration interval = is_commit_missing
                                ? std::max(timeouts_.retry_interval(), round_time() / 4)
                                : timeouts_.heartbeat_interval();

  // The coordinator may instead be overloaded, which the medians of Timeouts do not show. Repeats
  // would then delay the commit further, so they back off:
  //
  //   backoff = 2 × time waited × min(1, members / kMembersForFullBackoff)
  //
  // The cap of half a coordinator timeout keeps has_recent_report() true for this member. A change
  // of coordinator restarts the backoff.
  const Duration waited = now - std::max(contribution_.committed_at, coordinator_.changed_at);
  const auto members = std::min(std::ssize(live_) + 1, kMembersForFullBackoff);
  const Duration backoff =
      std::min(2 * waited * members / kMembersForFullBackoff, timeouts_.coordinator_timeout() / 2);
  return std::max(interval, backoff);
}

/// Handles a `report` that the member `from` has made or relayed. Every member stores reports,
/// because it may have to take over. A follower relays the report, and the coordinator checks
/// whether it completes the round.
///
/// A report tells the last round for which a member has published its deltas, and the newest commit
/// that it has seen.
void Rounds::on_report(PeerId from, const RoundReport& report, Instant now, RunOutbox& out) {
  if (report.peer == self_ || !is_alive(report.peer, report.origin)) return;
  if (members_.size() >= kMaxRosterSize && !members_.contains(report.origin)) return;

  MemberReport& member = members_[report.origin];
  const bool is_direct = from == report.peer;
  if (is_direct) {
    member.direct_report_at = now;
    const bool should_relay = coordinator_.id != 0 && coordinator_.id != from && !is_coordinator();
    if (should_relay) {
      out.datagrams.push_back({coordinator_.id, encode_round_report(replica_.run(), report)});
    }
  } else {
    const bool has_direct_link = now - member.direct_report_at < relay_timeout();
    if (has_direct_link) return;
    coordinator_.source = from;  // The relay can also retransmit the member's deltas.
  }
  member.reported_at = now;

  // Respond with the last commit if the member has missed it. The coordinator skips a member that
  // has contributed to the open round: that member has missed only a keep-alive, and the next
  // commit goes to all members anyway.
  const bool has_missed_commit = commit_.number > report.commit_number;
  const bool can_skip = is_coordinator() && report.contributed_round == commit_.round + 1;
  if (has_missed_commit && !can_skip) send_commit(std::array{from}, out);

  const bool is_reordered = report.contributed_round < member.report.contributed_round ||
                            report.last_seq < member.report.last_seq;
  if (is_reordered) return;

  member.report = report;
  if (!has_missed_commit) member.is_late = false;  // Rounds wait for this member again.
  replica_.note_published(report.origin, report.last_seq, now);
  if (is_coordinator()) commit_round_if_due(now, out);
}

// ── Timers ──

void Rounds::on_tick(Instant now, RunOutbox& out) {
  next_deadline_ = now + timeouts_.tick_interval();
  if (is_coordinator()) {
    tick_as_coordinator(now, out);
  } else {
    tick_as_follower(now, out);
  }
}

/// Ends the round if it is due, and shows the followers that the coordinator is alive.
void Rounds::tick_as_coordinator(Instant now, RunOutbox& out) {
  update_local_report(now);
  commit_round_if_due(now, out);
  if (!is_coordinator()) return;  // The commit has named a successor.

  hand_over_if_slow(now, out);
  if (!is_coordinator()) return;

  // A keep-alive is the last commit again, with a new number.
  const bool is_keep_alive_due =
      now - timing_.broadcast_at >= timeouts_.coordinator_heartbeat_interval();
  if (is_keep_alive_due) broadcast_commit(commit_, now, out);
}

/// Runs the election if the coordinator is lost, and otherwise repeats this member's report.
///
/// After the loss, a member waits one timeout per member ahead of it in the ranking, and stays a
/// follower if a commit arrives in that time. Even the first member takes over only once it has a
/// recent report from another follower, if any is alive: can_reach_others(). Such reports arrive
/// because followers without commits send copies around the ring of ids: choose_next_relay().
void Rounds::tick_as_follower(Instant now, RunOutbox& out) {
  detect_lost_coordinator(now, out);

  const bool is_coordinator_lost = coordinator_.id == 0;
  const Duration takeover_delay = inputs_.members_ahead * timeouts_.coordinator_timeout();
  const bool is_own_turn = is_coordinator_lost && now >= coordinator_.changed_at + takeover_delay;
  if (is_own_turn && !inputs_.is_leaving && can_reach_others(now)) {
    take_over(now, out);
  } else if (now >= contribution_.next_report_at) {
    send_report(now, out);
  }
}

// ── Change of coordinator ──

/// Records that `peer` coordinates from now on, or that the coordinator is lost if `peer` is 0.
/// Adds the matching notice to `out`.
void Rounds::set_coordinator(PeerId peer, std::uint64_t term, std::string reason, Instant now,
                             RunOutbox& out) {
  if (peer == 0) {
    out.events.push_back(notice::CoordinatorLost{coordinator_.id, reason});
  } else {
    out.events.push_back(notice::CoordinatorChanged{peer, term, reason});
    ++counters_.elections_total;
  }

  coordinator_.id = peer;
  coordinator_.changed_at = now;
  coordinator_.reason = std::move(reason);

  // A new coordinator times the open round from now.
  if (peer == self_) {
    timing_.opened_at = now;
    timing_.deltas_received_at = now;
    timing_.half_done_at.reset();
  }

  // A follower reports immediately. It clears the relay that it used to reach the old coordinator.
  contribution_.relay = 0;
  contribution_.next_report_at = now;
  next_deadline_ = now;
}

/// Gives up on the coordinator if SWIM no longer reports it as alive, or if its commits have
/// stopped.
void Rounds::detect_lost_coordinator(Instant now, RunOutbox& out) {
  if (coordinator_.id == 0) return;

  if (!live_.contains(coordinator_.id)) {
    set_coordinator(/*peer=*/0, commit_.term, "the coordinator is gone", now, out);
  } else if (now - coordinator_.last_commit_at > timeouts_.coordinator_timeout()) {
    set_coordinator(/*peer=*/0, commit_.term, "the coordinator is silent", now, out);
  }
}

bool Rounds::has_recent_report(OriginId origin, Instant now) const {
  const MemberReport* member = find_member(origin);
  return member != nullptr && now - member->reported_at < timeouts_.coordinator_timeout();
}

/// Returns false if other followers are alive but none of them has reported. This member is then
/// probably the one that is cut off, and would only disrupt the rounds by taking over.
bool Rounds::can_reach_others(Instant now) const {
  bool is_alone = true;
  const auto followers = commit_.roster | std::views::drop(1);
  for (const RosterEntry& entry : followers) {
    if (entry.peer == self_ || !is_alive(entry.peer, entry.origin)) continue;
    if (has_recent_report(entry.origin, now)) return true;
    is_alone = false;
  }
  return is_alone;
}

/// Makes this member the coordinator. Broadcasts the last commit again, in a new term and with this
/// member first in the roster.
void Rounds::take_over(Instant now, RunOutbox& out) {
  RoundCommit next = commit_;
  next.number = newest().number + kTakeoverNumberJump;
  ++next.term;

  const auto self_entry = std::ranges::find(next.roster, replica_.self(), &RosterEntry::origin);
  if (self_entry == next.roster.end()) {
    // Other members are added when they report.
    next.roster = {{.origin = replica_.self(), .peer = self_, .is_trainer = inputs_.is_trainer}};
  } else {
    std::rotate(next.roster.begin(), self_entry, self_entry + 1);
  }

  set_coordinator(self_, next.term, "elected by ranking", now, out);
  broadcast_commit(std::move(next), now, out);
}

/// Names a successor if this coordinator has proved slow. A slow coordinator delays every round,
/// whereas a slow follower is only a straggler.
void Rounds::hand_over_if_slow(Instant now, RunOutbox& out) {
  const auto elected = std::ranges::find(commit_.roster, inputs_.faster_member, &RosterEntry::peer);
  if (!is_training() || elected == commit_.roster.end()) return;
  const OriginId successor = elected->origin;
  if (!has_recent_report(successor, now) || find_member(successor)->report.is_leaving) return;

  // The first member in a commit's roster coordinates, so repeat the last commit with the successor
  // first. `term` only counts the changes of coordinator.
  RoundCommit next = commit_;
  ++next.term;
  std::ranges::rotate(next.roster, std::ranges::find(next.roster, successor, &RosterEntry::origin));
  if (broadcast_commit(std::move(next), now, out)) {
    set_coordinator(commit_.coordinator(), commit_.term, "the previous coordinator was slow", now,
                    out);
  }
}

// ── The coordinator ──

/// Returns the newest report of the member that publishes as `origin`, or null if there is none.
const Rounds::MemberReport* Rounds::find_member(OriginId origin) const {
  const auto at = members_.find(origin);
  return at == members_.end() ? nullptr : &at->second;
}

/// Returns true if the contribution of `origin` has arrived with all of its deltas. A contribution
/// that missed the previous round counts for this round, because its member does not train until
/// the contribution is committed.
bool Rounds::has_contribution(OriginId origin) const {
  const MemberReport* member = find_member(origin);
  if (member == nullptr || replica_.cumulative_ack(origin) < member->report.last_seq) return false;

  const bool is_uncommitted = member->report.last_seq > replica_.last_committed_seq(origin);
  return member->report.contributed_round > commit_.round || (is_uncommitted && !inputs_.is_final);
}

/// Returns the minimum time between commits outside of training. Each commit lists all members and
/// goes to all members, so members that join or stop at about the same time should share a commit.
Duration Rounds::min_commit_interval() const { return timeouts_.broadcast_interval(Duration(0)); }

/// Returns true if at least half of the trainers have contributed to the open round. Trainers
/// without a recent report are not counted.
bool Rounds::has_half_of_contributions(Instant now) const {
  int trainers = 0;
  int contributions = 0;
  for (const RosterEntry& entry : commit_.roster) {
    if (!entry.is_trainer || !has_recent_report(entry.origin, now)) continue;
    ++trainers;
    if (has_contribution(entry.origin)) ++contributions;
  }
  return 2 * contributions >= trainers;
}

/// Records for is_round_expired() when half of the open round's contributions have arrived. If most
/// are late, the cluster is overloaded, and more commits would add to the load. The round then
/// counts as half done only after a coordinator timeout.
void Rounds::note_if_half_done(Instant now) {
  if (!is_training() || options_.is_reproducible || timing_.half_done_at) return;

  const bool has_timed_out = now - timing_.opened_at >= timeouts_.coordinator_timeout();
  if (has_half_of_contributions(now) || has_timed_out) timing_.half_done_at = now;
}

/// Returns true if the open round should end without its stragglers. That is a grace period after
/// its training time is over and half of the contributions have arrived.
bool Rounds::is_round_expired(Instant now) const {
  if (options_.is_reproducible || !timing_.half_done_at) return false;

  // The grace period grows with the measured delays, so that a usual delay makes no straggler.
  const Duration grace = std::max<Duration>({kMinStragglerGrace, 2 * timing_.message_delay,
                                             round_time() / 4, 2 * timeouts_.queueing_delay()});
  const Instant training_ends_at = timing_.opened_at + round_time();
  return now > std::max(training_ends_at, *timing_.half_done_at) + grace;
}

/// Returns true if the open round still waits for a contribution from the member of `entry`.
bool Rounds::is_awaited(const RosterEntry& entry) const {
  if (!entry.is_trainer || !is_alive(entry.peer, entry.origin)) return false;
  if (has_contribution(entry.origin)) return false;

  const MemberReport* member = find_member(entry.origin);
  if (member == nullptr) return true;
  if (member->report.is_leaving) return false;
  return options_.is_reproducible || !member->is_late;
}

/// Returns true if the open round is complete or has expired. Before and after training, a round
/// awaits no contributions, and only lasts for min_commit_interval().
bool Rounds::can_end_round(Instant now) const {
  if (!is_training()) {
    // A keep-alive must not restart this wait, which on a slow network would then never end.
    const Instant committed_at = std::min(timing_.opened_at, timing_.broadcast_at);
    return now - committed_at >= min_commit_interval();
  }

  if (is_round_expired(now)) return true;
  return std::ranges::none_of(commit_.roster,
                              [this](const RosterEntry& entry) { return is_awaited(entry); });
}

/// Updates `entry` from its member's newest report, and appends it to the roster of `next`. The
/// entry includes the member's contribution only if all of its deltas have arrived. A leaving
/// member is left out once all of its deltas have arrived.
void Rounds::add_to_roster(RosterEntry entry, RoundCommit& next) const {
  entry.last_seq = replica_.last_committed_seq(entry.origin);

  if (const MemberReport* member = find_member(entry.origin)) {
    const RoundReport& report = member->report;
    // A member that was partitioned for a while may have completed more rounds than the others.
    next.round = std::max(next.round, report.contributed_round);
    entry.is_trainer = report.is_trainer;

    const bool has_all_deltas = replica_.cumulative_ack(entry.origin) >= report.last_seq;
    if (has_all_deltas) {
      if (report.is_leaving) return;
      if (!inputs_.is_final) entry.last_seq = std::max(entry.last_seq, report.last_seq);
    }
  }

  if (next.roster.size() < kMaxRosterSize) next.roster.push_back(entry);
}

/// Returns the commit that would end the open round. Its roster adds new members, and drops dead
/// and leaving members.
RoundCommit Rounds::build_next_commit() const {
  RoundCommit next{.term = commit_.term, .round = commit_.round + 1, .roster = {}};
  std::set<OriginId> listed;
  const auto add_once_if_alive = [&](const RosterEntry& entry) {
    if (!is_alive(entry.peer, entry.origin)) return;
    const bool is_new = listed.insert(entry.origin).second;
    if (is_new) add_to_roster(entry, next);
  };

  // The current members keep their order, so that the coordinator stays first unless it leaves.
  for (const RosterEntry& entry : commit_.roster) add_once_if_alive(entry);
  for (const auto& [origin, member] : members_) {
    add_once_if_alive(
        {.origin = origin, .peer = member.report.peer, .is_trainer = member.report.is_trainer});
  }

  // A roster is never empty, so the last member to leave keeps the old roster.
  if (next.roster.empty()) next.roster = commit_.roster;
  return next;
}

/// Returns true if `next` changes the roster, includes new work, or starts the training.
bool Rounds::is_worth_committing(const RoundCommit& next, Instant now) const {
  const auto is_same_role = [](const RosterEntry& a, const RosterEntry& b) {
    return a.origin == b.origin && a.is_trainer == b.is_trainer;
  };

  // A timed round without deltas lasts for its full time. Otherwise a coordinator that has no rows,
  // and awaits no other member, would commit empty rounds as fast as it can.
  const bool may_be_empty =
      options_.is_reproducible || !is_training() || now - timing_.opened_at >= round_time();
  const auto has_new_work = [&](const RosterEntry& entry) {
    return entry.last_seq > replica_.last_committed_seq(entry.origin) ||
           (may_be_empty && has_contribution(entry.origin));
  };

  const bool changes_roster = !std::ranges::equal(next.roster, commit_.roster, is_same_role);
  const bool starts_training = next.has_started && !commit_.has_started && !inputs_.is_stopping;
  return changes_roster || starts_training || std::ranges::any_of(next.roster, has_new_work);
}

/// Commits the open round if it can end, and if there is anything to commit. The coordinator calls
/// this on every tick, and for every report and contribution that arrives.
void Rounds::commit_round_if_due(Instant now, RunOutbox& out) {
  if (inputs_.is_paused || replica_.is_frozen()) return;
  note_if_half_done(now);
  if (!can_end_round(now)) return;

  RoundCommit next = build_next_commit();

  // Training starts when all initial members are in the roster, or the wait for them times out.
  const auto trainers = std::ranges::count(next.roster, true, &RosterEntry::is_trainer);
  const bool has_initial_members = static_cast<std::size_t>(trainers) >= inputs_.initial_members;
  const bool has_timed_out = now - timing_.opened_at > timeouts_.extended(kFirstRoundTimeout);
  next.has_started = commit_.has_started || has_initial_members || has_timed_out;

  if (is_worth_committing(next, now)) commit_round(std::move(next), now, out);
}

/// Marks the live trainers that have missed the open round as late, so that the next round does not
/// wait for them. Returns their number.
std::uint64_t Rounds::mark_stragglers() {
  std::uint64_t stragglers = 0;
  for (const RosterEntry& entry : commit_.roster) {
    if (!is_alive(entry.peer, entry.origin)) continue;
    const bool is_late = is_training() && entry.is_trainer && !has_contribution(entry.origin);
    if (is_late) ++stragglers;

    // A new coordinator may not have a report from this member yet.
    const RoundReport placeholder{
        .peer = entry.peer, .origin = entry.origin, .is_trainer = entry.is_trainer};
    const auto member =
        members_.try_emplace(entry.origin, MemberReport{.report = placeholder}).first;
    member->second.is_late = is_late;
  }
  return stragglers;
}

/// Measures how long the messages of the ending round took, and returns the training time for the
/// next round. Members train at least four times as long as they wait for messages, up to
/// max_round_time().
Duration Rounds::adapt_round_time(bool has_stragglers, Instant now) {
  if (!is_training() || options_.is_reproducible) return round_time();

  // delay = length of the round − training time. The wait for stragglers does not count.
  const Instant done_at = has_stragglers ? timing_.half_done_at.value_or(now) : now;
  const Duration delay = std::clamp<Duration>(done_at - timing_.opened_at - round_time(),
                                              Duration(0), max_round_time());

  // This is a moving average with the gain 1/8, like TCP's smoothed round-trip time.
  timing_.message_delay += (delay - timing_.message_delay) / 8;

  const Duration min_time = timeouts_.broadcast_interval(options_.round_time);
  return std::min(std::max(4 * timing_.message_delay, min_time), max_round_time());
}

/// Returns true if `next` includes new deltas of another member, or no reported delta is missing.
bool Rounds::are_deltas_arriving(const RoundCommit& next) const {
  for (const RosterEntry& entry : next.roster) {
    const bool has_new_deltas = entry.last_seq > replica_.last_committed_seq(entry.origin);
    if (entry.peer != self_ && has_new_deltas) return true;
  }
  for (const auto& [origin, member] : members_) {
    if (replica_.cumulative_ack(origin) < member.report.last_seq) return false;
  }
  return true;
}

/// Ends the open round with the commit `next`, and opens the next round.
void Rounds::commit_round(RoundCommit next, Instant now, RunOutbox& out) {
  const std::uint64_t stragglers = mark_stragglers();
  counters_.stragglers_total += stragglers;

  next.round_us = to_microseconds(adapt_round_time(/*has_stragglers=*/stragglers > 0, now));
  timing_.opened_at = now;
  timing_.half_done_at.reset();

  // If reports arrive but deltas do not, the path to this member may be dropping large packets.
  // This member then moves from the front of the roster to its back.
  if (are_deltas_arriving(next)) timing_.deltas_received_at = now;
  if (now - timing_.deltas_received_at > timeouts_.coordinator_timeout()) {
    std::rotate(next.roster.begin(), next.roster.begin() + 1, next.roster.end());
  }

  // The first member of the roster coordinates. After that move, or if this member is leaving, the
  // commit therefore hands the rounds over.
  const PeerId next_coordinator = next.coordinator();
  const bool hands_over = next_coordinator != self_;
  if (hands_over) ++next.term;

  const bool is_sent = broadcast_commit(std::move(next), now, out);
  if (is_sent && hands_over) {
    set_coordinator(next_coordinator, commit_.term, "the previous coordinator handed over", now,
                    out);
  }
}

/// Numbers `commit`, applies it, and sends it to all live members. Returns false, and sends
/// nothing, if apply() fails.
bool Rounds::broadcast_commit(RoundCommit commit, Instant now, RunOutbox& out) {
  commit.number = std::max(commit.number, newest().number) + 1;

  // This member may have applied more deltas under another coordinator. Include these deltas, so
  // that the others catch up.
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
