#include "daemon/node/services/coordinator_monitor.hpp"

#include <algorithm>
#include <string>

namespace hogwild::daemon {

void CoordinatorMonitor::on_election(const sgd::notice::CoordinatorChanged& election) {
  const std::string name = context_.members().name(election.coordinator.bits);
  announce(election.coordinator,
           {{"name", name}, {"term", election.term}, {"reason", election.reason}});
}

void CoordinatorMonitor::observe(sgd::PeerId current) {
  const sgd::Run& run = context_.run();
  if (current == 0 || run.round_status() || run.final_record()) return;

  if (coordinator_ != 0 && current != coordinator_) {
    const bool is_previous_self = coordinator_.bits == context_.id.short_id();
    const bool is_previous_gone = !is_previous_self && !run.peer_status(coordinator_, Clock::now());
    // The ranking also moves while the first heartbeats or the last deltas of the run arrive.
    const bool is_ranking_settled = has_ranked_all_peers_ && run.phase() == sgd::Phase::kTraining;

    if (is_previous_gone || is_ranking_settled) {
      const std::string name = context_.members().name(current.bits);
      const char* const reason =
          is_previous_gone ? "the previous coordinator is gone" : "elected by ranking";
      announce(current, {{"name", name}, {"reason", reason}});
    }
  }

  coordinator_ = current;
  if (!has_ranked_all_peers_) {
    const auto peers = run.list_peers(Clock::now());
    has_ranked_all_peers_ = std::ranges::all_of(peers, &sgd::PeerStatus::has_run);
  }
}

void CoordinatorMonitor::announce(sgd::PeerId peer, std::initializer_list<LogField> fields) {
  context_.log.event(LogLevel::kEvaluations, "coordinator", fields);
  if (coordinator_ != 0 && peer != coordinator_) {
    timeline_.record_event("coordinator", context_.members().name(peer.bits), /*detail=*/"");
  }
  coordinator_ = peer;
}

}  // namespace hogwild::daemon
