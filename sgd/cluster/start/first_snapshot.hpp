#pragma once

#include <expected>
#include <memory>
#include <string>
#include <vector>

#include "sgd/cluster/member/local_member.hpp"

namespace hogwild::sgd {

/// All inputs needed to build a new run. It is cheap to copy, regardless of the model size.
struct RunPlan {
  RunId id = 0;
  RunSettings settings;
  std::vector<PeerId> initial_members;  ///< The members that the run starts with, sorted by id.
  std::shared_ptr<const LocalData> data;
  /// The statistics of all parts of the data.
  std::vector<std::shared_ptr<const DataSummary>> summaries{};
  std::uint64_t creator_start_time = 0;  ///< See RunSpec::creator_start_time.
  Job job{};
  std::vector<RunMember> members{};  ///< The members that have accepted the job, or are gone.
  /// The partitions of the data. For a segment, the entry records which member parsed it.
  std::vector<Partition> partitions{};
  std::uint64_t reading_time_ms = 0;  ///< See RunSpec::reading_time_ms.
};

/// Builds the initial snapshot of a new run. It merges the summaries, applies the defaults, and
/// sets the sums to zero. Returns a message for the user if the data or the settings make a run
/// impossible. Takes O(cells) time, and may be called on any thread.
[[nodiscard]] std::expected<Snapshot, std::string> build_first_snapshot(const RunPlan& plan);

/// Returns the shards in `plan` that cannot be combined with the local shard. Returns an empty list
/// if the local shard is itself unusable. May be called on any thread.
[[nodiscard]] std::vector<ShardKey> find_unfit_shards(const RunPlan& plan);

}  // namespace hogwild::sgd
