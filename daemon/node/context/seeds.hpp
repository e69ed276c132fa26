#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "daemon/node/context/node_context.hpp"
#include "daemon/node/context/transport.hpp"
#include "http/resolver.hpp"

namespace hogwild::daemon {

/// Joins the cluster through seed addresses, and keeps retrying them. Seeds come from --join, from
/// POST /v1/join, and from the member list that a previous process saved in --state.
///
/// A host name stands for all of its addresses, and is resolved again on each retry. In Kubernetes,
/// the pods of a set appear in DNS one by one, so separate groups could otherwise form.
/// If an address from --join turns out to be the HTTP port of a node, that node's gossip address
/// becomes another seed.
///
/// Thread safety: network thread only.
/// Invariant: each seed has at most one lookup in flight, so lookups do not pile up if the name
/// server is down.
class SeedJoiner {
 public:
  SeedJoiner(NodeContext& context, Transport& transport)
      : context_(context), transport_(transport) {}

  /// Contacts the seeds from --join and --state. Retries them with backoff while the node is alone,
  /// and afterwards resolves the host names again every 10 s.
  void start();
  /// Adds `address` to the nodes through which this node tries to join (its seeds), and contacts
  /// it. Returns false if the list of seeds is full.
  bool add(const HostPort& address);
  /// Writes the members' addresses to the file `peers` in --state, on the background thread, so
  /// that a restarted node can rejoin. Does nothing without --state.
  void save_members();

  /// Returns true if the seeds lead only to this node, which may therefore start the cluster alone.
  ///
  /// That is the case if one seed is this node's own address or host name and no seed resolves to
  /// another node, or if the first seed has resolved only to this node for about 10 s. Among nodes
  /// with the same list of seeds, at most one qualifies.
  [[nodiscard]] bool is_first_node() const;
  /// Returns why the most recently resolved seed was not contacted: its lookup failed, or it needs
  /// a key or an IPv6 socket that this node does not have. Returns an empty string if it was
  /// contacted.
  [[nodiscard]] const std::string& error() const { return error_; }

 private:
  struct Seed {
    HostPort address;
    bool is_resolving = false;  ///< True while a lookup is in flight.
    bool may_resolve_to_others = true;
    int self_resolutions = 0;  ///< The number of consecutive lookups that found only this node.
    std::vector<Endpoint> endpoints{};  ///< The result of the last successful lookup.
  };

  /// Registers `address` as a seed, resolves it, and joins the nodes that are not yet known.
  void contact(const HostPort& address);
  void schedule_retry(std::chrono::milliseconds delay);
  void on_resolved(Seed& seed, const http::ResolveResult& found);
  void record_whether_seed_is_self(Seed& seed, const http::ResolveResult& found) const;
  void join_through(const Seed& seed, const Endpoint& endpoint);
  /// Returns true if `address` comes from --join, directly or through an HTTP port.
  [[nodiscard]] bool is_from_join(const HostPort& address) const;
  /// Asks `server` over HTTP for its gossip address, if this node still tries to join through it.
  void ask_for_gossip_address(const Endpoint& server);
  [[nodiscard]] bool is_local_name(const HostPort& address) const;

  NodeContext& context_;
  Transport& transport_;
  std::vector<Seed> seeds_;  ///< Never shrinks, so indices stay valid during lookups.
  std::string error_;
  std::optional<HostPort> referral_;  ///< The last result of ask_for_gossip_address().
  bool is_asking_ = false;
  bool is_saving_ = false;
  bool should_save_again_ = false;  ///< True if the members changed during a write.
};

}  // namespace hogwild::daemon
