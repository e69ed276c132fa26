#pragma once

// Checks the promise that connected nodes end with one model. SimCluster applies the check to every
// result of every simulation and script. There are two rules:
//
// 1. A second result of a job needs an excuse, and only the simulator's own record can provide one.
//    What the nodes believe about each other, such as their lists of lost members, is no evidence.
// 2. Of two nodes with different results, at least one must warn that the models may differ.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/sim_resources.hpp"
#include "tests/support/function_ref.hpp"

namespace hogwild::sim {

/// Records when two nodes were apart, because no chain of working links joined them.
class OutageLog {
 public:
  using Pair = std::pair<std::size_t, std::size_t>;
  struct LongOutage {
    Instant long_since;  ///< When the nodes had been apart for long enough.
    Instant end;
  };

  /// Records that the `nodes` have been running since the previous call, and that `is_linked(a, b)`
  /// was true in that time for each pair that could exchange messages directly.
  void record_until(Instant now, const std::vector<std::size_t>& nodes,
                    FunctionRef<bool(std::size_t, std::size_t)> is_linked);
  /// Returns the pairs of nodes that have been apart for long enough to declare each other dead,
  /// each with its last such outage.
  [[nodiscard]] const std::map<Pair, LongOutage>& long_outages() const { return long_outages_; }

 private:
  struct Outage {
    Duration length{};  ///< Includes earlier outages from which the nodes may not have recovered.
    Instant end{};
  };

  Instant recorded_until_{};
  std::map<Pair, Outage> outages_;
  std::map<Pair, LongOutage> long_outages_;
};

/// A model that a node has exported.
struct ExportedResult {
  std::size_t node = 0;
  Instant at{};
  std::uint64_t job_key = 0;
  std::uint64_t record = 0;
  /// True if the result has not reached the goal of its job, as after `hogwild stop`.
  bool has_ended_early = false;
  bool has_warning = false;  ///< True if the node reports that the models may differ.
};

/// Compares each exported result with the earlier results of the same job.
class AgreementCheck {
 public:
  // ── The simulator's record. Nodes are numbered in the order of add_node(). ──
  void add_node(Instant now);
  /// Records that `server` has answered a TCP request of `client`, so that their clusters have met.
  /// A request that only asks which process has an address does not count.
  void note_contact(std::size_t client, std::size_t server);
  /// Records that `from` has addressed a message to `to`, even if the message was lost.
  void note_address_used(std::size_t from, std::size_t to) {
    acquaintances_.insert(std::minmax(from, to));
  }
  /// Returns true if one of the two nodes has the other's address. Without it, a link is useless.
  [[nodiscard]] bool are_acquainted(std::size_t a, std::size_t b) const {
    return acquaintances_.contains(std::minmax(a, b));
  }
  void note_run_entered(std::size_t node, Instant now);
  void note_exit(std::size_t node) { nodes_[node].is_up = false; }
  /// Returns true if a chain of TCP requests has joined `a` and `b`.
  [[nodiscard]] bool have_met(std::size_t a, std::size_t b) const {
    return nodes_[a].cluster == nodes_[b].cluster;
  }
  [[nodiscard]] OutageLog& outages() { return outages_; }

  /// Records `result`, and returns the rules that it breaks. REQUIRES: outages() is up to date.
  [[nodiscard]] std::vector<std::string> add_result(const ExportedResult& result);
  /// Returns true if every result so far had to equal the first result of its job.
  [[nodiscard]] bool has_required_single_result() const { return !had_excuse_; }

 private:
  struct Node {
    Instant started_at;
    std::size_t cluster;  ///< The lowest number of any node that this node has met.
    std::optional<Instant> entered_run_at{};
    bool is_up = true;
  };
  /// A result, and the Node::cluster of every node at the time of its export.
  struct Entry {
    ExportedResult result;
    std::vector<std::size_t> clusters;
  };

  [[nodiscard]] bool are_independent(const Entry& first, const ExportedResult& second) const;
  [[nodiscard]] bool were_apart(const ExportedResult& first, const ExportedResult& second) const;

  std::vector<Node> nodes_;
  std::set<OutageLog::Pair> acquaintances_;
  OutageLog outages_;
  std::vector<Entry> results_;
  bool had_excuse_ = false;
};

}  // namespace hogwild::sim
