#pragma once

#include <cstdint>

#include "sgd/job/run_spec.hpp"
#include "sgd/job/sampling/block_counts.hpp"

namespace hogwild::sgd {

/// Estimates how many of a run's `updates` do not count as progress, because work was repeated.
///
/// Both sides of a network partition train on all rows, and so do nodes that resume from different
/// checkpoints. When their states merge, the update counts are added together, even though the
/// duplicated work has not advanced the run. The run's limits and its final decay therefore use
/// `updates` minus this number.
///
/// The result is the number of updates that repeated a row within the same epoch. If these updates
/// exceed 3 % of the run, a fifth of the run's length is added to the result. This extends the run,
/// so that the two sides train together for a while after they merge. The result never exceeds
/// `updates`.
/// REQUIRES: `counts` was computed from the same deltas as `updates`.
[[nodiscard]] std::uint64_t estimate_repeated_updates(const RunSpec& spec,
                                                      const BlockCounts& counts,
                                                      std::uint64_t updates);

/// Like estimate_repeated_updates(), but without the extra updates that follow a merge.
[[nodiscard]] std::uint64_t estimate_duplicate_updates(const RunSpec& spec,
                                                       const BlockCounts& counts,
                                                       std::uint64_t updates);

}  // namespace hogwild::sgd
