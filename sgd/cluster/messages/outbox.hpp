#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "sgd/base/ids.hpp"
#include "sgd/cluster/messages/events.hpp"
#include "sgd/data/dataset/dataset.hpp"
#include "sgd/learn/metrics/evaluation_report.hpp"
#include "sgd/learn/metrics/history.hpp"
#include "sgd/learn/metrics/metrics.hpp"
#include "sgd/learn/rule/shared_sums.hpp"
#include "sgd/replica/delta.hpp"
#include "sgd/replica/wire.hpp"

namespace hogwild::sgd {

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
  kSnapshot,      ///< A Snapshot, for a member that joins or has fallen behind.
  kReport,        ///< A RunReport, with the history and the final record.
  kReadingRules,  ///< The ReadingRules of a job, for a joiner with rows of its own.
  kReduceTask,    ///< A ReduceTask, from the leader.
  kReduceAnswer,  ///< The ReduceAnswer to that task, for the leader.
  kTrain,         ///< The run's training rows, as a row file.
  kTest,          ///< The run's test rows, as a row file.
};

/// Returns true for the training and test rows, which are passed on chunk by chunk instead of being
/// assembled in memory.
[[nodiscard]] constexpr bool is_dataset(TransferKind kind) { return kind >= TransferKind::kTrain; }
/// Returns true for the objects of a sum, which only one member has, under an id that both know.
[[nodiscard]] constexpr bool is_part_of_reduction(TransferKind kind) {
  return kind == TransferKind::kReduceTask || kind == TransferKind::kReduceAnswer;
}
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

struct RunOutbox;
/// The end of a RunJob, which the caller of Run must call on the network thread.
using JobCompletion = std::move_only_function<void(Instant now, RunOutbox& out)>;
/// Work that takes too long for the network thread, such as decoding a large snapshot. The caller
/// of Run runs it on any other thread, and then calls the function that it returns.
using RunJob = std::move_only_function<JobCompletion()>;

/// The output of a call to Run, which does no I/O itself. The caller sends the messages, stores the
/// chunks, handles the events, starts the jobs, and then clears the outbox.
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
  std::vector<RunJob> jobs;

  /// Adds a notice::Warning to `events`. `name` and the keys must be string literals.
  void warn(std::string_view name, decltype(notice::Warning::fields) fields) {
    events.emplace_back(notice::Warning{name, std::move(fields)});
  }
};

}  // namespace hogwild::sgd
