#include "sgd/learn/metrics/metrics.hpp"

#include <algorithm>
#include <cmath>
#include <span>

namespace hogwild::sgd {
namespace {

double ratio(double numerator, double denominator) {
  return denominator == 0.0 ? 0.0 : numerator / denominator;
}

/// Returns the unweighted mean of `metric` over the labels. As in scikit-learn, it omits classes
/// that are neither present nor predicted, except in multilabel data.
double mean_over_labels(const Metrics& metrics, double (*metric)(const LabelCounts&)) {
  double sum = 0.0;
  std::size_t count = 0;
  for (const LabelCounts& counts : metrics.labels) {
    if (!metrics.is_multilabel && counts.actual + counts.predicted == 0) continue;
    sum += metric(counts);
    ++count;
  }
  return count == 0 ? 0.0 : sum / static_cast<double>(count);
}

}  // namespace

ProbabilityBin& ProbabilityBin::operator+=(const ProbabilityBin& other) {
  rows[0] += other.rows[0];
  rows[1] += other.rows[1];
  probability_sum += other.probability_sum;
  return *this;
}

double compute_f1(const LabelCounts& counts) {
  return ratio(2 * counts.true_positives, counts.actual + counts.predicted);
}

double compute_precision(const LabelCounts& counts) {
  return ratio(counts.true_positives, counts.predicted);
}

double compute_recall(const LabelCounts& counts) {
  return ratio(counts.true_positives, counts.actual);
}

double Metrics::majority_accuracy() const {
  double max_count = 0.0;
  for (const LabelCounts& counts : labels) max_count = std::max(max_count, counts.actual);
  return ratio(max_count, weight);
}

double Metrics::constant_log_loss() const {
  if (std::isnan(log_loss)) return log_loss;
  const auto known = std::span(labels).first(labels.size() - unseen.size());
  double known_weight = 0.0;
  for (const LabelCounts& counts : known) known_weight += counts.actual;

  const auto term = [](double share) { return share > 0 ? -share * std::log(share) : 0.0; };
  double entropy = 0.0;
  for (const LabelCounts& counts : known) {
    const double share = ratio(counts.actual, is_multilabel ? weight : known_weight);
    entropy += is_multilabel ? term(share) + term(1 - share) : term(share);
  }
  return is_multilabel ? ratio(entropy, static_cast<double>(known.size())) : entropy;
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
  return is_regression() ? std::numeric_limits<double>::quiet_NaN() : ratio(correct, weight);
}

double Metrics::relative_error() const {
  if (rows == 0 || is_multilabel) return 1.0;
  if (const auto& deviance = regression.deviance) {
    return deviance->baseline > 0.0 ? deviance->model / deviance->baseline : 1.0;
  }
  return is_regression() ? 1.0 - regression.r2 : (1.0 - accuracy()) / (1.0 - majority_accuracy());
}

bool Metrics::is_no_better_than_guessing() const {
  if (rows == 0 || is_multilabel || !(relative_error() >= 1.0)) return false;

  // Guessing among L classes has the balanced accuracy 1/L. A model that is 20 % above that detects
  // rare classes, and counts as better.
  return is_regression() || balanced_accuracy() < 1.2 / static_cast<double>(labels.size());
}

double Metrics::macro_precision() const { return mean_over_labels(*this, compute_precision); }

double Metrics::macro_recall() const { return mean_over_labels(*this, compute_recall); }

double Metrics::macro_f1() const { return mean_over_labels(*this, compute_f1); }

double Metrics::micro_f1() const {
  LabelCounts all;
  for (const LabelCounts& counts : labels) all += counts;
  return compute_f1(all);
}

}  // namespace hogwild::sgd
