#include "sgd/cluster/end/departure.hpp"

#include <cassert>

namespace hogwild::sgd {

// Decides whether this member may finish leaving. If no other member is staying to keep the model,
// this member is the last to leave, and must save the model itself.
DepartureOutcome decide_departure(const LocalMember& local, const RunState& state,
                                  const CommitPolicy& commits, Instant now) {
  assert(local.lifecycle().presence() == Lifecycle::Presence::kLeaving &&
         !local.lifecycle().has_workers());
  const Peers& peers = local.peers();
  const bool has_timed_out =
      now - local.lifecycle().leaving_since() > local.timeouts().extended(kLeaveTimeout);

  // If a member with an up-to-date model stays, go as soon as the last deltas are handed over. That
  // member must already know of this leave, or two leaving members could rely on each other.
  const bool has_successor = peers.any_in_run([&](const Peer& peer) {
    const Heartbeat& heartbeat = peer.heartbeat;
    return heartbeat.running && heartbeat.knows_receiver_leaves && !heartbeat.is_leaving &&
           !is_clearly_ahead(state.updates(), heartbeat.running->updates);
  });
  if (has_successor) {
    const bool may_go = has_timed_out || commits.has_handed_over();
    return may_go ? DepartureOutcome::kHandedOver : DepartureOutcome::kPending;
  }

  // Otherwise wait for the members that may yet stay, and for the last deltas of the members that
  // leave too.
  const bool awaits_peer = peers.any_in_run([&](const Peer& peer) {
    if (!peer.heartbeat.is_leaving) return true;
    const auto& running = peer.heartbeat.running;
    return running && (running->has_workers ||
                       state.replica().cumulative_ack(running->origin) < running->last_seq);
  });
  const bool has_exchanged_all =
      !awaits_peer && peers.have_acknowledged(state.replica().self(), state.replica().last_seq());
  return has_timed_out || has_exchanged_all ? DepartureOutcome::kLastOut
                                            : DepartureOutcome::kPending;
}

}  // namespace hogwild::sgd
