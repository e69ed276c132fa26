#include "membership/swim.hpp"

#include <algorithm>
#include <cassert>
#include <utility>

namespace hogwild::membership {

namespace {

Duration random_up_to(Duration limit, RandomEngine& random) {
  return Duration(std::uniform_int_distribution<Duration::rep>(0, limit.count())(random));
}

}  // namespace

Swim::Swim(SwimConfig config, Profile self, std::uint64_t seed, Instant now)
    : random_(seed),
      view_(config, std::move(self), now, outbox_.events),
      prober_(static_cast<std::uint32_t>(random_())),
      next_probe_round_(now + random_up_to(kProbeInterval, random_)),
      next_gossip_(now),
      next_push_pull_(now),
      last_response_(now) {
  assert(is_valid(members().self().profile));
}

void Swim::on_tick(Instant now) {
  // Detect failures. A node that has left only has to announce its leave.
  if (!view_.has_left()) {
    while (const auto step = prober_.advance(now)) handle_step(*step, now);
    advance_relays(now);
    view_.on_tick(now);
    if (challenge_) advance_name_challenge(now);
    if (next_probe_round_ <= now && has_live_peers()) start_probe_round(now);
    if (reconnect_.next <= now) reconnect(now);
  }

  if (leave_) advance_leave(now);
  if (next_gossip_ <= now && !view_.rumors().empty()) gossip(kGossipFanout, now);
  end_step(now);
}

Instant Swim::next_deadline() const {
  Instant next = kNever;
  if (!view_.rumors().empty()) next = next_gossip_;
  if (leave_) next = std::min(next, leave_->next_send);
  if (view_.has_left()) return next;

  // The timers of failure detection run only while this node is a member.
  next = std::min({next, prober_.next_deadline(), view_.next_deadline(), reconnect_.next});
  for (const Relay& relay : relays_) next = std::min(next, relay.deadline);
  if (has_live_peers()) next = std::min(next, next_probe_round_);
  if (challenge_) next = std::min({next, challenge_->next_ping, challenge_->deadline});
  return next;
}

void Swim::on_host_resumed(Instant now) {
  if (!view_.has_left()) {
    // Acks and refutations could not arrive during the suspend, so their absence proves nothing.
    view_.health().record_failure();
    view_.postpone_suspicions(now);
    for (const Probe& probe : prober_.finish_all()) {
      ++view_.counters().probes_late_total;
      start_probe(probe.target, now);
    }
  }
  end_step(now);
}

void Swim::record_contact(std::uint64_t short_id, Instant now) {
  view_.record_contact(short_id, now);
}

bool Swim::remove(std::uint64_t short_id, Instant now) {
  const bool is_removed = !view_.has_left() && view_.remove(short_id, now);
  if (is_removed) gossip(kGossipFanout, now);
  end_step(now);
  return is_removed;
}

void Swim::set_leave_reason(std::vector<std::byte> leave_reason) {
  assert(leave_reason.size() <= kMaxLeaveReasonBytes);
  leave_reason_ = std::move(leave_reason);
}

void Swim::set_profile(Profile profile, Instant now) {
  assert(is_valid(profile));
  view_.set_profile(std::move(profile), now);
  gossip(kGossipFanout, now);
  end_step(now);
}

bool Swim::has_live_peers() const { return members().counts().live() > 1; }

/// Updates the reconnect schedule after an input has been handled.
void Swim::end_step(Instant now) {
  // A dead member may be behind a partition, and a seed may start late, or leave and start again.
  // So each death, leave and new seed restarts the reconnect backoff.
  const std::uint64_t causes = counters().departures_total + seeds_.size();
  if (causes != reconnect_.causes) {
    reconnect_.causes = causes;
    reconnect_.interval = kMinReconnectInterval;
    reconnect_.next = std::min(reconnect_.next, now + reconnect_.interval);
  }
}

}  // namespace hogwild::membership
