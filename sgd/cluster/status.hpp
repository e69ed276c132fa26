#pragma once

// Read-only values that describe a member, for status pages, metrics, logs and reports.
// RoundStatus is defined in train/training_mode.hpp.

#include <cstdint>
#include <optional>
#include <string>

#include "sgd/cluster/train/training_mode.hpp"
#include "sgd/cluster/transfer/state_transfers.hpp"

namespace hogwild::sgd {

/// Status metrics for this member and its run. If this member is not in a run, most fields keep
/// their default values.
struct RunStatus {
  Instant waiting_since{};           ///< When the reason in Run::wait() last changed.
  bool has_background_work = false;  ///< True while other threads train, evaluate or decode.
  /// The current coordinator, or 0 if there is none. In a synchronous run, this is the member that
  /// commits the rounds.
  PeerId coordinator = 0;
  /// True if the rounds are stalled because they have no coordinator.
  bool lacks_coordinator = false;
  bool is_progressing = false;  ///< True during SGD, unless the coordinator is missing.
  bool lacks_memory = false;  ///< True if this member has too little memory to lead the refinement.
  bool is_on_standby = false;  ///< True if this member is too slow to use its rows.
  double local_rate = 0;       ///< This member's updates per second.
  double cluster_rate = 0;  ///< Cluster-wide updates per second. Set only while `is_progressing`.
  /// The rate limit of this member, whether set locally or inherited; see RowFeeder.
  std::optional<double> rate_limit{};
  double elapsed_s = kUnknown;
  double remaining_s = kUnknown;  ///< Estimated time until SGD reaches any of its limits.
  /// Number of rows in shards that have no live node.
  std::optional<std::uint64_t> rows_missing{};
  /// The number of invalid messages received since the process started, broken down by reason.
  RejectionCounts rejections{};
  SnapshotCounters snapshots{};
};

/// Status of the local copy of the model. All fields are zero if this member is not in a run.
struct ReplicaStatus {
  std::uint64_t digest = 0;  ///< Hash of the gradient sums.
  std::uint64_t updates = 0;
  std::uint64_t published_seq = 0;  ///< Sequence number of this member's last delta.
  std::uint64_t lag = 0;  ///< Number of missing deltas that a live member can still retransmit.
  std::uint64_t log_bytes = 0;  ///< Size of the deltas kept for retransmission.
  ReplicaCounters counters{};

  // How evenly the completed epochs have covered the rows; see BlockCounts.
  std::uint64_t closed_epochs = 0;
  std::uint64_t blocks_per_epoch = 0;
  std::uint64_t missed_blocks = 0;
  std::uint64_t repeated_blocks = 0;
};

/// Status of another live member, according to its newest heartbeat.
struct PeerStatus {
  std::string name;
  bool has_run = false;    ///< True if the peer is in any run, or is joining one.
  bool is_in_run = false;  ///< True if the peer is in the same run as this member.
  bool has_rows = false;   ///< True if the peer has training data, or is loading it.
  bool is_overloaded = false;
  bool is_on_standby = false;  ///< True if the peer is too slow to use its rows.
  bool is_training = false;    ///< True if the peer is training in this run and is responsive.
  bool writes_model = false;   ///< True if the peer is expected to write this run's final model.
  /// Updates per second. Set only if the peer holds this run's state.
  std::optional<double> rate{};
  std::uint64_t refinement_pass = 0;  ///< The peer's latest refinement pass in this run, or 0.
};

}  // namespace hogwild::sgd
