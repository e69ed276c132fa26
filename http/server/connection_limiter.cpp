#include "http/server/connection_limiter.hpp"

namespace hogwild::http {

void ConnectionLimiter::add(ClientSlot& slot) {
  slots_.insert(&slot);
  touch(slot);
}

void ConnectionLimiter::remove(ClientSlot& slot) {
  slots_.erase(&slot);
  release_bytes(slot);
}

bool ConnectionLimiter::evict_least_active() {
  ClientSlot* const victim = find_least_active(/*min_bytes=*/0);
  if (victim != nullptr) victim->close();
  return victim != nullptr;
}

bool ConnectionLimiter::reserve_bytes(ClientSlot& slot, std::size_t bytes, std::size_t max_bytes) {
  release_bytes(slot);
  slot.buffered_bytes = bytes;
  buffered_bytes_ += bytes;

  while (buffered_bytes_ > max_bytes) {
    ClientSlot* const victim = find_least_active(/*min_bytes=*/1);
    if (victim == nullptr || victim == &slot) return false;
    victim->close();
    release_bytes(*victim);
  }
  return true;
}

void ConnectionLimiter::release_bytes(ClientSlot& slot) {
  buffered_bytes_ -= slot.buffered_bytes;
  slot.buffered_bytes = 0;
}

void ConnectionLimiter::start_stream(ClientSlot& slot, std::size_t max_streams) {
  std::size_t streams = 0;
  ClientSlot* oldest = nullptr;
  for (ClientSlot* const each : slots_) {
    if (!each->stream_start || !each->is_open()) continue;
    ++streams;
    if (oldest == nullptr || each->stream_start < oldest->stream_start) oldest = each;
  }

  if (oldest != nullptr && streams >= max_streams) oldest->close();
  slot.stream_start = ++logical_time_;
}

ClientSlot* ConnectionLimiter::find_least_active(std::size_t min_bytes) const {
  ClientSlot* victim = nullptr;
  for (ClientSlot* const each : slots_) {
    const bool is_evictable = !each->is_awaiting_handler && each->is_open();
    if (!is_evictable || each->buffered_bytes < min_bytes) continue;
    if (victim == nullptr || each->last_activity < victim->last_activity) victim = each;
  }
  return victim;
}

}  // namespace hogwild::http
