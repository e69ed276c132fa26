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

#include "membership/outbox.hpp"

namespace hogwild::daemon {

/// Requests and replies between nodes over TCP: one framed message each way, then the end.
///
///     u32  length of the message, little-endian
///          the message, envelope first
///
/// Threads: network thread only; never blocks it. Bounds: connections served at once, length of a
/// request, time for each side; memory for a reply grows with what has arrived, not with what was
/// announced.
class TcpRpc {
 public:
  using Bytes = std::vector<std::byte>;
  using RequestHandler = std::function<Bytes(const membership::Endpoint& from, std::span<const std::byte>)>;
  using ResponseCallback =
      std::function<void(std::expected<std::span<const std::byte>, membership::TcpFailure>)>;

  /// Listens; throws boost::system::system_error if that fails.
  TcpRpc(boost::asio::io_context& context, const boost::asio::ip::tcp::endpoint& bind);
  ~TcpRpc();
  TcpRpc(const TcpRpc&) = delete;
  TcpRpc& operator=(const TcpRpc&) = delete;

  [[nodiscard]] std::uint16_t port() const;
  /// Answers each request with what `serve` returns; an empty one closes without an answer.
  void start(RequestHandler handler);
  /// Sends `message` to `to` and calls `reply` exactly once, later, unless the port is destroyed.
  /// A reply of more than `reply_bytes_max` counts as a failure.
  void request(const membership::Endpoint& to, Bytes message, std::chrono::nanoseconds timeout,
               std::uint32_t max_response_bytes, ResponseCallback callback);
  /// Stops listening; requests under way end as they would.
  void close();

 private:
  struct SharedState;
  std::shared_ptr<SharedState> shared_;  // The coroutines may outlive the port.
};

}  // namespace hogwild::daemon
