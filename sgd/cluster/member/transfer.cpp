#include "sgd/cluster/member/transfer.hpp"

#include <algorithm>
#include <utility>

namespace hogwild::sgd {

void code(Codec& codec, TransferRequest& request) {
  codec.bounded(request.kind, TransferKind::kTest);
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
  if (bytes.empty()) return readers_.clear();
  const auto copy = std::make_shared<const Bytes>(std::move(bytes));
  copy_ = copy;
  copied_at_ = now;
  on_tick(now);
}

// ── Fetcher ──

// The members form a tree by age, so its root is usually the coordinator. Any neighbour will do as
// a donor, so an object also spreads from any other member.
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
  std::vector<PeerId> neighbours;
  for (std::size_t i = 1; i < members.size(); ++i) {
    const PeerId parent = members[i <= kTreeDegree ? 0 : (i - 2) / (kTreeDegree - 1)].second;
    if (parent == local_.id()) neighbours.push_back(members[i].second);
    if (members[i].second == local_.id()) neighbours.push_back(parent);
  }
  std::erase_if(neighbours, [&](PeerId id) {
    return std::ranges::count(target.donors, id) == 0 || peers.find(id)->failing_since;
  });
  if (target.donors.size() > known_donors_) spread_at_ = now;
  known_donors_ = std::max(known_donors_, target.donors.size());
  const bool should_wait = 2 * known_donors_ < members.size() &&
                           now - spread_at_ < local_.timeouts().extended(kHeartbeatFreshness);
  return should_wait || !neighbours.empty() ? neighbours : target.donors;
}

void Fetcher::start(const FetchTarget& target, Instant now, RunOutbox& out) {
  const std::vector<PeerId> donors = select_donors(target, now);
  if (donors.empty()) return;
  if (now < next_start_at_) return local_.ticks().wake_at(next_start_at_);
  next_start_at_ = now + kMinFetchInterval;
  request_ = target.request;
  donor_ = local_.peers().choose_source(donors, local_.random());
  rpc_stream_ = start_request(local_, donor_, request_, now, out);
  rpc_stream_->send(make_body({}));
}

std::optional<FetchResult> Fetcher::fetch(const FetchTarget& target, Instant now, RunOutbox& out) {
  constexpr std::uint64_t kMaxBufferedRowBytes = 4U << 20U;
  if (target.request.kind != request_.kind || target.request.run != request_.run ||
      !local_.peers().contains(donor_)) {
    rpc_stream_.reset();
  }
  if (!rpc_stream_) start(target, now, out);
  if (!rpc_stream_) return std::nullopt;

  const bool is_row_file = request_.kind >= TransferKind::kTrain;
  rpc_stream_->set_capacity(is_row_file ? kMaxBufferedRowBytes : RpcStream::kMaxCapacity, now);
  const std::uint64_t bytes = rpc_stream_->buffered_bytes();
  // A small object is progress only if it can be used, which ends the wait anyway.
  if (bytes >= kMaxChunkBytes && rpc_stream_->active_at() > local_.waits().progress_at()) {
    local_.waits().note_progress(now);
  }
  const bool is_urgent = is_report(request_.kind) && target.donors.size() > 1;
  const Instant stalls_at = rpc_stream_->active_at() + (is_urgent ? report_patience_ : kStallDelay);
  if (is_urgent && now >= stalls_at) {
    report_patience_ = std::min<std::chrono::nanoseconds>(2 * report_patience_, kStallDelay);
  }
  const bool is_over = rpc_stream_->is_closed() || now >= stalls_at;
  local_.ticks().wake_at(is_over ? now : stalls_at);
  if (!is_over && (!is_row_file || bytes == 0)) return std::nullopt;

  FetchResult result{donor_, bytes, rpc_stream_->take_chunks(), rpc_stream_->has_arrived()};
  local_.peers().record_response(donor_, result.is_complete || !is_over, now);
  if (is_over) cancel();
  return result;
}

}  // namespace hogwild::sgd
