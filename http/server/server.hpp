#pragma once

// http/server: the HTTP/1.1 server of a node and of `hogwild serve`.
//
// Server accepts connections and runs one coroutine for each, all on the node's network thread.
// The coroutine repeats these steps:
//   1. Read a request, with a timeout and a size limit for the header and the body (message.hpp).
//   2. Call route_request() (http/api), and wait if the response is deferred.
//   3. Write the response in chunks of 64 KiB, or stream events until the connection closes.
//
// Clients are untrusted, and the server shares its thread with the cluster protocol. So every phase
// has a timeout, and ConnectionLimiter (connection_limiter.hpp) bounds the connections, the
// buffered bytes and the event streams. Under overload, every client that keeps up gets a response:
//   * Connections beyond the limit wait in the kernel's listen queue, where they cost neither a
//     file descriptor nor a TLS handshake.
//   * A request without room in memory is read to its end, discarded, and answered with 503. Many
//     clients cannot read a response before they have sent the whole request.
//   * Memory is reserved as a body arrives. Reserving its Content-Length in advance would let a few
//     headers without bodies occupy all of it.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

#include "http/api/backend.hpp"

namespace boost::asio {
class io_context;
}

namespace hogwild::http {

/// The TLS files, limits and timeouts of the HTTP server.
/// docs/reference/http.md lists the limits for users.
struct ServerOptions {
  using Time = std::chrono::milliseconds;

  /// A PEM file with the certificate and its chain. If set, the server accepts only HTTPS.
  std::filesystem::path certificate{};
  std::filesystem::path key{};  ///< A PEM file with the certificate's private key.
  std::string instance = "0";   ///< The prefix of event ids. It should be unique to this process.

  std::size_t max_connections = 256;
  /// The total size of the bodies in memory beyond which requests are refused. Responses may raise
  /// the total to twice this size, so that waiting requests leave room for their own answers.
  std::size_t max_buffered_bytes = 32 << 20;
  /// The maximum number of clients of /v1/events. 0 disables that endpoint.
  std::size_t max_streams = 64;

  /// The time allowed between two requests on a connection. Load balancers keep idle connections
  /// for 60 to 600 s, and their next request fails if the server closes one at that moment.
  Time idle_timeout{620'000};
  /// The time allowed for the TLS handshake, for the header, and for each 64 KiB of the body.
  Time read_timeout{10'000};
  /// The time allowed for a handler that responds asynchronously, such as a model export.
  Time response_timeout{30'000};
  Time write_timeout{20'000};   ///< The time allowed for sending each 64 KiB of a response.
  Time linger_timeout{2'000};   ///< The time spent discarding input before closing a connection.
  Time status_interval{1'000};  ///< The time between two status events of /v1/events.
};

/// Raises this process's limit on open files to fit `wanted` connections and `other_files`, as far
/// as the system allows. Returns the number of connections that fit, but at least 128.
[[nodiscard]] std::size_t claim_connections(std::size_t wanted, std::size_t other_files);

/// The reason why Server::listen() failed.
struct ListenError {
  std::string message;  ///< A human-readable message with the address or file, and the cause.
  bool is_port_in_use = false;  ///< True if the port is taken, so that another port may work.
};

/// The request and connection statistics of the HTTP server, for Prometheus.
struct ServerMetrics {
  /// Request counts by (method, route pattern, status code). Each comes from a fixed set.
  std::map<std::tuple<std::string_view, std::string_view, unsigned>, std::uint64_t> requests;
  Histogram request_duration_seconds{{0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.1, 0.5, 2.5}};
  std::uint64_t connections = 0;                ///< The number of connections that are open now.
  std::uint64_t connections_delayed_total = 0;  ///< New connections that waited at the limit.
  std::uint64_t connections_evicted_total = 0;  ///< Connections closed to admit new connections.

  /// Writes these statistics to `out` as the `hogwild_http_*` metrics.
  void write_to(MetricsWriter& out) const;
};

/// The HTTP/1.1 server of a node (RFC 9112), with keep-alive, optional TLS, and a timeout for each
/// phase of a request.
///
/// Thread safety: use it only on the thread that runs its io_context. That thread also reads the
/// files that are served, 64 KiB at a time.
class Server {
 public:
  /// Creates a server that is not listening yet. `backend` supplies the node's state and performs
  /// the requested actions. `context` and `backend` must outlive the server.
  Server(boost::asio::io_context& context, ServerOptions options, PredictionBackend& backend);
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;
  /// Closes all connections. The backend is not called afterwards.
  ~Server();

  /// Loads the TLS certificate, if any, and starts accepting connections. Returns the bound
  /// address; for port 0 the system picks a free port. After an error you may call it again.
  [[nodiscard]] std::expected<HostPort, ListenError> listen(const HostPort& at);
  /// Takes ownership of a connected socket and serves it like an accepted connection.
  void serve(int descriptor);

  [[nodiscard]] const ServerMetrics& metrics() const;
  /// Sends a Server-Sent Event with the name `type` and the payload `data` to all clients of
  /// /v1/events. Values from the rows may be only in `trusted_data`, which replaces `data` for
  /// trusted clients. REQUIRES: neither contains a newline.
  void publish(std::string_view type, std::string_view data,
               std::optional<std::string_view> trusted_data = std::nullopt);
  /// Replaces the bearer token and the allowed host names, for all later requests.
  void set_access(AccessPolicy access);
  /// Loads or reloads the TLS certificate and key for new connections. On error, returns a message
  /// and keeps the previous certificate. Does nothing if no certificate is configured.
  [[nodiscard]] std::expected<void, std::string> load_certificate();

  /// Starts a graceful shutdown: stops accepting, closes idle connections, and lets running
  /// requests finish for up to `timeout`. Calls `on_drained` when the last connection has closed.
  void drain(std::chrono::milliseconds timeout, std::move_only_function<void()> on_drained);

 private:
  struct Shared;
  class Session;
  // Shared with the connection coroutines, which finish shortly after the server is destroyed.
  std::shared_ptr<Shared> shared_;
};

}  // namespace hogwild::http
