#pragma once

#include <string>
#include <string_view>

#include "http/api/types.hpp"

namespace hogwild::http {

/// Returns a few lines that say which model `hogwild serve` serves at the base URL `url`, with a
/// curl command that requests a prediction from it. Control characters are shown as "?".
[[nodiscard]] std::string format_server_greeting(const ModelSummary& model, std::string_view url);

}  // namespace hogwild::http
