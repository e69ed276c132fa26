#include "sgd/finish/solver/solver.hpp"

#include <algorithm>
#include <cassert>
#include <cmath>
#include <memory>
#include <numeric>
#include <optional>
#include <utility>

#include "sgd/finish/methods/kronecker_preconditioner.hpp"
#include "sgd/finish/methods/newton.hpp"
#include "sgd/finish/methods/orthant_lbfgs.hpp"
#include "sgd/finish/solver/evidence.hpp"
#include "sgd/finish/solver/l2_revision.hpp"
#include "sgd/finish/solver/minimizer.hpp"
#include "sgd/finish/solver/model_conversion.hpp"

namespace hogwild::sgd {
namespace {

/// The most revisions of λ or of the width of a robust loss.
constexpr int kMaxRevisions = 30;
/// Other penalties for the groups of a wide model are worth a trial if they gain this share of its
/// loss.
constexpr double kMinRatioGainShare = 0.01;

/// Thrown if the PassFunction cancels. It does not leave solve().
struct PassCancelled {};

bool differs(double a, double b, double factor) { return a > factor * b || b > factor * a; }

/// Returns about the loss of a model whose parameters are all 0.
double estimate_zero_loss(const Problem& problem) {
  if (is_regression(problem.loss)) return 0.5;
  const auto outputs = static_cast<double>(problem.size.outputs);
  return problem.mean_class_weight *
         (problem.is_multiclass ? std::log(outputs) : outputs * std::log(2.0));
}

/// Returns the L2 strength that restrains a `hinge` loss as `l2` restrains the logistic loss ℓ.
///
/// Near the margin m = 0, the squared hinge has the slope and the curvature of 2·ℓ(2·m). Weights of
/// half the size need 4 times the strength for the same penalty, and twice the loss needs twice the
/// penalty. The plain hinge keeps `l2`: with a weak signal, a larger strength lets its intercept
/// move to ±1, so that it predicts only the larger class.
/// Tests: test_the_squared_hinge_gets_a_lambda_for_its_own_scale,
/// test_one_node_matches_the_accuracy_of_scikit_learn[hinge-wide].
double convert_logistic_l2(double l2, Loss hinge) {
  return hinge == Loss::kSquaredHinge ? 8.0 * l2 : l2;
}

PassVector make_zero_parameters(const Problem& problem, const SolverPlan& plan) {
  const std::size_t size = problem.size.parameters();
  return plan.has_floats() ? PassVector(std::vector<float>(size))
                           : PassVector(std::vector<double>(size));
}

SolverState make_first_state(const Problem& problem, const SolverPlan& plan) {
  const bool is_robust = traits(problem.loss).is_robust();
  SolverState state{.stage = SolverStage::kWidth,
                    .function = {problem.loss, is_robust ? kHuberWidth : plan.first_corner_width},
                    .l2 = problem.l2,
                    .scales = problem.scales};
  if (plan.selection == L2Selection::kValidation) {
    state.stage = SolverStage::kSearchSetup;
    state.function.validation = Validation::kByContent;
  } else if (plan.selection == L2Selection::kEvidence) {
    state.stage = SolverStage::kCommonPenalty;
    // A hinge has no likelihood, and so no evidence; see convert_logistic_l2().
    if (!is_regression(problem.loss)) state.function.loss = Loss::kLogistic;
  } else if (plan.selection == L2Selection::kNewRows) {
    state.stage = SolverStage::kRevision;
  }
  return state;
}

std::unique_ptr<SearchDirection> make_direction(const Problem& problem, const SolverPlan& plan,
                                                MeanLoss& loss, double l2, CorrectionPairs pairs) {
  const auto make_lbfgs = [&](std::unique_ptr<Preconditioner> preconditioner) {
    return std::make_unique<Lbfgs>(loss, std::move(preconditioner), plan.max_pairs, l2,
                                   std::move(pairs));
  };
  switch (plan.method) {
    case Method::kNewton:
      return std::make_unique<Newton>(problem, loss, plan.hessian, l2);
    case Method::kDiagonalLbfgs:
      return make_lbfgs(std::make_unique<DiagonalPreconditioner>(problem, loss));
    case Method::kKroneckerLbfgs:
      return make_lbfgs(std::make_unique<KroneckerPreconditioner>(problem, loss));
    case Method::kOrthantLbfgs:
      return std::make_unique<OrthantLbfgs>(problem, loss, plan.max_pairs, l2, std::move(pairs));
  }
  std::unreachable();
}

/// One call of solve(). Each stage can begin anew from the SolverState of any of its passes.
class Solver {
 public:
  Solver(const Problem& problem, const SolverPlan& plan, const PassFunction& sum, SolverPass first,
         const SolveOptions& options)
      : problem_(problem),
        plan_(plan),
        sum_(sum),
        pool_(options.pool),
        state_(std::move(first.state)),
        loss_(
            problem, [this](const PassRequest& request) { return run_pass(request); },
            {.function = state_.function,
             .parameters = first.request.parameters,
             .computes_in_floats = plan.computes_in_floats,
             .hessian = plan.hessian},
            ParameterTiles(problem.size, options.threads, options.pool), state_.passes),
        direction_(make_direction(problem, plan, loss_, state_.l2, std::move(first.pairs))),
        minimizer_(problem, plan, loss_, *direction_, state_.l2, state_.minimizer) {
    if (!state_.scales.empty() && !problem.penalty_groups.empty()) {
      loss_.set_scales(expand_scales(problem, state_.scales));
    }
    minimizer_.move_to({.parameters = loss_.from_model(std::move(first.request.parameters))});
  }

