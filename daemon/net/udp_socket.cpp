#include "daemon/net/udp_socket.hpp"

#include <linux/errqueue.h>
#include <linux/filter.h>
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

#include "daemon/core/envelope.hpp"
#include "daemon/net/addresses.hpp"

namespace hogwild::daemon {
namespace {

namespace ip = boost::asio::ip;

constexpr std::size_t kReceiveBatchSize = 64;
/// A read handler starts no further batch after this many datagrams. While it runs, the node sends
/// nothing and responds to no probe or HTTP request, which can last seconds on a starved CPU.
constexpr std::size_t kMaxDatagramsPerWakeup = 64;
/// Size of a receive buffer without GRO. Valid datagrams are smaller, and longer ones are dropped.
constexpr std::size_t kSlotBytes = 2048;
/// Size of a receive buffer with GRO, in which the kernel coalesces the datagrams of one sender.
constexpr std::size_t kCoalescedBytes = 65'535;
constexpr std::size_t kCoalescedBatchSize = 8;
/// The kernel's limits for one send with UDP_SEGMENT: 64 segments, and one IPv4 datagram's bytes.
constexpr std::size_t kMaxSegmentsPerSend = 64;
constexpr std::size_t kMaxBytesPerSend = 65'507;
/// Limit of the send backlog. It is enough for the deltas of a large model to a few peers.
constexpr std::size_t kMaxBacklogBytes = 8U << 20U;

/// Returns the value of the control message (cmsg) with this level and type, if there is one.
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

/// The peer address, data buffer and control buffer for one sendmsg() or recvmsg() message.
struct MessageSlot {
  ip::udp::endpoint peer{};
  iovec bytes{};
  alignas(cmsghdr) std::array<char, 128> control{};

  /// Returns a header that points into this slot. The kernel overwrites the lengths in it, so each
  /// system call needs a new header.
  msghdr header() {
    return {.msg_name = peer.data(),
            .msg_namelen = static_cast<socklen_t>(peer.capacity()),
            .msg_iov = &bytes,
            .msg_iovlen = 1,
            .msg_control = control.data(),
            .msg_controllen = control.size(),
            .msg_flags = 0};
  }
};

/// Sends `bytes` as datagrams of `segment_bytes` each, in one system call. Returns false and sets
/// errno on failure.
bool send_once(int socket, const ip::udp::endpoint& to, std::span<const std::byte> bytes,
               std::size_t segment_bytes) {
  // The cast is safe, because sendmsg() only reads the bytes.
  MessageSlot slot{to, {const_cast<std::byte*>(bytes.data()), bytes.size()}};
  msghdr message = slot.header();

  // A control message tells the kernel where to split the bytes.
  // It is left out for a single datagram.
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
    int delay = 0;  ///< Number of arrivals until this datagram is delivered.
  };
  FaultSpec spec;
  UdpSocket::ReceiveHandler deliver;
  std::mt19937_64 random{spec.seed};
  std::deque<DelayedDatagram> delayed{};

  bool chance(double probability) {
    return probability > 0 && std::bernoulli_distribution(probability)(random);
  }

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

    // Each arrival brings the delayed datagrams one step closer to their delivery.
    for (DelayedDatagram& each : delayed) --each.delay;
    while (!delayed.empty() && delayed.front().delay <= 0) {
      deliver(delayed.front().from, delayed.front().bytes);
      delayed.pop_front();
    }
  }
};

}  // namespace

/// The `count` buffers, of `size` bytes each, that one call of recvmmsg() fills.
struct UdpSocket::ReceiveBatch {
  ReceiveBatch(std::size_t count, std::size_t size)
      : bytes(count * size), slots(count), messages(count) {
    for (std::size_t i = 0; i < count; ++i) slots[i].bytes = {&bytes[i * size], size};
  }

  std::vector<std::byte> bytes;
  std::vector<MessageSlot> slots;
  std::vector<mmsghdr> messages;
};

