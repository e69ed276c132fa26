#include "sgd/refinement/solver/solver.hpp"

#include <algorithm>
#include <cmath>
#include <expected>
#include <memory>
#include <numeric>
#include <optional>
#include <utility>

#include "sgd/refinement/methods/kronecker_preconditioner.hpp"
#include "sgd/refinement/methods/laplace_prior.hpp"
#include "sgd/refinement/methods/newton.hpp"
#include "sgd/refinement/methods/orthant_lbfgs.hpp"
#include "sgd/refinement/solver/evidence.hpp"
#include "sgd/refinement/solver/l2_revision.hpp"
#include "sgd/refinement/solver/minimizer.hpp"
#include "sgd/refinement/solver/model_conversion.hpp"
#include "sgd/refinement/solver/separation.hpp"

namespace hogwild::sgd {
namespace {

// Limits and thresholds without a derivation in this file are judgements. They end a search where a
// further fit is unlikely to repay its passes. `bench defaults` measures time and accuracy.

/// The maximum number of iterations that look for a fixed point of λ or of a robust loss's width.
constexpr int kMaxRevisions = 30;
/// New penalties for the groups of a wide model are worth a trial only if they lower its validation
/// loss by this fraction.
constexpr double kMinRatioGainShare = 0.01;

/// Thrown if the PassFunction cancels. It does not leave solve().
struct PassCancelled {};

/// Returns true if the larger of `a` and `b` is more than `factor` times the smaller.
bool differs(double a, double b, double factor) { return a > factor * b || b > factor * a; }

/// Estimates the loss of the model whose parameters are all 0, without a pass. That is
/// ½ for targets of variance 1, ln K for K classes, and ln 2 for each independent binary output.
double estimate_zero_loss(const Problem& problem) {
  if (is_regression(problem.loss)) return 0.5;

  const auto outputs = static_cast<double>(problem.size.outputs);
  return problem.mean_class_weight *
         (problem.is_multiclass ? std::log(outputs) : outputs * std::log(2.0));
}

PassVector make_zero_parameters(const Problem& problem, const SolverPlan& plan) {
  const std::size_t size = problem.size.parameters();
  return plan.has_floats() ? PassVector(std::vector<float>(size))
                           : PassVector(std::vector<double>(size));
}

/// Returns the state of a new solver, whose first stage depends on how the plan chooses λ.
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
    // A hinge has no likelihood, and so no evidence. All classifiers therefore choose λ for the
    // logistic loss, and end_selection() converts the result.
    if (!is_regression(problem.loss)) state.function.loss = Loss::kLogistic;
  } else if (plan.selection == L2Selection::kNewRows) {
    state.stage = SolverStage::kRevision;
  }
  return state;
}

/// Creates the method that `plan` selects. `pairs` is the history of a resumed L-BFGS, or empty.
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

/// Runs one call of solve(), which minimizes
///
///     F(w, b) = mean loss(w, b) + λ/2·‖w‖² + λ₁·‖w‖₁
///
/// The Minimizer finds the minimum of one fixed F. This class is the outer loop, which changes F
/// until λ and the width of the loss are settled. Its stages depend on how λ is chosen:
///
///     by the evidence      kCommonPenalty → kGroupPenalties ────────┐
///     on validation rows   kSearchSetup → kSearch → kPenaltyRatios ─┼→ kWidth → kLastSteps
///     on new rows (--init) kRevision ───────────────────────────────┘
///
/// With a given λ, the solver begins at kWidth. Another node may resume from the SolverState of any
/// pass. It then calls the function of that stage from the top,
/// so each stage keeps its progress in `state_`.
class Solver {
 public:
  /// Prepares to start, or to resume, from the state and the parameters in `first`. `sum` will run
  /// the passes over the rows, but the constructor makes none.
  Solver(const Problem& problem, const SolverPlan& plan, const PassFunction& sum, SolverPass first,
         const SolveOptions& options)
      : problem_(problem),
        plan_(plan),
        sum_(sum),
        pool_(options.pool),
        state_(std::move(first.state)),
        loss_(make_loss(first.request.parameters, options)),
        direction_(make_direction(problem, plan, loss_, state_.l2, std::move(first.pairs))),
        minimizer_(problem, plan, loss_, *direction_, state_.l2, state_.minimizer) {
    minimizer_.move_to({.parameters = loss_.from_model(std::move(first.request.parameters))});
  }

  /// Runs all remaining stages, and returns the model. If a pass is cancelled, returns the best
  /// model so far.
  Solution run() && {
    Solution solution;
    try {
      run_until(SolverStage::kLastSteps);

      // The objective is now final.
      const bool has_reached_minimum = minimizer_.minimize(plan_.last);
      solution.has_converged = has_reached_minimum && !state_.is_l2_at_bound;
      solution.gap = find_reportable_gap();
      solution.expansion = expand_loss();
    } catch (const PassCancelled&) {
      return cancel();
    }
    return add_model(std::move(solution));
  }

