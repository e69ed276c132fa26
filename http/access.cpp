#include "http/access.hpp"

#include <openssl/crypto.h>

#include <algorithm>

#include "http/ascii.hpp"
#include "http/host_port.hpp"

namespace hogwild::http {
namespace {

/// Compares in constant time for given lengths, so that the time of an answer does not reveal a
/// part of the secret.
bool is_equal_secret(std::string_view given, std::string_view secret) {
  return given.size() == secret.size() &&
         CRYPTO_memcmp(given.data(), secret.data(), secret.size()) == 0;
}

/// Whether the page at `origin` ("http://host:port", "null") was served by `host`.
bool is_same_origin(std::string_view origin, std::string_view host) {
  const auto scheme_end = origin.find("://");
  return scheme_end != std::string_view::npos && ascii_iequal(origin.substr(scheme_end + 3), host);
}

/// The token of an "Authorization: Bearer TOKEN" field.
std::optional<std::string_view> bearer_token(std::string_view authorization) {
  const auto scheme = take_until(authorization, ' ');
  if (!ascii_iequal(scheme, "bearer")) return std::nullopt;
  return trimmed(authorization);
}

}  // namespace

bool is_own_host(std::string_view host, const Access& access) {
  auto named = parse_host_port(host, 0);
  if (!named) return false;
  std::string& name = named->host;
  if (name.ends_with('.')) name.pop_back();  // A fully qualified name may state its root.
  return named->is_address() || ascii_iequal(name, "localhost") ||
         std::ranges::any_of(access.hosts,
                             [&](const auto& own) { return ascii_iequal(own, name); });
}

std::expected<void, Response> check_mutation(const Request& request, std::string_view host,
                                             const Access& access) {
  if (const auto origin = find_field(request.headers, "Origin");
      origin && !is_same_origin(*origin, host)) {
    return std::unexpected(problem(403, "the Origin is another site's"));
  }
  if (!access.token) {
    return std::unexpected(problem(
        403,
        "this node has no token, so it accepts no changes; start it with --http-token-file FILE"));
  }
  const auto field = find_field(request.headers, "Authorization");
  const auto given = field ? bearer_token(*field) : std::nullopt;
  if (given && is_equal_secret(*given, *access.token)) return {};
  return std::unexpected(problem(401,
                                 given
                                     ? "the bearer token is wrong"
                                     : "this request needs the header Authorization: Bearer TOKEN",
                                 {{"WWW-Authenticate", "Bearer realm=\"hogwild\""}}));
}

}  // namespace hogwild::http
