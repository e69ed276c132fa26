#pragma once

#include <algorithm>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <unordered_set>

#include "http/connection.hpp"

namespace hogwild::http {

/// The time from which a client counts as stalled, so that a full server may close its connection.
class StallDeadline {
 public:
  /// A client has stalled if it does not transfer kProgressBytes within kTimeout. The timeout
  /// allows for one TCP retransmission, which initially takes a second (RFC 6298).
  static constexpr std::size_t kProgressBytes = 16 * 1024;
  static constexpr std::chrono::seconds kTimeout{2};
  /// A transfer that lasts longer counts as stalled despite its progress. Otherwise, a few slow
  /// readers of large responses could occupy the server's memory for minutes.
  static constexpr std::chrono::seconds kMaxTransferTime{10};

  /// Records that the server began to wait for the client at `since`.
  void start(Clock::time_point since) {
    time_ = since + kTimeout;
    latest_time_ = since + kMaxTransferTime;
  }
  /// Records that the client has transferred at least kProgressBytes more.
  void extend(Clock::time_point now) { time_ = std::min(now + kTimeout, latest_time_); }
  /// Records that the client waits for the server, and cannot stall until the next start().
  void suspend() { time_ = Clock::time_point::max(); }
  /// Records that the client no longer needs its connection.
  void expire() { time_ = Clock::time_point::min(); }

  [[nodiscard]] Clock::time_point time() const { return time_; }

 private:
  Clock::time_point time_ = Clock::time_point::max();
  Clock::time_point latest_time_ = Clock::time_point::max();
};

/// The server's state for one client: its connection, and the data that ConnectionLimiter uses.
struct ClientSlot {
  Connection connection;
  /// Expires when an event stream should send the next status event.
  boost::asio::steady_timer status_timer{connection.socket().get_executor()};
  StallDeadline stall_deadline{};
  /// The number of bytes that are reserved for this client's request or response body.
  std::size_t buffered_bytes = 0;
  /// The request body that is being received. Unset at other times, and after the limiter has
  /// dropped the body to make room.
  std::optional<std::string> upload{};
  /// The position of this client among all subscribers of /v1/events. Unset for other connections.
  std::optional<std::uint64_t> stream_start{};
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
/// At a limit, the slowest clients make room, so that they cannot lock others out. A connection is
/// closed only if its client has stalled, so the clients of a burst do not disconnect each other.
/// Not thread-safe.
class ConnectionLimiter {
 public:
  /// Starts tracking `slot`, which must stay at its address until remove() is called.
  void add(ClientSlot& slot);
  /// Stops tracking `slot` and releases its reserved bytes.
  void remove(ClientSlot& slot);
  [[nodiscard]] const std::unordered_set<ClientSlot*>& slots() const { return slots_; }

  /// Closes the connection that has been stalled for the longest time. Returns false if no client
  /// had stalled by `time`.
  [[nodiscard]] bool evict_stalled(Clock::time_point time);
  /// Sets the number of bytes buffered for `slot`. While the total exceeds `max_bytes`, drops the
  /// uploads and the stalled responses of other clients, slowest first. Returns false, and reserves
  /// nothing, if that does not free enough. Always succeeds for a small body.
  [[nodiscard]] bool reserve_bytes(ClientSlot& slot, std::size_t bytes, std::size_t max_bytes);
  /// Records that no body is buffered for `slot` any more.
  void release_bytes(ClientSlot& slot);
  /// Registers the client in `slot` as a subscriber of /v1/events. If `max_streams` streams are
  /// already open, closes the oldest. REQUIRES: max_streams > 0.
  void start_stream(ClientSlot& slot, std::size_t max_streams);

 private:
  std::unordered_set<ClientSlot*> slots_;
  std::uint64_t streams_total_ = 0;
  std::size_t buffered_bytes_ = 0;  // The total of all slots.
};

}  // namespace hogwild::http
