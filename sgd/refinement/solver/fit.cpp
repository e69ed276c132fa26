#include "sgd/refinement/solver/fit.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "sgd/refinement/methods/kronecker_preconditioner.hpp"
#include "sgd/refinement/methods/orthant_lbfgs.hpp"
#include "sgd/refinement/solver/evidence.hpp"

namespace hogwild::sgd {

// The loss is ½ for targets of variance 1, ln K for K classes, and ln 2 for each binary output.
double estimate_zero_loss(const Problem& problem) {
  if (is_regression(problem.loss)) return 0.5;

  const auto outputs = static_cast<double>(problem.size.outputs);
  return problem.mean_class_weight *
         (problem.is_multiclass ? std::log(outputs) : outputs * std::log(2.0));
}

SolverPlan plan_stage(const Problem& problem, SolverStage stage) {
  const std::optional<SolverPlan> search = plan_separate_search(problem);
  return search && stage <= SolverStage::kSearch ? *search : plan_solver(problem);
}

PassVector make_zero_parameters(const Problem& problem, const SolverPlan& plan) {
  const std::size_t size = problem.size.parameters();
  return plan.has_floats() ? PassVector(std::vector<float>(size))
                           : PassVector(std::vector<double>(size));
}

// For a regression, a nat is the variance of the noise, which is twice the mean of the loss ½r².
double estimate_nat(const Problem& problem, double validation_loss) {
  return is_regression(problem.loss) ? 2.0 * validation_loss : problem.class_dispersion;
}

Fit::Fit(const Problem& problem, const PassFunction& sum, SolverPass first,
         const SolveOptions& options)
    : problem_(problem),
      plan_(plan_stage(problem, first.state.stage)),
      sum_(sum),
      state_(std::move(first.state)),
      loss_(make_loss(first.request.parameters, options)),
      minimizer_(problem, plan_, loss_, create_direction(std::move(first.pairs)), state_.l2,
                 state_.minimizer) {
  PassVector parameters = std::move(first.request.parameters);
  if (parameters.has_floats() != plan_.has_floats()) {
    parameters = parameters.convert(plan_.has_floats());
  }
  minimizer_.move_to({.parameters = loss_.from_model(std::move(parameters))});
}

MeanLoss Fit::make_loss(const PassVector& parameters, const SolveOptions& options) {
  MeanLoss loss(
      problem_, [this](const PassRequest& request) { return run_pass(request); },
      {.function = state_.function,
       .parameters = parameters,
       .computes_in_floats = plan_.computes_in_floats,
       .hessian = plan_.hessian},
      ParameterTiles(problem_.size, options.threads, options.pool), options.instruction_set,
      state_.passes);
  if (!state_.scales.empty() && !problem_.penalty_groups.empty()) {
    loss.set_scales(expand_scales(problem_, state_.scales));
  }
  loss.set_row_factor(state_.row_factor);
  return loss;
}

// `pairs` is the history of a resumed L-BFGS, or is empty.
SearchDirection& Fit::create_direction(CorrectionPairs pairs) {
  const auto make_lbfgs = [&](std::unique_ptr<Preconditioner> preconditioner) {
    return std::make_unique<Lbfgs>(loss_, std::move(preconditioner), plan_.max_pairs, state_.l2,
                                   std::move(pairs));
  };

  // The limit assumes that all features have one scale, which penalty groups do not share.
  const bool limits_steps = is_rough_search(problem_, plan_) && problem_.penalty_groups.empty();

  switch (plan_.method) {
    case Method::kNewton:
      newton_.emplace(problem_, loss_, plan_.hessian, state_.l2);
      break;
    case Method::kDiagonalLbfgs:
      lbfgs_ = make_lbfgs(std::make_unique<DiagonalPreconditioner>(problem_, loss_, limits_steps));
      break;
    case Method::kKroneckerLbfgs:
      lbfgs_ = make_lbfgs(std::make_unique<KroneckerPreconditioner>(problem_, loss_));
      break;
    case Method::kOrthantLbfgs:
      lbfgs_ = std::make_unique<OrthantLbfgs>(problem_, loss_, plan_.max_pairs, state_.l2,
                                              std::move(pairs));
      break;
  }
  return direction();
}

PassSums Fit::run_pass(const PassRequest& request) {
  state_.passes = loss_.passes() + 1;
  state_.minimizer = minimizer_.state();

  std::optional<PassSums> totals = sum_({request, state_, direction().pairs()});
  if (!totals) throw PassCancelled();
  return std::move(*totals);
}

void Fit::set_l2(double l2) {
  state_.l2 = l2;
  minimizer_.set_l2(l2);
}

void Fit::set_function(const LossFunction& function) {
  state_.function = function;
  loss_.set_function(function);
}

void Fit::set_scales(std::vector<double> scales) {
  const Eigen::VectorXd expanded = expand_scales(problem_, scales);
  loss_.set_scales(scales.empty() ? Eigen::VectorXd() : expanded);
  const Eigen::VectorXd factors = expanded.cwiseQuotient(expand_scales(problem_, state_.scales));
  state_.scales = std::move(scales);

  direction().rescale(factors);
  minimizer_.move_to(loss_.rescale(point(), factors));
}

void Fit::clear_scales() {
  minimizer_.move_to({.parameters = loss_.to_model(point().parameters)});
  loss_.set_scales({});
  state_.scales.clear();
}

void Fit::set_width(double width) {
  LossFunction function = state_.function;
  function.width = width;
  set_function(function);
  minimizer_.restart();
}

void Fit::set_row_factor(double factor) {
  state_.row_factor = std::clamp(factor, kNegligibleLoss, 1.0);
  loss_.set_row_factor(state_.row_factor);
  minimizer_.restart();
}

LossPoint Fit::evaluate_zero_model() {
  return loss_.evaluate(make_zero_parameters(problem_, plan_));
}

double Fit::effective_sample_size() {
  if (!sample_size_) sample_size_ = loss_.take_census().effective_sample_size;
  return *sample_size_;
}

}  // namespace hogwild::sgd