UdpSocket::UdpSocket(boost::asio::io_context& context, const ip::udp::endpoint& bind,
                     int buffer_bytes)
    : socket_(context), is_v6_(bind.address().is_v6()) {
  socket_.open(bind.protocol());
  set_socket_option(socket_, SOL_SOCKET, SO_REUSEPORT, 1);
  socket_.bind(bind);
  socket_.non_blocking(true);

  // Set the sizes of both buffers. Only a privileged process may exceed the system's limit.
  for (const auto& [privileged, unprivileged] :
       {std::pair(SO_RCVBUFFORCE, SO_RCVBUF), std::pair(SO_SNDBUFFORCE, SO_SNDBUF)}) {
    if (!set_socket_option(socket_, SOL_SOCKET, privileged, buffer_bytes)) {
      set_socket_option(socket_, SOL_SOCKET, unprivileged, buffer_bytes);
    }
  }

  // Ask for the number of dropped datagrams, and for ICMP errors.
  set_socket_option(socket_, SOL_SOCKET, SO_RXQ_OVFL, 1);
  if (is_v6_) {
    set_socket_option(socket_, IPPROTO_IPV6, IPV6_RECVERR, 1);
  } else {
    set_socket_option(socket_, IPPROTO_IP, IP_RECVERR, 1);
  }

  // Test whether the kernel supports UDP_SEGMENT. The value 0 does not change any send.
  has_segmentation_ = set_socket_option(socket_, SOL_UDP, UDP_SEGMENT, 0);

  // With generic receive offload (GRO), one buffer takes many datagrams, so use fewer, larger
  // buffers.
  const bool is_coalesced = set_socket_option(socket_, SOL_UDP, UDP_GRO, 1);
  batch_ = is_coalesced ? std::make_unique<ReceiveBatch>(kCoalescedBatchSize, kCoalescedBytes)
                        : std::make_unique<ReceiveBatch>(kReceiveBatchSize, kSlotBytes);
}

UdpSocket::~UdpSocket() = default;

int UdpSocket::receive_buffer_bytes() const {
  // Linux doubles a request to allow for its bookkeeping, and Asio undoes that.
  ip::udp::socket::receive_buffer_size size;
  socket_.get_option(size);
  return size.value();
}

// Two sockets share one port, and this socket is the first. Makes the kernel deliver the training
// traffic to the second socket, so that membership probes do not queue behind that traffic.
bool UdpSocket::divert_to_second_socket() {
  // The receiving kernel merges datagrams with equal headers (GRO) before it chooses a socket, so a
  // probe could be delivered as part of a batch of training traffic. To make the headers differ,
  // this socket sends with another hop limit than the usual 64.
  const int hops = 128;
  set_socket_option(socket_, IPPROTO_IP, IP_TTL, hops);
  set_socket_option(socket_, IPPROTO_IPV6, IPV6_UNICAST_HOPS, hops);

  // This program returns the index of the receiving socket, and 0 if the datagram is too short. It
  // is classic BPF, which needs no privileges.
  //
  //     return (datagram[kChannelOffset] & ~kEncryptedBit) == kReplication ? 1 : 0;
  std::array<sock_filter, 5> instructions{{
      BPF_STMT(BPF_LD | BPF_B | BPF_ABS, Envelope::kChannelOffset),
      BPF_STMT(BPF_ALU | BPF_AND | BPF_K, ~std::uint32_t{Envelope::kEncryptedBit}),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, std::to_underlying(Channel::kReplication), 0, 1),
      BPF_STMT(BPF_RET | BPF_K, 1),
      BPF_STMT(BPF_RET | BPF_K, 0),
  }};
  const sock_fprog program{instructions.size(), instructions.data()};
  return set_socket_option(socket_, SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, program);
}

void UdpSocket::start(const FaultSpec& fault, ReceiveHandler receive,
                      UnreachableHandler unreachable) {
  receive_ = fault.is_enabled() ? FaultInjector{fault, std::move(receive)} : std::move(receive);
  unreachable_ = std::move(unreachable);
  wait_readable();
}

void UdpSocket::wait_readable() {
  socket_.async_wait(ip::udp::socket::wait_read, [this](const boost::system::error_code& error) {
    if (error) return;  // The socket was closed.
    receive_errors();
    receive_some();
    wait_readable();
  });
}

void UdpSocket::receive_some() {
  auto& [bytes, slots, messages] = *batch_;
  std::size_t received = 0;
  while (received < kMaxDatagramsPerWakeup) {
    for (std::size_t i = 0; i < slots.size(); ++i) messages[i] = {slots[i].header(), 0};
    const int count = ::recvmmsg(socket_.native_handle(), messages.data(),
                                 static_cast<unsigned>(slots.size()), MSG_DONTWAIT, nullptr);

    // The kernel reports an error of an earlier send before it returns any queued datagram.
    if (count < 0 && errno != EAGAIN && receive_errors()) continue;

    for (std::size_t i = 0; std::cmp_less(i, count); ++i) received += deliver_buffer(i);
    const bool is_drained = std::cmp_less(count, slots.size());
    if (is_drained) return;
  }
}

