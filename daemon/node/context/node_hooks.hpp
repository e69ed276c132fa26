#pragma once

#include <functional>
#include <string_view>

#include "daemon/options/options.hpp"
#include "http/api/types.hpp"
#include "sgd/cluster/messages/heartbeat.hpp"

namespace hogwild::daemon {

/// The callbacks through which a command observes and steers the node that it has started. Each may
/// be empty. They run on the node's network thread.
struct NodeHooks {
  /// Called once the node is listening, with its actual name, ports and `advertise` filled in, and
  /// with its member id.
  std::function<void(const NodeOptions&, std::string_view id)> on_start{};
  /// Called once, when a node with --join has joined.
  std::function<void(std::string_view cluster)> on_join{};
  /// Called with the node's last status, when all its files are written.
  std::function<void(const http::NodeStatus&)> on_end{};
  /// Called in each turn of the event loop, to show that the node does not hang.
  std::function<void(sgd::Phase phase)> on_turn{};
  /// Polled in each turn of the event loop. If it returns true, the node leaves as after SIGTERM.
  std::function<bool()> should_leave{};
  /// Called after a change of the membership, with the number of members that the node can reach
  /// (including itself) and cannot reach over UDP.
  std::function<void(unsigned reachable, unsigned unreachable)> on_reachability{};
  /// Polled when the run ends. If it returns true, the other side of a network partition delivers
  /// the result, so this node writes only to --out and does not upload.
  std::function<bool()> is_cut_off{};
  /// See sgd::RunOptions::is_known_dead.
  std::function<bool(sgd::PeerId id)> is_known_dead{};
  /// Called before a message about the data is shown. If it returns false, another node has shown
  /// the same message on the same screen.
  std::function<bool(std::string_view message)> claim_message{};
};

}  // namespace hogwild::daemon
