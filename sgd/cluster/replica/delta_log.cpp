#include "sgd/cluster/replica/delta_log.hpp"

#include <algorithm>

namespace hogwild::sgd {
namespace {

// The limits in this file were chosen by hand. Higher limits use more memory, and lower limits
// cause more compactions and snapshots.

/// by_age_ is compacted when its size exceeds twice the number of datagrams by this many keys.
constexpr std::size_t kMaxStaleKeys = 1024;
/// Pinned datagrams may grow the log to this multiple of its limit.
constexpr std::size_t kMaxPinnedFactor = 4;

}  // namespace

void DeltaLog::insert(OriginId origin, std::uint64_t seq, std::span<const std::byte> datagram) {
  if (datagram.size() + kOverheadBytes > max_bytes_) return;
  const auto [at, is_new] = datagrams_.try_emplace({origin, seq}, datagram.begin(), datagram.end());
  if (!is_new) return;

  bytes_ += datagram.size() + kOverheadBytes;
  by_age_.push_back(at->first);
  if (bytes_ > std::max(max_bytes_, next_eviction_bytes_)) evict();
}

/// Removes the oldest datagrams until the log is within its limit. Pinned datagrams move to the
/// back of the queue instead, unless the log exceeds even the hard limit.
void DeltaLog::evict() {
  const std::size_t hard_limit = kMaxPinnedFactor * max_bytes_;
  for (std::size_t unvisited = by_age_.size(); unvisited > 0; --unvisited) {
    if (bytes_ <= max_bytes_) break;

    const Key key = by_age_.front();
    by_age_.pop_front();
    const auto oldest = datagrams_.find(key);
    if (oldest == datagrams_.end()) continue;  // The datagram has been discarded already.

    const auto [origin, seq] = key;
    if (is_pinned_ && bytes_ <= hard_limit && is_pinned_(origin, seq)) {
      by_age_.push_back(key);
    } else {
      erase(oldest);
    }
  }

  // If pinned datagrams keep the log over its limit, the next scan waits until the log has grown by
  // a sixteenth of the limit. Otherwise every insert() would scan all pinned datagrams.
  next_eviction_bytes_ = bytes_ > max_bytes_ ? std::min(bytes_ + max_bytes_ / 16, hard_limit) : 0;
}

std::span<const std::byte> DeltaLog::find(OriginId origin, std::uint64_t seq) const {
  const auto at = datagrams_.find({origin, seq});
  if (at == datagrams_.end()) return {};
  return at->second;
}

DeltaLog::DatagramMap::iterator DeltaLog::erase(DatagramMap::iterator at) {
  bytes_ -= at->second.size() + kOverheadBytes;
  return datagrams_.erase(at);
}

void DeltaLog::discard_up_to(OriginId origin, std::uint64_t seq) {
  auto at = datagrams_.lower_bound({origin, 0});
  while (at != datagrams_.end() && at->first.first == origin && at->first.second <= seq) {
    at = erase(at);
  }

  // Drop stale keys. evict() removes them only from the front, and only if the log is full.
  if (by_age_.size() > 2 * datagrams_.size() + kMaxStaleKeys) {
    std::erase_if(by_age_, [this](const Key& key) { return !datagrams_.contains(key); });
  }
}

}  // namespace hogwild::sgd
