#pragma once

// sgd/cluster/transfer/ transfers objects that are too large for a datagram. Each object is sent as
// the response to one TCP request; see messages/rpc_stream.hpp. TCP handles ordering,
// retransmission and pacing, so this code only chooses which member to ask and when to give up. It
// runs on the network thread.
//
// * Fetcher and Donor (this file) are the two ends of a download.
// * RowTransfers uses them for row files, and StateTransfers for jobs, snapshots and run reports.

#include <map>

#include "sgd/cluster/member/local_member.hpp"

namespace hogwild::sgd {

/// The maximum number of neighbours that a member has in a tree. The root has this many children
/// and other members have one fewer, so the load on the busiest link does not depend on the cluster
/// size.
inline constexpr std::size_t kTreeDegree = 4;

/// The head of a TCP request. If the receiver does not have the object, it closes the connection.
struct TransferRequest {
  TransferKind kind = TransferKind::kSnapshot;
  RunId run = 0;
  /// For a row file, the offset of the first byte to send. All donors have identical files, so a
  /// download can be resumed from any donor.
  std::uint64_t offset = 0;
};

/// Encodes or decodes a request, depending on the direction of `codec`.
void code(Codec& codec, TransferRequest& request);

/// Returns a new RpcStream that schedules a tick whenever it receives input.
[[nodiscard]] std::shared_ptr<RpcStream> make_rpc_stream(LocalMember& local, Instant now);
/// Adds `request` for member `to` to `out`. The caller must send a body on the returned stream.
[[nodiscard]] std::shared_ptr<RpcStream> start_request(LocalMember& local, PeerId to,
                                                       const TransferRequest& request, Instant now,
                                                       RunOutbox& out);
/// Returns true if `rpc_stream` is closed, or has made no progress for kStallDelay.
[[nodiscard]] bool has_ended(const RpcStream& rpc_stream, Instant now);

/// Holds the requests for one kind of object that this member serves.
///
/// A snapshot or report is encoded on demand, and cached while it is being sent. Members that
/// request it within kSnapshotSharingWindow share that copy, and later members wait for the next
/// copy. The donor therefore needs memory for only one snapshot, regardless of the number of
/// joiners.
class Donor {
 public:
  /// Registers a request from `reader`, replacing any earlier request from that member.
  /// `rpc_stream` is kept until the stream ends.
  void add(PeerId reader, std::shared_ptr<RpcStream> rpc_stream) {
    readers_[reader] = std::move(rpc_stream);
  }
  void drop(PeerId reader) { readers_.erase(reader); }
  /// Drops finished requests, and serves waiting requests from a recent copy if there is one.
  void on_tick(Instant now);
  [[nodiscard]] bool has_readers() const { return !readers_.empty(); }

  /// Returns true if the object must be encoded: a request is waiting, but there is no cached copy
  /// and no encoding is in progress.
  [[nodiscard]] bool needs_copy() const;
  /// Records that a copy is being encoded and will be passed to set_copy().
  void expect_copy() { is_encoding_ = true; }
  /// Sends `bytes` to the waiting readers, or refuses their requests if `bytes` is empty.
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
  /// True if all members may need the object at the same time. In that case, the members relay the
  /// object to each other.
  bool is_for_all = false;
};

/// The bytes that a donor has sent.
struct FetchResult {
  PeerId from = 0;
  std::uint64_t bytes = 0;  ///< The total size of `chunks`.
  std::vector<Bytes> chunks;
  bool is_complete = false;  ///< True if `chunks` includes the end of the object.
};

/// Downloads one object at a time, and asks another donor after a failure.
class Fetcher {
 public:
  /// `local` must outlive this object.
  explicit Fetcher(LocalMember& local) : local_(local) {}

  /// Starts or continues the download of `target`, cancelling any other download. Row files are
  /// returned chunk by chunk as they arrive. Other objects are returned only after the request has
  /// ended.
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
  /// How long a donor may be silent before a run report is requested from another donor.
  std::chrono::nanoseconds report_patience_ = kMinReportPatience;
  std::size_t known_donors_ = 0;  ///< The largest number of donors seen for the current object.
  Instant spread_at_{};           ///< When `known_donors_` last increased.
};

}  // namespace hogwild::sgd
