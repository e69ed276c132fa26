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
class SeedJoiner {
 public:
  SeedJoiner(NodeContext& context, Transport& transport) : context_(context), transport_(transport) {}

  /// Asks the seeds of --join and --state: often while the node is alone, and rarely after that.
  void start();
  /// Asks one more. Returns false if there are too many already.
  bool add(const HostPort& address);
  /// Writes the addresses of the members to --state, in the background.
  void save_members();

  /// Whether this node is the first of its cluster: a seed names it, and no seed leads to another
  /// one. If the first seed is a name for several nodes, it must lead to this node alone for a
  /// while. Of nodes with the same list, only one can begin alone.
  [[nodiscard]] bool is_first_node() const;
  /// Why the last lookup failed. Empty if it did not.
  [[nodiscard]] const std::string& lookup_error() const { return lookup_error_; }

 private:
  struct Seed {
    HostPort address;
    bool is_resolving = false;
    bool may_resolve_to_others = true;
    int self_resolutions = 0;  ///< times in a row, and to no other node
  };

  void contact(const HostPort& address);
  void schedule_retry(std::chrono::milliseconds delay);
  void on_resolved(Seed& seed, const http::ResolveResult& found);
  [[nodiscard]] bool is_local_name(const HostPort& address) const;

  NodeContext& context_;
  Transport& transport_;
  std::vector<Seed> seeds_;  ///< only grows
  std::string lookup_error_;
  bool is_saving_ = false;
  bool should_save_again_ = false;  ///< Members changed meanwhile.
};

}  // namespace hogwild::daemon
