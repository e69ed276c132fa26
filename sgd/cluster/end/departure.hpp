#pragma once

#include "sgd/cluster/state/commit_policy.hpp"
#include "sgd/cluster/state/run_state.hpp"

namespace hogwild::sgd {

/// The possible outcomes when a member tries to leave.
enum class DepartureOutcome : std::uint8_t {
  kPending,     ///< This member must keep waiting for other members.
  kHandedOver,  ///< Another member is staying and holds the model.
  kLastOut,  ///< No other member is known to be staying, so this member must save the model itself.
};

/// Decides whether this member may finish leaving, and whether it is the last member to leave.
///
/// Two members that leave at the same time must not rely on each other to keep the model. A peer is
/// therefore considered to be staying only if it says so in a heartbeat that it sent after learning
/// that this member is leaving. This guarantees that at least one of the two members sees that the
/// other is leaving. If all members leave, they first exchange their last deltas, so that they save
/// the same model.
/// REQUIRES: this member is leaving, and has no workers.
[[nodiscard]] DepartureOutcome decide_departure(const LocalMember& local, const RunState& state,
                                                const CommitPolicy& commits, Instant now);

}  // namespace hogwild::sgd
