#pragma once

#include "daemon/load/rows/row_loader.hpp"
#include "daemon/load/warm_start.hpp"
#include "daemon/options/options.hpp"

namespace hogwild::daemon {

/// Loads the --init model and the rows before the `nodes` are forked, so that all of them share one
/// copy, and completes `options` from that model. Leaves out the rows if the nodes divide them.
/// Fails if the nodes would not fit in memory.
[[nodiscard]] DataResult<JobInputs> load_shared_inputs(NodeOptions& options, LocalNodes nodes);

}  // namespace hogwild::daemon
