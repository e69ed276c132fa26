#pragma once

#include <boost/beast/http/message.hpp>
#include <boost/beast/http/string_body.hpp>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "http/body.hpp"
#include "http/util/format.hpp"

namespace hogwild::http {

/// An HTTP request as it was received. Its contents are untrusted and not yet decoded.
using Request = boost::beast::http::request<boost::beast::http::string_body>;

/// An HTTP response. The server adds the Content-Length, Connection and Date headers.
struct Response : boost::beast::http::response_header<> {
  /// Creates a response with the Content-Type `type`, and with headers that forbid caching, MIME
  /// sniffing and embedding by other sites.
  Response(unsigned status, std::string_view type, Body content);

  /// Sets the header `name`, replacing any earlier value, and returns the response for chaining.
  Response&& with_header(std::string_view name, std::string_view value) && {
    set(name, value);
    return std::move(*this);
  }

  Body body;
};

/// The maximum size of the request line and the headers together.
inline constexpr std::uint32_t kMaxHeaderBytes = 8 * 1024;
/// Returns the maximum body size for `request`: 1 MiB for `POST /v1/predict`, otherwise 64 KiB. The
/// body need not have been read.
[[nodiscard]] std::size_t max_body_bytes(const Request& request);
/// Returns the 4xx response for a request that the HTTP parser rejected with `error`. `request`
/// holds whatever was parsed before the error.
[[nodiscard]] Response make_parse_error_response(const boost::system::error_code& error,
                                                 const Request& request);
/// Checks the target length, Transfer-Encoding, Expect and Content-Length of a request before its
/// body is read. Returns the error response, or std::nullopt if the request is acceptable.
[[nodiscard]] std::optional<Response> check_header(const Request& request,
                                                   std::uint64_t content_length);

/// Adds the Date and Connection headers to `response`, and serializes its status line and headers.
[[nodiscard]] std::string format_response_head(Response& response, bool keep_alive);

/// Returns an application/problem+json response (RFC 9457) with the message `detail`. A 503
/// response also gets a Retry-After header.
[[nodiscard]] Response make_error_response(unsigned status, std::string_view detail);

/// Returns `response` with the ETag `tag`. If the request's `if_none_match` header matches the tag
/// (weak comparison, RFC 9110, 13.1.2), the result is 304 Not Modified with an empty body.
[[nodiscard]] Response apply_etag(Response response, std::string_view tag,
                                  std::string_view if_none_match);

/// Indents the JSON body of `response` if `request` comes from curl, as the Kubernetes API does.
/// Leaves files unchanged, and also bodies that are too long for a person to read.
void indent_json_for_curl(const Request& request, Response& response);

/// Returns the media type in `offered` that the Accept header `accept` prefers (RFC 9110, 12.5.1).
/// In a tie, or if no type is acceptable, the earliest wins. REQUIRES: `offered` is not empty.
[[nodiscard]] std::string_view negotiate_content_type(
    std::string_view accept, std::initializer_list<std::string_view> offered);

/// Returns true if the Accept-Encoding header allows gzip (RFC 9110, 12.5.3).
[[nodiscard]] bool accepts_gzip(std::string_view accept_encoding);

}  // namespace hogwild::http
