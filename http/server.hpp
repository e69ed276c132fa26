#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <tuple>

#include "http/backend.hpp"

namespace boost::asio {
class io_context;
}

namespace hogwild::http {

/// A limit that is reached ends one connection, never the server. docs/http.md lists the limits.
struct ServerOptions {
  using Time = std::chrono::milliseconds;

  std::filesystem::path certificate{};  ///< PEM, with its chain. With one, only HTTPS is served.
  std::filesystem::path key{};          ///< of the certificate, PEM
  std::string instance = "0";           ///< separates the event ids of different processes

  std::size_t max_connections = 256;
  std::size_t max_buffered_bytes = 32 << 20;  ///< of all bodies and answers together
  std::size_t max_streams = 64;           ///< clients of /v1/events

  Time idle_timeout{60'000};      ///< between two requests of a connection
  Time read_timeout{10'000};      ///< for a handshake, for a header, and for a body
  Time response_timeout{30'000};    ///< for a deferred answer
  Time write_timeout{20'000};     ///< for each 64 KiB of an answer
  Time linger_timeout{2'000};     ///< for what a refused client still sends
  Time status_interval{1'000};  ///< between the statuses of /v1/events
};

struct ListenError {
  std::string message;             ///< Names the address and the cause.
  bool is_port_in_use = false;  ///< Another port may work.
};

struct ServerMetrics {
  /// By method, route and status. All three come from fixed sets.
  std::map<std::tuple<std::string_view, std::string_view, unsigned>, std::uint64_t> requests;
  Histogram request_duration_seconds{{0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.1, 0.5, 2.5}};
  std::uint64_t connections = 0;
  std::uint64_t connections_refused_total = 0;
  std::uint64_t connections_evicted_total = 0;

  void write_to(MetricsWriter& out) const;
};

/// The HTTP/1.1 server of a node (RFC 9112), with keep-alive and a time limit on each phase.
///
/// Threads: the one that runs `context`. It also reads files, a piece at a time.
class Server {
 public:
  /// `context` and `backend` must outlive the server.
  Server(boost::asio::io_context& context, Clocks clocks, ServerOptions options, Backend& backend);
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;
  /// Closes all connections. The backend is not called afterwards.
  ~Server();

  /// Loads the certificate and starts to accept connections. Returns the address that it is bound
  /// to: the system chooses a port for 0. After a failure you may try another address.
  [[nodiscard]] std::expected<HostPort, ListenError> listen(const HostPort& at);
  /// Takes over a connected socket, as if it had been accepted.
  void serve(int descriptor);

  [[nodiscard]] const ServerMetrics& metrics() const;
  /// Sends an event to the clients of /v1/events. `data` is one line.
  void publish(std::string_view type, std::string_view data);
  void set_access(AccessPolicy access);
  /// Reads the certificate and its key again, for new connections. On failure the old ones stay.
  [[nodiscard]] std::expected<void, std::string> load_certificate();

  /// Stops accepting, closes idle connections, and answers the requests that have begun. Closes the
  /// remaining connections after `limit`. Calls `drained` when the last connection is gone.
  void drain(std::chrono::milliseconds timeout, std::move_only_function<void()> on_drained);

 private:
  struct Shared;
  class Session;
  std::shared_ptr<Shared> shared_;  // The coroutines end one turn after the server.
};

}  // namespace hogwild::http
