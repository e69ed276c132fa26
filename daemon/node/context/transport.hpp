#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <stdexcept>

#include "daemon/net/tcp_rpc.hpp"
#include "daemon/net/udp_socket.hpp"
#include "daemon/node/context/node_context.hpp"

namespace hogwild::daemon {

/// The maximum number of ports that a node tries when it searches for a free one.
inline constexpr int kMaxPortAttempts = 1000;

/// The exception thrown when a listening port is already bound by another process.
struct PortInUse : std::runtime_error {
  PortInUse(std::string_view option_name, const std::string& text)
      : std::runtime_error(text), option(option_name) {}
  std::string_view option;  ///< The option that sets the port: "gossip" or "http".
};

/// Owns the sockets that connect this node to other nodes, and moves bytes between them and the
/// protocol core. It also finds the address to advertise, and reloads the cluster keys.
///
/// All traffic uses the --gossip port, so a firewall needs one rule for TCP and one for UDP. Two
/// UDP sockets share the port, so that a flood of deltas fills other buffers than those
/// of the probes.
///
/// Thread safety: network thread only.
class Transport {
 public:
  explicit Transport(NodeContext& context) : context_(context) {}

  /// Binds the sockets to --gossip. Throws PortInUse if the port is taken, and otherwise
  /// std::runtime_error with a message for the user.
  void open();
  /// Starts to pass incoming messages to the core, and to watch --key-file for changes.
  void start();
  /// Sends a join request to the node at `seed`. Does nothing if this node is leaving.
  /// With `may_adopt_name`, a node without --cluster takes the cluster name of `seed`.
  void join(const Endpoint& seed, bool may_adopt_name);
  /// Calls `handler` with the destination of each membership request that fails without being
  /// refused or timing out, as it does at a port that speaks another protocol.
  void set_broken_request_handler(std::function<void(const Endpoint&)> handler) {
    on_broken_request_ = std::move(handler);
  }
  /// Sends the datagrams and TCP requests in `outbox`, and logs its traces. The caller clears
  /// `outbox` afterwards.
  void send(NodeOutbox& outbox);
  /// Makes the core trace each message at log level 3. At lower levels, logs only the datagram
  /// totals, at a limited rate. Call it in every turn of the event loop.
  void log_traffic(Instant now);
  /// Reloads --key-file. If the file is invalid, logs a warning and keeps the current keys, so that
  /// a typo cannot disconnect the node.
  void reload_keys();
  /// Closes all sockets.
  void close();

  /// Returns the gossip address that open() chose to advertise. join() may advertise a better one.
  [[nodiscard]] const Endpoint& address() const { return address_; }
  /// Returns the encoded metadata that this node gossips: its HTTP address, its version and the
  /// ids of `keys`.
  [[nodiscard]] Bytes member_meta(const KeyRing& keys) const;
  /// Returns the UDP socket for membership gossip. REQUIRES: open() has succeeded.
  [[nodiscard]] const UdpSocket& gossip_socket() const { return *gossip_socket_; }
  /// Returns the UDP socket for model updates and other traffic of the training run.
  /// REQUIRES: open() has succeeded.
  [[nodiscard]] const UdpSocket& data_socket() const { return *data_socket_; }

 private:
  /// Counts the datagrams in one direction since the last log line. Logging each datagram would
  /// cost more than sending it.
  struct TrafficTotals {
    std::uint64_t datagrams = 0;
    std::uint64_t bytes = 0;

    void add(std::size_t count, std::size_t size) {
      datagrams += count;
      bytes += size;
    }
  };

  void bind_sockets(const boost::asio::ip::address& host, std::uint16_t port);
  void log_trace(const MessageTrace& trace);
  void find_advertised_address();
  void watch_key_file();

  NodeContext& context_;
  std::optional<TcpRpc> tcp_;
  std::optional<UdpSocket> gossip_socket_;
  std::optional<UdpSocket> data_socket_;
  std::function<void(const Endpoint&)> on_broken_request_;
  Endpoint address_;
  bool is_address_guessed_ = false;  ///< True until a route to a seed reveals the right interface.
  std::filesystem::file_time_type key_file_mtime_;
  TrafficTotals sent_;
  TrafficTotals received_;
  Instant next_traffic_log_at_{};
};

}  // namespace hogwild::daemon
