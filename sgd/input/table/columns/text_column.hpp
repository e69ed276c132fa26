#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "sgd/input/table/columns/column_parts.hpp"

namespace hogwild::sgd {

/// The document frequencies (df) in a sample of texts, as (hash bucket, df) pairs sorted by bucket.
/// Buckets that are not listed have df = 0.
using DocumentFrequencies = std::vector<std::pair<std::uint32_t, std::uint32_t>>;

/// The inverse document frequencies of the hash buckets, which all text columns share.
///
/// The tf-idf value of a term that occurs tf times is √tf·(ln((1 + N)/(1 + df)) + 1), where df of
/// the N sampled texts contain the term. The square root keeps repeated words, as in tables or
/// markup, from dominating a long text. Each text's values are then divided by their Euclidean
/// norm.
///
/// A word that is rare in the training texts is comparable to an unseen word in a new text, so both
/// must have the same effect on the values of the other words. Terms with df < 5 are therefore
/// excluded from the norm. Repeated rows and hash collisions make rare terms look common, so the
/// squared norm also has a lower bound of half the column's average.
///
/// A term that is not in the sample is kept, because it may occur in other training rows: later in
/// the file, on another node, or in a run with --init. It has no effect unless the model has a
/// weight for it.
class TermWeights {
 public:
  /// Creates empty weights, for a table that has no text columns.
  TermWeights() = default;
  /// Computes the weights of 2^hash_bits buckets from the document `frequencies` of a sample.
  /// `documents` is the number of texts in the sample.
  TermWeights(const DocumentFrequencies& frequencies, std::uint64_t documents, unsigned hash_bits);

  /// Returns the lower bound on a text's norm, for a column that averages `mean_terms` distinct
  /// terms per text.
  [[nodiscard]] float compute_min_norm(double mean_terms) const;
  /// Returns true if a text of the sample has a term in `bucket`.
  [[nodiscard]] bool is_sampled(std::uint32_t bucket) const { return idf_[bucket] < unseen_idf_; }
  /// Starts to load the weight of `bucket` into the CPU cache, for a later call of weigh().
  void prefetch(std::uint32_t bucket) const { __builtin_prefetch(&idf_[bucket]); }
  /// Converts term counts to normalized tf-idf values in place. `terms` holds the distinct terms of
  /// one text.
  void weigh(std::span<FeatureEntry> terms, float min_norm) const;

 private:
  std::vector<float> idf_;
  float unseen_idf_ = 0.0F;
  float max_common_idf_ = 0.0F;
  /// The expected squared idf of a term in a text, with rare terms counted as 0.
  double mean_square_ = 0.0;
};

/// A text column. Its terms (see Tokenizer) are hashed, and weighted by TermWeights. Plain text
/// input is treated as a single unnamed text column.
/// See Column for the documentation of the methods.
struct TextColumn {
  static constexpr ColumnTraits kTraits{.name = "text"};

  double mean_terms = 0.0;  ///< The average number of distinct terms in a text.
  /// True if a value may be a list, such as tokens or the turns of a chat. This is only allowed if
  /// the user declared the column as text, because lists often leak the label.
  bool reads_lists = false;
  /// True if a single digit counts as a word. It is false only in models that predate this field.
  bool keeps_digits = true;

  [[nodiscard]] std::unique_ptr<ColumnEncoder> make_encoder(const EncoderSetup& setup) const;
  void fit(const ColumnSample& sample, std::uint64_t documents) {
    mean_terms = sample.terms / static_cast<double>(documents);
  }
  void archive(Archive& archive);
  [[nodiscard]] static bool ignores_empty_values() { return true; }
  /// Returns true if the training texts average at least half a term.
  /// Only then are empty texts counted for a warning.
  [[nodiscard]] bool counts_empty_texts() const { return mean_terms >= 0.5; }
  [[nodiscard]] static std::optional<FeatureRole> find_hashed_role() { return FeatureRole::kWord; }

  friend bool operator==(const TextColumn&, const TextColumn&) = default;
};

}  // namespace hogwild::sgd
