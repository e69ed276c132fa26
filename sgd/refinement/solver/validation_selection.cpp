#include "sgd/refinement/solver/validation_selection.hpp"

#include <algorithm>
#include <cmath>
#include <functional>
#include <numeric>
#include <utility>

#include "sgd/refinement/methods/temperature.hpp"
#include "sgd/refinement/solver/hidden_signal.hpp"
#include "sgd/refinement/solver/separation.hpp"
#include "sgd/refinement/solver/width_schedule.hpp"

namespace hogwild::sgd {
namespace {

/// Selects the validation rows by their position if many equal rows are separate observations.
///
/// The default selection, by content, keeps equal rows together. But in such data, future rows
/// will often equal training rows, so validation rows should do so too.
/// Test: test_the_chosen_lambda_is_as_good_as_the_best_of_a_grid[one-category].
void validate_repeated_rows_by_position(Fit& fit) {
  if (fit.problem().has_groups || fit.state().function.validation == Validation::kByPosition) {
    return;
  }

  // Long rows are rarely equal, so they are not worth the pass for a census.
  constexpr double kMaxRowLength = 16;
  if (fit.problem().size.row_length() > kMaxRowLength) return;
  const Census census = fit.loss().take_census();
  if (!census.has_repeats) return;

  // SGD has trained on the new validation rows, so its model must be dropped.
  LossFunction function = fit.state().function;
  function.validation = Validation::kByPosition;
  fit.set_function(function);
  fit.minimizer().move_to(fit.evaluate_zero_model());
}

/// Returns the λ at the position 0 of the search's grid. The models that get a score factor rarely
/// need as large a λ as other models, so their grid lies one step lower, which saves a trial.
/// The state decides and not the plan, because a stored search may have begun without a factor, and
/// its trials must keep their positions.
double find_grid_origin(const Fit& fit) {
  const bool is_lower = fit.state().function.tries_score_factors;
  return fit.problem().l2 / (is_lower ? LambdaSearch::kFactor : 1.0);
}

/// Returns the λ at the position `step` of the search's geometric grid.
double to_l2(const Fit& fit, double step) {
  return find_grid_origin(fit) * std::pow(LambdaSearch::kFactor, step);
}

/// Returns the position on the grid that is nearest to `l2`, other than its ends.
std::int32_t to_inner_step(const Fit& fit, double l2) {
  constexpr double kLimit = LambdaSearch::kMaxStep - 1;
  const double step = std::log(l2 / find_grid_origin(fit)) / std::log(LambdaSearch::kFactor);
  return static_cast<std::int32_t>(std::round(std::clamp(step, -kLimit, kLimit)));
}

/// Returns true if a trial with a far smaller λ is worth its thirty or so passes. A wide model of
/// dense rows has more linear terms than reveal_hidden_signal() can see, so it also tries blindly.
/// The thresholds are heuristic. Test: test_a_signal_in_the_differences_of_many_columns_is_found.
bool should_probe_smaller_l2(const Fit& fit) {
  constexpr double kMaxCheapPass = 1e8;  // multiplications
  constexpr double kNegligiblePenaltyShare = 0.002;
  const ProblemSize& size = fit.problem().size;
  if (fit.plan().method != Method::kKroneckerLbfgs || size.rows <= size.features) return false;

  const bool are_passes_cheap = size.pass_cost() < kMaxCheapPass;
  const bool is_model_poor = fit.point().loss > estimate_zero_loss(fit.problem()) / 2.0;
  const bool is_penalty_negligible = fit.minimizer().penalty_share() < kNegligiblePenaltyShare;
  return are_passes_cheap || is_model_poor || is_penalty_negligible;
}

/// Returns true if the deferred L1 term would rival the L2 term after two more steps of the search.
/// A smaller λ would then hardly enlarge the final weights, but would get a smaller score factor,
/// and leave the model underconfident.
/// Test: test_an_l1_penalty_keeps_the_score_factor_of_many_tiny_classes.
bool would_l1_dominate(const Fit& fit) {
  const Problem& problem = fit.problem();
  if (problem.deferred_l1 == 0.0 || !fit.plan().scales_scores) return false;

  // The two terms pull on the weights w with the forces l1·‖w‖₁ and λ·‖w‖².
  const double l1_norm = fit.point().parameters.visit([&](auto parameters) {
    const auto weights = parameters.subspan(problem.size.outputs);
    return std::transform_reduce(weights.begin(), weights.end(), 0.0, std::plus{},
                                 [](double weight) { return std::abs(weight); });
  });
  const double later_l2 = fit.state().l2 / std::pow(LambdaSearch::kFactor, 2);
  return problem.deferred_l1 * l1_norm > later_l2 * fit.point().weights.squared_norm;
}

/// Searches for the best λ on one fold of validation rows. The results of its trials are kept in
/// SolverState::trials, so a resumed search loses only the model of the best trial.
class FoldSearch {
 public:
  explicit FoldSearch(Fit& fit) : fit_(fit) {}