  Solution run() && {
    Solution solution;
    try {
      if (state_.stage == SolverStage::kRevision) revise_penalty();
      start();
      while (state_.stage != SolverStage::kLastSteps) run_stage();
      solution.has_converged = minimizer_.minimize(plan_.last) && !state_.is_l2_at_bound;
      const double objective = std::max(minimizer_.objective(point()), kNegligibleLoss);
      // A larger bound says nothing, because it can be a hundred times the true distance.
      if (const double gap = minimizer_.gap() / objective; gap <= kNearGap) solution.gap = gap;
      solution.expansion = expand_loss();
    } catch (const PassCancelled&) {
      solution = {.is_cancelled = true};
      if (best_trial_) return_to_best_trial();
    }
    solution.weights =
        to_weights(loss_.to_model(point().parameters), problem_, state_.function.width);
    solution.lambda_ratio =
        (problem_.chooses_l2 ? state_.l2 / problem_.l2 : 1.0) * compute_mean_penalty_factor();
    solution.is_lambda_at_bound = state_.is_l2_at_bound;
    solution.passes = loss_.passes();
    return solution;
  }

 private:
  /// The model of one LambdaTrial.
  struct TrialModel {
    std::int32_t step;
    LossPoint point;
  };

  PassSums run_pass(const PassRequest& request) {
    state_.passes = loss_.passes() + 1;
    state_.minimizer = minimizer_.state();
    std::optional<PassSums> totals = sum_({request, state_, direction_->pairs()});
    if (!totals) throw PassCancelled();
    return std::move(*totals);
  }

  [[nodiscard]] const LossPoint& point() const { return minimizer_.point(); }
  void set_l2(double l2) { minimizer_.set_l2(state_.l2 = l2); }
  void set_function(const LossFunction& function) {
    loss_.set_function(state_.function = function);
  }
  /// Replaces SolverState::scales, and converts point() and the curvature that `method` knows.
  void set_scales(std::vector<double> scales, auto& method) {
    const Eigen::VectorXd expanded = expand_scales(problem_, scales);
    loss_.set_scales(scales.empty() ? Eigen::VectorXd() : expanded);
    const Eigen::VectorXd factors = expanded.cwiseQuotient(expand_scales(problem_, state_.scales));
    state_.scales = std::move(scales);
    method.rescale(factors);
    minimizer_.move_to(loss_.rescale(point(), factors));
  }
  [[nodiscard]] LossPoint evaluate_zero_model() {
    return loss_.evaluate(make_zero_parameters(problem_, plan_));
  }

  /// Comes before start(), because it measures the new rows alone.
  void revise_penalty() {
    auto [l2, parameters] = revise_l2(problem_, loss_, plan_.has_floats());
    set_l2(l2);
    minimizer_.move_to({.parameters = std::move(parameters)});
    state_.stage = SolverStage::kWidth;
  }

  // Test: a_diverged_start_is_replaced_by_the_zero_model.
  void start() {
    loss_.include_prior();
    minimizer_.move_to(loss_.evaluate(point().parameters));
    const double objective = minimizer_.objective(point());
    if (objective <= estimate_zero_loss(problem_)) return;
    if (LossPoint zero = evaluate_zero_model(); !(objective <= zero.loss)) {
      minimizer_.move_to(std::move(zero));
    }
  }

