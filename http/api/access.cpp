#include "http/api/access.hpp"

#include <openssl/crypto.h>

#include <algorithm>
#include <string>

#include "http/url.hpp"
#include "http/util/strings.hpp"

namespace hogwild::http {

std::optional<Response> check_host(const Request& request, std::optional<std::string_view> host,
                                   const AccessPolicy& access) {
  for (const std::string header : {"Host", "Origin", "Authorization"}) {
    if (request.count(header) > 1) {
      return make_error_response(400, "the " + header + " header appears more than once");
    }
  }
  if (request.count("Host") == 0 && request.version() > 10) {
    return make_error_response(400, "the Host header is missing");
  }
  if (!host) return std::nullopt;
  if (auto named = parse_host_port(*host, 0)) {
    if (named->host.ends_with('.')) named->host.pop_back();  // "name." is the same as "name".
    const auto matches_host = [&](std::string_view name) {
      return ascii_iequal(name, named->host);
    };
    if (named->is_address() || matches_host("localhost")) return std::nullopt;
    if (std::ranges::any_of(access.hosts, matches_host)) return std::nullopt;
  }
  return make_error_response(
      421, "the host name " + to_printable(*host) + " is not allowed; add it with --http-host");
}

std::optional<Response> check_authorization(const Request& request, std::string_view host,
                                            const AccessPolicy& access) {
  const UrlParts origin(request["Origin"]);
  const bool is_same_origin =
      !origin.scheme.empty() && ascii_iequal(origin.authority, host) && origin.rest.empty();
  if (request.count("Origin") > 0 && !is_same_origin) {
    return make_error_response(
        403, "the Origin header names another site; cross-origin changes are not allowed");
  }
  if (!access.token) {
    return make_error_response(
        403,
        "this node has no token, so it accepts no changes; start it with --http-token-file FILE");
  }
  std::string_view credential = request["Authorization"];
  const bool is_bearer = ascii_iequal(take_until(credential, ' '), "bearer");
  credential = trim_ascii(credential);
  // Compare in constant time, so that the response time reveals nothing about the token.
  if (is_bearer && credential.size() == access.token->size() &&
      CRYPTO_memcmp(credential.data(), access.token->data(), credential.size()) == 0) {
    return std::nullopt;
  }
  return make_error_response(401, is_bearer
                                      ? "the bearer token is wrong"
                                      : "this request needs the header Authorization: Bearer TOKEN")
      .with_header("WWW-Authenticate", "Bearer realm=\"hogwild\"");
}

}  // namespace hogwild::http
