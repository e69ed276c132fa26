#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "sgd/base/ids.hpp"
#include "sgd/cluster/messages/events.hpp"
#include "sgd/cluster/messages/rpc_stream.hpp"
#include "sgd/cluster/replica/delta.hpp"
#include "sgd/rows/dataset/row_batch.hpp"

namespace hogwild::sgd {

/// A UDP payload that the caller of Run must send to member `to`.
struct PeerDatagram {
  PeerId to = 0;
  Bytes bytes;
};

/// A request that the caller of Run must send to member `to` over TCP.
struct PeerRequest {
  PeerId to = 0;
  RpcMessage message;
};

/// The kinds of objects that one member can fetch from another over TCP.
enum class TransferKind : std::uint8_t {
  kSnapshot,     ///< A Snapshot, for a member that joins or has fallen behind.
  kReport,       ///< A RunReport, with the history and the final record.
  kBriefReport,  ///< A RunReport for a member that already holds the refined model.
  kJob,          ///< The complete (unabridged) Job. Requested by a joiner that has its own rows.
  kReduction,    ///< The PartialSum for the ReduceTask in the body of the request.
  kTrain,        ///< The run's training rows, as a row file.
  kTest,         ///< The run's test rows, as a row file.
};

/// Returns true if `kind` fetches a RunReport.
[[nodiscard]] constexpr bool is_report(TransferKind kind) {
  return kind == TransferKind::kReport || kind == TransferKind::kBriefReport;
}

/// Returns the TransferKind that fetches the training split or the test split.
[[nodiscard]] constexpr TransferKind to_transfer_kind(DataSplit split) {
  return split == DataSplit::kTrain ? TransferKind::kTrain : TransferKind::kTest;
}

/// The next part of the row file that this member is downloading.
struct FetchedRows {
  DataSplit split = DataSplit::kTrain;
  std::vector<Bytes> chunks;
  bool is_last = false;  ///< True if these chunks complete the file.
};

struct RunOutbox;
/// The completion callback of a RunJob. The caller of Run must invoke it on the network thread.
using JobCompletion = std::move_only_function<void(Instant now, RunOutbox& out)>;
/// Work that takes too long for the network thread, such as decoding a large snapshot. The caller
/// of Run executes the job on another thread, and then calls the returned JobCompletion on the
/// network thread.
using RunJob = std::move_only_function<JobCompletion()>;

/// The output of a call to Run, which does no I/O itself. The caller sends the messages, stores the
/// chunks, handles the events, starts the jobs, and then clears the outbox.
struct RunOutbox {
  std::vector<PeerDatagram> datagrams;
  /// New deltas, to be sent to every member in `broadcast_to`.
  DatagramBatch broadcasts;
  std::vector<PeerId> broadcast_to;
  std::vector<PeerRequest> requests;
  /// Downloaded chunks of the run's datasets. The caller must store them, and then call
  /// RowTransfers::on_chunk_stored().
  std::vector<FetchedRows> chunks;
  std::vector<RunEvent> events;
  std::vector<RunJob> jobs;

  /// Adds a notice::Warning to `events`. `name` and the keys must be string literals.
  void warn(std::string_view name, decltype(notice::Warning::fields) fields) {
    events.emplace_back(notice::Warning{name, std::move(fields)});
  }
};

/// Returns a RunJob that calls `work()` on another thread, and then `on_done(result, now, out)` on
/// the network thread.
[[nodiscard]] RunJob make_job(auto work, auto on_done) {
  return [work = std::move(work), on_done = std::move(on_done)]() mutable -> JobCompletion {
    return [result = work(), on_done = std::move(on_done)](Instant now, RunOutbox& out) mutable {
      on_done(std::move(result), now, out);
    };
  };
}

}  // namespace hogwild::sgd
