#include "http/message.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/beast/core/buffers_to_string.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/json.hpp>

#include "http/json.hpp"
#include "http/numbers.hpp"
#include "http/url.hpp"

namespace hogwild::http {
namespace {

namespace beast = boost::beast;

constexpr std::size_t kTargetBytesMax = 4 * 1024;

Response too_large(const Request& request) {
  return problem(413, fmt::format("the body may have {} bytes at most", body_bytes_max(request)));
}

/// The weight in parameters such as "; q=0.5". 1 without one, 0 if it is not a number.
double weight_in(std::string_view parameters) {
  while (!parameters.empty()) {
    std::string_view value = trimmed(take_until(parameters, ';'));
    if (!ascii_iequal(trimmed(take_until(value, '=')), "q")) continue;
    return parse_number(value).value_or(0);
  }
  return 1;
}

/// The weight of the first of `names` that `list` has, else 0.
double weight_of(std::initializer_list<std::string_view> names, std::string_view list) {
  for (const std::string_view name : names) {
    for (std::string_view rest = list; !rest.empty();) {
      std::string_view entry = take_until(rest, ',');
      if (ascii_iequal(trimmed(take_until(entry, ';')), name)) return weight_in(entry);
    }
  }
  return 0;
}

}  // namespace

std::size_t body_bytes_max(const Request& request) {
  const auto target =
      request.method_string() == "POST" ? parse_target(request.target()) : std::nullopt;
  return target && target->path == "/v1/predict" ? 1024 * 1024 : 64 * 1024;
}

Response unreadable(const boost::system::error_code& error, const Request& request) {
  if (error == beast::http::error::body_limit) return too_large(request);
  if (error == beast::http::error::header_limit) {
    return request.target().empty() ? problem(414, "the request line is too long")
                                    : problem(431, "the header is too large");
  }
  if (error == beast::http::error::buffer_overflow) {
    return problem(400, "the head of a chunk, or a trailer, is too long");
  }
  return problem(400, "this is not an HTTP/1.1 request: " + error.message());
}

std::optional<Response> check_header(const Request& request, std::uint64_t content_length) {
  const auto differs = [&](std::string_view name, std::string_view known) {
    return request.count(name) > 0 && !ascii_iequal(request[name], known);
  };
  if (request.target().size() > kTargetBytesMax) return problem(414, "the target is too long");
  // With any other coding, it is unclear where the next request begins (RFC 9112, 6.1).
  if (differs("Transfer-Encoding", "chunked")) {
    return problem(501, "only the transfer coding chunked is supported");
  }
  if (differs("Expect", "100-continue")) {
    return problem(417, "only the expectation 100-continue is supported");
  }
  if (content_length > body_bytes_max(request)) return too_large(request);
  return std::nullopt;
}

std::string head_of(Response& response, bool keep_alive, WallTime now) {
  response.set("Date", http_date(now));
  response.set("Connection", keep_alive ? "keep-alive" : "close");
  return beast::buffers_to_string(
      beast::http::fields::writer(response, 11, response.result_int()).get());
}

Response::Response(unsigned status, std::string_view content_type, Body content)
    : body(std::move(content)) {
  result(status);
  insert("Content-Type", content_type);
  insert("Accept-Ranges", "none");
  insert("Cache-Control", "no-store");
  insert("X-Content-Type-Options", "nosniff");
  insert("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'");
  insert("Cross-Origin-Resource-Policy", "same-origin");
  insert("Referrer-Policy", "no-referrer");
}

Response problem(unsigned status, std::string_view detail) {
  Response response(status, "application/problem+json", {});
  if (status == 413) response.reason("Content Too Large");  // RFC 9110 renamed it.
  if (status == 503) response.set("Retry-After", "1");
  const std::string_view title = response.reason();
  const boost::json::value body = {
      {"type", "about:blank"}, {"title", title}, {"status", status}, {"detail", detail}};
  response.body = json_text(body) + '\n';
  return response;
}

Response tagged(Response response, std::string_view tag, std::string_view if_none_match) {
  response.set("ETag", tag);
  response.set("Cache-Control", "no-cache");  // Clients may keep it, but must ask before each use.
  while (!if_none_match.empty()) {
    const auto known = trimmed(take_until(if_none_match, ','));
    if (known != "*" && known.substr(known.starts_with("W/") ? 2 : 0) != tag) continue;
    response.result(304);
    response.body = std::string();
  }
  return response;
}

std::string_view preferred_type(std::string_view accept,
                                std::initializer_list<std::string_view> offered) {
  return *std::ranges::max_element(offered, {}, [accept](std::string_view type) {
    const std::string kind(type.substr(0, type.find('/')));
    return weight_of({take_until(type, ';'), kind + "/*", "*/*"}, accept);
  });
}

bool accepts_gzip(std::string_view accept_encoding) {
  return weight_of({"gzip", "*"}, accept_encoding) > 0;
}

}  // namespace hogwild::http
