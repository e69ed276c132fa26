#include "sgd/cluster/end/departure.hpp"

#include <cassert>

namespace hogwild::sgd {

DepartureOutcome decide_departure(const RunContext& run, Instant now) {
  assert(run.lifecycle().presence() == Lifecycle::Presence::kLeaving &&
         !run.lifecycle().has_workers());
  const Peers& peers = run.peers();
  const bool has_timed_out =
      now - run.lifecycle().leaving_since() > run.timeouts().extended(kLeaveTimeout);
  const bool has_successor = peers.any_in_run([&](const Peer& peer) {
    const Heartbeat& heartbeat = peer.heartbeat;
    return heartbeat.running && heartbeat.knows_receiver_leaves && !heartbeat.is_leaving &&
           !is_clearly_ahead(run.updates(), heartbeat.running->updates);
  });
  if (has_successor) {
    return has_timed_out || run.mode().has_handed_over() ? DepartureOutcome::kHandedOver
                                                         : DepartureOutcome::kPending;
  }
  const bool awaits_peer = peers.any_in_run([&](const Peer& peer) {
    if (!peer.heartbeat.is_leaving) return true;
    const auto& running = peer.heartbeat.running;
    return running && (running->has_workers ||
                       run.replica().cumulative_ack(running->origin) < running->last_seq);
  });
  return has_timed_out || (!awaits_peer && run.is_acknowledged_by_all())
             ? DepartureOutcome::kLastOut
             : DepartureOutcome::kPending;
}

}  // namespace hogwild::sgd
