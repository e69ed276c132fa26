#include "daemon/core/node_core.hpp"

#include <algorithm>
#include <chrono>
#include <cstring>
#include <functional>
#include <string_view>

#include "daemon/os/exit_code.hpp"
#include "sgd/base/mix64.hpp"

namespace hogwild::daemon {
namespace {

// The limits in this file are heuristics. They leave room for a healthy cluster, and bound the
// memory, traffic and waiting that faulty peers can cause.

using membership::Swim;

/// Returns a nonzero hash of a member's name that is the same on all nodes and in all runs.
std::uint64_t hash_member_name(std::string_view name) {
  std::uint64_t hash = 0xcbf29ce484222325U;  // 64-bit FNV-1a.
  for (const char c : name) hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3U;
  return sgd::mix64(hash) | 1U;
}

sgd::RunOptions with_name(sgd::RunOptions run, std::string_view name) {
  run.name = name;
  run.name_key = hash_member_name(name);
  return run;
}

/// The time in which a member must accept a request of the run. The body may come much later.
constexpr std::chrono::seconds kTransferAcceptTimeout{10};
/// At this number of peers, the traffic statistics of peers that are no longer live are evicted.
constexpr std::size_t kMaxTrackedPeers = 2048;
constexpr double kMaxHintsPerSecond = 20;
constexpr std::size_t kMaxRefusedByEntries = 16;
constexpr std::chrono::minutes kRefusalReportInterval{1};
constexpr std::chrono::minutes kRefusedByLifetime{1};  // Counted from the last hint.

/// Returns true for a nack or a retransmitted delta. Both may be dropped, because nacks repeat.
bool is_repair(const sgd::PeerDatagram& datagram) {
  const auto type = static_cast<sgd::MessageType>(datagram.bytes.front());
  return type == sgd::MessageType::kDelta || type == sgd::MessageType::kNack;
}

/// The leave reason of a member that has confirmed a result. Like every leave reason, it starts
/// with an exit code, which here is always kDone.
struct FinishNotice {
  sgd::ResultId result;

