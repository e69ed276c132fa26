#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "membership/types/member.hpp"

namespace hogwild::membership {

/// Queues the member updates that this node still has to gossip ("rumors"). It keeps only the
/// latest update about each member, in encoded form.
///
/// Source: SWIM, section 4.1 (infection-style dissemination, least-sent first).
class BroadcastQueue {
 public:
  /// Queues an update with a transmit count of 0. Replaces any queued update about the same member.
  void enqueue(const MemberUpdate& update);
  /// Removes the queued update about the member with this short id, if there is one.
  void remove(std::uint64_t subject);
  void clear() { rumors_.clear(); }
  [[nodiscard]] bool empty() const { return rumors_.empty(); }
  /// Returns true if an update about the member with this short id is queued.
  [[nodiscard]] bool contains(std::uint64_t subject) const;
  [[nodiscard]] std::size_t size() const { return rumors_.size(); }

  /// Appends queued updates to `packet` as long as it stays within `max_bytes`.
  /// The least-sent updates come first, and among these the newest. Skips the update about the
  /// member with the short id `excluded` (0 skips none). Removes updates that have been sent
  /// `max_transmits` times. Takes O(r log r) time for r queued updates.
  void fill_packet(std::vector<std::byte>& packet, std::size_t max_bytes,
                   std::uint32_t max_transmits, std::uint64_t excluded = 0);

 private:
  struct Rumor {
    std::uint64_t subject = 0;
    std::vector<std::byte> bytes;
    std::uint32_t transmits = 0;
    std::uint64_t enqueue_index = 0;  ///< Higher for newer rumors.
  };

  std::vector<Rumor> rumors_;
  std::uint64_t enqueue_count_ = 0;
};

}  // namespace hogwild::membership
