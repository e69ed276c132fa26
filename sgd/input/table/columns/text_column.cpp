#include "sgd/input/table/columns/text_column.hpp"

#include <algorithm>
#include <cmath>

#include "sgd/input/table/values/term_hasher.hpp"
#include "sgd/rows/io/archive.hpp"

namespace hogwild::sgd {
namespace {

/// The terms of a text are collected up to at least this number before they are summed.
constexpr std::size_t kMinUnsummedTerms = 1U << 19U;

/// A term counts in the norm of a text if this many sampled texts have it. Higher values begin to
/// cost accuracy on real texts.
constexpr std::uint32_t kMinCommonFrequency = 5;
/// The squared norm of a text is at least this share of the average. New words can then inflate an
/// average text by at most √2. A share of 1 costs half a point of accuracy on WordNet's short
/// texts.
constexpr double kMinSquaredNormShare = 0.5;

class TextEncoder final : public ColumnEncoder {
 public:
  TextEncoder(const TextColumn& column, const EncoderSetup& setup)
      : setup_(setup),
        min_norm_(setup.term_weights.compute_min_norm(column.mean_terms)),
        rules_{.column = setup.name,
               .hash_bits = setup.hash_bits,
               .ngrams = setup.ngrams,
               .has_char_ngrams = setup.has_char_ngrams,
               .spelling = setup.spelling,
               .keeps_digits = column.keeps_digits} {}

  /// Adds the normalized tf-idf values of the hashed terms of each text.
  void encode(ColumnInput& input, FeatureBlock& block, NameProposals& names) const override {
    EntryLists& lists = block.add_hashed_lists();
    TermHasher hasher(rules_);
    EntrySorter sorter(setup_.hash_bits);

    std::vector<FeatureEntry> terms;
    const std::string_view colon = setup_.name.empty() ? "" : ":";
    // Summing the terms of a long text in between bounds their memory by the number of buckets.
    const std::size_t max_terms = std::max(kMinUnsummedTerms, std::size_t{2} << setup_.hash_bits);
    const auto add_term = [&](std::uint32_t bucket, auto... name) {
      if (terms.size() == max_terms) [[unlikely]] {
        sorter.sort_and_sum(terms);
      }
      terms.push_back({bucket, 1.0F});
      setup_.term_weights.prefetch(bucket);
      if (names.needs_name(bucket)) names.add(bucket, setup_.index, {setup_.name, colon, name...});
    };

    const std::span<const std::string_view> texts = input.texts();
    for (std::size_t row = 0; row < texts.size(); ++row) {
      terms.clear();
      hasher.for_each(texts[row], add_term);
      sorter.sort_and_sum(terms);
      if (setup_.seen_features && !has_known_term(terms)) {
        input.count(texts[row].empty() ? &UnexpectedValues::empty : &UnexpectedValues::novel, row);
      }
      setup_.term_weights.weigh(terms, min_norm_);

      lists.entries.insert(lists.entries.end(), terms.begin(), terms.end());
      lists.ends.push_back(static_cast<std::uint32_t>(lists.entries.size()));
    }
  }

  void observe(ColumnInput& input, FeatureBlock& /*block*/, ColumnValues& values) const override {
    TermHasher hasher(rules_);
    const auto add_term = [&](std::uint32_t bucket, auto... /*name*/) {
      values.terms.push_back(bucket);
    };

    const std::span<const std::string_view> texts = input.texts();
    for (std::size_t row = 0; row < texts.size(); ++row) {
      if (input.is_trained(row)) hasher.for_each(texts[row], add_term);
      values.term_ends.push_back(static_cast<std::uint32_t>(values.terms.size()));
    }
  }

 private:
  /// Returns true if one of the hashed `terms` occurred in training.
  [[nodiscard]] bool has_known_term(std::span<const FeatureEntry> terms) const {
    return std::ranges::any_of(terms, [this](const FeatureEntry& term) {
      return setup_.term_weights.is_sampled(term.feature) ||
             !setup_.is_unseen(setup_.first_hashed + term.feature);
    });
  }

  const EncoderSetup setup_;
  const float min_norm_;
  const TermRules rules_;
};

}  // namespace

TermWeights::TermWeights(const DocumentFrequencies& frequencies, std::uint64_t documents,
                         unsigned hash_bits) {
  // idf = ln((1 + N)/(1 + df)) + 1, if df of the N texts have the term.
  const auto compute_idf = [texts = static_cast<double>(documents)](double frequency) {
    return static_cast<float>(std::log((1.0 + texts) / (1.0 + frequency)) + 1.0);
  };
  unseen_idf_ = compute_idf(0.0);
  idf_.assign(std::size_t{1} << hash_bits, unseen_idf_);
  max_common_idf_ = compute_idf(kMinCommonFrequency);

  // mean_square_ = Σ df·idf² / Σ df, where only common terms count in the numerator.
  double terms = 0.0;
  double squares = 0.0;
  for (const auto& [bucket, frequency] : frequencies) {
    idf_[bucket] = compute_idf(frequency);
    const double idf = idf_[bucket];
    terms += frequency;
    if (frequency >= kMinCommonFrequency) squares += frequency * idf * idf;
  }
  if (terms > 0.0) mean_square_ = squares / terms;
}

float TermWeights::compute_min_norm(double mean_terms) const {
  return static_cast<float>(std::sqrt(kMinSquaredNormShare * mean_terms * mean_square_));
}

void TermWeights::weigh(std::span<FeatureEntry> terms, float min_norm) const {
  // A branch on the rarity of a term would be unpredictable, so both loops multiply instead. The
  // first marks a rare term by a negative value, which lets the compiler vectorize the second.
  double squares = 0.0;
  for (auto& [bucket, value] : terms) {
    const float idf = idf_[bucket];
    const float weighted = std::sqrt(value) * idf;
    const int is_common = idf <= max_common_idf_ ? 1 : 0;
    squares += is_common * std::pow(double{weighted}, 2);
    value = std::copysign(weighted, max_common_idf_ - idf);
  }

  // Divide by the norm of the common terms. A rare term counts only in its own divisor, so its
  // value is at most 1 and does not affect the other terms. In binary floating point, the divisor
  // √(norm·norm) of a common term is exactly the norm.
  const float norm = std::max(static_cast<float>(std::sqrt(squares)), min_norm);
  for (FeatureEntry& term : terms) {
    const float rare_value = term.value < 0.0F ? term.value : 0.0F;
    term.value = std::abs(term.value) / std::sqrt(norm * norm + rare_value * rare_value);
  }
}

std::unique_ptr<ColumnEncoder> TextColumn::make_encoder(const EncoderSetup& setup) const {
  return std::make_unique<TextEncoder>(*this, setup);
}

void TextColumn::archive(Archive& archive) {
  constexpr double kMaxTerms = 1U << 24U;  // The maximum number of hash buckets.
  archive.field("mean", mean_terms);
  archive.check(mean_terms >= 0.0 && mean_terms <= kMaxTerms);
  if (archive.is_reading() || reads_lists) archive.field("reads_lists", reads_lists);

  // Older models do not have this field. Omitting it on writing preserves their recipe hash.
  if (archive.is_reading()) keeps_digits = false;
  if (archive.is_reading() || keeps_digits) archive.field("keeps_digits", keeps_digits);
}

}  // namespace hogwild::sgd
