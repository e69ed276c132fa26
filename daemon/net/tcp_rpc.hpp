#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <span>

#include "daemon/core/cluster_key.hpp"
#include "membership/types/outbox.hpp"
#include "sgd/cluster/messages/rpc_stream.hpp"

namespace hogwild::daemon {

/// Sends and serves requests between nodes over TCP. All bytes travel in frames, each of which is
/// preceded by its length as a little-endian u32:
///
///     request    head [chunk ... empty frame]
///     response   head [chunk ... empty frame]
///
/// Messages with an sgd::RpcStream have chunks, and their connection is kept for the next request.
/// Other requests get a new connection, because a probe tests whether a process still accepts one.
///
/// With a key, the client first sends a greeting: the Envelope of its head and the u16 id of its
/// key. A server that has this key responds with an empty frame, and TLS begins. Any other server
/// takes the greeting for a request, so that its RefusalHint can say what is wrong.
///
/// The number of inbound connections, and the size and time of a head are limited. The owner of an
/// RpcStream limits its bodies. Buffers grow with the bytes that have arrived.
/// Thread safety: use it only on the network thread, which it never blocks.
class TcpRpc {
 public:
  /// Returns the response to the request with this `head`. `has_key` is true if it came through
  /// TLS.
  using RequestHandler = std::function<sgd::RpcMessage(
      const membership::Endpoint& from, std::span<const std::byte> head, bool has_key)>;
  /// Receives the head of a response, or the failure. Returns true if the body should be read.
  using ResponseCallback =
      std::function<bool(std::expected<std::span<const std::byte>, membership::TcpFailure>)>;

  /// Binds and listens. All bodies together are sent with at most `bytes_per_second`, if given.
  /// Throws boost::system::system_error on failure.
  TcpRpc(boost::asio::io_context& context, const boost::asio::ip::tcp::endpoint& bind,
         std::optional<double> bytes_per_second);
  ~TcpRpc();
  TcpRpc(const TcpRpc&) = delete;
  TcpRpc& operator=(const TcpRpc&) = delete;

  /// Returns the local port on which the server listens.
  [[nodiscard]] std::uint16_t port() const;
  /// Starts to accept connections, and responds to each request with the result of `handler`.
  void start(RequestHandler handler);
  /// Replaces the cluster keys, and closes the connections whose key is no longer among them.
  void set_keys(const KeyRing& keys);
  /// Sends `message`, and calls `callback` exactly once, asynchronously, unless close() comes
  /// first. `timeout` covers the time until the head of the response, and restarts after a body is
  /// sent. REQUIRES: with a key, the head begins with an Envelope.
  void request(const membership::Endpoint& to, sgd::RpcMessage message,
               std::chrono::nanoseconds timeout, ResponseCallback callback);
  /// Connects to `to`, and sends nothing. Tells `callback` asynchronously whether the connection
  /// was accepted, unless close() comes first.
  void test_port(const membership::Endpoint& to, std::function<void(bool)> callback);
  /// Closes the connections with an end at `address`, which its node has given up: those to that
  /// port, and all from that address of this host. TCP would take minutes to notice.
  void close_links_at(const membership::Endpoint& address);
  /// Stops accepting connections, and closes the open ones.
  void close();

  /// Counts `bytes` that were sent by other means towards the rate limit. Bodies keep at least half
  /// of the rate, so that a node can join a run whose deltas use all of it.
  void count_other_traffic(std::size_t bytes);

 private:
  class Link;
  struct SharedState;
  std::shared_ptr<SharedState> shared_;  ///< Shared, because coroutines can outlive this object.
};

}  // namespace hogwild::daemon
