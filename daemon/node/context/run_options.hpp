#pragma once

#include <cstdint>
#include <string>

#include "daemon/options/options.hpp"
#include "sgd/run/state/run_context.hpp"

namespace hogwild::daemon {

/// Converts a node's command-line options to the options of its training run.
/// `init_fingerprint` identifies the model from --init, and is empty if there is none. `seed` is
/// the run's random seed unless the user gave --seed.
[[nodiscard]] sgd::RunOptions make_run_options(const NodeOptions& options,
                                               const std::string& init_fingerprint,
                                               std::uint64_t seed);

}  // namespace hogwild::daemon
