#pragma once

#include <boost/asio/steady_timer.hpp>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <unordered_set>

#include "http/connection.hpp"

namespace hogwild::http {

/// The server's state for one client: its connection, and the data that ConnectionLimiter uses.
struct ClientSlot {
  Connection connection;
  /// Expires when an event stream should send the next status event.
  boost::asio::steady_timer status_timer{connection.socket().get_executor()};
  /// The value of the limiter's activity counter when the client last sent or received data. Higher
  /// is more recent.
  std::uint64_t last_activity = 0;
  /// The size of the request or response body that is held in memory for this client.
  std::size_t buffered_bytes = 0;
  /// The value of the limiter's activity counter when the client began to stream /v1/events. Unset
  /// for other connections.
  std::optional<std::uint64_t> stream_start{};
  /// True while an asynchronous handler computes the response. The client is then never evicted.
  bool is_awaiting_handler = false;
  /// True if no request is in progress, so that a graceful shutdown may close the connection.
  bool is_idle = false;

  [[nodiscard]] bool is_open() { return connection.socket().is_open(); }
  /// Wakes the coroutine of an event stream, so that it checks for new events.
  void wake() { status_timer.cancel(); }
  /// Closes the connection, which makes the coroutine that serves it finish.
  void close() {
    connection.close();
    wake();
  }
};

/// Tracks the clients of the HTTP server, and enforces the limits on connections, buffered bytes
/// and event streams.
///
/// When a limit is reached, it closes the least recently active connection or the oldest stream, so
/// that slow or idle clients cannot lock others out. Not thread-safe.
class ConnectionLimiter {
 public:
  /// Starts tracking `slot`, which must stay at its address until remove() is called.
  void add(ClientSlot& slot);
  /// Stops tracking `slot` and releases its reserved bytes.
  void remove(ClientSlot& slot);
  [[nodiscard]] const std::unordered_set<ClientSlot*>& slots() const { return slots_; }
  /// Records that the client has just sent or received data, which defers its eviction.
  void touch(ClientSlot& slot) { slot.last_activity = ++logical_time_; }

  /// Closes the least recently active connection. Returns false if there is none to close, because
  /// all open connections are waiting for a handler.
  [[nodiscard]] bool evict_least_active();
  /// Sets the number of bytes buffered for `slot`, and evicts less recently active clients until
  /// the total is at most `max_bytes`. Returns false if it cannot free enough.
  [[nodiscard]] bool reserve_bytes(ClientSlot& slot, std::size_t bytes, std::size_t max_bytes);
  /// Records that no body is buffered for `slot` any more.
  void release_bytes(ClientSlot& slot);
  /// Registers the client in `slot` as a subscriber of /v1/events. If `max_streams` streams are
  /// already open, closes the oldest. REQUIRES: max_streams > 0.
  void start_stream(ClientSlot& slot, std::size_t max_streams);

 private:
  /// Returns the least recently active evictable client that buffers at least `min_bytes`, or null.
  [[nodiscard]] ClientSlot* find_least_active(std::size_t min_bytes) const;

  std::unordered_set<ClientSlot*> slots_;
  std::uint64_t logical_time_ = 0;  // Incremented for each activity of a client.
  std::size_t buffered_bytes_ = 0;  // The total of all slots.
};

}  // namespace hogwild::http
