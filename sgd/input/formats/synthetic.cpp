// Generates `synth:rcv1` from a topic model. Each document draws a class, a topic of that class and
// a length, and then draws terms from the topic. Values are tf-idf weights, scaled to unit norm.
#include "sgd/input/formats/synthetic.hpp"

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cmath>
#include <cstddef>
#include <numbers>
#include <numeric>
#include <span>
#include <utility>
#include <vector>

#include "sgd/base/decimal.hpp"
#include "sgd/base/mix64.hpp"
#include "sgd/base/parallel.hpp"

namespace hogwild::sgd {
namespace {

/// The xoshiro256** generator (Blackman and Vigna, 2018), seeded from (seed, stream, index). Each
/// document and topic thus has its own random sequence, whichever thread generates it.
///
/// It must never change, because the rows of `synth:rcv1` depend on it.
class Xoshiro256 {
 public:
  /// REQUIRES: stream < 256, index < 2⁵⁶.
  constexpr Xoshiro256(std::uint64_t seed, std::uint64_t stream, std::uint64_t index) {
    std::uint64_t state = (seed * kGolden) ^ (stream << 56U) ^ index;
    for (std::uint64_t& word : words_) {
      word = mix64(state);  // adds kGolden first: an output of splitmix64
      state += kGolden;
    }
  }

  /// Returns 64 random bits.
  constexpr std::uint64_t next() {
    const std::uint64_t result = std::rotl(words_[1] * 5U, 7) * 9U;
    const std::uint64_t shifted = words_[1] << 17U;
    words_[2] ^= words_[0];
    words_[3] ^= words_[1];
    words_[1] ^= words_[2];
    words_[0] ^= words_[3];
    words_[2] ^= shifted;
    words_[3] = std::rotl(words_[3], 45);
    return result;
  }
  /// Returns a uniform multiple of 2⁻⁵³ in [0, 1).
  constexpr double uniform() { return static_cast<double>(next() >> 11U) * 0x1p-53; }
  /// Returns a uniform integer in [0, n). REQUIRES: n > 0.
  constexpr std::uint64_t below(std::uint64_t n) {
    __extension__ using Wide = unsigned __int128;
    return static_cast<std::uint64_t>((static_cast<Wide>(next()) * n) >> 64U);
  }
  /// Returns a standard normal variate, using two uniform variates (Box and Muller, 1958).
  double gauss() {
    const double radius = std::sqrt(-2.0 * std::log(1.0 - uniform()));
    return radius * std::cos(2.0 * std::numbers::pi * uniform());
  }

 private:
  static constexpr std::uint64_t kGolden = 0x9e3779b97f4a7c15U;

  std::array<std::uint64_t, 4> words_{};
};

/// Samples indices from a discrete distribution in O(1), by the alias method (Vose, 1991).
class AliasTable {
 public:
  /// Creates a table that draws index i with a probability proportional to frequencies[i].
  ///
  /// A draw picks one of n equally likely columns, and then either that column's own index or its
  /// alias. The constructor distributes the probability mass so that each column is exactly full.
  /// REQUIRES: there is at least one frequency, and all are positive and finite.
  explicit AliasTable(std::span<const double> frequencies)
      : columns_(frequencies.size(), {.probability = 1.0F, .alias = 0}) {
    const auto size = static_cast<std::uint32_t>(frequencies.size());
    const double sum = std::accumulate(frequencies.begin(), frequencies.end(), 0.0);

    // Scale the frequencies to a mean of 1, which is the capacity of a column.
    std::vector<double> filled(size);
    std::vector<std::uint32_t> small;
    std::vector<std::uint32_t> large;
    for (std::uint32_t i = 0; i < size; ++i) {
      filled[i] = frequencies[i] * static_cast<double>(size) / sum;
      if (filled[i] < 1.0) {
        small.push_back(i);
      } else {
        large.push_back(i);
      }
    }

    // Top up each underfull column from an overfull column, which becomes its alias.
    while (!small.empty() && !large.empty()) {
      const std::uint32_t underfull = small.back();
      const std::uint32_t overfull = large.back();
      small.pop_back();
      columns_[underfull] = {.probability = static_cast<float>(filled[underfull]),
                             .alias = overfull};

      filled[overfull] -= 1.0 - filled[underfull];
      if (filled[overfull] < 1.0) {
        large.pop_back();
        small.push_back(overfull);
      }
    }
  }

