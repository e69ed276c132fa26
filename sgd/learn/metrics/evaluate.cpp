#include "sgd/learn/metrics/evaluate.hpp"

#include <Eigen/Core>
#include <algorithm>
#include <cassert>
#include <cmath>
#include <vector>

#include "sgd/base/parallel.hpp"
#include "sgd/learn/kernels/block_loss.hpp"
#include "sgd/learn/kernels/row_block.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the outputs for which `row` is positive, in ascending order. With two classes, the
/// result is {0} for a positive row and empty for a negative row.
std::span<const std::uint32_t> positive_outputs(const TrainingRows& rows, std::uint64_t row) {
  static constexpr std::uint32_t kOnlyOutput = 0;
  if (rows.output_count() > 1) return rows.positives(row);
  return {&kOnlyOutput, rows.target(row) > 0.0F ? 1U : 0U};
}

/// Scores one chunk of rows, and passes their losses and predictions to a MetricSums.
class ChunkEvaluator {
 public:
  ChunkEvaluator(const Weights& weights, const TrainingRows& rows, const MetricOptions& options)
      : weights_(weights), rows_(rows), options_(options) {}

  /// Returns the sums of the rows in [first, last), which it scores block by block.
  MetricSums run(std::uint64_t first, std::uint64_t last) && {
    const std::size_t outputs = rows_.output_count();
    const std::size_t block_rows = choose_block_rows(rows_.matrix(), outputs);
    std::vector<double> scores(block_rows * outputs);
    RowBlock<double> block;

    for (; first < last; first += block_rows) {
      const std::size_t count = std::min<std::uint64_t>(block_rows, last - first);
      block.assign(rows_.matrix(), first, count);
      block.score(weights_.w.data(), weights_.bias, scores.data(), weights_.pattern);
      if (options_.adjust_scores) options_.adjust_scores(rows_, {first, first + count}, scores);
      losses_.evaluate(rows_.labels(), first, count, scores.data());

      for (std::size_t i = 0; i < count; ++i) {
        const double sample_weight = rows_.weight(first + i);
        if (sample_weight == 0.0) continue;
        row_scores_ = std::span(scores).subspan(i * outputs, outputs);
        if (is_regression(loss_)) {
          add_value(first + i, sample_weight, losses_.values()[i]);
        } else {
          add_labels(first + i, sample_weight, losses_.values()[i]);
        }
      }
    }
    return std::move(sums_);
  }

 private:
  /// Adds a regression `row`, whose score is in `row_scores_`.
  void add_value(std::uint64_t row, double sample_weight, double loss) {
    const auto target = static_cast<double>(rows_.target(row));
    if (traits(loss_).has_log_link()) {
      sums_.add_rate(loss_, target, row_scores_[0], sample_weight);
      if (options_.is_detailed) sums_.add_to_sample(target, to_rate(row_scores_[0]), sample_weight);
      return;
    }

    sums_.loss += sample_weight * loss;
    sums_.add_value(target, row_scores_[0], sample_weight);
    if (options_.is_detailed) sums_.add_to_sample(target, row_scores_[0], sample_weight);
  }

  /// Stores the true labels of `row` in `row_`, separating labels seen in training from unseen
  /// labels.
  void load_true_labels(std::uint64_t row) {
    const auto positives = positive_outputs(rows_, row);
    const std::size_t outputs = row_scores_.size();
    row_.actual.clear();
    row_.unseen.clear();
    if (outputs == 1) {  // One output decides between the classes 0 and 1.
      row_.actual.push_back(positives.empty() ? 0 : 1);
      return;
    }

    // Labels that the model does not know are numbered after its outputs.
    for (const std::uint32_t c : positives) {
      if (c < outputs) {
        row_.actual.push_back(c);
      } else {
        row_.unseen.push_back(rows_.labels().unseen()[c - outputs]);
      }
    }
  }

  /// Adds a classification `row`, whose scores are in `row_scores_`.
  void add_labels(std::uint64_t row, double sample_weight, double loss) {
    row_.weight = sample_weight;
    load_true_labels(row);

    const bool is_unseen_class = row_.actual.empty() && !sums_.is_multilabel;
    sums_.loss +=
        sample_weight * (is_unseen_class ? losses_.evaluate_unseen_class(row_scores_) : loss);

    options_.decision.predict(row_scores_, sums_.is_multilabel, row_.predicted);
    sums_.add_labels(row_);
    if (options_.is_detailed) {
      sums_.add_scores(row_, row_scores_, traits(loss_).has_probabilities());
    }
  }

