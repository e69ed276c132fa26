// The part of NodeCore that adopts the cluster name of a seed.
//
// The name is part of every envelope and of every derived key, so a node that does not know it
// cannot send an ordinary request. It therefore asks for the name first, with an empty request
// under the empty name, which no cluster can have. The response holds the name. Both messages pass
// through a SecureChannel of their own, so with a key, only a holder of the key can read the name
// or supply one.
//
// The name stays open until the node accepts a message from another node under it, or has a run.
// The first request to a new peer is a probe, which changes no member table, and the name is fixed
// as soon as its response arrives. So a node is never listed by members of two clusters.

#include <algorithm>
#include <utility>

#include "daemon/core/node_core.hpp"

namespace hogwild::daemon {

void NodeCore::join_and_adopt_name(Endpoint seed, Instant now, NodeOutbox& out) {
  if (!is_name_open_) return join(seed, now, out);
  if (std::ranges::count(open_seeds_, seed) == 0) open_seeds_.push_back(seed);
  const bool is_asking = std::ranges::any_of(pending_tcp_, [&](const auto& entry) {
    return entry.second.asks_for_name && entry.second.to == seed;
  });
  if (is_asking) return;
  Bytes message;
  if (!name_channel_.encrypt_request(Channel::kMembership, 0, {}, message))
    ++traffic_.encrypt_failures_total;
  pending_tcp_[++last_token_] = {.channel = Channel::kMembership,
                                 .token = 0,
                                 .to = seed,
                                 .header = SecureChannel::request_header(message),
                                 .asks_for_name = true};
  constexpr std::uint32_t kMaxResponseBytes = 256;
  out.tcp_requests.push_back(
      {last_token_, seed, std::move(message), membership::kPushPullTimeout, kMaxResponseBytes});
}

std::expected<Bytes, RefusalReason> NodeCore::answer_name_request(
    std::span<const std::byte> request) {
  const auto decrypted = name_channel_.decrypt_request(request);
  if (!decrypted) return std::unexpected(decrypted.error());
  Bytes response;
  if (!name_channel_.encrypt_response(SecureChannel::request_header(request), Channel::kMembership,
                                      decrypted->envelope.sender,
                                      std::as_bytes(std::span(channel_.cluster())), response)) {
    ++traffic_.encrypt_failures_total;
  }
  return response;
}

void NodeCore::on_name_response(const InFlightRequest& request, std::span<const std::byte> response,
                                Instant now, NodeOutbox& out) {
  if (const auto hint = decode_hint(response); hint && hint->requester == self_) {
    // A release that cannot tell its name may still have the same name.
    if (hint->reason == RefusalReason::kOtherCluster) return join(request.to, now, out);
    return on_hint(*hint, request.to, now, out);
  }
  const auto decrypted = name_channel_.decrypt_response(request.header, response);
  if (!decrypted) return record_refusal(decrypted.error(), request.to, now, out);
  std::string name(reinterpret_cast<const char*>(decrypted->payload.data()),
                   decrypted->payload.size());
  if (!membership::is_valid_name(name)) {
    return record_refusal(RefusalReason::kWrongProtocol, request.to, now, out);
  }
  if (run_.spec() != nullptr || is_leaving_) fix_cluster_name(now, out);
  if (is_name_open_ && name != channel_.cluster()) {
    channel_.set_cluster(name);
    out.adoptions.push_back({std::move(name), request.to});
  }
  join(request.to, now, out);
}

void NodeCore::fix_cluster_name(Instant now, NodeOutbox& out) {
  is_name_open_ = false;
  // From now on the membership protocol retries these seeds, including those that are down.
  for (const Endpoint& seed : std::exchange(open_seeds_, {})) join(seed, now, out);
}

}  // namespace hogwild::daemon
