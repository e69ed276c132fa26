#pragma once

// http/client: outgoing HTTP requests.
//
//  - fetch() (this file) sends one request to a node and blocks until the response has arrived.
//    Commands such as `hogwild status`, `stop` and `watch` use it. It can also pass a long
//    response to a callback chunk by chunk, which is how `watch` reads /v1/events.
//  - Uploader (uploader.hpp) sends the output files of a run to a file server with PUT requests.
//    It runs asynchronously on the caller's io_context, and retries with exponential backoff.
//  - find_proxy() (http/url.hpp) reads the proxy settings from the environment. Only the uploader
//    uses a proxy; fetch() always connects directly.
//
// Both clients open one connection per request: they resolve the host name, connect, perform the
// TLS handshake if needed, write the request and read the response. Each step has a timeout.

#include <boost/json/value.hpp>
#include <chrono>
#include <cstddef>
#include <expected>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "http/url.hpp"

namespace hogwild::http {

/// An HTTP request from a command such as `hogwild status` to a node. fetch() sends it.
struct ClientRequest {
  HostPort server;
  std::string target = "/";            ///< The path and query, already percent-encoded.
  std::string accept = "text/plain";   ///< The value of the Accept header.
  std::optional<std::string> body{};   ///< A JSON body. If set, the method is POST, else GET.
  std::optional<std::string> token{};  ///< The bearer token for the Authorization header.
  bool is_tls = false;
  /// A PEM file with the CA certificates to trust for TLS. If empty, the system's CAs are used.
  std::filesystem::path ca_file{};
  /// If false, any trusted certificate is accepted, whichever host name it was issued for.
  bool verify_hostname = true;
};

/// The timeouts and the size limit for one call of fetch().
struct ClientLimits {
  std::chrono::milliseconds connect_timeout{5'000};  ///< Applies to each resolved address.
  /// The total time for the TLS handshake, the request and the response.
  std::chrono::milliseconds request_timeout{30'000};
  std::size_t max_response_bytes = 64 * 1024 * 1024;
};

/// The status code and the body of an HTTP response.
struct ClientResponse {
  unsigned status = 0;
  std::string body;
};

/// The reason why fetch() received no complete response.
struct FetchError {
  std::string message;  ///< A human-readable message that names the host or file at fault.
  /// True if the connection was refused, reset or closed without a response.
  bool is_node_down = false;
  /// True if the connection was refused, which means that no process listens on the port.
  bool is_refused = false;
};

/// A callback that receives the next chunk of a response body. It returns false to stop reading.
using ChunkHandler = std::function<bool(std::string_view)>;

/// Sends `request` and blocks until the response has arrived. A response with an error status is
/// returned as a response, not as a FetchError.
///
/// If `on_chunk` is set and the status is 200, the body is passed to `on_chunk` as it arrives
/// instead of being returned. Its size is then unlimited, and `limits.request_timeout` applies to
/// each read.
[[nodiscard]] std::expected<ClientResponse, FetchError> fetch(const ClientRequest& request,
                                                              const ClientLimits& limits = {},
                                                              const ChunkHandler& on_chunk = {});

/// Sends `request` with `Accept: application/json` and returns the parsed response body. Returns
/// JSON null if the request fails, the status is not 200, or the body is not valid JSON.
[[nodiscard]] boost::json::value fetch_json(ClientRequest request, const ClientLimits& limits = {});

/// Returns a human-readable message for an error response: the `detail` field of its
/// application/problem+json body, or "HTTP status N" if there is no such field.
[[nodiscard]] std::string describe_error_response(const ClientResponse& response);

}  // namespace hogwild::http
