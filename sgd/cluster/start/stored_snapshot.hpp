#pragma once

// A checkpoint stores a Snapshot, and every later version of the program must be able to resume it.
// This unit converts each older version on reading, so all other code knows only the current one.
//
//   31  the oldest version that can be read
//   33  adds StateSnapshot::paused_s and RunMember::has_withdrawn_confirmation
//   34  lists the options and the settings by name; see code_by_name()
//   35  may have RunConstants::pattern and RunConstants::max_rate, which flags announce
//   37  may have a rounded tail in its saved pass, or omit sums that are all 0; flags announce both
//
// The version is independent of the protocol's. It changes if the same snapshot would get other
// bytes, which tests/daemon/encoding detects, or if older programs would take a new one for
// damaged. Models and recipes inside a snapshot have the
// version of the model file.

#include <optional>

#include "sgd/base/byte_io.hpp"
#include "sgd/cluster/messages/snapshot.hpp"

namespace hogwild::sgd {

/// The version of the snapshots that encode_snapshot() writes.
inline constexpr unsigned kSnapshotVersion = 37;

/// Returns true if decode_stored_snapshot() can read `version`.
[[nodiscard]] bool can_read_snapshot_version(unsigned version);

/// Decodes the untrusted `bytes` of a snapshot that any program has stored in the given `version`.
/// Returns nullopt if they are invalid, or use an option that only a newer program has.
[[nodiscard]] std::optional<Snapshot> decode_stored_snapshot(unsigned version, Bytes bytes);

}  // namespace hogwild::sgd
