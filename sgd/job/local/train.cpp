#include "sgd/job/local/train.hpp"

#include <optional>
#include <utility>

#include "sgd/job/stages/finalize.hpp"

namespace hogwild::sgd {
namespace {

/// The state of one call to train().
class Training {
 public:
  Training(const RunSpec& spec, const JobRows& rows, const TrainingResources& resources,
           TrainingObserver& observer)
      : spec_(spec), rows_(rows), resources_(resources), observer_(observer) {}

  /// Runs SGD until it stops, and then the refinement. Returns the result of train().
  std::expected<TrainedModel, LocalProgress> run() && {
    const LocalProgress& progress = trained_.progress;
    while (!progress.is_done && !stop_reason_ && !is_interrupted_()) {
      report_failure_of(&Training::train_and_evaluate);
    }
    const bool has_no_model = (!trained_.state.sums || progress.updates == 0) && is_interrupted_();
    if (progress.has_overflowed || has_no_model) return std::unexpected(progress);

    trainer_.release();
    report_failure_of(&Training::finalize);
    complete_result();
    return std::move(trained_);
  }

 private:
  /// Derives the remaining fields of `trained_` from the final evaluation.
  void complete_result() {
    if (trained_.evaluation.is_out_of_time) stop_reason_ = StopReason::kMaxTime;
    if (is_interrupted_()) stop_reason_ = StopReason::kInterrupted;
    trained_.stop_reason = stop_reason_.value_or(StopReason::kEpochs);

    trained_.rule = trainer_.rule();
    trained_.state.solution = trained_.evaluation.solution;
    trained_.state.terms = trained_.evaluation.terms;

    // The result of the refinement is the last point of the history.
    if (trained_.state.solution) {
      trained_.history.push_back(
          make_history_point(trained_.evaluation, trainer_.elapsed_s(), trained_.progress.updates));
      observer_.on_evaluation(trained_.history);
    }
  }

  /// Runs `step`, and passes any exception to the observer, which rethrows it or interrupts
  /// training.
  void report_failure_of(void (Training::*step)()) {
    try {
      (this->*step)();
    } catch (const std::exception& error) {
      observer_.on_failure(error);
    }
  }

  /// Trains until an evaluation is due, adds that evaluation to the history, and checks the limits.
  void train_and_evaluate() {
    trained_.progress = trainer_.train_to_next_evaluation();
    const LocalProgress& progress = trained_.progress;

    const auto sums = std::make_shared<const SumsSnapshot>(trainer_.snapshot());
    trained_.state.sums = sums;
    trained_.evaluation =
        evaluate_state({.sums = sums}, spec_, trainer_.rule(), rows_, resources_.threads);

    std::vector<HistoryPoint>& history = trained_.history;
    history.push_back(make_history_point(trained_.evaluation, progress.train_s, progress.updates));
    set_progressive_metrics(spec_, scalars_, sums->scalars, history.back());
    scalars_ = sums->scalars;
    observer_.on_evaluation(history);

    stop_reason_ = find_stop_reason(spec_, {progress.updates, trainer_.elapsed_s()}, history);
    if (!stop_reason_ && progress.are_sums_full) stop_reason_ = StopReason::kSumLimit;
  }

  /// Runs the final evaluation, which includes the refinement.
  void finalize() {
    const EvaluationRequest request{
        .is_final = true,
        .sums = trained_.state.sums,
        .skips_refinement = is_interrupted_(),
        .lacks_memory = resources_.memory_bytes < estimate_refinement_bytes(spec_)};
    const EvaluationOptions options{.resources = {.threads = resources_.threads,
                                                  .instruction_set = resources_.instructions,
                                                  .is_cancelled = is_interrupted_,
                                                  .progress = resources_.progress},
                                    .is_out_of_time = [this] { return trainer_.is_out_of_time(); }};

    // Without training rows, finish_training() makes no pass over them, not even for the metrics.
    JobRows rows = rows_;
    if (observer_.check_interrupt() == Interrupt::kAtOnce) rows.train = nullptr;
    trained_.evaluation = finish_training(request, spec_, trainer_.rule(), rows, options);
  }

  // Fixed after construction.
  const RunSpec& spec_;
  const JobRows& rows_;
  const TrainingResources& resources_;
  TrainingObserver& observer_;
  const CancelCheck is_interrupted_ = [this] {
    return observer_.check_interrupt() != Interrupt::kNone;
  };

  // Training progress.
  LocalTrainer trainer_{*rows_.train,
                        spec_.rule(),
                        spec_,
                        get_kernels(resources_.instructions),
                        resources_.workers,
                        resources_.set_up_worker,
                        is_interrupted_,
                        resources_.read_clock,
                        resources_.progress};
  /// SumsSnapshot::scalars at the last evaluation.
  std::vector<std::int64_t> scalars_ = std::vector<std::int64_t>(spec_.layout().scalar_count());
  std::optional<StopReason> stop_reason_;
  TrainedModel trained_;
};

}  // namespace

std::expected<TrainedModel, LocalProgress> train(const RunSpec& spec, const JobRows& rows,
                                                 const TrainingResources& resources,
                                                 TrainingObserver& observer) {
  return Training(spec, rows, resources, observer).run();
}

}  // namespace hogwild::sgd
