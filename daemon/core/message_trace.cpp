#include "daemon/core/message_trace.hpp"

#include <array>

#include "membership/types/wire.hpp"
#include "sgd/cluster/messages/round_messages.hpp"

namespace hogwild::daemon {
namespace {

constexpr std::string_view kUnknownKind = "unknown";

std::string_view name_packet(std::byte type) {
  constexpr std::array kNames = {"ping",        "ping_ack", "ping_request", "ping_nack",
                                 "relayed_ack", "gossip",   "leave",        "leave_ack"};
  static_assert(kNames.size() == static_cast<std::size_t>(membership::PacketType::kLeaveAck));
  const auto number = std::to_integer<std::size_t>(type);
  return number >= 1 && number <= kNames.size() ? kNames[number - 1] : kUnknownKind;
}

MessageKind classify_round_message(std::span<const std::byte> payload) {
  const auto message = sgd::decode<sgd::RoundMessage>(payload);
  if (!message) return {kUnknownKind};
  if (message->fragment_count == 0) return {"report", message->report.contributed_round};
  return {"commit", message->commit.round};
}

MessageKind classify_datagram(Channel channel, std::span<const std::byte> payload) {
  if (payload.empty()) return {kUnknownKind};
  if (channel == Channel::kMembership) return {name_packet(payload.front())};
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
  if (channel == Channel::kMembership) {
    return {is_request ? "membership_request" : "membership_response"};
  }
  return {is_request ? "transfer_request" : "transfer_response"};
}

}  // namespace hogwild::daemon
