#pragma once

// The checks by which a member finds out whether it fits into a run. Each returns a message for the
// user that describes the first difference.

#include <cstdint>
#include <expected>
#include <string>

#include "sgd/run/state/local_member.hpp"

namespace hogwild::sgd {

/// Returns all `settings` in the form that heartbeats carry, with long values abbreviated.
[[nodiscard]] SettingValues to_heartbeat_settings(const RunSettings& settings);

/// Checks that each setting that the user gave, in `explicit_settings`, has its value in `decided`,
/// the result of to_heartbeat_settings(). `source` says where that comes from, such as "in the
/// run".
[[nodiscard]] std::expected<void, std::string> validate_settings(
    const SettingValues& explicit_settings, const SettingValues& decided, std::string_view source);

/// Checks that this member may enter the run `spec`. `local` supplies the settings that its user
/// gave and the description of its loaded data.
[[nodiscard]] std::expected<void, std::string> validate_compatibility(const LocalMember& local,
                                                                      const RunSpec& spec);

/// Checks that the local test data with `fingerprint` are the test data of the run `spec`. Succeeds
/// if either side has no test data (fingerprint 0).
[[nodiscard]] std::expected<void, std::string> validate_test_data(std::uint64_t fingerprint,
                                                                  const RunSpec& spec);

/// Returns a message on how the local text input differs from that of `other_name`.
/// REQUIRES: the text ids `local` and `other` differ.
[[nodiscard]] std::string format_text_mismatch(std::uint64_t local, std::uint64_t other,
                                               const std::string& other_name);

}  // namespace hogwild::sgd
