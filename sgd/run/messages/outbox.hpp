#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sgd/base/ids.hpp"
#include "sgd/data/dataset/dataset.hpp"
#include "sgd/learn/metrics/evaluation_report.hpp"
#include "sgd/learn/metrics/history.hpp"
#include "sgd/learn/metrics/metrics.hpp"
#include "sgd/learn/rule/shared_sums.hpp"
#include "sgd/replica/delta.hpp"
#include "sgd/replica/wire.hpp"

namespace hogwild::sgd {

/// The kinds of events that Run reports to its caller. Some events are commands that the caller
/// must carry out, and the others are only for the log. `peer`, `detail` and `evaluation` refer to
/// the fields of RunEvent.
enum class RunEventType : std::uint8_t {
  kCreated,  ///< This member created the run. `detail` is the run id.
  kResumed,  ///< This member resumed the run from its checkpoint. `detail` is the run id.
  kJoined,   ///< This member now holds the run's spec and state.
  /// No live member has training rows. `detail` is the run id, or empty if there is no run.
  kDataMissing,
  kShardLost,  ///< `peer` is gone, and so is its private shard. `detail` is the number of rows.
  /// Command: compute the statistics of Run::assigned_share() of the text, then call
  /// Run::on_data_loaded().
  kComputeStatistics,
  kStartTraining,   ///< Command: start the workers.
  kStopTraining,    ///< Command: stop the workers, then call Run::on_workers_stopped().
  kEvaluate,        ///< Command: carry out `evaluation`, then call Run::on_evaluated().
  kHistoryChanged,  ///< The evaluation history has a new row, or was replaced.
  kStopping,        ///< `peer` has ordered the run to stop. `detail` is the reason.
  kConfirmed,       ///< This member holds the final state. `peer` created the final record.
  kDone,            ///< Command: export the model. The members have agreed on the final state.
  kUpload,          ///< Command: upload the result files, then call Run::set_links().
  kLinksKnown,      ///< The URLs of the uploaded files are known.
  kRefused,         ///< This node's options or data conflict with the run. `detail` says how.
  kSwitchedRun,     ///< This member abandoned its run for a competing run, whose id is `detail`.
  kFellBehind,      ///< Retransmission failed, so this member fetches a snapshot.
  kLeaderBypassed,  ///< This member does a task that the leader, `peer`, left undone.
  kWorkLost,        ///< Some of this member's deltas are lost for good. `detail` says how many.
  /// `peer` has the same deltas but different sums, which means a bug or faulty hardware.
  kDigestMismatch,
  kRoundCommitted,      ///< A synchronous round was committed; see RoundContributor::last_round().
  kCoordinatorChanged,  ///< `peer` now coordinates the rounds. `detail` is the reason.
  kCoordinatorLost,     ///< The rounds have no coordinator. `detail` is the reason.
  kOverflow,            ///< A gradient sum overflowed. `detail` names the feature.
};

/// A command or notification from Run to its caller. RunEventType describes the fields of each
/// type.
struct RunEvent {
  RunEventType type;
  PeerId peer = 0;
  std::string detail{};                           ///< Human-readable text.
  std::optional<EvaluationRequest> evaluation{};  ///< Set only for kEvaluate.
};

/// A UDP payload that the caller of Run must send to member `to`.
struct PeerDatagram {
  PeerId to = 0;
  Bytes bytes;
};

/// A request that the caller of Run must send to member `to` over TCP.
struct PeerRequest {
  PeerId to = 0;
  std::uint64_t token = 0;  ///< Identifies the request. Pass it to Run::on_response().
  Bytes bytes;
};

/// The kinds of objects that one member can fetch from another over TCP.
enum class TransferKind : std::uint8_t {
  kSnapshot,     ///< A Snapshot, for a member that joins or has fallen behind.
  kReport,       ///< A RunReport, with the history, the final record and the upload links.
  kBestModel,    ///< The BestModel, which has the lowest test loss so far.
  kDataSummary,  ///< The DataSummary of a member's rows, for the member that creates the run.
  kTrain,        ///< The run's training rows, in the cache file format.
  kTest,         ///< The run's test rows, in the cache file format.
};

/// Returns true for the training and test rows, which are passed on chunk by chunk instead of being
/// assembled in memory.
[[nodiscard]] constexpr bool is_dataset(TransferKind kind) { return kind >= TransferKind::kTrain; }
/// Returns the TransferKind that fetches the training split or the test split.
[[nodiscard]] constexpr TransferKind to_transfer_kind(DataSplit split) {
  return split == DataSplit::kTrain ? TransferKind::kTrain : TransferKind::kTest;
}

/// The maximum size of one chunk of a TCP transfer.
inline constexpr std::size_t kMaxChunkBytes = std::size_t{1} << 20U;

/// The result of a fetch from another member. It is either the next chunks of a data set, or a
/// whole object of any other TransferKind.
struct FetchResult {
  TransferKind kind = TransferKind::kSnapshot;
  PeerId from = 0;
  /// The consecutive chunks; see concatenate(). Empty if the fetch failed and was abandoned.
  std::vector<Bytes> parts;
  // The remaining fields apply only to data sets.
  std::uint64_t offset = 0;  ///< The position of the first part in the file, in bytes.
  /// True if earlier chunks belong to a different file and must be discarded.
  bool is_restart = false;
  bool is_last = false;  ///< True if the last part completes the file.

  /// Returns the total size of the parts, in bytes.
  [[nodiscard]] std::uint64_t size() const {
    std::uint64_t bytes = 0;
    for (const Bytes& part : parts) bytes += part.size();
    return bytes;
  }
};

/// The output of a call to Run, which does no I/O itself. The caller sends the messages, stores the
/// chunks, handles the events, and then clears the outbox.
struct RunOutbox {
  std::vector<PeerDatagram> datagrams;
  /// New deltas (datagrams of model changes), each of which goes to every member in `broadcast_to`.
  DatagramBatch broadcasts;
  std::vector<PeerId> broadcast_to;
  std::vector<PeerRequest> requests;
  /// Fetched chunks of the run's data sets, which the caller must store, and then report to
  /// Run::on_chunk_stored().
  std::vector<FetchResult> chunks;
  std::vector<RunEvent> events;
};

}  // namespace hogwild::sgd
