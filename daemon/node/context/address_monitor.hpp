#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "daemon/core/link_loss.hpp"
#include "daemon/node/context/node_context.hpp"
#include "daemon/node/context/transport.hpp"
#include "http/api/types.hpp"

namespace hogwild::daemon {

/// Warns of members that are alive, but only partly reachable. This class only reports faults.
/// NodeCore decides whether a member can take part in the run.
///
/// Silence proves nothing, because a member may have crashed, sleep or be busy. So each symptom
/// needs one route that fails while another works:
///
/// * UDP: Reachability has found the direct route blocked, or a new member is never heard.
/// * TCP: the member accepts no connection, but UDP passes. Its kernel would accept connections
///   even while the process is stopped.
/// * Loss: one link loses far more than the others, although the receiver's queue has room.
///
/// Thread safety: network thread only.
class AddressMonitor {
 public:
  AddressMonitor(NodeContext& context, Transport& transport)
      : context_(context), transport_(transport) {}

  /// Starts to check the members periodically.
  void start();
  /// Returns the faults that last at present, at most one for each member.
  [[nodiscard]] std::vector<http::PathFault> list_faults() const;

 private:
  /// The evidence about the path to one address of a member.
  struct Path {
    Endpoint address;
    Instant started_at;
    // TCP.
    bool needs_connection = false;  ///< True while it is in doubt that the port is open.
    bool is_connecting = false;
    int failed_connections = 0;  ///< In a row.
    Instant tested_at{};         ///< The end of the last attempt.
    // Loss.
    LinkLoss outbound{};
    LinkLoss inbound{};

    std::optional<http::PathFault> fault{};
  };

  void poll();
  [[nodiscard]] Path& update_path(const membership::Member& member, Instant now);
  [[nodiscard]] RouteHealth find_udp_route(std::uint64_t id) const;
  void try_connection(std::uint64_t id, Path& path);
  void doubt_oldest_port(Instant now);
  void measure_losses();
  [[nodiscard]] std::optional<http::PathFault> find_fault(const membership::Member& member,
                                                          const Path& path, Instant now) const;
  [[nodiscard]] std::optional<http::PathFault> find_udp_fault(const membership::Member& member,
                                                              const Path& path, Instant now) const;
  [[nodiscard]] std::string format_own_address() const;

  NodeContext& context_;
  Transport& transport_;
  std::map<std::uint64_t, Path> paths_;  ///< By the short id of the member.
  std::uint64_t polls_ = 0;
  std::uint64_t receive_drops_ = 0;  ///< The count of this node's socket at the previous poll.
  Instant busy_until_{};
  bool has_reported_rival_ = false;
};

}  // namespace hogwild::daemon
