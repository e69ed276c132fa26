#include "daemon/net/udp_port.hpp"

#include <linux/errqueue.h>
#include <netinet/in.h>
#include <netinet/udp.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <optional>
#include <random>
#include <utility>

#include "daemon/net/addresses.hpp"

namespace hogwild::daemon {
namespace {

namespace ip = boost::asio::ip;

constexpr std::size_t kReceiveBatchSize = 64;
/// A turn reads no further batch after so many datagrams. Until the turn ends, the node sends
/// nothing and answers no probe or HTTP request, which takes seconds if it gets only a small share
/// of a CPU.
constexpr std::size_t kMaxDatagramsPerWakeup = 64;
/// Larger than any datagram of ours: what is longer is cut, and then refused by its decoder.
constexpr std::size_t kSlotBytes = 2048;
/// What the kernel may put together of one sender's datagrams.
constexpr std::size_t kCoalescedBytes = 65'535;
constexpr std::size_t kCoalescedBatchSize = 8;
/// In one call, by the kernel's limits: segments, and bytes of an IPv4 datagram.
constexpr std::size_t kMaxSegmentsPerSend = 64;
constexpr std::size_t kMaxBytesPerSend = 65'507;
/// While the socket takes none: a flush of a large model to some peers.
constexpr std::size_t kMaxBacklogBytes = 8U << 20U;

/// The control message of this level and type that came with a datagram.
template <typename Value>
std::optional<Value> control_value(msghdr& message, int level, int type) {
  for (cmsghdr* each = CMSG_FIRSTHDR(&message); each != nullptr;
       each = CMSG_NXTHDR(&message, each)) {
    if (each->cmsg_level != level || each->cmsg_type != type) continue;
    Value value;
    std::memcpy(&value, CMSG_DATA(each), sizeof value);
    return value;
  }
  return std::nullopt;
}

/// The other side, the bytes and the control messages of one datagram.
struct MessageSlot {
  ip::udp::endpoint peer{};
  iovec bytes{};
  alignas(cmsghdr) std::array<char, 128> control{};

  /// The kernel overwrites lengths, so each call needs a new one.
  msghdr header() {
    return {peer.data(),
            static_cast<socklen_t>(peer.capacity()),
            &bytes,
            1,
            control.data(),
            control.size(),
            0};
  }
};

/// Sends datagrams of `segment` bytes each in one call. False, with errno, if that fails.
bool send_once(int socket, const ip::udp::endpoint& to, std::span<const std::byte> bytes,
               std::size_t segment_bytes) {
  MessageSlot slot{to, {const_cast<std::byte*>(bytes.data()), bytes.size()}};  // They are only read.
  msghdr message = slot.header();
  const auto size = static_cast<std::uint16_t>(segment_bytes);
  cmsghdr* const control = CMSG_FIRSTHDR(&message);
  control->cmsg_level = SOL_UDP;
  control->cmsg_type = UDP_SEGMENT;
  control->cmsg_len = CMSG_LEN(sizeof size);
  std::memcpy(CMSG_DATA(control), &size, sizeof size);
  message.msg_controllen = bytes.size() > segment_bytes ? CMSG_SPACE(sizeof size) : 0;
  return ::sendmsg(socket, &message, MSG_DONTWAIT | MSG_NOSIGNAL) >= 0;
}

/// Drops, duplicates and delays incoming datagrams, for --fault.
struct FaultInjector {
  struct DelayedDatagram {
    membership::Endpoint from;
    std::vector<std::byte> bytes;
    int delay = 0;  ///< datagrams that will overtake it
  };
  FaultSpec spec;
  UdpSocket::ReceiveHandler deliver;
  std::mt19937_64 random{spec.seed};
  std::deque<DelayedDatagram> delayed{};

  bool chance(double probability) { return probability > 0 && std::bernoulli_distribution(probability)(random); }

