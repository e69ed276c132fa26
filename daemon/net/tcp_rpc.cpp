#include "daemon/net/tcp_rpc.hpp"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/write.hpp>
#include <boost/beast/core/tcp_stream.hpp>
#include <list>

#include "daemon/net/addresses.hpp"
#include "http/resolver.hpp"

namespace hogwild::daemon {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::beast::tcp_stream;
using boost::system::error_code;
using http::kAwait;
using membership::TcpFailure;

constexpr std::size_t kMaxInboundConnections = 64;
/// Prevents one host from using up all connections. Loopback addresses are exempt.
constexpr std::size_t kMaxInboundConnectionsPerHost = 24;
/// The longest request is a push-pull, which takes 13 bytes per member.
constexpr std::uint32_t kMaxTcpRequestBytes = 256U << 10U;
/// The length prefix is not trusted, so the buffer starts at this size and grows as data arrive.
constexpr std::size_t kInitialReadBytes = 4U << 10U;
constexpr std::chrono::seconds kRequestReadTimeout{5};
constexpr std::chrono::seconds kResponseWriteTimeout{60};
/// Time until a response must begin, so that a silent member does not cause a long delay.
constexpr std::chrono::seconds kFirstByteTimeout{10};
/// Leaves time for three SYN attempts. After that, it is better to try another member.
constexpr std::chrono::milliseconds kTcpConnectTimeout{3500};

/// Returns the part of an address that identifies a host: all of IPv4, or the /64 prefix of IPv6.
asio::ip::address to_host_prefix(const asio::ip::address& address) {
  if (address.is_v4()) return address;
  const auto v6 = address.to_v6();
  if (v6.is_v4_mapped()) return asio::ip::make_address_v4(asio::ip::v4_mapped, v6);
  auto bytes = v6.to_bytes();
  if (!v6.is_loopback()) std::fill(bytes.begin() + 8, bytes.end(), std::uint8_t{0});
  return asio::ip::address_v6(bytes);
}

/// Limits TCP segments so that packets fit into 1,280 bytes, the minimum MTU of IPv6. Call it
/// before connect() or listen().
void limit_segment_size(int handle) {
  const int bytes = 1220;
  static_cast<void>(::setsockopt(handle, IPPROTO_TCP, TCP_MAXSEG, &bytes, sizeof bytes));
}

asio::awaitable<error_code> write_framed(tcp_stream& stream, const TcpRpc::Bytes& message) {
  const auto length = static_cast<std::uint32_t>(message.size());
  const std::array<asio::const_buffer, 2> parts{asio::buffer(&length, sizeof length),
                                                asio::buffer(message)};
  co_return std::get<0>(co_await asio::async_write(stream, parts, kAwait));
}

/// Reads a length-prefixed message of at most `max_bytes`. The stream's current timeout applies to
/// the prefix, and `deadline` applies to the rest.
asio::awaitable<error_code> read_framed(tcp_stream& stream, std::uint32_t max_bytes,
                                        std::chrono::steady_clock::time_point deadline,
                                        TcpRpc::Bytes& message) {
  std::uint32_t length = 0;
  auto [error, count] =
      co_await asio::async_read(stream, asio::buffer(&length, sizeof length), kAwait);
  if (!error && length > max_bytes) error = asio::error::message_size;
  stream.expires_at(deadline);
  while (!error && message.size() < length) {
    const std::size_t received = message.size();
    message.resize(std::min<std::size_t>(length, received + std::max(kInitialReadBytes, received)));
    std::tie(error, count) =
        co_await asio::async_read(stream, asio::buffer(message) + received, kAwait);
  }
  co_return error;
}

}  // namespace

/// The state that TcpRpc shares with its coroutines. Each coroutine holds `self` to keep it alive.
struct TcpRpc::SharedState {
  using Self = std::shared_ptr<SharedState>;
  using Clock = std::chrono::steady_clock;
  struct InboundConnection {
    tcp_stream stream;
    tcp::endpoint from;
    asio::ip::address host = to_host_prefix(from.address());
    bool awaits_request = true;  ///< True until the complete request has arrived.
  };

  tcp::acceptor acceptor;
  RequestHandler handler{};
  std::list<InboundConnection> connections{};  ///< Oldest first.
  bool is_destroyed = false;                   ///< True after ~TcpRpc(). No callback may run then.

