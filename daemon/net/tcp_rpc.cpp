#include "daemon/net/tcp_rpc.hpp"

#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cstddef>
#include <cstring>
#include <list>
#include <map>
#include <utility>

#include "daemon/core/envelope.hpp"
#include "daemon/net/addresses.hpp"
#include "daemon/net/cluster_tls.hpp"
#include "http/connection.hpp"
#include "http/resolver.hpp"

namespace hogwild::daemon {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;
using http::kAwait;
using membership::TcpFailure;
using std::chrono::steady_clock;

/// Limits the inbound connections of each Link::Role, so that strangers never displace a transfer,
/// and transfers never keep out a probe.
constexpr std::size_t kMaxInboundConnections = 128;
/// The longest request head is a push-pull, which takes 13 bytes per member.
constexpr std::size_t kMaxRequestHeadBytes = 256U << 10U;
/// The longest response head holds the updates about all members.
constexpr std::size_t kMaxResponseHeadBytes = 2U << 20U;
/// The length prefix is not trusted, so the buffer starts at this size and grows as data arrive.
constexpr std::size_t kInitialReadBytes = 4U << 10U;
/// The time in which a new client must finish its handshake and send a head.
constexpr std::chrono::seconds kRequestReadTimeout{5};
/// The time in which a client must take the head of a response, or send its next request.
constexpr std::chrono::seconds kServerIdleTimeout{60};
/// Leaves time for three SYN attempts. After that, it is better to try another member.
constexpr std::chrono::milliseconds kTcpConnectTimeout{3500};
/// After a pause, the rate limit allows a burst of this much time's worth of bytes.
constexpr std::chrono::milliseconds kSendBurstTime{100};
/// The queueing delay that bodies may add to a link. Without a limit, TCP fills the link's queue.
/// Probes wait in the same queue, possibly for so many seconds that this node looks dead.
constexpr std::chrono::duration<double> kMaxLinkQueueTime{0.25};
/// A connection may always have this much in flight, so that other traffic cannot starve it.
constexpr double kMinBytesInFlight = 64 << 10;
/// The time between checks of a connection that has enough in flight.
constexpr std::chrono::milliseconds kSendRoomPollInterval{2};

/// The fields of Linux's tcp_info that are used here. <netinet/tcp.h> may not define the newer
/// fields, and conflicts with <linux/tcp.h>.
struct TcpPathInfo {
  std::uint8_t state;
  std::byte unused_1[67];
  std::uint32_t round_trip_us;
  std::byte unused_2[48];
  std::uint64_t acked_bytes;
  std::byte unused_3[20];
  std::uint32_t min_round_trip_us;
};
static_assert(offsetof(TcpPathInfo, min_round_trip_us) == 148);

/// Limits the bytes that a connection has in flight to those that it delivers in one period: two
/// round trips plus kMaxLinkQueueTime. By Little's law, no byte then takes longer than that period,
/// however many connections share the link. The limit falls only while the queue is too long, so an
/// idle connection keeps its speed.
class InFlightLimit {
 public:
  /// Returns how many of the `wanted` bytes may be written to `socket` now.
  std::size_t find_room(tcp::socket& socket, std::size_t wanted) {
    // Ask the kernel for the round-trip times and the unacknowledged bytes. Without them, there is
    // no limit.
    TcpPathInfo path{};
    socklen_t size = sizeof path;
    int in_flight = 0;
    const bool is_measured =
        ::getsockopt(socket.native_handle(), IPPROTO_TCP, TCP_INFO, &path, &size) == 0 &&
        path.state == TCP_ESTABLISHED && path.min_round_trip_us > 0 &&
        ::ioctl(socket.native_handle(), SIOCOUTQ, &in_flight) == 0;
    if (!is_measured) return wanted;

    adapt(path, steady_clock::now());
    const double room = std::max(limit_bytes_, kMinBytesInFlight) - in_flight;
    return static_cast<std::size_t>(std::clamp(room, 0.0, static_cast<double>(wanted)));
  }

