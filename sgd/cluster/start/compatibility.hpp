#pragma once

// Checks that determine whether a member is compatible with a run. On failure, each returns a
// message for the user that describes the first difference.

#include <cstdint>
#include <expected>
#include <optional>
#include <string>

#include "sgd/cluster/member/local_member.hpp"

namespace hogwild::sgd {

/// Returns the conflict between `job` and the run `spec`, if there is one.
[[nodiscard]] std::optional<JobConflict> find_run_conflict(Job job, const RunSpec& spec,
                                                           bool is_finished);

/// Checks that this member may enter the run described by `spec` and `state`. `local` supplies the
/// member's job and data description. REQUIRES: the member's data is loaded.
[[nodiscard]] std::expected<void, std::string> validate_compatibility(const LocalMember& local,
                                                                      const RunSpec& spec,
                                                                      const StateSnapshot& state);

/// Checks that the local test data, identified by `fingerprint`, matches the test data of the run
/// `spec`. Succeeds if this member has no test data (fingerprint 0).
[[nodiscard]] std::expected<void, std::string> validate_test_data(std::uint64_t fingerprint,
                                                                  const RunSpec& spec);

/// Checks that any rows downloaded by `local` use the run's encoding. `encoding_key` is the run's
/// hash_encoding(). REQUIRES: local.data() is set.
[[nodiscard]] std::expected<void, std::string> validate_downloaded_rows(const LocalMember& local,
                                                                        std::uint64_t encoding_key);

}  // namespace hogwild::sgd
