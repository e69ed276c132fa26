#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "membership/types/outbox.hpp"

namespace hogwild::daemon {

/// Sends and serves requests between nodes over TCP. A connection carries either one request and
/// its response, or a pipeline: a series of requests, whose responses follow in the same order.
/// Each message is preceded by its length, as a little-endian u32. In a pipelined request, the top
/// bit of the length is set, which asks the server to keep the connection open.
///
/// The number of inbound connections, the size of a request and the time for each phase are
/// limited. Buffers grow with the bytes that have arrived, not with the announced length.
/// Thread safety: use it only on the network thread, which it never blocks.
class TcpRpc {
 public:
  using Bytes = std::vector<std::byte>;
  /// Computes the response to a request. An empty result closes the connection without a response.
  using RequestHandler =
      std::function<Bytes(const membership::Endpoint& from, std::span<const std::byte>)>;
  /// Receives the response to a request, or the failure. The bytes are valid only during the call.
  using ResponseCallback =
      std::function<void(std::expected<std::span<const std::byte>, membership::TcpFailure>)>;

  /// Binds and listens. Throws boost::system::system_error on failure.
  TcpRpc(boost::asio::io_context& context, const boost::asio::ip::tcp::endpoint& bind);
  ~TcpRpc();
  TcpRpc(const TcpRpc&) = delete;
  TcpRpc& operator=(const TcpRpc&) = delete;

  /// Returns the local port on which the server listens.
  [[nodiscard]] std::uint16_t port() const;
  /// Starts to accept connections, and responds to each request with the result of `handler`.
  void start(RequestHandler handler);
  /// Sends `message` over a new connection, and calls `callback` exactly once, asynchronously,
  /// unless this object is destroyed first. `timeout` covers the whole exchange. In addition, the
  /// connection must be established within 3.5 s, and the response must begin within 10 s. A
  /// response longer than `max_response_bytes` fails with kClosed.
  void request(const membership::Endpoint& to, Bytes message, std::chrono::nanoseconds timeout,
               std::uint32_t max_response_bytes, ResponseCallback callback);
  /// Like request(), but all pipelined requests to `to` share one connection, and are sent without
  /// waiting for earlier responses. `timeout` starts when the previous request is complete. If one
  /// request fails, all requests behind it fail too. The connection closes after 5 idle seconds.
  /// REQUIRES: `message` has at most 4 KiB.
  void request_pipelined(const membership::Endpoint& to, const Bytes& message,
                         std::chrono::nanoseconds timeout, std::uint32_t max_response_bytes,
                         ResponseCallback callback);
  /// Stops accepting connections and requests. Requests in progress continue.
  void close();

 private:
  struct SharedState;
  std::shared_ptr<SharedState> shared_;  ///< Shared, because coroutines can outlive this object.
};

}  // namespace hogwild::daemon
