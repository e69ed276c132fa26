#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory_resource>
#include <span>
#include <utility>
#include <vector>

#include "sgd/base/ids.hpp"

namespace hogwild::sgd {

/// A bounded in-memory log of delta datagrams, kept for retransmission to members that missed them.
///
/// Every node logs the datagrams of all origins, and discards a datagram once all live members have
/// it. When the log exceeds its limit, the oldest datagrams are evicted. Pinned datagrams are
/// evicted only when the log exceeds four times the limit.
///
/// Memory comes from a pool, so a log in steady state does not allocate. Not thread-safe.
class DeltaLog {
 public:
  /// The overhead added to the size of each datagram, to account for index entries and rounding by
  /// the pool allocator.
  static constexpr std::size_t kOverheadBytes = 160;

  /// Returns true if the datagram with this origin and sequence number should be evicted last.
  using PinPredicate = std::function<bool(OriginId, std::uint64_t)>;

  /// Creates a log that is limited to `max_bytes`. Datagrams for which `is_pinned` returns true are
  /// evicted last. If `is_pinned` is empty, no datagram is pinned.
  explicit DeltaLog(std::size_t max_bytes, PinPredicate is_pinned = {})
      : max_bytes_(max_bytes), is_pinned_(std::move(is_pinned)) {}

  /// Stores a copy of `datagram`, and evicts old datagrams if the log is over its limit. Ignores
  /// duplicates, and datagrams that are larger than the limit itself.
  void insert(OriginId origin, std::uint64_t seq, std::span<const std::byte> datagram);
  /// Returns the stored datagram, or an empty span if it is not in the log. The span is valid until
  /// the next non-const call.
  [[nodiscard]] std::span<const std::byte> find(OriginId origin, std::uint64_t seq) const;
  /// Removes the datagrams of `origin` up to and including `seq`.
  void discard_up_to(OriginId origin, std::uint64_t seq);
  /// Calls `visit(seq)` for each stored datagram of `origin`, in ascending order.
  void for_each(OriginId origin, const auto& visit) const {
    for (auto it = datagrams_.lower_bound({origin, 0});
         it != datagrams_.end() && it->first.first == origin; ++it) {
      visit(it->first.second);
    }
  }

  /// Returns the memory in use, including kOverheadBytes per datagram.
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
  using Key = std::pair<OriginId, std::uint64_t>;
  using DatagramMap = std::pmr::map<Key, std::pmr::vector<std::byte>>;

  /// Removes a datagram and returns the iterator to the next one.
  DatagramMap::iterator erase(DatagramMap::iterator at);
  void evict();

  std::size_t max_bytes_;
  PinPredicate is_pinned_;
  /// If pinned datagrams keep the log over its limit, evict() does not run again until the log
  /// reaches this size.
  std::size_t next_eviction_bytes_ = 0;
  std::size_t bytes_ = 0;
  std::pmr::unsynchronized_pool_resource pool_;
  DatagramMap datagrams_{&pool_};
  /// The keys in insertion order, oldest first. May include the keys of discarded datagrams.
  std::pmr::deque<Key> by_age_{&pool_};
};

}  // namespace hogwild::sgd
