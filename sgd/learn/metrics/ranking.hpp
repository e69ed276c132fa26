#pragma once

// Computes the metrics that depend on the order of the scores of two classes.
//
// Sorting millions of scores on one thread would take longer than predicting them on many. So the
// scores are divided into ranges of their values, as in a sample sort, and each range is sorted and
// measured on its own. A range needs to know only the total weight of the ranges above it. The
// results do not depend on the number of threads.

#include <cstddef>
#include <optional>

#include "sgd/data/training/value_sketch.hpp"

namespace hogwild::sgd {

/// Says how well scores separate positive from negative rows, which count by their sample weights.
struct RankingMetrics {
  /// The share of (positive, negative) pairs in the right order; ties count ½. Needs both classes.
  std::optional<double> roc_auc{};
  /// The mean over the positive rows of the precision at that row's score. Needs a positive row.
  std::optional<double> average_precision{};
};

/// Returns the metrics of the scores of the `positives` and the `negatives`. High scores favour the
/// positive class, unless they `are_reversed`. REQUIRES: no score is NaN.
[[nodiscard]] RankingMetrics measure_ranking(ValueSketch positives, ValueSketch negatives,
                                             bool are_reversed, unsigned threads);

/// Replaces runs of similar `scores` by their medians, so that at most `count` remain. The runs
/// narrow towards both ends, which decide the average precision, as in Dunning's t-digest.
void reduce_to_quantiles(ValueSketch& scores, std::size_t count);

/// Reduces millions of `scores` in the same way to about `count`, on several `threads`.
void reduce_many_scores(ValueSketch& scores, std::size_t count, unsigned threads);

}  // namespace hogwild::sgd
