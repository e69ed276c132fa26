#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "daemon/commands/local/node_process.hpp"
#include "daemon/node/context/node_hooks.hpp"
#include "http/api/types.hpp"

namespace hogwild::daemon {

class ShownMessages;

/// The child processes of `hogwild local`, and the memory that they share with their parent.
class NodeGroup {
 public:
  /// Creates `count` nodes, named node-1 and so on, without starting them.
  explicit NodeGroup(std::size_t count);

  /// Adds a node without starting it. REQUIRES: no other thread uses the group.
  void add(std::string name) { nodes_.emplace_back().name = std::move(name); }

  [[nodiscard]] std::size_t size() const { return nodes_.size(); }
  [[nodiscard]] auto& operator[](this auto& self, std::size_t index) { return self.nodes_[index]; }
  [[nodiscard]] auto begin(this auto& self) { return self.nodes_.begin(); }
  [[nodiscard]] auto end(this auto& self) { return self.nodes_.end(); }
  [[nodiscard]] const NodeProcess& back() const { return nodes_.back(); }

  /// Tells all nodes at once that the cluster is stopping.
  void announce_stop() { *is_stopping_ = true; }
  [[nodiscard]] bool is_stopping() const { return *is_stopping_; }

  /// Returns the hooks that connect the node `index` to this process, through shared memory.
  [[nodiscard]] NodeHooks make_hooks(std::size_t index) const;

  [[nodiscard]] bool has_run_started() const;

  [[nodiscard]] bool is_any_running() const;

  /// Returns true if the node `index` cannot reach half or more of the cluster, and a node on a
  /// larger side can deliver the result. If every node is alone, the first node delivers it.
  /// Reads only shared memory, so the watcher thread and the nodes may call it too.
  [[nodiscard]] bool is_cut_off(std::size_t index) const;

  /// Returns true if `member` is a child of this process. It compares ids, because a user may give
  /// a new node the name and the port of a dead node.
  [[nodiscard]] bool is_own_node(const http::MemberStatus& member) const;

  /// Kills the nodes that would otherwise train on alone after the run has ended.
  void kill_cut_off_nodes() const;

  /// Resumes the nodes that have been suspended for too long. It is used during startup, which
  /// waits for every node, so that killing the node would not help.
  void resume_suspended_nodes();

  /// Names the nodes that were killed because they hung.
  void print_hung() const;

 private:
  /// Returns true if the member `id` is a child of this process, and has exited before it had a
  /// result. Reads only shared memory, so the nodes may call it.
  [[nodiscard]] bool has_died_without_result(sgd::PeerId id) const;

  std::vector<NodeProcess> nodes_;
  std::shared_ptr<std::atomic<bool>> is_stopping_ = share_with_children<std::atomic<bool>>();
  std::shared_ptr<ShownMessages> shown_messages_;
};

}  // namespace hogwild::daemon
