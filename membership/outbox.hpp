#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "membership/endpoint.hpp"
#include "membership/instant.hpp"
#include "membership/member.hpp"

namespace hogwild::membership {

/// Names one stream request until its answer or failure is handed back. Never 0, never used twice.
using TcpToken = std::uint64_t;

/// Why a stream brought no reply.
enum class TcpFailure {
  kRefused,  // the connection was refused: the host is alive, and the port is closed
  kTimeout,  // no connection or no whole reply in time
  kClosed,   // connected, then closed or reset before the whole reply; unreachable host and network
             // too
};

/// One UDP datagram without the daemon's envelope.
struct Datagram {
  Endpoint to;
  std::uint64_t to_id = 0;  // short id of the process that it is for; no other one takes it
  std::vector<std::byte> bytes;
};

/// Connect by TCP, send `bytes`, await one reply, within `timeout` in all.
struct TcpRequest {
  TcpToken token = 0;
  Endpoint to;
  std::uint64_t to_id = 0;  // as above; 0 asks any process
  std::vector<std::byte> bytes;
  Duration timeout{0};
};

enum class MemberEventType {
  kJoined,        // seen for the first time, alive
  kSuspected,     // alive -> suspect
  kRefuted,       // suspect -> alive by its own higher incarnation
  kFailed,        // -> dead
  kReturned,      // dead -> alive by its own higher incarnation
  kLeft,          // -> left, by its own word
  kMetaChanged,   // alive, other meta or address
  kReaped,        // a dead or left member is no longer listed
  kNameConflict,  // the member named holds this node's name, is older and answers: this node must
                  // go
  kExpelled,      // the other members consider this node gone: restart it
};

/// The name in the log.
[[nodiscard]] constexpr std::string_view to_string(MemberEventType type) {
  constexpr std::array kNames = {
      "member_joined", "member_suspect", "member_refuted", "member_failed", "member_returned",
      "member_left",   "member_changed", "member_reaped",  "name_in_use",   "expelled"};
  return kNames[static_cast<std::size_t>(type)];
}

struct MemberEvent {
  MemberEventType type = MemberEventType::kJoined;
  Member member;         // as it is after the event
  std::string evidence;  // for a log line; never parsed
};

/// What one or several steps want done, in order. Filled by Swim, emptied by its caller.
struct Outbox {
  std::vector<Datagram> datagrams;
  std::vector<TcpRequest> tcp_requests;
  std::vector<MemberEvent> events;

  [[nodiscard]] bool empty() const {
    return datagrams.empty() && tcp_requests.empty() && events.empty();
  }
  void clear() { *this = {}; }
};

}  // namespace hogwild::membership