 private:
  /// Immediately raises the limit to the bytes delivered per period. Lowers the limit to that value
  /// only at the end of a period, and only if a round trip takes longer than a period.
  void adapt(const TcpPathInfo& path, steady_clock::time_point now) {
    using std::chrono::microseconds;
    const auto period = 2 * microseconds(path.min_round_trip_us) + kMaxLinkQueueTime;
    const double elapsed_periods = (now - period_start_) / period;
    const double delivered =
        static_cast<double>(path.acked_bytes - acked_before_) / std::max(elapsed_periods, 1.0);
    limit_bytes_ = std::max(limit_bytes_, delivered);

    if (elapsed_periods < 1) return;
    if (microseconds(path.round_trip_us) > period) limit_bytes_ = delivered;
    period_start_ = now;
    acked_before_ = path.acked_bytes;
  }

  double limit_bytes_ = 0;
  steady_clock::time_point period_start_{};
  std::uint64_t acked_before_ = 0;  ///< At period_start_.
};

/// Returns the part of an address that identifies a host: all of IPv4, or the /64 prefix of IPv6.
membership::Endpoint to_host_prefix(const asio::ip::address& address) {
  membership::Endpoint host = to_endpoint(address, 0);
  if (!host.is_v4()) std::ranges::fill(std::span(host.address).last(8), std::uint8_t{0});
  return host;
}

TcpFailure to_failure(error_code error) {
  if (error == boost::beast::error::timeout) return TcpFailure::kTimeout;
  return error == asio::error::connection_refused ? TcpFailure::kRefused : TcpFailure::kClosed;
}

/// Returns the greeting for `key`, with the envelope at the start of `head`.
sgd::Bytes make_greeting(sgd::Bytes head, const ClusterKey& key) {
  head.resize(Envelope::kBytes + sizeof key.id);
  std::memcpy(&head[Envelope::kBytes], &key.id, sizeof key.id);
  return head;
}

}  // namespace

/// The state that TcpRpc shares with its coroutines, which keep it alive.
struct TcpRpc::SharedState {
  tcp::acceptor acceptor;  ///< No callback may run once it is closed.
  std::optional<double> bytes_per_second;
  steady_clock::time_point next_send_at{};  ///< When the rate limit allows the next chunk.
  std::size_t other_bytes = 0;              ///< The other traffic since the last chunk.
  RequestHandler handler{};
  std::vector<std::shared_ptr<ClusterTls>> keys{};
  std::list<Link*> links{};  ///< Ordered by their last change of role.

  static asio::awaitable<void> accept(std::shared_ptr<SharedState> self);

  /// Charges a chunk of `bytes` to the rate limit, and returns the time at which it may be sent.
  steady_clock::time_point reserve_turn(std::size_t bytes) {
    const auto now = steady_clock::now();
    if (!bytes_per_second) return now;

    // Charge other traffic too, but at most as much as the chunk, so that bodies keep half of the
    // rate.
    const std::size_t charged = bytes + std::min(bytes, other_bytes);
    other_bytes = 0;

    const std::chrono::duration<double> cost(static_cast<double>(charged) / *bytes_per_second);
    const auto turn = std::max(next_send_at, now - kSendBurstTime);
    next_send_at = turn + std::chrono::ceil<steady_clock::duration>(cost);
    return turn;
  }
};

/// One connection, at either end. It is owned by its coroutine, or by its wait while it is idle.
///
/// The first error is kept in error_, and turns all later reads and writes into no-ops. A series of
/// operations therefore needs only one check, before a result is used.
class TcpRpc::Link : public std::enable_shared_from_this<Link> {
 public:
  enum class Role : std::uint8_t {
    kStranger,  ///< Inbound, and has had no RpcStream so far.
    kServing,   ///< Inbound.
    kCalling,   ///< Outbound, with a request.
    kIdle,      ///< Outbound, and free for the next request.
  };

  Link(std::shared_ptr<SharedState> shared, tcp::socket socket, tcp::endpoint peer)
      : shared_(std::move(shared)), connection_(std::move(socket)), peer_(std::move(peer)) {}
  ~Link() { shared_->links.erase(entry_); }

