#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sgd/job/run_spec.hpp"

namespace hogwild::sgd {

struct DataSummary;

/// Describes the rows that one process has read. Used to plan a job.
struct LocalData {
  bool has_train = false;
  bool has_test = false;
  std::uint64_t test_fingerprint = 0;  ///< A hash of the test rows, unless they are private.
  /// The statistics of the rows that were read: all rows, a shard, or the segments of the last
  /// ComputeStatistics command. Null if no rows were read, or if the rows were downloaded.
  std::shared_ptr<const DataSummary> summary{};
  std::optional<ShardKey> shard{};  ///< Set if the rows are a private shard (--shard).
  /// The size of each input segment in bytes. Used only if the members split the input between them
  /// (--split).
  std::vector<std::uint64_t> segment_bytes{};
  /// An identifier for the --split input files, or 0 if there is none.
  std::uint64_t files_id = 0;
  /// The last modification time of the --split files, or 0.
  std::uint64_t files_changed_unix_ms = 0;
  std::uint64_t encoding_key = 0;                 ///< The rows' hash_encoding(), or 0.
  std::shared_ptr<const InitialModel> initial{};  ///< The --init model, or null.
  SharedRecipe recipe{};  ///< Becomes RunSpec::recipe if this process creates the run.
  /// Becomes RunSpec::feature_names if this process creates the run.
  SharedNames names = std::make_shared<const HashedNames>();
  /// The loss set by the user, or else the default loss for the training rows. Unset while
  /// `guesses_task` is true.
  std::optional<Loss> loss{};
  /// True if the choice between classification and regression must wait for the labels of all
  /// partitions.
  bool guesses_task = false;
  /// Free memory in bytes, measured after the rows were loaded.
  std::uint64_t memory_bytes = UINT64_MAX;
  /// The number of segments that this process must read in parallel to keep its threads busy.
  std::size_t parallel_segments = 1;
  /// The value of ReduceRequest::segment_starts that was used to compute `summary`.
  std::vector<std::uint64_t> segment_starts{};
  UpdateTest update_test{};  ///< Becomes RunSpec::update_test if this process creates the run.
  /// The result of identify_rounds() for the ReduceRequest::evidence that `recipe` reflects.
  std::uint64_t evidence_id = 0;
  /// Set if the rows were read with the corrected recipe of a checkpoint. It has the hashes that
  /// the recipe and the test rows had before the correction, which identify the job.
  std::optional<RowIdentity> saved_identity{};

  /// Returns how the labels of a job with these `settings` are interpreted.
  [[nodiscard]] LabelKind label_kind(const RunSettings& settings) const;
  /// Returns true for a shard that must agree on a recipe with the other shards.
  [[nodiscard]] bool shares_shard_statistics() const;
};

}  // namespace hogwild::sgd
