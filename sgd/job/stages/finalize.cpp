#include "sgd/job/stages/finalize.hpp"

#include <algorithm>
#include <cmath>
#include <memory>
#include <utility>

#include "sgd/job/explanation/column_shares.hpp"
#include "sgd/job/explanation/term_means.hpp"
#include "sgd/job/stages/divergence.hpp"
#include "sgd/job/stages/export_model.hpp"
#include "sgd/job/stages/pass_rounding.hpp"
#include "sgd/job/update/continuation.hpp"
#include "sgd/job/update/hessian_pooling.hpp"
#include "sgd/job/update/update_check.hpp"

namespace hogwild::sgd {
namespace {

/// One call of finish_training(). Each step adds its results to the report.
class Finalizer {
 public:
  Finalizer(const EvaluationRequest& request, const RunSpec& spec, const UpdateRule& rule,
            const JobRows& rows, const EvaluationOptions& options)
      : request_(request),
        spec_(spec),
        rule_(rule),
        rows_(rows),
        options_(options),
        report_{.number = request.number} {}

  EvaluationReport run() && {
    if (spec_.settings.refinement != Refinement::kNone) {
      const bool may_refine = !spec_.initial || test_update();
      if (may_refine) run_refinement();
    }
    model_ = report_.solution ? report_.solution
                              : std::make_shared<const Solution>(Solution{compute_sgd_weights()});

    if (is_model_finite()) {
      measure_all_partitions();
    } else {
      report_.is_checked = report_.has_diverged = true;
    }

    // Private test rows have been measured together with the partitions that they belong to.
    if (rows_.test != nullptr && !spec_.has_private_test()) measure_shared_test_rows();
    return std::move(report_);
  }

 private:
  /// Returns the total of `request` over all partitions, or nullopt if the sum has failed.
  [[nodiscard]] std::optional<ReduceAnswer> sum(ReduceRequest request) const {
    if (options_.sum) return options_.sum(std::move(request));
    return answer_reduction(request, spec_, rule_, rows_, spec_.partitions(), options_.resources);
  }

  [[nodiscard]] Weights compute_sgd_weights() const {
    return ModelState{request_.sums}.weights(spec_, rule_);
  }

  /// Returns false if this process must make no pass of the refinement.
  [[nodiscard]] bool may_make_passes() const {
    return !request_.skips_refinement && !request_.lacks_memory;
  }

  /// Computes the sums for one `pass` of the solver. Returns nullopt to cancel the solver.
  [[nodiscard]] std::optional<PassSums> sum_pass(const SolverPass& pass) {
    report_.is_out_of_time = options_.is_out_of_time && options_.is_out_of_time();
    if (!may_make_passes() || report_.is_out_of_time) return std::nullopt;
    return sum_rows_of(pass);
  }

  /// Computes the sums for `pass`. Returns nullopt if the sum has failed.
  [[nodiscard]] std::optional<PassSums> sum_rows_of(const SolverPass& pass) const {
    const auto sent = std::make_shared<SolverPass>(pass);
    round_pass_weights(sent->request, spec_, rule_, options_.resources.pool);
    auto total = sum({.pass = sent});
    if (!total) return std::nullopt;
    return std::move(total->pass);
  }

  /// Minimizes the objective, starting from the model of SGD, or from the pass that an earlier
  /// coordinator has `saved`. Returns null if neither that coordinator nor this one has made a
  /// pass.
  [[nodiscard]] std::shared_ptr<const Solution> fit(const ReduceRequest& saved) {
    if (!may_make_passes() && !saved.pass) return nullptr;

    Problem problem = make_problem(spec_, rule_);
    problem.penalty_groups = list_penalty_groups(spec_);
    if (!spec_.initial) problem.scales = choose_first_scales(spec_);
    Weights start = compute_sgd_weights();
    if (spec_.initial) add_earlier_rows(spec_, start, problem);

    HessianPooler pooler;
    const auto make_pass = [&](const SolverPass& pass) {
      std::optional<PassSums> sums = sum_pass(pass);
      if (sums) pooler.observe(pass, *sums);
      return sums;
    };
    const PassResources& resources = options_.resources;
    Solution solution = solve(problem, std::move(start), make_pass,
                              {.resume = saved.pass.get(),
                               .threads = resources.threads,
                               .pool = resources.pool,
                               .instruction_set = resources.instruction_set,
                               .recompute_start = [this] { return compute_sgd_weights(); }});

    // The solver has finished, so a pass for the training state is made even after the time limit.
    const auto make_last_pass = [&](const SolverPass& pass) { return sum_rows_of(pass); };
    if (solution.expansion && !pooler.pool(spec_, make_last_pass, *solution.expansion)) {
      solution.expansion.reset();
    }

    // Free the memory that the model does not need.
    resources.pool.release();
    if (solution.expansion && !keeps_slopes(spec_)) {
      solution.expansion->slopes = std::vector<float>();
    }

    // A solver that was cut short leaves no expansion, the summary of the rows from which --init
    // continues. Discard such a result if this run has --init itself: no later run could continue
    // from it properly, and repeating this run on it would count the new rows twice.
    if (spec_.initial && !solution.expansion) return nullptr;
    return solution.passes > 0 ? std::make_shared<const Solution>(std::move(solution)) : nullptr;
  }

