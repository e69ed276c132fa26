#include "sgd/learn/metrics/metrics.hpp"

#include <algorithm>
#include <bit>
#include <cassert>
#include <cmath>

#include "sgd/base/mix64.hpp"
#include "sgd/base/parallel.hpp"
#include "sgd/learn/kernels/row_products.hpp"

namespace hogwild::sgd {
namespace {

constexpr double kLogLossUnit = 1.0 / (1 << 26);

double ratio(std::uint64_t numerator, std::uint64_t denominator) {
  return denominator == 0 ? 0.0 : static_cast<double>(numerator) / static_cast<double>(denominator);
}

/// Returns the unweighted mean of `metric` over the labels. As in scikit-learn, it omits classes
/// that are neither present nor predicted, except in multilabel data.
template <typename Metric>
double mean_over_labels(const Metrics& metrics, Metric metric) {
  double sum = 0.0;
  std::size_t count = 0;
  for (const LabelCounts& counts : metrics.labels) {
    if (!metrics.is_multilabel && counts.actual + counts.predicted == 0) continue;
    sum += metric(counts);
    ++count;
  }
  return count == 0 ? 0.0 : sum / static_cast<double>(count);
}

void append(std::vector<double>& to, std::vector<double>&& from) {
  if (to.empty()) {
    to = std::move(from);
  } else {
    to.insert(to.end(), from.begin(), from.end());
  }
}

/// Returns the middle scores of up to kMaxScoreQuantiles ranges of the ascending `scores`.
std::vector<float> select_quantiles(const std::vector<double>& scores) {
  std::vector<float> quantiles(std::min(scores.size(), kMaxScoreQuantiles));
  const auto start = [&](std::size_t i) {
    return count_rows_below_quantile(i, quantiles.size(), scores.size());
  };
  for (std::size_t i = 0; i < quantiles.size(); ++i)
    quantiles[i] = static_cast<float>(scores[(start(i) + start(i + 1)) / 2]);
  return quantiles;
}

/// Sets the metrics that follow from the scores of the `positive` and the `negative` rows.
void measure_scores(std::vector<double> positive, std::vector<double> negative, Metrics& metrics) {
  if (positive.empty() && negative.empty()) return;
  std::sort(positive.begin(), positive.end());
  std::sort(negative.begin(), negative.end());
  metrics.score_quantiles = {select_quantiles(negative), select_quantiles(positive)};
  metrics.probability_bins.resize(kProbabilityBinEdges.size());
  const auto upper_edges = std::span(kProbabilityBinEdges).subspan(1);
  const auto highest = [](const std::vector<double>& scores) {
    return scores.empty() ? -std::numeric_limits<double>::infinity() : scores.back();
  };
  RankingAccumulator ranking;
  while (!positive.empty() || !negative.empty()) {
    const double score = std::max(highest(positive), highest(negative));
    const auto take_ties = [score](std::vector<double>& scores) {
      std::uint64_t count = 0;
      for (; !scores.empty() && scores.back() == score; scores.pop_back()) ++count;
      return count;
    };
    const std::uint64_t positives = take_ties(positive);
    const std::uint64_t rows = positives + take_ties(negative);
    ranking.add(static_cast<double>(positives), static_cast<double>(rows - positives));
    const double probability = sigmoid(score);
    const auto bin = std::ranges::lower_bound(upper_edges, probability) - upper_edges.begin();
    metrics.probability_bins[static_cast<std::size_t>(bin)] +=
        {rows, positives, static_cast<double>(rows) * probability};
  }
  metrics.roc_auc = ranking.roc_auc();
  metrics.average_precision = ranking.average_precision();
}

/// Adds one row to `accumulator`. May overwrite `score`.
void add_row_metrics(const TrainingRows& rows, std::uint64_t row, Loss loss, DecisionRule decision,
                     std::span<double> score, MetricsAccumulator& accumulator) {
  const auto positives = positive_outputs(rows, row);
  const auto unseen = [&](std::uint32_t output) {
    return rows.labels().unseen()[output - score.size()];
  };
  const auto add_probability = [&](std::size_t c, bool is_actual) {
    if (loss != Loss::kLogistic) return;
    accumulator.add_probability(sigmoid(is_actual ? score[c] : -score[c]));
  };
  if (score.size() == 1) {
    accumulator.add_prediction(positives.empty() ? 0 : 1, decision.is_positive(score[0]) ? 1 : 0);
    accumulator.add_score(!positives.empty(), score[0]);
    return add_probability(0, !positives.empty());
  }
  if (rows.labels().is_multilabel()) {
    accumulator.add_row();
    auto next = positives.begin();
    for (std::size_t c = 0; c < score.size(); ++c) {
      const bool is_actual = next != positives.end() && *next == c;
      if (is_actual) ++next;
      accumulator.add_label(c, is_actual, score[c] > 0.0);
      add_probability(c, is_actual);
    }
    for (; next != positives.end(); ++next) accumulator.add_unseen_label(unseen(*next));
    return;
  }
  assert(positives.size() == 1);
  const auto best = static_cast<std::uint32_t>(std::ranges::max_element(score) - score.begin());
  if (positives[0] >= score.size()) return accumulator.add_unseen_class(unseen(positives[0]), best);
  accumulator.add_prediction(positives[0], best);
  if (loss != Loss::kLogistic) return;
  to_probabilities(score, false);
  accumulator.add_probability(score[positives[0]]);
}

}  // namespace

std::uint64_t count_rows_below_quantile(std::size_t index, std::size_t count, std::uint64_t rows) {
  const std::uint64_t spare = rows - std::min<std::uint64_t>(rows, count);  // beyond one for each
  return index + spare - spare * (count - index) * (count - index) / (count * count);
}

ProbabilityBin& ProbabilityBin::operator+=(const ProbabilityBin& other) {
  rows += other.rows;
  positives += other.positives;
  probability_sum += other.probability_sum;
  return *this;
}

void RankingAccumulator::add(double positives, double negatives) {
  ordered_pairs_ += negatives * (positives_ + positives / 2);
  positives_ += positives;
  negatives_ += negatives;
  precision_sum_ += positives * positives_ / (positives_ + negatives_);
}

double RankingAccumulator::roc_auc() const {
  const double pairs = positives_ * negatives_;
  return pairs > 0.0 ? ordered_pairs_ / pairs : std::numeric_limits<double>::quiet_NaN();
}

double RankingAccumulator::average_precision() const {
  return positives_ > 0.0 ? precision_sum_ / positives_ : std::numeric_limits<double>::quiet_NaN();
}

void PredictionSample::add(double label, double prediction) {
  key_ = mix64(key_ + std::bit_cast<std::uint64_t>(label + prediction) + 1);
  if (key_ < key_limit_) rows_.push_back({key_, {label, prediction}});
  if (rows_.size() > kMaxSize) shrink();
}

PredictionSample& PredictionSample::operator+=(const PredictionSample& other) {
  key_limit_ = std::min(key_limit_, other.key_limit_);
  rows_.insert(rows_.end(), other.rows_.begin(), other.rows_.end());
  shrink();
  return *this;
}

void PredictionSample::shrink() {
  for (;; key_limit_ /= 2) {
    std::erase_if(rows_, [this](const auto& row) { return row.first >= key_limit_; });
    if (rows_.size() <= kMaxSize) return;
  }
}

std::vector<PredictedValue> PredictionSample::values() const {
  std::vector<PredictedValue> values;
  for (const auto& [key, value] : rows_) values.push_back(value);
  return values;
}

double compute_precision(const LabelCounts& counts) {
  return ratio(counts.true_positives, counts.predicted);
}

double compute_recall(const LabelCounts& counts) {
  return ratio(counts.true_positives, counts.actual);
}

double Metrics::majority_accuracy() const {
  std::uint64_t max_count = 0;
  for (const LabelCounts& counts : labels) max_count = std::max(max_count, counts.actual);
  return ratio(max_count, rows);
}

double Metrics::balanced_accuracy() const {
  double sum = 0.0;
  std::size_t present = 0;
  for (const LabelCounts& counts : labels) {
    if (counts.actual == 0) continue;
    sum += compute_recall(counts);
    ++present;
  }
  return present == 0 ? 0.0 : sum / static_cast<double>(present);
}

double Metrics::accuracy() const {
  std::uint64_t correct = 0;
  for (const LabelCounts& counts : labels) correct += counts.true_positives;
  return ratio(correct, rows);
}

double Metrics::relative_error() const {
  if (rows == 0 || is_multilabel) return 1.0;
  return is_regression() ? 1.0 - regression.r2 : (1.0 - accuracy()) / (1.0 - majority_accuracy());
}

bool Metrics::is_no_better_than_guessing() const {
  if (rows == 0 || is_multilabel || !(relative_error() >= 1.0)) return false;
  return is_regression() || balanced_accuracy() < 1.2 / static_cast<double>(labels.size());
}

double Metrics::macro_precision() const { return mean_over_labels(*this, compute_precision); }

double Metrics::macro_recall() const { return mean_over_labels(*this, compute_recall); }

double Metrics::macro_f1() const {
  return mean_over_labels(*this, [](const LabelCounts& counts) { return compute_f1(counts); });
}

MetricsAccumulator::MetricsAccumulator(std::size_t labels, bool is_multilabel)
    : is_multilabel_(is_multilabel),
      labels_(labels),
      confusion_(is_multilabel || labels > kMaxConfusionClasses ? 0 : labels * labels) {}

void MetricsAccumulator::add_prediction(std::uint32_t actual, std::uint32_t predicted) {
  ++rows_;
  labels_[predicted].predicted += 1;
  if (actual == kNoLabel) return;
  labels_[actual].actual += 1;
  labels_[actual].true_positives += actual == predicted ? 1U : 0U;
  if (!confusion_.empty()) confusion_[actual * labels_.size() + predicted] += 1;
}

void MetricsAccumulator::add_unseen_class(float actual, std::uint32_t predicted) {
  ++rows_;
  labels_[predicted].predicted += 1;
  ++unseen_[{actual, predicted}];
}

void MetricsAccumulator::add_label(std::size_t label, bool is_actual, bool is_predicted) {
  LabelCounts& counts = labels_[label];
  counts.actual += is_actual ? 1U : 0U;
  counts.predicted += is_predicted ? 1U : 0U;
  counts.true_positives += is_actual && is_predicted ? 1U : 0U;
}

void MetricsAccumulator::add_probability(double probability) {
  const double loss = -std::log(std::max(probability, std::numeric_limits<double>::epsilon()));
  // The loss is non-finite only if the score was NaN.
  loss_ += std::isfinite(loss) ? static_cast<std::uint64_t>(std::llround(loss / kLogLossUnit)) : 0;
  ++loss_count_;
}

MetricsAccumulator& MetricsAccumulator::operator+=(MetricsAccumulator&& other) {
  if (labels_.empty()) return *this = std::move(other);
  rows_ += other.rows_;
  for (std::size_t i = 0; i < other.labels_.size(); ++i) labels_[i] += other.labels_[i];
  for (std::size_t i = 0; i < other.confusion_.size(); ++i) confusion_[i] += other.confusion_[i];
  for (const auto& [key, count] : other.unseen_) unseen_[key] += count;
  append(positive_scores_, std::move(other.positive_scores_));
  append(negative_scores_, std::move(other.negative_scores_));
  loss_ += other.loss_;
  loss_count_ += other.loss_count_;
  return *this;
}

Metrics MetricsAccumulator::finish() && {
  Metrics metrics{.rows = rows_, .is_multilabel = is_multilabel_, .labels = std::move(labels_)};
  const std::size_t known = metrics.labels.size();
  for (const auto& [key, count] : unseen_) {
    if (metrics.unseen.empty() || metrics.unseen.back() != key.first) {
      metrics.unseen.push_back(key.first);
      metrics.labels.emplace_back();
    }
    metrics.labels.back().actual += count;
  }
  const std::size_t labels = metrics.labels.size();
  if (!confusion_.empty() && labels <= kMaxConfusionClasses) {
    metrics.confusion.resize(labels * labels);
    for (std::size_t i = 0; i < known; ++i) {
      std::copy_n(&confusion_[i * known], known, &metrics.confusion[i * labels]);
    }
    std::size_t row = known;
    for (const auto& [key, count] : unseen_) {
      if (metrics.unseen[row - known] != key.first) ++row;
      metrics.confusion[row * labels + key.second] = count;
    }
  }
  measure_scores(std::move(positive_scores_), std::move(negative_scores_), metrics);
  if (loss_count_ > 0) {
    metrics.log_loss = static_cast<double>(loss_) * kLogLossUnit / static_cast<double>(loss_count_);
  }
  return metrics;
}

Metrics compute_metrics(const Weights& weights, const TrainingRows& rows, Loss loss,
                        unsigned threads, DecisionRule decision) {
  assert(weights.output_count() == rows.output_count());
  const MetricsAccumulator empty(std::max(2U, rows.output_count()), rows.labels().is_multilabel());
  MetricsAccumulator all = empty;
  const auto add = [&](std::size_t first, std::size_t last, OrderedTicket& turn) {
    MetricsAccumulator accumulator = empty;
    RowScorer(weights.w, weights.bias)
        .for_each_row(rows, first, last, [&](std::uint64_t row, std::span<double> scores) {
          add_row_metrics(rows, row, loss, decision, scores, accumulator);
        });
    if (turn.wait()) all += std::move(accumulator);
    return Result<void>();
  };
  parallel_for_ranges_ordered(rows.row_count(), 1024, threads, add).value();
  return std::move(all).finish();
}

}  // namespace hogwild::sgd
