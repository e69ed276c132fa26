#include "http/api/message.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/beast/core/buffers_to_string.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/json.hpp>

#include "http/url.hpp"
#include "http/util/format.hpp"
#include "http/util/json.hpp"

namespace hogwild::http {
namespace {

namespace beast = boost::beast;

constexpr std::size_t kMaxTargetBytes = 4 * 1024;
constexpr std::size_t kMaxPredictBodyBytes = 1024 * 1024;
constexpr std::size_t kMaxOtherBodyBytes = 64 * 1024;

Response make_too_large_response(const Request& request) {
  return make_error_response(
      413, fmt::format("the request body exceeds the limit of {} bytes", max_body_bytes(request)));
}

/// Returns the quality value in parameters such as "; q=0.5": 1 if absent, 0 if not a number.
double parse_quality(std::string_view parameters) {
  while (!parameters.empty()) {
    std::string_view value = trim_ascii(take_until(parameters, ';'));
    const std::string_view name = trim_ascii(take_until(value, '='));
    if (ascii_iequal(name, "q")) return parse_finite_double(value).value_or(0);
  }
  return 1;
}

/// Returns the quality value of the first of `names` that occurs in the comma-separated header
/// value `list`, or 0 if none occurs.
double find_quality(std::initializer_list<std::string_view> names, std::string_view list) {
  for (const std::string_view name : names) {
    for (std::string_view rest = list; !rest.empty();) {
      std::string_view entry = take_until(rest, ',');
      const std::string_view entry_name = trim_ascii(take_until(entry, ';'));
      if (ascii_iequal(entry_name, name)) return parse_quality(entry);
    }
  }
  return 0;
}

/// Returns true if the comma-separated header `if_none_match` contains `tag` or the wildcard.
bool matches_any_etag(std::string_view tag, std::string_view if_none_match) {
  constexpr std::string_view kWeakPrefix = "W/";
  while (!if_none_match.empty()) {
    std::string_view candidate = trim_ascii(take_until(if_none_match, ','));
    if (candidate == "*") return true;
    if (candidate.starts_with(kWeakPrefix)) candidate.remove_prefix(kWeakPrefix.size());
    if (candidate == tag) return true;
  }
  return false;
}

/// Returns the length of the first token of `json`: a string, an empty object or array, or else one
/// character.
std::size_t measure_json_token(std::string_view json) {
  if (json.starts_with("{}") || json.starts_with("[]")) return 2;
  if (!json.starts_with('"')) return 1;

  std::size_t end = 1;
  while (end < json.size() && json[end] != '"') end += json[end] == '\\' ? 2U : 1U;
  return end + 1;
}

/// Returns the valid, compact `json` with one value per line. It works on the text, because parsing
/// and serializing would change the spelling of numbers.
std::string indent_json(std::string_view json) {
  std::string out;
  std::size_t depth = 0;
  const auto start_line = [&] { out.append(1, '\n').append(2 * depth, ' '); };

  while (!json.empty()) {
    const std::string_view token = json.substr(0, measure_json_token(json));
    json.remove_prefix(token.size());

    if (token == "}" || token == "]") {
      --depth;
      start_line();
    }
    out += token;
    const bool is_opening = token == "{" || token == "[";
    if (is_opening) ++depth;
    if (is_opening || token == ",") start_line();
    if (token == ":") out += ' ';
  }
  return out;
}

}  // namespace

std::size_t max_body_bytes(const Request& request) {
  if (request.method_string() != "POST") return kMaxOtherBodyBytes;

  const auto target = parse_target(request.target());
  const bool is_prediction = target && target->path == "/v1/predict";
  return is_prediction ? kMaxPredictBodyBytes : kMaxOtherBodyBytes;
}

Response make_parse_error_response(const boost::system::error_code& error, const Request& request) {
  if (error == beast::http::error::body_limit) return make_too_large_response(request);
  if (error == beast::http::error::header_limit) {
    // The parser sets the target only once it has read the whole request line.
    return request.target().empty() ? make_error_response(414, "the request line is too long")
                                    : make_error_response(431, "the request headers are too large");
  }
  if (error == beast::http::error::buffer_overflow) {
    return make_error_response(400, "a chunk header or the trailer is too long");
  }
  return make_error_response(400, "this is not an HTTP/1.1 request: " + error.message());
}

std::optional<Response> check_header(const Request& request, std::uint64_t content_length) {
  const auto has_value_other_than = [&](std::string_view name, std::string_view supported) {
    return request.count(name) > 0 && !ascii_iequal(request[name], supported);
  };

  if (request.target().size() > kMaxTargetBytes) {
    return make_error_response(414, "the path and query are too long");
  }
  // With any other coding, it is unclear where the next request begins (RFC 9112, 6.1).
  if (has_value_other_than("Transfer-Encoding", "chunked")) {
    return make_error_response(501, "only the transfer coding chunked is supported");
  }
  if (has_value_other_than("Expect", "100-continue")) {
    return make_error_response(417, "only the expectation 100-continue is supported");
  }
  if (content_length > max_body_bytes(request)) return make_too_large_response(request);
  return std::nullopt;
}

std::string format_response_head(Response& response, bool keep_alive) {
  const WallTime now = floor<std::chrono::seconds>(std::chrono::system_clock::now());
  response.set("Date", format_http_date(now));
  response.set("Connection", keep_alive ? "keep-alive" : "close");

  constexpr unsigned kHttp11 = 11;  // Beast's encoding of HTTP/1.1.
  return beast::buffers_to_string(
      beast::http::fields::writer(response, kHttp11, response.result_int()).get());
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

Response make_error_response(unsigned status, std::string_view detail) {
  Response response(status, "application/problem+json", {});
  if (status == 413) response.reason("Content Too Large");  // The name since RFC 9110.
  if (status == 503) response.set("Retry-After", "1");

  const std::string_view title = response.reason();
  const boost::json::value body = {
      {"type", "about:blank"}, {"title", title}, {"status", status}, {"detail", detail}};
  response.body = format_json_value(body) + '\n';
  return response;
}

Response apply_etag(Response response, std::string_view tag, std::string_view if_none_match) {
  response.set("ETag", tag);
  response.set("Cache-Control", "no-cache");  // Clients may cache it, but must revalidate.

  if (matches_any_etag(tag, if_none_match)) {
    response.result(304);
    response.body = std::string();
  }
  return response;
}

void indent_json_for_curl(const Request& request, Response& response) {
  constexpr std::size_t kMaxIndentedBytes = 256 * 1024;
  if (!request["User-Agent"].starts_with("curl/")) return;

  auto* const text = std::get_if<std::string>(&response.body);
  const bool is_json = response["Content-Type"].ends_with("json");
  if (!is_json || text == nullptr || text->size() > kMaxIndentedBytes) return;

  *text = indent_json(*text);
  // A strong tag would promise the same bytes that other clients receive (RFC 9110, 8.8.1).
  if (response.count("ETag") > 0) response.set("ETag", "W/" + std::string(response["ETag"]));
}

std::string_view negotiate_content_type(std::string_view accept,
                                        std::initializer_list<std::string_view> offered) {
  // The most specific entry of Accept sets a type's quality: "text/csv", then "text/*", then "*/*".
  const auto quality = [accept](std::string_view type) {
    const std::string top_level_type(type.substr(0, type.find('/')));
    const std::string_view without_parameters = type.substr(0, type.find(';'));
    return find_quality({without_parameters, top_level_type + "/*", "*/*"}, accept);
  };
  return *std::ranges::max_element(offered, {}, quality);
}

bool accepts_gzip(std::string_view accept_encoding) {
  return find_quality({"gzip", "*"}, accept_encoding) > 0;
}

}  // namespace hogwild::http