  /// Runs the present stage, and enters the next one.
  void run_stage() {
    switch (state_.stage) {
      case SolverStage::kCommonPenalty:
        settle_common_penalty();
        state_.stage = SolverStage::kGroupPenalties;
        return;
      case SolverStage::kGroupPenalties:
        if (!problem_.penalty_groups.empty()) settle_group_penalties();
        return end_selection();
      case SolverStage::kSearchSetup:
        validate_repeated_rows_by_position();
        settle_robust_width();  // Losses of different widths cannot be compared.
        state_.stage = SolverStage::kSearch;
        return;
      case SolverStage::kSearch:
        search_on_validation_rows();
        state_.stage = SolverStage::kPenaltyRatios;
        return;
      case SolverStage::kPenaltyRatios:
        search_penalty_ratios();
        return end_selection();
      case SolverStage::kWidth:
        settle_width();
        state_.stage = SolverStage::kLastSteps;
        return;
      case SolverStage::kRevision:
      case SolverStage::kLastSteps:
        break;
    }
    std::unreachable();
  }

  /// Turns to the problem's own loss on all rows, now that λ is chosen.
  void end_selection() {
    const LossFunction before = state_.function;
    state_.stage = SolverStage::kWidth;
    set_function({problem_.loss, before.width, Validation::kNone});
    if (before.loss != problem_.loss) {
      set_l2(convert_logistic_l2(state_.l2, problem_.loss));
      minimizer_.restart();
    }
    if (before.validation == Validation::kNone) return;
    // The prior stays the same, and more rows outweigh it more.
    if (!state_.folds.empty()) set_l2(state_.l2 * (1.0 - problem_.validation->share()));
    minimizer_.move_to(loss_.evaluate(point().parameters));
  }

  // ── λ by the evidence ──

  /// Returns the method of a small model, or null if the plan has another.
  [[nodiscard]] Newton* newton() const { return dynamic_cast<Newton*>(direction_.get()); }

  /// Returns Census::effective_sample_size. The first call makes a pass.
  [[nodiscard]] double effective_sample_size() {
    if (!sample_size_) sample_size_ = loss_.take_census().effective_sample_size;
    return *sample_size_;
  }

  void settle_common_penalty() {
    constexpr double kMinRevisionFactor = 1.1;
    const double sample_size = effective_sample_size();
    for (int i = 0; i < kMaxRevisions; ++i) {
      minimizer_.minimize(plan_.trial);
      const auto [l2, is_at_bound] =
          maximize_evidence(problem_, point(), newton()->hessian(point()), state_.l2, sample_size);
      state_.is_l2_at_bound = is_at_bound;
      const bool has_new_l2 = differs(l2, state_.l2, kMinRevisionFactor);
      const bool has_new_width = revise_robust_width();
      set_l2(l2);
      if (!has_new_l2 && !has_new_width) return;
    }
  }

  /// Gives each group its own penalty. The quadratic model holds only nearby, so a large gain is
  /// checked at the new minimum. Test: the_penalties_of_groups_survive_a_resume_from_any_request.
  void settle_group_penalties() {
    const double sample_size = effective_sample_size();
    const double min_gain = std::max(1.0, plan_.min_evidence_gain * sample_size);
    if (!state_.scales.empty()) minimizer_.minimize(plan_.trial);  // An earlier solver has begun.
    for (int i = 0; i < kMaxRevisions; ++i) {
      const auto [scales, gain] = revise_scales(problem_, point(), newton()->hessian(point()),
                                                state_.l2, sample_size, state_.scales);
      set_scales(scales, *newton());
      // Only the penalty divides an effect between dependent columns. That may gain too little for
      // minimize(), but a LossExpansion relies on it. One step settles it, and must not shape the
      // next.
      minimizer_.take_step();
      newton()->forget_steps();
      if (gain < min_gain) return;
      minimizer_.minimize(plan_.trial);
    }
  }

  /// Returns the one L2 strength that would give point() the same penalty as it has, over l2.
  [[nodiscard]] double compute_mean_penalty_factor() const {
    if (loss_.scales().size() == 0) return 1.0;
    const auto weights = static_cast<Eigen::Index>(problem_.size.features * problem_.size.outputs);
    const double mean_factor =
        to_eigen(point().parameters).tail(weights).squaredNorm() /
        to_eigen(loss_.to_model(point().parameters)).tail(weights).squaredNorm();
    return std::isnormal(mean_factor) ? mean_factor : 1.0;
  }

