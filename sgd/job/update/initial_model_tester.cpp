#include "sgd/job/update/initial_model_tester.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>

#include "sgd/base/decimal.hpp"
#include "sgd/base/parallel.hpp"
#include "sgd/learn/metrics/evaluate.hpp"

namespace hogwild::sgd {
namespace {

/// Adds up the losses of consecutive rows, which it evaluates in blocks.
class LossAccumulator {
 public:
  /// Calls `visit`, unless it is empty, with each weighted loss. `labels` must outlive this object.
  LossAccumulator(const RowLossOptions& options, const RowLabels& labels,
                  std::function<void(std::size_t row, double loss)> visit = {})
      : losses_(options), labels_(labels), visit_(std::move(visit)) {}

  /// Adds the next row, which has one of `scores` for each output.
  void add(std::span<const double> scores) {
    constexpr std::size_t kBlockScores = 1024;  // A block stays in the L1 cache.
    for (const double score : scores) scores_.push_back(score);
    if (scores_.size() >= kBlockScores) flush();
  }

  /// Returns the weighted loss of all rows so far.
  [[nodiscard]] double finish() {
    if (!scores_.empty()) flush();
    return total_;
  }

 private:
  /// Evaluates the losses of the current block, adds them to the total, and starts a new block.
  void flush() {
    const std::size_t count = scores_.size() / labels_.output_count();
    losses_.evaluate(labels_, row_, count, scores_.data());
    scores_.clear();

    for (std::size_t i = 0; i < count; ++i, ++row_) {
      const double sample_weight = labels_.weights().empty() ? 1.0F : labels_.weights()[row_];
      if (sample_weight == 0.0) continue;
      total_ += sample_weight * losses_.values()[i];
      if (visit_) visit_(row_, sample_weight * losses_.values()[i]);
    }
  }

