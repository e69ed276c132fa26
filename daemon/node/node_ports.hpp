#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <stdexcept>

#include "daemon/net/stream_port.hpp"
#include "daemon/net/udp_port.hpp"
#include "daemon/node/node_base.hpp"

namespace hogwild::daemon {

inline constexpr int kMaxPortAttempts = 1000;

/// Another process has a port that this node should listen at.
struct PortInUse : std::runtime_error {
  PortInUse(std::string_view option_name, const std::string& text)
      : std::runtime_error(text), option(option_name) {}
  std::string_view option;
};

/// How other nodes reach this one: its sockets, its address and its keys.
/// Threads: network thread only.
class Transport {
 public:
  explicit Transport(NodeContext& context) : context_(context) {}

  /// Binds to --gossip. Throws PortInUse, or another exception with a sentence for the user.
  void open();
  /// Passes all that arrives to the core from now on, and watches --key-file.
  void start();
  /// Asks the node at `seed` for its members.
  void join(const Endpoint& seed);
  void send(NodeOutbox& outbox);
  /// Logs what was sent and received, unless that has just been done.
  void log_traffic(Instant now);
  /// Reads --key-file again. If it is unusable, the keys stay: a typo must not cut a node off.
  void reload_keys();
  void close();

  /// The address for other nodes, as far as open() could find it.
  [[nodiscard]] const Endpoint& address() const { return address_; }
  /// The MemberMeta of this node with these keys.
  [[nodiscard]] Bytes member_meta(const KeyRing& keys) const;
  [[nodiscard]] const UdpSocket& gossip_socket() const { return *gossip_socket_; }
  [[nodiscard]] const UdpSocket& data_socket() const { return *data_socket_; }

 private:
  /// The datagrams of one direction since the last line of the log. A line for each one would cost
  /// more than the datagram.
  struct TrafficTotals {
    std::uint64_t datagrams = 0;
    std::uint64_t bytes = 0;
    std::optional<Endpoint> peer;  ///< Empty if there were several.

    void add(const Endpoint& endpoint, std::size_t count, std::size_t size) {
      peer = datagrams == 0 || peer == endpoint ? std::optional(endpoint) : std::nullopt;
      datagrams += count;
      bytes += size;
    }
  };
  void find_advertised_address();
  void watch_key_file();

  NodeContext& context_;
  std::optional<TcpRpc> tcp_;
  std::optional<UdpSocket> gossip_socket_;
  std::optional<UdpSocket> data_socket_;
  Endpoint address_;
  bool is_address_guessed_ = false;  ///< until there is a route to a seed
  std::filesystem::file_time_type key_file_mtime_;
  TrafficTotals sent_;
  TrafficTotals received_;
  Instant next_traffic_log_at_{};
};

}  // namespace hogwild::daemon
