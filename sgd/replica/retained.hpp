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

#include "sgd/replica/ids.hpp"

namespace hogwild::sgd {

/// Datagrams that some member may still lack, kept to be sent again.
///
/// Every node keeps the datagrams of all origins, up to a limit in bytes. If that is reached, the
/// oldest ones go first. Datagrams that all live members have are forgotten. Those of `is_held` go
/// last, and may take four times the limit. Memory comes from a pool.
/// Invariant: bytes() <= the limit, or 4 times that with `is_held`.
class DeltaLog {
 public:
  /// A datagram's memory beyond its own bytes: its entries in the maps, and rounding by the pool.
  static constexpr std::size_t kOverheadBytes = 160;

  using PinPredicate = std::function<bool(OriginId, std::uint64_t)>;

  explicit DeltaLog(std::size_t max_bytes, PinPredicate is_pinned = {})
      : max_bytes_(max_bytes), is_pinned_(std::move(is_pinned)) {}

  /// Keeps a copy. Evicts the oldest datagrams to stay within the limit. A datagram larger than the
  /// limit is not kept.
  void insert(OriginId origin, std::uint64_t seq, std::span<const std::byte> datagram);
  /// The datagram, until the next call that is not const; empty when it is not kept (any more).
  [[nodiscard]] std::span<const std::byte> find(OriginId origin, std::uint64_t seq) const;
  /// Forgets an origin's datagrams up to and including `seq`.
  void discard_through(OriginId origin, std::uint64_t seq);
  /// Calls `visit(seq)` for each of an origin's datagrams, ascending.
  void for_each(OriginId origin, const auto& visit) const {
    for (auto it = datagrams_.lower_bound({origin, 0});
         it != datagrams_.end() && it->first.first == origin; ++it) {
      visit(it->first.second);
    }
  }

  /// Memory in use, overhead included.
  [[nodiscard]] std::size_t bytes() const { return bytes_; }

 private:
  using Key = std::pair<OriginId, std::uint64_t>;
  using DatagramMap = std::pmr::map<Key, std::pmr::vector<std::byte>>;

  /// The datagram after it.
  DatagramMap::iterator erase(DatagramMap::iterator at);
  void evict();

  std::size_t max_bytes_;
  PinPredicate is_pinned_;
  std::size_t next_eviction_bytes_ = 0;  ///< bytes; held datagrams were already checked below it
  std::size_t bytes_ = 0;
  std::pmr::unsynchronized_pool_resource pool_;
  DatagramMap datagrams_{&pool_};
  std::pmr::deque<Key> by_age_{&pool_};  ///< oldest first; may name datagrams that were forgotten
};

}  // namespace hogwild::sgd
