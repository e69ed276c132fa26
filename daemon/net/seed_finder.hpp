#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <functional>
#include <string>
#include <vector>

#include "http/lookup.hpp"
#include "http/url.hpp"
#include "membership/endpoint.hpp"

namespace hogwild::daemon {

/// Resolves the addresses to join through: often while the node is alone, and rarely after that.
///
/// A name stands for all its addresses, and is resolved anew each time: in Kubernetes the peers of
/// a starting set appear one by one, and two of them that met do not know of two others that did.
/// Threads: network thread only; resolving does not block it. Invariant: at most one question a
/// seed is under way, so that a name server that does not answer is not asked faster than it fails.
class SeedFinder {
 public:
  /// What it asks of the node.
  struct Node {
    std::function<void(const membership::Endpoint&)> join;
    /// Whether a live member is there, so that there is nothing to join.
    std::function<bool(const membership::Endpoint&)> is_met;
    std::function<bool()> is_alone;
    std::function<bool(const membership::Endpoint&)> is_self;
    /// Whether the host is called so, whatever addresses the name has.
    std::function<bool(const http::HostPort&)> is_own_name;
  };

  SeedFinder(boost::asio::io_context& context, std::vector<http::HostPort> seeds, Node node);

  void start();
  /// One more, asked at once. False: there are too many already.
  bool add(http::HostPort seed);
  void close();
  /// True if this node is the first of its cluster: a seed names it, and no seed leads to another
  /// one. Names of several nodes get their addresses one by one: if the first seed is such a name,
  /// it has to lead to this node alone for a while.
  /// Of nodes with the same list only one can begin alone.
  [[nodiscard]] bool leads_to_self_only() const;
  /// What the last attempt found out about seeds that could not be resolved; empty when all were.
  [[nodiscard]] const std::string& problem() const { return problem_; }

 private:
  struct Seed {
    http::HostPort at;
    bool is_asked = false;
    bool may_lead_to_others = true;
    int led_to_self = 0;  ///< times in a row, and to no other node
  };

  void resolve(std::size_t index);
  void take(std::size_t index, const http::FoundEndpoints& found);
  void wait();

  boost::asio::steady_timer timer_;
  std::vector<Seed> seeds_;  // only grows
  Node node_;
  std::string problem_;
  std::chrono::milliseconds pause_;
};

}  // namespace hogwild::daemon