  /// Returns the index that the 64 random `bits` select.
  [[nodiscard]] std::uint32_t draw(std::uint64_t bits) const {
    // The upper 32 bits pick the column, and the lower 32 bits give a uniform number from 0 to 1.
    const auto column = static_cast<std::uint32_t>(((bits >> 32U) * columns_.size()) >> 32U);
    const float coin = static_cast<float>(static_cast<std::uint32_t>(bits)) * 0x1p-32F;
    const Column& at = columns_[column];
    return coin < at.probability ? column : at.alias;
  }

 private:
  struct Column {
    float probability;  ///< chance of the column's own index rather than `alias`
    std::uint32_t alias;
  };
  std::vector<Column> columns_;
};

// The parameters of the topic model. kTerms and kCalibrationRows are RCV1's number of features and
// the size of its smaller split. Changing any parameter changes the data set.
constexpr std::uint32_t kTerms = 47'236;
constexpr std::uint32_t kTopics = 50;
constexpr std::uint64_t kCalibrationRows = 23'149;
constexpr double kTopicSpread = 0.7;    // standard deviation of a topic effect
constexpr double kEffectDensity = 0.2;  // fraction of terms that depend on the class
constexpr double kEffectSize = 1.0;     // standard deviation of a class effect
constexpr double kLabelFlip = 0.04;     // probability that a label contradicts the topic
constexpr double kPositive = 0.474;     // probability of a topic of the positive class
constexpr double kRepeat = 0.35;        // probability of each additional occurrence of a term
constexpr std::uint32_t kMaxRepeats = 50;

// Ids of the random streams. The first three generate documents.
constexpr std::uint64_t kTrainStream = 0;
constexpr std::uint64_t kTestStream = 1;
constexpr std::uint64_t kCalibrationStream = 2;
constexpr std::uint64_t kIdStream = 10;
constexpr std::uint64_t kTopicStream = 11;
constexpr std::uint64_t kEffectStream = 12;

/// A set of features, stored as a two-level bitmap, that can be iterated in ascending order. For 76
/// features, this is three times as fast as sorting. Not thread-safe.
class FeatureSet {
 public:
  /// Adds `feature`. Returns false if it was already present.
  bool insert(std::uint32_t feature) {
    const std::uint64_t bit = std::uint64_t{1} << (feature % 64);
    summary_[feature / 4096] |= std::uint64_t{1} << (feature / 64 % 64);

    std::uint64_t& word = words_[feature / 64];
    const bool is_new = (word & bit) == 0;
    word |= bit;
    return is_new;
  }

  /// Calls visit(feature) for each feature in ascending order, and empties the set.
  template <class Visit>
  void drain(const Visit& visit) {
    // Clears `bits`, the word number `index` of a bitmap, and runs call(position) for each set bit.
    const auto drain_word = [](std::uint64_t& bits, std::uint32_t index, const auto& call) {
      for (auto left = std::exchange(bits, 0); left != 0; left &= left - 1) {
        call(index * 64 + static_cast<std::uint32_t>(std::countr_zero(left)));
      }
    };

    for (std::uint32_t high = 0; high < summary_.size(); ++high) {
      drain_word(summary_[high], high, [&](std::uint32_t i) { drain_word(words_[i], i, visit); });
    }
  }

