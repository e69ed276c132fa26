#include "http/server/connection_limiter.hpp"

namespace hogwild::http {
namespace {

/// Bodies up to this size need no reservation, so that health checks and single predictions succeed
/// under any load. The limit on connections bounds their memory.
constexpr std::size_t kMaxUnreservedBytes = 16 * 1024;

/// Returns the candidate in `slots` with the earliest stall deadline, or null if there is none.
ClientSlot* find_slowest_client(const std::unordered_set<ClientSlot*>& slots,
                                const auto& is_candidate) {
  ClientSlot* slowest = nullptr;
  for (ClientSlot* const each : slots) {
    if (!each->is_open() || !is_candidate(*each)) continue;
    if (slowest == nullptr || each->stall_deadline.time() < slowest->stall_deadline.time()) {
      slowest = each;
    }
  }
  return slowest;
}

}  // namespace

void ConnectionLimiter::add(ClientSlot& slot) { slots_.insert(&slot); }

void ConnectionLimiter::remove(ClientSlot& slot) {
  slots_.erase(&slot);
  release_bytes(slot);
}

bool ConnectionLimiter::evict_stalled(Clock::time_point time) {
  ClientSlot* const victim = find_slowest_client(
      slots_, [&](const ClientSlot& each) { return each.stall_deadline.time() <= time; });
  if (victim != nullptr) victim->close();
  return victim != nullptr;
}

bool ConnectionLimiter::reserve_bytes(ClientSlot& slot, std::size_t bytes, std::size_t max_bytes) {
  release_bytes(slot);
  if (bytes <= kMaxUnreservedBytes) return true;

  const auto can_make_room = [now = Clock::now()](const ClientSlot& each) {
    return each.buffered_bytes > 0 && (each.upload || each.stall_deadline.time() <= now);
  };
  while (buffered_bytes_ + bytes > max_bytes) {
    ClientSlot* const victim = find_slowest_client(slots_, can_make_room);
    if (victim == nullptr) return false;

    // An upload can still be answered with 503, but a partly sent response can only be cut off.
    if (victim->upload) {
      victim->upload.reset();
    } else {
      victim->close();
    }
    release_bytes(*victim);
  }

  slot.buffered_bytes = bytes;
  buffered_bytes_ += bytes;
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
  slot.stream_start = ++streams_total_;
}

}  // namespace hogwild::http
