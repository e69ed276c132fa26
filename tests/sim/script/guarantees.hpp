#pragma once

// The guarantees that every script checks. Each function throws std::runtime_error if one is
// broken.

#include <vector>

#include "tests/sim/sim_cluster.hpp"

namespace hogwild::sim {

/// Returns the weights of the model that `node` has exported. REQUIRES: it has exported a model.
[[nodiscard]] std::vector<double> exported_weights(const SimNode& node);

/// Checks that no node has broken an invariant, which includes the rules of AgreementCheck: a job
/// has a second model only after an outage, and then with a warning. Also checks that each model
/// not marked as incomplete was trained with the specified settings, all rows and all steps. The
/// check uses the command lines, the rows that the workers saw, and the exported models, so that a
/// wrong final record cannot vouch for itself.
void check_results(SimCluster& cluster);

/// Checks that each node that has made no progress for some seconds says what it waits for.
void check_waits(SimCluster& cluster);

}  // namespace hogwild::sim
