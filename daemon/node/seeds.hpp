#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "daemon/node/node_base.hpp"
#include "daemon/node/node_ports.hpp"
#include "http/lookup.hpp"

namespace hogwild::daemon {

/// The addresses that a node joins through: those of --join, of /v1/join, and of the members that
/// an earlier process saved in --state.
///
/// A name stands for all its addresses, and is resolved anew each time: in Kubernetes the pods of a
/// starting set appear one by one, and two that met do not know of two others that did.
/// Threads: network thread only. Invariant: at most one lookup per seed is under way, so that a
/// silent name server is not asked faster than it fails.
class Seeds {
 public:
  Seeds(NodeBase& node, NodePorts& ports) : node_(node), ports_(ports) {}

  /// Asks the seeds of --join and --state: often while the node is alone, and rarely after that.
  void begin();
  /// Asks one more. Returns false if there are too many already.
  bool add(const HostPort& at);
  /// Writes the addresses of the members to --state, in the background.
  void save_members();

  /// Whether this node is the first of its cluster: a seed names it, and no seed leads to another
  /// one. If the first seed is a name for several nodes, it must lead to this node alone for a
  /// while. Of nodes with the same list, only one can begin alone.
  [[nodiscard]] bool lead_to_self_only() const;
  /// Why the last lookup failed. Empty if it did not.
  [[nodiscard]] const std::string& problem() const { return problem_; }

 private:
  struct Seed {
    HostPort at;
    bool is_asked = false;
    bool may_lead_to_others = true;
    int led_to_self = 0;  ///< times in a row, and to no other node
  };

  void ask(const HostPort& at);
  void ask_again_later(std::chrono::milliseconds pause);
  void take(Seed& seed, const http::FoundEndpoints& found);
  [[nodiscard]] bool is_own_name(const HostPort& at) const;

  NodeBase& node_;
  NodePorts& ports_;
  std::vector<Seed> seeds_;  ///< only grows
  std::string problem_;
  bool is_saving_ = false;
  bool must_save_again_ = false;  ///< Members changed meanwhile.
};

}  // namespace hogwild::daemon
