#pragma once

#include <span>
#include <string>

#include "http/router.hpp"

namespace hogwild::http {

/// An OpenAPI 3.1 document of `routes`, with a schema for each JSON answer.
[[nodiscard]] std::string openapi_document(std::span<const Route> routes);

}  // namespace hogwild::http
