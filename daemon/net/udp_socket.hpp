#pragma once

// daemon/net/ holds the sockets for the traffic between nodes. It moves bytes and does not decode
// them: envelopes, encryption and routing are in daemon/core/.
//
// * UdpSocket (this file) sends and receives datagrams in batches. A node has two of them on the
//   gossip port, one for membership and one for the messages of the training run.
// * TcpRpc (tcp_rpc.hpp) sends and serves requests over TCP, on the gossip port. It
//   carries member lists, probes, snapshots and chunks of data.
// * ClusterTls (cluster_tls.hpp) secures these TCP connections with the cluster key.
// * addresses.hpp converts between Asio addresses and membership::Endpoint, resolves names, and
//   finds the address of this host.
//
// daemon/node/context/transport.cpp owns the sockets. It passes the received bytes to NodeCore, and
// sends the contents of the resulting NodeOutbox. Everything runs on the network thread, on one
// Asio io_context. Only resolve() can block.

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
#include "membership/types/endpoint.hpp"

namespace hogwild::daemon {

/// Counts the datagrams that a UDP socket has lost since it was opened.
struct UdpCounters {
  /// Datagrams that were not sent, because of a full backlog or an unreachable destination.
  std::uint64_t send_failures_total = 0;
  /// Datagrams that the kernel dropped because the receive buffer was full.
  std::uint64_t receive_drops_total = 0;
};

/// A non-blocking UDP socket that sends and receives datagrams in batches.
///
/// If the kernel supports it, one system call transfers many datagrams of equal size (UDP_SEGMENT,
/// UDP_GRO). Datagrams that the kernel does not accept immediately wait in a backlog of up to
/// 8 MiB. Additional datagrams are dropped and counted, which the protocols treat as packet loss.
/// Thread safety: use it only on the network thread.
class UdpSocket {
 public:
  /// Receives one datagram. The bytes are valid only during the call.
  using ReceiveHandler =
      std::function<void(const membership::Endpoint& from, std::span<const std::byte>)>;
  /// Receives the destination of an earlier datagram that caused an ICMP "port unreachable" error.
  using UnreachableHandler = std::function<void(const membership::Endpoint& to)>;

  /// Opens and binds the socket. Throws boost::system::system_error on failure. `buffer_bytes` is
  /// the requested size of each kernel buffer; a privileged process can exceed the system's limit.
  /// Other sockets of the same user can bind the same port (SO_REUSEPORT).
  UdpSocket(boost::asio::io_context& context, const boost::asio::ip::udp::endpoint& bind,
            int buffer_bytes);
  ~UdpSocket();

  /// Makes the kernel deliver the datagrams of the training run to the second socket on this port,
  /// and all others to this socket, where they do not queue behind bulk traffic. Returns false if
  /// the kernel cannot do that; either socket may then receive any datagram. REQUIRES: this is the
  /// first of two sockets that were bound to the port.
  [[nodiscard]] bool divert_to_second_socket();

  /// Starts to receive. Calls `receive` for each datagram, after injecting the drops, duplicates
  /// and reordering that `fault` specifies. Calls `unreachable` for each ICMP "port unreachable"
  /// error.
  void start(const FaultSpec& fault, ReceiveHandler receive, UnreachableHandler unreachable);
  /// Splits `datagrams` into datagrams of `segment_bytes` each, and sends them to `to`. The last
  /// datagram may be shorter. Never blocks; failures are only counted.
  void send(const membership::Endpoint& to, std::span<const std::byte> datagrams,
            std::size_t segment_bytes);
  /// Returns true if datagrams are queued because the kernel's send buffer was full.
  [[nodiscard]] bool has_backlog() const { return !backlog_.empty(); }
  /// Closes the socket, and discards the datagrams in the backlog.
  void close();

  /// Returns the local port to which the socket is bound.
  [[nodiscard]] std::uint16_t port() const { return socket_.local_endpoint().port(); }
  /// Returns true for an IPv6 socket, which can also send to IPv4 addresses. An IPv4 socket cannot
  /// send to IPv6 addresses.
  [[nodiscard]] bool is_v6() const { return is_v6_; }
  /// Returns the size of the receive buffer that the kernel has granted, in the units of a request.
  [[nodiscard]] int receive_buffer_bytes() const;
  [[nodiscard]] const UdpCounters& counters() const { return counters_; }

 private:
  struct ReceiveBatch;

  void wait_readable();
  /// Sends datagrams until the kernel's buffer is full, and returns the remaining bytes.
  [[nodiscard]] std::span<const std::byte> send_some(const membership::Endpoint& to,
                                                     std::span<const std::byte> datagrams,
                                                     std::size_t segment_bytes);
  /// Waits until the socket is writable, and then sends the backlog.
  void flush_backlog();
  /// Receives a bounded number of batches.
  void receive_some();
  /// Passes the datagrams in buffer `index` of the received batch to the handler, and returns their
  /// number.
  std::size_t deliver_buffer(std::size_t index);
  /// Counts `bytes` of datagrams as not sent.
  void count_send_failures(std::size_t bytes, std::size_t segment_bytes);
  /// Reads the queued errors of earlier sends. Returns true if there were any.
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
