#include "sgd/learn/metrics/evaluate.hpp"

#include <Eigen/Core>
#include <algorithm>
#include <cassert>
#include <cmath>
#include <vector>

#include "sgd/base/parallel.hpp"
#include "sgd/learn/kernels/row_products.hpp"
#include "sgd/learn/losses/multiclass.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the loss of a `prediction` under the identity link, whose width has this `unit`.
double evaluate_prediction(Loss loss, double target, double prediction, double unit) {
  return unit * unit * evaluate_loss(loss, 0.0, (prediction - target) / unit).value;
}

/// Returns the loss of a row of the class `label`. Overwrites `scratch`.
double evaluate_class_scores(Loss loss, std::span<const double> scores, std::uint32_t label,
                             double one_vs_rest, std::vector<double>& scratch) {
  scratch.resize(2 * scores.size());
  double value = 0.0;
  const ClassBlock<double> block{.rows = 1,
                                 .classes = scores.size(),
                                 .labels = &label,
                                 .scores = scores.data(),
                                 .one_vs_rest = one_vs_rest,
                                 .values = &value,
                                 .gradients = scratch.data(),
                                 .curvatures = scratch.data() + scores.size()};
  visit_loss(loss, [&]<class LossType>(LossType typed) {
    if constexpr (!LossType::kTraits.is_regression()) evaluate_classes(typed, block);
  });
  return value;
}

/// Scores one chunk of rows, and passes their losses and predictions to a MetricSums.
class ChunkEvaluator {
 public:
  ChunkEvaluator(const Weights& weights, const TrainingRows& rows, const MetricOptions& options)
      : weights_(weights), rows_(rows), options_(options) {
    class_weight_.resize(rows.output_count());
  }

  MetricSums run(std::uint64_t first, std::uint64_t last) && {
    const auto add_row = [&](std::uint64_t row, std::span<double> scores) {
      score_ = scores;
      const double weight = rows_.weight(row);
      if (weight == 0.0) return;
      is_regression(loss_) ? add_value(row, weight) : add_labels(row, weight);
    };
    RowScorer(weights_.w, weights_.bias).for_each_row(rows_.matrix(), first, last, add_row);
    return std::move(sums_);
  }

 private:
  void add_value(std::uint64_t row, double weight) {
    const auto target = static_cast<double>(rows_.target(row));
    if (traits(loss_).has_log_link()) {
      sums_.add_rate(loss_, target, score_[0], weight);
      if (options_.is_detailed) sums_.add_to_sample(target, to_rate(score_[0]), weight);
      return;
    }
    sums_.loss += weight * evaluate_prediction(loss_, target, score_[0], weights_.unit);
    sums_.add_value(target, score_[0], weight);
    if (options_.is_detailed) sums_.add_to_sample(target, score_[0], weight);
  }

  void add_labels(std::uint64_t row, double weight) {
    const auto positives = positive_outputs(rows_, row);
    const bool is_multiclass = score_.size() > 1 && !sums_.is_multilabel;
    sums_.loss += weight * (is_multiclass ? class_loss(positives) : binary_losses(positives));
    row_.weight = weight;
    row_.actual.clear();
    row_.unseen.clear();
    if (score_.size() == 1) {
      row_.actual.push_back(positives.empty() ? 0 : 1);
    } else {
      for (const std::uint32_t c : positives) {
        c < score_.size() ? row_.actual.push_back(c)
                          : row_.unseen.push_back(rows_.labels().unseen()[c - score_.size()]);
      }
    }
    options_.decision.predict(score_, sums_.is_multilabel, row_.predicted);
    sums_.add_labels(row_);
    if (options_.is_detailed) sums_.add_scores(row_, score_, traits(loss_).has_probabilities());
  }

  /// Returns the multiclass loss of the current row. A class that did not occur in training counts
  /// as one more class with the score 0, but has no term in the one-vs-rest sum.
  [[nodiscard]] double class_loss(std::span<const std::uint32_t> positives) {
    const auto classes = static_cast<std::uint32_t>(score_.size());
    if (!positives.empty() && positives[0] < classes) {
      return static_cast<double>(class_weight_[positives[0]].positive) *
             evaluate_class_scores(loss_, score_, positives[0], one_vs_rest_weight_, scratch_);
    }
    std::vector<double> extended(score_.begin(), score_.end());
    extended.push_back(0.0);
    const double own_term = traits(loss_).has_probabilities()
                                ? 0.0
                                : one_vs_rest_weight_ * evaluate_loss(loss_, 1.0, 0.0).value;
    return evaluate_class_scores(loss_, extended, classes, one_vs_rest_weight_, scratch_) -
           own_term;
  }

