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
#include "http/numbers.hpp"

namespace hogwild::http {

/// A request as it arrived. Nothing in it is trusted or decoded.
using Request = boost::beast::http::request<boost::beast::http::string_body>;

/// An answer without Content-Length, Connection and Date, which the server adds.
struct Response : boost::beast::http::response_header<> {
  /// By default, an answer must not be cached, taken for another type, or embedded by another site.
  Response(unsigned status, std::string_view type, Body content);

  /// Sets a field, in the place of one with that name.
  Response&& with_header(std::string_view name, std::string_view value) && {
    set(name, value);
    return std::move(*this);
  }

  Body body;
};

inline constexpr std::uint32_t kMaxHeaderBytes = 8 * 1024;
/// The most bytes that the body of `request` may have. Looks only at its header.
[[nodiscard]] std::size_t max_body_bytes(const Request& request);
/// The answer to a request that Beast refuses. `request` is the part that was read.
[[nodiscard]] Response make_parse_error_response(const boost::system::error_code& error, const Request& request);
/// The checks of a header that Beast leaves to its user. Returns the error answer, or nothing.
[[nodiscard]] std::optional<Response> check_header(const Request& request,
                                                   std::uint64_t content_length);

/// Adds Date and Connection to `response`, and returns its bytes before the body.
[[nodiscard]] std::string format_response_head(Response& response, bool keep_alive, WallTime now);

/// An application/problem+json answer (RFC 9457). With 503 it asks the client to retry.
[[nodiscard]] Response make_error_response(unsigned status, std::string_view detail);

/// Gives `response` the entity tag `tag`. Makes it 304 if `if_none_match` names that tag, by weak
/// comparison (RFC 9110, 13.1.2).
[[nodiscard]] Response apply_etag(Response response, std::string_view tag,
                              std::string_view if_none_match);

/// Chooses the type of `offered` with the highest weight in an Accept field (RFC 9110, 12.5.1). Of
/// equal ones, and if none fits, the first one wins. REQUIRES: `offered` is not empty.
[[nodiscard]] std::string_view negotiate_content_type(std::string_view accept,
                                              std::initializer_list<std::string_view> offered);

/// Whether an Accept-Encoding field allows gzip (RFC 9110, 12.5.3).
[[nodiscard]] bool accepts_gzip(std::string_view accept_encoding);

}  // namespace hogwild::http
