#include "http/seats.hpp"

#include <utility>

namespace hogwild::http {

void Seats::add(Seat& seat) {
  all_.insert(&seat);
  touch(seat);
}

void Seats::remove(Seat& seat) {
  all_.erase(&seat);
  held_bytes_ -= seat.held_bytes;
}

bool Seats::make_room_for_connection() {
  Seat* const silent = most_silent(0);
  if (silent != nullptr) silent->close();
  return silent != nullptr;
}

bool Seats::hold(Seat& seat, std::size_t bytes, std::size_t most) {
  held_bytes_ += bytes - std::exchange(seat.held_bytes, bytes);
  while (held_bytes_ > most) {
    Seat* const silent = most_silent(1);
    if (silent == nullptr || silent == &seat) return false;
    silent->close();
    held_bytes_ -= std::exchange(silent->held_bytes, 0);
  }
  return true;
}

bool Seats::start_stream(Seat& seat, std::size_t most) {
  if (most == 0) return false;
  std::size_t streams = 0;
  Seat* oldest = nullptr;
  for (Seat* const each : all_) {
    if (!each->stream_start || !each->is_open()) continue;
    ++streams;
    if (oldest == nullptr || each->stream_start < oldest->stream_start) oldest = each;
  }
  if (oldest != nullptr && streams >= most) oldest->close();
  seat.stream_start = ++activities_;
  return true;
}

Seat* Seats::most_silent(std::size_t bytes) const {
  Seat* silent = nullptr;
  for (Seat* const each : all_) {
    if (each->is_answering || !each->is_open() || each->held_bytes < bytes) continue;
    if (silent == nullptr || each->last_activity < silent->last_activity) silent = each;
  }
  return silent;
}

}  // namespace hogwild::http