  /// Runs only the stages that choose λ, and returns the pass from which another Solver continues.
  /// If a pass is cancelled, returns the best model so far as the error.
  std::expected<SolverPass, Solution> select_l2() && {
    try {
      run_until(SolverStage::kWidth);
    } catch (const PassCancelled&) {
      return std::unexpected(cancel());
    }

    state_.minimizer = {};
    return SolverPass{.request = {.parameters = loss_.to_model(point().parameters)},
                      .state = state_};
  }

 private:
  /// The model of one LambdaTrial.
  struct TrialModel {
    std::int32_t step;
    LossPoint point;
  };

  /// Returns the loss function that `state_` describes, whose first requests carry `parameters`.
  MeanLoss make_loss(const PassVector& parameters, const SolveOptions& options) {
    MeanLoss loss(
        problem_, [this](const PassRequest& request) { return run_pass(request); },
        {.function = state_.function,
         .parameters = parameters,
         .computes_in_floats = plan_.computes_in_floats,
         .hessian = plan_.hessian},
        ParameterTiles(problem_.size, options.threads, options.pool), state_.passes);
    if (!state_.scales.empty() && !problem_.penalty_groups.empty()) {
      loss.set_scales(expand_scales(problem_, state_.scales));
    }
    loss.set_row_factor(state_.row_factor);
    return loss;
  }

  /// Starts or resumes, and runs all stages before `end`.
  void run_until(SolverStage end) {
    use_evidence_for_aggregated_rows();
    if (state_.stage == SolverStage::kRevision) revise_penalty();
    choose_starting_point();
    while (state_.stage < end) run_stage();
  }

  /// Returns the total of `request` over all rows, or throws PassCancelled. The PassFunction also
  /// gets the present state, so that another solver can resume from this pass.
  PassSums run_pass(const PassRequest& request) {
    state_.passes = loss_.passes() + 1;
    state_.minimizer = minimizer_.state();

    std::optional<PassSums> totals = sum_({request, state_, direction_->pairs()});
    if (!totals) throw PassCancelled();
    return std::move(*totals);
  }

  [[nodiscard]] const LossPoint& point() const { return minimizer_.point(); }

  void set_l2(double l2) {
    state_.l2 = l2;
    minimizer_.set_l2(l2);
  }

  void set_function(const LossFunction& function) {
    state_.function = function;
    loss_.set_function(function);
  }

  /// Gives the penalty groups new `scales`, without changing the model. The solver's parameters are
  /// weight/scale, so point() and the curvature that the method has learned are converted too.
  void set_scales(std::vector<double> scales) {
    const Eigen::VectorXd expanded = expand_scales(problem_, scales);
    loss_.set_scales(scales.empty() ? Eigen::VectorXd() : expanded);
    const Eigen::VectorXd factors = expanded.cwiseQuotient(expand_scales(problem_, state_.scales));
    state_.scales = std::move(scales);

    direction_->rescale(factors);
    minimizer_.move_to(loss_.rescale(point(), factors));
  }

  [[nodiscard]] LossPoint evaluate_zero_model() {
    return loss_.evaluate(make_zero_parameters(problem_, plan_));
  }

  /// Lets the evidence choose λ if rows that seemed downsampled are a table of counts. Validation
  /// would hold out all observations of a cell at once.
  /// Test: test_counted_rows_get_the_model_of_single_rows.
  void use_evidence_for_aggregated_rows() {
    const bool is_first_stage =
        state_.stage == SolverStage::kRevision || state_.stage == SolverStage::kSearchSetup;
    if (!is_first_stage || !may_return_to_evidence(problem_)) return;
    if (!loss_.take_census().is_aggregated) return;

    state_.stage = SolverStage::kCommonPenalty;
    set_function({.loss = Loss::kLogistic, .width = state_.function.width});

    // The evidence starts from equal penalties.
    minimizer_.move_to({.parameters = loss_.to_model(point().parameters)});
    loss_.set_scales({});
    state_.scales.clear();
  }

  /// With --init, lets the new rows revise λ. It must measure the new rows alone, so it runs before
  /// choose_starting_point() adds the earlier rows to the loss.
  void revise_penalty() {
    auto [l2, parameters] = revise_l2(problem_, loss_, plan_.has_floats());
    set_l2(l2);
    minimizer_.move_to({.parameters = std::move(parameters)});
    state_.stage = SolverStage::kWidth;
  }

  /// Evaluates the initial parameters, and replaces them by zeros if that gives a lower objective,
  /// as it does after SGD has diverged. Test: a_diverged_start_is_replaced_by_the_zero_model.
  void choose_starting_point() {
    loss_.include_prior();
    minimizer_.move_to(loss_.evaluate(point().parameters));
    if (problem_.prior) hold_back_new_rows();

    // The estimate usually saves the pass that evaluates the zero model.
    const double objective = minimizer_.objective(point());
    if (objective <= estimate_zero_loss(problem_)) return;

    LossPoint zero = evaluate_zero_model();
    const bool is_start_better = objective <= zero.loss;  // False if the objective is NaN.
    if (!is_start_better) minimizer_.move_to(std::move(zero));
  }

