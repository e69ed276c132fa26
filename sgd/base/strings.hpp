#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace hogwild::sgd {

/// Returns a copy of `text` with the ASCII letters A to Z in lower case.
[[nodiscard]] std::string to_lower(std::string_view text);

/// Trims any `text`. This is the slow path of trim(), for a text that may have a space at an end.
[[nodiscard]] std::string_view trim_any(std::string_view text);
/// Returns `text` without leading and trailing spaces, tabs and no-break spaces.
[[nodiscard]] inline std::string_view trim(std::string_view text) {
  // Bytes above 127, which may belong to a no-break space, are negative here.
  const auto is_plain = [](char c) { return static_cast<signed char>(c) > ' '; };
  if (text.empty() || (is_plain(text.front()) && is_plain(text.back()))) return text;
  return trim_any(text);
}

/// Replaces each %NN by its byte. A '%' without two hexadecimal digits stays as it is.
[[nodiscard]] std::string decode_percent_escapes(std::string_view text);

/// Returns up to `max_count` of `names` that are closest to `wanted` by case-insensitive edit
/// distance, closest first. Error messages use them as suggestions for a misspelled name.
[[nodiscard]] std::vector<std::string> find_similar_names(std::string_view wanted,
                                                          std::span<const std::string> names,
                                                          std::size_t max_count);

/// Returns the Levenshtein distance: the fewest byte insertions, deletions and substitutions.
[[nodiscard]] std::size_t edit_distance(std::string_view a, std::string_view b);

}  // namespace hogwild::sgd
