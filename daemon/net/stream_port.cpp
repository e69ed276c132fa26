#include "daemon/net/stream_port.hpp"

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
#include "http/lookup.hpp"

namespace hogwild::daemon {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::beast::tcp_stream;
using boost::system::error_code;
using http::kAwait;
using membership::StreamFailure;

constexpr std::size_t kMostServed = 64;
/// The most from one host, so that it cannot keep others out. This machine has no such limit.
constexpr std::size_t kMostServedOfOne = 24;
/// A comparison of views takes 13 bytes for each member, and nothing that nodes ask is longer.
constexpr std::uint32_t kLargestRequest = 256U << 10U;
/// The announced length is not trusted: the buffer grows with what has arrived.
constexpr std::size_t kFirstPiece = 4U << 10U;
constexpr std::chrono::seconds kRequestLimit{5};
constexpr std::chrono::seconds kReplyLimit{60};
/// The limit until a reply begins, so that a silent member delays nothing for long.
constexpr std::chrono::seconds kBeginningLimit{10};
/// The path may be broken, and then another member can be asked. The kernel tries three times.
constexpr std::chrono::milliseconds kConnectLimit{3500};

/// What one host can send from: an IPv4 address, or the 64 bits that an IPv6 network begins with.
asio::ip::address host_of(const asio::ip::address& address) {
  if (address.is_v4()) return address;
  const auto v6 = address.to_v6();
  if (v6.is_v4_mapped()) return asio::ip::make_address_v4(asio::ip::v4_mapped, v6);
  auto bytes = v6.to_bytes();
  if (!v6.is_loopback()) std::fill(bytes.begin() + 8, bytes.end(), std::uint8_t{0});
  return asio::ip::address_v6(bytes);
}

/// Segments small enough for every path: no packet is longer than 1,280 bytes. To be set before the
/// connection is made.
void keep_segments_small(int handle) {
  const int bytes = 1220;
  static_cast<void>(::setsockopt(handle, IPPROTO_TCP, TCP_MAXSEG, &bytes, sizeof bytes));
}

asio::awaitable<error_code> write_framed(tcp_stream& stream, const StreamPort::Bytes& message) {
  const auto length = static_cast<std::uint32_t>(message.size());
  const std::array<asio::const_buffer, 2> parts{asio::buffer(&length, sizeof length),
                                                asio::buffer(message)};
  co_return std::get<0>(co_await asio::async_write(stream, parts, kAwait));
}

/// Reads a message of at most `most` bytes. Once it has begun, it may take until `end`.
asio::awaitable<error_code> read_framed(tcp_stream& stream, std::uint32_t most,
                                        std::chrono::steady_clock::time_point end,
                                        StreamPort::Bytes& message) {
  std::uint32_t length = 0;
  auto [error, count] =
      co_await asio::async_read(stream, asio::buffer(&length, sizeof length), kAwait);
  if (!error && length > most) error = asio::error::message_size;
  stream.expires_at(end);
  while (!error && message.size() < length) {
    const std::size_t have = message.size();
    message.resize(std::min<std::size_t>(length, have + std::max(kFirstPiece, have)));
    std::tie(error, count) =
        co_await asio::async_read(stream, asio::buffer(message) + have, kAwait);
  }
  co_return error;
}

}  // namespace

/// Each coroutine gets `self`, which keeps the members alive.
struct StreamPort::Shared {
  using Self = std::shared_ptr<Shared>;
  using Clock = std::chrono::steady_clock;
  struct Served {
    tcp_stream stream;
    tcp::endpoint from;
    asio::ip::address host = host_of(from.address());
    bool is_silent = true;  ///< Its request has not arrived yet.
  };

  tcp::acceptor acceptor;
  Serve serve{};
  std::list<Served> served{};  ///< the oldest first
  bool is_gone = false;        ///< The port was destroyed: its callbacks must not be called.

  asio::awaitable<void> accept(Self self) {
    while (acceptor.is_open()) {
      auto [error, socket] = co_await acceptor.async_accept(kAwait);
      if (error == asio::error::operation_aborted) co_return;
      if (error) {  // There are no descriptors or no memory, perhaps only for a moment.
        asio::steady_timer pause(acceptor.get_executor(), std::chrono::milliseconds(100));
        co_await pause.async_wait(kAwait);
        continue;
      }
      const auto from = socket.remote_endpoint(error);
      if (error || !make_room(host_of(from.address()))) continue;  // The client may try again.
      const auto client = served.insert(served.end(), {tcp_stream(std::move(socket)), from});
      asio::co_spawn(acceptor.get_executor(), answer(self, client), asio::detached);
    }
  }

