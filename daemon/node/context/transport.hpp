#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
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
/// UDP sockets share the port, so that a flood of deltas cannot fill the buffers used for probes.
///
/// A node that listens on all interfaces must tell the other members one address. It starts with a
/// guess, and then takes its address on the route to a node of its cluster on another machine. That
/// address stays for as long as a member on another machine is alive, unless this machine loses the
/// address or its route to the cluster.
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
  /// Corrects a guessed address if `member` is on another network. That is the only evidence for a
  /// node that has joined through its own machine. If `member` has moved, drops its old
  /// connections.
  void on_member_changed(const membership::Member& member);
  /// Calls `handler` with the destination of each membership request that fails without being
  /// refused or timing out, as it does at a port that speaks another protocol.
  void set_broken_request_handler(std::function<void(const Endpoint&)> handler) {
    on_broken_request_ = std::move(handler);
  }
  /// Calls `handler` with the destination of each TCP request that gets no response.
  void set_failed_request_handler(std::function<void(const Endpoint&)> handler) {
    on_failed_request_ = std::move(handler);
  }
  /// See TcpRpc::test_port().
  void test_port(const Endpoint& to, std::function<void(bool)> callback) {
    tcp_->test_port(to, std::move(callback));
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

  /// Returns the gossip address that this node advertises.
  [[nodiscard]] const Endpoint& address() const { return address_; }
  /// Returns true if a connection to `endpoint` is known to lead to this node.
  [[nodiscard]] bool is_own_address(const Endpoint& endpoint) const;
  /// Returns the encoded metadata that this node gossips: its HTTP address, its version and the
  /// ids of `keys`.
  [[nodiscard]] Bytes member_meta(const KeyRing& keys) const;
  /// Gossips that no member needs to wait for an upload by this node.
  void announce_upload_over();
  /// Returns the UDP socket for membership gossip. REQUIRES: open() has succeeded.
  [[nodiscard]] const UdpSocket& gossip_socket() const { return *gossip_socket_; }
  /// Returns the UDP socket for model updates and other traffic of the training run.
  /// REQUIRES: open() has succeeded.
  [[nodiscard]] const UdpSocket& data_socket() const { return *data_socket_; }

 private:
  void gossip_meta(const KeyRing& keys);
  /// The origin of the advertised address.
  enum class AddressSource {
    kOption,  ///< --advertise or --gossip names it, so it never changes.
    kGuess,   ///< No other machine is known yet. It is usually the address of the default route.
    kPeer,    ///< It lies on the route to a node of this cluster on another machine.
    kSeed,    ///< It lies on the route to a seed on another machine, which may not be up yet.
  };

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
  void warn_of_loopback_name() const;
  void on_contact(const Endpoint& peer, bool is_inbound);
  [[nodiscard]] std::optional<Endpoint> choose_address_for(const Endpoint& peer) const;
  void advertise(const Endpoint& address, AddressSource source);
  void watch_own_address();
  [[nodiscard]] bool has_lost_all_routes() const;
  void follow_route_to_cluster();
  [[nodiscard]] bool is_remote(const Endpoint& other) const;
  [[nodiscard]] std::optional<Endpoint> find_address_toward(const Endpoint& peer) const;
  void watch_key_file();

  NodeContext& context_;
  std::optional<TcpRpc> tcp_;
  std::optional<UdpSocket> gossip_socket_;
  std::optional<UdpSocket> data_socket_;
  std::function<void(const Endpoint&)> on_broken_request_;
  std::function<void(const Endpoint&)> on_failed_request_;
  std::map<std::uint64_t, Endpoint> member_addresses_;  ///< Of the live members, by short id.
  Endpoint address_;
  AddressSource address_source_ = AddressSource::kOption;
  /// An address in the network of the cluster. A member had it before this node lost its own.
  std::optional<Endpoint> cluster_network_;
  bool follows_route_ = false;  ///< True once this machine has lost its route to that network.
  std::optional<Endpoint> route_address_;  ///< This node's address on the route to that network.
  Instant route_since_{};
  bool is_upload_over_ = false;
  std::filesystem::file_time_type key_file_mtime_;
  TrafficTotals sent_;
  TrafficTotals received_;
  Instant next_traffic_log_at_{};
};

}  // namespace hogwild::daemon
