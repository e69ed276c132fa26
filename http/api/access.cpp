#include "http/api/access.hpp"

#include <openssl/crypto.h>

#include <algorithm>
#include <string>

#include "http/url.hpp"
#include "http/util/strings.hpp"

namespace hogwild::http {
namespace {

/// Returns true if `authority` (HOST or HOST:PORT) names an IP address, localhost, or a host that
/// `access` lists.
bool is_allowed_http_host(std::string_view authority, const AccessPolicy& access) {
  auto parsed = parse_host_port(authority, /*default_port=*/0);
  if (!parsed) return false;
  if (parsed->host.ends_with('.')) parsed->host.pop_back();  // "name." is the same as "name".

  const auto matches_host = [&](std::string_view name) { return ascii_iequal(name, parsed->host); };
  return parsed->is_address() || matches_host("localhost") ||
         std::ranges::any_of(access.hosts, matches_host);
}

/// Returns true if `credential` equals `token`. The bytes are compared in constant time, so that
/// the response time does not reveal how much of a guess was right.
bool matches_bearer_token(std::string_view credential, std::string_view token) {
  return credential.size() == token.size() &&
         CRYPTO_memcmp(credential.data(), token.data(), credential.size()) == 0;
}

/// Returns true if `request` has one of the headers that proxies add.
bool is_forwarded(const Request& request) {
  constexpr std::string_view kProxyHeaders[] = {
      "Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-IP"};
  return std::ranges::any_of(kProxyHeaders,
                             [&](std::string_view name) { return request.count(name) > 0; });
}

constexpr std::string_view kWrongTokenMessage = "the bearer token is wrong";

Response make_unauthorized_response(std::string_view detail) {
  return make_error_response(401, detail)
      .with_header("WWW-Authenticate", "Bearer realm=\"hogwild\"");
}

/// Returns the sentence that says why `client` does not count as the owner.
const char* explain_need_for_token(ClientIdentity client) {
  if (client == ClientIdentity::kHiddenByContainer) {
    return "The owner needs the token too, because the server runs in a rootless container or "
           "another user namespace, where it cannot tell its owner from the clients of a published "
           "port";
  }
  if (client == ClientIdentity::kHiddenByKernel) {
    return "The owner needs the token too, because this kernel does not report which user has "
           "opened a connection";
  }
  return "Only the owner on the same machine needs no token";
}

}  // namespace

std::optional<Response> check_access_headers(const Request& request) {
  for (const std::string header : {"Host", "Origin", "Authorization"}) {
    if (request.count(header) > 1) {
      return make_error_response(400, "the " + header + " header appears more than once");
    }
  }

  const bool requires_host = request.version() > 10;  // Beast encodes HTTP/1.0 as 10.
  if (requires_host && request.count("Host") == 0) {
    return make_error_response(400, "the Host header is missing");
  }
  return std::nullopt;
}

std::optional<Response> check_host(std::optional<std::string_view> host,
                                   const AccessPolicy& access) {
  if (!host || is_allowed_http_host(*host, access)) return std::nullopt;
  return make_error_response(
      421, "the host name " + to_printable(*host) + " is not allowed; add it with --http-host");
}

// Returns an error response, or nullopt if the request has the token and comes from no other site.
std::optional<Response> check_authorization(const Request& request, std::string_view host,
                                            const AccessPolicy& access) {
  // A browser sets Origin to the site whose page made the request. Other clients omit the header.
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

  const Credential credential = verify_credential(request, access);
  if (credential == Credential::kToken) return std::nullopt;
  return make_unauthorized_response(
      credential == Credential::kWrongToken
          ? kWrongTokenMessage
          : "this request needs the header Authorization: Bearer TOKEN");
}

Credential verify_credential(const Request& request, const AccessPolicy& access) {
  // The header has the form "Bearer TOKEN".
  std::string_view header = request["Authorization"];
  if (!ascii_iequal(take_until(header, ' '), "bearer")) return Credential::kNone;

  const bool is_right = access.token && matches_bearer_token(trim_ascii(header), *access.token);
  return is_right ? Credential::kToken : Credential::kWrongToken;
}

Audience select_audience(const Request& request, Credential credential, ClientIdentity client) {
  const bool is_owner = client == ClientIdentity::kOwner && !is_forwarded(request);
  return is_owner || credential == Credential::kToken ? Audience::kTrusted : Audience::kPublic;
}

Response refuse_row_values(Credential credential, ClientIdentity client,
                           const AccessPolicy& access) {
  if (access.token && credential == Credential::kWrongToken) {
    return make_unauthorized_response(kWrongTokenMessage);
  }

  std::string detail = "this response has values from the training rows; ";
  if (!access.token) detail += "restart the server with --http-token-file FILE, and then ";
  return make_unauthorized_response(
      detail +
      "send the header Authorization: Bearer TOKEN, or add #token=TOKEN to the address of the web "
      "page. " +
      explain_need_for_token(client));
}

}  // namespace hogwild::http
