#pragma once

#include "daemon/options/options.hpp"
#include "sgd/cluster/member/local_member.hpp"

namespace hogwild::daemon {

/// Converts a node's command-line options to the options of its training run.
[[nodiscard]] sgd::RunOptions make_run_options(const NodeOptions& options);

}  // namespace hogwild::daemon