  // ── λ by validation rows ──

  /// If equal rows are separate observations, new rows will often equal training rows, and the
  /// validation rows must too. SGD has then trained on them, so its model is dropped.
  /// Test: test_the_chosen_lambda_is_as_good_as_the_best_of_a_grid[one-category].
  void validate_repeated_rows_by_position() {
    constexpr double kMaxRowLength = 16;  // Longer rows are seldom equal, which saves a pass.
    if (problem_.size.row_length() > kMaxRowLength || problem_.has_groups ||
        state_.function.validation == Validation::kByPosition || !loss_.take_census().has_repeats) {
      return;
    }
    set_function({state_.function.loss, state_.function.width, Validation::kByPosition});
    minimizer_.move_to(evaluate_zero_model());
  }

  [[nodiscard]] double to_l2(double step) const {
    return problem_.l2 * std::pow(LambdaSearch::kFactor, step);
  }

  [[nodiscard]] double find_best_validation_loss() const {
    return std::ranges::min(state_.trials, {}, &LambdaTrial::loss).loss;
  }

  /// Returns the loss that stands for one nat. In a regression, it is the variance of the noise.
  [[nodiscard]] double estimate_nat(double validation_loss) const {
    return is_regression(problem_.loss) ? 2.0 * validation_loss : problem_.class_dispersion;
  }

  /// By chance, one fitted number gains a median of a quarter nat on all validation rows together.
  [[nodiscard]] LambdaSearch review_trials() const {
    constexpr double kPerfectFit = 1e-10;
    return {state_.trials, std::max(kPerfectFit, estimate_nat(find_best_validation_loss()) / 4.0 /
                                                     point().validation_rows)};
  }

  void return_to_best_trial() {
    set_l2(to_l2(best_trial_->step));
    minimizer_.move_to(best_trial_->point);
  }

  /// Returns true if it is worth some thirty passes to look for a signal in small differences of
  /// columns: if passes are cheap, the model is poor, or λ has next to no effect.
  /// Test: test_a_signal_in_the_differences_of_many_columns_is_found.
  [[nodiscard]] bool should_probe_smaller_l2() const {
    constexpr double kMaxCheapPass = 1e8;
    constexpr double kMaxIdleShare = 0.002;
    const ProblemSize& size = problem_.size;
    if (!size.is_dense() || size.rows <= size.features) return false;
    return size.pass_cost() < kMaxCheapPass || point().loss > estimate_zero_loss(problem_) / 2.0 ||
           minimizer_.penalty_share() < kMaxIdleShare;
  }

  LambdaTrial run_trial(std::int32_t step) {
    const std::vector<LambdaTrial>& trials = state_.trials;
    Tolerance tolerance = plan_.trial;
    tolerance.forces_step = true;  // Or else the trial may only repeat the losses of its neighbour.
    // The errors of the start must be gone after the first trial, or later ones win by removing
    // them.
    if (trials.empty()) tolerance.max_passes = plan_.last.max_passes;
    // A long probe towards smaller λ needs many steps before its signal shows.
    if (plan_.ends_lost_trials && !trials.empty() &&
        step + 1 >= std::ranges::min(trials, {}, &LambdaTrial::step).step) {
      tolerance.best_validation_loss = find_best_validation_loss();
    }
    const std::uint64_t last_pass = loss_.passes() + tolerance.max_passes;
    minimizer_.minimize(tolerance);
    return {.step = step,
            .loss = point().validation_loss,
            .training_loss = point().loss,
            .is_overconfident = point().is_overconfident,
            .may_hide_signal = loss_.passes() < last_pass && should_probe_smaller_l2()};
  }

  /// Returns the best step on the present fold, and ends at the model of the nearest trial.
  double search_fold() {
    std::vector<LambdaTrial>& trials = state_.trials;
    const auto move_near = [&](double step) {
      if (best_trial_ && std::abs(step - best_trial_->step) < std::abs(step - trials.back().step)) {
        return_to_best_trial();
      }
      set_l2(to_l2(step));
    };
    while (const auto step =
               trials.empty() ? LambdaSearch::kFirstStep : review_trials().find_next_step()) {
      move_near(*step);
      trials.push_back(run_trial(*step));
      if (review_trials().best_step() == *step) best_trial_ = {*step, point()};
    }
    const LambdaSearch search = review_trials();
    move_near(search.interpolate_best_step());
    state_.is_l2_at_bound |= std::abs(search.best_step()) == LambdaSearch::kMaxStep;
    best_trial_.reset();
    trials.clear();
    return search.interpolate_best_step();
  }

