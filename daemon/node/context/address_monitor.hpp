#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "daemon/node/context/node_context.hpp"

namespace hogwild::daemon {

/// Warns if the address that this node or another member advertises does not work.
///
/// A join proves nothing about these addresses, because it uses the address of the seed. Neither
/// does an ack, which returns to the source of its ping. But all members send each other heartbeats
/// at their advertised addresses, and each heartbeat says how many datagrams its sender has
/// received. So both ends of a broken path can tell which address is at fault.
///
/// Only a path that has never worked is reported. Later faults are the task of failure detection.
/// Thread safety: network thread only.
class AddressMonitor {
 public:
  explicit AddressMonitor(NodeContext& context) : context_(context) {}

  /// Starts to check the members periodically.
  void start();

 private:
  /// The state of the check of one member.
  struct Check {
    Instant started_at;
    bool is_done = false;  ///< True once the path has worked, or was reported.
  };

  void poll();
  void check_member(const membership::Member& member, Instant now);
  [[nodiscard]] std::optional<std::string> describe_fault(const membership::Member& member) const;
  void warn(const std::string& reason) const;
  [[nodiscard]] std::string format_own_address() const;

  NodeContext& context_;
  std::map<std::uint64_t, Check> checks_;  ///< By the short id of the member.
  bool has_reported_rival_ = false;
};

}  // namespace hogwild::daemon
