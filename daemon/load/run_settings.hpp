#pragma once

#include <cstdint>
#include <string>

#include "daemon/options/options.hpp"
#include "sgd/job/settings.hpp"

namespace hogwild::daemon {

/// Converts command-line options to the settings of a run. `init_fingerprint` identifies the model
/// from --init, and is empty if there is none. `seed` is used unless the user gave --seed.
[[nodiscard]] sgd::RunSettings make_run_settings(const NodeOptions& options,
                                                 const std::string& init_fingerprint,
                                                 std::uint64_t seed);

/// Returns the entries of `settings` that the user set in `options`, as opposed to defaults.
[[nodiscard]] sgd::SettingValues find_explicit_settings(const NodeOptions& options,
                                                        const sgd::RunSettings& settings);

}  // namespace hogwild::daemon