  /// Sets λ to the geometric mean of the best ones on SolverPlan::fold_count folds.
  ///
  /// Only rows that the model gets wrong speak against a smaller λ, and a few validation rows often
  /// have none. Test: test_few_validation_rows_without_errors_do_not_make_the_model_overconfident.
  void search_on_validation_rows() {
    std::vector<double>& folds = state_.folds;
    while (true) {
      if (point().validation_rows > 0.0) folds.push_back(search_fold());
      LossFunction next = state_.function;
      // With few groups, a fold may have no rows.
      if (++next.fold >= (folds.empty() && problem_.has_groups ? kMaxFolds : plan_.fold_count)) {
        break;
      }
      set_function(next);
      direction_->reset();
      minimizer_.move_to(evaluate_zero_model());  // The present model has seen the next fold.
    }
    if (folds.empty()) return;
    set_l2(to_l2(std::reduce(folds.begin(), folds.end()) / static_cast<double>(folds.size())));
  }

  // ── The penalties of a wide model's groups ──

  /// Returns the scales that the evidence proposes at point(), if their predicted decrease is
  /// worth a trial.
  /// Sets `sample_size` unless it is set.
  std::optional<std::vector<double>> propose_scales(Lbfgs& method,
                                                    std::optional<double>& sample_size) {
    const Eigen::VectorXd shares = method.estimate_effective_shares(point());
    if (!sample_size) sample_size = calibrate_sample_size(problem_, point(), shares, state_.l2);
    auto [scales, gain] =
        revise_wide_scales(problem_, point(), shares, state_.l2, *sample_size, state_.scales);
    const double loss = point().validation_loss;
    const double nats = static_cast<double>(problem_.size.rows) * loss / estimate_nat(loss);
    if (!(gain > kMinRatioGainShare * nats)) return std::nullopt;
    return std::move(scales);
  }

  /// Gives each group its own penalty. The evidence of a wide model is rough, so each proposal must
  /// also gain a nat on the validation rows. Test: test_useless_ids_do_not_harm_a_wide_table.
  void search_penalty_ratios() {
    constexpr std::uint64_t kMaxTrials = 6;
    auto* const method = dynamic_cast<Lbfgs*>(direction_.get());
    if (method == nullptr || problem_.penalty_groups.empty() || point().validation_rows == 0.0) {
      return;
    }
    // Most large tables end here, without a pass.
    std::optional<AcceptedScales>& best = state_.accepted;
    if (std::optional<double> rough;
        !best && !minimizer_.state().descent && !propose_scales(*method, rough)) {
      return;
    }
    Tolerance tolerance = plan_.trial;
    tolerance.forces_step = true;
    while (true) {
      minimizer_.minimize(tolerance);
      const double loss = point().validation_loss;
      if (best && !(loss < best->validation_loss - estimate_nat(loss) / point().validation_rows)) {
        set_scales(best->scales, *method);
        break;
      }
      if (best && (best->trials >= kMaxTrials ||
                   loss > (1.0 - kMinRatioGainShare) * best->validation_loss)) {
        break;
      }
      std::optional<double> sample_size = best ? std::optional(best->sample_size) : std::nullopt;
      auto scales = propose_scales(*method, sample_size);
      if (!scales) break;
      best = {state_.scales, loss, *sample_size, best ? best->trials + 1 : 1};
      set_scales(std::move(*scales), *method);
    }
    best.reset();
  }

  // ── The width of the loss ──

  void set_width(double width) {
    LossFunction function = state_.function;
    function.width = width;
    set_function(function);
    minimizer_.restart();
  }