  /// Serves an inbound connection. Each request and response begins with one frame, its head. If
  /// the handler returns an RpcStream, both also have a body, and the connection stays open for
  /// more requests. `self` keeps this link alive. After an error, reads and writes do nothing.
  asio::awaitable<void> serve([[maybe_unused]] std::shared_ptr<Link> self) {
    // Each role has its own limit of connections, so new clients cannot displace running transfers.
    admit_as(Role::kStranger);
    configure_socket();
    connection_.set_timeout(kRequestReadTimeout);
    sgd::Bytes head = co_await read_frame(kMaxRequestHeadBytes);

    // If the first frame is a greeting for one of this node's keys, accept it with an empty frame
    // and start TLS. Otherwise that frame is the first request.
    const auto key = std::ranges::find_if(
        shared_->keys, [&](const auto& tls) { return head == make_greeting(head, tls->key); });
    if (key != shared_->keys.end()) {
      tls_ = *key;
      co_await write_frame({});
      if (!error_) record_error(co_await connection_.handshake(tls_->server));
      head = co_await read_frame(kMaxRequestHeadBytes);
    }

    while (!error_) {
      const bool has_key = tls_ != nullptr;
      const sgd::RpcMessage response = shared_->handler(to_endpoint(peer_), head, has_key);
      if (response.head.empty()) co_return;  // The handler has refused to respond.
      const bool has_bodies = attach(response.rpc_stream);
      connection_.set_timeout(kServerIdleTimeout);
      co_await write_frame(response.head);
      if (!has_bodies) co_return;

      admit_as(Role::kServing);
      co_await receive_body();
      co_await send_body();
      detach();

      // Keep the connection for the client's next request.
      connection_.set_timeout(kServerIdleTimeout);
      head = co_await read_frame(kMaxRequestHeadBytes);
    }
  }

  /// Sends one request and receives its response. Each begins with one frame, its head. If the
  /// request has an RpcStream, that stream supplies the body of the request and takes the body
  /// of the response. `self` keeps this link alive. After an error or close(), reads and writes
  /// do nothing.
  asio::awaitable<void> call(std::shared_ptr<Link> self, sgd::RpcMessage request,
                             std::chrono::milliseconds timeout, ResponseCallback callback) {
    const bool has_bodies = attach(request.rpc_stream);

    // Connect, unless this link is being reused. If the server refuses this node's key, connect()
    // sets `error_` and returns the server's reason, which the callback gets as the response.
    sgd::Bytes head;
    connection_.set_timeout(timeout);
    if (!error_ && !connection_.socket().is_open()) head = co_await connect(request.head, timeout);

    co_await write_frame(request.head);
    if (has_bodies) {
      co_await send_body();
      connection_.set_timeout(timeout);
    }

    // The callback gets the head of the response, and decides whether the body is read.
    if (!error_) head = co_await read_frame(kMaxResponseHeadBytes);
    if (!shared_->acceptor.is_open()) co_return;  // No callback may run after TcpRpc::close().
    const bool is_accepted = head.empty() ? callback(std::unexpected(to_failure(error_)))
                                          : callback(std::span<const std::byte>(head));
    if (!is_accepted || !has_bodies) close();
    co_await receive_body();
    detach();
    if (error_) co_return;

    // Stay open for the next request. The pending wait owns this link, and ends when the server
    // closes the connection, or on try_reuse().
    role_ = Role::kIdle;
    connection_.socket().async_wait(tcp::socket::wait_read, [self](error_code) {});
  }

  /// Implements TcpRpc::test_port(). `self` keeps this link alive.
  asio::awaitable<void> test([[maybe_unused]] std::shared_ptr<Link> self,
                             std::function<void(bool)> callback) {
    constexpr std::chrono::milliseconds kTimeout{2500};  // Leaves time to repeat a lost SYN.
    if (!error_) record_error(co_await connection_.connect(std::span(&peer_, 1), kTimeout));
    if (shared_->acceptor.is_open()) callback(!error_);
  }

  [[nodiscard]] bool has_end_at(const membership::Endpoint& address) {
    error_code ignored;  // A socket that is not open has no address.
    const membership::Endpoint local = to_endpoint(connection_.socket().local_endpoint(ignored));
    return to_endpoint(peer_) == address || local.address == address.address;
  }

