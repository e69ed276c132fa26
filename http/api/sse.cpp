#include "http/api/sse.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "http/util/format.hpp"
#include "http/util/strings.hpp"

namespace hogwild::http {
namespace {

/// Parses the `lines` of one event, and passes the event to `handle` unless it has no data.
void dispatch_sse_event(std::string_view lines, const EventReader::Handler& handle) {
  constexpr std::string_view kTypePrefix = "event: ";
  constexpr std::string_view kDataPrefix = "data: ";

  std::string_view type;
  std::string_view data;
  while (!lines.empty()) {
    const auto line = take_until(lines, '\n');
    if (line.starts_with(kTypePrefix)) type = line.substr(kTypePrefix.size());
    if (line.starts_with(kDataPrefix)) data = line.substr(kDataPrefix.size());
  }

  if (!data.empty()) handle(type, data);
}

}  // namespace

std::string format_event(std::string_view type, std::string_view data) {
  return fmt::format("event: {}\ndata: {}\n\n", type, data);
}

bool EventReader::read(std::string_view chunk, const Handler& handle) {
  constexpr std::size_t kMaxEventBytes = 16U << 20U;
  constexpr std::string_view kEventEnd = "\n\n";
  pending_ += chunk;

  std::size_t begin = 0;
  std::size_t end = pending_.find(kEventEnd);
  while (end != std::string::npos) {
    dispatch_sse_event(std::string_view(pending_).substr(begin, end - begin), handle);
    begin = end + kEventEnd.size();
    end = pending_.find(kEventEnd, begin);
  }

  // Keep the incomplete last event for the next call.
  pending_.erase(0, begin);
  return pending_.size() <= kMaxEventBytes;
}

void EventLog::publish(std::string_view type, std::string_view data,
                       std::optional<std::string_view> trusted_data) {
  ++newest_;
  const auto format_with_id = [&](std::string_view payload) {
    return fmt::format("id: {}{}\n{}", prefix_, newest_, format_event(type, payload));
  };
  events_.push_back({format_with_id(data), trusted_data.transform(format_with_id)});
  if (events_.size() > kMaxEvents) events_.pop_front();
}

std::uint64_t EventLog::find_resume_position(std::string_view last_event_id) const {
  if (!last_event_id.starts_with(prefix_)) return newest_ + 1;
  const auto number =
      parse_integer<std::uint64_t>(last_event_id.substr(prefix_.size()), 0, newest_);
  return number.value_or(newest_) + 1;
}

std::string EventLog::read_next(std::uint64_t& position, Audience audience) const {
  const std::uint64_t oldest = newest_ + 1 - events_.size();
  position = std::max(position, oldest);
  if (position > newest_) return "";

  const Event& event = events_[position - oldest];
  ++position;
  return audience == Audience::kTrusted ? event.trusted_text.value_or(event.text) : event.text;
}

}  // namespace hogwild::http
