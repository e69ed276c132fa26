#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace hogwild::sgd {

/// Returns a copy of `text` with the ASCII letters A to Z in lower case.
[[nodiscard]] std::string to_lower(std::string_view text);

/// The slow path of trim(), used when `text` may start or end with a space. Accepts any text.
[[nodiscard]] std::string_view trim_any(std::string_view text);
/// Returns `text` without leading and trailing spaces, tabs and no-break spaces.
[[nodiscard]] inline std::string_view trim(std::string_view text) {
  // The cast makes bytes above 127 negative, so a no-break space is not treated as plain text.
  const auto is_plain = [](char c) { return static_cast<signed char>(c) > ' '; };
  if (text.empty() || (is_plain(text.front()) && is_plain(text.back()))) return text;
  return trim_any(text);
}

/// Formats a count with its noun, adding an "s" for the plural: "1 node", "2 nodes".
[[nodiscard]] std::string format_count(std::uint64_t count, std::string_view noun);

/// Formats `names` as a phrase, such as "a and b" or "a, b, c and 4 others".
[[nodiscard]] std::string format_short_list(std::vector<std::string> names);

/// Decodes %NN escapes. A '%' that is not followed by two hexadecimal digits is left unchanged.
[[nodiscard]] std::string decode_percent_escapes(std::string_view text);

/// Returns the entries of `names` that are most similar to `wanted`, best match first, up to a
/// limit of `max_count`. Similarity is measured by case-insensitive edit distance. Used to suggest
/// corrections for misspelled names in error messages.
[[nodiscard]] std::vector<std::string> find_similar_names(std::string_view wanted,
                                                          std::span<const std::string> names,
                                                          std::size_t max_count);

/// Returns the Levenshtein distance: the minimum number of byte insertions, deletions and
/// substitutions needed to turn `a` into `b`.
[[nodiscard]] std::size_t edit_distance(std::string_view a, std::string_view b);

}  // namespace hogwild::sgd
