#pragma once

#include <boost/asio/steady_timer.hpp>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <unordered_set>

#include "http/connection.hpp"

namespace hogwild::http {

/// What one client takes of a server.
struct Seat {
  Connection connection;
  boost::asio::steady_timer news{connection.socket().get_executor()};  ///< Until the next status.
  std::uint64_t last_activity = 0;                                     ///< See Seats::touch().
  std::size_t held_bytes = 0;                                          ///< Of a body or an answer.
  std::optional<std::uint64_t> stream_start{};  ///< Only an event stream has one.
  bool is_answering = false;                    ///< The client waits for this side.
  bool is_idle = false;                         ///< Between two requests.

  [[nodiscard]] bool is_open() { return connection.socket().is_open(); }
  /// Makes an event stream look for news.
  void wake() { news.cancel(); }
  void close() {
    connection.close();
    wake();
  }
};

/// The clients of a server. At each limit, the client that makes least use of its seat loses it.
/// So slow or silent clients cannot keep others out. Threads: one.
class Seats {
 public:
  void add(Seat& seat);
  void remove(Seat& seat);
  [[nodiscard]] const std::unordered_set<Seat*>& all() const { return all_; }
  /// Notes that the client has sent or read something.
  void touch(Seat& seat) { seat.last_activity = ++activities_; }

  // Each of these returns false if there is no room, and none can be made.

  /// Closes the connection with the longest silence.
  [[nodiscard]] bool make_room_for_connection();
  /// Counts the body or answer that `seat` holds now. All together may hold `most` bytes.
  [[nodiscard]] bool hold(Seat& seat, std::size_t bytes, std::size_t most);
  /// Makes `seat` an event stream. If there are `most` streams already, closes the oldest one.
  [[nodiscard]] bool start_stream(Seat& seat, std::size_t most);

 private:
  /// Among the seats that hold at least `bytes`, the one with the longest silence. May be null.
  [[nodiscard]] Seat* most_silent(std::size_t bytes) const;

  std::unordered_set<Seat*> all_;
  std::uint64_t activities_ = 0;
  std::size_t held_bytes_ = 0;
};

}  // namespace hogwild::http
