#include "sgd/model/word_parts.hpp"

#include <algorithm>
#include <utility>
#include <variant>

#include "sgd/input/table/recipe/recipe.hpp"

namespace hogwild::sgd {

std::size_t count_text_columns(const LinearModel& model) {
  if (!model.recipe) return 0;
  return static_cast<std::size_t>(
      std::ranges::count(model.recipe->columns, ColumnKind::kText, &Column::kind));
}

std::expected<void, std::string> validate_word_support(const LinearModel& model) {
  if (count_text_columns(model) > 0) return {};
  return std::unexpected(
      "the model reads no text, so it has no words to show. For a table, ask for the "
      "contributions of its columns instead");
}

WordSplitter::WordSplitter(const LinearModel& model, const ModelTerms& terms, std::size_t count)
    : model_(model), terms_(terms), count_(count) {
  const Recipe& recipe = *model.recipe;
  for (std::size_t i = 0; i < recipe.columns.size(); ++i) {
    const auto* const text = std::get_if<TextColumn>(&recipe.columns[i].reading);
    if (text == nullptr) continue;
    texts_.push_back({.column = i,
                      .words = TextWords({.column = recipe.columns[i].name,
                                          .hash_bits = recipe.hash_bits,
                                          .ngrams = recipe.ngrams,
                                          .has_char_ngrams = recipe.has_char_ngrams,
                                          .spelling = recipe.find_spelling_rules(i),
                                          .keeps_digits = text->keeps_digits})});
  }
}

std::span<const TextParts> WordSplitter::split(const RowBatch& rows, std::size_t row,
                                               std::span<const std::uint32_t> labels,
                                               std::span<const double> contributions) {
  const std::size_t score_count = model_.is_regression() ? 1 : labels.size();
  if (score_count == 0) return {};

  for (Text& text : texts_) {
    text.words.read((*rows.texts)[text.column][row]);
    const std::span<const FeatureEntry> features = (*rows.term_entries)[text.column].row(row);
    text.features.assign(features.begin(), features.end());
    std::ranges::sort(text.features, {}, &FeatureEntry::feature);
  }

  results_.resize(score_count * texts_.size());
  auto result = results_.begin();
  for (std::size_t i = 0; i < score_count; ++i) {
    const auto label = model_.is_regression() ? std::nullopt : std::optional(labels[i]);
    for (const Text& text : texts_) explain(text, label, contributions, *result++);
  }
  return results_;
}

/// Sets `parts` to the words of `text` for the class `label`.
void WordSplitter::explain(const Text& text, std::optional<std::uint32_t> label,
                           std::span<const double> contributions, TextParts& parts) {
  const std::size_t output = model_.output_count() > 1 ? *label : 0;
  const double sign = model_.is_binary() && label == 1U ? -1.0 : 1.0;
  sum_parts_by_word(text, output, sign);
  select_words(text.words, parts.words);

  parts.label = label;
  parts.contribution = terms_.find_contribution(text.column);
  parts.rest = sign * contributions[output * terms_.names().size() + parts.contribution];
  for (const WordPart& word : parts.words) parts.rest -= word.part;
  parts.rest += 0.0;  // Turns −0 into 0.
}

/// Sets `word_parts_` for the score `output`, multiplied by `sign`.
void WordSplitter::sum_parts_by_word(const Text& text, std::size_t output, double sign) {
  const std::uint32_t first_hashed = terms_.layout().features().first_hashed;
  word_parts_.assign(text.words.word_count(), 0.0);

  // The features and the terms both ascend by bucket.
  const std::span<const TextWords::Term> terms = text.words.terms();
  auto first = terms.begin();
  for (const auto [feature, value] : text.features) {
    const std::uint32_t bucket = feature - first_hashed;
    while (first != terms.end() && first->bucket < bucket) ++first;
    auto last = first;
    while (last != terms.end() && last->bucket == bucket) ++last;

    const double amount = sign * value * terms_.find_weight(feature, output);
    const auto occurrences = static_cast<double>(last - first);
    for (; first != last; ++first) word_parts_[first->word] += amount / occurrences;
  }
}

/// Sets `selected` to the `words` with the largest positive and negative `word_parts_`.
void WordSplitter::select_words(const TextWords& words, std::vector<WordPart>& selected) {
  ranking_.clear();
  for (std::uint32_t word = 0; word < word_parts_.size(); ++word) {
    if (word_parts_[word] != 0.0) ranking_.push_back(word);
  }
  std::ranges::sort(ranking_, {},
                    [this](std::uint32_t word) { return std::pair(-word_parts_[word], word); });

  selected.clear();
  for (std::size_t rank = 0; rank < ranking_.size(); ++rank) {
    const std::uint32_t word = ranking_[rank];
    const double part = word_parts_[word];
    const std::size_t stronger_words = part > 0.0 ? rank : ranking_.size() - 1 - rank;
    if (stronger_words >= count_) continue;
    selected.push_back({words.name(word), part, words.find_spans(word)});
  }
}

}  // namespace hogwild::sgd
