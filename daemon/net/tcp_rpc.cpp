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
#include <cassert>
#include <deque>
#include <list>
#include <map>
#include <utility>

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

/// Limits the inbound connections that are not pipelines.
constexpr std::size_t kMaxInboundConnections = 64;
/// Prevents one host from using up all connections. Loopback addresses are exempt.
constexpr std::size_t kMaxInboundConnectionsPerHost = 24;
/// Pipelines have their own limit, so that long transfers never keep out a membership request.
constexpr std::size_t kMaxInboundPipelines = 256;
/// The bit of the length prefix that marks a pipelined request.
constexpr std::uint32_t kPipelinedFlag = 1U << 31U;
/// Pipelined requests ask for chunks, which takes less than 100 bytes.
constexpr std::uint32_t kMaxPipelinedRequestBytes = 4U << 10U;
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
/// A client closes a pipeline that has had no request for this time.
constexpr std::chrono::seconds kClientIdleTimeout{5};
/// A server waits longer, because its last responses may still be crossing a slow link.
constexpr std::chrono::seconds kServerIdleTimeout{30};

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

/// Keeps a small message from waiting for the acknowledgement of the previous message.
void disable_nagle(tcp_stream& stream) {
  error_code ignored;
  stream.socket().set_option(tcp::no_delay(true), ignored);
}

TcpFailure to_failure(error_code error) {
  if (error == boost::beast::error::timeout) return TcpFailure::kTimeout;
  return error == asio::error::connection_refused ? TcpFailure::kRefused : TcpFailure::kClosed;
}

asio::awaitable<error_code> connect_stream(tcp_stream& stream, tcp::endpoint to,
                                           std::chrono::nanoseconds timeout) {
  error_code error;
  stream.socket().open(to.protocol(), error);
  limit_segment_size(stream.socket().native_handle());
  stream.expires_after(std::min<std::chrono::nanoseconds>(timeout, kTcpConnectTimeout));
  co_return std::get<0>(co_await stream.async_connect(to, kAwait));
}

asio::awaitable<error_code> write_framed(tcp_stream& stream, const TcpRpc::Bytes& message) {
  const auto length = static_cast<std::uint32_t>(message.size());
  const std::array<asio::const_buffer, 2> parts{asio::buffer(&length, sizeof length),
                                                asio::buffer(message)};
  co_return std::get<0>(co_await asio::async_write(stream, parts, kAwait));
}

asio::awaitable<error_code> read_prefix(tcp_stream& stream, std::uint32_t& prefix) {
  co_return std::get<0>(
      co_await asio::async_read(stream, asio::buffer(&prefix, sizeof prefix), kAwait));
}

/// Replaces `message` by the next `length` bytes. Fails if `length` exceeds `max_bytes`.
asio::awaitable<error_code> read_body(tcp_stream& stream, std::uint32_t length,
                                      std::uint32_t max_bytes, TcpRpc::Bytes& message) {
  error_code error;
  if (length > max_bytes) error = asio::error::message_size;
  message.clear();
  while (!error && message.size() < length) {
    const std::size_t received = message.size();
    const std::size_t limit = std::max({kInitialReadBytes, 2 * received, message.capacity()});
    message.resize(std::min<std::size_t>(length, limit));
    error =
        std::get<0>(co_await asio::async_read(stream, asio::buffer(message) + received, kAwait));
  }
  co_return error;
}

/// The client's end of a connection that carries pipelined requests. One coroutine reads the
/// responses while another writes the requests. Each of them holds `self` to keep the object alive.
class ClientPipeline : public std::enable_shared_from_this<ClientPipeline> {
 public:
  /// A request that is waiting for its response.
  struct PendingRequest {
    std::chrono::nanoseconds timeout;
    std::uint32_t max_response_bytes;
    TcpRpc::ResponseCallback callback;
  };

  ClientPipeline(const asio::any_io_executor& executor, tcp::endpoint to)
      : to_(std::move(to)), stream_(executor), timer_(executor) {}

  /// Sends `message` as soon as possible. The first call opens the connection.
  /// REQUIRES: !is_closed().
  void send(const TcpRpc::Bytes& message, PendingRequest request) {
    assert(!is_closed());
    const std::uint32_t prefix = static_cast<std::uint32_t>(message.size()) | kPipelinedFlag;
    const auto prefix_bytes = std::as_bytes(std::span(&prefix, 1));
    unsent_.insert(unsent_.end(), prefix_bytes.begin(), prefix_bytes.end());
    unsent_.insert(unsent_.end(), message.begin(), message.end());
    pending_.push_back(std::move(request));
    if (pending_.size() == 1) restart_timer();
    if (state_ == State::kOpen) start_writing();
    if (state_ != State::kNew) return;
    state_ = State::kConnecting;
    asio::co_spawn(stream_.get_executor(), connect_and_read(shared_from_this()), asio::detached);
  }

