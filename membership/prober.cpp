#include "membership/prober.hpp"

#include <algorithm>
#include <utility>

namespace hogwild::membership {
namespace {

/// Returns true if the probe's timer fired so late that an ack may still be waiting in the socket.
/// Such a probe says nothing about its target.
bool is_late(const Probe& probe, Instant now) {
  const Duration tolerance = std::max<Duration>(probe.timeout, std::chrono::milliseconds(50));
  return now - probe.deadline > tolerance;
}

}  // namespace

// Picks the live peer that has gone longest without being heard or probed, or 0 if there is none.
std::uint64_t next_to_probe(const MemberTable& table, RandomEngine& random) {
  std::uint64_t chosen = 0;
  Instant oldest = kNever;
  std::size_t ties = 0;

  for (const Member& member : table.all()) {
    if (member.is_self || !member.is_live()) continue;
    const Instant since = std::max(member.last_contact, member.last_probed);
    if (since > oldest) continue;

    if (since < oldest) {
      oldest = since;
      ties = 0;
    }

    // Reservoir sampling: the k-th tied member replaces the choice with probability 1 / k, which
    // gives all tied members the same chance.
    ++ties;
    std::uniform_int_distribution<std::size_t> draw(1, ties);
    if (draw(random) == 1) chosen = member.short_id();
  }
  return chosen;
}

std::optional<std::uint32_t> Prober::start(std::uint64_t target, Duration timeout, Instant now) {
  const bool is_probed = std::ranges::count(probes_, target, &Probe::target) > 0;
  if (is_probed || probes_.size() >= kMaxProbes) return std::nullopt;

  Probe& probe = probes_.emplace_back();
  probe.target = target;
  probe.sequence = next_sequence();
  probe.started = now;
  probe.timeout = timeout;
  probe.deadline = now + timeout;
  return probe.sequence;
}

std::optional<Probe> Prober::on_ack(std::uint32_t sequence, std::uint64_t sender) {
  Probe* probe = find_by_sequence(sequence);
  if (probe == nullptr || probe->target != sender) return std::nullopt;
  return remove(*probe);
}

std::optional<Probe> Prober::on_relayed_ack(std::uint32_t sequence, std::uint64_t helper) {
  Probe* probe = find_by_sequence(sequence);
  if (probe == nullptr || std::ranges::count(probe->helpers, helper) == 0) return std::nullopt;
  return remove(*probe);
}

bool Prober::on_nack(std::uint32_t sequence, std::uint64_t helper, Instant now) {
  Probe* probe = find_by_sequence(sequence);
  if (probe == nullptr || std::ranges::count(probe->helpers, helper) == 0) return false;

  if (std::ranges::count(probe->nacks, helper) == 0) probe->nacks.push_back(helper);
  shorten_if_all_failed(*probe, now);
  return true;
}

void Prober::on_indirect_started(std::uint32_t sequence, std::vector<std::uint64_t> helpers,
                                 TcpToken tcp_token) {
  Probe* probe = find_by_sequence(sequence);
  if (probe == nullptr) return;
  probe->helpers = std::move(helpers);
  probe->tcp_token = tcp_token;
}

void Prober::on_tcp_failed(TcpToken tcp_token, Instant now) {
  const auto probe = std::ranges::find(probes_, tcp_token, &Probe::tcp_token);
  if (probe == probes_.end()) return;
  probe->tcp_failed = true;
  shorten_if_all_failed(*probe, now);
}

std::optional<Probe> Prober::finish(std::uint64_t target) {
  const auto probe = std::ranges::find(probes_, target, &Probe::target);
  if (probe == probes_.end()) return std::nullopt;
  return remove(*probe);
}

// Advances one probe whose timer has expired. A probe without an ack passes through three stages: a
// ping, a second ping, and then pings through other members, during which direct pings go on.
std::optional<Prober::Step> Prober::advance(Instant now) {
  const auto due = std::ranges::find_if(
      probes_, [&](const Probe& p) { return std::min(p.deadline, p.next_ping) <= now; });
  if (due == probes_.end()) return std::nullopt;

  // If this node itself was stalled, the missing ack says nothing about the target.
  if (is_late(*due, now)) return Step{StepType::kLate, remove(*due)};

  // If the stage has not ended, only the next direct ping of the indirect stage is due.
  if (due->deadline > now) {
    due->next_ping = now + std::max(kMinPingInterval, due->timeout);
    return Step{StepType::kResend, *due};
  }

  // The stage has ended without an ack. Escalate, or fail if it was the last stage.
  switch (due->stage) {
    case Probe::Stage::kDirect:
      due->stage = Probe::Stage::kResent;
      due->deadline = now + due->timeout;
      return Step{StepType::kResend, *due};
    case Probe::Stage::kResent:
      due->stage = Probe::Stage::kIndirect;
      due->deadline = now + std::max(kIndirectProbeTimeout, 4 * due->timeout);
      due->next_ping = now + std::max(kMinPingInterval, due->timeout);
      return Step{StepType::kStartIndirect, *due};
    case Probe::Stage::kIndirect:
      break;
  }
  return Step{StepType::kFailed, remove(*due)};
}

Instant Prober::next_deadline() const {
  Instant next = kNever;
  for (const Probe& probe : probes_) next = std::min({next, probe.deadline, probe.next_ping});
  return next;
}

Probe* Prober::find_by_sequence(std::uint32_t sequence) {
  const auto probe = std::ranges::find(probes_, sequence, &Probe::sequence);
  return probe == probes_.end() ? nullptr : &*probe;
}

/// Shortens the indirect stage once all helpers have sent nacks. The last ping gets one more ack
/// timeout, or three if the TCP probe is still pending. Without helpers, a pending TCP probe gets
/// the full time.
void Prober::shorten_if_all_failed(Probe& probe, Instant now) {
  if (probe.stage != Probe::Stage::kIndirect || probe.nacks.size() < probe.helpers.size()) return;
  if (probe.helpers.empty() && !probe.tcp_failed) return;

  const int round_trips = probe.tcp_failed ? 1 : 3;
  probe.deadline = std::min(probe.deadline, now + round_trips * probe.timeout);
}

/// Removes `probe` from probes_ and returns it. The last probe moves into the gap.
Probe Prober::remove(Probe& probe) {
  if (&probe != &probes_.back()) std::swap(probe, probes_.back());
  Probe removed = std::move(probes_.back());
  probes_.pop_back();
  return removed;
}

}  // namespace hogwild::membership
