#pragma once

#include <cstdint>
#include <string>

#include "daemon/options/options.hpp"
#include "sgd/replica/joined_run.hpp"

namespace hogwild::daemon {

/// What a node's run is given by its command line. `initial`: fingerprint of the model that --init
/// names, or nothing. `seed`: of the run if the user gave none.
[[nodiscard]] sgd::RunOptions make_run_options(const NodeOptions& options, const std::string& init_fingerprint,
                                          std::uint64_t seed);

}  // namespace hogwild::daemon
