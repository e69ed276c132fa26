#pragma once

// Checks the promise that a run which reaches its --epochs has trained on every row. SimCluster
// applies the check to every result of every simulation and script.
//
// A row counts if a worker has trained on it, and the result contains the delta that followed. The
// only exception is the work of a node that the simulator has killed or cut off, whose deltas may
// be lost. The block counts of the nodes are no evidence.

#include <cstdint>
#include <span>
#include <vector>

#include "sgd/base/row_range.hpp"
#include "sgd/cluster/replica/replica.hpp"

namespace hogwild::sim {

/// Records which rows the workers of one node have trained on.
class WorkLog {
 public:
  /// Rows that a worker has trained on, and the first delta that can contain their updates.
  struct Entry {
    sgd::RunId run = 0;
    std::uint64_t shard = 0;  ///< The fingerprint of the node's shard, or 0 without --shard.
    sgd::RowRange rows;
    sgd::OriginId origin = 0;
    std::uint64_t seq = 0;
  };

  void add(const Entry& entry) { entries_.push_back(entry); }
  /// Records that the simulator has killed the node or cut it off.
  void excuse_lost_deltas() { may_lose_deltas_ = true; }

  [[nodiscard]] const std::vector<Entry>& entries() const { return entries_; }
  [[nodiscard]] bool may_lose_deltas() const { return may_lose_deltas_; }

 private:
  std::vector<Entry> entries_;
  bool may_lose_deltas_ = false;
};

/// Returns the number of distinct rows that count for the final state `result` of `run`, given the
/// `logs` of all nodes.
[[nodiscard]] std::uint64_t count_trained_rows(std::span<const WorkLog* const> logs, sgd::RunId run,
                                               const sgd::ReplicaSnapshot& result);

}  // namespace hogwild::sim