  /// Closes the connection, and drops the pending requests without calling their callbacks.
  void abandon() {
    pending_.clear();
    close(TcpFailure::kClosed);
  }

  [[nodiscard]] bool is_closed() const { return state_ == State::kClosed; }

 private:
  using Self = std::shared_ptr<ClientPipeline>;
  enum class State : std::uint8_t { kNew, kConnecting, kOpen, kClosed };

  // Also reads while no request is pending, and so notices at once when the server closes.
  asio::awaitable<void> connect_and_read([[maybe_unused]] Self self) {
    if (is_closed()) co_return;
    error_code error = co_await connect_stream(stream_, to_, kTcpConnectTimeout);
    if (error || is_closed()) co_return close(to_failure(error));
    state_ = State::kOpen;
    stream_.expires_never();
    disable_nagle(stream_);
    start_writing();
    TcpRpc::Bytes response;
    while (true) {
      std::uint32_t length = 0;
      error = co_await read_prefix(stream_, length);
      if (error || pending_.empty()) break;
      error = co_await read_body(stream_, length, pending_.front().max_response_bytes, response);
      if (error || is_closed()) break;
      const TcpRpc::ResponseCallback callback = std::move(pending_.front().callback);
      pending_.pop_front();
      restart_timer();
      callback(std::span<const std::byte>(response));
    }
    close(TcpFailure::kClosed);
  }

  void start_writing() {
    if (std::exchange(is_writing_, true)) return;
    asio::co_spawn(stream_.get_executor(), write(shared_from_this()), asio::detached);
  }

  // Leaves an error to the reader, which first delivers the responses that have already arrived.
  asio::awaitable<void> write([[maybe_unused]] Self self) {
    while (!unsent_.empty()) {
      const TcpRpc::Bytes bytes = std::exchange(unsent_, {});
      co_await asio::async_write(stream_, asio::buffer(bytes), kAwait);
    }
    is_writing_ = false;
  }

  /// Starts the timeout of the oldest pending request, or the idle timeout if there is none.
  void restart_timer() {
    timer_.expires_after(pending_.empty() ? kClientIdleTimeout : pending_.front().timeout);
    timer_.async_wait([self = shared_from_this()](error_code error) {
      // A restart cannot cancel a handler that is already queued.
      if (error || self->timer_.expiry() > std::chrono::steady_clock::now()) return;
      self->close(TcpFailure::kTimeout);
    });
  }

  void close(TcpFailure failure) {
    state_ = State::kClosed;
    stream_.close();
    timer_.cancel();
    for (const PendingRequest& request : std::exchange(pending_, {})) {
      request.callback(std::unexpected(failure));
    }
  }

