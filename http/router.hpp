#pragma once

#include <array>
#include <cstddef>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <variant>

#include "http/backend.hpp"
#include "http/message.hpp"

namespace hogwild::http {

/// The answer of /v1/events, which lasts as long as the client listens.
struct EventStream {};
/// Delivers the answer of a deferred request. Call it once, from any thread.
using ResponseCallback = std::move_only_function<void(Response)>;
/// Starts the work of a deferred request. The Reply may be called at once or later.
using DeferredResponse = std::move_only_function<void(ResponseCallback)>;
using HandlerResult = std::variant<Response, DeferredResponse, EventStream>;

/// An answer, and the name under which it is counted.
struct RouteResult {
  std::string_view pattern;  ///< Such as "/v1/members/{id}", or "other" if no route fits.
  HandlerResult result;
};

/// Answers one request from the values of `backend`, without I/O. Errors are answers, too.
///
/// An answer to HEAD has the body of GET; the server leaves it out. A Deferred refers to `backend`.
[[nodiscard]] RouteResult route_request(const Request& request, const AccessPolicy& access, Backend& backend);

struct ApiCall;

/// One method of one path.
struct Route {
  std::string_view method;
  std::string_view pattern;  ///< A path. A last segment in braces stands for any one segment.
  std::string_view summary;
  std::array<std::string_view, 4> parameters;  ///< Of the query. Unused places are empty.
  HandlerResult (*handle)(const ApiCall& call);
  /// For OpenAPI: a media type, or the name of a schema. Empty for changes.
  std::string_view response_type = {};

  /// Changes need the token, and may have their parameters in a JSON body.
  [[nodiscard]] bool is_mutating() const { return response_type.empty(); }
};

/// An OpenAPI 3.1 document of `routes`, with a schema for each JSON answer.
[[nodiscard]] std::string make_openapi_document(std::span<const Route> routes);

}  // namespace hogwild::http
