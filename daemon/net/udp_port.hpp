#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/udp.hpp>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "daemon/options/options.hpp"
#include "membership/endpoint.hpp"

namespace hogwild::daemon {

/// What a UDP socket did since it was opened.
struct UdpCounters {
  std::uint64_t send_failures_total = 0;  ///< not sent: no buffer, no route, IPv6 from IPv4
  std::uint64_t receive_drops_total = 0;  ///< dropped by the kernel: the receive buffer was full
};

/// One UDP socket on the network thread, which receives in batches and never blocks to send.
///
/// If the kernel supports it, one call transfers many datagrams of equal size (UDP_SEGMENT,
/// UDP_GRO).
/// Datagrams that the socket does not accept at once are kept, up to a limit. Others are dropped
/// and counted, as a network would do; the protocols repair that. Threads: network thread only.
class UdpSocket {
 public:
  using ReceiveHandler = std::function<void(const membership::Endpoint& from, std::span<const std::byte>)>;
  using UnreachableHandler = std::function<void(const membership::Endpoint& to)>;

  /// Binds; throws boost::system::system_error if that fails. `buffer_bytes`, for each
  /// direction, are asked of the kernel, beyond its limit for ordinary users if the process may.
  /// `coalesces`: many datagrams of one size come from one sender, so the kernel may put them
  /// together, which takes half a megabyte here.
  UdpSocket(boost::asio::io_context& context, const boost::asio::ip::udp::endpoint& bind,
          int buffer_bytes, bool use_gro);
  ~UdpSocket();

  /// Starts to call `receive` for each datagram, many in one handler. `fault` is applied first.
  /// `unreachable` is called if a host reports by ICMP that a port is closed.
  void start(const FaultSpec& fault, ReceiveHandler receive, UnreachableHandler unreachable);
  /// Sends datagrams that lie one after the other, each of `segment` bytes, the last perhaps
  /// shorter.
  void send(const membership::Endpoint& to, std::span<const std::byte> datagrams,
            std::size_t segment_bytes);
  /// Whether datagrams are kept until the socket takes them.
  [[nodiscard]] bool has_backlog() const { return !backlog_.empty(); }
  void close();

  [[nodiscard]] std::uint16_t port() const { return socket_.local_endpoint().port(); }
  /// Whether it is an IPv6 socket, which sends to IPv4 addresses, too. One of IPv4 does not send to
  /// IPv6.
  [[nodiscard]] bool is_v6() const { return is_v6_; }
  [[nodiscard]] const UdpCounters& counters() const { return counters_; }

 private:
  struct ReceiveBatch;

  void wait_readable();
  /// Sends as much as the socket takes; returns the rest.
  [[nodiscard]] std::span<const std::byte> send_some(const membership::Endpoint& to,
                                                     std::span<const std::byte> datagrams,
                                                     std::size_t segment_bytes);
  void flush_backlog();
  /// Receives a bounded number of batches.
  void receive_some();
  /// Reads ICMP errors about earlier datagrams. Returns whether there were any.
  bool receive_errors();

  boost::asio::ip::udp::socket socket_;
  bool is_v6_;
  bool has_segmentation_ = false;
  std::unique_ptr<ReceiveBatch> batch_;
  struct BacklogEntry {
    membership::Endpoint to;
    std::vector<std::byte> datagrams;
    std::size_t segment_bytes;
  };
  std::deque<BacklogEntry> backlog_;
  std::size_t backlog_bytes_ = 0;
  ReceiveHandler receive_;
  UnreachableHandler unreachable_;
  UdpCounters counters_;
};

}  // namespace hogwild::daemon