  asio::awaitable<void> accept(Self self) {
    while (acceptor.is_open()) {
      auto [error, socket] = co_await acceptor.async_accept(kAwait);
      if (error == asio::error::operation_aborted) co_return;
      if (error) {  // Out of file descriptors or memory, which may be temporary.
        asio::steady_timer pause(acceptor.get_executor(), std::chrono::milliseconds(100));
        co_await pause.async_wait(kAwait);
        continue;
      }
      const auto from = socket.remote_endpoint(error);
      // A rejected client may retry.
      if (error || !evict_if_full(to_host_prefix(from.address()))) continue;
      const auto client =
          connections.insert(connections.end(), {tcp_stream(std::move(socket)), from});
      asio::co_spawn(acceptor.get_executor(), serve(self, client), asio::detached);
    }
  }

  /// Returns true if a new connection from `host` can be served. At a connection limit, closes the
  /// oldest connection that has not completed its request, so that idle clients cannot lock others
  /// out. Returns false if there is no such connection.
  bool evict_if_full(const asio::ip::address& host) {
    const auto host_count =
        static_cast<std::size_t>(std::ranges::count(connections, host, &InboundConnection::host));
    const bool is_host_full = !host.is_loopback() && host_count >= kMaxInboundConnectionsPerHost;
    if (!is_host_full && connections.size() < kMaxInboundConnections) return true;
    const auto oldest = std::ranges::find_if(connections, [&](const InboundConnection& connection) {
      return connection.awaits_request && (!is_host_full || connection.host == host);
    });
    if (oldest == connections.end()) return false;
    oldest->stream.close();
    oldest->awaits_request = false;
    return true;
  }

  asio::awaitable<void> serve([[maybe_unused]] Self self,
                              std::list<InboundConnection>::iterator client) {
    const auto close = [client](std::list<InboundConnection>* all) { all->erase(client); };
    const std::unique_ptr<std::list<InboundConnection>, decltype(close)> cleanup(&connections,
                                                                                 close);
    const auto deadline = Clock::now() + kRequestReadTimeout;
    client->stream.expires_at(deadline);
    Bytes request;
    const auto error = co_await read_framed(client->stream, kMaxTcpRequestBytes, deadline, request);
    client->awaits_request = false;
    const Bytes response =
        error || is_destroyed ? Bytes() : handler(to_endpoint(client->from), request);
    client->stream.expires_after(kResponseWriteTimeout);
    if (!response.empty()) co_await write_framed(client->stream, response);
  }

  asio::awaitable<void> send_request([[maybe_unused]] Self self, tcp::endpoint to, Bytes message,
                                     std::chrono::nanoseconds timeout,
                                     std::uint32_t max_response_bytes, ResponseCallback callback) {
    const auto begin = Clock::now();
    const auto deadline = begin + timeout;
    tcp_stream stream(acceptor.get_executor());
    error_code error;
    stream.socket().open(to.protocol(), error);
    limit_segment_size(stream.socket().native_handle());
    stream.expires_at(std::min(deadline, begin + kTcpConnectTimeout));
    std::tie(error) = co_await stream.async_connect(to, kAwait);
    stream.expires_at(std::min(deadline, begin + kFirstByteTimeout));
    if (!error) error = co_await write_framed(stream, message);
    Bytes response;
    if (!error) error = co_await read_framed(stream, max_response_bytes, deadline, response);
    if (is_destroyed) co_return;
    if (!error) co_return callback(std::span<const std::byte>(response));
    callback(std::unexpected(error == boost::beast::error::timeout      ? TcpFailure::kTimeout
                             : error == asio::error::connection_refused ? TcpFailure::kRefused
                                                                        : TcpFailure::kClosed));
  }
};

TcpRpc::TcpRpc(asio::io_context& context, const tcp::endpoint& bind)
    : shared_(new SharedState{tcp::acceptor(context, bind.protocol())}) {
  tcp::acceptor& acceptor = shared_->acceptor;
  acceptor.set_option(tcp::acceptor::reuse_address(true));
  acceptor.bind(bind);
  limit_segment_size(acceptor.native_handle());
  acceptor.listen();
}

TcpRpc::~TcpRpc() {
  close();
  shared_->is_destroyed = true;
}

std::uint16_t TcpRpc::port() const { return shared_->acceptor.local_endpoint().port(); }

void TcpRpc::start(RequestHandler handler) {
  shared_->handler = std::move(handler);
  asio::co_spawn(shared_->acceptor.get_executor(), shared_->accept(shared_), asio::detached);
}

void TcpRpc::request(const membership::Endpoint& to, Bytes message,
                     std::chrono::nanoseconds timeout, std::uint32_t max_response_bytes,
                     ResponseCallback callback) {
  asio::co_spawn(shared_->acceptor.get_executor(),
                 shared_->send_request(shared_, {to_address(to), to.port}, std::move(message),
                                       timeout, max_response_bytes, std::move(callback)),
                 asio::detached);
}

void TcpRpc::close() {
  error_code ignored;
  shared_->acceptor.close(ignored);
}

}  // namespace hogwild::daemon
