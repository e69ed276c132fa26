#include "sgd/replica/recovery.hpp"

#include <algorithm>

namespace hogwild::sgd {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

/// Between two states that are taken because repair does not help; while they do not help either
/// twice as long each time.
constexpr milliseconds kShortestPause{500};
constexpr seconds kLongestPause{30};
/// How long members look for one that loses nothing by taking another one's state.
constexpr seconds kLongestMerging{4};

}  // namespace

bool Recovery::fall_behind(Instant now) {
  if (needs_state_) return false;
  needs_state_ = true;
  if (!behind_since_) behind_since_ = now;
  return true;
}

bool Recovery::fall_behind(OriginId origin, Instant now) {
  if (needs_state_ || now < next_) return false;
  const bool has_helped = run_.replica.contiguous(of_) > contiguous_;
  pause_ = has_helped
               ? kShortestPause
               : std::clamp<std::chrono::nanoseconds>(2 * pause_, kShortestPause, kLongestPause);
  next_ = now + pause_;
  of_ = origin;
  contiguous_ = run_.replica.contiguous(origin);
  return fall_behind(now);
}

void Recovery::note_divergence(std::uint64_t datagrams) {
  if (datagrams == 0) behind_since_.reset();
}

// Once the end is fixed, only members with exactly the final state can help. Before that, those
// that have the missing datagrams.
std::vector<PeerId> Recovery::donors() const {
  const Peers& peers = run_.own.peers;
  if (run_.final_record) {
    return peers.where([&](const Peer& peer) {
      return peers.is_in_run(peer) && peer.status.confirms(run_.final_record->id());
    });
  }
  const auto is_in_it = [&](const Peer& peer) {
    return peers.is_in_run(peer) && peer.status.phase >= Phase::kTraining;
  };
  const std::vector<PeerId> able = peers.where([&](const Peer& peer) {
    return is_in_it(peer) && !peer.failing_since &&
           peer.contiguous(of_) > run_.replica.contiguous(of_);
  });
  return able.empty() ? peers.where(is_in_it) : able;
}

bool Recovery::may_lose(Instant now) const {
  return behind_since_ && now - *behind_since_ > kLongestMerging;
}

bool Recovery::takes(const ReplicaImage& image, PeerId donor, Instant now) {
  if (!run_.replica.gains_by(image)) return false;  // what was lacking came meanwhile
  const bool has_less = std::pair(run_.replica.sums().examples(), run_.own.id) <
                        std::pair(image.sums.examples(), donor);
  if ((may_lose(now) && has_less) || !run_.replica.loses_by(image)) return true;
  pause_ = {};  // soon another one may have more
  return false;
}

}  // namespace hogwild::sgd
