#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <string_view>

/// The Server-Sent Events of /v1/events. The data of an event is one line.
namespace hogwild::http {

/// An event without an id.
[[nodiscard]] std::string format_event(std::string_view type, std::string_view data);

/// Reads events from text that comes in pieces of any size.
class EventReader {
 public:
  using Handler = std::function<void(std::string_view type, std::string_view data)>;

  /// Calls `handle` for each event that `piece` completes. Returns false if an event is longer than
  /// any that a node sends.
  [[nodiscard]] bool read(std::string_view chunk, const Handler& handle);

 private:
  std::string pending_;  ///< The beginning of an incomplete event.
};

/// The latest events, numbered from 1 without gaps, for clients that are slow or reconnect.
///
/// An id is INSTANCE-NUMBER, because each process numbers its own events. Threads: one at a time.
class EventLog {
 public:
  static constexpr std::size_t kMaxEvents = 1024;

  explicit EventLog(const std::string& instance) : prefix_(instance + '-') {}

  void publish(std::string_view type, std::string_view data);
  /// The number after the one in `last_event_id`. If that is no id of this log, the number of the
  /// next event to be published.
  [[nodiscard]] std::uint64_t find_resume_position(std::string_view last_event_id) const;
  /// Returns the event `number`, or the oldest one if that is gone, and sets `number` to the next
  /// one. Empty if there is none yet.
  [[nodiscard]] std::string read_next(std::uint64_t& position) const;

 private:
  std::string prefix_;
  std::deque<std::string> events_;
  std::uint64_t newest_ = 0;
};

}  // namespace hogwild::http
