#pragma once

// Computes the ranking metrics of a binary classifier, which depend only on the order of its
// scores.
//
// Sorting millions of scores on one thread would take longer than computing them on many threads.
// The scores are therefore partitioned into value ranges, as in a sample sort, and each range is
// sorted and evaluated independently. The only information needed from other ranges is the total
// weight of all higher ranges. The results do not depend on the number of threads.

#include <cstddef>
#include <optional>

#include "sgd/rows/training/value_sketch.hpp"

namespace hogwild::sgd {

/// Measures of how well the scores separate positive from negative rows. Rows are weighted by their
/// sample weights.
struct RankingMetrics {
  /// The fraction of (positive, negative) pairs that are ranked correctly, with ties counted as ½.
  /// Unset unless both classes have rows.
  std::optional<double> roc_auc{};
  /// The precision at each positive row's score, averaged over the positive rows. Unset if there
  /// are no positive rows.
  std::optional<double> average_precision{};
};

/// Computes the ranking metrics from the scores of the positive and the negative rows. Higher
/// scores indicate the positive class, unless `are_reversed` is true.
/// REQUIRES: no score is NaN.
[[nodiscard]] RankingMetrics measure_ranking(ValueSketch positives, ValueSketch negatives,
                                             bool are_reversed, unsigned threads);

/// Replaces groups of similar `scores` with their medians, so that at most `count` remain. As in
/// Dunning's t-digest, the groups are smaller near both ends of the distribution, which matter most
/// for the average precision.
void reduce_to_quantiles(ValueSketch& scores, std::size_t count);

/// A parallel version of reduce_to_quantiles() for inputs with millions of scores. Reduces `scores`
/// to approximately `count` elements.
void reduce_many_scores(ValueSketch& scores, std::size_t count, unsigned threads);

}  // namespace hogwild::sgd
