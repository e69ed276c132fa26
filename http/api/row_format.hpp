#pragma once

// What a request to POST /v1/predict says about the format of its rows. A model for text accepts
// any bytes, so a wrapping that is not recognized here would silently become features.

#include <optional>
#include <string_view>

#include "http/api/backend.hpp"

namespace hogwild::http {

/// Returns the format with the `name` of ?from=, or std::nullopt if there is no such format.
[[nodiscard]] std::optional<RowFormat> parse_row_format(std::string_view name);

/// Returns the format that the header `content_type` names. Most types name none: by default, curl
/// labels every body as a form, and browsers as text.
[[nodiscard]] std::optional<RowFormat> find_row_format(std::string_view content_type);

/// Returns true if `body` is labelled as a form, and really has fields, such as `text=a+bird`.
[[nodiscard]] bool is_encoded_form(std::string_view content_type, std::string_view body);

}  // namespace hogwild::http
