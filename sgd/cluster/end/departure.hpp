#pragma once

#include "sgd/cluster/state/commit_policy.hpp"
#include "sgd/cluster/state/run_state.hpp"

namespace hogwild::sgd {

/// How a member's leave can end.
enum class DepartureOutcome : std::uint8_t {
  kPending,     ///< It must wait for other members.
  kHandedOver,  ///< A member that stays holds the model.
  kLastOut,     ///< No member is known to stay, so this member must save the model itself.
};

/// Decides whether this leaving member may go, and whether it is the last one out.
///
/// Members that leave at the same time must not each rely on the other. So a member counts as
/// staying only if it says so in a heartbeat that it sent after it had learned of this leave. Of
/// two members, at least one then sees that the other leaves. If all members leave, they first
/// exchange their last deltas, so that they save the same model.
/// REQUIRES: this member is leaving, and has no workers.
[[nodiscard]] DepartureOutcome decide_departure(const LocalMember& local, const RunState& state,
                                                const CommitPolicy& commits, Instant now);

}  // namespace hogwild::sgd