// Passes the datagrams in one buffer that recvmmsg() has filled to the handler. Returns their
// number.
std::size_t UdpSocket::deliver_buffer(std::size_t index) {
  const MessageSlot& slot = batch_->slots[index];
  auto& [header, size] = batch_->messages[index];
  if (const auto drops = control_value<std::uint32_t>(header, SOL_SOCKET, SO_RXQ_OVFL)) {
    counters_.receive_drops_total = *drops;
  }
  if ((header.msg_flags & MSG_TRUNC) != 0) return 0;  // No valid datagram is that long.

  // With GRO, the buffer may hold several datagrams of gro_size bytes each.
  const unsigned gro_size = control_value<unsigned>(header, SOL_UDP, UDP_GRO).value_or(0);
  const membership::Endpoint from = to_endpoint(slot.peer);
  std::span rest(static_cast<const std::byte*>(slot.bytes.iov_base), size);
  std::size_t delivered = 0;
  do {  // An empty datagram is delivered too.
    const bool is_last = gro_size == 0 || rest.size() <= gro_size;
    const auto datagram = is_last ? rest : rest.first(gro_size);
    receive_(from, datagram);
    rest = rest.subspan(datagram.size());
    ++delivered;
  } while (!rest.empty());
  return delivered;
}

void UdpSocket::count_send_failures(std::size_t bytes, std::size_t segment_bytes) {
  counters_.send_failures_total += (bytes + segment_bytes - 1) / segment_bytes;
}

void UdpSocket::send(const membership::Endpoint& to, std::span<const std::byte> datagrams,
                     std::size_t segment_bytes) {
  if (!socket_.is_open()) return;
  if (!is_v6_ && !to.is_v4()) {  // An IPv4 socket cannot reach an IPv6 address.
    count_send_failures(datagrams.size(), segment_bytes);
    return;
  }

  // Send immediately, unless that would overtake the backlog.
  const auto rest = has_backlog() ? datagrams : send_some(to, datagrams, segment_bytes);
  if (rest.empty()) return;

  // Queue the rest. The first entry starts the wait until the socket is writable.
  if (backlog_bytes_ + rest.size() > kMaxBacklogBytes) {
    count_send_failures(rest.size(), segment_bytes);
    return;
  }
  backlog_bytes_ += rest.size();
  backlog_.push_back({to, {rest.begin(), rest.end()}, segment_bytes});
  if (backlog_.size() == 1) flush_backlog();
}

void UdpSocket::flush_backlog() {
  socket_.async_wait(ip::udp::socket::wait_write, [this](const boost::system::error_code& error) {
    if (error) return;  // The socket was closed.

    while (!backlog_.empty()) {
      BacklogEntry& first = backlog_.front();
      const auto rest = send_some(first.to, first.datagrams, first.segment_bytes);
      backlog_bytes_ -= first.datagrams.size() - rest.size();
      if (!rest.empty()) {
        first.datagrams = {rest.begin(), rest.end()};
        flush_backlog();  // The kernel's buffer is full again.
        return;
      }
      backlog_.pop_front();
    }
  });
}

// Sends `datagrams`, which lie back to back with `segment_bytes` each, until the kernel's buffer is
// full. Returns the unsent rest. With segmentation (UDP_SEGMENT), one system call sends many.
std::span<const std::byte> UdpSocket::send_some(const membership::Endpoint& to,
                                                std::span<const std::byte> datagrams,
                                                std::size_t segment_bytes) {
  const ip::udp::endpoint destination(is_v6_ ? ip::address_v6(to.address) : to_address(to),
                                      to.port);
  const std::size_t max_segments =
      std::clamp<std::size_t>(kMaxBytesPerSend / segment_bytes, 1, kMaxSegmentsPerSend);
  const std::size_t max_bytes = max_segments * segment_bytes;

  while (!datagrams.empty()) {
    const auto batch =
        datagrams.first(std::min(datagrams.size(), has_segmentation_ ? max_bytes : segment_bytes));
    bool is_sent = send_once(socket_.native_handle(), destination, batch, segment_bytes);
    // The error may belong to an earlier datagram, to any peer. Retry, since nothing was sent.
    if (!is_sent && errno != EAGAIN) {
      is_sent = send_once(socket_.native_handle(), destination, batch, segment_bytes);
    }

    if (!is_sent) {
      if (errno == EAGAIN) return datagrams;  // The kernel's buffer is full.

      // If the route does not support segmentation, send single datagrams from now on.
      const bool was_segmented = batch.size() > segment_bytes;
      if (was_segmented && (errno == EIO || errno == EINVAL || errno == EMSGSIZE)) {
        has_segmentation_ = false;
        continue;
      }
      count_send_failures(batch.size(), segment_bytes);
    }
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

    // An ICMP "port unreachable" appears as ECONNREFUSED, with the destination of the failed
    // datagram.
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