  /// Sets the width of a robust loss to 1.345 standard deviations of the residuals, as their median
  /// estimates it. Returns true if the width has changed.
  /// Test: test_wrong_labels_do_little_harm_with_the_huber_loss.
  bool revise_robust_width() {
    constexpr double kMinWidth = 1e-4;  // The residuals may be zero.
    if (!traits(problem_.loss).is_robust() || problem_.fixed_width) return false;
    const auto median = loss_.find_median_residual(point().parameters);
    if (!median) return false;
    // The residuals of training rows are smaller than those of new rows.
    const double fitted =
        newton() != nullptr ? newton()->hessian(point()).measure_effective_shares().sum() : 0.0;
    const double rows = plan_.selection == L2Selection::kEvidence
                            ? effective_sample_size()
                            : static_cast<double>(problem_.size.rows);
    const double optimism = rows / std::max(1.0, rows - fitted - 1.0);
    const double width =
        std::max(kMinWidth, kHuberTuningConstant * kMadToStddev * optimism * *median);
    if (!differs(width, state_.function.width, plan_.min_width_factor)) return false;
    set_width(width);
    return true;
  }

  void settle_robust_width() {
    for (int i = 0; i < kMaxRevisions && traits(problem_.loss).is_robust(); ++i) {
      minimizer_.minimize(plan_.trial);
      if (!revise_robust_width()) return;
    }
  }

  /// Rounds the corners of a hinge less and less, until they add too little to the loss to matter.
  /// A row within a corner has the curvature 1/width, and on average width/24 too much loss.
  /// Test: the_hinge_ends_within_a_ten_thousandth_of_its_sharp_minimum.
  void sharpen_corners() {
    constexpr double kMinWidth = 1.0 / 64;
    constexpr double kExcessPerGain = 20;  // Most of the excess does not move the minimum.
    const double& width = state_.function.width;
    while (width > kMinWidth && !problem_.fixed_width) {
      minimizer_.minimize(plan_.trial);
      const double excess = point().mean_curvatures.sum() * width * width / 24.0;
      if (excess <= kExcessPerGain * plan_.last.min_gain * minimizer_.scale()) return;
      set_width(width / 4.0);
    }
  }

  /// Chooses the final width of the loss. A width that validation rows have judged stays, because a
  /// sharper hinge takes a wide model many passes, and predicts worse. A small model sharpens its
  /// hinge in any case. Test: test_a_small_model_with_groups_minimizes_the_sharp_hinge.
  void settle_width() {
    const bool is_validated = !state_.folds.empty();
    if (minimizer_.is_smooth()) {
      if (!is_validated) settle_robust_width();
    } else if (!is_validated || newton() != nullptr) {
      sharpen_corners();
    }
  }

  /// Returns the expansion around point(), or nullopt if it overflows. Makes one pass.
  [[nodiscard]] std::optional<LossExpansion> expand_loss() {
    direction_->reset();  // Its memory serves the pass and the result.
    // Later rows move the margins by far more than the width of a sharp corner.
    if (!minimizer_.is_smooth()) loss_.set_function({problem_.loss, 1.0});
    LossHessian hessian = loss_.compute_hessian(point().parameters);
    pool_.release();
    auto expansion = to_expansion(point(), std::move(hessian), problem_, state_, loss_.scales());
    if (!expansion) return std::nullopt;
    const double factor = std::sqrt(compute_mean_penalty_factor());
    for (const double scale : state_.scales) {
      expansion->penalty_scales.push_back(
          std::clamp(factor * scale, kMinPenaltyScale, kMaxPenaltyScale));
    }
    return expansion;
  }

  // Fixed after construction.
  const Problem& problem_;
  const SolverPlan& plan_;
  const PassFunction& sum_;
  ArrayPool pool_;
  // The progress. The parts of the state that other objects own are copied to it before each pass.
  SolverState state_;
  MeanLoss loss_;
  std::unique_ptr<SearchDirection> direction_;
  Minimizer minimizer_;
  std::optional<double> sample_size_;
  std::optional<TrialModel> best_trial_;  ///< Only during the search on validation rows.
};

}  // namespace

Solution solve(const Problem& problem, Weights start, const PassFunction& sum,
               const SolveOptions& options) {
  assert(problem.l1 == 0.0 || !problem.chooses_l2);
  const SolverPlan plan = plan_solver(problem);
  SolverPass first;
  if (options.resume != nullptr) {
    first = *options.resume;
  } else {
    first.state = make_first_state(problem, plan);
    first.request.parameters = plan.starts_from_zero
                                   ? make_zero_parameters(problem, plan)
                                   : to_parameters(start, problem, plan.has_floats(), options.pool);
  }
  start = {};  // Frees 8 bytes per weight.
  first.state.function.width = problem.fixed_width.value_or(first.state.function.width);
  return Solver(problem, plan, sum, std::move(first), options).run();
}

}  // namespace hogwild::sgd
