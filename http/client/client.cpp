#include "http/client/client.hpp"

#include <fmt/format.h>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ssl/error.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <boost/json.hpp>
#include <utility>

#include "http/connection.hpp"
#include "http/resolver.hpp"
#include "http/util/json.hpp"

namespace hogwild::http {
namespace {

namespace asio = boost::asio;
namespace beast = boost::beast;
using FetchResult = std::expected<ClientResponse, FetchError>;

/// Returns the request line and the headers, including the blank line that ends them.
std::string format_request_head(const ClientRequest& request) {
  std::string head = fmt::format(
      "{} {} HTTP/1.1\r\nHost: {}\r\nUser-Agent: hogwild\r\nAccept: {}\r\nConnection: close\r\n",
      request.body ? "POST" : "GET", request.target, request.server.text(), request.accept);
  if (request.token) head += "Authorization: Bearer " + *request.token + "\r\n";
  if (request.body) {
    head +=
        fmt::format("Content-Type: {}\r\nContent-Length: {}\r\n", kJsonType, request.body->size());
  }
  return head + "\r\n";
}

std::unexpected<FetchError> make_fetch_error(const HostPort& server,
                                             const Connection::Error& error) {
  const bool is_refused = error == asio::error::connection_refused;
  const bool is_node_down = is_refused || error == asio::error::connection_reset ||
                            error == beast::http::error::end_of_stream;
  return std::unexpected(
      FetchError{server.text() + ": " + describe_error(error), is_node_down, is_refused});
}

/// Returns the hint to append to the error message of a failed TLS handshake with `server`.
std::string format_handshake_hint(Connection& connection, const HostPort& server) {
  const std::string_view reason = connection.certificate_error();
  if (reason.empty()) return "; if the node has no --http-cert, leave out https://";
  return fmt::format(": {}; expected a certificate for {} that --ca-file trusts", reason,
                     server.host);
}

/// Opens a connection, sends `request` and reads the response. This coroutine implements fetch().
asio::awaitable<FetchResult> send_request(const ClientRequest& request, const ClientLimits& limits,
                                          const ChunkHandler& on_chunk) {
  const auto addresses = co_await resolve(request.server, std::chrono::seconds(5));
  if (!addresses) co_return std::unexpected(FetchError{addresses.error()});

  // Connect, and perform the TLS handshake if the request asks for TLS.
  Connection connection(asio::ip::tcp::socket(co_await asio::this_coro::executor));
  auto error = co_await connection.connect(*addresses, limits.connect_timeout);
  connection.set_timeout(limits.request_timeout);
  TlsContext tls;
  if (!error && request.is_tls) {
    auto tls_context = make_client_tls(request.ca_file);
    if (!tls_context) co_return std::unexpected(FetchError{tls_context.error()});
    tls = std::move(*tls_context);
    const std::string name = request.verify_hostname ? request.server.host : "";
    error = co_await connection.handshake(*tls, name);
  }
  if (error) {
    auto failed = make_fetch_error(request.server, error);
    if (error.category() == asio::error::get_ssl_category()) {
      failed.error().message += format_handshake_hint(connection, request.server);
    }
    co_return failed;
  }

  // Ignore write errors: a server may reject the request and close early, but still respond.
  const std::string wire_request = format_request_head(request) + request.body.value_or("");
  co_await connection.write(wire_request);

  // Read the header. Only the body of a successful response is streamed to `on_chunk`.
  beast::http::response_parser<beast::http::string_body> parser;
  parser.body_limit(limits.max_response_bytes);
  error = co_await connection.read_some(parser);
  const bool is_streaming = on_chunk && !error && parser.get().result_int() == 200;
  if (is_streaming) parser.body_limit(boost::none);

  // Read the body. A stream may last for any time, so its timeout restarts with each read.
  while (!error && !parser.is_done()) {
    if (is_streaming) connection.set_timeout(limits.request_timeout);
    error = co_await connection.read_some(parser);
    if (is_streaming) {
      const std::string chunk = std::exchange(parser.get().body(), {});
      const bool wants_more = on_chunk(chunk);
      if (!wants_more) break;
    }
  }

  if (error) co_return make_fetch_error(request.server, error);
  co_return ClientResponse{parser.get().result_int(), std::move(parser.get().body())};
}

}  // namespace

FetchResult fetch(const ClientRequest& request, const ClientLimits& limits,
                  const ChunkHandler& on_chunk) {
  asio::io_context context;
  FetchResult result;
  asio::co_spawn(context, send_request(request, limits, on_chunk),
                 [&](const std::exception_ptr& thrown, FetchResult outcome) {
                   result =
                       thrown ? std::unexpected(FetchError{"no response"}) : std::move(outcome);
                 });
  context.run();
  return result;
}

boost::json::value fetch_json(ClientRequest request, const ClientLimits& limits) {
  request.accept = "application/json";
  const auto result = fetch(request, limits);
  return result && result->status == 200 ? parse_json(result->body) : nullptr;
}

std::string describe_error_response(const ClientResponse& response) {
  const boost::json::value detail = get_member(parse_json(response.body), "detail");
  if (detail.is_string()) return to_display(detail);
  return "HTTP status " + std::to_string(response.status);
}

}  // namespace hogwild::http