  /// Reserves this connection for call() and returns true, if it is idle and leads to `peer`.
  bool try_reuse(const tcp::endpoint& peer) {
    if (role_ != Role::kIdle || error_ || peer != peer_) return false;
    if (tls_ && tls_->key != shared_->keys.front()->key) return false;
    role_ = Role::kCalling;
    connection_.socket().cancel(error_);
    return true;
  }

  [[nodiscard]] bool has_key_outside(const KeyRing& keys) const {
    return tls_ && std::ranges::count(keys, tls_->key) == 0;
  }

  void close() {
    record_error(asio::error::operation_aborted);
    connection_.close();
    timer_.cancel();
  }

 private:
  void record_error(error_code error) {
    if (!error_) error_ = error;
  }

  /// Disables Nagle's algorithm, and enables TCP keep-alive. Bodies have no timeout here, so the
  /// kernel has to notice a broken path.
  void configure_socket() {
    constexpr int kKeepAliveSeconds = 2;
    set_socket_option(connection_.socket(), IPPROTO_TCP, TCP_NODELAY, 1);
    set_socket_option(connection_.socket(), SOL_SOCKET, SO_KEEPALIVE, 1);
    for (const int name : {TCP_KEEPIDLE, TCP_KEEPINTVL}) {
      set_socket_option(connection_.socket(), IPPROTO_TCP, name, kKeepAliveSeconds);
    }
  }

  /// Gives this connection an inbound `role`. If too many connections have that role, closes the
  /// least recently used connection of the host that has the most. A host that hoards connections
  /// thus displaces only its own.
  void admit_as(Role role) {
    role_ = role;
    shared_->links.splice(shared_->links.end(), shared_->links, entry_);  // Move to the back.

    std::vector<Link*> rivals;
    std::map<membership::Endpoint, std::size_t> counts;
    for (Link* link : shared_->links) {
      if (link->role_ != role || link->error_) continue;
      rivals.push_back(link);
      ++counts[link->host_];
    }
    if (rivals.size() <= kMaxInboundConnections) return;

    // Among equal elements, max() returns the first, which is the least recently used.
    Link* victim =
        std::ranges::max(rivals, {}, [&](const Link* link) { return counts[link->host_]; });
    victim->close();
  }

  /// Opens the connection, and starts TLS if there is a key. If the server refuses that, fails and
  /// returns its hint, which is too short to pass for an authenticated head.
  asio::awaitable<sgd::Bytes> connect(const sgd::Bytes& head, std::chrono::milliseconds timeout) {
    const auto deadline = steady_clock::now() + timeout;
    const auto connect_timeout = std::min(timeout, kTcpConnectTimeout);
    record_error(co_await connection_.connect(std::span(&peer_, 1), connect_timeout));
    configure_socket();
    connection_.set_timeout(std::chrono::ceil<http::Duration>(deadline - steady_clock::now()));
    if (shared_->keys.empty()) co_return sgd::Bytes();

    // Name the key in a greeting. A server that has the key responds with an empty frame.
    tls_ = shared_->keys.front();
    const sgd::Bytes greeting = make_greeting(head, tls_->key);
    co_await write_frame(greeting);
    sgd::Bytes hint = co_await read_frame(sizeof(HintBytes));
    if (!hint.empty()) close();
    if (!error_) record_error(co_await connection_.handshake(tls_->client));
    co_return hint;
  }

  // ── Frames ──

  /// Writes `frame`, preceded by its length. If `is_paced`, writes it in as many pieces as the
  /// InFlightLimit requires.
  asio::awaitable<void> write_frame(std::span<const std::byte> frame, bool is_paced = false) {
    const auto length = static_cast<std::uint32_t>(frame.size());
    std::string_view prefix(reinterpret_cast<const char*>(&length), sizeof length);
    std::string_view content(reinterpret_cast<const char*>(frame.data()), frame.size());

    while (!error_) {
      const std::size_t room =
          is_paced ? in_flight_limit_.find_room(connection_.socket(), content.size())
                   : content.size();
      if (prefix.size() + room > 0) {
        record_error(co_await connection_.write(prefix, content.substr(0, room)));
      }
      prefix = {};
      content.remove_prefix(room);

      if (content.empty()) break;
      if (room == 0) co_await pause(steady_clock::now() + kSendRoomPollInterval);
    }
  }