  /// At the limit of connections, closes the one that has been open for longest without a request.
  /// So idle clients cannot keep others out. Returns false if all have sent requests.
  bool make_room(const asio::ip::address& host) {
    const auto of_host = static_cast<std::size_t>(std::ranges::count(served, host, &Served::host));
    const bool is_host_full = !host.is_loopback() && of_host >= kMostServedOfOne;
    if (!is_host_full && served.size() < kMostServed) return true;
    const auto slowest = std::ranges::find_if(served, [&](const Served& each) {
      return each.is_silent && (!is_host_full || each.host == host);
    });
    if (slowest == served.end()) return false;
    slowest->stream.close();
    slowest->is_silent = false;
    return true;
  }

  asio::awaitable<void> answer([[maybe_unused]] Self self, std::list<Served>::iterator client) {
    const auto close = [client](std::list<Served>* all) { all->erase(client); };
    const std::unique_ptr<std::list<Served>, decltype(close)> at_the_end(&served, close);
    const auto end = Clock::now() + kRequestLimit;
    client->stream.expires_at(end);
    Bytes request;
    const auto error = co_await read_framed(client->stream, kLargestRequest, end, request);
    client->is_silent = false;
    const Bytes reply = error || is_gone ? Bytes() : serve(to_endpoint(client->from), request);
    client->stream.expires_after(kReplyLimit);
    if (!reply.empty()) co_await write_framed(client->stream, reply);
  }

  asio::awaitable<void> ask([[maybe_unused]] Self self, tcp::endpoint to, Bytes message,
                            std::chrono::nanoseconds timeout, std::uint32_t reply_bytes_max,
                            Reply reply) {
    const auto begin = Clock::now();
    const auto end = begin + timeout;
    tcp_stream stream(acceptor.get_executor());
    error_code error;
    stream.socket().open(to.protocol(), error);
    keep_segments_small(stream.socket().native_handle());
    stream.expires_at(std::min(end, begin + kConnectLimit));
    std::tie(error) = co_await stream.async_connect(to, kAwait);
    stream.expires_at(std::min(end, begin + kBeginningLimit));
    if (!error) error = co_await write_framed(stream, message);
    Bytes answer;
    if (!error) error = co_await read_framed(stream, reply_bytes_max, end, answer);
    if (is_gone) co_return;
    if (!error) co_return reply(std::span<const std::byte>(answer));
    reply(std::unexpected(error == boost::beast::error::timeout      ? StreamFailure::kTimeout
                          : error == asio::error::connection_refused ? StreamFailure::kRefused
                                                                     : StreamFailure::kClosed));
  }
};

StreamPort::StreamPort(asio::io_context& context, const tcp::endpoint& bind)
    : shared_(new Shared{tcp::acceptor(context, bind.protocol())}) {
  tcp::acceptor& acceptor = shared_->acceptor;
  acceptor.set_option(tcp::acceptor::reuse_address(true));
  acceptor.bind(bind);
  keep_segments_small(acceptor.native_handle());
  acceptor.listen();
}

StreamPort::~StreamPort() {
  close();
  shared_->is_gone = true;
}

std::uint16_t StreamPort::port() const { return shared_->acceptor.local_endpoint().port(); }

void StreamPort::start(Serve serve) {
  shared_->serve = std::move(serve);
  asio::co_spawn(shared_->acceptor.get_executor(), shared_->accept(shared_), asio::detached);
}

void StreamPort::request(const membership::Endpoint& to, Bytes message,
                         std::chrono::nanoseconds timeout, std::uint32_t reply_bytes_max,
                         Reply reply) {
  asio::co_spawn(shared_->acceptor.get_executor(),
                 shared_->ask(shared_, {to_address(to), to.port}, std::move(message), timeout,
                              reply_bytes_max, std::move(reply)),
                 asio::detached);
}

void StreamPort::close() {
  error_code ignored;
  shared_->acceptor.close(ignored);
}

}  // namespace hogwild::daemon
