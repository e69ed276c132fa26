#include "membership/view/broadcast_queue.hpp"

#include <algorithm>

#include "membership/types/wire.hpp"

namespace hogwild::membership {

void BroadcastQueue::enqueue(const MemberUpdate& update) {
  remove(update.subject);
  Rumor& rumor = rumors_.emplace_back();
  rumor.subject = update.subject;
  rumor.enqueue_index = ++enqueue_count_;
  append(rumor.bytes, update);
}

void BroadcastQueue::remove(std::uint64_t subject) {
  std::erase_if(rumors_, [&](const Rumor& rumor) { return rumor.subject == subject; });
}

bool BroadcastQueue::contains(std::uint64_t subject) const {
  return std::ranges::count(rumors_, subject, &Rumor::subject) > 0;
}

void BroadcastQueue::fill_packet(std::vector<std::byte>& packet, std::size_t max_bytes,
                                 std::uint32_t max_transmits, std::uint64_t excluded) {
  std::ranges::sort(rumors_, [](const Rumor& a, const Rumor& b) {
    if (a.transmits != b.transmits) return a.transmits < b.transmits;
    return a.enqueue_index > b.enqueue_index;
  });

  for (Rumor& rumor : rumors_) {
    if (rumor.subject == excluded || packet.size() + rumor.bytes.size() > max_bytes) continue;
    packet.insert(packet.end(), rumor.bytes.begin(), rumor.bytes.end());
    ++rumor.transmits;
  }

  std::erase_if(rumors_, [&](const Rumor& rumor) { return rumor.transmits >= max_transmits; });
}

}  // namespace hogwild::membership
