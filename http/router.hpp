#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "http/access.hpp"
#include "http/backend.hpp"
#include "http/message.hpp"
#include "http/url.hpp"

namespace hogwild::http {

using Answer = std::variant<Response, Deferred, EventStream>;

/// What comes of a request, and under which name it is counted.
struct Routed {
  std::string
      route;  ///< A pattern of the fixed set, like "/v1/members/{id}"; "other" where none fits.
  Answer answer;
};

/// Answers one request from values of `backend`: a function of its arguments without I/O of its
/// own.
///
/// Answers to HEAD hold the body that GET would have; the server leaves it out. The Deferred may
/// refer to `backend`, which must live until it is called. Errors are answers too: 400, 401, 403,
/// 404, 405 with Allow, 409, 421, 503 as application/problem+json (RFC 9457). Cost: that of the
/// values and of writing them.
[[nodiscard]] Routed route(const Request& request, const Access& access, Backend& backend);

/// Most bytes that the body of such a request may have: asked before the body is read.
[[nodiscard]] std::size_t body_bytes_max(std::string_view method, std::string_view target);

/// A request on its way to its handler: allowed, and with no query parameter that the endpoint does
/// not know.
struct Call {
  const Request& request;
  Target target;
  std::string_view argument;  ///< What the pattern's {placeholder} stands for.
  Backend& backend;
};

/// One method of one path.
struct Endpoint {
  std::string_view method;
  std::string_view pattern;  ///< A path; a last segment in braces stands for any one segment.
  std::string_view about;    ///< For the list of paths.
  std::array<std::string_view, 4> parameters;  ///< Query parameters; the rest is empty.
  Answer (*handle)(const Call& call);
  bool is_open = true;  ///< Changes nothing; what is not open needs the token.
  std::size_t body_bytes_max = 64 * 1024;

  [[nodiscard]] bool takes(std::string_view parameter) const {
    return !parameter.empty() && std::ranges::count(parameters, parameter) > 0;
  }
};

}  // namespace hogwild::http