  tcp::endpoint to_;
  tcp_stream stream_;
  asio::steady_timer timer_;
  State state_ = State::kNew;
  std::deque<PendingRequest> pending_;  ///< Oldest first. Empty once the connection is closed.
  TcpRpc::Bytes unsent_;                ///< The requests that write() has not yet taken.
  bool is_writing_ = false;
};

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
    bool is_pipeline = false;    ///< True if it is in `pipelines`, false if in `connections`.
  };
  using ConnectionList = std::list<InboundConnection>;

  tcp::acceptor acceptor;
  RequestHandler handler{};
  ConnectionList connections{};  ///< Oldest first.
  /// The connections that were served a pipelined request, ordered by their last request.
  ConnectionList pipelines{};
  /// The outbound pipelines, by server. They are owned by their coroutines.
  std::map<tcp::endpoint, std::weak_ptr<ClientPipeline>> client_pipelines{};
  bool is_destroyed = false;  ///< True after ~TcpRpc(). No callback may run then.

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

  /// Makes room for one more pipeline. At the limit, closes the least recently used pipeline of the
  /// host that has the most, so that a host that hoards connections displaces only its own.
  void evict_pipeline_if_full() {
    if (pipelines.size() < kMaxInboundPipelines) return;
    std::map<asio::ip::address, std::size_t> counts;
    for (const InboundConnection& pipeline : pipelines) ++counts[pipeline.host];
    const auto victim = std::ranges::max_element(pipelines, {}, [&](const auto& pipeline) {
      return pipeline.stream.socket().is_open() ? counts[pipeline.host] : 0;
    });
    victim->stream.close();
  }

  ConnectionList& list_of(const InboundConnection& client) {
    return client.is_pipeline ? pipelines : connections;
  }

  asio::awaitable<void> serve([[maybe_unused]] Self self, ConnectionList::iterator client) {
    const auto erase = [client](SharedState* state) { state->list_of(*client).erase(client); };
    const std::unique_ptr<SharedState, decltype(erase)> cleanup(this, erase);
    disable_nagle(client->stream);
    bool expects_request = true;
    while (expects_request) expects_request = co_await serve_request(client);
  }

  /// Reads one request and writes its response. Returns true if further requests may follow.
  asio::awaitable<bool> serve_request(ConnectionList::iterator client) {
    client->awaits_request = true;
    client->stream.expires_after(client->is_pipeline ? kServerIdleTimeout : kRequestReadTimeout);
    std::uint32_t prefix = 0;
    error_code error = co_await read_prefix(client->stream, prefix);
    const bool is_pipelined = client->is_pipeline || (prefix & kPipelinedFlag) != 0;
    const std::uint32_t max_bytes = is_pipelined ? kMaxPipelinedRequestBytes : kMaxTcpRequestBytes;
    Bytes request;
    if (!error) {
      error = co_await read_body(client->stream, prefix & ~kPipelinedFlag, max_bytes, request);
    }
    client->awaits_request = false;
    if (error || is_destroyed) co_return false;
    const Bytes response = handler(to_endpoint(client->from), request);
    if (response.empty()) co_return false;
    if (is_pipelined) {
      if (!client->is_pipeline) evict_pipeline_if_full();
      pipelines.splice(pipelines.end(), list_of(*client), client);
      client->is_pipeline = true;
    }
    client->stream.expires_after(kResponseWriteTimeout);
    error = co_await write_framed(client->stream, response);
    co_return is_pipelined && !error && acceptor.is_open();
  }

  asio::awaitable<void> send_request([[maybe_unused]] Self self, tcp::endpoint to, Bytes message,
                                     std::chrono::nanoseconds timeout,
                                     std::uint32_t max_response_bytes, ResponseCallback callback) {
    const auto begin = Clock::now();
    const auto deadline = begin + timeout;
    tcp_stream stream(acceptor.get_executor());
    error_code error = co_await connect_stream(stream, to, timeout);
    stream.expires_at(std::min(deadline, begin + kFirstByteTimeout));
    if (!error) error = co_await write_framed(stream, message);
    std::uint32_t length = 0;
    if (!error) error = co_await read_prefix(stream, length);
    stream.expires_at(deadline);
    Bytes response;
    if (!error) error = co_await read_body(stream, length, max_response_bytes, response);
    if (is_destroyed) co_return;
    if (!error) co_return callback(std::span<const std::byte>(response));
    callback(std::unexpected(to_failure(error)));
  }

  /// Returns the outbound pipeline to `to`, which is new if there is no usable one.
  std::shared_ptr<ClientPipeline> find_or_add_client_pipeline(const tcp::endpoint& to) {
    std::erase_if(client_pipelines, [](const auto& entry) { return entry.second.expired(); });
    std::shared_ptr<ClientPipeline> pipeline = client_pipelines[to].lock();
    if (!pipeline || pipeline->is_closed()) {
      pipeline = std::make_shared<ClientPipeline>(acceptor.get_executor(), to);
      client_pipelines[to] = pipeline;
    }
    return pipeline;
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
  for (const auto& [to, entry] : shared_->client_pipelines) {
    if (const auto pipeline = entry.lock()) pipeline->abandon();
  }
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

void TcpRpc::request_pipelined(const membership::Endpoint& to, const Bytes& message,
                               std::chrono::nanoseconds timeout, std::uint32_t max_response_bytes,
                               ResponseCallback callback) {
  assert(message.size() <= kMaxPipelinedRequestBytes);
  shared_->find_or_add_client_pipeline({to_address(to), to.port})
      ->send(message, {timeout, max_response_bytes, std::move(callback)});
}

void TcpRpc::close() {
  error_code ignored;
  shared_->acceptor.close(ignored);
  for (SharedState::InboundConnection& pipeline : shared_->pipelines) {
    if (pipeline.awaits_request) pipeline.stream.close();
  }
}

}  // namespace hogwild::daemon
