#include "sgd/cluster/state/election.hpp"

#include "sgd/cluster/state/evaluation.hpp"

namespace hogwild::sgd {
namespace {

/// Returns a rank with the criteria of every election. `peer` is null if `id` is the `local`
/// member.
CoordinatorRank rank_member(const LocalMember& local, PeerId id, const Peer* peer) {
  return {.start_time = peer != nullptr ? peer->start_time : local.start_time(), .id = id};
}

}  // namespace

CoordinatorRank rank_creator(const LocalMember& local, PeerId id) {
  const Peer* const peer = local.peers().find(id);
  CoordinatorRank rank = rank_member(local, id, peer);
  rank.is_unable =
      peer != nullptr ? !peer->heartbeat.job.is_defined : !local.options().defines_job();
  return rank;
}

CoordinatorRank rank_successor(const LocalMember& local, PeerId id) {
  const Peer* const peer = local.peers().find(id);
  if (peer == nullptr) return {};

  CoordinatorRank rank = rank_member(local, id, peer);
  rank.is_missing_test = !peer->heartbeat.has_test;
  return rank;
}

/// The properties of a member that determine its rank in a run.
struct Election::Candidate {
  PeerId id;
  const Peer* peer;  ///< Null for this member.
  std::uint64_t updates;
  bool has_test;
  bool has_train;
  bool lacks_memory;
  bool is_slow;
};

/// Returns the rank of `member`, given the `highest_updates` of any member. Several criteria matter
/// only for the refinement, so they apply only after training has stopped.
CoordinatorRank Election::rank(const Candidate& member, std::uint64_t highest_updates) const {
  const std::optional<PeerId> incumbent = commits_.coordinator();
  const std::optional<FinalRecord>& record = local_.lifecycle().final_record();
  const bool has_stopped = local_.lifecycle().phase() >= Phase::kStopped;

  CoordinatorRank result = rank_member(local_, member.id, member.peer);
  result.is_not_record_author = record && record->coordinator != member.id;
  result.is_unable = has_stopped && !member.has_train;
  result.lacks_memory = has_stopped && member.lacks_memory;
  result.is_behind = has_stopped && is_clearly_ahead(highest_updates, member.updates);
  result.is_missing_test = !member.has_test;
  result.is_missing_train = !member.has_train;
  result.is_slow = member.is_slow;
  result.is_not_incumbent = incumbent && *incumbent != member.id;
  return result;
}

CoordinatorRanking Election::ranking(Instant seen_since) const {
  // Find the most rows that any member's model was trained on, to tell which members are behind.
  std::uint64_t highest_updates = state_.updates();
  for (const auto& [id, peer] : local_.peers().in_run()) {
    if (const auto& running = peer.heartbeat.running) {
      highest_updates = std::max(highest_updates, running->updates);
    }
  }

  const Candidate self{.id = local_.id(),
                       .peer = nullptr,
                       .updates = state_.updates(),
                       .has_test = coverage_.can_evaluate(),
                       .has_train = coverage_.can_train(),
                       .lacks_memory = lacks_memory(local_, state_),
                       .is_slow = is_slow_};
  CoordinatorRanking ranking(rank(self, highest_updates));

  // Peers lists only live members, so a dead coordinator drops out here.
  for (const auto& [id, peer] : local_.peers().in_run()) {
    const Heartbeat& heartbeat = peer.heartbeat;
    if (!heartbeat.running || peer.last_heartbeat_at < seen_since) continue;

    const Candidate other{.id = id,
                          .peer = &peer,
                          .updates = heartbeat.running->updates,
                          .has_test = heartbeat.has_test,
                          .has_train = heartbeat.has_train(),
                          .lacks_memory = heartbeat.running->lacks_memory,
                          .is_slow = heartbeat.running->is_slow};
    ranking.add(rank(other, highest_updates), peer.last_active_at);
  }
  return ranking;
}

bool Election::try_take_task(Instant now, RunOutbox& out) {
  takeover_timer_.restart(local_.lifecycle().state_since());  // Each state has its own tasks.
  const CoordinatorRanking current = ranking();
  const bool is_own_turn =
      takeover_timer_.try_take_task(current, /*is_capable=*/current.has_equal_data(),
                                    local_.timeouts().coordinator_timeout(), now);
  if (!is_own_turn) return false;

  const bool is_takeover = current.members_ahead() > 0;
  if (is_takeover && !has_bypassed(current.coordinator())) {
    bypassed_coordinator_ = current.coordinator();
    out.warn("coordinator_skipped",
             {{"node", bypassed_coordinator_},
              {"reason", "the coordinator made no progress, so this node is taking over"}});
  }
  return true;
}

}  // namespace hogwild::sgd