  // Fixed after construction.
  const Weights& weights_;
  const TrainingRows& rows_;
  const MetricOptions& options_;
  Loss loss_ = options_.loss;
  // The current block.
  BlockLoss<double> losses_{describe_reported_loss(loss_, weights_.feature_count(), weights_.unit,
                                                   options_.class_weight)};
  // The current row.
  std::span<double> row_scores_;
  ClassifiedRow row_;
  // Accumulated over all rows.
  MetricSums sums_ =
      MetricSums::create(is_regression(loss_) ? 0 : std::max(2U, rows_.output_count()),
                         rows_.labels().is_multilabel());
};

}  // namespace

RowLossOptions describe_reported_loss(Loss loss, std::uint64_t features, double unit,
                                      std::span<const ClassWeight> class_weight) {
  return {.loss = loss,
          .width = traits(loss).is_robust() ? kHuberWidth * unit : 0.0,
          .features = features,
          .class_weight = class_weight};
}

MetricSums sum_metrics(const Weights& weights, const TrainingRows& rows, RowSpan span,
                       const MetricOptions& options) {
  assert(span.first <= span.last && span.last <= rows.row_count());
  assert(weights.output_count() == rows.output_count());
  assert(options.class_weight.empty() || options.class_weight.size() == rows.output_count());

  // Chunks are smaller if rows have many outputs, so that the threads stay balanced.
  const std::uint64_t chunk_rows = std::max<std::uint64_t>(480, 4096 / rows.output_count());

  // Evaluate chunks in parallel, but add them in order, so that the rounding is reproducible.
  MetricSums total;
  const auto add = [&](std::size_t first, std::size_t last, OrderedTicket& turn) {
    const MetricSums chunk =
        ChunkEvaluator(weights, rows, options).run(span.first + first, span.first + last);
    if (turn.wait()) total.add(chunk, options.threads);
    return Result<void>();
  };
  parallel_for_ranges_ordered(span.count(), chunk_rows, options.threads, add).value();
  return total;
}

double penalty(const Weights& weights, const UpdateRule& rule, double lambda_ratio,
               double score_factor) {
  const auto w = Eigen::VectorXd::Map(weights.w.data(), std::ssize(weights.w));
  const double unit = rule.target.unit * score_factor;  // Training works on w/unit.
  const double l1 = rule.l1 > 0.0 ? rule.l1 * w.lpNorm<1>() : 0.0;
  return rule.loss_scale *
         (rule.lambda * lambda_ratio / 2.0 * w.squaredNorm() / (unit * unit) + l1 / unit);
}

double zero_model_loss(const TrainingRows& rows, RowSpan span, const UpdateRule& rule,
                       unsigned threads) {
  const std::uint32_t outputs = rows.output_count();
  const std::size_t block_rows = choose_block_rows(rows.matrix(), outputs);
  const std::vector<double> scores(block_rows * outputs, rule.target.centre);

  struct LossSum {
    double loss = 0.0;
    double sample_weight = 0.0;
  };
  const auto sum_range = [&](std::uint64_t begin, std::uint64_t end) {
    BlockLoss<double> losses(describe_reported_loss(rule.loss, rows.feature_count(),
                                                    rule.target.unit, rule.class_weight));
    LossSum sum;
    for (std::uint64_t first = span.first + begin; first < span.first + end; first += block_rows) {
      const std::size_t count = std::min<std::uint64_t>(block_rows, span.first + end - first);
      losses.evaluate(rows.labels(), first, count, scores.data());
      for (std::size_t i = 0; i < count; ++i) {
        sum.loss += rows.weight(first + i) * losses.values()[i];
        sum.sample_weight += rows.weight(first + i);
      }
    }
    return sum;
  };

  const std::size_t range_rows = std::max<std::size_t>(block_rows, kCheapItemsPerTask / outputs);
  LossSum total;
  for (const LossSum& sum : parallel_map_ranges(span.count(), range_rows, threads, sum_range)) {
    total.loss += sum.loss;
    total.sample_weight += sum.sample_weight;
  }
  return total.sample_weight > 0.0 ? total.loss / total.sample_weight : 0.0;
}

}  // namespace hogwild::sgd
