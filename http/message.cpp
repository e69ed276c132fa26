#include "http/message.hpp"

#include <algorithm>
#include <boost/json.hpp>

#include "http/json_text.hpp"
#include "http/numbers.hpp"

namespace hogwild::http {
namespace {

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
