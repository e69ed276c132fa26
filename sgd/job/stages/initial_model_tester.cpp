#include "sgd/job/stages/initial_model_tester.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>

#include "sgd/base/parallel.hpp"

namespace hogwild::sgd {

InitialModelTester::InitialModelTester(const RunSpec& spec)
    : initial_(spec.initial),
      labels_(spec.constants.labels),
      class_weights_(spec.class_weights()),
      loss_(describe_reported_loss(spec.settings.loss, spec.layout().features(), spec.target().unit,
                                   class_weights_)),
      zero_scores_(labels_.output_count(), spec.target().centre) {}

Result<TrainingSums> InitialModelTester::measure(Batches& batches, unsigned threads) const {
  TrainingSums total;
  const auto add_batch = [&](std::size_t index, std::size_t /*end*/,
                             OrderedTicket& turn) -> Result<void> {
    const auto sums = measure_batch(batches[index], /*visit=*/{});
    if (!sums) return std::unexpected(sums.error());
    if (turn.wait()) total.add(*sums);
    return {};
  };

  const auto done = parallel_for_ranges_ordered(batches.size(), 1, threads, add_batch);
  if (!done) return std::unexpected(done.error());
  return total;
}

Result<TrainingSums> InitialModelTester::measure_batch(RowBatch& batch,
                                                       const LossVisitor& visit) const {
  const auto labels = encode_labels(RowSelection({&batch, 1}), labels_);
  if (!labels) return std::unexpected(labels.error());

  BlockLoss<double> losses(loss_);
  const auto compute_loss = [&](std::size_t row, const std::vector<double>& scores) {
    if (batch.row_weight(row) == 0.0F) return 0.0;
    losses.evaluate(*labels, row, 1, scores.data());
    return double{batch.row_weight(row)} * losses.values()[0];
  };

  double model_loss = 0.0;
  double zero_loss = 0.0;
  std::size_t row = 0;
  std::vector<double> scores(zero_scores_.size());
  const auto add_row = [&](const RowPrediction& prediction) {
    std::ranges::transform(prediction.scores, scores.begin(),
                           [this](double score) { return to_training_score(score); });
    const double loss = compute_loss(row, scores);
    if (visit) visit(row, loss);
    model_loss += loss;
    zero_loss += compute_loss(row, zero_scores_);
    ++row;
  };

  if (batch.rows_as_predicted) std::swap(batch.rows, *batch.rows_as_predicted);
  auto stats = predictor_.predict(batch, PredictionFormat::kScores, add_row);
  if (batch.rows_as_predicted) std::swap(batch.rows, *batch.rows_as_predicted);
  if (!stats) return std::unexpected(stats.error());

  // The sums may go to other nodes, which need nothing about single rows.
  MetricSums& metrics = stats->metrics;
  metrics.scores = {};
  metrics.sample = {};
  metrics.loss = model_loss;
  return TrainingSums{std::move(metrics), zero_loss};
}

double InitialModelTester::to_training_score(double prediction) const {
  if (traits(model_.loss).has_log_link()) return std::log(prediction);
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
    const std::string reason = fmt::format(
        "this row causes most of the old model's loss; it has the label {}{}",
        format_label(static_cast<float>(batch.label[row]), list_class_names(model_.recipe)),
        describe_strongest_value(rows, row));
    return batch.row_error(row, reason).error().message();
  }
  return std::nullopt;
}

std::string InitialModelTester::describe_strongest_value(const RowMatrix& rows,
                                                         std::size_t row) const {
  // In a table, the first features are the standardized values of these columns.
  const std::vector<const Column*> columns = list_number_columns(model_.recipe);
  const std::size_t outputs = model_.output_count();

  double max_effect = 0.0;
  FeatureEntry strongest;
  rows.for_each_nonzero(row, [&](std::uint32_t feature, float value) {
    const auto found = std::ranges::equal_range(model_.feature, feature);
    if (found.empty() || (model_.recipe && feature >= columns.size())) return;
    const auto index = static_cast<std::size_t>(found.begin() - model_.feature.begin());
    for (const double weight : std::span(model_.weight).subspan(index * outputs, outputs)) {
      const double effect = std::abs(weight * double{value});
      if (effect > max_effect) strongest = {feature, value};
      max_effect = std::max(max_effect, effect);
    }
  });

  if (max_effect == 0.0) return "";
  if (!model_.recipe) {
    return fmt::format(", and {} in feature {}", strongest.value, strongest.feature + 1);
  }
  const Column& column = *columns[strongest.feature];
  const double value = column.scale()->mean + double{strongest.value} * column.scale()->divisor();
  return fmt::format(R"(, and {} in the column "{}")", column.format_number(value), column.name);
}

}  // namespace hogwild::sgd
