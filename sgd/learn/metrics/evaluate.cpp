#include "sgd/learn/metrics/evaluate.hpp"

#include <Eigen/Core>
#include <algorithm>
#include <cassert>
#include <cmath>
#include <limits>
#include <vector>

#include "sgd/base/parallel.hpp"
#include "sgd/learn/kernels/row_products.hpp"

namespace hogwild::sgd {
namespace {

/// The partial results for one chunk of rows.
struct ScoreSums {
  std::uint64_t correct = 0;
  double loss = 0.0;
  double weight = 0.0;  ///< The total sample weight of the rows.
  RegressionAccumulator regression{};

  void add_loss(double row_loss, double row_weight) {
    loss += row_weight * row_loss;
    weight += row_weight;
  }
};

/// Evaluates chunks of rows, and treats two classes as a single label. Not thread-safe.
class RowEvaluator {
 public:
  RowEvaluator(const Weights& weights, const TrainingRows& rows, Loss loss,
               std::span<const ClassWeight> class_weight, DecisionRule decision)
      : weights_(weights),
        rows_(rows),
        loss_(loss),
        class_weight_(class_weight),
        decision_(decision),
        is_multiclass_(rows.output_count() > 1 && !rows.labels().is_multilabel()),
        counts_(is_multiclass_ ? 0 : rows.output_count() + rows.labels().unseen().size()) {}

  ScoreSums evaluate(std::uint64_t first, std::uint64_t last) {
    ScoreSums chunk{.regression = RegressionAccumulator(weights_.bias[0])};
    const auto add_row = [&](std::uint64_t row, std::span<const double> scores) {
      score_ = scores;
      const auto weight =
          static_cast<double>(rows_.weights().empty() ? 1.0F : rows_.weights()[row]);
      if (is_regression(loss_)) {
        const auto target = static_cast<double>(rows_.target(row));
        const double unit = weights_.unit;
        chunk.add_loss(unit * unit * residual_loss(loss_, (target - score_[0]) / unit), weight);
        chunk.regression.add(target, score_[0]);
        return;
      }
      const auto positives = positive_outputs(rows_, row);
      chunk.add_loss(is_multiclass_ ? multiclass_loss(positives) : binary_losses(positives),
                     weight);
      chunk.correct +=
          (is_multiclass_ ? is_best_class(positives) : count_predictions(positives)) ? 1U : 0U;
    };
    RowScorer(weights_.w, weights_.bias).for_each_row(rows_, first, last, add_row);
    return chunk;
  }

  /// Returns the counts of each output, followed by each unseen label. Empty for multiclass data.
  [[nodiscard]] std::span<const LabelCounts> counts() const { return counts_; }

 private:
  /// Returns the multiclass loss of the current row: the softmax loss, or the hinge loss described
  /// at one_vs_rest_weight(). A class that did not occur in training has the score 0.
  [[nodiscard]] double multiclass_loss(std::span<const std::uint32_t> positives) const {
    const std::size_t true_class = positives.empty() ? score_.size() : positives[0];
    const bool is_known = true_class < score_.size();
    const double score = is_known ? score_[true_class] : 0.0;
    double best_other = -std::numeric_limits<double>::infinity();
    double one_vs_rest = 0.0;
    for (std::size_t c = 0; c < score_.size(); ++c) {
      if (c != true_class) best_other = std::max(best_other, score_[c]);
      if (loss_ == Loss::kLogistic) continue;
      one_vs_rest += loss_value(loss_, c == true_class ? score_[c] : -score_[c]);
    }
    const float weight = is_known ? class_weight_[true_class].positive : 1.0F;
    if (loss_ != Loss::kLogistic) {
      return static_cast<double>(weight) *
             (loss_value(loss_, score - best_other) + one_vs_rest_weight_ * one_vs_rest);
    }
    double others = 0.0;
    for (std::size_t c = 0; c < score_.size(); ++c) {
      if (c != true_class) others += std::exp(score_[c] - best_other);
    }
    return static_cast<double>(weight) * loss_value(loss_, score - best_other - std::log(others));
  }