  /// Returns the sum of the binary losses of all outputs for the current row.
  [[nodiscard]] double binary_losses(std::span<const std::uint32_t> positives) const {
    double sum = 0.0;
    auto next = positives.begin();
    for (std::size_t c = 0; c < score_.size(); ++c) {
      const bool is_positive = next != positives.end() && *next == c;
      if (is_positive) ++next;
      const double loss = evaluate_loss(loss_, is_positive ? 1.0 : -1.0, score_[c]).value;
      sum +=
          static_cast<double>(is_positive ? class_weight_[c].positive : class_weight_[c].negative) *
          loss;
    }
    return sum;
  }

  // Fixed after construction.
  const Weights& weights_;
  const TrainingRows& rows_;
  const MetricOptions& options_;
  Loss loss_ = options_.loss;
  std::vector<ClassWeight> class_weight_{options_.class_weight.begin(),
                                         options_.class_weight.end()};
  double one_vs_rest_weight_ =
      one_vs_rest_weight(weights_.w.size() / weights_.output_count(), weights_.output_count());
  // The current row.
  std::span<double> score_;
  ClassifiedRow row_;
  std::vector<double> scratch_;
  // Accumulated over all rows.
  MetricSums sums_ =
      MetricSums::create(is_regression(loss_) ? 0 : std::max(2U, rows_.output_count()),
                         rows_.labels().is_multilabel());
};

}  // namespace

std::span<const std::uint32_t> positive_outputs(const TrainingRows& rows, std::uint64_t row) {
  static constexpr std::uint32_t kOnlyOutput = 0;
  if (rows.output_count() > 1) return rows.positives(row);
  return {&kOnlyOutput, rows.target(row) > 0.0F ? 1U : 0U};
}

MetricSums sum_metrics(const Weights& weights, const TrainingRows& rows, RowSpan span,
                       const MetricOptions& options) {
  assert(span.first <= span.last && span.last <= rows.row_count());
  assert(weights.output_count() == rows.output_count());
  assert(options.class_weight.empty() || options.class_weight.size() == rows.output_count());
  // Chunks are smaller if rows have many outputs, so that the threads stay balanced.
  const std::uint64_t step = std::max<std::uint64_t>(48, 4096 / rows.output_count());
  MetricSums total;
  const auto add = [&](std::size_t first, std::size_t last, OrderedTicket& turn) {
    const MetricSums chunk =
        ChunkEvaluator(weights, rows, options).run(span.first + first, span.first + last);
    if (turn.wait()) total += chunk;
    return Result<void>();
  };
  parallel_for_ranges_ordered(span.count(), step, options.threads, add).value();
  return total;
}

double penalty(const Weights& weights, const UpdateRule& rule, double lambda_ratio) {
  const auto w = Eigen::VectorXd::Map(weights.w.data(), std::ssize(weights.w));
  const double unit = rule.target.unit;  // training divides the targets by this unit
  const double l1 = rule.l1 > 0.0 ? rule.l1 * w.lpNorm<1>() : 0.0;
  return rule.loss_scale *
         (rule.lambda * lambda_ratio / 2.0 * w.squaredNorm() / (unit * unit) + l1 / unit);
}

double zero_model_loss(const TrainingRows& rows, RowSpan span, const UpdateRule& rule) {
  const std::uint32_t outputs = rows.output_count();
  std::vector<ClassWeight> class_weight = rule.class_weight;
  class_weight.resize(outputs);
  double all_negative = 0.0;
  for (const ClassWeight weight : class_weight)
    all_negative += static_cast<double>(weight.negative);
  // These are the losses of ChunkEvaluator if all scores are 0.
  const bool is_multiclass = outputs > 1 && !rows.labels().is_multilabel();
  std::vector<double> scratch;
  const double class_loss =
      is_multiclass
          ? evaluate_class_scores(rule.loss, std::vector<double>(outputs), 0,
                                  one_vs_rest_weight(rows.feature_count(), outputs), scratch)
          : evaluate_loss(rule.loss, 1.0, 0.0).value;
  const auto row_loss = [&](std::uint64_t row) {
    if (traits(rule.loss).has_log_link())
      return evaluate_loss(rule.loss, rows.target(row), rule.target.centre).value;
    if (is_regression(rule.loss))
      return evaluate_prediction(rule.loss, rows.target(row), rule.target.centre, rule.target.unit);
    double weight = is_multiclass ? 0.0 : all_negative;
    for (const std::uint32_t c : positive_outputs(rows, row)) {
      weight += static_cast<double>(class_weight[c].positive);
      if (!is_multiclass) weight -= static_cast<double>(class_weight[c].negative);
    }
    return weight * class_loss;
  };
  double loss = 0.0;
  double total_weight = 0.0;
  for (std::uint64_t row = span.first; row < span.last; ++row) {
    const double weight = rows.weight(row);
    loss += weight * row_loss(row);
    total_weight += weight;
  }
  return total_weight > 0.0 ? loss / total_weight : 0.0;
}

}  // namespace hogwild::sgd
