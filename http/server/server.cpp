#include "http/server/server.hpp"

#include <fmt/format.h>
#include <netinet/tcp.h>
#include <sys/resource.h>

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/dispatch.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/v6_only.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/beast/http/parser.hpp>
#include <utility>

#include "http/api/routes.hpp"
#include "http/api/sse.hpp"
#include "http/connection.hpp"
#include "http/resolver.hpp"
#include "http/server/connection_limiter.hpp"
#include "http/server/socket_owner.hpp"
#include "http/util/json.hpp"

namespace hogwild::http {
namespace {

namespace asio = boost::asio;
namespace beast = boost::beast;
using asio::ip::tcp;

using RequestParser = beast::http::request_parser<beast::http::string_body>;

/// The shortest stall timeout for input that the client could send while it was queued.
constexpr std::chrono::milliseconds kMinReadTimeout{100};
/// The shortest stall timeout for the client's reply to a message, such as 100 Continue.
constexpr std::chrono::milliseconds kMinRoundTripTimeout{500};

/// Returns the label of `method` in metrics. Unknown methods share one label, so that clients
/// cannot create any number of time series.
std::string_view method_label(std::string_view method) {
  for (const char* const known : {"GET", "HEAD", "POST", "PUT", "DELETE", "OPTIONS", "PATCH"}) {
    if (method == known) return known;
  }
  return "other";
}

/// Returns how long a newly accepted `socket` has waited in the listen queue, or 0 if unknown.
std::chrono::milliseconds measure_queue_time(tcp::socket& socket) {
  tcp_info info{};
  socklen_t size = sizeof info;
  if (::getsockopt(socket.native_handle(), IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return {};
  // Nothing has been sent yet, so this time counts from the TCP handshake.
  return std::chrono::milliseconds(info.tcpi_last_data_sent);
}

/// Reopens `acceptor` and makes it listen at the address `at`. Returns the first error.
Connection::Error bind_and_listen(tcp::acceptor& acceptor, const tcp::endpoint& at) {
  Connection::Error error;
  acceptor.close(error);
  acceptor.open(at.protocol(), error);
  if (!error) acceptor.set_option(tcp::acceptor::reuse_address(true), error);
  if (!error && at.address() == asio::ip::address_v6::any()) {
    acceptor.set_option(asio::ip::v6_only(false), error);  // Accept IPv4 on [::] too.
  }
  if (!error) acceptor.bind(at, error);
  if (!error) acceptor.listen(tcp::acceptor::max_listen_connections, error);
  return error;
}

/// Returns true if a read failed because the request is invalid, rather than because the client
/// disconnected or timed out.
bool is_malformed_request(const Connection::Error& error) {
  const Connection::Error truncated = beast::http::error::partial_message;
  const bool is_from_parser = error.category() == truncated.category();
  return is_from_parser && error != truncated && error != beast::http::error::end_of_stream;
}

/// Returns the size of the body that `response` owns. A file or a shared buffer counts as 0.
std::size_t count_owned_body_bytes(const Response& response) {
  const auto* const text = std::get_if<std::string>(&response.body);
  return text == nullptr ? 0 : text->size();
}

}  // namespace

/// The server state that all sessions share. It outlives the Server until the last session ends.
struct Server::Shared {
  const ServerOptions options;
  PredictionBackend* backend;  ///< Null after the Server has been destroyed.
  tcp::acceptor acceptor;
  asio::steady_timer timer;  ///< Delays accepting, and times out drain().
  EventLog events;
  AccessPolicy access{};
  TlsContext tls{};  ///< Null if the server does not use TLS.
  ConnectionLimiter limiter{};
  bool is_draining = false;
  std::move_only_function<void()> on_drained{};
  ServerMetrics metrics{};
  bool has_waiting_connection = false;  ///< True while a new connection waits for a free slot.
  Clock::time_point next_warning_at{};

  /// Reports an overload to the backend, at most once per minute.
  void warn_of_overload(std::string_view reason) {
    if (backend == nullptr || Clock::now() < next_warning_at) return;
    next_warning_at = Clock::now() + std::chrono::minutes(1);
    backend->warn_of_overload(reason);
  }

  /// Returns true if there is room for another connection. At the limit, tries to evict a client
  /// that had stalled by `time`.
  bool make_room_for_connection(Clock::time_point time) {
    if (limiter.slots().size() < options.max_connections) return true;

    warn_of_overload(
        "too many HTTP connections are open, so new ones wait and idle ones are closed");
    if (!limiter.evict_stalled(time)) return false;
    ++metrics.connections_evicted_total;
    return true;
  }
};

/// Serves one connection: reads a request, writes the response, and repeats.
///
/// Pipelined requests wait in the read buffer, so responses are sent in order. When a timeout
/// expires, the connection is closed.
class Server::Session {
 public:
  Session(tcp::socket socket, std::shared_ptr<Shared> server)
      : server_(std::move(server)), slot_{Connection(std::move(socket))} {
    connection_.buffer.max_size(2UZ * kMaxHeaderBytes);
    server_->limiter.add(slot_);
    ++server_->metrics.connections;
  }
  ~Session() {
    server_->limiter.remove(slot_);
    --server_->metrics.connections;

    // The last session to end completes a graceful shutdown.
    if (server_->limiter.slots().empty() && server_->on_drained) {
      auto on_drained = std::exchange(server_->on_drained, nullptr);
      asio::post(executor(), std::move(on_drained));
    }
  }
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  /// Starts a session for `socket`.
  static void start(const std::shared_ptr<Shared>& server, tcp::socket socket) {
    Connection::Error ignored;
    socket.set_option(tcp::no_delay(true), ignored);

    // The coroutine takes ownership of the session.
    auto session = std::make_unique<Session>(std::move(socket), server);
    Session& served = *session;
    asio::co_spawn(server->acceptor.get_executor(), served.serve(std::move(session)),
                   asio::detached);
  }

  /// Accepts connections until the acceptor is closed.
  static asio::awaitable<void> accept(std::shared_ptr<Shared> server) {
    constexpr std::chrono::milliseconds kPollInterval{10};
    // Stalls are judged as of the start of the latest pause. The sessions have handled their
    // pending input since then, so a delay of this thread is not mistaken for a stall of a client.
    Clock::time_point paused_at{};

    while (server->acceptor.is_open()) {
      auto [error, socket] = co_await server->acceptor.async_accept(kAwait);
      if (!server->acceptor.is_open()) break;
      if (error) {  // Probably out of file descriptors. Retrying immediately would spin.
        server->timer.expires_after(std::chrono::milliseconds(100));
        co_await server->timer.async_wait(kAwait);
        continue;
      }

      while (!server->make_room_for_connection(paused_at)) {
        if (!server->has_waiting_connection) ++server->metrics.connections_delayed_total;
        server->has_waiting_connection = true;
        paused_at = Clock::now();
        server->timer.expires_after(kPollInterval);
        co_await server->timer.async_wait(kAwait);
        if (!server->acceptor.is_open()) co_return;
      }
      server->has_waiting_connection = false;
      start(server, std::move(socket));
    }
  }

 private:
  struct IncomingRequest {
    Request request{};
    std::optional<Response> rejection{};  ///< The error response, if the request is refused.
    bool keep_alive = false;
  };

  asio::any_io_executor executor() { return connection_.socket().get_executor(); }
  const ServerOptions& options() const { return server_->options; }
  /// Returns true if the Server has been destroyed, which can happen during any co_await.
  [[nodiscard]] bool is_server_gone() const { return server_->backend == nullptr; }

  /// Logs that the server has no room for a body, and returns the 503 response for the client.
  Response refuse_for_lack_of_memory() {
    server_->warn_of_overload(
        "too many large HTTP requests are in progress, so some are rejected with status 503");
    return make_error_response(503,
                               "too many large requests and responses are in progress; try again");
  }

  /// Starts to wait for input from the client. The client's time in the listen queue is deducted
  /// from the stall timeout, down to `min_timeout`. Otherwise, a long queue of silent clients would
  /// advance only once per stall timeout.
  void start_input_deadline(std::chrono::milliseconds min_timeout) {
    const auto deducted = std::min(queue_time_, StallDeadline::kTimeout - min_timeout);
    slot_.stall_deadline.start(Clock::now() - deducted);
  }

  // ── Requests ──

  /// Serves requests until the connection ends. `self` keeps this session alive until then.
  asio::awaitable<void> serve([[maybe_unused]] std::unique_ptr<Session> self) {
    Connection::Error error;
    const bool has_tls_hello = server_->tls && connection_.socket().available(error) > 0;
    start_input_deadline(has_tls_hello ? kMinRoundTripTimeout : kMinReadTimeout);
    if (server_->tls) {
      connection_.set_timeout(options().read_timeout);
      error = co_await connection_.handshake(*server_->tls);
      if (error) co_return;
      start_input_deadline(kMinRoundTripTimeout);
    }

    for (bool is_first = true;; is_first = false) {
      const bool has_request = co_await wait_for_request();
      if (!has_request) co_return;
      if (!is_first) slot_.stall_deadline.start(Clock::now());

      auto incoming = co_await read_request();
      if (!incoming || is_server_gone()) co_return;
      const Request& request = incoming->request;
      const auto begin = Clock::now();
      slot_.stall_deadline.suspend();

      // Compute the result, a Response or an EventStream. The initial value is only a placeholder.
      RouteResult routed{kUnmatchedRoute, EventStream{}};
      if (incoming->rejection) {
        routed.result = std::move(*incoming->rejection);
      } else {
        routed = co_await dispatch(request);
      }
      if (is_server_gone()) co_return;

      std::string().swap(incoming->request.body());  // Unlike clear(), this frees the memory.
      server_->limiter.release_bytes(slot_);
      auto* const response = std::get_if<Response>(&routed.result);
      if (response != nullptr) {
        indent_json_for_curl(request, *response);
        reserve_or_refuse(*response);
      }
      count_request(request, routed);
      if (response == nullptr) {
        co_await stream_events(request, std::get<EventStream>(routed.result).audience);
        co_return;
      }

      // If other clients wait for a connection, this client must give up its own.
      const bool keep_alive =
          incoming->keep_alive && !server_->is_draining && !server_->has_waiting_connection;
      const bool is_head = request.method() == beast::http::verb::head;
      const bool is_sent = co_await send(std::move(*response), keep_alive, is_head);
      server_->metrics.request_duration_seconds.observe(
          std::chrono::duration<double>(Clock::now() - begin).count());
      if (!is_sent) co_return;

      server_->limiter.release_bytes(slot_);  // An idle connection holds no body.
      if (keep_alive) queue_time_ = {};
      start_input_deadline(kMinRoundTripTimeout);
      if (!keep_alive) {
        const bool may_send_more = incoming->rejection || connection_.buffer.size() > 0;
        if (!may_send_more) slot_.stall_deadline.expire();
        co_await linger();
        co_return;
      }
    }
  }

  /// Reserves memory for `response`, or replaces it with a 503 response if there is no room.
  void reserve_or_refuse(Response& response) {
    const std::size_t bytes = count_owned_body_bytes(response);
    if (!server_->limiter.reserve_bytes(slot_, bytes, 2 * options().max_buffered_bytes)) {
      response = refuse_for_lack_of_memory();
    }
  }

  /// Counts a request in the metrics. An event stream counts with the status 200.
  void count_request(const Request& request, const RouteResult& routed) {
    const auto* const response = std::get_if<Response>(&routed.result);
    const unsigned status = response == nullptr ? 200 : response->result_int();
    ++server_->metrics.requests[{method_label(request.method_string()), routed.pattern, status}];
  }

  /// Waits for the first byte of the next request. Returns false if the connection should close.
  asio::awaitable<bool> wait_for_request() {
    if (connection_.buffer.size() > 0) co_return true;
    if (server_->is_draining) co_return false;

    slot_.is_idle = true;
    connection_.set_timeout(options().idle_timeout);
    const auto error = co_await connection_.read_some();
    slot_.is_idle = false;
    co_return !error && !server_->is_draining;
  }

  /// Reads one request. Returns std::nullopt if the client disconnects or times out. For a refused
  /// request, the result has a `rejection`, the error response to send.
  asio::awaitable<std::optional<IncomingRequest>> read_request() {
    // Read the header.
    RequestParser parser;
    parser.header_limit(kMaxHeaderBytes);
    parser.body_limit(boost::none);  // The limit depends on the path, so it is set below.
    connection_.set_timeout(options().read_timeout);
    auto error = co_await connection_.read_some(parser);

    // Copy the header, because the parser would add trailer fields to it (see RFC 9112, 7.1.2).
    IncomingRequest incoming{parser.get()};
    auto& [request, rejection, keep_alive] = incoming;

    // Validate the header. A client that sent Expect waits for permission to send the body.
    if (!error) {
      rejection = check_header(request, parser.content_length().value_or(0));
      parser.body_limit(max_body_bytes(request));
      parser.eager(true);  // Parse all buffered chunks in each call.
      if (request.count("Expect") > 0 && !rejection && !parser.is_done()) {
        if (!co_await write("HTTP/1.1 100 Continue\r\n\r\n")) co_return std::nullopt;
        start_input_deadline(kMinRoundTripTimeout);
      }
    }

    slot_.upload.emplace();
    if (!error && !rejection && !parser.is_done()) error = co_await read_body(parser);
    std::optional<std::string> body = std::exchange(slot_.upload, std::nullopt);
    if (error) {
      if (!is_malformed_request(error)) co_return std::nullopt;  // The client is gone.
      rejection = make_parse_error_response(error, parser.get());
    }

    keep_alive = !rejection && parser.keep_alive();
    if (body) {
      request.body() = std::move(*body);
    } else if (!rejection) {
      rejection = refuse_for_lack_of_memory();
    }
    co_return incoming;
  }

  /// Reads the request body into `slot_.upload`. If the server runs out of room for the body, that
  /// field is reset, and the rest of the body is discarded.
  Connection::Operation read_body(RequestParser& parser) {
    constexpr std::size_t kBytesPerTimeout = 64 * 1024;
    std::size_t received_bytes = 0;
    connection_.set_timeout(options().read_timeout);

    while (!parser.is_done()) {
      auto error = co_await connection_.read_some(parser);
      // Newer versions of Beast apply the header limit to the trailer, before the buffer is full.
      // Report an oversized trailer in the same way with all versions.
      if (error == beast::http::error::header_limit) error = beast::http::error::buffer_overflow;
      if (error) co_return error;

      // Only whole blocks count as progress, so a client gains no time by trickling bytes.
      const std::string piece = std::exchange(parser.get().body(), {});
      received_bytes += piece.size();
      const auto completes_block = [&](std::size_t block_bytes) {
        return received_bytes % block_bytes < piece.size();
      };
      if (completes_block(StallDeadline::kProgressBytes)) slot_.stall_deadline.extend(Clock::now());
      if (completes_block(kBytesPerTimeout)) connection_.set_timeout(options().read_timeout);

      if (!slot_.upload) continue;
      if (server_->limiter.reserve_bytes(slot_, received_bytes, options().max_buffered_bytes)) {
        slot_.upload->append(piece);
      } else {
        slot_.upload.reset();
      }
    }
    co_return Connection::Error();
  }

  /// Routes `request` and waits for any deferred work. The result is never a DeferredResponse.
  asio::awaitable<RouteResult> dispatch(const Request& request) {
    try {
      RouteResult routed = route_request(request, server_->access, *server_->backend, client_);

      if (auto* const deferred = std::get_if<DeferredResponse>(&routed.result)) {
        routed.result = co_await wait_for(std::move(*deferred));
        if (std::get<Response>(routed.result).result_int() == 503) {
          server_->warn_of_overload(
              "predictions or model downloads cannot keep up, so some are rejected with status "
              "503");
        }
      } else if (std::holds_alternative<EventStream>(routed.result)) {
        if (options().max_streams == 0) {
          routed.result = make_error_response(503, "event streams are disabled on this node");
        } else if (request.method() != beast::http::verb::head) {  // HEAD must not evict a stream.
          server_->limiter.start_stream(slot_, options().max_streams);
        }
      }
      co_return routed;
    } catch (const std::exception& failure) {
      // A request that fails, for example with std::bad_alloc, must not crash the node.
      co_return RouteResult{kUnmatchedRoute, make_error_response(500, failure.what())};
    }
  }

  /// Starts the work of `deferred` and waits for its response.
  /// Returns 503 after the response timeout.
  asio::awaitable<Response> wait_for(DeferredResponse deferred) {
    struct PendingResponse {
      asio::steady_timer timer;
      std::optional<Response> response;
    };
    const auto pending = std::make_shared<PendingResponse>(
        asio::steady_timer(executor(), options().response_timeout), std::nullopt);

    // The callback may run on any thread, even after this session has been destroyed. It therefore
    // switches to the session's thread, and holds only a weak pointer.
    deferred([session_executor = executor(), weak = std::weak_ptr(pending)](Response response) {
      asio::dispatch(session_executor, [weak, response = std::move(response)]() mutable {
        const auto waiting = weak.lock();
        if (!waiting) return;
        waiting->response = std::move(response);
        waiting->timer.cancel();
      });
    });
    if (pending->response) co_return std::move(*pending->response);  // Delivered synchronously.

    // Sleep until the callback cancels the timer, or until the timer expires.
    co_await pending->timer.async_wait(kAwait);
    if (pending->response) co_return std::move(*pending->response);
    co_return make_error_response(503, "the request timed out on the server; try again");
  }

  // ── Responses. A result of false means that the client disconnected or timed out. ──

  asio::awaitable<bool> write(std::string_view first, std::string_view second = {}) {
    connection_.set_timeout(options().write_timeout);
    const auto error = co_await connection_.write(first, second);
    co_return !error;
  }

  /// Writes `response` to the client. `is_head` omits the body, as a HEAD request demands.
  asio::awaitable<bool> send(Response response, bool keep_alive, bool is_head) {
    auto body = BodyReader::open(std::move(response.body));
    if (!body) {
      co_return co_await send(
          make_error_response(404, "the file no longer exists or cannot be read"), keep_alive,
          is_head);
    }

    // In 304 Not Modified, a Content-Length would describe the cached body, so it is left out.
    if (response.result_int() != 304) response.set("Content-Length", std::to_string(body->size()));
    std::string head = format_response_head(response, keep_alive);
    slot_.stall_deadline.start(Clock::now());
    if (is_head) co_return co_await write(head);

    // The head goes out with the first chunk, even if the body is empty.
    while (!head.empty() || body->offset() < body->size()) {
      const auto chunk = body->next();
      if (!chunk) co_return false;  // The file was truncated after Content-Length was set.
      if (!co_await write(head, *chunk)) co_return false;
      slot_.stall_deadline.extend(Clock::now());
      head.clear();
    }
    co_return true;
  }

  /// Returns an event with the node's current status, and schedules the following status event.
  std::string next_status_event(Audience audience) {
    slot_.status_timer.expires_after(options().status_interval);
    return format_event("status", format_json(server_->backend->as_node()->status(audience)));
  }

  /// Streams published events and a periodic status event until either side closes the connection.
  asio::awaitable<void> stream_events(const Request& request, Audience audience) {
    Response response(200, "text/event-stream; charset=utf-8", {});
    response.set("X-Accel-Buffering", "no");  // Tells nginx not to buffer the stream.
    const std::string head = format_response_head(response, /*keep_alive=*/false);
    if (request.method() == beast::http::verb::head) {
      co_await write(head);
      co_return;
    }

    // Begin with the current status. "retry" tells a browser to reconnect after 2000 ms.
    std::uint64_t position = server_->events.find_resume_position(request["Last-Event-ID"]);
    std::string text = "retry: 2000\n\n" + next_status_event(audience);
    if (!co_await write(head, text)) co_return;

    // Published events take priority over the status. With nothing to send, sleep until the next
    // status is due, or until Server::publish() cancels the timer.
    while (!is_server_gone() && slot_.is_open()) {
      text = server_->events.read_next(position, audience);
      if (text.empty() && Clock::now() >= slot_.status_timer.expiry()) {
        text = next_status_event(audience);
      }

      if (!text.empty()) {
        if (!co_await write(text)) co_return;
      } else if (server_->is_draining) {
        co_return;  // All events were sent.
      } else {
        co_await slot_.status_timer.async_wait(kAwait);
      }
    }
  }

  /// Shuts down the sending side and discards further input. Closing a socket with unread data
  /// would reset the connection, and the client could lose the response (RFC 9112, 9.6).
  asio::awaitable<void> linger() {
    connection_.set_timeout(options().linger_timeout);
    auto error = co_await connection_.shutdown_write();
    slot_.is_idle = true;
    if (server_->is_draining && connection_.buffer.size() == 0) co_return;

    while (!error) {
      connection_.buffer.clear();
      error = co_await connection_.read_some();
    }
  }

  const std::shared_ptr<Shared> server_;
  ClientSlot slot_;
  Connection& connection_ = slot_.connection;
  /// The time that this connection spent in the listen queue. It counts only for the first request.
  std::chrono::milliseconds queue_time_ = measure_queue_time(connection_.socket());
  const ClientIdentity client_ = identify_client(connection_.socket());
};

std::size_t claim_connections(std::size_t wanted, std::size_t other_files) {
  constexpr std::size_t kMinConnections = 128;
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return kMinConnections;

  const rlimit raised{std::clamp<rlim_t>(wanted + other_files, files.rlim_cur, files.rlim_max),
                      files.rlim_max};
  if (::setrlimit(RLIMIT_NOFILE, &raised) == 0) files = raised;

  if (files.rlim_cur < other_files + kMinConnections) return kMinConnections;
  return std::min<std::size_t>(wanted, files.rlim_cur - other_files);
}

void ServerMetrics::write_to(MetricsWriter& out) const {
  out.counter("hogwild_http_requests_total", "HTTP requests, by method, route and status code.");
  for (const auto& [key, count] : requests) {
    const auto& [method, route, code] = key;
    out.sample(count, {{"method", method}, {"route", route}, {"code", std::to_string(code)}});
  }
  out.histogram("hogwild_http_request_duration_seconds",
                "Time from the last byte of a request to the last byte of its response.",
                request_duration_seconds);

  out.gauge("hogwild_http_connections", "Open HTTP connections.").sample(connections);
  out.counter("hogwild_http_connections_delayed_total",
              "Times that a new HTTP connection had to wait, because too many were open.")
      .sample(connections_delayed_total);
  out.counter("hogwild_http_connections_closed_for_room_total",
              "Inactive HTTP connections closed to admit new connections.")
      .sample(connections_evicted_total);
}

Server::Server(asio::io_context& context, ServerOptions options, PredictionBackend& backend)
    : shared_(new Shared{.options = options,
                         .backend = &backend,
                         .acceptor = tcp::acceptor(context),
                         .timer = asio::steady_timer(context),
                         .events = EventLog(options.instance)}) {}

Server::~Server() {
  Connection::Error ignored;
  shared_->acceptor.close(ignored);
  shared_->timer.cancel();
  shared_->backend = nullptr;
  shared_->on_drained = nullptr;
  for (ClientSlot* const slot : shared_->limiter.slots()) slot->close();
}

std::expected<HostPort, ListenError> Server::listen(const HostPort& at) {
  if (const auto loaded = load_certificate(); !loaded) {
    return std::unexpected(ListenError{loaded.error()});
  }

  const std::string prefix = fmt::format("cannot listen on {} port {}: ", at.host, at.port);
  const auto addresses = resolve_blocking(at);
  if (!addresses) return std::unexpected(ListenError{prefix + addresses.error()});

  // Listen on the first address that can be bound.
  Connection::Error error;
  for (const tcp::endpoint& address : *addresses) {
    error = bind_and_listen(shared_->acceptor, address);
    if (error) continue;
    asio::co_spawn(shared_->acceptor.get_executor(), Session::accept(shared_), asio::detached);
    return HostPort{address.address().to_string(), shared_->acceptor.local_endpoint().port()};
  }
  return std::unexpected(ListenError{.message = prefix + error.message(),
                                     .is_port_in_use = error == asio::error::address_in_use});
}

void Server::serve(int descriptor) {
  Session::start(shared_, tcp::socket(shared_->acceptor.get_executor(), tcp::v4(), descriptor));
}

const ServerMetrics& Server::metrics() const { return shared_->metrics; }

void Server::publish(std::string_view type, std::string_view data,
                     std::optional<std::string_view> trusted_data) {
  shared_->events.publish(type, data, trusted_data);
  for (ClientSlot* const slot : shared_->limiter.slots()) slot->wake();
}

void Server::set_access(AccessPolicy access) { shared_->access = std::move(access); }

std::expected<void, std::string> Server::load_certificate() {
  const ServerOptions& options = shared_->options;
  if (options.certificate.empty()) return {};

  std::error_code error;
  if (shared_->tls && (is_fifo(options.certificate, error) || is_fifo(options.key, error))) {
    // Reading a pipe again could block the network thread.
    return std::unexpected(
        "a certificate or key from a pipe cannot be reloaded; use regular files");
  }

  auto tls = make_server_tls(options.certificate, options.key);
  if (!tls) return std::unexpected(tls.error());
  shared_->tls = std::move(*tls);
  return {};
}

void Server::drain(std::chrono::milliseconds timeout, std::move_only_function<void()> on_drained) {
  Connection::Error ignored;
  shared_->acceptor.close(ignored);
  shared_->is_draining = true;
  if (shared_->limiter.slots().empty()) {
    asio::post(shared_->timer.get_executor(), std::move(on_drained));
    return;
  }

  // The last session to end calls `on_drained`.
  shared_->on_drained = std::move(on_drained);
  for (ClientSlot* const slot : shared_->limiter.slots()) {
    if (slot->is_idle) {
      slot->close();
    } else {
      slot->wake();  // An event stream then sends its remaining events and ends.
    }
  }

  // Close the connections that are still open after the timeout.
  shared_->timer.expires_after(timeout);
  shared_->timer.async_wait([shared = shared_](const Connection::Error& cancelled) {
    if (cancelled) return;
    for (ClientSlot* const slot : shared->limiter.slots()) slot->close();
  });
}

}  // namespace hogwild::http
