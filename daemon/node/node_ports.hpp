#pragma once

#include <memory>
#include <optional>
#include <stdexcept>

#include "daemon/net/own_address.hpp"
#include "daemon/net/seed_finder.hpp"
#include "daemon/net/stream_port.hpp"
#include "daemon/net/udp_port.hpp"
#include "daemon/node/node_base.hpp"
#include "daemon/node/traffic_log.hpp"

namespace hogwild::daemon {

inline constexpr int kMostPortsTried = 1000;

/// Another process has a port that this node should listen at.
struct PortInUse : std::runtime_error {
  PortInUse(std::string_view named_by, const std::string& text)
      : std::runtime_error(text), option(named_by) {}
  std::string_view option;
};

/// The sockets between this node's core and other nodes. Threads: network thread only.
class NodePorts {
 public:
  explicit NodePorts(NodeBase& node) : node_(node), traffic_log_(node.log) {}

  /// Binds to --gossip. Throws PortInUse, or another exception with a sentence for the user.
  void open();
  /// Passes all that arrives to the core from now on.
  void start();
  /// Begins to join the addresses of --join. `host` is the name of this machine.
  void find_seeds(const std::string& host);
  void send(NodeOutbox& wanted);
  void log_traffic(Instant now) { traffic_log_.tell(now); }
  void close();

  [[nodiscard]] const Endpoint& address() const { return address_->get(); }
  [[nodiscard]] const UdpPort& gossip() const { return *gossip_port_; }
  [[nodiscard]] const UdpPort& data() const { return *data_port_; }
  [[nodiscard]] SeedFinder& seeds() { return *seeds_; }

 private:
  NodeBase& node_;
  std::unique_ptr<StreamPort> streams_;
  std::unique_ptr<UdpPort> gossip_port_;
  std::unique_ptr<UdpPort> data_port_;
  std::optional<OwnAddress> address_;
  std::unique_ptr<SeedFinder> seeds_;
  TrafficLog traffic_log_;
};

}  // namespace hogwild::daemon
