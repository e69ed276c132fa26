#include "sgd/job/stages/conclusion.hpp"

#include <algorithm>
#include <atomic>
#include <memory>
#include <vector>

#include "sgd/base/parallel.hpp"
#include "sgd/job/defaults.hpp"
#include "sgd/job/stages/divergence.hpp"
#include "sgd/learn/kernels/row_products.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the sigmoids that turn the scores of `weights` into probabilities. They are fitted to
/// the reserved rows. Small data reserve none, and use the scores of five-fold cross-validation
/// instead, as LIBSVM does. Returns no sigmoids if a fold overflows.
Sigmoids calibrate(const RunSpec& spec, const TrainingRows& rows, const Weights& weights,
                   const EvaluationOptions& options) {
  constexpr unsigned kFolds = 5;
  const RowSpan reserved = calibration_rows(spec);
  const RowSpan scored = reserved.count() > 0 ? reserved : RowSpan{0, rows.row_count()};
  const std::size_t outputs = rows.output_count();
  std::vector<double> scores(scored.count() * outputs);
  const auto score = [&](const Weights& model, RowSpan span) {
    const auto keep = [&](std::uint64_t row, std::span<const double> row_scores) {
      std::ranges::copy(row_scores, &scores[(row - scored.first) * outputs]);
    };
    RowScorer(model.w, model.bias, {InstructionSet::kPortable})
        .for_each_row(rows, span.first, span.last, keep);
  };
  if (reserved.count() > 0) {
    score(weights, reserved);
    return fit_sigmoids(scores, rows, scored);
  }
  // A time limit or very many epochs must not be spent five more times.
  double epochs = default_epochs(rows.nonzero_count(), rows.output_count());
  if (spec.max_updates() > 0)
    epochs = std::min(epochs, spec.max_updates() / static_cast<double>(rows.row_count()));
  std::atomic<unsigned> scored_folds = 0;
  parallel_for(kFolds, options.resources.threads, [&](std::size_t index) {
    const RowSpan fold = fold_rows(rows.row_count(), kFolds, static_cast<unsigned>(index));
    if (const auto model = options.train_fold(fold, epochs)) {
      score(*model, fold);
      ++scored_folds;
    }
  });
  return scored_folds == kFolds ? fit_sigmoids(scores, rows, scored) : Sigmoids();
}

/// The steps of one call of evaluate_state(). Each step adds its results to the report.
class StateEvaluation {
 public:
  StateEvaluation(const EvaluationRequest& request, const RunSpec& spec, const UpdateRule& rule,
                  const JobRows& rows, const EvaluationOptions& options)
      : request_(request),
        spec_(spec),
        rule_(rule),
        rows_(rows),
        options_(options),
        threads_(options.resources.threads),
        weights_(compute_weights(*request.sums, rule)),
        report_{.number = request.number} {}

  EvaluationReport run() && {
    if (request_.is_final && !request_.is_test_only) {
      if (rows_.train != nullptr) run_while_readable(*rows_.train, &StateEvaluation::conclude);
      // Weights that are not finite show a divergence even without rows.
      if (!report_.is_checked) report_.has_diverged = shows_divergence({}, rule_);
    }
    if (rows_.test != nullptr) run_while_readable(*rows_.test, &StateEvaluation::measure_test_rows);
    return std::move(report_);
  }

 private:
  /// Runs `step`, and undoes it if its `rows` turn out to be unreadable or to have changed.
  void run_while_readable(const TrainingRows& rows, void (StateEvaluation::*step)()) {
    const EvaluationReport before = report_;
    try {
      rows.verify_unchanged();
      (this->*step)();
      rows.verify_unchanged();
    } catch (const UnreadableRows&) {
      // The reader has reported the error, and the model is still worth having.
      if (report_.solution != before.solution) weights_ = compute_weights(*request_.sums, rule_);
      report_ = before;
    }
  }