  /// Tries values of λ on the present fold of validation rows. Returns the grid position with the
  /// lowest validation loss, which may lie between two trials.
  double run() {
    complete_trials();
    search_hidden_signal();

    const LambdaSearch search = review_trials();
    const double best_step = search.interpolate_best_step();
    warm_start_at(best_step);
    fit_.state().score_factor = search.interpolate_score_factor();
    fit_.state().is_l2_at_bound |= std::abs(search.best_step()) == LambdaSearch::kMaxStep;
    return best_step;
  }

 private:
  /// The model of one LambdaTrial.
  struct TrialModel {
    std::int32_t step;
    LossPoint point;
  };

  [[nodiscard]] std::int32_t find_lowest_step() const {
    return std::ranges::min(trials_, {}, &LambdaTrial::step).step;
  }

  [[nodiscard]] double find_best_validation_loss() const {
    return std::ranges::min(trials_, {}, &LambdaTrial::loss).loss;
  }

  /// Returns a LambdaSearch that judges the trials so far. REQUIRES: there is a trial.
  [[nodiscard]] LambdaSearch review_trials() const {
    // Tuning one useless parameter gains χ²(1)/2 nats on all validation rows together, which has a
    // median of about 1/4. Smaller differences between trials count as noise.
    constexpr double kMinNoise = 1e-10;  // For a perfect fit.
    const double noise = estimate_nat(fit_.problem(), find_best_validation_loss()) / 4.0 /
                         fit_.point().validation_rows;
    return {trials_, std::max(kMinNoise, noise)};
  }

  void return_to_best_trial() {
    fit_.set_l2(to_l2(fit_, best_trial_->step));
    fit_.minimizer().move_to(best_trial_->point);
  }

  /// Returns the stopping rules for the trial at the grid position `step`.
  [[nodiscard]] Tolerance choose_trial_tolerance(std::int32_t step) const {
    // A trial starts at the model of its neighbour. If it did not move, it would repeat that loss.
    Tolerance tolerance = fit_.plan().trial;
    tolerance.forces_step = true;

    // The first trial must converge. Otherwise later trials would win just by continuing its work.
    if (trials_.empty()) {
      tolerance.max_passes = fit_.plan().last.max_passes;
      return tolerance;
    }

    // A trial that falls behind the best trial may end early. A jump to a far smaller λ may not,
    // because it needs many iterations before its validation loss falls.
    const bool is_long_probe = step + 1 < find_lowest_step();
    if (fit_.plan().ends_lost_trials && !is_long_probe) {
      tolerance.best_validation_loss = find_best_validation_loss();
      tolerance.shrinks_weights = step > review_trials().best_step();
    }
    return tolerance;
  }

  /// Fits the model for the present λ, which has the grid position `step`, and returns its losses.
  LambdaTrial run_trial(std::int32_t step) {
    const Tolerance tolerance = choose_trial_tolerance(step);
    const std::uint64_t pass_limit = fit_.loss().passes() + tolerance.max_passes;
    fit_.minimizer().minimize(tolerance);

    const bool has_passes_left = fit_.loss().passes() < pass_limit;
    return {.step = step,
            .loss = fit_.point().validation_loss,
            .training_loss = fit_.point().loss,
            .is_overconfident = fit_.point().is_overconfident,
            .may_hide_signal = has_passes_left && should_probe_smaller_l2(fit_),
            .score_factor = fit_.point().score_factor};
  }

  /// Returns the grid position of the next trial, or nullopt if the search on this fold is over.
  [[nodiscard]] std::optional<std::int32_t> choose_next_trial() const {
    if (trials_.empty()) return LambdaSearch::kFirstStep;
    const std::optional<std::int32_t> step = review_trials().find_next_step();
    const LambdaTrial lowest = std::ranges::min(trials_, {}, &LambdaTrial::step);
    const bool is_futile =
        step && *step < lowest.step &&
        (has_hard_margin(fit_.problem().loss, lowest) || would_l1_dominate(fit_));
    return is_futile ? std::nullopt : step;
  }

  /// Sets λ to the grid position `step`, and continues from the model of the best trial or of the
  /// latest trial, whichever has the nearer λ.
  void warm_start_at(double step) {
    const bool is_best_trial_nearer =
        best_trial_ && std::abs(step - best_trial_->step) < std::abs(step - trials_.back().step);
    if (is_best_trial_nearer) return_to_best_trial();
    fit_.set_l2(to_l2(fit_, step));
  }

