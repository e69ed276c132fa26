#pragma once

#include <boost/asio/steady_timer.hpp>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <unordered_set>

#include "http/connection.hpp"

namespace hogwild::http {

/// What one client takes of a server.
struct ClientSlot {
  Connection connection;
  boost::asio::steady_timer status_timer{connection.socket().get_executor()};  ///< Until the next status.
  std::uint64_t last_activity = 0;                                     ///< See Seats::touch().
  std::size_t buffered_bytes = 0;                                          ///< Of a body or an answer.
  std::optional<std::uint64_t> stream_start{};  ///< Only an event stream has one.
  bool is_awaiting_handler = false;                    ///< The client waits for this side.
  bool is_idle = false;                         ///< Between two requests.

  [[nodiscard]] bool is_open() { return connection.socket().is_open(); }
  /// Makes an event stream look for news.
  void wake() { status_timer.cancel(); }
  void close() {
    connection.close();
    wake();
  }
};

/// The clients of a server. At each limit, the client that makes least use of its seat loses it.
/// So slow or silent clients cannot keep others out. Threads: one.
class ConnectionLimiter {
 public:
  void add(ClientSlot& slot);
  void remove(ClientSlot& slot);
  [[nodiscard]] const std::unordered_set<ClientSlot*>& slots() const { return slots_; }
  /// Notes that the client has sent or read something.
  void touch(ClientSlot& slot) { slot.last_activity = ++logical_time_; }

  // Each of these returns false if there is no room, and none can be made.

  /// Closes the connection with the longest silence.
  [[nodiscard]] bool evict_least_active();
  /// Counts the body or answer that `seat` holds now. All together may hold `most` bytes.
  [[nodiscard]] bool reserve_bytes(ClientSlot& slot, std::size_t bytes, std::size_t max_bytes);
  /// Makes `seat` an event stream. If there are `most` streams already, closes the oldest one.
  [[nodiscard]] bool start_stream(ClientSlot& slot, std::size_t max_streams);

 private:
  /// Among the seats that hold at least `bytes`, the one with the longest silence. May be null.
  [[nodiscard]] ClientSlot* find_least_active(std::size_t min_bytes) const;

  std::unordered_set<ClientSlot*> slots_;
  std::uint64_t logical_time_ = 0;
  std::size_t buffered_bytes_ = 0;
};

}  // namespace hogwild::http
