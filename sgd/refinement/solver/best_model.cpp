#include "sgd/refinement/solver/best_model.hpp"

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "sgd/refinement/methods/temperature.hpp"
#include "sgd/refinement/passes/pass_layout.hpp"
#include "sgd/refinement/solver/fit.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the losses in the `sums` of the gradient pass `pass`, for unscaled scores. A loss
/// without rows is NaN.
BestModel read_losses(const SolverPass& pass, const PassSums& sums) {
  using At = GradientLayout;
  const std::vector<double>& totals = sums.scalars;
  return {.function = pass.request.function,
          .training_loss = totals[At::kLoss] / totals[At::kWeight],
          .validation_loss = totals[At::kValidationLoss] / totals[At::kValidationWeight]};
}

/// Returns the model of the gradient pass `pass`, with its losses in `sums`.
BestModel read_model(const SolverPass& pass, const PassSums& sums, const Problem& problem) {
  BestModel model = read_losses(pass, sums);
  model.pass = pass.state.passes;
  model.parameters = pass.request.parameters;
  model.l2 = pass.state.l2;
  model.scales = pass.state.scales;
  model.score_factor = pass.state.score_factor;

  // A search has not chosen a score factor yet, but measures the best one for each of its models.
  if (model.function.tries_score_factors && sums.scalars[GradientLayout::kValidationRows] > 0.0) {
    const ScaledLoss scaled = choose_score_factor(sums.scalars, problem);
    model.score_factor = scaled.score_factor;
    model.validation_loss = scaled.loss;
  }
  return model;
}

/// Returns true if `state` has the loss and the L1 term of `problem`, and all rows at full weight.
/// Any other objective is only a step towards these, and its minimum can be a poor model.
bool has_requested_objective(const SolverState& state, const Problem& problem) {
  const bool omits_l1 = problem.l1 > 0.0 && state.stage < SolverStage::kWidth;
  return state.function.loss == problem.loss && !omits_l1 && state.row_factor == 1.0;
}

/// Returns true if the losses of `a` and `b` can be compared.
bool have_same_loss(const BestModel& a, const BestModel& b) {
  return a.function.loss == b.function.loss && a.function.width == b.function.width;
}

/// Returns about how much higher the mean loss of `model` can be on new rows than on its training
/// rows. The total loss is up to one nat per parameter higher (Akaike 1974).
double estimate_optimism(const BestModel& model, const Problem& problem) {
  return estimate_nat(problem, model.training_loss) *
         static_cast<double>(problem.size.parameters()) / static_cast<double>(problem.size.rows);
}

/// Returns true if the step of the pass `pass` has ended its descent, or if the last third of that
/// descent has gained at most kNearGap. `minimizer` is the state after the step.
bool is_near_minimum(std::uint64_t pass, const MinimizerState& minimizer) {
  const bool has_ended = !minimizer.descent || minimizer.descent->first_pass >= pass;
  if (has_ended) return true;

  // The first steps of L-BFGS can be short, because it has yet to learn the curvature.
  constexpr std::size_t kMinSteps = 3;
  const std::vector<double>& objectives = minimizer.descent->objectives;
  if (objectives.size() <= kMinSteps) return false;
  const std::size_t steps = objectives.size() - 1;
  return objectives[2 * steps / 3] <= (1.0 + kNearGap) * objectives.back();
}

}  // namespace

BestModelTracker::BestModelTracker(const Problem& problem, const SolverPass* resume)
    : problem_(problem),
      plan_(plan_stage(problem, SolverStage::kSearchSetup)),
      awaits_start_(resume == nullptr && !plan_.starts_from_zero) {
  if (resume != nullptr && resume->best && !resume->best->lacks_parameters()) best_ = resume->best;
}

void BestModelTracker::review_step(const SolverPass& next) {
  std::optional<Candidate> candidate = std::exchange(candidate_, std::nullopt);
  const MinimizerState& minimizer = next.state.minimizer;
  const bool is_accepted = candidate && candidate->model.pass == minimizer.accepted_pass;
  if (is_accepted && is_better(*candidate, minimizer)) best_ = std::move(candidate->model);
}

void BestModelTracker::note_sums(const SolverPass& pass, const PassSums& sums) {
  // The losses of an update leave out its earlier rows, so they cannot show a better model.
  if (pass.request.kind != PassKind::kGradient || problem_.is_update) return;

  if (awaits_start_) {
    awaits_start_ = false;
    best_ = read_losses(pass, sums);
  } else if (has_requested_objective(pass.state, problem_)) {
    candidate_ = {.model = read_model(pass, sums, problem_), .stage = pass.state.stage};
  }
}

bool BestModelTracker::is_better(const Candidate& candidate,
                                 const MinimizerState& minimizer) const {
  const BestModel& model = candidate.model;
  if (model.function.validation != Validation::kNone) return has_lower_validation_loss(model);

  // The evidence begins with a guess of λ, whose minimum may overfit far more than SGD does.
  const bool is_first_guess =
      candidate.stage == SolverStage::kCommonPenalty && model.l2 == problem_.l2;
  const bool may_overfit =
      is_first_guess && estimate_optimism(model, problem_) > kNearGap * model.training_loss;
  return (!may_overfit && is_near_minimum(model.pass, minimizer)) ||
         has_clearly_lower_training_loss(model);
}

bool BestModelTracker::has_lower_validation_loss(const BestModel& model) const {
  // A search has several folds because one fold is too small to tell which model is better.
  if (plan_.fold_count > 1 || !best_ || !have_same_loss(model, *best_)) return false;

  const bool has_same_rows = model.function.validation == best_->function.validation &&
                             model.function.fold == best_->function.fold;
  if (has_same_rows) return model.validation_loss < best_->validation_loss;

  // The best model was trained on these validation rows. Its training loss is a lower bound of its
  // loss on new rows. The validation rows may be easy by chance, so both losses must be below it.
  return model.validation_loss < best_->training_loss && model.training_loss < best_->training_loss;
}

bool BestModelTracker::has_clearly_lower_training_loss(const BestModel& model) const {
  const bool has_same_rows = best_ && best_->function.validation == Validation::kNone;
  if (!has_same_rows || !have_same_loss(model, *best_)) return false;

  const double margin = problem_.chooses_l2 ? estimate_optimism(model, problem_) : 0.0;
  return model.training_loss + margin < best_->training_loss;
}

}  // namespace hogwild::sgd
