#pragma once

#include <boost/asio/awaitable.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/core/tcp_stream.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_set>

#include "http/events.hpp"
#include "http/metrics.hpp"
#include "http/router.hpp"
#include "http/server.hpp"
#include "http/tls.hpp"

namespace hogwild::http {

class Session;

/// What the connections of a server share with it. Threads: the network thread only.
struct ServerState {
  explicit ServerState(ServerOptions chosen)
      : options(std::move(chosen)), events(options.instance) {}

  ServerOptions options;
  TlsContext tls;              ///< Null: connections are plain.
  Backend* backend = nullptr;  ///< Null once the server is gone; nothing is asked of it then.
  std::unordered_set<Session*>
      sessions;  ///< Each one that is running, whether it serves or turns away.
  bool is_draining = false;
  std::uint64_t activity = 0;                  ///< Rises with each step of any client.
  std::size_t held_bytes = 0;                  ///< Of bodies that come and answers that go.
  std::move_only_function<void()> on_drained;  ///< Called once, when sessions have become empty.

  // Event streams
  EventLog events;
  std::size_t streams = 0;

  ServerMetrics metrics;  ///< But for `connections`, which is the number of sessions.
};

/// One connection of a server. It reads a request, answers it, and then reads the next one.
///
/// Pipelined requests wait in the buffer, so answers come in order. If a time limit passes, the
/// connection is closed. Invalid and too long requests get an error first.
/// Threads: the network thread only. Owns: the socket. Source: RFC 9112.
class Session {
 public:
  Session(boost::asio::ip::tcp::socket socket, std::shared_ptr<ServerState> server);
  ~Session();
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  /// Serves until either side closes.
  boost::asio::awaitable<void> serve();
  /// Answers that the server has too many connections, and closes.
  boost::asio::awaitable<void> turn_away();
  /// Closes at once where no request is in work, after its answer otherwise.
  void drain();
  /// Closes at once.
  void abort();
  /// Whether it could be closed in favour of another: it waits for its client, and not the client
  /// for an answer.
  [[nodiscard]] bool can_give_way() const { return !is_answering_ && stream_.socket().is_open(); }
  /// When its client last sent something or took something in, by the server's count.
  [[nodiscard]] std::uint64_t last_active() const { return last_active_; }
  /// There is something new for an event stream.
  void wake();
  /// Bytes of an event stream that the client has not read, if the system knows it. 0 for other
  /// connections.
  [[nodiscard]] std::uint32_t unread_bytes();
  /// Whether it holds a body that is still coming, or an answer that its client does not take.
  [[nodiscard]] bool is_holding() const { return held_bytes_ > 0 && can_give_way(); }

 private:
  using Parser = boost::beast::http::request_parser<boost::beast::http::string_body>;
  struct Incoming;  // A request, or the answer to one that cannot be read.
  struct Delivery {
    bool is_head = false;
    bool keep_alive = false;
  };

  void touch() { last_active_ = ++server_->activity; }
  /// Starts `operation` on the TLS stream if there is one, else on the socket.
  auto on_stream(auto operation) { return tls_ ? operation(*tls_) : operation(stream_); }
  boost::asio::awaitable<bool> shake_hands();
  boost::asio::awaitable<bool> wait_for_first_byte();
  boost::asio::awaitable<std::optional<Incoming>> read_request();
  boost::asio::awaitable<bool> read_some();
  boost::asio::awaitable<boost::system::error_code> read_some(Parser& parser);
  [[nodiscard]] bool hold(std::size_t bytes);
  boost::asio::awaitable<Routed> answer(const Request& request);
  boost::asio::awaitable<Response> finish(Deferred deferred);
  boost::asio::awaitable<bool> send(Response response, Delivery how);
  boost::asio::awaitable<void> stream(EventStream wanted, bool is_head);
  [[nodiscard]] std::string head_of(const Response& response, std::optional<std::uint64_t> length,
                                    bool keep_alive) const;
  void count(std::string_view method, const Routed& answered);
  boost::asio::awaitable<bool> write(std::string_view first, std::string_view second = {});
  boost::asio::awaitable<void> linger();

  // Fixed after construction
  std::shared_ptr<ServerState>
      server_;  // Outlives the Server while a connection's coroutine unwinds.

  // Network thread only
  boost::beast::tcp_stream stream_;  // Closes when the limit of a phase has passed.
  std::optional<boost::asio::ssl::stream<boost::beast::tcp_stream&>> tls_;  // On stream_
  boost::asio::steady_timer news_;  // Until the next status; wake() cancels the wait.
  boost::beast::flat_buffer buffer_;
  std::uint64_t last_active_ = 0;
  std::size_t held_bytes_ = 0;       // Its part of ServerState::held_bytes.
  std::uint32_t widest_window_ = 0;  // Of an event stream: what its client had room for at most.
  bool is_answering_ = false;        // The client waits for this side.
  bool is_idle_ = false;             // Between requests: drain() may close without harm.
};

}  // namespace hogwild::http