 private:
  std::array<std::uint64_t, kTerms / 64 + 1> words_{};      ///< One bit per feature.
  std::array<std::uint64_t, kTerms / 4096 + 1> summary_{};  ///< One bit per nonzero word.
};

/// The log of the factor by which each of the two classes changes a term's frequency.
using ClassEffect = std::array<float, 2>;

/// Returns the expected occurrences per document of each term, by frequency rank. They derive from
/// the fraction of documents that contain the term, interpolated between knots on a log-log scale.
std::vector<double> term_intensities() {
  // The term with the rank kRank[k] occurs in the fraction kFraction[k] of the documents.
  constexpr std::array kRank{1.,   2.,  5.,  10., 20., 50., 100.,  200.,
                             500., 1e3, 2e3, 5e3, 1e4, 2e4, 47236.};
  constexpr std::array kFraction{.56,   .43,  .38,   .29,   .247,  .164,   .1205, .0765,
                                 .0375, .018, .0066, .0015, .0004, .00011, .00004};

  std::vector<double> intensities(kTerms);
  std::size_t knot = 0;
  for (std::uint32_t i = 0; i < kTerms; ++i) {
    const double rank = i + 1.0;
    while (knot + 2 < kRank.size() && rank > kRank[knot + 1]) ++knot;

    // Interpolate log(fraction) linearly in log(rank). `along` goes from 0 to 1 between two knots.
    const auto log_step = [knot](const auto& knots) {
      return std::log(knots[knot + 1]) - std::log(knots[knot]);
    };
    const double along = (std::log(rank) - std::log(kRank[knot])) / log_step(kRank);
    const double probability = std::exp(std::log(kFraction[knot]) + along * log_step(kFraction));

    // A Poisson count with the mean λ is positive with the probability p = 1 − e^−λ. Solve for λ.
    intensities[i] = -std::log(1.0 - probability);
  }
  return intensities;
}

/// Returns a random feature for each frequency rank, because real ids are not sorted by frequency.
std::vector<std::uint32_t> shuffled_features(std::uint64_t seed) {
  std::vector<std::uint32_t> features(kTerms);
  std::iota(features.begin(), features.end(), 0U);
  Xoshiro256 random(seed, kIdStream, 0);
  for (std::uint32_t i = kTerms - 1; i > 0; --i) {
    std::swap(features[i], features[random.below(i + 1)]);
  }
  return features;
}

/// Draws the class effects of each term, by frequency rank. Most terms have the effect 0.
std::vector<ClassEffect> class_effects(std::uint64_t seed) {
  std::vector<ClassEffect> effects(kTerms);
  Xoshiro256 random(seed, kEffectStream, 0);
  for (ClassEffect& effect : effects) {
    const double chance = random.uniform();
    const double first = random.gauss();
    const double second = random.gauss();
    if (chance >= kEffectDensity) continue;
    effect = {static_cast<float>(kEffectSize * first), static_cast<float>(kEffectSize * second)};
  }
  return effects;
}

/// Returns the distribution of the terms of `topic`, by frequency rank.
///
/// A term's frequency is its intensity times two log-normal factors, one for the topic and one for
/// the topic's class. Each factor has the form exp(σ·z − σ²/2) with a standard normal z, so the
/// factor has the mean 1.
AliasTable topic_table(std::uint64_t seed, std::uint32_t topic, std::span<const double> intensities,
                       std::span<const ClassEffect> effects) {
  const std::size_t topic_class = topic >= kTopics / 2 ? 1 : 0;
  std::vector<double> frequencies(kTerms);
  Xoshiro256 random(seed, kTopicStream, topic);
  for (std::uint32_t i = 0; i < kTerms; ++i) {
    const double effect = static_cast<double>(effects[i][topic_class]);
    const double effect_correction = effect != 0.0 ? kEffectSize * kEffectSize / 2.0 : 0.0;
    const double log_topic_factor =
        kTopicSpread * random.gauss() - kTopicSpread * kTopicSpread / 2.0;
    frequencies[i] = intensities[i] * std::exp(log_topic_factor + effect - effect_correction);
  }
  return AliasTable(frequencies);
}

/// The topic model that all documents with the same seed share.
struct Corpus {
  std::vector<AliasTable> topics;
  std::vector<std::uint32_t> feature_by_rank;
};

/// Draws the topic model for `seed`.
Corpus make_corpus(std::uint64_t seed, unsigned threads) {
  const std::vector<double> intensities = term_intensities();
  const std::vector<ClassEffect> effects = class_effects(seed);

  // An AliasTable cannot be empty, so the topics start as placeholders with a single outcome.
  const double one = 1.0;
  Corpus corpus{.topics = std::vector<AliasTable>(kTopics, AliasTable(std::span(&one, 1))),
                .feature_by_rank = shuffled_features(seed)};
  parallel_for(kTopics, threads, [&](std::size_t topic) {
    corpus.topics[topic] =
        topic_table(seed, static_cast<std::uint32_t>(topic), intensities, effects);
  });
  return corpus;
}

/// A document whose label, topic and length have been drawn. `random` then draws its terms.
struct DocumentDraft {
  Xoshiro256 random;
  float label;
  std::uint32_t topic;
  std::size_t terms;  ///< the number of distinct terms
};

/// Draws the label, the topic and the length of the document number `index` of `stream`.
DocumentDraft begin_document(std::uint64_t seed, std::uint64_t stream, std::uint64_t index) {
  // The upper half of the topics belongs to the positive class.
  Xoshiro256 random(seed, stream, index);
  const bool is_positive = random.uniform() < kPositive;
  const bool is_flipped = random.uniform() < kLabelFlip;
  const std::uint64_t topic = random.below(kTopics / 2) + (is_positive ? kTopics / 2 : 0);

  // Lengths are log-normal, with the mean 62.6 · exp(0.62² / 2) ≈ 76, as in RCV1.
  constexpr double kMedianLength = 62.6;
  constexpr double kLogLengthDeviation = 0.62;
  const double length =
      std::round(std::exp(std::log(kMedianLength) + kLogLengthDeviation * random.gauss()));
  return {.random = random,
          .label = is_positive != is_flipped ? 1.0F : -1.0F,
          .topic = static_cast<std::uint32_t>(topic),
          .terms = static_cast<std::size_t>(std::clamp(length, 6.0, 600.0))};
}

/// Draws `document.terms` distinct terms, and calls add(feature, occurrences) for each. `seen` must
/// be empty on entry, and holds the drawn features on return.
template <class Add>
void draw_terms(DocumentDraft& document, const Corpus& corpus, FeatureSet& seen, const Add& add) {
  const AliasTable& table = corpus.topics[document.topic];
  for (std::size_t drawn = 0; drawn < document.terms;) {
    const std::uint32_t rank = table.draw(document.random.next());
    const std::uint32_t feature = corpus.feature_by_rank[rank];
    const bool is_new = seen.insert(feature);
    if (!is_new) continue;

    // The number of occurrences has a geometric distribution.
    std::uint32_t times = 1;
    while (times < kMaxRepeats && document.random.uniform() < kRepeat) ++times;
    add(feature, times);
    ++drawn;
  }
}

/// Returns the inverse document frequency of each feature in the calibration documents.
std::vector<float> inverse_frequencies(const Corpus& corpus, std::uint64_t seed, unsigned threads) {
  constexpr std::size_t kStep = 512;

  // Generate the documents, and count how many of them contain each feature.
  std::vector<std::uint32_t> frequency(kTerms);
  parallel_for_ranges(kCalibrationRows, kStep, threads, [&](std::size_t first, std::size_t last) {
    FeatureSet seen;
    for (std::size_t row = first; row < last; ++row) {
      DocumentDraft document = begin_document(seed, kCalibrationStream, row);
      draw_terms(document, corpus, seen, [](std::uint32_t, std::uint32_t) {});
      seen.drain([&](std::uint32_t feature) {
        // Relaxed: only the totals matter, and they are read after the threads have ended.
        std::atomic_ref(frequency[feature]).fetch_add(1, std::memory_order_relaxed);
      });
    }
  });

  // idf = log(documents / documents with the feature). An unseen feature counts as seen once.
  std::vector<float> idf(kTerms);
  for (std::uint32_t feature = 0; feature < kTerms; ++feature) {
    const double documents = std::max(1.0, static_cast<double>(frequency[feature]));
    idf[feature] = static_cast<float>(std::log(static_cast<double>(kCalibrationRows) / documents));
  }
  return idf;
}

/// Generates the rows of one split. Thread safety: const members may be called from any thread.
class SyntheticRowGenerator {
 public:
  /// Draws the topic model for `seed`, and calibrates the tf-idf values.
  SyntheticRowGenerator(std::uint64_t seed, DataSplit split, unsigned threads)
      : seed_(seed),
        stream_(split == DataSplit::kTrain ? kTrainStream : kTestStream),
        corpus_(make_corpus(seed, threads)),
        idf_(inverse_frequencies(corpus_, seed, threads)) {
    for (std::uint32_t times = 1; times <= kMaxRepeats; ++times) {
      term_frequency_[times] = 1.0F + static_cast<float>(std::log(static_cast<double>(times)));
    }
  }