  /// Runs and records the trial at the grid position `step`, from the present model.
  void add_trial(std::int32_t step) {
    fit_.set_l2(to_l2(fit_, step));
    trials_.push_back(run_trial(step));
    if (review_trials().best_step() == step) best_trial_ = {step, fit_.point()};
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
    LossPoint latest = fit_.point();
    if (best_trial_) return_to_best_trial();
    const bool is_revealed =
        reveal_hidden_signal(fit_, static_cast<double>(fit_.problem().size.rows));

    const std::int32_t step = to_inner_step(fit_, fit_.state().l2);
    if (is_revealed && !fit_.problem().penalty_groups.empty()) {
      // The trials took the signal for noise, and so their λ is too large for the other groups.
      best_trial_.reset();
      trials_.clear();
    } else if (is_revealed && step < find_lowest_step()) {
      add_trial(step);
    } else {
      fit_.minimizer().move_to(std::move(latest));
    }
    complete_trials();
  }

  Fit& fit_;
  std::vector<LambdaTrial>& trials_ = fit_.state().trials;
  std::optional<TrialModel> best_trial_;
};

/// Returns the grid position that represents the best `steps` of all folds.
double average_steps(const Fit& fit, std::vector<double> steps) {
  const auto count = static_cast<double>(steps.size());
  if (!fit.problem().sampling.is_downsampled) {
    return std::reduce(steps.begin(), steps.end()) / count;
  }

  // Too small a λ shows only in rare mistakes on heavy rows, which occur in only a few folds. So
  // average √λ instead of ln λ, which gives more say to the folds that have such a row. But a fold
  // with an extreme row asks for a constant model, and must not decide alone. The exponent and the
  // limit were found by trial; `bench combinations` draws such jobs.
  constexpr double kMaxStepsAboveMedian = 2;
  std::ranges::sort(steps);
  const double max_step = steps[steps.size() / 2] + kMaxStepsAboveMedian;

  const double base = std::sqrt(LambdaSearch::kFactor);
  double sum = 0.0;
  for (const double step : steps) sum += std::pow(base, std::min(step, max_step));
  return std::log(sum / count) / std::log(base);
}

}  // namespace

void prepare_validation(Fit& fit) {
  validate_repeated_rows_by_position(fit);
  settle_robust_width(fit);  // Losses of different widths cannot be compared.
}

void search_on_validation_rows(Fit& fit) {
  // A step is a logarithm of λ. The list is part of the SolverState, so that a resumed search keeps
  // it.
  std::vector<double>& best_steps = fit.state().best_step_by_fold;
  while (true) {
    if (fit.point().validation_rows > 0.0) best_steps.push_back(FoldSearch(fit).run());

    // Rows of one group, such as one customer, stay in one fold. So with few groups, all planned
    // folds may be empty. Further folds are then tried.
    const bool needs_extra_folds = best_steps.empty() && fit.problem().has_groups;
    const std::size_t fold_count = needs_extra_folds ? kMaxFolds : fit.plan().fold_count;
    LossFunction next = fit.state().function;
    ++next.fold;
    if (next.fold >= fold_count) break;

    // The present model was trained on the rows of the next fold, so start again from zero.
    fit.state().trials.clear();
    fit.set_function(next);
    fit.direction().reset();
    fit.minimizer().move_to(fit.evaluate_zero_model());
  }

  if (best_steps.empty()) return;
  fit.set_l2(to_l2(fit, average_steps(fit, best_steps)));
}

void train_on_validation_rows(Fit& fit) {
  fit.set_function({.loss = fit.problem().loss, .width = fit.state().function.width});

  // The search has chosen a prior of the weights, whose precision is λ·n. The validation rows
  // now raise the number n of training rows, so λ falls in proportion.
  if (!fit.state().best_step_by_fold.empty()) {
    const double share = fit.problem().validation->share();
    fit.set_l2(fit.state().l2 * (1.0 - share));
    fit.state().score_factor = extrapolate_score_factor(fit.state().score_factor, share);
  }

  // A pass has one factor for all rows, so they can be phased in only from the zero model.
  const double objective = fit.minimizer().objective(fit.point());
  if (must_phase_in(fit, objective,
                    fit.problem().validation->share() * fit.point().validation_loss)) {
    fit.minimizer().move_to({.parameters = make_zero_parameters(fit.problem(), fit.plan())});
    fit.set_row_factor(objective / estimate_zero_loss(fit.problem()));
    return;
  }

  // The validation groups bring new features, for which the preconditioner has measured no
  // curvature, so their steps would be far too long. Single validation rows resemble the other
  // rows, so the extra pass is not worthwhile for them.
  if (fit.problem().has_groups) fit.direction().discard_preconditioner();
  fit.minimizer().move_to(fit.loss().evaluate(fit.point().parameters));
}

}  // namespace hogwild::sgd