  /// Returns the sum of the binary losses of all outputs for the current row.
  [[nodiscard]] double binary_losses(std::span<const std::uint32_t> positives) const {
    double sum = 0.0;
    auto next = positives.begin();
    for (std::size_t c = 0; c < score_.size(); ++c) {
      const bool is_positive = next != positives.end() && *next == c;
      if (is_positive) ++next;
      const double loss = loss_value(loss_, is_positive ? score_[c] : -score_[c]);
      sum +=
          static_cast<double>(is_positive ? class_weight_[c].positive : class_weight_[c].negative) *
          loss;
    }
    return sum;
  }

  /// Returns true if the output with the highest score is the row's class.
  [[nodiscard]] bool is_best_class(std::span<const std::uint32_t> positives) const {
    const auto best = std::max_element(score_.begin(), score_.end()) - score_.begin();
    return positives.size() == 1 && positives[0] == static_cast<std::uint64_t>(best);
  }

  /// Adds the current row to the label counts. Returns true if every output is correct.
  bool count_predictions(std::span<const std::uint32_t> positives) {
    std::size_t predicted = 0;
    for (std::size_t c = 0; c < score_.size(); ++c) {
      const bool is_predicted = decision_.is_positive(score_[c]);
      predicted += is_predicted ? 1U : 0U;
      counts_[c].predicted += is_predicted ? 1U : 0U;
    }
    std::size_t true_positives = 0;
    for (const std::uint32_t c : positives) {
      const bool is_found = c < score_.size() && decision_.is_positive(score_[c]);
      true_positives += is_found ? 1U : 0U;
      counts_[c].actual += 1;
      counts_[c].true_positives += is_found ? 1U : 0U;
    }
    return true_positives == predicted && true_positives == positives.size();
  }