  /// Returns the rows [first, last).
  [[nodiscard]] RowBatch generate(std::size_t first, std::size_t last) const {
    // Draw the lengths of all documents first, so that the matrix needs only one allocation.
    std::vector<DocumentDraft> documents;
    std::uint64_t terms = 0;
    for (std::size_t row = first; row < last; ++row) {
      documents.push_back(begin_document(seed_, stream_, row));
      terms += documents.back().terms;
    }
    RowBatch batch{
        .name = "synth:rcv1", .rows = RowMatrix(documents.size(), terms), .lines_before = first};

    FeatureSet seen;
    Array<float> tf_idf(kTerms);
    for (DocumentDraft& document : documents) append_row(document, seen, tf_idf, batch);

    batch.feature_count = std::ranges::max(batch.rows.all_features()) + 1;
    return batch;
  }

 private:
  /// Draws the terms of `document`, and writes it as the next row of `batch`. The empty set `seen`
  /// and `tf_idf`, which has an element for each feature, are scratch space.
  void append_row(DocumentDraft& document, FeatureSet& seen, Array<float>& tf_idf,
                  RowBatch& batch) const {
    double square_sum = 0.0;
    draw_terms(document, corpus_, seen, [&](std::uint32_t feature, std::uint32_t times) {
      tf_idf[feature] = term_frequency_[times] * idf_[feature];
      square_sum += static_cast<double>(tf_idf[feature]) * static_cast<double>(tf_idf[feature]);
    });

    // Write the entries in ascending order of their features.
    const std::size_t row = batch.label.size();
    std::uint64_t entry = batch.rows.starts()[row];
    const std::span values = batch.rows.all_values().subspan(entry, document.terms);
    seen.drain([&](std::uint32_t feature) {
      batch.rows.all_features()[entry] = feature;
      batch.rows.all_values()[entry] = tf_idf[feature];
      ++entry;
    });
    batch.rows.starts()[row + 1] = entry;
    batch.label.push_back(document.label);

    // Scale the row to unit norm. With six digits, its values survive a round trip through text.
    const auto factor = static_cast<float>(1.0 / std::sqrt(square_sum));
    for (float& value : values) value = round_to_six_digits(value * factor);
  }

