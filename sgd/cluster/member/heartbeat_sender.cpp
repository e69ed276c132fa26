#include "sgd/cluster/member/heartbeat_sender.hpp"

#include <algorithm>
#include <cassert>
#include <utility>

namespace hogwild::sgd {
namespace {

// The counts in this file were chosen by hand. They balance the size and number of heartbeats
// against the time that a change takes to reach every member.

/// A heartbeat has version vector entries for this many other origins of live and departed members.
constexpr std::size_t kLiveOriginsPerHeartbeat = 16;
constexpr std::size_t kEndedOriginsPerHeartbeat = 32;
/// A few retired origins rotate too. Otherwise, a member that was cut off while an origin lived and
/// was retired would never learn that it misses deltas.
constexpr std::size_t kRetiredOriginsPerHeartbeat = 4;

/// Chooses the entries of the version vector for the heartbeats of one sweep.
///
/// A full vector in every heartbeat would make each member's traffic quadratic in the cluster's
/// size. The receiver needs only the entries of its own origin and the sender's origin promptly.
/// The other entries rotate, because they only serve to find a source for retransmission and to
/// trim the log.
class VersionVectorRotation {
 public:
  using Entries = std::vector<VersionVectorEntry>;

  VersionVectorRotation(Replica& replica, const Peers& peers, std::size_t first_turn)
      : self_(replica.self()),
        all_(replica.version_vector()),
        retired_(replica.next_retired_entries(kRetiredOriginsPerHeartbeat)),
        turn_(first_turn) {
    for (const VersionVectorEntry& entry : all_) {
      if (entry.origin == self_) continue;
      if (peers.find_owner(entry.origin) != 0) {
        live_.push_back(entry);
      } else {
        ended_.push_back(entry);
      }
    }
  }

  /// Replaces `entries` by the entries for `receiver`.
  void choose(const Peer& receiver, Entries& entries) {
    // A member that may have a checkpoint compares it with the whole vector.
    if (!receiver.has_heartbeat || receiver.heartbeat.has_checkpoint()) {
      entries = all_;  // See Bootstrap::is_checkpoint_ahead_of().
      return;
    }

    entries = retired_;
    const OriginId other = receiver.heartbeat.origin();
    for (const OriginId origin : {self_, other}) {
      const auto entry = std::ranges::lower_bound(all_, origin, {}, &VersionVectorEntry::origin);
      if (entry != all_.end() && entry->origin == origin) entries.push_back(*entry);
    }

    append_slice(live_, kLiveOriginsPerHeartbeat, other, entries);
    append_slice(ended_, kEndedOriginsPerHeartbeat, other, entries);
    ++turn_;
  }

 private:
  /// Appends this turn's `count` entries of `source` to `out`, but not the entry of `except`.
  void append_slice(const Entries& source, std::size_t count, OriginId except, Entries& out) const {
    for (std::size_t i = 0; i < std::min(count, source.size()); ++i) {
      const VersionVectorEntry& entry = source[(turn_ * count + i) % source.size()];
      if (entry.origin != except) out.push_back(entry);
    }
  }

  OriginId self_;
  Entries all_;    ///< All active origins, sorted.
  Entries live_;   ///< The origins of the other live members.
  Entries ended_;  ///< The active origins without a live owner.
  Entries retired_;
  std::size_t turn_;
};

/// Returns Heartbeat::echo_us for `peer`: its last timestamp, plus the time since that arrived.
std::uint64_t compute_echo_us(const Peer& peer, Instant now) {
  if (!peer.has_heartbeat) return 0;
  const auto held_us =
      std::chrono::floor<std::chrono::microseconds>(now - peer.last_heartbeat_at).count();
  return (peer.heartbeat.sent_us + static_cast<std::uint64_t>(held_us)) % ByteReader::kMaxCounter;
}

}  // namespace

void HeartbeatSender::send(Heartbeat heartbeat, std::span<const PeerId> to, Replica* replica,
                           Instant now, RunOutbox& out) {
  heartbeat.number = ++number_;
  heartbeat.sent_us = to_timestamp(now);
  if (to.empty()) return;
  assert(heartbeat.fits_phase());

  std::optional<VersionVectorRotation> rotation;
  if (replica != nullptr) rotation.emplace(*replica, local_.peers(), sweep_count_);

  for (const PeerId id : to) {
    const Peer& peer = *local_.peers().find(id);
    heartbeat.echo_us = compute_echo_us(peer, now);
    heartbeat.knows_receiver_leaves = peer.heartbeat.is_leaving;
    if (rotation) rotation->choose(peer, heartbeat.running->version_vector);

    for (Bytes& fragment : encode_heartbeat(heartbeat)) {
      if (!fragment.empty()) {
        out.datagrams.push_back({id, std::move(fragment)});
      } else if (!std::exchange(has_reported_failure_, true)) {
        out.events.emplace_back(notice::Warning{
            .name = "heartbeat_invalid",
            .fields = {{"reason", "a heartbeat cannot be encoded; please report this bug"}},
            .is_error = true});
      }
    }
  }
}

Instant HeartbeatSender::next_sweep_at(Duration period, Instant now) {
  const auto min_interval =
      std::max<Duration>(kMinSweepInterval, local_.timeouts().queueing_delay());
  const bool can_send_early = (local_.ticks().has_change() && early_budget_.available(now) > 0) ||
                              (local_.ticks().has_step() && step_budget_.available(now) >= 1);
  return last_sweep_at_ + (can_send_early ? std::min(period, min_interval) : period);
}

std::vector<PeerId> HeartbeatSender::begin_sweep(Duration period, Instant now) {
  const bool is_early = now < last_sweep_at_ + period;
  if (is_early && early_budget_.available(now) > 0) {
    early_budget_.spend(static_cast<double>(local_.peers().size()));
  } else if (is_early) {
    step_budget_.spend(1);
  }
  ++sweep_count_;
  last_sweep_at_ = now;

  if (local_.ticks().has_change()) reset_idle_period(now);
  local_.ticks().clear_change();
  return local_.peers().filter([](const Peer&) { return true; });
}

std::chrono::nanoseconds HeartbeatSender::idle_period(Instant now) const {
  constexpr int kRepeatsPerStep = 5;  // Nearly all members receive one of this many heartbeats.
  constexpr int kDormantSlowdown = 15;
  const auto unchanged_for = now - last_change_at_;

  const auto normal_period = local_.timeouts().heartbeat_interval();
  if (unchanged_for < kRepeatsPerStep * normal_period) return normal_period;

  const auto slow_period =
      std::max<std::chrono::nanoseconds>(normal_period, kIdleHeartbeatInterval);
  const bool is_dormant = local_.lifecycle().phase() != Phase::kJoining &&
                          unchanged_for >= kRepeatsPerStep * slow_period;
  return is_dormant ? kDormantSlowdown * slow_period : slow_period;
}

}  // namespace hogwild::sgd