  /// Returns the next `count` bytes, or none after an error. It never reads ahead, so no plaintext
  /// is left in the buffer when TLS begins.
  asio::awaitable<sgd::Bytes> read_exactly(std::size_t count) {
    auto& buffer = connection_.buffer;
    buffer.clear();
    while (!error_ && buffer.size() < count) {
      const std::size_t step =
          std::min(count - buffer.size(), std::max(kInitialReadBytes, buffer.capacity()));
      record_error(co_await connection_.read_some(step));
    }

    const auto* first = static_cast<const std::byte*>(buffer.data().data());
    co_return sgd::Bytes(first, error_ ? first : first + count);
  }

  asio::awaitable<sgd::Bytes> read_frame(std::size_t max_bytes) {
    const sgd::Bytes prefix = co_await read_exactly(sizeof(std::uint32_t));
    const auto length = sgd::ByteReader(prefix).fixed<std::uint32_t>();
    if (length > max_bytes) record_error(asio::error::message_size);
    co_return co_await read_exactly(length);
  }

  // ── Bodies. Between attach() and detach(), the RpcStream exists unless there is an error. ──

  /// Makes changes of `rpc_stream` end a pause(), and its destruction close this link. Returns
  /// false if there is no RpcStream.
  bool attach(std::weak_ptr<sgd::RpcStream> rpc_stream) {
    rpc_stream_ = std::move(rpc_stream);
    if (rpc_stream_.expired()) return false;
    rpc_stream_.lock()->attach([weak = weak_from_this()] {
      const auto link = weak.lock();
      if (!link) return;
      link->timer_.cancel();
      if (link->rpc_stream_.expired()) link->close();
    });
    return true;
  }

  void detach() {
    if (const auto rpc_stream = rpc_stream_.lock()) rpc_stream->close(steady_clock::now());
  }

  /// Waits until `time`, a change of the RpcStream, or close().
  asio::awaitable<void> pause(steady_clock::time_point time = steady_clock::time_point::max()) {
    timer_.expires_at(time);
    co_await timer_.async_wait(kAwait);
  }

  /// Waits for the RpcStream's outgoing body, and sends its chunks within the rate limit. An empty
  /// frame ends the body.
  asio::awaitable<void> send_body() {
    connection_.clear_timeout();
    while (!error_) {
      if (!rpc_stream_.lock()->has_next_chunk()) {
        co_await pause();
        continue;
      }

      const sgd::Bytes chunk = rpc_stream_.lock()->next_chunk(steady_clock::now());
      if (chunk.empty()) break;
      const auto turn = shared_->reserve_turn(chunk.size());
      while (!error_ && steady_clock::now() < turn) co_await pause(turn);
      co_await write_frame(chunk, /*is_paced=*/!peer_.address().is_loopback());
    }
    co_await write_frame({});
  }

  /// Passes incoming chunks to the RpcStream until the body is complete.
  /// Pauses while the stream is full.
  asio::awaitable<void> receive_body() {
    connection_.clear_timeout();
    while (!error_ && !rpc_stream_.lock()->has_arrived()) {
      while (!error_ && !rpc_stream_.lock()->has_room()) co_await pause();
      sgd::Bytes chunk = co_await read_frame(sgd::kMaxChunkBytes);
      if (!error_) rpc_stream_.lock()->receive(std::move(chunk), steady_clock::now());
    }
  }

  std::shared_ptr<SharedState> shared_;
  std::list<Link*>::iterator entry_ = shared_->links.insert(shared_->links.end(), this);
  std::shared_ptr<ClusterTls> tls_;  ///< Null without TLS.
  http::Connection connection_;
  tcp::endpoint peer_;
  membership::Endpoint host_ = to_host_prefix(peer_.address());
  asio::steady_timer timer_{shared_->acceptor.get_executor()};
  InFlightLimit in_flight_limit_;
  Role role_ = Role::kCalling;
  error_code error_;
  std::weak_ptr<sgd::RpcStream> rpc_stream_;
};

