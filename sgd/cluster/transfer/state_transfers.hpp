#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>

#include "sgd/cluster/transfer/transfer.hpp"

namespace hogwild::sgd {

/// Cumulative counters of the snapshots that this member sent and received, for metrics.
struct SnapshotCounters {
  std::uint64_t received_total = 0;
  /// The number of fetches that failed, were refused, or returned malformed data.
  std::uint64_t failed_total = 0;
  std::uint64_t sent_total = 0;
  std::uint64_t bytes_total = 0;  ///< The total size of the received and sent snapshots.
};

/// Holds a function that encodes a snapshot or a run report on demand.
struct Encoder {
  std::function<Bytes()> encode;  ///< Encodes the object. May be called on any thread.
  std::size_t model_bytes = 0;    ///< Size of the model to be encoded, or 0 if there is no model.
};

/// Returns the model size in bytes for `spec`, at 32 bits per weight.
[[nodiscard]] inline std::size_t count_model_bytes(const RunSpec& spec) {
  return sizeof(std::int32_t) * spec.layout().sum_count();
}

/// Downloads jobs, snapshots and run reports, and tracks download requests from other members. The
/// caller decides what to download and what to send.
///
/// Invariants: at most one object is downloaded at a time, and an object that was encoded for one
/// run is never sent after this member has entered another run.
class StateTransfers {
 public:
  /// `local` must outlive this object.
  explicit StateTransfers(LocalMember& local) : local_(local) {}
  /// Cancels all transfers, because this member has entered `run`.
  void enter_run(RunId run);
  [[nodiscard]] const SnapshotCounters& counters() const { return counters_; }

  // ── Downloading ──
  /// Starts or continues the download of `target`, and cancels any other download. Returns the
  /// object once it is complete. If a snapshot is unavailable, drops the lifecycle's target run.
  [[nodiscard]] std::optional<FetchResult> fetch(const std::optional<FetchTarget>& target,
                                                 Instant now, RunOutbox& out);
  /// Prevents fetch() from sending a request before `time`.
  void wait_until(Instant time) { fetcher_.wait_until(time); }
  [[nodiscard]] bool is_fetching_snapshot() const {
    return fetcher_.is_fetching(TransferKind::kSnapshot);
  }
  /// Decodes a downloaded job. If it is invalid, marks its donor as failing and returns nullopt.
  [[nodiscard]] std::optional<Job> decode_job(FetchResult fetched, Instant now);
  /// Returns a background job that decodes a downloaded snapshot and, if it is valid, passes it to
  /// `use`.
  [[nodiscard]] RunJob make_snapshot_decoder(
      FetchResult fetched, std::function<void(Snapshot&, Instant, RunOutbox&)> use);

  // ── Serving ──
  /// Returns the open requests for objects of the given `kind`.
  [[nodiscard]] Donor& donor(TransferKind kind) { return donors_[kind]; }
  /// Drops all requests of the departed member `id`.
  void drop_reader(PeerId id);
  /// Drops finished requests, and calls `respond` for each kind of object that has a pending
  /// request.
  void serve(Instant now, const std::function<void(TransferKind)>& respond);
  /// Sends the result of `encoder` to the waiting members. A large model is encoded in a RunJob.
  void send(TransferKind kind, Encoder encoder, Instant now, RunOutbox& out);

 private:
  void on_snapshot_failed(PeerId from, Instant now);

  LocalMember& local_;
  RunId run_ = 0;
  Fetcher fetcher_{local_};
  std::map<TransferKind, Donor> donors_;
  SnapshotCounters counters_;
};

}  // namespace hogwild::sgd
