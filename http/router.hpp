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
using Reply = std::move_only_function<void(Response)>;
/// Starts the work of a deferred request. The Reply may be called at once or later.
using Deferred = std::move_only_function<void(Reply)>;
using Answer = std::variant<Response, Deferred, EventStream>;

/// An answer, and the name under which it is counted.
struct Routed {
  std::string_view pattern;  ///< Such as "/v1/members/{id}", or "other" if no route fits.
  Answer answer;
};

/// Answers one request from the values of `backend`, without I/O. Errors are answers, too.
///
/// An answer to HEAD has the body of GET; the server leaves it out. A Deferred refers to `backend`.
[[nodiscard]] Routed route(const Request& request, const Access& access, Backend& backend);

struct Call;

/// One method of one path.
struct Route {
  std::string_view method;
  std::string_view pattern;  ///< A path. A last segment in braces stands for any one segment.
  std::string_view about;
  std::array<std::string_view, 4> parameters;  ///< Of the query. Unused places are empty.
  Answer (*handle)(const Call& call);
  /// For OpenAPI: a media type, or the name of a schema. Empty for changes.
  std::string_view answer = {};

  /// Changes need the token, and may have their parameters in a JSON body.
  [[nodiscard]] bool is_change() const { return answer.empty(); }
};

/// An OpenAPI 3.1 document of `routes`, with a schema for each JSON answer.
[[nodiscard]] std::string openapi_document(std::span<const Route> routes);

}  // namespace hogwild::http