/// Accepts connections until the acceptor is closed, and serves each one in its own coroutine.
asio::awaitable<void> TcpRpc::SharedState::accept(std::shared_ptr<SharedState> self) {
  const auto executor = self->acceptor.get_executor();
  while (true) {
    auto [error, socket] = co_await self->acceptor.async_accept(kAwait);
    if (!self->acceptor.is_open()) co_return;

    if (error) {  // Out of file descriptors or memory, which may be temporary.
      asio::steady_timer pause(executor, std::chrono::milliseconds(100));
      co_await pause.async_wait(kAwait);
    } else if (const auto from = socket.remote_endpoint(error); !error) {
      const auto link = std::make_shared<Link>(self, std::move(socket), from);
      asio::co_spawn(executor, link->serve(link), asio::detached);
    }
  }
}

TcpRpc::TcpRpc(asio::io_context& context, const tcp::endpoint& bind,
               std::optional<double> bytes_per_second)
    : shared_(new SharedState{tcp::acceptor(context, bind.protocol()), bytes_per_second}) {
  tcp::acceptor& acceptor = shared_->acceptor;
  acceptor.set_option(tcp::acceptor::reuse_address(true));
  acceptor.bind(bind);
  // Limit segments in both directions to the minimum MTU of IPv6 (1,280 bytes), minus the headers
  // of IPv6 (40) and TCP (20).
  set_socket_option(acceptor, IPPROTO_TCP, TCP_MAXSEG, 1220);
  acceptor.listen();
}

TcpRpc::~TcpRpc() { close(); }

std::uint16_t TcpRpc::port() const { return shared_->acceptor.local_endpoint().port(); }

void TcpRpc::start(RequestHandler handler) {
  shared_->handler = std::move(handler);
  asio::co_spawn(shared_->acceptor.get_executor(), SharedState::accept(shared_), asio::detached);
}

void TcpRpc::set_keys(const KeyRing& keys) {
  shared_->keys.clear();
  for (const ClusterKey& key : keys) shared_->keys.push_back(std::make_shared<ClusterTls>(key));
  for (Link* link : shared_->links) {
    if (link->has_key_outside(keys)) link->close();
  }
}

void TcpRpc::request(const membership::Endpoint& to, sgd::RpcMessage message,
                     std::chrono::nanoseconds timeout, ResponseCallback callback) {
  const tcp::endpoint peer(to_address(to), to.port);
  const auto executor = shared_->acceptor.get_executor();

  // Only a request with bodies may reuse a connection. A probe must test that a new connection is
  // accepted.
  std::shared_ptr<Link> link;
  for (Link* open : shared_->links) {
    if (!message.rpc_stream.expired() && open->try_reuse(peer)) {
      link = open->shared_from_this();
      break;
    }
  }
  if (!link) link = std::make_shared<Link>(shared_, tcp::socket(executor), peer);

  const auto limit = std::chrono::ceil<std::chrono::milliseconds>(timeout);
  asio::co_spawn(executor, link->call(link, std::move(message), limit, std::move(callback)),
                 asio::detached);
}

void TcpRpc::test_port(const membership::Endpoint& to, std::function<void(bool)> callback) {
  const auto executor = shared_->acceptor.get_executor();
  const auto link = std::make_shared<Link>(shared_, tcp::socket(executor),
                                           tcp::endpoint(to_address(to), to.port));
  asio::co_spawn(executor, link->test(link, std::move(callback)), asio::detached);
}

void TcpRpc::close_links_at(const membership::Endpoint& address) {
  for (Link* link : shared_->links) {
    if (link->has_end_at(address)) link->close();
  }
}

void TcpRpc::count_other_traffic(std::size_t bytes) { shared_->other_bytes += bytes; }

void TcpRpc::close() {
  error_code ignored;
  shared_->acceptor.close(ignored);
  for (Link* link : shared_->links) link->close();
}

}  // namespace hogwild::daemon
