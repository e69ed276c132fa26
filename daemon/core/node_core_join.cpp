// The part of NodeCore that adopts the cluster name of a seed.
//
// The name is part of every envelope and of every derived key, so a node that does not know it
// cannot send an ordinary request. It therefore asks for the name first, with an empty request
// under the empty name, which no cluster can have. The response holds the name. With a key, TLS
// ensures that only a holder of the key can read the name or supply one.
//
// The name stays open until the node accepts a message from another node under it, or has a run.
// The first request to a new peer is a probe, which changes no member table, and the name is fixed
// as soon as its response arrives. So a node is never listed by members of two clusters.

#include <algorithm>
#include <utility>

#include "daemon/core/node_core.hpp"

namespace hogwild::daemon {

void NodeCore::join_and_adopt_name(Endpoint seed, Instant now) {
  if (!is_name_open_) {
    join(seed, now);
    return;
  }

  if (std::ranges::count(open_seeds_, seed) == 0) open_seeds_.push_back(seed);
  const bool is_asking = std::ranges::any_of(pending_tcp_, [&](const auto& entry) {
    return entry.second.asks_for_name && entry.second.to == seed;
  });
  if (is_asking) return;

  send_tcp_request({.channel = Channel::kMembership, .to = seed, .asks_for_name = true},
                   /*recipient=*/0, /*message=*/{}, membership::kPushPullTimeout);
}

/// Adopts the cluster name in a seed's response if this node's name is still open, and then joins
/// the seed.
void NodeCore::on_name_response(Endpoint seed, std::span<const std::byte> payload, Instant now) {
  std::string name(reinterpret_cast<const char*>(payload.data()), payload.size());
  if (!membership::is_valid_name(name)) {
    record_refusal(RefusalReason::kWrongProtocol, seed, now);
    return;
  }

  if (run_.spec() != nullptr || is_leaving_) freeze_cluster_name(now);
  if (is_name_open_ && name != channel_.cluster()) {
    channel_.set_cluster(name);
    outbox_.adoptions.push_back({std::move(name), seed});
  }
  join(seed, now);
}

void NodeCore::freeze_cluster_name(Instant now) {
  is_name_open_ = false;
  // From now on the membership protocol retries these seeds, including those that are down.
  const std::vector<Endpoint> seeds = std::exchange(open_seeds_, {});
  for (const Endpoint& seed : seeds) join(seed, now);
}

}  // namespace hogwild::daemon
