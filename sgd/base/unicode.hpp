#pragma once

#include <string>
#include <string_view>

namespace hogwild::sgd {

/// Returns `text` in Unicode's NFKC_Casefold form, in which spellings are equal if they differ only
/// in letter case, in composed or decomposed accents, or in compatibility forms such as full-width
/// letters. Text that is not UTF-8, such as a name in an old model, is returned unchanged.
[[nodiscard]] std::string fold_text(std::string_view text);

}  // namespace hogwild::sgd
