#include "sgd/run/steps/departure.hpp"

namespace hogwild::sgd {

DepartureOutcome decide_departure(const RunContext& run, Instant now) {
  const Peers& peers = run.peers();
  const bool has_timed_out =
      now - run.lifecycle().leaving_since() > run.timeouts().extended(kLeaveTimeout);
  const bool has_successor = peers.any_in_run([&](const Peer& peer) {
    const Heartbeat& heartbeat = peer.heartbeat;
    return heartbeat.phase >= Phase::kTraining && heartbeat.knows_receiver_leaves &&
           !heartbeat.is_leaving && !is_clearly_ahead(run.updates(), heartbeat.updates);
  });
  if (has_successor) {
    return has_timed_out || run.mode().has_handed_over() ? DepartureOutcome::kHandedOver
                                                         : DepartureOutcome::kPending;
  }
  const bool awaits_peer = peers.any_in_run([&](const Peer& peer) {
    const Heartbeat& heartbeat = peer.heartbeat;
    return !heartbeat.is_leaving || heartbeat.has_workers ||
           run.replica().cumulative_ack(heartbeat.origin) < heartbeat.last_seq;
  });
  return has_timed_out || (!awaits_peer && run.is_acknowledged_by_all())
             ? DepartureOutcome::kLastOut
             : DepartureOutcome::kPending;
}

}  // namespace hogwild::sgd
