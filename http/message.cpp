#include "http/message.hpp"

#include <algorithm>
#include <boost/beast/http/status.hpp>
#include <boost/json.hpp>
#include <cassert>
#include <charconv>
#include <utility>

#include "http/ascii.hpp"
#include "http/json_text.hpp"

namespace hogwild::http {

std::size_t count_fields(const Fields& fields, std::string_view name) {
  return static_cast<std::size_t>(std::ranges::count_if(
      fields, [&](const auto& field) { return ascii_iequal(field.first, name); }));
}

std::optional<std::string_view> find_field(const Fields& fields, std::string_view name) {
  for (const auto& [key, value] : fields) {
    if (ascii_iequal(key, name)) return value;
  }
  return std::nullopt;
}

namespace json = boost::json;

Response typed_response(unsigned status, std::string_view type, Body body) {
  Response response{status, {}, std::move(body)};
  const bool is_text = type.starts_with("text/") && type.find(';') == std::string_view::npos;
  response.headers = {{"Content-Type", std::string(type) + (is_text ? "; charset=utf-8" : "")},
                      {"Accept-Ranges", "none"},
                      {"Cache-Control", "no-store"},
                      {"X-Content-Type-Options", "nosniff"},
                      {"Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'"},
                      {"Cross-Origin-Resource-Policy", "same-origin"},
                      {"Referrer-Policy", "no-referrer"}};
  return response;
}

void set_field(Response& response, std::string_view name, std::string value) {
  for (auto& [key, old] : response.headers) {
    if (ascii_iequal(key, name)) {
      old = std::move(value);
      return;
    }
  }
  response.headers.emplace_back(name, std::move(value));
}

Response tagged(Response response, std::string_view tag,
                std::optional<std::string_view> if_none_match) {
  set_field(response, "ETag", std::string(tag));
  set_field(response, "Cache-Control", "no-cache");  // kept, and asked for anew each time
  if (if_none_match && names_tag(*if_none_match, tag)) {
    response.status = 304;
    response.body = std::string();
  }
  return response;
}

Response problem(unsigned status, std::string_view detail, const Fields& fields) {
  const json::value body = {{"type", "about:blank"},
                            {"title", reason_phrase(status)},
                            {"status", status},
                            {"detail", detail}};
  Response response = typed_response(status, "application/problem+json", json_text(body) + '\n');
  response.headers.insert(response.headers.end(), fields.begin(), fields.end());
  return response;
}

Response bad_value(std::string_view name, std::string_view right) {
  return problem(400, "the parameter '" + std::string(name) + "' must be " + std::string(right));
}

Response refused(const Refusal& refusal) {
  const auto status = static_cast<unsigned>(refusal.kind);
  return problem(status, refusal.detail, status == 503 ? Fields{{"Retry-After", "1"}} : Fields());
}

std::string_view reason_phrase(unsigned status) {
  if (status == 413) return "Content Too Large";  // RFC 9110 renamed it.
  const auto phrase =
      boost::beast::http::obsolete_reason(boost::beast::http::int_to_status(status));
  return {phrase.data(), phrase.size()};
}

namespace {

/// How closely a media range names `type`: 0 not at all, 1 "*/*", 2 "text/*", 3 "text/plain".
int specificity(std::string_view range, std::string_view type) {
  if (ascii_iequal(range, type)) return 3;
  if (range == "*/*") return 1;
  const auto slash = type.find('/') + 1;
  const bool is_whole_kind = range.size() == slash + 1 && range.ends_with("/*") &&
                             ascii_iequal(range.substr(0, slash), type.substr(0, slash));
  return is_whole_kind ? 2 : 0;
}

/// The weight of a range from its parameters ("; q=0.5"). 1 without one, 0 if it is not a number.
double weight_of(std::string_view parameters) {
  while (!parameters.empty()) {
    std::string_view value = trimmed(take_until(parameters, ';'));
    const auto name = trimmed(take_until(value, '='));
    if (!ascii_iequal(name, "q")) continue;
    double weight = 0;
    std::from_chars(value.data(), value.data() + value.size(), weight);
    return weight;
  }
  return 1;
}

double weight_for(std::string_view accept, std::string_view type) {
  int best = 0;
  double weight = 0;
  while (!accept.empty()) {
    std::string_view parameters = take_until(accept, ',');
    const auto range = trimmed(take_until(parameters, ';'));
    const int fit = specificity(range, type);
    if (fit > best) {
      best = fit;
      weight = weight_of(parameters);
    }
  }
  return weight;
}

}  // namespace

std::string_view preferred_type(std::string_view accept,
                                std::span<const std::string_view> offered) {
  assert(!offered.empty());
  std::string_view preferred = offered.front();
  double best = 0;
  for (const auto type : offered) {
    const double weight = weight_for(accept, type);
    if (weight > best) {
      best = weight;
      preferred = type;
    }
  }
  return preferred;
}

bool accepts_coding(std::string_view accept_encoding, std::string_view coding) {
  bool is_taken = false;
  while (!accept_encoding.empty()) {
    std::string_view parameters = take_until(accept_encoding, ',');
    const auto name = trimmed(take_until(parameters, ';'));
    if (ascii_iequal(name, coding)) return weight_of(parameters) > 0;
    if (name == "*") is_taken = weight_of(parameters) > 0;
  }
  return is_taken;
}

bool names_tag(std::string_view if_none_match, std::string_view tag) {
  const auto opaque = [](std::string_view text) {
    return text.substr(text.starts_with("W/") ? 2 : 0);
  };
  while (!if_none_match.empty()) {
    const auto each = trimmed(take_until(if_none_match, ','));
    if (each == "*" || (!each.empty() && opaque(each) == opaque(tag))) return true;
  }
  return false;
}

}  // namespace hogwild::http