  void operator()(const membership::Endpoint& from, std::span<const std::byte> datagram) {
    if (!chance(spec.drop)) {
      if (chance(spec.reorder)) {
        const int delay = std::uniform_int_distribution<int>(1, 8)(random);
        delayed.push_back({from, {datagram.begin(), datagram.end()}, delay});
      } else {
        deliver(from, datagram);
      }
      if (chance(spec.duplicate)) deliver(from, datagram);
    }
    for (DelayedDatagram& each : delayed) --each.delay;
    for (; !delayed.empty() && delayed.front().delay <= 0; delayed.pop_front()) {
      deliver(delayed.front().from, delayed.front().bytes);
    }
  }
};

}  // namespace

struct UdpSocket::ReceiveBatch {
  ReceiveBatch(std::size_t count, std::size_t size) : bytes(count * size), slots(count), messages(count) {
    for (std::size_t i = 0; i < count; ++i) slots[i].bytes = {&bytes[i * size], size};
  }

  std::vector<std::byte> bytes;
  std::vector<MessageSlot> slots;
  std::vector<mmsghdr> messages;
};

UdpSocket::UdpSocket(boost::asio::io_context& context, const ip::udp::endpoint& bind, int buffer_bytes,
                 bool use_gro)
    : socket_(context), is_v6_(bind.address().is_v6()) {
  socket_.open(bind.protocol());
  socket_.bind(bind);
  socket_.non_blocking(true);
  const int handle = socket_.native_handle();
  const int on = 1;
  for (const auto& [privileged, unprivileged] :
       {std::pair(SO_RCVBUFFORCE, SO_RCVBUF), std::pair(SO_SNDBUFFORCE, SO_SNDBUF)}) {
    if (::setsockopt(handle, SOL_SOCKET, privileged, &buffer_bytes, sizeof(int)) != 0) {
      static_cast<void>(::setsockopt(handle, SOL_SOCKET, unprivileged, &buffer_bytes, sizeof(int)));
    }
  }
  static_cast<void>(::setsockopt(handle, SOL_SOCKET, SO_RXQ_OVFL, &on, sizeof on));
  static_cast<void>(is_v6_ ? ::setsockopt(handle, IPPROTO_IPV6, IPV6_RECVERR, &on, sizeof on)
                           : ::setsockopt(handle, IPPROTO_IP, IP_RECVERR, &on, sizeof on));
  // A kernel that knows the option can do it; 0 leaves single sends as they are.
  const int none = 0;
  has_segmentation_ = ::setsockopt(handle, SOL_UDP, UDP_SEGMENT, &none, sizeof none) == 0;
  const bool is_coalesced =
      use_gro && ::setsockopt(handle, SOL_UDP, UDP_GRO, &on, sizeof on) == 0;
  batch_ = is_coalesced ? std::make_unique<ReceiveBatch>(kCoalescedBatchSize, kCoalescedBytes)
                        : std::make_unique<ReceiveBatch>(kReceiveBatchSize, kSlotBytes);
}

UdpSocket::~UdpSocket() = default;

void UdpSocket::start(const FaultSpec& fault, ReceiveHandler receive, UnreachableHandler unreachable) {
  receive_ = fault.is_enabled() ? FaultInjector{fault, std::move(receive)} : std::move(receive);
  unreachable_ = std::move(unreachable);
  wait_readable();
}

void UdpSocket::wait_readable() {
  socket_.async_wait(ip::udp::socket::wait_read, [this](const boost::system::error_code& error) {
    if (error) return;  // closed
    receive_errors();
    receive_some();
    wait_readable();
  });
}

void UdpSocket::receive_some() {
  auto& [bytes, slots, messages] = *batch_;
  for (std::size_t received = 0; received < kMaxDatagramsPerWakeup;) {
    for (std::size_t i = 0; i < slots.size(); ++i) messages[i] = {slots[i].header(), 0};
    const int count = ::recvmmsg(socket_.native_handle(), messages.data(),
                                 static_cast<unsigned>(slots.size()), MSG_DONTWAIT, nullptr);
    // The error of an earlier send comes before the datagrams that are there.
    if (count < 0 && errno != EAGAIN && receive_errors()) continue;
    for (std::size_t i = 0; std::cmp_less(i, count); ++i) {
      auto& [header, size] = messages[i];
      if (const auto drops = control_value<std::uint32_t>(header, SOL_SOCKET, SO_RXQ_OVFL)) {
        counters_.receive_drops_total = *drops;
      }
      if ((header.msg_flags & MSG_TRUNC) != 0) continue;
      // The kernel may have put several datagrams of one size together.
      const unsigned gro_size = control_value<unsigned>(header, SOL_UDP, UDP_GRO).value_or(0);
      const membership::Endpoint from = to_endpoint(slots[i].peer);
      std::span left(static_cast<const std::byte*>(slots[i].bytes.iov_base), size);
      do {  // An empty datagram counts, too.
        const auto datagram = gro_size > 0 && gro_size < left.size() ? left.first(gro_size) : left;
        receive_(from, datagram);
        left = left.subspan(datagram.size());
        ++received;
      } while (!left.empty());
    }
    if (std::cmp_less(count, slots.size())) return;
  }
}

void UdpSocket::send(const membership::Endpoint& to, std::span<const std::byte> datagrams,
                   std::size_t segment_bytes) {
  if (!socket_.is_open()) return;
  if (!is_v6_ && !to.is_v4()) {  // the end of its address is that of another host
    counters_.send_failures_total += (datagrams.size() + segment_bytes - 1) / segment_bytes;
    return;
  }
  const auto rest = has_backlog() ? datagrams : send_some(to, datagrams, segment_bytes);
  if (rest.empty()) return;
  if (backlog_bytes_ + rest.size() > kMaxBacklogBytes) {
    counters_.send_failures_total += (rest.size() + segment_bytes - 1) / segment_bytes;
    return;
  }
  backlog_bytes_ += rest.size();
  backlog_.push_back({to, {rest.begin(), rest.end()}, segment_bytes});
  if (backlog_.size() == 1) flush_backlog();
}

void UdpSocket::flush_backlog() {
  socket_.async_wait(ip::udp::socket::wait_write, [this](const boost::system::error_code& error) {
    if (error) return;  // closed
    while (!backlog_.empty()) {
      BacklogEntry& first = backlog_.front();
      const auto rest = send_some(first.to, first.datagrams, first.segment_bytes);
      backlog_bytes_ -= first.datagrams.size() - rest.size();
      if (!rest.empty()) {
        first.datagrams = {rest.begin(), rest.end()};
        return flush_backlog();
      }
      backlog_.pop_front();
    }
  });
}

std::span<const std::byte> UdpSocket::send_some(const membership::Endpoint& to,
                                              std::span<const std::byte> datagrams,
                                              std::size_t segment_bytes) {
  const ip::udp::endpoint destination(is_v6_ ? ip::address_v6(to.address) : to_address(to), to.port);
  const std::size_t max_bytes =
      std::min(kMaxSegmentsPerSend, std::max<std::size_t>(kMaxBytesPerSend / segment_bytes, 1)) * segment_bytes;
  while (!datagrams.empty()) {
    const auto batch =
        datagrams.first(std::min(datagrams.size(), has_segmentation_ ? max_bytes : segment_bytes));
    bool is_sent = send_once(socket_.native_handle(), destination, batch, segment_bytes);
    // The error may be that of an earlier datagram, to any peer. This one was not sent then.
    if (!is_sent && errno != EAGAIN)
      is_sent = send_once(socket_.native_handle(), destination, batch, segment_bytes);
    if (!is_sent && errno == EAGAIN) return datagrams;
    if (!is_sent && batch.size() > segment_bytes &&
        (errno == EIO || errno == EINVAL || errno == EMSGSIZE)) {
      has_segmentation_ = false;  // not on this way out: one by one from now on
      continue;
    }
    if (!is_sent) counters_.send_failures_total += (batch.size() + segment_bytes - 1) / segment_bytes;
    datagrams = datagrams.subspan(batch.size());
  }
  return datagrams;
}

bool UdpSocket::receive_errors() {
  std::size_t received = 0;
  for (; received < kReceiveBatchSize; ++received) {
    MessageSlot slot;
    msghdr message = slot.header();
    if (::recvmsg(socket_.native_handle(), &message, MSG_ERRQUEUE | MSG_DONTWAIT) < 0) break;
    const auto error = is_v6_ ? control_value<sock_extended_err>(message, SOL_IPV6, IPV6_RECVERR)
                              : control_value<sock_extended_err>(message, SOL_IP, IP_RECVERR);
    const bool is_closed =
        error && error->ee_errno == ECONNREFUSED && error->ee_origin != SO_EE_ORIGIN_LOCAL;
    if (is_closed && message.msg_namelen > 0) unreachable_(to_endpoint(slot.peer));
  }
  return received > 0;
}

void UdpSocket::close() {
  boost::system::error_code ignored;
  socket_.close(ignored);
  backlog_.clear();
}

}  // namespace hogwild::daemon
