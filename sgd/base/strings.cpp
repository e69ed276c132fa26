#include "sgd/base/strings.hpp"

#include <algorithm>
#include <charconv>
#include <numeric>
#include <set>
#include <utility>

namespace hogwild::sgd {

std::string_view trim_any(std::string_view text) {
  constexpr std::string_view kNoBreakSpace = "\u00a0";
  constexpr std::string_view kNarrowNoBreakSpace = "\u202f";
  for (std::size_t size = 0; size != text.size();) {
    size = text.size();
    while (text.starts_with(' ') || text.starts_with('\t')) text.remove_prefix(1);
    while (text.ends_with(' ') || text.ends_with('\t')) text.remove_suffix(1);
    for (const std::string_view space : {kNoBreakSpace, kNarrowNoBreakSpace}) {
      if (text.starts_with(space)) text.remove_prefix(space.size());
      if (text.ends_with(space)) text.remove_suffix(space.size());
    }
  }
  return text;
}

std::string to_lower(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return lower;
}

std::string decode_percent_escapes(std::string_view text) {
  std::string plain;
  for (const char *at = text.data(), *end = at + text.size(); at < end;) {
    unsigned char byte = 0;
    const bool is_escape =
        *at == '%' && end - at > 2 && std::from_chars(at + 1, at + 3, byte, 16).ptr == at + 3;
    plain += is_escape ? static_cast<char>(byte) : *at;
    at += is_escape ? 3 : 1;
  }
  return plain;
}

std::size_t edit_distance(std::string_view a, std::string_view b) {
  std::vector<std::size_t> row(b.size() + 1);
  std::iota(row.begin(), row.end(), std::size_t{0});
  for (std::size_t i = 0; i < a.size(); ++i) {
    std::size_t diagonal = std::exchange(row[0], i + 1);
    for (std::size_t j = 0; j < b.size(); ++j) {
      const std::size_t changed = diagonal + (a[i] == b[j] ? 0U : 1U);
      diagonal = row[j + 1];
      row[j + 1] = std::min({changed, row[j] + 1, row[j + 1] + 1});
    }
  }
  return row.back();
}

std::vector<std::string> find_similar_names(std::string_view wanted,
                                            std::span<const std::string> names,
                                            std::size_t max_count) {
  const std::string lower = to_lower(wanted);
  std::set<std::pair<std::size_t, std::string_view>> by_distance;
  for (const std::string& name : names) {
    by_distance.emplace(edit_distance(lower, to_lower(name)), name);
  }
  std::vector<std::string> nearest;
  for (const auto& [distance, name] : by_distance) {
    if (nearest.size() < max_count) nearest.emplace_back(name);
  }
  return nearest;
}

}  // namespace hogwild::sgd
