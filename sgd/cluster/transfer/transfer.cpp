#include "sgd/cluster/transfer/transfer.hpp"

#include <algorithm>
#include <utility>

namespace hogwild::sgd {
namespace {

/// The start time and the id of a member, which sort the oldest member first.
using MemberByAge = std::pair<std::uint64_t, PeerId>;

/// Returns the parent and the children of `self` in the tree that the sorted `members` fill level
/// by level. The root has kTreeDegree children, and every other member one fewer.
std::vector<PeerId> find_tree_neighbours(const std::vector<MemberByAge>& members, PeerId self) {
  std::vector<PeerId> neighbours;
  for (std::size_t i = 1; i < members.size(); ++i) {
    // The children of the member p > 0 begin at the position p × (kTreeDegree − 1) + 2.
    const std::size_t parent_position = i <= kTreeDegree ? 0 : (i - 2) / (kTreeDegree - 1);
    const PeerId parent = members[parent_position].second;
    const PeerId child = members[i].second;
    if (parent == self) neighbours.push_back(child);
    if (child == self) neighbours.push_back(parent);
  }
  return neighbours;
}

}  // namespace

void code(Codec& codec, TransferRequest& request) {
  codec.enumerator(request.kind);
  codec.fixed(request.run, request.offset);
}

std::shared_ptr<RpcStream> make_rpc_stream(LocalMember& local, Instant now) {
  return std::make_shared<RpcStream>([&local](Instant at) { local.ticks().wake_at(at); }, now);
}

std::shared_ptr<RpcStream> start_request(LocalMember& local, PeerId to,
                                         const TransferRequest& request, Instant now,
                                         RunOutbox& out) {
  auto rpc_stream = make_rpc_stream(local, now);
  out.requests.push_back({to, {encode(request), rpc_stream}});
  return rpc_stream;
}

bool has_ended(const RpcStream& rpc_stream, Instant now) {
  return rpc_stream.is_closed() || now - rpc_stream.active_at() >= kStallDelay;
}

// ── Donor ──

void Donor::on_tick(Instant now) {
  std::erase_if(readers_, [now](const auto& entry) { return has_ended(*entry.second, now); });

  if (copy_.expired() || now - copied_at_ > kSnapshotSharingWindow) return;
  for (const auto& [reader, rpc_stream] : readers_) {
    if (!rpc_stream->has_body()) rpc_stream->send(make_body({}, copy_.lock()));
  }
}

bool Donor::needs_copy() const {
  const auto is_waiting = [](const auto& entry) { return !entry.second->has_body(); };
  return !is_encoding_ && copy_.expired() && std::ranges::any_of(readers_, is_waiting);
}

void Donor::set_copy(Bytes bytes, Instant now) {
  is_encoding_ = false;
  if (bytes.empty()) {
    readers_.clear();
    return;
  }

  // The readers' streams own the copy, so it is freed when the last of them has sent it.
  const auto copy = std::make_shared<const Bytes>(std::move(bytes));
  copy_ = copy;
  copied_at_ = now;
  on_tick(now);
}

// ── Fetcher ──

/// Returns the donors (the members that have the object `target`) that may be asked for it now, or
/// none if this member should wait.
///
/// An object that all members need at the same time is distributed along a tree, so that no donor
/// has to serve them all. The tree is ordered by age, so its root is usually the coordinator. A
/// member may ask its children as well as its parent, so the object can also spread from any other
/// member.
std::vector<PeerId> Fetcher::select_donors(const FetchTarget& target, Instant now) {
  const Peers& peers = local_.peers();
  if (!target.is_for_all) return target.donors;

  std::vector members{std::pair(local_.start_time(), local_.id())};
  for (const auto& [id, peer] : peers) {
    const RunId run = peer.heartbeat.run;
    if (run == 0 || run == target.request.run) members.emplace_back(peer.start_time, id);
  }
  if (members.size() <= 1 + kTreeDegree) return target.donors;
  std::ranges::sort(members);

  // Find the neighbours that have the object, and whose last request has not failed.
  std::vector<PeerId> neighbours = find_tree_neighbours(members, local_.id());
  std::erase_if(neighbours, [&](PeerId id) {
    return std::ranges::count(target.donors, id) == 0 || peers.find(id)->failing_since;
  });

  // Note when the object last reached a further member.
  if (target.donors.size() > known_donors_) {
    known_donors_ = target.donors.size();
    spread_at_ = now;
  }
  if (!neighbours.empty()) return neighbours;

  // Wait for a neighbour to get the object, unless half of the members have it or it has got stuck.
  const bool is_scarce = 2 * known_donors_ < members.size();
  const bool is_spreading = now - spread_at_ < local_.timeouts().extended(kHeartbeatFreshness);
  if (is_scarce && is_spreading) return {};
  return target.donors;
}

/// Sends the request of `target` to one of its donors, unless this member must wait.
void Fetcher::start(const FetchTarget& target, Instant now, RunOutbox& out) {
  const std::vector<PeerId> donors = select_donors(target, now);
  if (donors.empty()) return;
  if (now < next_start_at_) {
    local_.ticks().wake_at(next_start_at_);
    return;
  }

  next_start_at_ = now + kMinFetchInterval;
  request_ = target.request;
  donor_ = local_.peers().choose_source(donors, local_.random());
  local_.peers().find(donor_)->is_sending = false;
  rpc_stream_ = start_request(local_, donor_, request_, now, out);
  rpc_stream_->send(make_body({}));
}

// Starts or continues the download of `target` from another member, the donor. Row files are
// returned chunk by chunk as they arrive. Other objects are returned once the request has ended.
std::optional<FetchResult> Fetcher::fetch(const FetchTarget& target, Instant now, RunOutbox& out) {
  // Start a request, unless a live donor is already sending this object.
  const bool is_same_object =
      target.request.kind == request_.kind && target.request.run == request_.run;
  if (!is_same_object || !local_.peers().contains(donor_)) rpc_stream_.reset();
  if (!rpc_stream_) start(target, now, out);
  if (!rpc_stream_) return std::nullopt;

  // A row file streams to disk through a small buffer. Other objects are collected in memory.
  constexpr std::uint64_t kMaxBufferedRowBytes = 4U << 20U;
  const bool is_row_file = request_.kind >= TransferKind::kTrain;
  rpc_stream_->set_capacity(is_row_file ? kMaxBufferedRowBytes : RpcStream::kMaxCapacity, now);

  // The chunks of a large object restart --join-timeout. A small object does not: if it is valid,
  // the wait ends anyway, and if it is not, fetching it again is no progress.
  const std::uint64_t bytes = rpc_stream_->buffered_bytes();
  if (bytes >= kMaxChunkBytes && rpc_stream_->active_at() > local_.waits().progress_at()) {
    local_.waits().note_progress(now);
  }

  // Give up on a silent donor. A run cannot end without the run report, which carries its result,
  // so that donor is replaced sooner if there is another. Each replacement gets twice the time, in
  // case the link is slow.
  const bool is_urgent = is_report(request_.kind) && target.donors.size() > 1;
  const Instant stalls_at = rpc_stream_->active_at() + (is_urgent ? report_patience_ : kStallDelay);
  if (is_urgent && now >= stalls_at) {
    report_patience_ = std::min<std::chrono::nanoseconds>(2 * report_patience_, kStallDelay);
  }
  const bool is_over = rpc_stream_->is_closed() || now >= stalls_at;
  local_.ticks().wake_at(is_over ? now : stalls_at);
  bool& is_sending = local_.peers().find(donor_)->is_sending;
  is_sending = !is_over && (is_sending || bytes > 0);

  const bool has_new_rows = is_row_file && bytes > 0;
  if (!is_over && !has_new_rows) return std::nullopt;

  FetchResult result{.from = donor_,
                     .bytes = bytes,
                     .chunks = rpc_stream_->take_chunks(),
                     .is_complete = rpc_stream_->has_arrived()};
  local_.peers().record_response(donor_, /*is_success=*/result.is_complete || !is_over, now);
  if (is_over) cancel();
  return result;
}

}  // namespace hogwild::sgd
