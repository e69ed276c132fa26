#pragma once

// Programs write a missing category as an empty field, NULL, NaN or NA, so training and prediction
// often spell it differently. But "None", "-" and "NA" can also be genuine categories. So training
// merges only the unmistakable spellings, and each other spelling is a category of its own. A
// spelling that the model does not list then falls back on the missing category that it does list.

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace hogwild::sgd {

/// The spellings that programs write only for a missing value. Training reads them as empty.
inline constexpr auto kNullSpellings = std::to_array<std::string_view>(
    {"NULL", "null", "Null", "NaN", "nan", "<NA>", "NaT", "#N/A", "\\N"});

/// Returns true if `text` is one of kNullSpellings.
[[nodiscard]] bool is_null_spelling(std::string_view text);

/// Recognizes the missing values of one categorical column.
class MissingCategory {
 public:
  /// Inspects the listed `categories` of the column.
  explicit MissingCategory(std::span<const std::string> categories);

  /// Returns true if `text` can only mean a missing value, unless the column lists it.
  [[nodiscard]] bool is_spelled(std::string_view text) const { return rank(text).has_value(); }
  /// Returns the index of the listed category that most clearly means a missing value, if any.
  [[nodiscard]] std::optional<std::uint32_t> index() const { return index_; }

 private:
  /// How clearly a spelling means a missing value. The clearest comes first.
  enum class Rank : std::uint8_t { kEmpty, kNull, kAbbreviation, kWord, kPunctuation };

  [[nodiscard]] std::optional<Rank> rank(std::string_view text) const;

  bool has_letter_pairs_ = false;  ///< True if most categories are codes such as DE, FR and NA.
  bool has_signs_ = false;         ///< True if there are categories such as "+", beside "-".
  std::optional<std::uint32_t> index_;
};

}  // namespace hogwild::sgd
