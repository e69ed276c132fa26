#pragma once

#include <optional>
#include <string_view>

#include "http/api/backend.hpp"
#include "http/api/client_identity.hpp"
#include "http/api/message.hpp"

// The checks of an AccessPolicy. Each check_...() function returns an error response, or
// std::nullopt if the request passes.
namespace hogwild::http {

/// Rejects a request that lacks the Host header, or repeats a header on which access depends.
[[nodiscard]] std::optional<Response> check_access_headers(const Request& request);

/// Rejects a request whose host is not a name of this node. Otherwise another site could point its
/// own DNS name at this node, and its pages could then read the responses (DNS rebinding).
[[nodiscard]] std::optional<Response> check_host(std::optional<std::string_view> host,
                                                 const AccessPolicy& access);

/// Checks the Origin header and the bearer token of a mutating request. Requests from localhost
/// need the token too, because a local proxy may forward requests from anyone.
[[nodiscard]] std::optional<Response> check_authorization(const Request& request,
                                                          std::string_view host,
                                                          const AccessPolicy& access);

/// What the Authorization header of a request proves.
enum class Credential {
  kNone,  ///< It has no bearer token.
  kWrongToken,
  kToken,
};

[[nodiscard]] Credential verify_credential(const Request& request, const AccessPolicy& access);

/// Decides whether the response to `request` may have values from the rows. A request that
/// names a proxy is never the owner's, because the owner's proxy forwards the requests of others.
[[nodiscard]] Audience select_audience(const Request& request, Credential credential,
                                       ClientIdentity client);

/// Returns the 401 response for a client that asks for values from the rows, and may not have them.
[[nodiscard]] Response refuse_row_values(Credential credential, ClientIdentity client,
                                         const AccessPolicy& access);

}  // namespace hogwild::http
