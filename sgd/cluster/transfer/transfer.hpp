#pragma once

// sgd/cluster/transfer/ moves the objects that are too large for a datagram. Each object is the
// response to one TCP request; see messages/rpc_stream.hpp. TCP orders, repeats and paces the
// bytes, so this code only chooses whom to ask and when to give up. It runs on the network thread.
//
// * Fetcher and Donor (this file) are the two ends of a download.
// * RowTransfers uses them for row files, and StateTransfers for jobs, snapshots and run reports.

#include <map>

#include "sgd/cluster/member/local_member.hpp"

namespace hogwild::sgd {

/// The most neighbours that a member has in a tree. The root has this many children and other
/// members one fewer, so that the busiest link does not depend on the size of the cluster.
inline constexpr std::size_t kTreeDegree = 4;

/// The head of a TCP request. A member that lacks the object closes the connection.
struct TransferRequest {
  TransferKind kind = TransferKind::kSnapshot;
  RunId run = 0;
  /// The first byte to send of a row file. All donors have the same bytes, so any donor can resume.
  std::uint64_t offset = 0;
};

/// Encodes or decodes a request, depending on the direction of `codec`.
void code(Codec& codec, TransferRequest& request);

/// Returns a new RpcStream, each input of which is followed by a tick.
[[nodiscard]] std::shared_ptr<RpcStream> make_rpc_stream(LocalMember& local, Instant now);
/// Adds `request` for the member `to` to `out`. The caller must send a body through the result.
[[nodiscard]] std::shared_ptr<RpcStream> start_request(LocalMember& local, PeerId to,
                                                       const TransferRequest& request, Instant now,
                                                       RunOutbox& out);
/// Returns true if `rpc_stream` is closed, or has made no progress for kStallDelay.
[[nodiscard]] bool has_ended(const RpcStream& rpc_stream, Instant now);

/// Holds the requests for one kind of object that this member serves.
///
/// A snapshot or report is encoded on demand, and kept while it is being sent. Members that ask
/// within kSnapshotSharingWindow share that copy, and later members wait for the next one. Any
/// number of joiners therefore costs the memory of one snapshot.
class Donor {
 public:
  /// Keeps `rpc_stream` until it has ended. It replaces an earlier request of `reader`.
  void add(PeerId reader, std::shared_ptr<RpcStream> rpc_stream) {
    readers_[reader] = std::move(rpc_stream);
  }
  void drop(PeerId reader) { readers_.erase(reader); }
  /// Drops the requests that have ended, and shares a recent copy with the waiting ones.
  void on_tick(Instant now);
  [[nodiscard]] bool has_readers() const { return !readers_.empty(); }

  /// Returns true if a request waits, and no copy exists or is being encoded.
  [[nodiscard]] bool needs_copy() const;
  /// Records that set_copy() will be called.
  void expect_copy() { is_encoding_ = true; }
  /// Sends `bytes` to the waiting readers, or refuses them if it is empty.
  void set_copy(Bytes bytes, Instant now);

 private:
  std::map<PeerId, std::shared_ptr<RpcStream>> readers_;
  std::weak_ptr<const Bytes> copy_;
  Instant copied_at_{};
  bool is_encoding_ = false;
};

/// An object that this member needs to download, and the members that can serve it.
struct FetchTarget {
  TransferRequest request;
  std::vector<PeerId> donors;
  bool is_for_all = false;  ///< True if all members may want the object at once, and pass it on.
};

/// The bytes that a donor has sent.
struct FetchResult {
  PeerId from = 0;
  std::uint64_t bytes = 0;  ///< The total size of `chunks`.
  std::vector<Bytes> chunks;
  bool is_complete = false;  ///< True if the object ends with these chunks.
};

/// Downloads one object at a time, and asks another donor after a failure.
class Fetcher {
 public:
  /// `local` must outlive this object.
  explicit Fetcher(LocalMember& local) : local_(local) {}

  /// Starts or continues the download of `target`, which replaces any other. Returns the chunks of
  /// a row file as they arrive, and those of other objects once the request has ended.
  [[nodiscard]] std::optional<FetchResult> fetch(const FetchTarget& target, Instant now,
                                                 RunOutbox& out);
  void cancel() {
    rpc_stream_.reset();
    known_donors_ = 0;
  }
  /// Prevents fetch() from sending a request before `time`.
  void wait_until(Instant time) { next_start_at_ = std::max(next_start_at_, time); }
  [[nodiscard]] bool is_fetching(TransferKind kind) const {
    return rpc_stream_ && request_.kind == kind;
  }

 private:
  [[nodiscard]] std::vector<PeerId> select_donors(const FetchTarget& target, Instant now);
  void start(const FetchTarget& target, Instant now, RunOutbox& out);

  LocalMember& local_;
  TransferRequest request_;
  PeerId donor_ = 0;
  std::shared_ptr<RpcStream> rpc_stream_;
  Instant next_start_at_{};
  /// The silence after which another donor is asked for a run report.
  std::chrono::nanoseconds report_patience_ = kMinReportPatience;
  std::size_t known_donors_ = 0;  ///< The most donors that the current object has had.
  Instant spread_at_{};           ///< When `known_donors_` last rose.
};

}  // namespace hogwild::sgd
