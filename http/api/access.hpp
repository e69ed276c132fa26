#pragma once

#include <optional>
#include <string_view>

#include "http/api/backend.hpp"
#include "http/api/message.hpp"

// The checks of an AccessPolicy. Each returns an error response, or std::nullopt if the request
// passes.
namespace hogwild::http {

/// Rejects a request whose host is not a name of this node. Otherwise another site could point its
/// own DNS name at this node, and its pages could then read the responses (DNS rebinding).
[[nodiscard]] std::optional<Response> check_host(const Request& request,
                                                 std::optional<std::string_view> host,
                                                 const AccessPolicy& access);

/// Checks the Origin header and the bearer token of a mutating request. Requests from localhost
/// need the token too, because a local proxy may forward requests from anyone.
[[nodiscard]] std::optional<Response> check_authorization(const Request& request,
                                                          std::string_view host,
                                                          const AccessPolicy& access);

}  // namespace hogwild::http
