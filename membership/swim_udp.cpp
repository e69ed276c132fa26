// The part of Swim that receives and sends UDP packets, and applies the updates in them.

#include <algorithm>
#include <utility>

#include "membership/swim.hpp"

namespace hogwild::membership {

namespace {

/// The passes in which the updates of one message are applied. Deaths and leaves come first,
/// because they free names and addresses. Suspicions come last, because their subject must be
/// known.
enum class UpdatePass { kDepartures, kAlive, kSuspicions };

UpdatePass select_update_pass(const MemberUpdate& update) {
  if (update.state == MemberState::kAlive) return UpdatePass::kAlive;
  if (update.state == MemberState::kSuspect) return UpdatePass::kSuspicions;
  return UpdatePass::kDepartures;
}

bool is_accusation(const MemberUpdate& update) {
  return update.state == MemberState::kSuspect || update.state == MemberState::kDead;
}

bool contains_accusation(const std::vector<MemberUpdate>& updates, std::uint64_t subject) {
  return std::ranges::any_of(updates, [&](const MemberUpdate& update) {
    return update.subject == subject && is_accusation(update);
  });
}

}  // namespace

void Swim::on_packet(Endpoint from, std::uint64_t sender, std::span<const std::byte> payload,
                     Instant now) {
  view_.counters().bytes_received_total += payload.size();
  const auto packet = decode_packet(payload);
  if (!packet || sender == 0 || sender == members().self().short_id()) return;

  // Any packet is a sign of life, and may carry piggybacked gossip.
  view_.record_contact(sender, now);
  if (!view_.has_left()) apply_updates(packet->updates, from, sender, /*should_gossip=*/true, now);

  switch (packet->type) {
    case PacketType::kPing:
      on_ping(*packet, from, sender, now);
      break;
    case PacketType::kAck:
      on_ack(*packet, from, sender, now);
      break;
    case PacketType::kPingRequest:
      on_ping_request(*packet, from, sender, now);
      break;
    case PacketType::kNack:
      if (prober_.on_nack(packet->sequence, sender, now)) last_response_ = now;
      break;
    case PacketType::kRelayedAck:
      on_relayed_ack(*packet, sender, now);
      break;
    case PacketType::kGossip:
      on_gossip(*packet, from, sender);
      break;
    case PacketType::kLeave:
      on_leave(*packet, from, sender);
      break;
    case PacketType::kLeaveAck:
      on_leave_ack(*packet, sender);
      break;
  }
  end_step(now);
}

/// Appends this node's alive update to a response, to refute an accusation by the recipient. If the
/// update is still queued as a rumor, send() appends it instead.
void Swim::append_refutation(Packet& response) const {
  if (!view_.rumors().contains(members().self().short_id())) {
    response.updates.push_back(View::make_alive_update(members().self()));
  }
}

/// Responds with an ack. The ack also announces this node's leave, or refutes an accusation in the
/// ping.
void Swim::on_ping(const Packet& packet, Endpoint from, std::uint64_t sender, Instant now) {
  last_pinged_at_ = now;
  const Member& self = members().self();
  Packet ack{
      .type = PacketType::kAck, .sequence = packet.sequence, .digest = members().view_digest()};
  if (view_.has_left()) {
    ack.updates.push_back(view_.make_update(self));
  } else if (contains_accusation(packet.updates, self.short_id())) {
    append_refutation(ack);
  }
  send(ack, from, sender);

  compare_digest(packet.digest, sender, from, now);
}

/// Matches an ack to the ping that caused it. That ping belongs to a name challenge, to another
/// member's probe in which this node is a helper, or to a probe of this node.
void Swim::on_ack(const Packet& packet, Endpoint from, std::uint64_t sender, Instant now) {
  view_.record_ack(sender, now);
  if (challenge_ && challenge_->target == sender && challenge_->sequence == packet.sequence) {
    report_name_conflict();
  }

  const auto relay = std::ranges::find(relays_, packet.sequence, &Relay::sequence);
  if (relay != relays_.end() && relay->target == sender) {
    send({.type = PacketType::kRelayedAck, .sequence = relay->requester_sequence, .target = sender},
         relay->requester, relay->requester_id);
    relays_.erase(relay);
  } else if (const auto probe = prober_.on_ack(packet.sequence, sender)) {
    ++view_.counters().probes_acked_total;
    // After a second ping, the ack could belong to either ping, so its round-trip time is unknown.
    if (probe->stage == Probe::Stage::kDirect) view_.add_rtt_sample(sender, now - probe->started);
    on_probe_succeeded(now);
  }

  compare_digest(packet.digest, sender, from, now);
}

/// Acts as a helper in the sender's indirect probe: pings the target, and records a Relay, so that
/// the result can be passed back. Responds with a nack if this node cannot help.
void Swim::on_ping_request(const Packet& packet, Endpoint from, std::uint64_t sender, Instant now) {
  if (view_.has_left()) return;

  const Member* target = members().find(packet.target);
  if (target == nullptr || target->is_self || relays_.size() >= kMaxRelays) {
    send({.type = PacketType::kNack, .sequence = packet.sequence}, from, sender);
    return;
  }

  // This node pings twice before it sends a nack, which must arrive within the requester's
  // kIndirectProbeTimeout. Each ping therefore gets at most 2/5 of that time, which leaves 1/5 for
  // the request and the nack to travel.
  const Duration limit = std::min(kMaxProbeTimeout, kIndirectProbeTimeout * 2 / 5);
  const Duration timeout = view_.ack_timeout(*target, limit);
  relays_.push_back({.sequence = prober_.next_sequence(),
                     .target = packet.target,
                     .requester = from,
                     .requester_id = sender,
                     .requester_sequence = packet.sequence,
                     .timeout = timeout,
                     .deadline = now + timeout});
  send_ping(*target, relays_.back().sequence);
}

/// Ends a probe whose target has responded to the helper `sender`.
void Swim::on_relayed_ack(const Packet& packet, std::uint64_t sender, Instant now) {
  view_.record_relayed_ack(packet.target, now);  // The TCP probe may have ended the probe already.
  if (!prober_.on_relayed_ack(packet.sequence, sender)) return;
  ++view_.counters().probes_relayed_total;
  on_probe_succeeded(now);
}

/// Responds with a refutation if the gossip accuses this node. Other gossip needs no response.
void Swim::on_gossip(const Packet& packet, Endpoint from, std::uint64_t sender) {
  if (view_.has_left() || !contains_accusation(packet.updates, members().self().short_id())) return;

  Packet response{.type = PacketType::kGossip};
  append_refutation(response);
  send(response, from, sender);
}

void Swim::on_leave(const Packet& packet, Endpoint from, std::uint64_t sender) {
  send({.type = PacketType::kLeaveAck, .sequence = packet.sequence}, from, sender);

  // If this node is leaving too, it stops waiting for the sender, which may exit before it can ack.
  if (leave_) std::erase(leave_->unacked, sender);
}

void Swim::on_leave_ack(const Packet& packet, std::uint64_t sender) {
  if (!leave_ || leave_->sequence != packet.sequence) return;
  leave_->acks += std::erase(leave_->unacked, sender);  // A repeated ack erases nothing.
}

/// Returns true if `updates` show that the sender has the same name as the member `subject`. Such a
/// sender may declare that member dead, although the sender is not trusted yet.
bool Swim::is_name_successor(const std::vector<MemberUpdate>& updates, std::uint64_t sender,
                             std::uint64_t subject) const {
  const Member* holder = members().find(subject);
  if (holder == nullptr) return false;
  return std::ranges::any_of(updates, [&](const MemberUpdate& update) {
    return update.subject == sender && update.profile &&
           update.profile->name == holder->profile.name;
  });
}

/// Applies the updates in one message from the member `sender`, except for accusations that this
/// node does not believe. With `should_gossip`, updates that change the view are passed on.
void Swim::apply_updates(const std::vector<MemberUpdate>& updates, Endpoint from,
                         std::uint64_t sender, bool should_gossip, Instant now) {
  // Departures come first, because they free names and addresses. Suspicions come last, because
  // their subject must be known.
  for (const auto pass : {UpdatePass::kDepartures, UpdatePass::kAlive, UpdatePass::kSuspicions}) {
    for (const MemberUpdate& update : updates) {
      if (select_update_pass(update) != pass) continue;

      // A node that receives nothing accuses everyone, so not every sender may accuse. A sender
      // that has taken over the name of the accused member may.
      const bool is_untrusted = is_accusation(update) &&
                                !view_.can_accuse(sender, update.subject, now) &&
                                !is_name_successor(updates, sender, update.subject);
      if (is_untrusted) {
        forward_to_accused(update);
        continue;
      }

      const bool is_first_hand = update.subject == sender && update.profile &&
                                 update.profile->gossip.address == from.address;
      apply_update(update,
                   {.now = now, .should_gossip = should_gossip, .is_first_hand = is_first_hand});
    }
  }
}

/// Forwards an accusation from an untrusted sender only to the accused member, so that the member
/// can refute it.
void Swim::forward_to_accused(const MemberUpdate& update) {
  const Member* subject = members().find(update.subject);
  if (subject == nullptr || !subject->is_live() || precedence(update) <= precedence(*subject)) {
    return;
  }
  send({.type = PacketType::kGossip, .updates = {update}}, subject->profile.gossip, update.subject);
}

/// Applies one update to the view, and starts the probe that the result calls for, if any.
void Swim::apply_update(const MemberUpdate& update, const View::ApplyContext& context) {
  const View::ApplyResult result = view_.apply(update, context);

  const auto closed_port_reports =
      std::ranges::count(update.accusations, true, &Accusation::refused);
  if (result == View::ApplyResult::kNewSuspect) {
    verify_suspicion(update.subject, /*over_tcp=*/closed_port_reports > 0, context.now);
  } else if (result == View::ApplyResult::kNewAccuser && closed_port_reports == 1) {
    // A second report of the closed port would cut the suspicion short.
    verify_suspicion(update.subject, /*over_tcp=*/true, context.now);
  } else if (result == View::ApplyResult::kApplied && update.state == MemberState::kAlive) {
    start_name_challenge(context.now);  // The subject may have this node's name.
  } else if (result == View::ApplyResult::kAddressInUse) {
    probe_address_holder(update, context.is_first_hand);
  }
}

/// Sends a packet, filled with as many queued rumors as fit. If the recipient is not alive in this
/// node's view, the update that says so precedes the rumors, so that the recipient can refute it.
void Swim::send(const Packet& packet, Endpoint to, std::uint64_t to_id) {
  std::vector<std::byte> bytes = encode(packet);

  if (carries_updates(packet.type)) {
    const Member* receiver = members().find(to_id);
    const bool is_accused = receiver != nullptr && receiver->state != MemberState::kAlive;
    if (is_accused) {
      const std::size_t size = bytes.size();
      append(bytes, view_.make_update(*receiver));
      if (bytes.size() > kMaxPayloadBytes) bytes.resize(size);  // The next packet will carry it.
    }
    view_.rumors().fill_packet(bytes, kMaxPayloadBytes, view_.retransmit_limit(),
                               /*excluded=*/is_accused ? to_id : 0);
  }

  view_.counters().bytes_sent_total += bytes.size();
  outbox_.datagrams.push_back({to, to_id, std::move(bytes)});
}

/// Sends the queued rumors to `fanout` random live peers. Drops the rumors if there is no peer.
void Swim::gossip(std::size_t fanout, Instant now) {
  next_gossip_ = now + kGossipInterval;
  const std::vector<std::uint64_t> peers =
      pick_random_members(/*worst_state=*/MemberState::kSuspect, fanout);
  if (peers.empty()) view_.rumors().clear();

  for (const std::uint64_t peer : peers) {
    if (view_.rumors().empty()) return;
    send({.type = PacketType::kGossip}, members().find(peer)->profile.gossip, peer);
  }
}

}  // namespace hogwild::membership
