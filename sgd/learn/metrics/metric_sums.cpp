#include "sgd/learn/metrics/metric_sums.hpp"

#include <algorithm>
#include <bit>
#include <cmath>

#include "sgd/base/array.hpp"
#include "sgd/base/mix64.hpp"
#include "sgd/learn/metrics/probability.hpp"
#include "sgd/learn/metrics/ranking.hpp"

namespace hogwild::sgd {
namespace {

constexpr double kInfinity = std::numeric_limits<double>::infinity();

template <typename T>
void add_elements(const std::vector<T>& terms, std::vector<T>& sums) {
  sums.resize(std::max(sums.size(), terms.size()));
  for (std::size_t i = 0; i < terms.size(); ++i) sums[i] += terms[i];
}

/// Merges a group of targets into the running mean and scatter Σ (y − mean)² of `sums`. Plain sums
/// of squares would cancel for targets far from 0. Source: Chan, Golub and LeVeque, 1979.
/// REQUIRES: sums.weight already includes the group's total `sample_weight`.
void add_targets(double mean, double scatter, double sample_weight, MetricSums& sums) {
  const double distance = mean - sums.target_mean;
  const double share = sample_weight / sums.weight;
  sums.target_mean += share * distance;
  sums.target_scatter += scatter + (sums.weight - sample_weight) * share * distance * distance;
}

/// Appends `more` to `scores`. Keeps all scores, until they take too much memory.
void append_scores(const ValueSketch& more, unsigned threads, ValueSketch& scores) {
  constexpr std::size_t kMaxExactScores = std::size_t{1} << 20U;  // 16 MiB
  constexpr std::size_t kReducedScores = kMaxExactScores / 16;
  if (scores.size() + more.size() > kMaxExactScores && scores.size() > kReducedScores) {
    reduce_many_scores(scores, kReducedScores, threads);
  }

  // Growing incrementally would copy the scores several times. Untouched pages cost no memory.
  if (scores.size() > kReducedScores) reserve_large(scores, kMaxExactScores);
  scores.insert(scores.end(), more.begin(), more.end());
}

/// Sets the counts of each label. Labels that the model does not know follow the known labels.
void list_labels(const MetricSums& sums, Metrics& metrics) {
  metrics.labels = sums.labels;

  // The keys (true label, predicted class) are sorted, so the entries of a label are adjacent.
  for (const auto& [key, rows] : sums.unseen) {
    const float label = key.first;
    if (metrics.unseen.empty() || metrics.unseen.back() != label) {
      metrics.unseen.push_back(label);
      metrics.labels.emplace_back();
    }
    metrics.labels.back().actual += rows;
  }
}

/// Sets the confusion matrix, unless it is too large. REQUIRES: list_labels() has been called.
void fill_confusion_matrix(const MetricSums& sums, Metrics& metrics) {
  const std::size_t known = sums.labels.size();
  const std::size_t labels = metrics.labels.size();
  if (sums.confusion.empty() || labels > kMaxConfusionClasses) return;

  // The labels that the model knows fill the upper left corner.
  metrics.confusion.resize(labels * labels);
  for (std::size_t i = 0; i < known; ++i) {
    std::copy_n(&sums.confusion[i * known], known, &metrics.confusion[i * labels]);
  }

  // Each unseen label gets an additional row. Both lists of unseen labels are in ascending order.
  std::size_t row = known;
  for (const auto& [key, count] : sums.unseen) {
    const auto [label, predicted] = key;
    if (metrics.unseen[row - known] != label) ++row;
    metrics.confusion[row * labels + predicted] = count;
  }
}

/// Counts a `row` of a binary model in the bin for its `probability` of class 1.
void add_to_probability_bin(const ClassifiedRow& row, double probability,
                            std::vector<ProbabilityBin>& bins) {
  const auto upper_edges = std::span(kProbabilityBinEdges).subspan(1);
  const auto index = std::ranges::lower_bound(upper_edges, probability) - upper_edges.begin();

  bins.resize(kProbabilityBinEdges.size());
  ProbabilityBin& bin = bins[static_cast<std::size_t>(index)];
  bin.rows[row.actual[0]] += row.weight;
  bin.probability_sum += row.weight * probability;
}

/// Returns the errors of a regression. REQUIRES: `sums` has rows.
RegressionScores compute_regression_scores(const MetricSums& sums) {
  RegressionScores scores{
      .rmse = std::sqrt(sums.squared_error / sums.weight),
      .mae = sums.absolute_error / sums.weight,
      .r2 = sums.target_scatter > 0.0 ? 1.0 - sums.squared_error / sums.target_scatter : 0.0,
      .null_rmse = std::sqrt(sums.target_scatter / sums.weight),
      .mean_target = sums.target_mean};

  // A deviance is twice a mean loss. Always predicting the mean target m has the mean loss mean
  // ℓ(y, 0) − ℓ(m, 0); see DevianceSum.
  if (sums.deviance) {
    const double model_loss = sums.loss / sums.weight;
    const double baseline_loss = sums.deviance->at_zero / sums.weight -
                                 evaluate_loss(sums.deviance->loss, sums.target_mean, 0.0).value;
    scores.deviance =
        Deviance{.model = 2.0 * model_loss, .baseline = 2.0 * std::max(0.0, baseline_loss)};
  }
  return scores;
}

}  // namespace

MetricSums MetricSums::create(std::size_t label_count, bool is_multilabel) {
  const bool has_confusion = !is_multilabel && label_count <= kMaxConfusionClasses;
  return {.is_multilabel = is_multilabel,
          .labels = std::vector<LabelCounts>(label_count),
          .confusion = std::vector<double>(has_confusion ? label_count * label_count : 0)};
}

void MetricSums::add_labels(const ClassifiedRow& row) {
  ++rows;
  weight += row.weight;
  for (const std::uint32_t c : row.predicted) labels[c].predicted += row.weight;

  // Count the true labels. A hit is a true label that was also predicted.
  std::size_t hits = 0;
  for (const std::uint32_t c : row.actual) {
    const bool is_hit =
        is_multilabel ? std::ranges::binary_search(row.predicted, c) : row.predicted[0] == c;
    hits += is_hit ? 1U : 0U;
    labels[c] += {.actual = row.weight, .true_positives = is_hit ? row.weight : 0.0};
    if (!confusion.empty()) confusion[c * labels.size() + row.predicted[0]] += row.weight;
  }

  // True labels that the model does not know are counted by (label, predicted class).
  for (const float label : row.unseen) {
    unseen[{label, is_multilabel ? 0 : row.predicted[0]}] += row.weight;
  }

  // The row is correct only if its predicted labels are exactly its true labels.
  if (hits == row.predicted.size() && hits == row.actual.size() + row.unseen.size()) {
    correct += row.weight;
  }
}

// Adds `row` to the metrics that need the model's scores, such as the log loss. `outputs` has one
// score per label, or a single score for two classes, and may be overwritten.
void MetricSums::add_scores(const ClassifiedRow& row, std::span<double> outputs,
                            bool has_probabilities) {
  const bool is_unseen_class = !is_multilabel && row.actual.empty();
  if (is_unseen_class) return;

  // Adds −ln(probability of the true answer), clipped so that it stays finite.
  const auto add_log_loss = [&](double probability) {
    log_loss -=
        row.weight * std::log(std::fmax(probability, std::numeric_limits<double>::epsilon()));
    log_loss_weight += row.weight;
  };

  if (is_multilabel) {
    if (!has_probabilities) return;
    // Each label is a binary decision. The true answer has the probability sigmoid(−score) for an
    // absent label, and for a present label too once its score is negated.
    for (const std::uint32_t c : row.actual) outputs[c] = -outputs[c];
    for (const double score : outputs) add_log_loss(sigmoid(-score));
  } else if (outputs.size() == 1) {
    // Two classes also have ranking metrics and a calibration curve. A NaN score ranks last.
    const double score = std::isnan(outputs[0]) ? -kInfinity : outputs[0];
    const double probability = sigmoid(score);
    scores[row.actual[0]].push_back({score, row.weight});
    add_to_probability_bin(row, probability, probability_bins);
    if (has_probabilities) add_log_loss(row.actual[0] == 1 ? probability : sigmoid(-score));
  } else if (has_probabilities) {
    to_probabilities(outputs, /*is_multilabel=*/false);
    add_log_loss(outputs[row.actual[0]]);
  }
}

void MetricSums::add_value(double target, double prediction, double sample_weight) {
  const double residual = target - prediction;
  ++rows;
  weight += sample_weight;
  absolute_error += sample_weight * std::abs(residual);
  squared_error += sample_weight * residual * residual;
  add_targets(target, /*scatter=*/0.0, sample_weight, *this);
}

void MetricSums::add_rate(Loss loss_function, double target, double score, double sample_weight) {
  add_value(target, to_rate(score), sample_weight);
  loss += sample_weight * evaluate_loss(loss_function, target, score).value;
  if (!deviance) deviance = {loss_function};
  deviance->at_zero += sample_weight * evaluate_loss(loss_function, target, 0.0).value;
}

// Gives the row the key (pseudo-random number)/sample_weight. add() keeps the lowest keys.
// Source: priority sampling (Duffield, Lund and Thorup, 2007).
void MetricSums::add_to_sample(double target, double prediction, double sample_weight) {
  // The last bits depend on the instruction set, and must not select other rows.
  const std::uint64_t leading_bits = std::bit_cast<std::uint64_t>(prediction) >> 32U;
  const std::uint64_t hash =
      mix64(rows + mix64(std::bit_cast<std::uint64_t>(target) ^ leading_bits));
  sample.push_back({static_cast<double>(hash) / sample_weight, {target, prediction}});
}

void MetricSums::add(const MetricSums& other, unsigned threads) {
  if (other.rows == 0) return;
  rows += other.rows;
  weight += other.weight;
  loss += other.loss;

  // Add the counts of a classification.
  is_multilabel = other.is_multilabel;
  correct += other.correct;
  add_elements(other.labels, labels);
  add_elements(other.confusion, confusion);
  for (const auto& [key, count] : other.unseen) unseen[key] += count;
  log_loss += other.log_loss;
  log_loss_weight += other.log_loss_weight;
  for (const std::size_t c : {0U, 1U}) append_scores(other.scores[c], threads, scores[c]);
  add_elements(other.probability_bins, probability_bins);

  // Add the errors of a regression.
  absolute_error += other.absolute_error;
  squared_error += other.squared_error;
  if (other.deviance) {
    if (!deviance) deviance = {other.deviance->loss};
    deviance->at_zero += other.deviance->at_zero;
  }
  add_targets(other.target_mean, other.target_scatter, other.weight, *this);

  // Keep the sampled predictions that have the lowest random keys.
  sample.insert(sample.end(), other.sample.begin(), other.sample.end());
  if (sample.size() > kMaxSampledPredictions) {
    std::ranges::nth_element(sample, sample.begin() + kMaxSampledPredictions, {},
                             [](const auto& row) { return row.first; });
    sample.resize(kMaxSampledPredictions);
  }
}

void MetricSums::summarize() {
  sample.clear();
  for (std::vector<WeightedValue>& list : scores) {
    reduce_to_quantiles(list, kMaxSummaryScores);
    std::ranges::sort(list, {}, &WeightedValue::value);  // Hides the order of the rows.
  }
}

Metrics compute_metrics(MetricSums sums, std::size_t positive, unsigned threads) {
  if (sums.rows == 0) return {};

  Metrics metrics{.rows = sums.rows,
                  .weight = sums.weight,
                  .correct = sums.correct,
                  .mean_loss = sums.loss / sums.weight,
                  .is_multilabel = sums.is_multilabel,
                  .probability_bins = std::move(sums.probability_bins),
                  .positive = positive};

  list_labels(sums, metrics);
  fill_confusion_matrix(sums, metrics);
  if (metrics.is_binary()) {
    // The scores favour class 1.
    const RankingMetrics ranking =
        measure_ranking(std::move(sums.scores[positive]), std::move(sums.scores[1 - positive]),
                        /*are_reversed=*/positive == 0, threads);
    if (ranking.roc_auc) metrics.roc_auc = *ranking.roc_auc;
    if (ranking.average_precision) metrics.average_precision = *ranking.average_precision;
  }
  if (sums.log_loss_weight > 0.0) metrics.log_loss = sums.log_loss / sums.log_loss_weight;

  metrics.regression = compute_regression_scores(sums);
  for (const auto& [key, value] : sums.sample) metrics.predictions.push_back(value);
  return metrics;
}

}  // namespace hogwild::sgd
