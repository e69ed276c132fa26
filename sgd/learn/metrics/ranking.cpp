#include "sgd/learn/metrics/ranking.hpp"

#include <algorithm>
#include <boost/sort/pdqsort/pdqsort.hpp>
#include <cmath>
#include <limits>
#include <numbers>
#include <numeric>
#include <span>
#include <vector>

#include "sgd/base/parallel.hpp"

namespace hogwild::sgd {
namespace {

constexpr double kBeyondAllScores = std::numeric_limits<double>::infinity();
/// The size of a block, and the usual size of a range. This many scores fit into the CPU cache.
constexpr std::size_t kScoresPerTask = std::size_t{1} << 14U;

void sort_scores(std::span<WeightedValue> scores) {
  boost::sort::pdqsort_branchless(
      scores.begin(), scores.end(),
      [](WeightedValue a, WeightedValue b) { return a.value < b.value; });
}

/// Returns ascending values that divide `scores` into ranges of about kScoresPerTask.
std::vector<double> choose_score_bounds(const ValueSketch& scores) {
  constexpr std::size_t kSamplesPerRange = 16;
  ValueSketch sample;
  for (std::size_t i = 0; i < scores.size(); i += kScoresPerTask / kSamplesPerRange) {
    sample.push_back(scores[i]);
  }
  sort_scores(sample);

  std::vector<double> bounds;
  for (std::size_t i = kSamplesPerRange; i < sample.size(); i += kSamplesPerRange) {
    bounds.push_back(sample[i].value);
  }
  return bounds;
}

/// Divides scores into ranges without copying them. It sorts each block of the scores in place, so
/// that a range consists of one slice of each block. Equal scores are in the same range.
class ScoreRanges {
 public:
  /// Each range but the first starts at one of the ascending `bounds`. Both spans must stay valid.
  ScoreRanges(std::span<WeightedValue> scores, std::span<const double> bounds, unsigned threads)
      : scores_(scores), bounds_(bounds), weights_(bounds.size() + 1) {
    parallel_for_ranges(scores.size(), kScoresPerTask, threads,
                        [&](std::size_t first, std::size_t last) {
                          sort_scores(scores.subspan(first, last - first));
                        });
    parallel_for(size(), threads, [this](std::size_t range) {
      double sum = 0.0;
      for_each(range, [&sum](WeightedValue score) { sum += score.weight; });
      weights_[range] = sum;
    });
  }

  [[nodiscard]] std::size_t size() const { return weights_.size(); }
  /// Returns the total sample weight of `range`.
  [[nodiscard]] double weight(std::size_t range) const { return weights_[range]; }
  /// Returns the total sample weight of `range` and all higher ranges.
  [[nodiscard]] double weight_from(std::size_t range) const {
    const auto higher = std::span(weights_).subspan(range);
    return std::accumulate(higher.begin(), higher.end(), 0.0);
  }

  /// Returns the scores of `range` in ascending order. Most equal scores are merged.
  [[nodiscard]] ValueSketch list(std::size_t range) const {
    ValueSketch scores;
    for_each(range, [&scores](WeightedValue score) {
      if (scores.empty() || scores.back().value != score.value) {
        scores.push_back({score.value, 0.0});
      }
      scores.back().weight += score.weight;
    });
    sort_scores(scores);
    return scores;
  }

 private:
  void for_each(std::size_t range, const auto& visit) const {
    const double low = range == 0 ? -kBeyondAllScores : bounds_[range - 1];
    const bool is_last = range == bounds_.size();
    for (std::size_t first = 0; first < scores_.size(); first += kScoresPerTask) {
      const auto block = scores_.subspan(first, std::min(kScoresPerTask, scores_.size() - first));
      auto score = std::ranges::lower_bound(block, low, {}, &WeightedValue::value);
      for (; score != block.end() && (is_last || score->value < bounds_[range]); ++score) {
        visit(*score);
      }
    }
  }

