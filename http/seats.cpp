#include "http/seats.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace hogwild::http {
namespace {

/// The free receive buffer of the other end of a connection, which shrinks while its program does
/// not read. 0 if the system does not report it.
std::uint32_t peer_window(boost::asio::ip::tcp::socket& socket) {
  // tcpi_snd_wnd of <linux/tcp.h>, which no unit can include beside Asio's <netinet/tcp.h>.
  constexpr std::size_t kIndex = 57;
  std::array<std::uint32_t, kIndex + 1> info{};
  socklen_t size = sizeof info;
  ::getsockopt(socket.native_handle(), IPPROTO_TCP, TCP_INFO, info.data(), &size);
  return info[kIndex];
}

}  // namespace

void Seat::note_window() {
  widest_window =
      std::max<std::int64_t>(widest_window.value_or(0), peer_window(connection.socket()));
}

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

bool Seats::make_room_for_stream(std::size_t most) {
  std::size_t streams = 0;
  std::pair<std::int64_t, Seat*> deaf{0, nullptr};
  for (Seat* const each : all_) {
    if (!each->widest_window || !each->is_open()) continue;
    ++streams;
    const auto unread = *each->widest_window - peer_window(each->connection.socket());
    if (unread > deaf.first) deaf = {unread, each};
  }
  if (streams < most) return true;
  if (deaf.second != nullptr) deaf.second->close();
  return deaf.second != nullptr;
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