  /// Checks that the new rows would not destroy the --init model, and stores the metrics in
  /// `report_`. Returns true if the refinement may go on. A coordinator that resumes a refinement
  /// repeats the test for its metrics, but goes on if they cannot be summed.
  [[nodiscard]] bool test_update() {
    const bool was_accepted_earlier = options_.resume != nullptr;
    UpdateTest& test = report_.update_test;

    // Judge the model's predictions. If one process has read all rows, it has done so already.
    if (spec_.is_read_in_parts()) {
      const auto predicted = sum({.kind = ReduceKind::kUpdateTest});
      if (!predicted) return was_accepted_earlier;
      test = judge_update(spec_, predicted->training);
    } else {
      test = spec_.update_test;
    }
    if (spec_.settings.is_forced) return true;

    test.is_refused = is_skewed_update(spec_);
    if (test.is_refused) return false;
    if (!test.is_suspicious) return true;

    // Prediction clamps dates and curves at or near their earlier range, and training does not.
    // Refuse the rows only if they also contradict the model without clamping. With --init,
    // compute_sgd_weights() returns the weights of that model.
    const auto initial = std::make_shared<const Solution>(Solution{compute_sgd_weights()});
    const auto unclamped = sum({.kind = ReduceKind::kMetrics, .model = initial});
    if (!unclamped) return was_accepted_earlier;
    test.is_refused = contradicts_model(spec_, unclamped->training);
    return !test.is_refused;
  }

  /// Sets the solution in the report. An earlier coordinator may have computed it already.
  void run_refinement() {
    const ReduceRequest saved = options_.resume != nullptr ? *options_.resume : ReduceRequest();
    report_.solution = saved.model ? saved.model : fit(saved);
    report_.lacks_memory = request_.lacks_memory && !is_refined();
  }

  [[nodiscard]] bool is_refined() const {
    return report_.solution && !report_.solution->is_cancelled;
  }

  [[nodiscard]] double compute_penalty() const {
    return penalty(model_->weights, rule_, model_->lambda_ratio, model_->score_factor);
  }

  /// Returns false if a parameter is infinite or NaN. The penalty covers all but the intercepts.
  [[nodiscard]] bool is_model_finite() const {
    const auto is_finite = [](double value) { return std::isfinite(value); };
    return is_finite(compute_penalty()) && std::ranges::all_of(model_->weights.bias, is_finite);
  }

  /// Returns true if the model's objective is so far above `baseline` that training has diverged.
  [[nodiscard]] bool is_worse_than(double baseline, double mean_loss) const {
    const FinalModel model{.objective = compute_penalty() + mean_loss,
                           .updates = request_.sums->updates(),
                           .is_refined = is_refined()};
    return has_diverged(model, baseline, spec_);
  }

  /// Returns the total of kMetrics for a model with a recipe, and reports its TermStatistics.
  [[nodiscard]] std::optional<ReduceAnswer> sum_metrics_and_terms() {
    const auto sums = sum({.kind = ReduceKind::kMoments});
    if (!sums) return std::nullopt;
    TermStatistics terms = measure_terms(spec_, model_->weights, sums->moments);

    // Keep the moments out of the request: there is one per feature, and no member needs them yet.
    RowMoments moments = std::exchange(terms.moments, {});
    auto total = sum({.kind = ReduceKind::kMetrics,
                      .model = model_,
                      .terms = std::make_shared<const TermStatistics>(terms)});
    if (!total) return std::nullopt;

    terms.shares = ColumnContributions(spec_, model_->weights, &terms)
                       .compute_shares(total->training.column_moments, sums->moments, moments);
    if (model_->expansion) terms.moments = std::move(moments);
    report_.terms = std::make_shared<const TermStatistics>(std::move(terms));
    return total;
  }

