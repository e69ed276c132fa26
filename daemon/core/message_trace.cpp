#include "daemon/core/message_trace.hpp"

#include "membership/types/wire.hpp"
#include "sgd/cluster/messages/round_messages.hpp"

namespace hogwild::daemon {
namespace {

constexpr std::string_view kUnknownKind = "unknown";

std::string_view name_packet(membership::PacketType type) {
  switch (type) {
    case membership::PacketType::kPing:
      return "ping";
    case membership::PacketType::kAck:
      return "ping_ack";
    case membership::PacketType::kPingRequest:
      return "ping_request";
    case membership::PacketType::kNack:
      return "ping_nack";
    case membership::PacketType::kRelayedAck:
      return "relayed_ack";
    case membership::PacketType::kGossip:
      return "gossip";
    case membership::PacketType::kLeave:
      return "leave";
    case membership::PacketType::kLeaveAck:
      return "leave_ack";
  }
  return kUnknownKind;
}

MessageKind classify_round_message(std::span<const std::byte> payload) {
  const auto message = sgd::decode<sgd::RoundMessage>(payload);
  if (!message) return {kUnknownKind};
  if (message->fragment_count == 0) return {"report", message->report.contributed_round};
  return {"commit", message->commit.round};
}

MessageKind classify_datagram(Channel channel, std::span<const std::byte> payload) {
  if (payload.empty()) return {kUnknownKind};
  if (channel == Channel::kMembership)
    return {name_packet(static_cast<membership::PacketType>(payload.front()))};
  switch (static_cast<sgd::MessageType>(payload.front())) {
    case sgd::MessageType::kDelta:
      return {"delta"};
    case sgd::MessageType::kHeartbeat:
      return {"heartbeat"};
    case sgd::MessageType::kNack:
      return {"nack"};
    case sgd::MessageType::kAck:
      return {"ack"};
    case sgd::MessageType::kRound:
      return classify_round_message(payload);
  }
  return {kUnknownKind};
}

}  // namespace

MessageKind classify_message(Channel channel, Carrier carrier, std::span<const std::byte> payload) {
  if (carrier == Carrier::kDatagram) return classify_datagram(channel, payload);
  const bool is_request = carrier == Carrier::kTcpRequest;
  switch (channel) {
    case Channel::kMembership:
      return {is_request ? "membership_request" : "membership_response"};
    case Channel::kReplication:
      return {is_request ? "transfer_request" : "transfer_response"};
  }
  return {kUnknownKind};
}

}  // namespace hogwild::daemon