  std::uint64_t seed_;
  std::uint64_t stream_;
  Corpus corpus_;
  std::vector<float> idf_;  ///< The inverse document frequency of each feature.
  std::array<float, kMaxRepeats + 1> term_frequency_{};  ///< 1 + log(n) for n occurrences.
};

/// The rows of `synth:rcv1`, as a single segment of unknown size.
class SyntheticSource final : public Source {
 public:
  SyntheticSource(std::uint64_t rows, std::uint64_t seed, DataSplit split)
      : rows_(rows), seed_(seed), split_(split) {
    add_segment(0);
  }

  Result<void> read(std::size_t segment, const ReadOptions& options,
                    const BatchSink& sink) override;

 private:
  std::uint64_t rows_;
  std::uint64_t seed_;
  DataSplit split_;
};

Result<void> SyntheticSource::read(std::size_t /*segment*/, const ReadOptions& options,
                                   const BatchSink& sink) {
  constexpr std::size_t kRowsPerBatch = 512;
  const SyntheticRowGenerator generator(seed_, split_, options.threads);
  const auto deliver = [&](std::size_t first, std::size_t last, OrderedTicket& ticket) {
    return sink(generator.generate(first, last), ticket);
  };
  return parallel_for_ranges_ordered(rows_, kRowsPerBatch, options.threads, deliver);
}

}  // namespace

std::unique_ptr<Source> open_synthetic_rcv1(std::uint64_t row_count, std::uint64_t seed,
                                            DataSplit split) {
  return std::make_unique<SyntheticSource>(row_count, seed, split);
}

}  // namespace hogwild::sgd
