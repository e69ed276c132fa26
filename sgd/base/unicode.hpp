#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "sgd/base/error.hpp"

namespace hogwild::sgd {

/// Returns `text` in Unicode's NFKC_Casefold form, in which spellings are equal if they differ only
/// in letter case, in composed or decomposed accents, or in compatibility forms such as full-width
/// letters. Text that is not UTF-8, such as a name in an old model, is returned unchanged.
[[nodiscard]] std::string fold_text(std::string_view text);

/// Fails at the first byte of `text` that is not UTF-8. `text` starts line `first_line` of `file`.
[[nodiscard]] Result<void> validate_utf8(std::string_view text, const std::string& file,
                                         std::uint64_t first_line = 1);

/// Returns the longest prefix of `text` that has at most `max_bytes` and splits no character.
[[nodiscard]] std::string_view truncate_utf8(std::string_view text, std::size_t max_bytes);

}  // namespace hogwild::sgd
