#include "daemon/training/folds.hpp"

#include <algorithm>
#include <vector>

#include "sgd/base/parallel.hpp"
#include "sgd/job/defaults.hpp"
#include "sgd/job/exact_finish.hpp"
#include "sgd/learn/kernels/row_products.hpp"
#include "sgd/learn/metrics/metrics.hpp"

namespace hogwild::daemon {

std::optional<sgd::Weights> train_without(const TrainingData& data, const sgd::RunSpec& spec,
                                          sgd::RowSpan excluded, const LocalLimits& limits,
                                          const sgd::Kernels& kernels) {
  const sgd::TrainingRows& rows = data.train->rows;
  const sgd::UpdateRule rule = spec.rule();
  const auto start = data.initial ? sgd::make_initial_sums(*data.initial, rule) : std::nullopt;
  LocalTrainer trainer(rows, excluded, rule, limits, spec.settings.seed, kernels, 1, Pinning::kOff,
                       start ? &*start : nullptr);
  LocalProgress progress;
  do {
    progress = trainer.train_to_next_evaluation();
  } while (!progress.is_done);
  if (progress.has_overflowed) return std::nullopt;
  sgd::Weights weights = sgd::compute_weights(trainer.snapshot(), trainer.rule());
  if (spec.settings.finish == sgd::Finish::kNone) return weights;
  return sgd::finish_exactly(spec, rows, excluded, weights,
                             {.instruction_set = kernels.instruction_set})
      .weights;
}

sgd::Sigmoids calibrate(const TrainingData& data, const sgd::RunSpec& spec,
                        const sgd::Weights& weights, unsigned threads) {
  constexpr unsigned kFolds = 5;
  if (!spec.is_calibrated()) return {};
  const sgd::TrainingRows& rows = data.train->rows;
  const sgd::RowSpan reserved = calibration_rows(spec);
  const sgd::RowSpan scored = reserved.count() > 0 ? reserved : sgd::RowSpan{0, rows.row_count()};
  const std::size_t outputs = rows.output_count();
  const sgd::Kernels& kernels = sgd::get_kernels(sgd::InstructionSet::kPortable);
  std::vector<double> scores(scored.count() * outputs);
  const auto score = [&](const sgd::Weights& model, sgd::RowSpan span) {
    const auto keep = [&](std::uint64_t row, std::span<const double> row_scores) {
      std::ranges::copy(row_scores, &scores[(row - scored.first) * outputs]);
    };
    sgd::RowScorer(model.w, model.bias, {kernels.instruction_set})
        .for_each_row(rows, span.first, span.last, keep);
  };
  if (reserved.count() > 0) {
    score(weights, reserved);
    return sgd::fit_sigmoids(scores, rows, scored);
  }
  // A time limit or very many epochs must not be spent five more times.
  LocalLimits limits{.epochs = sgd::default_epochs(rows.nonzero_count(), rows.output_count())};
  if (spec.max_updates() > 0) {
    limits.epochs =
        std::min(limits.epochs, spec.max_updates() / static_cast<double>(rows.row_count()));
  }
  sgd::parallel_for(kFolds, threads, [&](std::size_t index) {
    const sgd::RowSpan fold = fold_rows(rows.row_count(), kFolds, static_cast<unsigned>(index));
    score(train_without(data, spec, fold, limits, kernels).value_or(weights), fold);
  });
  return sgd::fit_sigmoids(scores, rows, scored);
}

}  // namespace hogwild::daemon
