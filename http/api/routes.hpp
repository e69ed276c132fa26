#pragma once

// http/api: the HTTP API of a node, as a function from a request to a response. It does no I/O.
//
// The server passes each parsed request to route_request(), which
//   1. finds the Route for the path and the method (routes.cpp),
//   2. checks the Host header, to prevent DNS rebinding (access.hpp),
//   3. checks the Origin header and the bearer token if the route changes state,
//   4. selects the Audience, which decides whether the client receives values from the rows,
//   5. rejects unknown parameters, and calls the route's handler.
//
// `hogwild serve` implements only PredictionBackend, and has only the routes that need no node.
//
// A handler calls the Backend (backend.hpp), which the daemon implements. The Backend returns plain
// structs (types.hpp), and the handler renders them as JSON or as text (text_views.hpp). Slow
// handlers return a DeferredResponse, so that they do not block the network thread.
//
// The OpenAPI document (openapi.cpp) is generated from the route table and the same structs.
// prometheus.hpp writes the format of /metrics, and sse.hpp the events of /v1/events.
// docs/reference/http.md describes the API for users.

#include <array>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <variant>

#include "http/api/backend.hpp"
#include "http/api/client_identity.hpp"
#include "http/api/message.hpp"

namespace hogwild::http {

/// A handler result that tells the server to stream Server-Sent Events on this connection.
struct EventStream {
  Audience audience = Audience::kPublic;
};
/// A callback that delivers the response to a deferred request. Call it once, from any thread.
using ResponseCallback = std::move_only_function<void(Response)>;
/// A function that starts the work for a slow request. It passes the response to its callback,
/// either immediately or later.
using DeferredResponse = std::move_only_function<void(ResponseCallback)>;
/// The result of a route handler: a finished response, a deferred response, or an event stream.
using HandlerResult = std::variant<Response, DeferredResponse, EventStream>;

/// The route label in the metrics of requests that matched no route.
inline constexpr std::string_view kUnmatchedRoute = "other";

/// The result of routing a request: the handler's result, and the route that matched.
struct RouteResult {
  /// The route's label in metrics, such as "/v1/members/{id}", or kUnmatchedRoute.
  std::string_view pattern;
  HandlerResult result;
};

/// Validates `request`, authorizes it against the token and host names in `access`, and calls the
/// handler of its route, which queries or controls the node through `backend`. Performs no I/O. An
/// invalid request results in an error response. `client` has opened the connection.
///
/// Unless `backend` is a node, only the shared routes exist.
///
/// HEAD is handled like GET, and the server drops the body. `backend` must outlive a returned
/// DeferredResponse.
[[nodiscard]] RouteResult route_request(const Request& request, const AccessPolicy& access,
                                        PredictionBackend& backend,
                                        ClientIdentity client = ClientIdentity::kStranger);

struct ApiCall;

/// Which clients a route answers.
enum class Exposure {
  kAnyHost,  ///< Everyone, under any host name, because monitors use names that nobody configures.
  kPublic,   ///< Everyone. The handler leaves out what the client's Audience may not see.
  kTrusted,  ///< Only Audience::kTrusted, because the whole response is made of the rows.
};

/// An entry of the route table: an HTTP method, a path pattern and their handler.
struct Route {
  std::string_view method;
  std::string_view pattern;  ///< The path. A last segment in braces matches any one segment.
  std::string_view summary;  ///< A short description, for the OpenAPI document.
  /// The names of the allowed query parameters. Unused elements are empty.
  std::array<std::string_view, 5> parameters;
  HandlerResult (*handle)(const ApiCall& call);
  /// The media type or the OpenAPI schema name of the response. Empty for mutating routes.
  std::string_view response_type = {};
  /// True if `hogwild serve` has the route too. Its handler then must not need a node.
  bool is_shared = false;
  Exposure exposure = Exposure::kPublic;

  /// Returns true if the route changes state. Such a route requires the bearer token, and also
  /// accepts its parameters in a JSON body.
  [[nodiscard]] bool is_mutating() const { return response_type.empty(); }
};

/// Returns the OpenAPI 3.1 document for `routes` as JSON text, including the response schemas.
[[nodiscard]] std::string make_openapi_document(std::span<const Route> routes);

}  // namespace hogwild::http
