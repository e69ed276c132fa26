#include "daemon/training/folds.hpp"

#include "sgd/job/exact_finish.hpp"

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
                             {.instruction_set = kernels.instruction_set,
                              .is_cancelled = make_time_check(limits.max_time_s, progress.train_s)})
      .weights;
}

sgd::FoldTrainer make_fold_trainer(const TrainingData& data, const sgd::RunSpec& spec) {
  return [&data, &spec](sgd::RowSpan excluded, double epochs) {
    return train_without(data, spec, excluded, {.epochs = epochs},
                         sgd::get_kernels(sgd::InstructionSet::kPortable));
  };
}

}  // namespace hogwild::daemon