  friend void code(sgd::Codec& codec, FinishNotice& notice) {
    codec.tag(std::uint8_t{kDone});
    codec.fixed(notice.result.job_key, notice.result.record);
    codec.flags(notice.result.has_withdrawn_confirmation);
  }
};

/// Returns the peers that the run needs to know: the members that are live, lost or left. An
/// unreachable member remains lost even after it has exited, because it may have another result.
std::vector<sgd::MemberView> list_members_for_run(const membership::MemberTable& table,
                                                  const Reachability& reachability) {
  std::vector<sgd::MemberView> members;
  for (const membership::Member& member : table.all()) {
    const bool is_unreachable = reachability.is_unreachable(member.short_id());
    const bool is_lost = member.is_lost || is_unreachable;
    const bool has_left = member.state == membership::MemberState::kLeft && !is_unreachable;
    if (member.is_self || !(member.is_live() || is_lost || has_left)) continue;

    // A leave reason starts with the exit code. `has_failed` is for a refusal or invalid input. It
    // excludes kFailed, a fault of the machine, which the run treats like a death.
    const auto finish = sgd::decode<FinishNotice>(member.leave_reason);
    const bool has_failed = !finish && !member.leave_reason.empty() &&
                            member.leave_reason.front() != std::byte{kFailed};
    members.push_back({.id = sgd::PeerId(member.short_id()),
                       .start_time = member.profile.start_time_unix_ms,
                       .name_key = hash_member_name(member.profile.name),
                       .is_lost = is_lost,
                       .has_left = has_left,
                       .name = member.profile.name,
                       .has_failed = has_failed,
                       .result = finish ? std::optional(finish->result) : std::nullopt});
  }
  return members;
}

/// Returns true for the events by which a member moves between alive, suspect and dead.
bool is_liveness_change(membership::MemberEventType type) {
  using Type = membership::MemberEventType;
  return type == Type::kSuspected || type == Type::kRefuted || type == Type::kFailed ||
         type == Type::kReturned;
}

/// Returns true if `datagram` can become the last segment of `batch`.
bool can_extend_datagram_batch(const OutgoingDatagrams& batch, const OutgoingDatagrams& datagram) {
  if (datagram.size > batch.segment_bytes) return false;
  const bool has_only_full_segments = batch.size % batch.segment_bytes == 0;
  const bool is_adjacent = batch.begin + batch.size == datagram.begin;
  return has_only_full_segments && is_adjacent;
}

}  // namespace

NodeCore::NodeCore(NodeCoreOptions options, Instant now)
    : self_(options.self.id.short_id()),
      channel_(options.cluster, self_, options.keys),
      is_name_open_(options.adopts_cluster_name),
      swim_(options.swim, options.self, options.random_seed, now),
      reachability_(now),
      // An arbitrary constant gives the run other random numbers than Swim.
      run_(with_name(options.run, options.self.name), sgd::PeerId(self_),
           options.self.start_time_unix_ms, options.random_seed ^ 0x5bd1e9955bd1e995U, now),
      congestion_(options.max_bytes_per_second, now),
      hint_limiter_(kMaxHintsPerSecond, kMaxHintsPerSecond) {}

// ── Input ──

void NodeCore::on_datagram(Endpoint from, std::span<const std::byte> datagram, Instant now) {
  const auto decrypted = channel_.decrypt_datagram(datagram);
  if (!decrypted) {
    record_refusal(decrypted.error(), from, now);
    return;
  }

  const std::uint64_t sender = decrypted->envelope.sender;
  traffic_.received_bytes_total += datagram.size();
  if (sender == self_) return;
  freeze_cluster_name(now);

  if (decrypted->envelope.channel == Channel::kMembership) {
    trace(Direction::kReceived, sender, Channel::kMembership, Carrier::kDatagram,
          decrypted->payload);
    call_swim(now, &Swim::on_packet, from, sender, decrypted->payload);
  } else {
    on_run_datagram(from, *decrypted, datagram.size(), now);
  }
}

/// Counts a decrypted datagram of the training run and passes it to the run, if its sender is a
/// live, reachable member.
void NodeCore::on_run_datagram(Endpoint from, const DecryptedMessage& message,
                               std::size_t datagram_bytes, Instant now) {
  const std::uint64_t sender = message.envelope.sender;
  const membership::Member* member = swim_.members().find(sender);
  if (member == nullptr) strangers_.record(sender, now, run_.local().timeouts().queueing_delay());
  if (member == nullptr || !member->is_live()) return;
  swim_.record_contact(sender, now);
  reachability_.record_datagram(now);

  PeerTraffic& peer = peers_[sender];
  ++peer.datagrams_received_total;
  peer.last_received = now;
  ++traffic_.delta_datagrams_received_total;
  traffic_.delta_bytes_received_total += datagram_bytes;

  // A datagram for this node alone ends with counters for congestion control. Strip them off.
  auto payload = message.payload;
  const bool is_unicast = message.envelope.recipient != 0;
  if (is_unicast) {
    UnicastTrailer trailer;
    if (payload.size() < sizeof trailer) {
      record_refusal(RefusalReason::kTruncated, from, now);
      return;
    }
    std::memcpy(&trailer, payload.last(sizeof trailer).data(), sizeof trailer);
    payload = payload.first(payload.size() - sizeof trailer);

    // A receipt says how many datagrams were sent and how many arrived. Prepare the receipt that
    // goes back to the peer, and record the peer's receipt for the datagrams of this node.
    if (trailer.receipt.arrived != peer.delivery.total().arrived) {
      reachability_.record_receipt(sender, now);
    }
    peer.receipt = {.sent = trailer.sent,
                    .arrived = static_cast<std::uint32_t>(peer.datagrams_received_total)};
    const double delivered_bytes = peer.delivery.on_receipt(trailer.receipt);
    congestion_.on_delivered(delivered_bytes);
  }

  if (reachability_.is_unreachable(sender)) return;
  trace(Direction::kReceived, sender, Channel::kReplication, Carrier::kDatagram, payload);
  call_run(now, &sgd::Run::on_datagram, sgd::PeerId(sender), payload);
}

std::expected<Envelope, RefusalReason> NodeCore::check_head(std::string_view cluster,
                                                            std::span<const std::byte> head,
                                                            bool has_key) const {
  using enum RefusalReason;
  const auto envelope = decode_envelope(head, hash_cluster_name(cluster), self_);
  if (envelope && envelope->is_encrypted != channel_.is_encrypted()) {
    return std::unexpected(envelope->is_encrypted ? kEncrypted : kNotEncrypted);
  }
  if (envelope && envelope->is_encrypted && !has_key) return std::unexpected(kUnknownKey);
  return envelope;
}

// Passes a request from another node to the training run or to the membership protocol, and returns
// the response. A message is a head (envelope and payload) and an optional streamed body. A refused
// request gets at most a hint, which names the reason.
sgd::RpcMessage NodeCore::on_tcp_request(Endpoint from, std::span<const std::byte> request,
                                         bool has_key, Instant now) {
  // A node that wants to learn the cluster's name sends its request under the empty name.
  const std::string& cluster = channel_.cluster();
  const bool asks_for_name = decode_envelope(request, hash_cluster_name(""), self_).has_value();
  const auto envelope = check_head(asks_for_name ? "" : cluster, request, has_key);
  if (!envelope) {
    record_refusal(envelope.error(), from, now);
    return {encode_hint(request, envelope.error(), now)};
  }

  const Channel channel = envelope->channel;
  const std::uint64_t sender = envelope->sender;
  if (asks_for_name) return {encode_head("", channel, sender, std::as_bytes(std::span(cluster)))};
  // Once another node talks to this node under its cluster name, that name must not change.
  if (sender != self_) freeze_cluster_name(now);

  // The run responds through a stream, and the membership protocol within the head.
  const auto payload = request.subspan(Envelope::kBytes);
  trace(Direction::kReceived, sender, channel, Carrier::kTcpRequest, payload);
  sgd::RpcMessage response;
  if (channel == Channel::kReplication) {
    response.rpc_stream = run_.on_request(sgd::PeerId(sender), payload, now);
  } else {
    record_tcp_contact(from, sender, /*is_inbound=*/true);
    response.head = swim_.on_tcp_request(from, sender, payload, now);
    route_membership(now);
    if (response.head.empty()) return {};
  }

  trace(Direction::kSent, sender, channel, Carrier::kTcpResponse, response.head);
  return {encode_head(cluster, channel, sender, response.head), response.rpc_stream};
}

// Checks the envelope of the `response` to a TCP request of this node, and returns its payload.
std::expected<std::span<const std::byte>, membership::TcpFailure> NodeCore::open_response(
    const InFlightRequest& request, std::span<const std::byte> response, Instant now) {
  const auto failure = std::unexpected(membership::TcpFailure::kClosed);

  // A hint says that the peer has refused the request.
  if (const auto hint = decode_hint(response); hint && hint->requester == self_) {
    on_hint(*hint, request.to, now);
    return failure;
  }

  // The question for the name of a cluster is asked and answered under the empty name. If the
  // cluster has a key, the response has come through TLS, which proves that the peer has that key.
  const auto envelope =
      check_head(request.asks_for_name ? "" : channel_.cluster(), response, /*has_key=*/true);
  if (!envelope) {
    record_refusal(envelope.error(), request.to, now);
    return failure;
  }
  if (envelope->channel != request.channel) return failure;

  const auto payload = response.subspan(Envelope::kBytes);
  trace(Direction::kReceived, envelope->sender, request.channel, Carrier::kTcpResponse, payload);

  // The peer accepts this node, so an earlier refusal is outdated, and the cluster name is right.
  forget_refusal(request.to);
  if (envelope->sender != self_ && !request.asks_for_name) freeze_cluster_name(now);
  if (request.swim_token != 0) {
    record_tcp_contact(request.to, envelope->sender, /*is_inbound=*/false);
  }
  return payload;
}

/// Records that the process `id`, whose actual address is `peer`, has sent a membership message.
void NodeCore::record_tcp_contact(Endpoint peer, std::uint64_t id, bool is_inbound) {
  if (id == self_) return;
  if (on_contact_) on_contact_(peer, is_inbound);

  // A process that announces this node's address is taken for a dead predecessor. This one lives.
  const membership::Tombstone* tombstone = swim_.view().tombstones().find(id);
  if (tombstone != nullptr && tombstone->had_address_conflict &&
      tombstone->gossip == swim_.members().self().profile.gossip) {
    address_rival_ = peer;
  }
}

bool NodeCore::on_tcp_response(
    std::uint64_t token, std::expected<std::span<const std::byte>, membership::TcpFailure> response,
    Instant now) {
  const auto entry = pending_tcp_.extract(token);
  if (entry.empty()) return false;
  const InFlightRequest& request = entry.mapped();

  if (response) response = open_response(request, *response, now);
  if (response && request.asks_for_name) on_name_response(request.to, *response, now);
  if (request.swim_token != 0) call_swim(now, &Swim::on_tcp_response, request.swim_token, response);
  return response.has_value();
}

void NodeCore::record_refusal(RefusalReason reason, Endpoint from, Instant now) {
  ++traffic_.refused_total[static_cast<std::size_t>(reason)];
  // Messages for a predecessor are normal after a restart at the same address.
  if (reason == RefusalReason::kOtherProcess) return;
  report_refusal({.reason = reason, .from = from, .time = now});
}

/// Appends `event` to the outbox, unless the same reason and direction were reported recently.
void NodeCore::report_refusal(const RefusalEvent& event) {
  auto& last_reported =
      last_reported_[event.is_remote ? 1 : 0][static_cast<std::size_t>(event.reason)];
  if (last_reported && event.time - *last_reported < kRefusalReportInterval) return;
  last_reported = event.time;
  outbox_.refusals.push_back(event);
}

/// Returns the response that explains the refusal of `request`, or no bytes if none should be sent.
/// Hints cannot amplify an attack: TCP verifies the requester's address, and a hint is never longer
/// than the request.
Bytes NodeCore::encode_hint(std::span<const std::byte> request, RefusalReason reason, Instant now) {
  const auto hint = make_hint(request, reason);
  if (!hint || !hint_limiter_.try_spend_one(now)) return {};
  const HintBytes bytes = encode(*hint);
  return {bytes.begin(), bytes.end()};
}

/// Records that the node at `from` has refused a request. Hints can be forged, so they are only
/// counted and reported.
void NodeCore::on_hint(const RefusalHint& hint, Endpoint from, Instant now) {
  ++traffic_.hints_total[static_cast<std::size_t>(hint.reason)];
  forget_refusal(from);
  if (refused_by_.size() == kMaxRefusedByEntries) refused_by_.erase(refused_by_.begin());
  refused_by_.push_back({hint.reason, from, /*is_remote=*/true, hint.version, now});
  report_refusal(refused_by_.back());
}

void NodeCore::forget_refusal(Endpoint at) {
  std::erase_if(refused_by_, [&](const RefusalEvent& entry) { return entry.from == at; });
}

void NodeCore::on_tick(Instant now) {
  std::erase_if(refused_by_,
                [&](const RefusalEvent& entry) { return now - entry.time > kRefusedByLifetime; });
  if (run_.spec() != nullptr) freeze_cluster_name(now);

  if (now >= swim_.next_deadline()) {
    call_swim(now, &Swim::on_tick);
  }
  if (strangers_.poll(swim_.members(), now)) call_swim(now, &Swim::refresh_from_seed);
  if (now >= reachability_.next_poll_at()) poll_reachability(now);
  if (run_.needs_seed() && swim_.has_joined()) run_.allow_start(now);

  if (now >= run_.next_deadline()) {
    call_run(now, &sgd::Run::on_tick);
    adapt_rate(now);
    if (run_.is_training()) latency_s_ = measure_latency_s();
    swim_.set_queueing_delay(run_.local().timeouts().queueing_delay());
  }

  // Leave the run first, so that peers have all deltas of this node before it leaves the cluster.
  if (is_leaving_ && run_.has_left()) call_swim(now, &Swim::leave);
}

Instant NodeCore::next_deadline() const {
  return std::min({swim_.next_deadline(), strangers_.next_poll_at(), reachability_.next_poll_at(),
                   run_.next_deadline()});
}

/// Probes the members whose paths are in doubt. Reports a member that has become unreachable as
/// failed, and a member that is reachable again as returned.
void NodeCore::poll_reachability(Instant now) {
  const auto poll = reachability_.poll(swim_, run_.local().peers(), run_.spec() != nullptr, now);

  std::vector<membership::MemberEvent> events;
  for (const std::uint64_t id : poll.changed) {
    const membership::Member member = effective_member(*swim_.members().find(id));
    if (member.is_live()) {
      events.push_back({membership::MemberEventType::kReturned, member, "reachable again"});
    } else {
      events.push_back(
          {membership::MemberEventType::kFailed, member, "running, but unreachable over UDP"});
    }
  }
  publish_member_events(std::move(events), now);

  for (const std::uint64_t id : poll.to_probe) call_swim(now, &Swim::probe, id);
}

membership::Member NodeCore::effective_member(membership::Member member) const {
  if (member.is_live() && reachability_.is_unreachable(member.short_id())) {
    member.state = membership::MemberState::kDead;
    member.since = reachability_.unreachable().at(member.short_id());
    member.is_lost = true;
    member.suspected_by.clear();
  }
  return member;
}

void NodeCore::join(Endpoint seed, Instant now) { call_swim(now, &Swim::join, seed); }

bool NodeCore::remove(std::uint64_t short_id, Instant now) {
  const bool is_removed = swim_.remove(short_id, now);
  route_membership(now);
  return is_removed;
}

void NodeCore::leave(Instant now) {
  if (is_leaving_) return;
  is_leaving_ = true;
  call_run(now, &sgd::Run::leave);
}

Instant NodeCore::drive_workers(sgd::WorkerChannel& workers, bool has_backlog, Instant now) {
  const auto is_open = [&] { return !has_backlog && can_send(now); };
  sgd::RunOutbox actions;
  const Instant next = run_.drive_workers(workers, {std::ref(is_open), latency_s_}, now, actions);
  route(actions, now);
  return next;
}

// ── Output ──

/// Moves the output of the membership protocol into the node's outbox, and tells the run if the
/// members have changed.
void NodeCore::route_membership(Instant now) {
  membership::Outbox actions = std::exchange(swim_.outbox(), {});

  for (const membership::Datagram& datagram : actions.datagrams) {
    const OutgoingDatagrams encoded =
        encode_datagram(Channel::kMembership, datagram.to_id, datagram.bytes);
    trace(Direction::kSent, datagram.to_id, Channel::kMembership, Carrier::kDatagram,
          datagram.bytes);
    send(datagram.to, encoded);
    congestion_.on_control_sent(encoded.size, now);
  }

  for (const membership::TcpRequest& request : actions.tcp_requests) {
    send_tcp_request({Channel::kMembership, request.to, request.token}, request.to_id,
                     {request.bytes}, request.timeout);
  }

  // An unreachable member has already been reported as failed, whatever SWIM concludes later.
  std::erase_if(actions.events, [this](const membership::MemberEvent& event) {
    return is_liveness_change(event.type) && reachability_.is_unreachable(event.member.short_id());
  });
  publish_member_events(std::move(actions.events), now);
}

/// Appends `events` to the outbox, and passes the resulting member list to the run.
void NodeCore::publish_member_events(std::vector<membership::MemberEvent> events, Instant now) {
  if (events.empty()) return;

  for (membership::MemberEvent& event : events) {
    if (event.type == membership::MemberEventType::kLeft) {
      reachability_.record_departure(event.member.short_id(), now);
    }
    on_member_changed(event.member);
    outbox_.member_events.push_back(std::move(event));
  }
  const std::vector<sgd::MemberView> members = list_members_for_run(swim_.members(), reachability_);
  call_run(now, &sgd::Run::set_members, members);
}

/// Discards the records about `member` that its new state makes obsolete.
void NodeCore::on_member_changed(const membership::Member& member) {
  // A member that is alive again no longer refuses this node's messages.
  if (member.state == membership::MemberState::kAlive) forget_refusal(member.profile.gossip);

  // The datagrams that a member missed while it was gone were not lost to congestion.
  const auto peer = peers_.find(member.short_id());
  if (peer != peers_.end() && !member.is_live()) {
    PeerTraffic& traffic = peer->second;
    traffic.delivery.restart_after(static_cast<std::uint32_t>(traffic.datagrams_sent_total));
  }
}

/// Moves the output of the run into the node's outbox, and encodes and addresses its messages.
void NodeCore::route(sgd::RunOutbox& actions, Instant now) {
  // Send deltas first, because a heartbeat that overtook them would make its receiver request them.
  send_broadcasts(actions.broadcasts, actions.broadcast_to);
  send_unicasts(actions.datagrams, now);

  for (const sgd::PeerRequest& request : actions.requests) {
    const membership::Member* member = swim_.members().find(request.to.bits);
    // Without an address, the request fails in the same way as a request without a response.
    const Endpoint to = member == nullptr ? Endpoint{} : member->profile.gossip;
    send_tcp_request({Channel::kReplication, to}, request.to.bits, request.message,
                     kTransferAcceptTimeout);
  }

  for (sgd::FetchedRows& chunk : actions.chunks) outbox_.chunks.push_back(std::move(chunk));
  for (sgd::RunEvent& event : actions.events) {
    if (std::holds_alternative<sgd::notice::RunEntered>(event)) meet_initial_members(now);
    // A member that misses the last heartbeats must still learn that this node had a result. If
    // this node is already leaving, it may have a failure to report instead.
    if (std::holds_alternative<sgd::notice::StateConfirmed>(event) && !is_leaving_) {
      set_leave_reason(sgd::encode(FinishNotice{{run_.state()->job_key(), run_.final_record()->id(),
                                                 run_.lifecycle().has_withdrawn_confirmation()}}));
    }
    outbox_.run_events.push_back(std::move(event));
  }
  for (sgd::RunJob& job : actions.jobs) outbox_.jobs.push_back(std::move(job));
}

/// Sends all `deltas`, the datagrams with changes to the model, to each of the `recipients`.
void NodeCore::send_broadcasts(const sgd::DatagramBatch& deltas,
                               std::span<sgd::PeerId> recipients) {
  if (recipients.empty()) return;

  // Start each flush with a different peer, so that a full socket buffer does not always delay the
  // same peer.
  ++flushes_;
  const auto first = static_cast<std::ptrdiff_t>(flushes_ % recipients.size());
  std::ranges::rotate(recipients, recipients.begin() + first);

  // The deltas are encrypted once, and all peers get the same bytes.
  const std::vector<OutgoingDatagrams> batches = encode_broadcasts(deltas);
  for (const sgd::PeerId peer : recipients) {
    if (is_tracing_) {
      for (std::size_t i = 0; i < deltas.size(); ++i) {
        trace(Direction::kSent, peer.bits, Channel::kReplication, Carrier::kDatagram, deltas[i]);
      }
    }
    for (const OutgoingDatagrams& batch : batches) {
      send_to_peer(peer, batch);
      congestion_.on_deltas_sent(batch.size);
    }
  }
}

/// Sends the run's datagrams for single peers. Control messages, such as heartbeats, always go out.
/// Repairs, which are requests for lost datagrams (nacks) and retransmissions, have a budget.
void NodeCore::send_unicasts(std::span<sgd::PeerDatagram> datagrams, Instant now) {
  // Use only half of the budget, because another peer may also request retransmissions.
  std::size_t repair_budget = congestion_.repair_budget(now) / 2;

  for (sgd::PeerDatagram& datagram : datagrams) {
    if (datagram.bytes.empty()) {  // The run could not encode the message.
      outbox_.run_events.push_back(sgd::notice::InvalidObject{sgd::PeerId(self_), "datagram"});
      continue;
    }
    if (is_repair(datagram)) {
      if (datagram.bytes.size() > repair_budget) continue;  // The nack will be repeated.
      repair_budget -= datagram.bytes.size();
      congestion_.on_repair_sent(datagram.bytes.size());
    }

    trace(Direction::kSent, datagram.to.bits, Channel::kReplication, Carrier::kDatagram,
          datagram.bytes);
    append_trailer(datagram);
    const OutgoingDatagrams encoded =
        encode_datagram(Channel::kReplication, datagram.to.bits, datagram.bytes);
    send_to_peer(datagram.to, encoded);

    // Every datagram also counts against the overall send rate, where repairs count as model
    // deltas.
    if (is_repair(datagram)) {
      congestion_.on_deltas_sent(encoded.size);
    } else {
      congestion_.on_control_sent(encoded.size, now);
    }
  }
}

/// Appends the delivery counters from which this node and the recipient measure packet loss.
void NodeCore::append_trailer(sgd::PeerDatagram& datagram) const {
  UnicastTrailer trailer{.sent = 1, .receipt = {}};  // The count includes this datagram.
  if (const auto peer = peers_.find(datagram.to.bits); peer != peers_.end()) {
    trailer.sent += static_cast<std::uint32_t>(peer->second.datagrams_sent_total);
    trailer.receipt = peer->second.receipt;
  }

  const auto bytes = std::as_bytes(std::span(&trailer, 1));
  datagram.bytes.insert(datagram.bytes.end(), bytes.begin(), bytes.end());
}

// A node does not train until it knows all initial members of the run. If it waited for the regular
// repair of lost gossip, a short run would be over by then.
void NodeCore::meet_initial_members(Instant now) {
  const auto is_unknown = [this](sgd::PeerId id) {
    return swim_.members().find(id.bits) == nullptr;
  };
  if (run_.spec() != nullptr && std::ranges::any_of(run_.spec()->initial_members, is_unknown)) {
    call_swim(now, &Swim::refresh_from_seed);
  }
}

OutgoingDatagrams NodeCore::encode_datagram(Channel channel, std::uint64_t recipient,
                                            std::span<const std::byte> payload) {
  const std::size_t begin = outbox_.bytes.size();
  if (!channel_.encrypt_datagram(channel, recipient, payload, outbox_.bytes)) {
    ++traffic_.encrypt_failures_total;
  }
  const std::size_t size = outbox_.bytes.size() - begin;
  return {.to = {},
          .is_data = channel == Channel::kReplication,
          .begin = begin,
          .size = size,
          .segment_bytes = size};
}

std::vector<OutgoingDatagrams> NodeCore::encode_broadcasts(const sgd::DatagramBatch& payloads) {
  std::vector<OutgoingDatagrams> batches;
  outbox_.bytes.reserve(outbox_.bytes.size() + payloads.total_bytes() +
                        payloads.size() * channel_.overhead());

  for (std::size_t i = 0; i < payloads.size(); ++i) {
    const OutgoingDatagrams encoded =
        encode_datagram(Channel::kReplication, /*recipient=*/0, payloads[i]);
    if (encoded.size == 0) continue;
    if (!batches.empty() && can_extend_datagram_batch(batches.back(), encoded)) {
      batches.back().size += encoded.size;
    } else {
      batches.push_back(encoded);
    }
  }
  return batches;
}

void NodeCore::send(Endpoint to, OutgoingDatagrams datagrams) {
  if (datagrams.size == 0) return;
  datagrams.to = to;
  outbox_.datagrams.push_back(datagrams);
  traffic_.sent_bytes_total += datagrams.size;
}

/// Addresses encoded datagrams of the run to `peer`, and counts them.
/// Drops them if the peer is unknown.
void NodeCore::send_to_peer(sgd::PeerId peer, OutgoingDatagrams datagrams) {
  const membership::Member* receiver = swim_.members().find(peer.bits);
  if (datagrams.size == 0 || receiver == nullptr) return;

  // Every restart adds a peer, so make room by forgetting the peers that are gone.
  if (peers_.size() >= kMaxTrackedPeers && !peers_.contains(peer.bits)) {
    std::erase_if(peers_, [&](const auto& entry) {
      const membership::Member* member = swim_.members().find(entry.first);
      return member == nullptr || !member->is_live();
    });
  }

  PeerTraffic& traffic = peers_[peer.bits];
  // Each datagram has `segment_bytes`, except that the last may be shorter.
  const std::size_t count =
      (datagrams.size + datagrams.segment_bytes - 1) / datagrams.segment_bytes;
  traffic.datagrams_sent_total += count;
  traffic.delivery.on_sent(count, datagrams.size);
  traffic_.delta_datagrams_sent_total += count;
  traffic_.delta_bytes_sent_total += datagrams.size;

  send(receiver->profile.gossip, datagrams);
}

/// Records a message if tracing is on. Consecutive messages of one kind and peer share a record.
void NodeCore::trace(Direction direction, std::uint64_t peer, Channel channel, Carrier carrier,
                     std::span<const std::byte> payload) {
  if (!is_tracing_) return;

  const MessageKind kind = classify_message(channel, carrier, payload);
  std::vector<MessageTrace>& traces = outbox_.traces;
  const bool continues_last = !traces.empty() && traces.back().direction == direction &&
                              traces.back().peer == peer && traces.back().kind == kind;
  if (!continues_last) traces.push_back({direction, peer, kind});
  ++traces.back().messages;
  traces.back().bytes += payload.size();
}

bool NodeCore::can_send(Instant now) {
  // Estimate the bytes in flight as unacknowledged deltas × bytes per full delta × recipients.
  const double others = std::max(1.0, static_cast<double>(swim_.members().counts().live()) - 1);
  const std::uint64_t lag = run_.joined() == nullptr ? 0 : run_.joined()->anti_entropy().lag();
  const double unacked_bytes = static_cast<double>(lag * sgd::kMaxPayloadBytes) * others;

  // Acks travel in heartbeats, so allow for two to three heartbeat intervals.
  const std::chrono::duration<double> ack_delay =
      run_.local().timeouts().coordinator_heartbeat_interval() * 5 / 2;
  return congestion_.can_send(now, unacked_bytes, ack_delay.count());
}

/// Adapts the send rate to the packet loss, measured over all peers together. Losses on the way to
/// a peer on standby are ignored, because its link must not slow down the trainers.
void NodeCore::adapt_rate(Instant now) {
  DeliveryReceipt all;
  for (const auto& [id, peer] : peers_) {
    const sgd::Peer* member = run_.local().peers().find(sgd::PeerId(id));
    const DeliveryReceipt sample = peer.delivery.sample();
    all.sent += sample.sent;
    all.arrived +=
        member != nullptr && member->heartbeat.is_on_standby() ? sample.sent : sample.arrived;
  }

  const CongestionControl::Change change = congestion_.adapt(now, all);
  if (change == CongestionControl::Change::kTooEarly) return;

  // Begin to count anew. After a backoff, exclude the datagrams that were sent at the old rate.
  for (auto& [id, peer] : peers_) {
    if (change == CongestionControl::Change::kNoBackoff) {
      peer.delivery.restart();
    } else {
      peer.delivery.restart_after(static_cast<std::uint32_t>(peer.datagrams_sent_total));
    }
  }
}

Bytes NodeCore::encode_head(std::string_view cluster, Channel channel, std::uint64_t recipient,
                            std::span<const std::byte> payload) const {
  const Envelope envelope{channel, channel_.is_encrypted(), self_, recipient};
  Bytes head(Envelope::kBytes + payload.size());
  std::ranges::copy(encode(envelope, hash_cluster_name(cluster)), head.begin());
  std::ranges::copy(payload, head.begin() + Envelope::kBytes);
  return head;
}

void NodeCore::send_tcp_request(const InFlightRequest& request, std::uint64_t recipient,
                                sgd::RpcMessage message, std::chrono::nanoseconds timeout) {
  trace(Direction::kSent, recipient, request.channel, Carrier::kTcpRequest, message.head);
  message.head = encode_head(request.asks_for_name ? "" : channel_.cluster(), request.channel,
                             recipient, message.head);
  pending_tcp_[++last_token_] = request;
  outbox_.tcp_requests.push_back({last_token_, request.to, std::move(message), timeout});
}

double NodeCore::measure_latency_s() const {
  std::vector<double> round_trips;
  for (const membership::Member& member : swim_.members().all()) {
    const auto measured = member.rtt.smoothed();
    if (member.is_self || !member.is_live() || !measured) continue;
    round_trips.push_back(std::chrono::duration<double>(*measured).count());
  }
  if (round_trips.empty()) return 0;

  const auto middle = round_trips.begin() + static_cast<std::ptrdiff_t>(round_trips.size() / 2);
  std::nth_element(round_trips.begin(), middle, round_trips.end());
  return *middle / 2;
}

}  // namespace hogwild::daemon
