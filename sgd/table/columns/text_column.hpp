#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "sgd/table/columns/column_parts.hpp"

namespace hogwild::sgd {

/// The (hash bucket, df) pairs of a sample of texts, sorted by bucket. Other buckets have df = 0.
using DocumentFrequencies = std::vector<std::pair<std::uint32_t, std::uint32_t>>;

/// The inverse document frequencies of the hash buckets, which all text columns share.
///
/// The tf-idf value of a term that occurs tf times is √tf·(ln((1 + N)/(1 + df)) + 1), where df of
/// the N sampled texts have the term. The root keeps repeated words, as in tables or markup, from
/// drowning the rest of a long text. The values of a text are then divided by their Euclidean norm.
///
/// A new text has unseen words where a training text had rare words, and that must not change the
/// values of its other words. Therefore terms with df < 5 do not count in the norm. Repeated rows
/// and hash collisions make rare terms look common, so the squared norm also has a lower limit:
/// half the average of its column.
///
/// A term that the sample lacks is kept, because other training rows may have it: later in the
/// file, on another node, or under --init. It has no effect unless the model has a weight for it.
class TermWeights {
 public:
  /// Creates the weights for a table without text.
  TermWeights() = default;
  /// Creates the weights of 2^hash_bits buckets, from the `frequencies` in `documents` texts.
  TermWeights(const DocumentFrequencies& frequencies, std::uint64_t documents, unsigned hash_bits);

  /// Returns the least norm of a text in a column that has `mean_terms` distinct terms per text.
  [[nodiscard]] float compute_min_norm(double mean_terms) const;
  /// Turns the counts of the distinct `terms` of one text into normalized tf-idf values.
  void weigh(std::span<FeatureEntry> terms, float min_norm) const;

 private:
  std::vector<float> idf_;
  float max_common_idf_ = 0.0F;
  double mean_square_ = 0.0;  ///< The squared idf of a random term of a text, or 0 if it is rare.
};

/// A column of texts, whose terms (see Tokenizer) are hashed, and weighted by TermWeights. Lines of
/// text are one such column without a name. Column describes the members.
struct TextColumn {
  static constexpr ColumnTraits kTraits{.name = "text"};

  double mean_terms = 0.0;  ///< The average number of distinct terms in a text.
  /// True if a value may be a list, such as tokens or the turns of a chat. Only a column that the
  /// user has declared as text allows that, because lists often give the label away.
  bool reads_lists = false;
  /// True if a single digit is a word. It is false only in models that predate this field.
  bool keeps_digits = true;

  [[nodiscard]] std::unique_ptr<ColumnEncoder> make_encoder(const EncoderSetup& setup) const;
  void fit(const ColumnSample& sample, std::uint64_t documents) {
    mean_terms = sample.terms / static_cast<double>(documents);
  }
  void archive(Archive& archive);
  [[nodiscard]] static std::optional<FeatureRole> find_hashed_role() { return FeatureRole::kWord; }

  friend bool operator==(const TextColumn&, const TextColumn&) = default;
};

}  // namespace hogwild::sgd
