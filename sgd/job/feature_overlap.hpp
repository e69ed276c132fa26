#pragma once

// The look-ahead uses a node's own gradients as an estimate of the other nodes' gradients. This is
// valid only for features that also occur on the other nodes, but in a sorted file, many features
// occur on just one node. If that node counted their gradients N times, it would stop after
// publishing only 1/N of the required change, and no other node would contribute the rest. Each
// feature j therefore has its own look-ahead:
//
//     s_j = 1 + (s_cluster − 1)·overlap_j
//
// Using a smaller look-ahead, such as √N, for all features works about as well on sorted rows. That
// approach was rejected because it makes the updates to common features overshoot, especially in
// regression. docs/internals/algorithm.md, "The worker", explains why s_j is large enough.

#include <vector>

#include "sgd/job/local_data.hpp"
#include "sgd/job/run_spec.hpp"

namespace hogwild::sgd {

/// Returns the overlap of each feature of the run `spec`, by feature index. The overlap is the
/// feature's mean square in the other nodes' rows, divided by its mean square in the rows of
/// `data`. It is capped at 1.
///
/// An empty result means that all overlaps are treated as 1, which is always safe. The result is
/// empty if there is an L1 penalty, or if this node has no summary of its own part of the rows.
/// Takes O(features) time.
[[nodiscard]] std::vector<float> measure_feature_overlap(const RunSpec& spec,
                                                         const LocalData& data);

}  // namespace hogwild::sgd