  // Fixed after construction.
  const Weights& weights_;
  const TrainingRows& rows_;
  Loss loss_;
  std::span<const ClassWeight> class_weight_;
  DecisionRule decision_;
  bool is_multiclass_;  ///< True if all outputs share one loss.
  double one_vs_rest_weight_ =
      one_vs_rest_weight(weights_.w.size() / weights_.output_count(), weights_.output_count());
  // The scores of the current row.
  std::span<const double> score_;
  // Accumulated over all rows.
  std::vector<LabelCounts> counts_;
};

}  // namespace

std::span<const std::uint32_t> positive_outputs(const TrainingRows& rows, std::uint64_t row) {
  static constexpr std::uint32_t kOnlyOutput = 0;
  if (rows.output_count() > 1) return rows.positives(row);
  return {&kOnlyOutput, rows.target(row) > 0.0F ? 1U : 0U};
}

double compute_f1(const LabelCounts& counts) {
  const std::uint64_t sum = counts.actual + counts.predicted;  // 2·tp + fp + fn
  return sum == 0 ? 0.0
                  : 2.0 * static_cast<double>(counts.true_positives) / static_cast<double>(sum);
}

F1Scores compute_f1(std::span<const LabelCounts> labels) {
  assert(!labels.empty());
  LabelCounts all;
  double sum = 0.0;
  for (const LabelCounts& counts : labels) {
    all += counts;
    sum += compute_f1(counts);
  }
  return {.micro = compute_f1(all), .macro = sum / static_cast<double>(labels.size())};
}

RegressionAccumulator& RegressionAccumulator::operator+=(const RegressionAccumulator& other) {
  if (rows_ == 0) return *this = other;
  rows_ += other.rows_;
  abs_residual_sum_ += other.abs_residual_sum_;
  squared_residual_sum_ += other.squared_residual_sum_;
  label_sum_ += other.label_sum_;
  squared_label_sum_ += other.squared_label_sum_;
  return *this;
}

RegressionScores RegressionAccumulator::scores() const {
  if (rows_ == 0) return {};
  const auto rows = static_cast<double>(rows_);
  const double mean = label_sum_ / rows;
  const double variance = std::max(0.0, squared_label_sum_ / rows - mean * mean);
  return {.rmse = std::sqrt(squared_residual_sum_ / rows),
          .mae = abs_residual_sum_ / rows,
          .r2 = variance > 0.0 ? 1.0 - squared_residual_sum_ / rows / variance : 0.0,
          .mean_rmse = std::sqrt(variance),
          .mean_target = origin_ + mean};
}

Evaluation evaluate(const Weights& weights, const TrainingRows& rows, Loss loss, unsigned threads,
                    std::span<const ClassWeight> class_weight, DecisionRule decision) {
  return evaluate(weights, rows, {0, rows.row_count()}, loss, threads, class_weight, decision);
}

Evaluation evaluate(const Weights& weights, const TrainingRows& rows, RowSpan span, Loss loss,
                    unsigned threads, std::span<const ClassWeight> class_weight,
                    DecisionRule decision) {
  assert(span.first <= span.last && span.last <= rows.row_count());
  assert(weights.output_count() == rows.output_count());
  assert(class_weight.empty() || class_weight.size() == rows.output_count());
  const std::vector<ClassWeight> ones(class_weight.empty() ? rows.output_count() : 0);
  if (class_weight.empty()) class_weight = ones;
  // Chunks are smaller if rows have many outputs, so that the threads stay balanced.
  const std::uint64_t step = std::max<std::uint64_t>(48, 4096 / rows.output_count());
  ScoreSums all;
  std::vector<LabelCounts> counts(rows.output_count() + rows.labels().unseen().size());
  const auto add = [&](std::size_t first, std::size_t last, OrderedTicket& turn) {
    RowEvaluator evaluator(weights, rows, loss, class_weight, decision);
    const ScoreSums chunk = evaluator.evaluate(span.first + first, span.first + last);
    if (!turn.wait()) return Result<void>();
    all.correct += chunk.correct;
    all.loss += chunk.loss;
    all.weight += chunk.weight;
    all.regression += chunk.regression;
    for (std::size_t c = 0; c < evaluator.counts().size(); ++c) counts[c] += evaluator.counts()[c];
    return Result<void>();
  };
  parallel_for_ranges_ordered(span.count(), step, threads, add).value();
  Evaluation total{.rows = span.count(), .correct = all.correct, .weight = all.weight};
  if (all.weight > 0.0) total.mean_loss = all.loss / all.weight;
  if (is_regression(loss)) total.regression = all.regression.scores();
  if (rows.labels().is_multilabel()) total.f1 = compute_f1(counts);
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
  // These are the losses of RowEvaluator if all scores are 0.
  const bool is_multiclass = outputs > 1 && !rows.labels().is_multilabel();
  const double output_loss = is_regression(rule.loss) ? 0.0 : loss_value(rule.loss, 0.0);
  const double multiclass_loss =
      rule.loss == Loss::kLogistic
          ? std::log(outputs)
          : output_loss *
                (1.0 +
                 static_cast<double>(one_vs_rest_weight(rows.feature_count(), outputs)) * outputs);
  const auto row_loss = [&](std::uint64_t row) {
    if (is_regression(rule.loss)) {
      const double unit = rule.target.unit;
      const double residual = static_cast<double>(rows.target(row)) - rule.target.centre;
      return unit * unit * residual_loss(rule.loss, residual / unit);
    }
    double weight = is_multiclass ? 0.0 : all_negative;
    for (const std::uint32_t c : positive_outputs(rows, row)) {
      weight += static_cast<double>(class_weight[c].positive);
      if (!is_multiclass) weight -= static_cast<double>(class_weight[c].negative);
    }
    return weight * (is_multiclass ? multiclass_loss : output_loss);
  };
  double loss = 0.0;
  double total_weight = 0.0;
  for (std::uint64_t row = span.first; row < span.last; ++row) {
    const auto weight = static_cast<double>(rows.weights().empty() ? 1.0F : rows.weights()[row]);
    loss += weight * row_loss(row);
    total_weight += weight;
  }
  return total_weight > 0.0 ? loss / total_weight : 0.0;
}

}  // namespace hogwild::sgd
