#pragma once

// The look-ahead lets a node's gradients stand in for those of the other nodes. That is right only
// for features that the other nodes have too. In a sorted file, many features occur on one node.
// If that node counted their gradients N times, it would consider them learned after 1/N of the
// way, and no other node would add the rest. So each feature j has its own look-ahead,
//
//     s_j = 1 + (s_cluster − 1)·overlap_j
//
// A smaller look-ahead for all features, such as √N, learns sorted rows about as well. It was
// rejected because the steps of the common features then overshoot, most of all in regression.
// docs/internals/algorithm.md, "The worker", explains why s_j is large enough.

#include <vector>

#include "sgd/job/local_data.hpp"
#include "sgd/job/run_spec.hpp"

namespace hogwild::sgd {

/// Returns the overlap of each feature of the run `spec`, by feature index: its mean square in the
/// other nodes' rows divided by its mean square in the rows of `data`, but at most 1.
///
/// An empty result means that all overlaps count as 1, which is always safe. That is the case
/// unless this node has summarized a part of the rows, and with an L1 penalty.
/// Takes O(features) time.
[[nodiscard]] std::vector<float> measure_feature_overlap(const RunSpec& spec,
                                                         const LocalData& data);

}  // namespace hogwild::sgd
