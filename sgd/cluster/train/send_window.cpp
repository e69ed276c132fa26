#include "sgd/cluster/train/send_window.hpp"

#include <algorithm>
#include <functional>
#include <limits>
#include <utility>

namespace hogwild::sgd {
namespace {

/// An ack peer is considered silent only after this many unanswered requests. When a process wakes
/// from a pause, all members appear silent until it has read its socket.
constexpr std::uint32_t kRequestsBeforeSilent = 3;

}  // namespace

/// Returns the next kMaxAckPeers trainers in the ring of member ids, skipping silent members.
std::vector<PeerId> SendWindow::ack_peers(Instant now) const {
  const auto timeout = local_.timeouts().coordinator_timeout();
  const auto can_be_ack_peer = [&](PeerId id, const Peer& peer) {
    const bool is_silent = peer.unanswered_requests >= kRequestsBeforeSilent &&
                           now - std::max(peer.last_heartbeat_at, peer.joined_at) > timeout;
    return !is_silent && coverage_.is_trainer(id, peer, now);
  };
  return local_.peers().successors(local_.id(), kMaxAckPeers, can_be_ack_peer);
}

bool SendWindow::has_silent_peer(Instant now) const {
  const auto max_silence = kRequestsBeforeSilent * local_.timeouts().heartbeat_interval();
  return local_.peers().any_in_run([&](const Peer& peer) {
    return peer.unanswered_requests > kRequestsBeforeSilent ||
           now - peer.last_heartbeat_at > max_silence;
  });
}

void SendWindow::add_published(std::uint64_t rows) {
  // After Replica::switch_origin(), the deltas of the old origin no longer count.
  if (origin_ != state_.replica().self()) {
    origin_ = state_.replica().self();
    unacknowledged_.clear();
    rows_ = 0;
  }

  unacknowledged_.push_back({state_.replica().last_seq(), rows});
  rows_ += rows;
  unrequested_rows_ += rows;
}

// Drops the deltas that a majority has received, and returns the number of training rows in the
// remaining deltas. Only this member and its ack peers count towards that majority.
std::uint64_t SendWindow::update(Instant now) {
  if (unacknowledged_.empty()) return 0;

  // List the last delta that this member and each ack peer have received. This member has them all.
  std::vector<std::uint64_t> received{std::numeric_limits<std::uint64_t>::max()};
  // If this member has since switched to a new publisher id, the old deltas need no acks.
  if (origin_ == state_.replica().self()) {
    for (const PeerId id : ack_peers(now)) {
      received.push_back(local_.peers().find(id)->cumulative_ack(origin_));
    }
  }

  // In descending order, the middle element is the highest number that a majority has reached.
  std::ranges::sort(received, std::greater());
  const std::uint64_t acknowledged = received[received.size() / 2];

  while (!unacknowledged_.empty() && unacknowledged_.front().last_seq <= acknowledged) {
    rows_ -= unacknowledged_.front().rows;
    unacknowledged_.pop_front();
  }
  return rows_;
}

// Requests an ack from the ack peers after every `min_rows` published rows. If the workers are
// blocked, it requests an ack after any new row, and retries unanswered requests.
void SendWindow::request_acks(std::uint64_t min_rows, bool is_blocked, Instant now,
                              RunOutbox& out) {
  const std::uint64_t unacknowledged_rows = update(now);
  if (unacknowledged_rows == 0) return;

  const bool is_overdue = now - requested_at_ >= local_.timeouts().retry_interval();
  const bool is_due =
      is_blocked ? unrequested_rows_ > 0 || is_overdue : unrequested_rows_ >= min_rows;
  if (!is_due) return;
  unrequested_rows_ = 0;
  requested_at_ = now;

  // Acks are cumulative, so one request for the latest delta covers the whole window.
  const std::uint64_t seq = unacknowledged_.back().last_seq;
  const Bytes request =
      encode(Ack{.run = state_.spec().id, .origin = origin_, .seq = seq, .is_request = true});
  for (const PeerId id : ack_peers(now)) {
    Peer& ack_peer = *local_.peers().find(id);
    if (ack_peer.cumulative_ack(origin_) >= seq) continue;
    ++ack_peer.unanswered_requests;
    out.datagrams.push_back({id, request});
  }
}

}  // namespace hogwild::sgd