  void measure_shared_test_rows() {
    set_test_results(
        sum_test_metrics(model_->weights, spec_, rule_, *rows_.test, /*partitions=*/{},
                         /*is_final=*/true, options_.resources.threads, report_.terms.get()),
        report_, spec_.constants.positive, options_.resources.threads);
  }

  /// Measures the model on all training rows and private test rows, and checks for divergence.
  void measure_all_partitions() {
    const auto total = spec_.recipe ? sum_metrics_and_terms()
                                    : sum({.kind = ReduceKind::kMetrics, .model = model_});
    if (!total) return;

    const TrainingSums& training = total->training;
    const Metrics metrics = compute_metrics(training.metrics);
    set_test_results(total->private_test, report_, spec_.constants.positive);
    report_.train_loss = metrics.mean_loss;
    report_.objective = compute_penalty() + report_.train_loss;
    report_.train_accuracy = metrics.accuracy();
    if (metrics.is_regression()) report_.train_rmse = metrics.regression.rmse;

    // The baseline is the mean loss of a model whose weights are all 0.
    const double baseline = metrics.rows > 0 ? training.zero_loss / metrics.weight : 0.0;
    report_.is_checked = true;
    // An update is exempt: the best model for all rows so far may fit the new rows alone badly.
    report_.has_diverged = !spec_.initial && is_worse_than(baseline, report_.train_loss);
  }

  const EvaluationRequest& request_;
  const RunSpec& spec_;
  const UpdateRule& rule_;
  const JobRows& rows_;
  const EvaluationOptions& options_;
  std::shared_ptr<const Solution> model_;  ///< The refined model, or else the SGD model.
  EvaluationReport report_;
};

}  // namespace

EvaluationReport evaluate_state(const EvaluationRequest& request, const RunSpec& spec,
                                const UpdateRule& rule, const JobRows& rows, unsigned threads) {
  EvaluationReport report{.number = request.number};
  // One member's private test rows are no fair sample, because files are often divided by region or
  // by time. Only the final evaluation sums over all members.
  if (rows.test == nullptr || spec.has_private_test()) return report;

  const Weights weights = ModelState{request.sums}.weights(spec, rule);
  set_test_results(sum_test_metrics(weights, spec, rule, *rows.test, /*partitions=*/{},
                                    /*is_final=*/false, threads),
                   report, spec.constants.positive);
  return report;
}

EvaluationReport finish_training(const EvaluationRequest& request, const RunSpec& spec,
                                 const UpdateRule& rule, const JobRows& rows,
                                 const EvaluationOptions& options) {
  return Finalizer(request, spec, rule, rows, options).run();
}

HistoryPoint make_history_point(const EvaluationReport& report, double t_seconds,
                                std::uint64_t updates) {
  return {.t_seconds = t_seconds,
          .updates = updates,
          .train_loss = report.train_loss,
          .train_accuracy = report.train_accuracy,
          .test_loss = report.test_loss,
          .test_accuracy = report.test_accuracy,
          .test_rmse = report.test_rmse,
          .test_r2 = report.test_r2,
          .exact_passes = report.solution ? report.solution->passes : 0};
}

void set_progressive_metrics(const RunSpec& spec, std::span<const std::int64_t> before,
                             std::span<const std::int64_t> after, HistoryPoint& point) {
  // `before` and `after` are two snapshots of SGD's running counters, called cells. Their
  // difference covers the rows trained on in between, each of which counts as one update.
  const auto increase = [&](std::uint32_t cell) {
    return static_cast<double>(after[cell] - before[cell]);
  };
  const double updates = increase(SumsLayout::kUpdatesCell);
  // A run with --init does not use the model of SGD, so its metrics would mislead.
  if (updates <= 0 || spec.initial) return;

  const std::uint32_t outputs = spec.constants.labels.output_count();
  double loss = 0.0;
  double errors = 0.0;
  for (std::uint32_t c = 0; c < outputs; ++c) {
    loss += increase(SumsLayout::loss_cell(c)) * kLossUnit;
    errors += increase(SumsLayout::errors_cell(c));
  }

  point.train_loss = spec.loss_scale() * loss / updates;
  // Errors count with their sample weights. These average 1 over all rows, but can be larger
  // between two points, so the error rate can exceed 1.
  if (!spec.constants.labels.is_regression()) {
    point.train_accuracy = std::max(0.0, 1.0 - errors / (updates * outputs));
  }
}

}  // namespace hogwild::sgd