  std::span<const WeightedValue> scores_;
  std::span<const double> bounds_;
  std::vector<double> weights_;
};

/// Removes the entries that equal `score` from the end of `ascending`, and returns their total
/// sample weight.
double pop_tied_scores(std::vector<WeightedValue>& ascending, double score) {
  double sample_weight = 0.0;
  while (!ascending.empty() && ascending.back().value == score) {
    sample_weight += ascending.back().weight;
    ascending.pop_back();
  }
  return sample_weight;
}

/// The numerators of RankingMetrics.
struct RankingSums {
  double ordered_pairs = 0.0;
  double precision = 0.0;
};

/// Lowers a threshold through the distinct scores of `range`, and counts the rows at or above it.
RankingSums sweep_range(const ScoreRanges& positive, const ScoreRanges& negative,
                        std::size_t range) {
  ValueSketch positive_scores = positive.list(range);
  ValueSketch negative_scores = negative.list(range);
  const auto highest = [](const ValueSketch& scores) {
    return scores.empty() ? -kBeyondAllScores : scores.back().value;
  };

  RankingSums sums;
  double positives = positive.weight_from(range + 1);
  double negatives = negative.weight_from(range + 1);
  while (!positive_scores.empty() || !negative_scores.empty()) {
    const double score = std::max(highest(positive_scores), highest(negative_scores));
    const double tied_positives = pop_tied_scores(positive_scores, score);
    const double tied_negatives = pop_tied_scores(negative_scores, score);

    sums.ordered_pairs += tied_negatives * (positives + tied_positives / 2);
    positives += tied_positives;
    negatives += tied_negatives;
    sums.precision += tied_positives * positives / (positives + negatives);
  }
  return sums;
}

void negate_ranked_scores(ValueSketch& scores, unsigned threads) {
  parallel_for_items(scores.size(), threads, [&](std::size_t i) { scores[i].value *= -1; });
}

}  // namespace

RankingMetrics measure_ranking(ValueSketch positives, ValueSketch negatives, bool are_reversed,
                               unsigned threads) {
  if (are_reversed) {
    negate_ranked_scores(positives, threads);
    negate_ranked_scores(negatives, threads);
  }

  std::vector<double> bounds;
  std::ranges::merge(choose_score_bounds(positives), choose_score_bounds(negatives),
                     std::back_inserter(bounds));
  const ScoreRanges positive(positives, bounds, threads);
  const ScoreRanges negative(negatives, bounds, threads);

  std::vector<RankingSums> parts(positive.size());
  parallel_for(parts.size(), threads,
               [&](std::size_t range) { parts[range] = sweep_range(positive, negative, range); });
  RankingSums sums;
  for (const RankingSums& part : parts) {
    sums.ordered_pairs += part.ordered_pairs;
    sums.precision += part.precision;
  }

  // The totals were added in a different order from the sums, so rounding could give a fraction
  // above 1.
  RankingMetrics metrics;
  const double positive_weight = positive.weight_from(0);
  const double pairs = positive_weight * negative.weight_from(0);
  if (positive_weight > 0.0) {
    metrics.average_precision = std::min(1.0, sums.precision / positive_weight);
  }
  if (pairs > 0.0) metrics.roc_auc = std::min(1.0, sums.ordered_pairs / pairs);
  return metrics;
}

void reduce_to_quantiles(std::vector<WeightedValue>& scores, std::size_t count) {
  if (scores.size() <= count) return;
  sort_scores(scores);
  const double total = measure_moments(scores).weight();

  std::vector<WeightedValue> quantiles;
  double below = 0.0;  // The sample weight of the scores before `next`.
  auto next = scores.begin();
  for (std::size_t i = 1; i <= count; ++i) {
    // Range i ends at the quantile (1 − cos(π·i/count))/2.
    const double angle = std::numbers::pi * static_cast<double>(i) / static_cast<double>(count);
    const double limit = i < count ? total * (1 - std::cos(angle)) / 2 : kBeyondAllScores;

    // A score belongs to the range that holds the middle of its sample weight.
    const auto first = next;
    while (next != scores.end() && below + next->weight / 2 <= limit) {
      below += next->weight;
      ++next;
    }
    if (const std::span range(first, next); !range.empty()) {
      quantiles.push_back({find_weighted_median(range), measure_moments(range).weight()});
    }
  }
  scores = std::move(quantiles);
}

void reduce_many_scores(ValueSketch& scores, std::size_t count, unsigned threads) {
  const std::vector<double> bounds = choose_score_bounds(scores);
  const ScoreRanges ranges(scores, bounds, threads);
  const double total_weight = ranges.weight_from(0);

  std::vector<ValueSketch> parts(ranges.size());
  parallel_for(parts.size(), threads, [&](std::size_t range) {
    parts[range] = ranges.list(range);
    reduce_to_quantiles(parts[range],
                        1 + static_cast<std::size_t>(ranges.weight(range) / total_weight *
                                                     static_cast<double>(count)));
  });

  scores = ValueSketch();  // Unlike clear(), this frees the memory.
  for (const ValueSketch& part : parts) scores.insert(scores.end(), part.begin(), part.end());
}

}  // namespace hogwild::sgd
