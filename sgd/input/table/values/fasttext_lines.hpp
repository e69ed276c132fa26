#pragma once

// Reads fastText's format, in which each word that starts with __label__ is a label of its line,
// and the other words are the text:
//
//   __label__tea __label__milk How long should chai steep?
//
// It is a second syntax of InputFormat::kText, so a model reads both.

#include <array>
#include <forward_list>
#include <string>
#include <string_view>
#include <vector>

namespace hogwild::sgd {

inline constexpr std::string_view kFastTextPrefix = "__label__";

/// Returns true if `head`, the first lines of a file, is in fastText's format. The first line that
/// has a label or a tab decides, because the text of `LABEL<TAB>TEXT` may mention any word.
[[nodiscard]] bool starts_like_fasttext(std::string_view head);

/// Separates the labels of lines in fastText's format from their texts.
/// Thread safety: not thread-safe.
class FastTextSplitter {
 public:
  /// Returns the label field and the text of `line`. The field is empty, a label without its
  /// prefix, or a JSON list of several. Both are valid as long as `line` and this object are.
  [[nodiscard]] std::array<std::string_view, 2> split(std::string_view line);

 private:
  [[nodiscard]] std::string_view store(std::string text);

  std::vector<std::string_view> labels_;   ///< The labels of the current line.
  std::forward_list<std::string> fields_;  ///< The results that are not parts of their lines.
};

}  // namespace hogwild::sgd
