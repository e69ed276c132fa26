#pragma once

// Splits the contribution of a text further, into the parts of its words.
//
// A hashed feature adds weight·value to a score. That amount is divided equally among the
// occurrences of terms in the feature's bucket, and each word gets the sum over its terms. The
// words come from the row itself, so a model needs no names.

#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/input/table/values/text_words.hpp"
#include "sgd/model/contributions.hpp"

namespace hogwild::sgd {

/// Stands for TextParts::rest in a list of words. No word has this name.
inline constexpr std::string_view kRestName = "(rest)";

/// Returns an error message if `model` reads no text, and so has no words to show.
[[nodiscard]] std::expected<void, std::string> validate_word_support(const LinearModel& model);

/// Returns the number of text columns that `model` reads.
[[nodiscard]] std::size_t count_text_columns(const LinearModel& model);

/// A word or a word n-gram of a row, and its part of a score.
struct WordPart {
  std::string_view word;  ///< See TextWords::name().
  double part;
  std::span<const WordSpan> spans;
};

/// The contribution of one text to the score of one class, split into words. Of two classes, the
/// second has the negated score of the first, so a positive part always favours `label`.
struct TextParts {
  std::optional<std::uint32_t> label{};  ///< An index of LinearModel::labels. Unset for regression.
  std::size_t contribution = 0;          ///< The text's index in ModelTerms::names().
  std::vector<WordPart> words{};         ///< In descending order of their parts.
  /// The text's contribution minus the parts of `words`. It holds the other words, and the constant
  /// that centres the contribution.
  double rest = 0.0;
};

/// Finds the words of a row that speak most for and against its classes.
/// Thread safety: not thread-safe.
class WordSplitter {
 public:
  /// Creates a splitter that lists up to `count` words with positive parts, and as many with
  /// negative parts. `model` and its `terms` must outlive this object.
  WordSplitter(const LinearModel& model, const ModelTerms& terms, std::size_t count);

  /// Returns the parts of each text of `row` for each of `labels`, or for the prediction of a
  /// regression. The result is valid until the next call.
  /// REQUIRES: `contributions` is the result of ModelTerms::split() for the row and these labels.
  [[nodiscard]] std::span<const TextParts> split(const RowBatch& rows, std::size_t row,
                                                 std::span<const std::uint32_t> labels,
                                                 std::span<const double> contributions);

 private:
  /// A text column, and its content in the current row.
  struct Text {
    std::size_t column;
    TextWords words;
    std::vector<FeatureEntry> features{};  ///< In ascending order.
  };

  void explain(const Text& text, std::optional<std::uint32_t> label,
               std::span<const double> contributions, TextParts& parts);
  void sum_parts_by_word(const Text& text, std::size_t output, double sign);
  void select_words(const TextWords& words, std::vector<WordPart>& selected);

  const LinearModel& model_;
  const ModelTerms& terms_;
  std::size_t count_;
  std::vector<Text> texts_;
  std::vector<TextParts> results_;
  // Buffers for one text and one class.
  std::vector<double> word_parts_;      ///< The part of each word, by its number.
  std::vector<std::uint32_t> ranking_;  ///< The numbers of the words whose part is not 0.
};

}  // namespace hogwild::sgd
