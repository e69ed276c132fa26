#include "sgd/cluster/member/run_context.hpp"

#include <algorithm>
#include <cassert>
#include <iterator>
#include <limits>
#include <utility>

#include "sgd/cluster/train/async_mode.hpp"
#include "sgd/cluster/train/sync_mode.hpp"
#include "sgd/job/repeated_work.hpp"
#include "sgd/sampling/partition_sampler.hpp"

namespace hogwild::sgd {

// ── Queries ──

std::unique_ptr<CommitPolicy> make_commit_policy(const LocalMember& local, RunState& state,
                                                 const Coverage& coverage, Rounds* rounds) {
  if (rounds != nullptr) return std::make_unique<RoundCommits>(local, state, *rounds);
  return std::make_unique<ImmediateCommits>(local.peers(), state.replica(), coverage);
}

RunContext::RunContext(LocalMember& local, PreparedRun& run, SnapshotSource source, Instant now)
    : RunState(run, source, local.options(), now),
      Coverage(local, *this),
      local_(local),
      rounds_(make_rounds(local, *this, now)),
      commits_(make_commit_policy(local, *this, *this, rounds_.get())) {}

}  // namespace hogwild::sgd
