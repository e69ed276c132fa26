#pragma once

// Read-only values that describe a member, for status pages, metrics, logs and reports.

#include <cstdint>
#include <optional>
#include <string>

#include "sgd/cluster/train/rounds.hpp"
#include "sgd/cluster/transfer/state_transfers.hpp"

namespace hogwild::sgd {

/// Status metrics for this member and its run. Without a run, most fields keep their defaults.
struct RunStatus {
  Instant waiting_since{};           ///< When the reason of Run::wait() last changed.
  bool has_background_work = false;  ///< True while other threads train, evaluate or decode.
  /// The member that commits the rounds, or the elected member of an asynchronous run; 0 if none.
  PeerId coordinator = 0;
  bool lacks_coordinator = false;  ///< True if the rounds stall because no member commits them.
  bool is_progressing = false;     ///< True during SGD, unless the coordinator is missing.
  bool lacks_memory = false;       ///< True if this member is too small to lead the exact finish.
  double local_rate = 0;           ///< This member's updates per second.
  double cluster_rate = 0;         ///< Updates per second of all members, while `is_progressing`.
  std::optional<double> rate_limit{};  ///< This member's own or inherited limit; see RowFeeder.
  double elapsed_s = kUnknown;
  double remaining_s = kUnknown;  ///< Estimated time until SGD reaches its first limit.
  std::optional<std::uint64_t> rows_missing{};  ///< Rows in the shards whose nodes are gone.
};

}  // namespace hogwild::sgd