  /// Runs the exact finish in the time that --max-time leaves.
  void finish() {
    const auto holds = [](const CancelCheck& check) { return check && check(); };
    report_.is_out_of_time = holds(options_.is_out_of_time);
    if (report_.is_out_of_time) return;
    FinishOptions resources = options_.resources;
    resources.is_cancelled = [&] {
      return holds(options_.resources.is_cancelled) || holds(options_.is_out_of_time);
    };
    report_.solution = std::make_shared<const Solution>(
        finish_exactly(spec_, *rows_.train, calibration_rows(spec_), weights_, resources));
    report_.is_out_of_time = report_.solution->is_cancelled && holds(options_.is_out_of_time);
    weights_ = report_.solution->weights;
  }

  void conclude() {
    const TrainingRows& train = *rows_.train;
    UpdateRule final_rule = rule_;
    if (spec_.settings.finish != Finish::kNone && !request_.skips_finish) finish();
    if (report_.solution) final_rule.lambda *= report_.solution->lambda_ratio;
    if (options_.needs_train_metrics || !passes_quick_check(final_rule))
      measure_training_rows(final_rule);
    report_.is_checked = true;
    if (spec_.is_calibrated()) report_.sigmoids = calibrate(spec_, train, weights_, options_);
  }

  [[nodiscard]] bool shows_divergence(TrainingLoss loss, const UpdateRule& rule) const {
    return has_diverged({weights_, request_.sums->updates(), loss}, spec_, rule, rows_, threads_);
  }

  [[nodiscard]] bool has_all_rows() const {
    return !spec_.settings.is_sharded && !spec_.settings.is_split;
  }

  [[nodiscard]] Evaluation evaluate_first_rows(std::uint64_t count) const {
    return evaluate(weights_, *rows_.train, {0, count}, rule_.loss, threads_, rule_.class_weight);
  }

  /// Returns true if a divergence can be ruled out without a pass over all rows.
  [[nodiscard]] bool passes_quick_check(const UpdateRule& rule) const {
    constexpr std::uint64_t kQuickCheckRows = 10'000;
    if (report_.solution && report_.solution->has_converged) return true;
    if (!has_all_rows() || spec_.trained_rows() <= kQuickCheckRows) return false;
    const double loss =
        std::max(evaluate_first_rows(kQuickCheckRows).mean_loss, options_.recent_train_loss);
    return !shows_divergence({loss, spec_.trained_rows()}, rule);
  }

  void measure_training_rows(const UpdateRule& rule) {
    TrainingLoss loss;
    if (has_all_rows()) {
      const Evaluation all = evaluate_first_rows(spec_.trained_rows());
      loss = {all.mean_loss, all.rows};
      report_.train_loss = all.mean_loss;
      report_.train_accuracy = all.accuracy();
      if (all.regression) report_.train_rmse = all.regression->rmse;
    } else {
      loss = measure_training_loss(weights_, spec_, rule, *rows_.train, threads_);
    }
    // One shard says too little about the others to estimate the objective.
    if (!spec_.settings.is_sharded) report_.objective = objective(weights_, rule, loss.mean);
    report_.has_diverged = shows_divergence(loss, rule);
  }

  void measure_test_rows() {
    const Loss loss = rule_.loss;
    set_test_results(evaluate(weights_, *rows_.test, loss, threads_, rule_.class_weight), report_);
    if (!request_.is_final || is_regression(loss)) return;
    const auto sigmoids = resolve_sigmoids(loss, report_.sigmoids, weights_.output_count());
    report_.metrics = compute_metrics(weights_, *rows_.test, sigmoids, threads_);
    // The quantiles serve only to merge the results on private test rows.
    if (!spec_.settings.has_private_test) report_.metrics.score_quantiles = {};
  }

  const EvaluationRequest& request_;
  const RunSpec& spec_;
  const UpdateRule& rule_;
  const JobRows& rows_;
  const EvaluationOptions& options_;
  unsigned threads_;
  Weights weights_;  ///< The model of SGD, until the exact finish replaces it.
  EvaluationReport report_;
};

}  // namespace

EvaluationReport evaluate_state(const EvaluationRequest& request, const RunSpec& spec,
                                const UpdateRule& rule, const JobRows& rows,
                                const EvaluationOptions& options) {
  if (!request.is_final && rows.test == nullptr) return {.number = request.number};
  return StateEvaluation(request, spec, rule, rows, options).run();
}

}  // namespace hogwild::sgd
