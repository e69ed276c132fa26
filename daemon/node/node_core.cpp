#include "daemon/node/node_core.hpp"

#include <algorithm>
#include <chrono>
#include <cstring>
#include <string_view>

#include "sgd/data/mix64.hpp"
#include "sgd/learn/pace.hpp"

namespace hogwild::daemon {
namespace {

using membership::Swim;

/// The same on every node and in every run (FNV-1a, and a mix of its bits).
std::uint64_t key_of(std::string_view name) {
  std::uint64_t hash = 0xcbf29ce484222325U;
  for (const char c : name) hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3U;
  return sgd::mix64(hash) | 1U;
}

sgd::RunOptions with_name_key(sgd::RunOptions run, std::string_view name) {
  run.name_key = key_of(name);
  return run;
}

/// The time for one piece of a transfer. After it, another donor may be quicker.
constexpr std::chrono::seconds kPieceTimeout{10};
/// Replies hold such a piece, or the claims about all members.
constexpr std::uint32_t kLargestReply = 2U << 20U;
/// Peers whose traffic is remembered; those that are gone make room.
constexpr std::size_t kMostPeers = 2048;
constexpr double kMostHintsPerSecond = 20;
constexpr std::size_t kMostRefusedBy = 16;
constexpr std::chrono::minutes kToldEach{1};
constexpr std::chrono::minutes kRefusedFor{1};  // since the last hint

/// What follows the run's message in a datagram for one peer alone.
struct PeerCounts {
  std::uint32_t sent = 0;  ///< datagrams to this peer, this one included
  Receipt receipt;         ///< of its datagrams
};
static_assert(sizeof(PeerCounts) == 12);

Endpoint data_endpoint_of(const membership::Member& member) {
  return {member.profile.gossip.address, data_port_of(member.profile.meta)};
}

/// Requests for lost deltas and their answers may be dropped, because they are repeated.
bool is_repair(const sgd::PeerDatagram& datagram) {
  const auto type = static_cast<sgd::MessageType>(datagram.bytes.front());
  return type == sgd::MessageType::kDelta || type == sgd::MessageType::kNack;
}

}  // namespace

NodeCore::NodeCore(NodeCoreOptions options, Instant now)
    : self_(options.self.id.short_id()),
      channel_(options.cluster, self_, options.keys),
      swim_(options.swim, options.self, options.random_seed, now),
      run_(with_name_key(options.run, options.self.name), sgd::PeerId(self_),
           options.self.start_time_unix_ms, options.random_seed ^ 0x5bd1e9955bd1e995U, now),
      rate_(options.most_bytes_per_second, now),
      hints_(kMostHintsPerSecond, kMostHintsPerSecond) {}

void NodeCore::call_swim(Instant now, NodeOutbox& out, auto step, auto&&... arguments) {
  membership::Outbox wanted;
  (swim_.*step)(std::forward<decltype(arguments)>(arguments)..., now, wanted);
  route(wanted, now, out);
}

// ── In ──

void NodeCore::on_datagram(Endpoint from, std::span<const std::byte> datagram, Instant now,
                           NodeOutbox& out) {
  const auto opened = channel_.open_datagram(datagram);
  if (!opened) return refuse(opened.error(), from, now, out);
  const std::uint64_t sender = opened->envelope.sender;
  traffic_.received_bytes_total += datagram.size();
  if (sender == self_) return;
  if (opened->envelope.channel == Channel::kMembership) {
    return call_swim(now, out, &Swim::on_packet, from, sender, opened->payload);
  }
  const membership::Member* member = swim_.members().find(sender);
  if (member == nullptr || !member->is_live()) return;
  swim_.heard_from(sender, now);
  PeerTraffic& peer = peers_[sender];
  ++peer.datagrams_received_total;
  peer.bytes_received_total += datagram.size();
  peer.last_received = now;
  ++traffic_.delta_datagrams_received_total;
  traffic_.delta_bytes_received_total += datagram.size();
  auto payload = opened->payload;
  if (opened->envelope.addressee != 0) {
    PeerCounts counts;
    if (payload.size() < sizeof counts) return refuse(Refusal::kTruncated, from, now, out);
    std::memcpy(&counts, payload.last(sizeof counts).data(), sizeof counts);
    payload = payload.first(payload.size() - sizeof counts);
    peer.receipt = {counts.sent, static_cast<std::uint32_t>(peer.datagrams_received_total)};
    peer.arrivals.heard(counts.receipt);
  }
  call_run(now, out, &sgd::Run::on_datagram, sgd::PeerId(sender), payload);
}

Bytes NodeCore::on_stream_request(Endpoint from, std::span<const std::byte> request, Instant now,
                                  NodeOutbox& out) {
  const auto opened = channel_.open_request(request);
  if (!opened) {
    refuse(opened.error(), from, now, out);
    return hint(request, opened.error(), now);
  }
  const Channel channel = opened->envelope.channel;
  Bytes reply;
  if (channel == Channel::kReplication) {
    reply = run_.on_request(sgd::PeerId(opened->envelope.sender), opened->payload, now);
  } else {
    membership::Outbox wanted;
    reply = swim_.on_stream_request(from, opened->envelope.sender, opened->payload, now, wanted);
    route(wanted, now, out);
    if (reply.empty()) return {};
  }
  Bytes sealed;
  if (!channel_.seal_reply(SecureChannel::mark_of(request), channel, opened->envelope.sender, reply,
                           sealed)) {
    ++traffic_.unsealable_total;
  }
  return sealed;
}

void NodeCore::on_stream_reply(
    std::uint64_t token, std::expected<std::span<const std::byte>, membership::StreamFailure> reply,
    Instant now, NodeOutbox& out) {
  const auto stream = streams_.extract(token);
  if (stream.empty()) return;
  const OpenStream& open_stream = stream.mapped();
  if (reply) {
    const auto hint = decode_hint(*reply);
    const auto opened = channel_.open_reply(open_stream.mark, *reply);
    if (opened && opened->envelope.channel == open_stream.channel) {
      reply = opened->payload;
      forget_refusal(open_stream.to);
    } else {
      if (hint && hint->about == self_) {
        take_hint(*hint, open_stream.to, now, out);
      } else if (!opened) {
        refuse(opened.error(), open_stream.to, now, out);
      }
      reply = std::unexpected(membership::StreamFailure::kClosed);
    }
  }
  if (open_stream.channel == Channel::kMembership) {
    return call_swim(now, out, &Swim::on_stream_reply, open_stream.token, reply);
  }
  call_run(now, out, &sgd::Run::on_reply, open_stream.token,
           reply ? std::optional(*reply) : std::nullopt);
}

void NodeCore::refuse(Refusal reason, Endpoint from, Instant now, NodeOutbox& out) {
  ++traffic_.refused_total[static_cast<std::size_t>(reason)];
  if (reason == Refusal::kOtherProcess) return;  // as after each restart at the same address
  report({.reason = reason, .from = from}, now, out);
}

void NodeCore::report(const RefusalEvent& event, Instant now, NodeOutbox& out) {
  auto& told = told_[event.by_other ? 1 : 0][static_cast<std::size_t>(event.reason)];
  if (told && now - *told < kToldEach) return;
  told = now;
  out.refusals.push_back(event);
}

// Hints go only over TCP, which proves the sender's address, and are never longer than the request.
Bytes NodeCore::hint(std::span<const std::byte> request, Refusal reason, Instant now) {
  const auto hint = hint_about(request, reason);
  if (!hint || !hints_.take(now)) return {};
  const HintBytes bytes = encode(*hint);
  return {bytes.begin(), bytes.end()};
}

// Hints can be forged, so they are only counted and shown.
void NodeCore::take_hint(const Hint& hint, Endpoint from, Instant now, NodeOutbox& out) {
  ++traffic_.hints_total[static_cast<std::size_t>(hint.reason)];
  forget_refusal(from);
  if (refused_by_.size() == kMostRefusedBy) refused_by_.erase(refused_by_.begin());
  refused_by_.push_back({from, hint.reason, hint.version, now});
  report({.reason = hint.reason, .from = from, .by_other = true, .version = hint.version}, now,
         out);
}

void NodeCore::forget_refusal(Endpoint at) {
  std::erase_if(refused_by_, [&](const RefusedBy& past) { return past.at == at; });
}

void NodeCore::on_port_unreachable(Endpoint endpoint, Instant now, NodeOutbox& out) {
  // Deltas go out all the time, so the data port is usually the first to be reported.
  for (const membership::Member& member : swim_.members().all()) {
    if (member.is_self || !member.is_live()) continue;
    if (endpoint != member.profile.gossip && endpoint != data_endpoint_of(member)) continue;
    return call_swim(now, out, &Swim::on_port_unreachable, member.profile.gossip);
  }
}

void NodeCore::woke(Instant now, NodeOutbox& out) { call_swim(now, out, &Swim::woke); }

void NodeCore::on_tick(Instant now, NodeOutbox& out) {
  std::erase_if(refused_by_, [&](const RefusedBy& past) { return now - past.last > kRefusedFor; });
  if (now >= swim_.next_deadline()) {
    call_swim(now, out, &Swim::on_tick);
  }
  if (now >= run_.next_deadline()) {
    call_run(now, out, &sgd::Run::on_tick);
    adapt_rate(now);
    swim_.set_queueing_delay(run_.timeouts().queueing_delay());
  }
  // The run first: what was published must be in other hands before this member goes.
  if (is_leaving_ && run_.has_left(now)) {
    call_swim(now, out, &Swim::leave);
  }
}

Instant NodeCore::next_deadline() const {
  return std::min(swim_.next_deadline(), run_.next_deadline());
}

void NodeCore::join(Endpoint seed, Instant now, NodeOutbox& out) {
  call_swim(now, out, &Swim::join, seed);
}

bool NodeCore::remove(std::uint64_t short_id, Instant now, NodeOutbox& out) {
  membership::Outbox wanted;
  const bool is_removed = swim_.remove(short_id, now, wanted);
  route(wanted, now, out);
  return is_removed;
}

void NodeCore::set_keys(KeyRing keys, std::vector<std::byte> meta, Instant now, NodeOutbox& out) {
  channel_.set_keys(std::move(keys));
  if (is_leaving_) return;
  call_swim(now, out, &Swim::set_meta, std::move(meta));
}

void NodeCore::set_address(Endpoint gossip, Instant now, NodeOutbox& out) {
  call_swim(now, out, &Swim::set_gossip, gossip);
}

void NodeCore::leave(Instant now, NodeOutbox& out) {
  if (is_leaving_) return;
  is_leaving_ = true;
  call_run(now, out, &sgd::Run::leave);
}

// ── Out ──

void NodeCore::route(membership::Outbox& wanted, Instant now, NodeOutbox& out) {
  for (const membership::Datagram& datagram : wanted.datagrams) {
    const Wrapped wrapped = wrap(Channel::kMembership, datagram.to_id, datagram.bytes, out);
    send(datagram.to, Channel::kMembership, wrapped, out);
    rate_.sent_control(wrapped.size, now);
  }
  for (const membership::StreamRequest& stream : wanted.streams) {
    open_stream(stream.to, stream.to_id, Channel::kMembership, stream.token, stream.bytes,
                stream.timeout, out);
  }
  if (wanted.events.empty()) return;
  for (membership::MemberEvent& event : wanted.events) {
    // It accepts messages again, after it had refused them.
    if (event.member.state == membership::MemberState::kAlive) {
      forget_refusal(event.member.profile.gossip);
    }
    out.member_events.push_back(std::move(event));
  }

  std::vector<sgd::MemberView> members;
  for (const membership::Member& member : swim_.members().all()) {
    if (member.is_self || !(member.is_live() || member.is_lost)) continue;
    members.push_back({sgd::PeerId(member.short_id()), member.profile.start_time_unix_ms,
                       key_of(member.profile.name), member.is_lost});
  }
  call_run(now, out, &sgd::Run::set_members, members);
}

void NodeCore::route(sgd::RunOutbox& wanted, Instant now, NodeOutbox& out) {
  // Deltas go first. A message that mentions them would make its receiver ask for them.
  // What goes to many is sealed once: the same bytes to each.
  if (!wanted.broadcast_to.empty()) {
    // Each flush begins with another peer, so that a full socket does not always delay the same
    // one.
    std::ranges::rotate(wanted.broadcast_to,
                        wanted.broadcast_to.begin() +
                            static_cast<std::ptrdiff_t>(++flushes_ % wanted.broadcast_to.size()));
    const auto parts = wrap_all(wanted.broadcasts, out);
    for (const sgd::PeerId peer : wanted.broadcast_to) {
      for (const Wrapped& part : parts) {
        send_to_peer(peer, part, out);
        rate_.sent(part.size);
      }
    }
  }
  std::size_t repairs = rate_.room_for_repairs(now) / 2;  // another peer may ask, too
  for (sgd::PeerDatagram& datagram : wanted.datagrams) {
    if (is_repair(datagram)) {
      if (datagram.bytes.size() > repairs) continue;  // it will be asked for again
      repairs -= datagram.bytes.size();
      rate_.repaired(datagram.bytes.size());
    }
    PeerCounts counts{.sent = 1, .receipt = {}};
    if (const auto peer = peers_.find(datagram.to.bits); peer != peers_.end()) {
      counts.sent += static_cast<std::uint32_t>(peer->second.datagrams_sent_total);
      counts.receipt = peer->second.receipt;
    }
    const auto bytes = std::as_bytes(std::span(&counts, 1));
    datagram.bytes.insert(datagram.bytes.end(), bytes.begin(), bytes.end());
    const Wrapped wrapped = wrap(Channel::kReplication, datagram.to.bits, datagram.bytes, out);
    send_to_peer(datagram.to, wrapped, out);
    is_repair(datagram) ? rate_.sent(wrapped.size) : rate_.sent_control(wrapped.size, now);
  }
  for (const sgd::PeerRequest& request : wanted.requests) {
    const membership::Member* member = swim_.members().find(request.to.bits);
    // Without an address, the request fails like one without an answer.
    const Endpoint to = member == nullptr ? Endpoint{} : member->profile.gossip;
    open_stream(to, request.to.bits, Channel::kReplication, request.token, request.bytes,
                kPieceTimeout, out);
  }
  for (sgd::Arrival& piece : wanted.pieces) out.pieces.push_back(std::move(piece));
  for (sgd::RunEvent& event : wanted.events) out.run_events.push_back(std::move(event));
}

NodeCore::Wrapped NodeCore::wrap(Channel channel, std::uint64_t addressee,
                                 std::span<const std::byte> payload, NodeOutbox& out) {
  const std::size_t begin = out.bytes.size();
  if (!channel_.seal_datagram(channel, addressee, payload, out.bytes)) ++traffic_.unsealable_total;
  const std::size_t size = out.bytes.size() - begin;
  return {begin, size, size};
}

std::vector<NodeCore::Wrapped> NodeCore::wrap_all(const sgd::DatagramBatch& payloads,
                                                  NodeOutbox& out) {
  std::vector<Wrapped> parts;
  out.bytes.reserve(out.bytes.size() + payloads.total_bytes() +
                    payloads.size() * channel_.overhead());
  for (std::size_t i = 0; i < payloads.size(); ++i) {
    const Wrapped one = wrap(Channel::kReplication, 0, payloads[i], out);
    if (one.size == 0) continue;
    const bool fits = !parts.empty() && one.size <= parts.back().segment &&
                      parts.back().size % parts.back().segment == 0 &&
                      parts.back().begin + parts.back().size == one.begin;
    if (fits) {
      parts.back().size += one.size;
    } else {
      parts.push_back(one);
    }
  }
  return parts;
}

void NodeCore::send(Endpoint to, Channel channel, Wrapped datagrams, NodeOutbox& out) {
  if (datagrams.size == 0) return;
  out.datagrams.push_back(
      {to, channel == Channel::kReplication, datagrams.begin, datagrams.size, datagrams.segment});
  traffic_.sent_bytes_total += datagrams.size;
}

void NodeCore::send_to_peer(sgd::PeerId peer, Wrapped datagrams, NodeOutbox& out) {
  const membership::Member* receiver = swim_.members().find(peer.bits);
  const Endpoint to = receiver == nullptr ? Endpoint{} : data_endpoint_of(*receiver);
  if (datagrams.size == 0 || to.port == 0) return;
  if (peers_.size() >= kMostPeers && !peers_.contains(peer.bits)) {
    std::erase_if(peers_, [&](const auto& entry) {
      const membership::Member* member = swim_.members().find(entry.first);
      return member == nullptr || !member->is_live();
    });
  }
  PeerTraffic& traffic = peers_[peer.bits];
  const std::size_t count = (datagrams.size + datagrams.segment - 1) / datagrams.segment;
  traffic.datagrams_sent_total += count;
  traffic.bytes_sent_total += datagrams.size;
  traffic_.delta_datagrams_sent_total += count;
  traffic_.delta_bytes_sent_total += datagrams.size;
  send(to, Channel::kReplication, datagrams, out);
}

bool NodeCore::may_send(Instant now) {
  const double others = std::max(1.0, static_cast<double>(swim_.members().counts().live()) - 1);
  const std::uint64_t lag = run_.joined() == nullptr ? 0 : run_.joined()->lag();
  const double lacking = static_cast<double>(lag * sgd::kLargestPayload) * others;
  // The time of two or three statuses, which report what arrived.
  const std::chrono::duration<double> reported_in =
      run_.timeouts().leader_heartbeat_interval() * 5 / 2;
  return rate_.may_send(now, lacking, reported_in.count());
}

void NodeCore::adapt_rate(Instant now) {
  Receipt all;
  for (const auto& [id, peer] : peers_) {
    const Receipt counted = peer.arrivals.counted();
    all.sent += counted.sent;
    all.arrived += counted.arrived;
  }
  const SendRate::Change change = rate_.adapt(now, all);
  if (change == SendRate::Change::kNone) return;
  for (auto& [id, peer] : peers_) {
    if (change == SendRate::Change::kFaster) {
      peer.arrivals.restart();
    } else {
      peer.arrivals.restart_after(static_cast<std::uint32_t>(peer.datagrams_sent_total));
    }
  }
}

void NodeCore::open_stream(Endpoint to, std::uint64_t addressee, Channel channel,
                           std::uint64_t token, std::span<const std::byte> request,
                           std::chrono::nanoseconds timeout, NodeOutbox& out) {
  Bytes message;
  // An empty message makes the receiver close the stream, which then fails like any other.
  if (!channel_.seal_request(channel, addressee, request, message)) ++traffic_.unsealable_total;
  streams_[++last_token_] = {channel, token, to, SecureChannel::mark_of(message)};
  out.streams.push_back({last_token_, to, std::move(message), timeout, kLargestReply});
}

double NodeCore::lookahead(Instant now) const {
  const double lookahead = run_.lookahead(now);
  if (run_.info() == nullptr || run_.rounds() != nullptr || lookahead <= 1) return lookahead;
  std::vector<double> round_trips;
  for (const membership::Member& member : swim_.members().all()) {
    const auto measured = member.rtt.smoothed();
    if (member.is_self || !member.is_live() || !measured) continue;
    round_trips.push_back(std::chrono::duration<double>(*measured).count());
  }
  if (round_trips.empty()) return lookahead;
  const auto middle = round_trips.begin() + static_cast<std::ptrdiff_t>(round_trips.size() / 2);
  std::nth_element(round_trips.begin(), middle, round_trips.end());
  const sgd::Interval& interval = run_.info()->settings.broadcast_interval;
  const double interval_s = interval.in_updates
                                ? static_cast<double>(interval.amount) / run_.own_rate()
                                : std::chrono::duration<double>(run_.broadcast_interval()).count();
  return sgd::lookahead_with_latency(lookahead, *middle / 2, interval_s);
}

std::string NodeCore::name_of(sgd::PeerId peer) const {
  const membership::Member* member = swim_.members().find(peer.bits);
  return member == nullptr ? membership::short_id_to_string(peer.bits) : member->profile.name;
}

}  // namespace hogwild::daemon
