#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "http/api/backend.hpp"

// Server-Sent Events (SSE) for /v1/events. The data of an event is always a single line.
namespace hogwild::http {

/// Formats a Server-Sent Event without an id. REQUIRES: `data` contains no newline.
[[nodiscard]] std::string format_event(std::string_view type, std::string_view data);

/// An incremental parser for a stream of Server-Sent Events that arrives in chunks of any size.
class EventReader {
 public:
  /// A callback that receives the type and the data of one event.
  using Handler = std::function<void(std::string_view type, std::string_view data)>;

  /// Parses the next `chunk` of the stream and calls `handle` for each event that it completes.
  /// Returns false if an incomplete event exceeds 16 MiB, which is more than any node sends.
  [[nodiscard]] bool read(std::string_view chunk, const Handler& handle);

 private:
  std::string pending_;  ///< The bytes of the incomplete last event.
};

/// A bounded buffer of the latest Server-Sent Events, so that slow or reconnecting clients can
/// catch up.
///
/// Events are numbered from 1 without gaps. An event id has the form INSTANCE-NUMBER, so that ids
/// from a different process are recognized. Not thread-safe.
class EventLog {
 public:
  /// The number of events kept. Older events are dropped.
  static constexpr std::size_t kMaxEvents = 1024;

  /// Creates an empty log. `instance` identifies this process and is the prefix of all event ids.
  explicit EventLog(const std::string& instance) : prefix_(instance + '-') {}

  /// Appends an event with the next id. If `trusted_data` is set, it replaces `data` for trusted
  /// clients. REQUIRES: neither contains a newline.
  void publish(std::string_view type, std::string_view data,
               std::optional<std::string_view> trusted_data = std::nullopt);
  /// Returns the number of the first event to send to a client with this Last-Event-ID header. If
  /// the id is empty or not from this log, returns the number of the next event to be published.
  [[nodiscard]] std::uint64_t find_resume_position(std::string_view last_event_id) const;
  /// Returns the formatted event with the number `position` and advances `position`. Skips events
  /// that have been dropped. Returns an empty string if the event has not been published yet.
  [[nodiscard]] std::string read_next(std::uint64_t& position,
                                      Audience audience = Audience::kPublic) const;

 private:
  struct Event {
    std::string text;
    std::optional<std::string> trusted_text;
  };

  std::string prefix_;
  std::deque<Event> events_;
  std::uint64_t newest_ = 0;  ///< The number of the last event published, or 0.
};

}  // namespace hogwild::http
