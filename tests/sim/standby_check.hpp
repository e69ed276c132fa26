#pragma once

// Checks that the handling of slow members does no harm. SimCluster applies the check to every node
// of every simulation and script. There are two rules:
//
// 1. A member goes on standby only if the simulator has recently impaired its CPU or its links.
// 2. Once the impairment has ended, the member trains again within a bounded time.
//
// Both rules rest on what the simulator has injected, and not on the speeds that nodes measure.

#include <optional>

#include "tests/sim/sim_resources.hpp"

namespace hogwild::sim {

/// Compares the standby of one node with its impairments.
class StandbyCheck {
 public:
  /// The state of the node at one moment.
  struct Observation {
    bool is_impaired = false;  ///< True if the node's CPU or links are worse than the default.
    bool is_on_standby = false;
    bool is_in_sgd = true;  ///< True if the node's run has not been ordered to stop.
  };

  /// Records the `state` of the node. Returns the rule that it breaks, or null.
  [[nodiscard]] const char* observe(const Observation& state, Instant now);

 private:
  std::optional<Instant> first_impaired_at_;
  Instant last_impaired_at_{};
  bool was_on_standby_ = false;
};

}  // namespace hogwild::sim
