// The part of Swim that handles TCP messages, push-pulls, and this node's leave.
//
// A push-pull reconciles the member lists of two nodes:
//
// 1. The initiator sends a summary (id, incarnation and state) of each member that it knows.
// 2. The peer responds with the updates that the initiator needs, and the ids that the peer wants.
// 3. The initiator sends the wanted updates over UDP.

#include <algorithm>
#include <utility>

#include "membership/swim.hpp"

namespace hogwild::membership {

namespace {

// The counts in this file are heuristics: higher values reach more members in one step, but cost
// more packets and memory.

/// Maximum number of seeds that are remembered for reconnects.
constexpr std::size_t kMaxSeeds = 64;
/// Number of members that a leaving node notifies directly if it has more than kMaxLeaveRecipients
/// peers. Gossip reaches the others.
constexpr std::size_t kLargeClusterLeaveRecipients = 20;
/// A new member announces itself directly to this many members, so that all members of a small
/// cluster know each other before a run begins.
constexpr std::size_t kJoinGossipFanout = 8;

}  // namespace

void Swim::join(Endpoint seed, Instant /*now*/) {
  if (seed == members().self().profile.gossip) {
    is_own_seed_ = true;
    return;
  }
  if (view_.has_left() || seed.is_unspecified()) return;

  const bool is_known = std::ranges::count(seeds_, seed, &Seed::endpoint) > 0;
  if (!is_known && seeds_.size() < kMaxSeeds) seeds_.push_back({.endpoint = seed});
  start_push_pull(seed, /*to_id=*/0);
}

void Swim::refresh_from_seed(Instant /*now*/) {
  if (view_.has_left()) return;
  for (const Seed& seed : seeds_) {
    const Member* member = members().find(seed.responder_id);
    if (member != nullptr && member->is_live() && !member->is_self) {
      start_push_pull(member->profile.gossip, seed.responder_id);
      return;
    }
  }
}

bool Swim::is_joined_via(Endpoint seed) const {
  const auto known = std::ranges::find(seeds_, seed, &Seed::endpoint);
  const std::uint64_t responder_id = known == seeds_.end() ? 0 : known->responder_id;
  return std::ranges::any_of(members().all(), [&](const Member& member) {
    return member.is_live() && !member.is_self &&
           (member.short_id() == responder_id || member.profile.gossip == seed);
  });
}

bool Swim::has_joined() const {
  const auto is_reached = [this](const Seed& seed) { return is_joined_via(seed.endpoint); };
  return has_live_peers() && (is_own_seed_ || std::ranges::any_of(seeds_, is_reached));
}

/// Appends `request` to the outbox, and stores `pending` under the returned token until the request
/// ends.
TcpToken Swim::send_tcp_request(const PendingTcpRequest& pending, const TcpMessage& request,
                                Duration timeout) {
  const TcpToken token = ++last_token_;
  TcpRequest outgoing{
      .token = token, .to = pending.to, .bytes = encode(request), .timeout = timeout};
  // A probe asks which process has the address, so any process may respond to it.
  if (request.type != TcpMessageType::kProbe) outgoing.to_id = pending.target;

  view_.counters().bytes_sent_total += outgoing.bytes.size();
  pending_tcp_.emplace(token, pending);
  outbox_.tcp_requests.push_back(std::move(outgoing));
  return token;
}

bool Swim::has_pending_request(TcpPurpose purpose, Endpoint to) const {
  for (const auto& [token, pending] : pending_tcp_) {
    if (pending.purpose == purpose && pending.to == to) return true;
  }
  return false;
}

/// Starts a push-pull with the process at `to`, unless one is in progress. If `to_id` is 0, sends a
/// probe first to learn the id, because a push-pull request must name its recipient.
///
/// In a push-pull, two nodes compare their whole member lists over TCP. The request has a summary
/// (id, state and incarnation) of each member.
void Swim::start_push_pull(Endpoint to, std::uint64_t to_id) {
  if (has_pending_request(TcpPurpose::kPushPull, to)) return;

  PendingTcpRequest pending{.purpose = TcpPurpose::kPushPull, .target = to_id, .to = to};
  if (to_id == 0) {
    send_tcp_request(pending, {.type = TcpMessageType::kProbe}, kPushPullTimeout);
    return;
  }

  TcpMessage request;
  request.type = TcpMessageType::kPushPullRequest;
  request.member = to_id;
  request.summaries = view_.summaries();
  request.updates.push_back(View::make_alive_update(members().self()));

  // A summary cannot carry a leave reason, so such leaves are sent as full updates. The peer
  // applies the updates before the summaries.
  for (const Member& member : members().all()) {
    if (!member.leave_reason.empty()) request.updates.push_back(view_.make_update(member));
  }

  pending.was_alone = !has_live_peers();  // For on_push_pull_response().
  send_tcp_request(pending, request, kPushPullTimeout);
}

/// Continues a push-pull after a probe or a lookup has revealed the id of the process at the
/// address.
void Swim::on_peer_identified(const PendingTcpRequest& pending, std::uint64_t responder) {
  for (Seed& seed : seeds_) {
    if (seed.endpoint == pending.to) seed.responder_id = responder;
  }

  if (responder == members().self().short_id()) {
    is_own_seed_ = true;
  } else {
    start_push_pull(pending.to, responder);
  }
}

std::vector<std::byte> Swim::on_tcp_request(Endpoint from, std::uint64_t sender,
                                            std::span<const std::byte> request, Instant now) {
  view_.counters().bytes_received_total += request.size();
  const auto message = decode_tcp_message(request);
  if (!message || view_.has_left()) return {};

  // Every response names this process. A probe asks for nothing more.
  TcpMessage response;
  response.member = members().self().short_id();
  if (message->type == TcpMessageType::kProbe) {
    response.type = TcpMessageType::kProbeResponse;
  } else if (message->type == TcpMessageType::kLookup) {
    response.type = TcpMessageType::kLookupResponse;
    for (const Member& member : members().all()) {
      if (member.is_live()) response.updates.push_back(View::make_alive_update(member));
    }
  } else if (message->type == TcpMessageType::kPushPullRequest) {
    // Learn from the peer's member list, and respond with the differences that remain.
    response.type = TcpMessageType::kPushPullResponse;
    view_.record_contact(sender, now);
    apply_updates(message->updates, from, sender, /*should_gossip=*/true, now);
    View::ViewDiff difference = view_.reconcile(message->summaries, sender, now);
    response.updates = std::move(difference.updates);
    response.wanted = std::move(difference.wanted);
  } else {
    return {};  // The message is not a request.
  }
  end_step(now);

  std::vector<std::byte> bytes = encode(response);
  view_.counters().bytes_sent_total += bytes.size();
  return bytes;
}

// Continues the work for which this node sent the TCP request `token`. A push-pull is an exchange
// of member lists, and a lookup asks an unknown process which cluster it belongs to.
void Swim::on_tcp_response(TcpToken token,
                           std::expected<std::span<const std::byte>, TcpFailure> response,
                           Instant now) {
  const auto entry = pending_tcp_.extract(token);
  if (entry.empty() || view_.has_left()) return;
  const PendingTcpRequest& pending = entry.mapped();

  if (response) view_.counters().bytes_received_total += response->size();
  const auto message = response ? decode_tcp_message(*response) : std::nullopt;
  const auto has_type = [&](TcpMessageType type) { return message && message->type == type; };
  // The short id of the process that responded to a TCP probe, or 0 if there is none.
  const std::uint64_t responder = has_type(TcpMessageType::kProbeResponse) ? message->member : 0;

  switch (pending.purpose) {
    case TcpPurpose::kPushPull:
      // A push-pull without a target begins with a probe, which asks for the peer's id.
      if (pending.target == 0) {
        if (responder != 0) on_peer_identified(pending, responder);
      } else if (has_type(TcpMessageType::kPushPullResponse) && message->member != 0) {
        on_push_pull_response(pending, *message, now);
      }
      break;

    case TcpPurpose::kLookup:
      if (has_type(TcpMessageType::kLookupResponse) && belongs_to_cluster(*message, pending.to)) {
        on_peer_identified(pending, message->member);
      }
      break;

    case TcpPurpose::kAddressCheck:
      resolve_address_conflicts(pending, responder, now);
      break;

    case TcpPurpose::kProbe:
    case TcpPurpose::kClosedPortCheck:
    case TcpPurpose::kNameChallenge:
      if (responder != 0) {
        on_probe_response(pending, responder, now);
      } else if (!response && response.error() == TcpFailure::kRefused) {
        on_tcp_refused(pending, "TCP connection refused", now);
      } else {
        prober_.on_tcp_failed(token, now);
      }
      break;
  }
  end_step(now);
}

/// Handles the response of the process `responder` to a TCP probe. It proves that the target is
/// alive only if the responder is the target.
void Swim::on_probe_response(const PendingTcpRequest& pending, std::uint64_t responder,
                             Instant now) {
  if (responder != pending.target) {
    on_tcp_refused(pending, "another process responds at its address", now);
    return;
  }

  view_.record_contact(responder, now);
  const bool is_challenged = challenge_ && challenge_->target == responder;
  if (pending.purpose == TcpPurpose::kNameChallenge && is_challenged) report_name_conflict();

  if (prober_.finish(responder)) {
    ++view_.counters().probes_tcp_total;
    on_probe_succeeded(now);
  }
}

/// Applies the peer's updates, and sends the updates that the peer wants. The updates from this
/// node's first push-pull are not gossiped, because the cluster already knows them.
void Swim::on_push_pull_response(const PendingTcpRequest& pending, const TcpMessage& response,
                                 Instant now) {
  const bool is_first = pending.was_alone && !has_live_peers();

  // The contact is recorded again afterwards, because the updates may add the peer to the table.
  view_.record_contact(response.member, now);
  apply_updates(response.updates, pending.to, response.member, /*should_gossip=*/!is_first, now);
  view_.record_contact(response.member, now);

  // Announce this node to the cluster that it has just joined.
  if (is_first && has_live_peers()) {
    view_.rumors().enqueue(View::make_alive_update(members().self()));
    gossip(kJoinGossipFanout, now);
  }

  std::vector<MemberUpdate> wanted;
  for (const std::uint64_t id : response.wanted) {
    std::ranges::move(view_.make_full_updates(id), std::back_inserter(wanted));
  }
  send_updates(wanted, pending.to, response.member);
}

/// Sends updates in as many packets as needed. A later digest mismatch repairs any lost packet.
void Swim::send_updates(const std::vector<MemberUpdate>& updates, Endpoint to,
                        std::uint64_t to_id) {
  constexpr std::size_t kHeaderBytes = 1;  // The packet type.
  Packet packet{.type = PacketType::kGossip};
  std::size_t size = kHeaderBytes;

  for (const MemberUpdate& update : updates) {
    std::vector<std::byte> bytes;
    append(bytes, update);
    if (size + bytes.size() > kMaxPayloadBytes) {
      send(packet, to, to_id);
      packet.updates.clear();
      size = kHeaderBytes;
    }
    size += bytes.size();
    packet.updates.push_back(update);
  }

  if (!packet.updates.empty()) send(packet, to, to_id);
}

/// Compares `digest`, the hash of the sender's member list, with this node's hash. Starts a
/// push-pull (an exchange of the full lists) if they keep differing although there is nothing left
/// to gossip. If the sender is dead in this view, a network partition has healed, and the push-pull
/// starts without that wait.
void Swim::compare_digest(std::uint64_t digest, std::uint64_t sender, Endpoint from, Instant now) {
  if (view_.has_left()) return;

  const Member* member = members().find(sender);
  const bool is_marked_dead = member != nullptr && member->state == MemberState::kDead;
  if (!is_marked_dead) {
    // Views normally differ while gossip is still spreading a change.
    const bool is_settled =
        view_.rumors().empty() && now - view_.last_change() >= kDigestMismatchTimeout;
    if (digest == members().view_digest() || !is_settled) return;

    // Wait until the mismatch has lasted. A change of this view restarts the timer. A matching
    // digest does not, because it may come from this side of a partition.
    if (mismatch_since_ == kNever || mismatch_since_ < view_.last_change()) mismatch_since_ = now;
    if (now - mismatch_since_ < kDigestMismatchTimeout) return;
  }

  // Limit the rate of push-pulls.
  if (now < next_push_pull_) return;
  std::uniform_int_distribution<Duration::rep> jitter(0, kMinPushPullInterval.count() / 4);
  next_push_pull_ = now + kMinPushPullInterval + Duration(jitter(random_));

  mismatch_since_ = kNever;
  start_push_pull(member != nullptr ? member->profile.gossip : from, sender);
}

void Swim::leave(Instant now) {
  if (view_.has_left()) return;

  const std::size_t others = members().counts().live() - 1;
  const std::size_t recipients =
      others <= kMaxLeaveRecipients ? others : kLargeClusterLeaveRecipients;
  LeaveProgress& progress = leave_.emplace(LeaveProgress{});
  progress.unacked = pick_random_members(/*worst_state=*/MemberState::kSuspect, recipients);
  progress.sequence = prober_.next_sequence();
  progress.deadline = now + kLeaveTimeout;
  progress.next_send = now;

  view_.leave(now, std::move(leave_reason_));
  advance_leave(now);
  end_step(now);
}

bool Swim::is_leave_complete(Instant now) const {
  return leave_ &&
         (leave_->acks >= kRequiredLeaveAcks || leave_->unacked.empty() || leave_->deadline <= now);
}

/// Sends this node's leave to the recipients that have not acked it, if a transmission is due.
void Swim::advance_leave(Instant now) {
  if (now < leave_->next_send) return;

  for (const std::uint64_t id : leave_->unacked) {
    const Packet leave{.type = PacketType::kLeave,
                       .sequence = leave_->sequence,
                       .updates = {view_.make_update(members().self())}};
    if (const Member* member = members().find(id)) send(leave, member->profile.gossip, id);
  }
  leave_->next_send = is_leave_complete(now) ? kNever : now + kLeaveResendInterval;
}

}  // namespace hogwild::membership
