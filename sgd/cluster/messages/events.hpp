#pragma once

// The events that Run passes to its caller, which must handle them in order. The caller must
// execute each command. Notices are informational, and are written to the log.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "sgd/base/ids.hpp"
#include "sgd/job/options/job.hpp"
#include "sgd/job/stages/reduction.hpp"

namespace hogwild::sgd {

/// The statistics of one committed synchronous round, as this member observed it.
struct RoundSummary {
  std::uint64_t round = 0;
  std::uint64_t contributors = 0;  ///< The number of members whose deltas the round committed.
  std::uint64_t updates = 0;       ///< The number of updates that the round committed.
  double seconds = 0;              ///< The time since the previous commit.
};

/// The source of the snapshot from which a member enters a run.
enum class SnapshotSource : std::uint8_t {
  kNewRun,      ///< This member created the run.
  kCheckpoint,  ///< This member resumes the run from --state.
  kDonor,       ///< Another member sent the snapshot.
};

namespace command {

/// Read the local rows using `options`, replacing any earlier rows, then call
/// Run::on_data_loaded().
struct LoadRows {
  JobOptions options{};
};
/// Parse these `segments` and keep their rows, then call Run::on_data_loaded().
struct ReadSegments {
  /// The segments to parse, as indices into LocalData::segment_bytes, in ascending order.
  std::vector<std::uint32_t> segments;
};
/// Compute statistics for the local data, then call Run::on_data_loaded(). If the data is a shard,
/// compute its DataSummary and the response to `request`; see shard_statistics.hpp. Otherwise,
/// compute a DataSummary that covers only the listed `segments`.
struct ComputeStatistics {
  /// The segments to summarize, as indices into LocalData::segment_bytes, in ascending order.
  std::vector<std::uint32_t> segments;
  std::shared_ptr<const ShardStatistics> request{};
  /// The number of the first row of each segment; see ReduceRequest::segment_starts.
  std::vector<std::uint64_t> segment_starts{};
  /// If true, the summary includes its ClassPairs. A shard adds them to its present summary.
  bool needs_class_pairs = false;
  /// With --split, the rounds to review first; see row_evidence.hpp. If there are rounds but no
  /// `segments`, the command only reviews them.
  std::vector<std::shared_ptr<const RowEvidence>> evidence{};
};
/// Encode the local rows using the run's constants, then call Run::on_data_loaded().
struct EncodeRows {};
/// Download the run's rows (RowTransfers::start_download()), then call Run::on_data_loaded().
struct ObtainRows {};
/// Start the workers, and call Run::drive_workers() until they have exited.
struct StartWorkers {};
/// Stop the workers, then call Run::on_workers_stopped().
struct StopWorkers {};
/// Compute the metrics that `request` asks for, then call Run::on_evaluated(). Pass each reduction
/// that a final evaluation needs to Run::start_reduction(); see StepwiseEvaluation.
struct Evaluate {
  EvaluationRequest request;
  std::shared_ptr<const ReduceRequest> resume{};  ///< See EvaluationOptions::resume.
};
/// Continue the final evaluation with the result of Run::start_reduction().
struct ContinueEvaluation {
  /// The result of the reduction. The pointer is never null, and the caller may move from the
  /// value.
  std::shared_ptr<std::optional<ReduceAnswer>> total;
};
/// Call `compute` with the local rows on another thread. Then call `on_done`, even if `compute`
/// failed.
struct ComputeReduction {
  std::function<void(const JobRows&, const PassResources&)> compute;
  std::function<void(Instant now)> on_done;
};
/// Write the model, which is now final.
struct ExportModel {};
/// Leave the cluster, because this node's options or data conflict with the run.
struct LeaveRefused {
  std::string reason;  ///< Describes the conflict. May contain user data, such as class names.
};
/// Leave the cluster, because the workers computed a value that is too large.
struct LeaveOverflowed {};
/// Leave the cluster, because this member has waited without progress for RunOptions::join_timeout.
struct LeaveTimedOut {
  std::string reason;
};

}  // namespace command

namespace notice {

/// A problem that is logged but requires no other handling. The possible values of `name` are
/// documented in docs/reference/operations.md.
struct Warning {
  /// A field value. A PeerId is logged as the member's name.
  using Value = std::variant<std::string, std::uint64_t, PeerId>;
  std::string_view name;
  std::vector<std::pair<std::string_view, Value>> fields;
  bool is_error = false;  ///< True to log it with the severity of an error.
};
/// This member now holds the spec and the state of a run.
struct RunEntered {
  SnapshotSource source;
};
/// No live member has training rows.
struct DataMissing {
  RunId run;  ///< The current run, or 0 if there is none yet.
};
/// The evaluation history has a new row, or was replaced.
struct HistoryChanged {};
/// `peer` has ordered the run to stop.
struct StopOrdered {
  PeerId peer;
  std::string reason;
};
/// This member holds the final state. `coordinator` is the member that created the final record.
struct StateConfirmed {
  PeerId coordinator;
};
/// `source` failed to retransmit missing deltas, so this member is fetching a snapshot instead.
struct FellBehind {
  PeerId source;
};
/// An object received from `source` could not be decoded. If `source` is this member, the notice
/// instead means that a local object could not be encoded.
struct InvalidObject {
  PeerId source;
  const char* kind;  ///< The kind of object, such as "snapshot".
};
/// A synchronous round was committed.
struct RoundCommitted {
  RoundSummary summary{};
};
/// `coordinator` now coordinates the synchronous rounds.
struct CoordinatorChanged {
  PeerId coordinator;
  std::uint64_t term;
  std::string reason;
};
/// The synchronous rounds no longer have a coordinator. `coordinator` is the member that was lost.
struct CoordinatorLost {
  PeerId coordinator;
  std::string reason;
};

}  // namespace notice

/// A command or a notice from Run to its caller.
using RunEvent = std::variant<
    command::LoadRows, command::ReadSegments, command::ComputeStatistics, command::EncodeRows,
    command::ObtainRows, command::StartWorkers, command::StopWorkers, command::Evaluate,
    command::ContinueEvaluation, command::ComputeReduction, command::ExportModel,
    command::LeaveRefused, command::LeaveOverflowed, command::LeaveTimedOut, notice::Warning,
    notice::RunEntered, notice::DataMissing, notice::HistoryChanged, notice::StopOrdered,
    notice::StateConfirmed, notice::FellBehind, notice::InvalidObject, notice::RoundCommitted,
    notice::CoordinatorChanged, notice::CoordinatorLost>;

}  // namespace hogwild::sgd