  /// Runs the present stage, and enters the next one.
  void run_stage() {
    switch (state_.stage) {
      // The evidence (marginal likelihood) chooses λ: first for all features, then for each group.
      // end_selection() enters kWidth.
      case SolverStage::kCommonPenalty:
        settle_common_penalty();
        // With groups, the next stage settles the new penalty.
        if (reveal_hidden_signal(effective_sample_size()) && problem_.penalty_groups.empty()) {
          settle_common_penalty();
        }
        state_.stage = SolverStage::kGroupPenalties;
        return;
      case SolverStage::kGroupPenalties:
        if (!problem_.penalty_groups.empty()) settle_group_penalties();
        end_selection();
        return;

      // Validation rows choose λ.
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
        end_selection();
        return;

      // λ is known. The width is the Huber threshold, or the rounding of the corner of a hinge.
      case SolverStage::kWidth:
        phase_in_rows();
        settle_width();
        state_.stage = SolverStage::kLastSteps;
        return;

      // run_until() handles the first stage, and run() the last.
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
    set_function({.loss = problem_.loss, .width = before.width, .validation = Validation::kNone});

    const bool has_used_logistic_loss_instead = before.loss != problem_.loss;
    if (has_used_logistic_loss_instead) {
      set_l2(traits(problem_.loss).logistic_l2_factor * state_.l2);
      minimizer_.restart();
    }

    if (before.validation != Validation::kNone) {
      // The search has chosen a prior of the weights, whose precision is λ·n. The validation rows
      // now raise the number n of training rows, so λ falls in proportion.
      if (!state_.best_step_by_fold.empty()) {
        set_l2(state_.l2 * (1.0 - problem_.validation->share()));
      }

      // A pass has one factor for all rows, so they can be phased in only from the zero model.
      const double objective = minimizer_.objective(point());
      if (must_phase_in(objective, problem_.validation->share() * point().validation_loss)) {
        minimizer_.move_to({.parameters = make_zero_parameters(problem_, plan_)});
        set_row_factor(objective / estimate_zero_loss(problem_));
        return;
      }

      // Validation groups bring features of their own, for which the preconditioner has measured no
      // curvature, so their steps would be far too long. Single validation rows resemble the other
      // rows, and do not repay the pass.
      auto* const lbfgs = dynamic_cast<Lbfgs*>(direction_.get());
      if (lbfgs != nullptr && problem_.has_groups) lbfgs->discard_preconditioner();
      minimizer_.move_to(loss_.evaluate(point().parameters));
    }
  }

  // ── Further rows for a model that separates its rows; see separation.hpp ──

  /// Returns true if rows that add `added_loss` to a minimal `objective` must enter gradually.
  [[nodiscard]] bool must_phase_in(double objective, double added_loss) const {
    return !is_regression(problem_.loss) && has_separated_rows(objective, added_loss);
  }

  /// Changes SolverState::row_factor, and evaluates point() again, which takes a pass.
  void set_row_factor(double factor) {
    state_.row_factor = std::clamp(factor, kNegligibleLoss, 1.0);
    loss_.set_row_factor(state_.row_factor);
    minimizer_.restart();
  }

  /// With --init, lets the new rows add at first only as much to the objective as it has without
  /// them, if the model has separated its earlier rows.
  void hold_back_new_rows() {
    const bool is_beginning = state_.stage == SolverStage::kWidth && state_.row_factor == 1.0;
    if (!is_beginning || !problem_.prior->is_measured) return;

    const double added_loss = point().loss - (1.0 - problem_.new_share) * problem_.prior->loss;
    const double objective = minimizer_.objective(point()) - added_loss;
    if (must_phase_in(objective, added_loss)) set_row_factor(objective / added_loss);
  }

  /// Alternately fits the model and raises SolverState::row_factor, until that is 1.
  /// Test: test_many_classes_with_few_rows_survive_the_last_fit_and_an_update.
  void phase_in_rows() {
    constexpr double kGrowth = 8;
    while (state_.row_factor < 1.0) {
      minimizer_.minimize(plan_.trial);
      set_row_factor(kGrowth * state_.row_factor);
    }
  }

  // ── Signals that the penalty hides ──

  /// Evaluates point() with `step` added to its leading parameters.
  [[nodiscard]] LossPoint evaluate_step(const Eigen::VectorXd& step) {
    Eigen::VectorXd parameters = to_eigen(point().parameters);
    parameters.head(step.size()) += step;
    return loss_.evaluate(plan_.has_floats()
                              ? PassVector(std::vector<float>(parameters.begin(), parameters.end()))
                              : to_pass_vector(std::move(parameters)));
  }

  /// Returns a point on the step of `signal` that confirms it, if there is one. The whole step may
  /// overshoot far, most of all for rare classes and for counts.
  [[nodiscard]] std::optional<LossPoint> confirm(const HiddenSignal& signal) {
    // A part of the step brings only a part of the gain.
    const double loss_to_beat = point().loss - signal.min_gain / 2.0;

    for (const double length : {1.0, 1.0 / 4, 1.0 / 16, 1.0 / 64}) {
      const Eigen::VectorXd step = length * signal.step;
      LossPoint moved = evaluate_step(step);
      if (moved.loss < loss_to_beat && moved.validation_loss <= point().validation_loss) {
        return moved;
      }

      // The loss is convex, so the tangent at `moved` bounds what any shorter step can reach.
      const double slope = step.dot(to_eigen(moved.gradient).head(step.size()));
      if (moved.loss - slope >= loss_to_beat) break;
    }
    return std::nullopt;
  }

  /// Looks for a signal in the difference of similar columns; see predict_hidden_signal(). If a
  /// pass confirms one, moves towards it, weakens the penalty of the linear terms, and returns
  /// true. Without groups, that is the penalty of all weights.
  /// Test: test_a_signal_in_the_difference_of_two_columns_is_found.
  bool reveal_hidden_signal(double sample_size) {
    // No pass can confirm a long step for the earlier rows of --init, which are approximated too.
    if (problem_.prior) return false;
    const std::optional<HiddenSignal> signal = predict_hidden_signal(
        problem_, point(), direction_->hessian_head(point()), state_.l2, sample_size);
    std::optional<LossPoint> moved = signal ? confirm(*signal) : std::nullopt;
    if (!moved) return false;
    minimizer_.move_to(std::move(*moved));

    if (problem_.penalty_groups.empty()) {
      set_l2(signal->l2);
    } else {
      std::vector<double> scales = state_.scales;
      scales.resize(std::ranges::max(problem_.penalty_groups) + 1, 1.0);
      scales[0] = std::min(kMaxPenaltyScale, scales[0] * std::sqrt(state_.l2 / signal->l2));
      set_scales(std::move(scales));
    }
    direction_->reset();
    return true;
  }

  // ── λ by the evidence ──

  /// Returns the search direction if it is Newton's method, as for all small models, or else null.
  [[nodiscard]] Newton* newton() const { return dynamic_cast<Newton*>(direction_.get()); }

  /// Returns Census::effective_sample_size. The first call makes a pass.
  [[nodiscard]] double effective_sample_size() {
    if (!sample_size_) sample_size_ = loss_.take_census().effective_sample_size;
    return *sample_size_;
  }

  /// Chooses one λ for all weights by a fixed-point iteration (MacKay 1992): fits the weights for
  /// λ, and then sets λ to the value that the evidence prefers for that fit. Ends when λ changes by
  /// less than 10 %. The same iteration settles the width of a robust loss.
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

  /// Gives each group of a small model's features the penalty that the evidence prefers.
  ///
  /// revise_scales() relies on a quadratic approximation of the loss, which holds only near
  /// point(). So after a large gain in evidence, this refits the weights and revises again.
  /// Test: the_penalties_of_groups_survive_a_resume_from_any_request.
  void settle_group_penalties() {
    const double sample_size = effective_sample_size();
    const double min_gain_nats = std::max(1.0, plan_.min_evidence_gain * sample_size);

    // A solver that has inherited scales may not be at their minimum yet.
    if (!state_.scales.empty()) minimizer_.minimize(plan_.trial);

    for (int i = 0; i < kMaxRevisions; ++i) {
      const auto [scales, gain_nats] = revise_scales(problem_, point(), newton()->hessian(point()),
                                                     state_.l2, sample_size, state_.scales);
      set_scales(scales);
      rebalance_dependent_columns();
      if (gain_nats < min_gain_nats) return;

      minimizer_.minimize(plan_.trial);
    }
  }

  /// Takes one Newton step after the penalties have changed.
  ///
  /// If columns are linearly dependent, only the penalties decide how their weights share an
  /// effect. Correcting these weights may gain too little for minimize() to take a step, but
  /// to_expansion() assumes ∇loss + λ·w = 0. The loss is flat along such a step, so the step is
  /// kept out of the BFGS corrections of later steps.
  void rebalance_dependent_columns() {
    minimizer_.take_step();
    newton()->forget_steps();
  }

  /// Returns ‖w/scale‖²/‖w‖². A single L2 strength of λ times this factor would give the weights w
  /// the same total penalty as the strengths λ/scale² of their groups do.
  [[nodiscard]] double compute_mean_penalty_factor() const {
    if (loss_.scales().size() == 0) return 1.0;

    const auto weight_count =
        static_cast<Eigen::Index>(problem_.size.features * problem_.size.outputs);
    const double mean_factor =
        to_eigen(point().parameters).tail(weight_count).squaredNorm() /
        to_eigen(loss_.to_model(point().parameters)).tail(weight_count).squaredNorm();
    return std::isnormal(mean_factor) ? mean_factor : 1.0;
  }

  // ── λ by validation rows ──

  /// Selects the validation rows by their position if many equal rows are separate observations.
  ///
  /// The default selection, by content, keeps equal rows together. But in such data, future rows
  /// will often equal training rows, so validation rows should do so too.
  /// Test: test_the_chosen_lambda_is_as_good_as_the_best_of_a_grid[one-category].
  void validate_repeated_rows_by_position() {
    if (problem_.has_groups || state_.function.validation == Validation::kByPosition) return;

    // Long rows are seldom equal, so they are not worth the pass for a census.
    constexpr double kMaxRowLength = 16;
    if (problem_.size.row_length() > kMaxRowLength) return;
    const Census census = loss_.take_census();
    if (!census.has_repeats) return;

    // SGD has trained on the new validation rows, so its model must be dropped.
    set_function({.loss = state_.function.loss,
                  .width = state_.function.width,
                  .validation = Validation::kByPosition});
    minimizer_.move_to(evaluate_zero_model());
  }

  /// Returns the λ at the position `step` of the search's geometric grid.
  [[nodiscard]] double to_l2(double step) const {
    return problem_.l2 * std::pow(LambdaSearch::kFactor, step);
  }

  /// Returns the position on the grid that is nearest to `l2`, other than its ends.
  [[nodiscard]] std::int32_t to_inner_step(double l2) const {
    constexpr double kLimit = LambdaSearch::kMaxStep - 1;
    const double step = std::log(l2 / problem_.l2) / std::log(LambdaSearch::kFactor);
    return static_cast<std::int32_t>(std::round(std::clamp(step, -kLimit, kLimit)));
  }

  [[nodiscard]] std::int32_t find_lowest_step() const {
    return std::ranges::min(state_.trials, {}, &LambdaTrial::step).step;
  }

  [[nodiscard]] double find_best_validation_loss() const {
    return std::ranges::min(state_.trials, {}, &LambdaTrial::loss).loss;
  }

  /// Returns the amount of loss that equals one nat (one unit of log likelihood). For a regression,
  /// that is the variance of the noise, or twice the mean of the loss ½r².
  [[nodiscard]] double estimate_nat(double validation_loss) const {
    return is_regression(problem_.loss) ? 2.0 * validation_loss : problem_.class_dispersion;
  }

  /// Returns a LambdaSearch that judges the trials so far. REQUIRES: there is a trial.
  [[nodiscard]] LambdaSearch review_trials() const {
    // Tuning one useless parameter gains χ²(1)/2 nats on all validation rows together, which has a
    // median of about 1/4. Smaller differences between trials count as noise.
    constexpr double kMinNoise = 1e-10;  // For a perfect fit.
    const double noise = estimate_nat(find_best_validation_loss()) / 4.0 / point().validation_rows;
    return {state_.trials, std::max(kMinNoise, noise)};
  }

  void return_to_best_trial() {
    set_l2(to_l2(best_trial_->step));
    minimizer_.move_to(best_trial_->point);
  }

  /// Returns true if a trial with a far smaller λ is worth its thirty or so passes. A wide model of
  /// dense rows has more linear terms than reveal_hidden_signal() can see, so it also tries
  /// blindly. The thresholds are heuristic. Test:
  /// test_a_signal_in_the_differences_of_many_columns_is_found.
  [[nodiscard]] bool should_probe_smaller_l2() const {
    constexpr double kMaxCheapPass = 1e8;  // multiplications
    constexpr double kNegligiblePenaltyShare = 0.002;
    const ProblemSize& size = problem_.size;
    if (plan_.method != Method::kKroneckerLbfgs || size.rows <= size.features) return false;

    const bool are_passes_cheap = size.pass_cost() < kMaxCheapPass;
    const bool is_model_poor = point().loss > estimate_zero_loss(problem_) / 2.0;
    const bool is_penalty_negligible = minimizer_.penalty_share() < kNegligiblePenaltyShare;
    return are_passes_cheap || is_model_poor || is_penalty_negligible;
  }

  /// Returns the stopping rules for the trial at the grid position `step`.
  [[nodiscard]] Tolerance choose_trial_tolerance(std::int32_t step) const {
    // A trial starts at the model of its neighbour. If it did not move, it would repeat that loss.
    Tolerance tolerance = plan_.trial;
    tolerance.forces_step = true;

    // The first trial must converge. Otherwise later trials would win just by continuing its work.
    if (state_.trials.empty()) {
      tolerance.max_passes = plan_.last.max_passes;
      return tolerance;
    }

    // A trial that falls behind the best trial may end early. A jump to a far smaller λ may not,
    // because it needs many iterations before its validation loss falls.
    const bool is_long_probe = step + 1 < find_lowest_step();
    if (plan_.ends_lost_trials && !is_long_probe) {
      tolerance.best_validation_loss = find_best_validation_loss();
      tolerance.shrinks_weights = step > review_trials().best_step();
    }
    return tolerance;
  }

  /// Fits the model for the present λ, which has the grid position `step`, and returns its losses.
  LambdaTrial run_trial(std::int32_t step) {
    const Tolerance tolerance = choose_trial_tolerance(step);
    const std::uint64_t pass_limit = loss_.passes() + tolerance.max_passes;
    minimizer_.minimize(tolerance);

    const bool has_passes_left = loss_.passes() < pass_limit;
    return {.step = step,
            .loss = point().validation_loss,
            .training_loss = point().loss,
            .is_overconfident = point().is_overconfident,
            .may_hide_signal = has_passes_left && should_probe_smaller_l2()};
  }

  /// Returns the grid position of the next trial, or nullopt if the search on this fold is over.
  [[nodiscard]] std::optional<std::int32_t> choose_next_trial() const {
    if (state_.trials.empty()) return LambdaSearch::kFirstStep;
    const std::optional<std::int32_t> step = review_trials().find_next_step();
    const LambdaTrial lowest = std::ranges::min(state_.trials, {}, &LambdaTrial::step);
    const bool is_futile = step && *step < lowest.step && has_hard_margin(problem_.loss, lowest);
    return is_futile ? std::nullopt : step;
  }

  /// Sets λ to the grid position `step`, and continues from the model of the best trial or of the
  /// latest trial, whichever has the nearer λ.
  void warm_start_at(double step) {
    const bool is_best_trial_nearer = best_trial_ && std::abs(step - best_trial_->step) <
                                                         std::abs(step - state_.trials.back().step);
    if (is_best_trial_nearer) return_to_best_trial();
    set_l2(to_l2(step));
  }

  /// Runs and records the trial at the grid position `step`, from the present model.
  void add_trial(std::int32_t step) {
    set_l2(to_l2(step));
    state_.trials.push_back(run_trial(step));
    if (review_trials().best_step() == step) best_trial_ = {step, point()};
  }

  /// Runs all trials that the LambdaSearch asks for.
  void complete_trials() {
    while (const std::optional<std::int32_t> step = choose_next_trial()) {
      warm_start_at(*step);
      add_trial(*step);
    }
  }

  /// Continues a complete search if the penalty of its best trial hides a signal.
  void search_hidden_signal() {
    LossPoint latest = point();
    if (best_trial_) return_to_best_trial();
    const bool is_revealed = reveal_hidden_signal(static_cast<double>(problem_.size.rows));

    const std::int32_t step = to_inner_step(state_.l2);
    if (is_revealed && !problem_.penalty_groups.empty()) {
      // The trials took the signal for noise, and so their λ is too large for the other groups.
      best_trial_.reset();
      state_.trials.clear();
    } else if (is_revealed && step < find_lowest_step()) {
      add_trial(step);
    } else {
      minimizer_.move_to(std::move(latest));
    }
    complete_trials();
  }

  /// Tries values of λ on the present fold of validation rows. Returns the grid position with the
  /// lowest validation loss, which may lie between two trials.
  double search_fold() {
    complete_trials();
    search_hidden_signal();

    const LambdaSearch search = review_trials();
    const double best_step = search.interpolate_best_step();
    warm_start_at(best_step);
    state_.is_l2_at_bound |= std::abs(search.best_step()) == LambdaSearch::kMaxStep;

    best_trial_.reset();
    state_.trials.clear();
    return best_step;
  }

  /// Chooses λ by cross-validation, as an average of the best λ of each fold.
  ///
  /// Small data sets need several folds. Only rows that the model gets wrong speak against a
  /// smaller λ, and one small fold often has no such row.
  /// Test: test_few_validation_rows_without_errors_do_not_make_the_model_overconfident.
  void search_on_validation_rows() {
    // A step is a logarithm of λ. The list is part of `state_`, so that a resumed search keeps it.
    std::vector<double>& best_steps = state_.best_step_by_fold;
    while (true) {
      if (point().validation_rows > 0.0) best_steps.push_back(search_fold());

      // Rows of one group, such as one customer, stay in one fold. So with few groups, all planned
      // folds may be empty. Further folds are then tried.
      const bool needs_extra_folds = best_steps.empty() && problem_.has_groups;
      const std::size_t fold_count = needs_extra_folds ? kMaxFolds : plan_.fold_count;
      LossFunction next = state_.function;
      ++next.fold;
      if (next.fold >= fold_count) break;

      // The present model was trained on the rows of the next fold, so start again from zero.
      set_function(next);
      direction_->reset();
      minimizer_.move_to(evaluate_zero_model());
    }

    if (best_steps.empty()) return;
    set_l2(to_l2(average_steps(best_steps)));
  }

  /// Returns the grid position that represents the best `steps` of all folds.
  [[nodiscard]] double average_steps(std::vector<double> steps) const {
    const auto count = static_cast<double>(steps.size());
    if (!problem_.sampling.is_downsampled) return std::reduce(steps.begin(), steps.end()) / count;

    // Too small a λ shows only in rare mistakes on heavy rows, which most folds lack. So average √λ
    // instead of ln λ, which gives more say to the folds that have such a row. But a fold with an
    // extreme row asks for a constant model, and must not decide alone. The exponent and the limit
    // were found by trial; `bench combinations` draws such jobs.
    constexpr double kMaxStepsAboveMedian = 2;
    std::ranges::sort(steps);
    const double max_step = steps[steps.size() / 2] + kMaxStepsAboveMedian;

    const double base = std::sqrt(LambdaSearch::kFactor);
    double sum = 0.0;
    for (const double step : steps) sum += std::pow(base, std::min(step, max_step));
    return std::log(sum / count) / std::log(base);
  }

  // ── The penalties of a wide model's groups ──

  /// New SolverState::scales, and the sample size that the evidence has assumed for them.
  struct ScaleProposal {
    std::vector<double> scales;
    double sample_size;
  };

  /// Returns the penalty scales that the evidence prefers at point(), or nullopt if their predicted
  /// gain is not worth a trial.
  std::optional<ScaleProposal> propose_scales() {
    // All proposals use the sample size that was calibrated for the first proposal.
    const Eigen::VectorXd shares = direction_->estimate_effective_shares(point());
    const double sample_size = state_.fallback
                                   ? state_.fallback->sample_size
                                   : calibrate_sample_size(problem_, point(), shares, state_.l2);
    auto [scales, gain_nats] =
        revise_wide_scales(problem_, point(), shares, state_.l2, sample_size, state_.scales);

    const double loss = point().validation_loss;
    const double total_loss_nats =
        static_cast<double>(problem_.size.rows) * loss / estimate_nat(loss);
    const bool is_worth_trial = gain_nats > kMinRatioGainShare * total_loss_nats;
    if (!is_worth_trial) return std::nullopt;
    return ScaleProposal{std::move(scales), sample_size};
  }

  /// Compares the validation loss of the scales on trial with that of the `previous` scales, and
  /// restores the previous scales unless the trial has gained a nat on all validation rows
  /// together. Returns true if another trial should follow.
  bool keep_or_revert_scales(const AcceptedScales& previous) {
    constexpr std::uint64_t kMaxTrials = 6;
    const double loss = point().validation_loss;
    const double min_gain = estimate_nat(loss) / point().validation_rows;
    const bool is_confirmed = loss < previous.validation_loss - min_gain;
    if (!is_confirmed) {
      set_scales(previous.scales);
      return false;
    }

    const bool has_gained_little = loss > (1.0 - kMinRatioGainShare) * previous.validation_loss;
    return previous.trials < kMaxTrials && !has_gained_little;
  }

  /// Gives each group of a large model's features its own L2 strength, l2/scale². The evidence
  /// (marginal likelihood) of such a model is only approximate, so it merely proposes scales. The
  /// model is refitted with each proposal, which stays only if the validation loss falls.
  /// Test: test_useless_ids_do_not_harm_a_wide_table.
  void search_penalty_ratios() {
    const bool is_wide =
        newton() == nullptr || problem_.is_few_shot || problem_.sampling.is_downsampled;
    if (!is_wide || problem_.penalty_groups.empty() || point().validation_rows == 0.0) return;

    std::optional<AcceptedScales>& fallback = state_.fallback;

    // Check that there is anything to gain before refitting; most large tables end here. Skip the
    // check if this solver resumes an interrupted trial (`fallback`) or fit (`descent`).
    const bool is_resumed = fallback || minimizer_.state().descent;
    if (!is_resumed && !propose_scales()) return;

    Tolerance tolerance = plan_.trial;
    tolerance.forces_step = true;
    while (true) {
      // The first fit only measures the validation loss that the first proposal must beat.
      minimizer_.minimize(tolerance);
      if (fallback) {
        const bool should_continue = keep_or_revert_scales(*fallback);
        if (!should_continue) break;
      }

      std::optional<ScaleProposal> proposal = propose_scales();
      if (!proposal) break;

      // Keep the present scales as the fallback, and put the proposal on trial.
      fallback = AcceptedScales{.scales = state_.scales,
                                .validation_loss = point().validation_loss,
                                .sample_size = proposal->sample_size,
                                .trials = fallback ? fallback->trials + 1 : 1};
      set_scales(std::move(proposal->scales));
    }
    fallback.reset();
  }

  // ── The width of the loss ──

  /// Changes the width of the loss, and evaluates point() again, which takes a pass.
  void set_width(double width) {
    LossFunction function = state_.function;
    function.width = width;
    set_function(function);
    minimizer_.restart();
  }

  /// Returns n/(n − p − 1), for n rows and p effective weights. The residuals of new rows are about
  /// so many times as large as those of the rows that the model was fitted to. Only Newton's method
  /// knows p; the other methods assume 0.
  double estimate_residual_optimism() {
    const double effective_weights =
        newton() != nullptr ? newton()->hessian(point()).measure_effective_shares().sum() : 0.0;
    const double rows = plan_.selection == L2Selection::kEvidence
                            ? effective_sample_size()
                            : static_cast<double>(problem_.size.rows);
    return rows / std::max(1.0, rows - effective_weights - 1.0);
  }

  /// Sets the width of a robust loss to 1.345·σ (Huber 1964), where σ = 1.4826·median |residual|
  /// estimates the standard deviation of the noise. Returns true if the width has changed.
  /// Test: test_wrong_labels_do_little_harm_with_the_huber_loss.
  bool revise_robust_width() {
    if (!traits(problem_.loss).is_robust() || problem_.fixed_width) return false;
    const std::optional<double> median = loss_.find_median_residual(point().parameters);
    if (!median) return false;

    constexpr double kMinWidth = 1e-4;  // The residuals may be zero.
    const double optimism = estimate_residual_optimism();
    const double width =
        std::max(kMinWidth, kHuberTuningConstant * kMadToStddev * optimism * *median);
    if (!differs(width, state_.function.width, plan_.min_width_factor)) return false;

    set_width(width);
    return true;
  }

  /// Alternately fits the model and revises the width of a robust loss, until the width stays.
  void settle_robust_width() {
    if (!traits(problem_.loss).is_robust()) return;

    for (int i = 0; i < kMaxRevisions; ++i) {
      minimizer_.minimize(plan_.trial);
      const bool has_new_width = revise_robust_width();
      if (!has_new_width) return;
    }
  }

  /// Approaches the true hinge through smoothed hinges with ever narrower corners, until the
  /// smoothing adds too little to the loss to matter.
  /// Test: the_hinge_ends_within_a_ten_thousandth_of_its_sharp_minimum.
  void sharpen_corners() {
    constexpr double kMinWidth = 1.0 / 64;
    // Most of the excess loss does not move the minimum, so it may be well above the tolerance.
    constexpr double kExcessPerGain = 20;
    if (problem_.fixed_width) return;

    while (state_.function.width > kMinWidth) {
      minimizer_.minimize(plan_.trial);

      // Rows within a corner have the curvature 1/width, and other rows have none. So the fraction
      // (mean curvature)·width is within a corner, where the loss is on average width/24 too high.
      const double width = state_.function.width;
      const double excess_loss = point().mean_curvatures.sum() * width * width / 24.0;
      if (excess_loss <= kExcessPerGain * plan_.last.min_gain * minimizer_.scale()) return;

      set_width(width / 4.0);
    }
  }

  /// Chooses the final width of the loss. A width that validation rows have judged stays, because a
  /// sharper hinge takes a wide model many passes, and predicts worse. A small model sharpens its
  /// hinge in any case. Test: test_a_small_model_with_groups_minimizes_the_sharp_hinge.
  void settle_width() {
    const bool is_validated = !state_.best_step_by_fold.empty();
    if (minimizer_.is_smooth()) {
      if (!is_validated) settle_robust_width();
    } else if (!is_validated || newton() != nullptr) {
      sharpen_corners();
    }
  }

  // ── The result ──

  /// Returns `solution` with the present model and its λ.
  [[nodiscard]] Solution add_model(Solution solution) const {
    // Report λ relative to its initial value, and averaged over the groups of features.
    const double l2_ratio = problem_.chooses_l2 ? state_.l2 / problem_.l2 : 1.0;
    solution.weights =
        to_weights(loss_.to_model(point().parameters), problem_, state_.function.width);
    solution.lambda_ratio = l2_ratio * compute_mean_penalty_factor();
    solution.is_lambda_at_bound = state_.is_l2_at_bound;
    solution.passes = loss_.passes();
    return solution;
  }

  /// Returns the best model so far, after a pass was cancelled.
  [[nodiscard]] Solution cancel() {
    if (best_trial_) return_to_best_trial();
    return add_model({.is_cancelled = true});
  }

  /// Returns the bound on (F − min F)/F, or nullopt unless it is small. A large bound would
  /// mislead, because it can be a hundred times the true distance.
  [[nodiscard]] std::optional<double> find_reportable_gap() const {
    const double objective = std::max(minimizer_.objective(point()), kNegligibleLoss);
    const double relative_gap = minimizer_.gap() / objective;
    return relative_gap <= kNearGap ? std::optional(relative_gap) : std::nullopt;
  }

  /// Returns the quadratic approximation of the loss around point(), which stands in for these rows
  /// in a later run with --init. Returns nullopt if it overflows. Makes one pass.
  [[nodiscard]] std::optional<LossExpansion> expand_loss() {
    direction_->reset();  // Frees memory for the Hessian.

    // A hinge has curvature only where its corner is rounded. That later run moves the margins far
    // beyond a narrow corner, so measure the curvature with a wide one.
    if (!minimizer_.is_smooth()) loss_.set_function({.loss = problem_.loss, .width = 1.0});
    LossHessian hessian = loss_.compute_hessian(point().parameters);
    pool_.release();

    auto expansion = to_expansion(point(), std::move(hessian), problem_, state_, loss_.scales());
    if (!expansion) return std::nullopt;

    // Each group of features has the L2 strength λ/scale². The model stores λ·m in place of λ, for
    // the mean penalty factor m, so multiply the scales by √m to keep these strengths.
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

  // The evidence assumes a Gaussian prior, so λ is chosen without the L1 term. A small L1 term then
  // changes the model only a little. Test: test_a_small_l1_penalty_keeps_the_chosen_lambda.
  if (problem.l1 > 0.0 && first.state.stage < SolverStage::kWidth) {
    Problem ridge = problem;
    ridge.l1 = 0.0;
    const SolverPlan ridge_plan = plan_solver(ridge);
    auto selected = Solver(ridge, ridge_plan, sum, std::move(first), options).select_l2();
    if (!selected) return std::move(selected.error());
    first = std::move(*selected);
  }
  return Solver(problem, plan, sum, std::move(first), options).run();
}

}  // namespace hogwild::sgd