  BlockLoss<double> losses_;
  const RowLabels& labels_;
  std::function<void(std::size_t, double)> visit_;
  std::vector<double> scores_;  ///< The current block, of the shape [rows, outputs].
  std::size_t row_ = 0;         ///< The first row of the current block.
  double total_ = 0.0;
};

/// Returns the labels of `row` as the input has them.
std::string format_row_labels(const RowBatch& batch, std::size_t row, const LinearModel& model) {
  if (model.is_regression()) return format_number(batch.label[row]);

  std::string text;
  batch.for_each_label(row, [&](double label) {
    if (!text.empty()) text += ',';
    text += format_label(static_cast<float>(label), list_class_names(model.recipe));
  });
  return text;
}

}  // namespace

InitialModelTester::InitialModelTester(const RunSpec& spec)
    : initial_(spec.initial),
      labels_(spec.constants.labels),
      class_weights_(spec.class_weights()),
      loss_(describe_reported_loss(spec.settings.loss, spec.layout().features(), spec.target().unit,
                                   class_weights_)),
      zero_scores_(labels_.output_count(), spec.target().centre) {}

Result<TrainingSums> InitialModelTester::measure(Batches& batches, unsigned threads,
                                                 ProgressMeter* progress) const {
  begin_stage(progress, JobStage::kTestingOldModel, batches.size());
  TrainingSums total;
  const auto add_batch = [&](std::size_t index, std::size_t /*end*/,
                             OrderedTicket& turn) -> Result<void> {
    const auto sums = measure_batch(batches[index], /*visit=*/{});
    if (!sums) return std::unexpected(sums.error());
    if (turn.wait()) total.add(*sums);
    advance_stage(progress, 1);
    return {};
  };

  const auto done = parallel_for_ranges_ordered(batches.size(), 1, threads, add_batch);
  if (!done) return std::unexpected(done.error());
  return total;
}

/// Predicts the rows of `batch`. Returns their metrics, with the losses of the initial model and of
/// a model without weights. Calls `visit`, unless it is empty, with the model's loss on each row.
Result<TrainingSums> InitialModelTester::measure_batch(RowBatch& batch,
                                                       const LossVisitor& visit) const {
  const auto labels = encode_labels(batch, labels_);
  if (!labels) return std::unexpected(labels.error());

  LossAccumulator model_loss(loss_, *labels, visit);
  LossAccumulator zero_loss(loss_, *labels);
  std::vector<double> scores(zero_scores_.size());
  bool has_bounded_rate = false;  // Like clamping, the bound can hide an erroneous value.
  const auto add_row = [&](const RowPrediction& prediction) {
    has_bounded_rate |= model_.max_rate && prediction.scores[0] >= *model_.max_rate;
    std::ranges::transform(prediction.scores, scores.begin(),
                           [this](double score) { return to_training_score(score); });
    model_loss.add(scores);
    zero_loss.add(zero_scores_);
  };

  // A table's batch may have a second version of its rows, converted by the initial model's own
  // recipe. The predictor reads batch.rows, so swap that version in for this one call.
  if (batch.rows_as_predicted) std::swap(batch.rows, *batch.rows_as_predicted);
  auto stats = predictor_.predict(batch, PredictionFormat::kScores, add_row);
  if (batch.rows_as_predicted) std::swap(batch.rows, *batch.rows_as_predicted);
  if (!stats) return std::unexpected(stats.error());

  // The sums may go to other nodes, which need nothing about single rows.
  MetricSums& metrics = stats->metrics;
  metrics.scores = {};
  metrics.sample = {};
  metrics.loss = model_loss.finish();
  return TrainingSums{.metrics = std::move(metrics),
                      .zero_loss = zero_loss.finish(),
                      .has_clamped_outliers = batch.has_clamped_outliers || has_bounded_rate};
}

double InitialModelTester::to_training_score(double prediction) const {
  if (traits(model_.loss).has_log_link()) {
    // The predicted rate may have underflowed to 0.
    return std::log(std::max(prediction, std::numeric_limits<double>::min()));
  }
  return model_.orientation() * prediction - labels_.offset;
}

std::optional<std::string> InitialModelTester::describe_worst_row(Batches& batches,
                                                                  double total_loss) const {
  for (RowBatch& batch : batches) {
    std::optional<std::size_t> worst;
    measure_batch(batch, [&](std::size_t row, double loss) {
      if (loss > total_loss / 2) worst = row;
    }).value();
    if (!worst) continue;

    const std::size_t row = *worst;
    const RowMatrix& rows = batch.rows_as_predicted ? *batch.rows_as_predicted : batch.rows;
    const std::string reason =
        fmt::format("this row causes most of the old model's loss; it has the label {}{}",
                    format_row_labels(batch, row, model_), describe_strongest_value(rows, row));
    return batch.row_error(row, reason).error().message();
  }
  return std::nullopt;
}

std::string InitialModelTester::describe_strongest_value(const RowMatrix& rows,
                                                         std::size_t row) const {
  // The result is a clause that ends a warning about `row`, or "" if no value affects its score.

  // In a table, the first features are the standardized values of these columns.
  const std::vector<const Column*> columns = list_number_columns(model_.recipe);

  double max_effect = 0.0;
  FeatureEntry strongest;

  // Find the entry with the largest |weight·value|.
  rows.for_each_nonzero(row, [&](std::uint32_t feature, float value) {
    const auto found = std::ranges::equal_range(model_.feature, feature);
    if (found.empty() || (model_.recipe && feature >= columns.size())) return;

    const auto index = static_cast<std::size_t>(found.begin() - model_.feature.begin());
    const WeightPattern::Row weights = model_.row(index);
    for (const double weight : std::span(model_.weight).subspan(weights.first, weights.size)) {
      const double effect = std::abs(weight * double{value});
      if (effect > max_effect) strongest = {feature, value};
      max_effect = std::max(max_effect, effect);
    }
  });

  if (max_effect == 0.0) return "";
  if (!model_.recipe) {
    return fmt::format(", and its most influential value is {} in feature {}", strongest.value,
                       strongest.feature + 1);
  }

  // Undo the standardization, to show the number as the table has it.
  const Column& column = *columns[strongest.feature];
  const double value = column.scale()->mean + double{strongest.value} * column.scale()->divisor();
  return fmt::format(R"(, and its most influential number is {} in the column "{}")",
                     column.format_number(value), column.name);
}

}  // namespace hogwild::sgd
