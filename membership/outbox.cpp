#include "membership/outbox.hpp"

namespace hogwild::membership {

std::string_view to_string(MemberEventType type) {
  switch (type) {
    case MemberEventType::kJoined:
      return "member_joined";
    case MemberEventType::kSuspected:
      return "member_suspect";
    case MemberEventType::kRefuted:
      return "member_refuted";
    case MemberEventType::kFailed:
      return "member_failed";
    case MemberEventType::kReturned:
      return "member_returned";
    case MemberEventType::kLeft:
      return "member_left";
    case MemberEventType::kMetaChanged:
      return "member_changed";
    case MemberEventType::kReaped:
      return "member_reaped";
    case MemberEventType::kNameConflict:
      return "name_in_use";
    case MemberEventType::kExpelled:
      return "expelled";
  }
  return "member_event";
}

bool Outbox::empty() const { return datagrams.empty() && streams.empty() && events.empty(); }

void Outbox::clear() {
  datagrams.clear();
  streams.clear();
  events.clear();
}

}  // namespace hogwild::membership
