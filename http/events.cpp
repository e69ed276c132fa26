#include "http/events.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "http/numbers.hpp"
#include "http/text.hpp"

namespace hogwild::http {

std::string event_text(std::string_view type, std::string_view data) {
  return fmt::format("event: {}\ndata: {}\n\n", type, data);
}

bool EventReader::read(std::string_view piece, const Handler& handle) {
  constexpr std::size_t kLongest = 16U << 20U;
  rest_ += piece;
  std::size_t begin = 0;
  for (auto end = rest_.find("\n\n"); end != std::string::npos; end = rest_.find("\n\n", begin)) {
    std::string_view lines = std::string_view(rest_).substr(begin, end - begin);
    std::string_view type;
    std::string_view data;
    while (!lines.empty()) {
      const auto line = take_until(lines, '\n');
      if (line.starts_with("event: ")) type = line.substr(7);
      if (line.starts_with("data: ")) data = line.substr(6);
    }
    if (!data.empty()) handle(type, data);
    begin = end + 2;
  }
  rest_.erase(0, begin);
  return rest_.size() <= kLongest;
}

void EventLog::publish(std::string_view type, std::string_view data) {
  events_.push_back(fmt::format("id: {}{}\n{}", prefix_, ++newest_, event_text(type, data)));
  if (events_.size() > kMostEvents) events_.pop_front();
}

std::uint64_t EventLog::resume(std::string_view last_event_id) const {
  if (!last_event_id.starts_with(prefix_)) return newest_ + 1;
  const auto number = parse_whole<std::uint64_t>(last_event_id.substr(prefix_.size()), 0, newest_);
  return number.value_or(newest_) + 1;
}

std::string EventLog::take(std::uint64_t& number) const {
  const std::uint64_t oldest = newest_ + 1 - events_.size();
  number = std::max(number, oldest);
  return number > newest_ ? "" : events_[number++ - oldest];
}

}  // namespace hogwild::http
