#include "sgd/job/defaults.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "sgd/base/decimal.hpp"
#include "sgd/finish/solver/lambda_search.hpp"
#include "sgd/job/continuation.hpp"
#include "sgd/job/exact_finish.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the mean squared norm of the standardized rows. No feature counts as more than 1.
double mean_squared_norm(const RunSpec& spec) {
  double sum = 0.0;
  const float absent = compute_preconditioner({0.0}, spec.constants.rows).front();
  for (const double root : spec.constants.preconditioner) {
    if (root > absent) {
      sum += std::min(1.0, std::ldexp(root * root, -2 * spec.constants.scale_exponent));
    }
  }
  return sum;
}

Finish choose_finish(const RunSpec& spec) {
  const RunSettings& settings = spec.settings;
  if (settings.solver == SolverKind::kSgd || (spec.nonzeros == 0 && !spec.initial)) {
    return Finish::kNone;
  }
  if (spec.initial && !can_revise_lambda(spec)) return Finish::kExact;
  return settings.is_lambda_automatic && settings.l1 == 0 ? Finish::kExactWithLambda
                                                          : Finish::kExact;
}

/// Returns the epochs that SGD alone gets at least. Those over dense rows are cheap, and SGD needs
/// more of them, because dense columns are usually correlated.
double min_epochs(const ProblemSize& size) {
  constexpr double kDenseWorkBudget = 2e10;  // multiplications, which take about a second
  constexpr double kDenseEpochs = 20;
  if (!size.is_dense()) return kMinDefaultEpochs;
  return std::clamp(std::round(2 * kDenseWorkBudget / size.pass_cost()), kMinDefaultEpochs,
                    kDenseEpochs);
}

double choose_epochs(const RunSpec& spec, const ProblemSize& size) {
  if (spec.settings.finish != Finish::kNone) {
    // On many rows, a pass of the finish costs about as much as an epoch, and achieves more.
    constexpr double kWorkBudget = 1e7;  // nonzeros
    return std::clamp(std::round(kWorkBudget / static_cast<double>(size.nonzeros)), 1.0,
                      kMinDefaultEpochs);
  }
  return std::max(min_epochs(size),
                  default_epochs(spec.nonzeros, spec.constants.labels.output_count()));
}

/// Returns the number of rows, with those of the initial model as rows of the present mean weight.
double count_learned_rows(const RunSpec& spec) {
  return static_cast<double>(spec.constants.rows) *
         (spec.learned_weight() / spec.constants.total_weight());
}

}  // namespace

double default_lambda(const RunSpec& spec) {
  if (spec.settings.l1 > 0) return 0.0;
  const double weight = spec.constants.total_weight();
  if (const auto lambda = spec.initial ? spec.initial->model.find_lambda() : std::nullopt) {
    // The prior stays the same, and more rows outweigh it more.
    return std::min(kMaxPenalty,
                    *lambda * spec.initial->trained_weight(weight) / spec.learned_weight());
  }
  const double rows = count_learned_rows(spec);
  // Longer rows reach the same scores with smaller weights, so they need a larger λ.
  const double norm = mean_squared_norm(spec);
  const bool is_provisional = spec.settings.finish == Finish::kExactWithLambda;
  const LossTraits& loss = traits(spec.settings.loss);
  double strength =
      is_provisional || loss.has_probabilities() ? norm / 10.0 : std::min(1.0, 4.0 * norm);
  // The hinge needs smaller scores than the logistic loss, so its search starts a step higher.
  if (spec.validation_share() > 0 && !loss.is_smooth) strength *= LambdaSearch::kFactor;
  if (norm == 0.0) strength = 1.0;
  if (is_provisional) strength *= compute_class_dispersion(spec);
  // Under the log link, the loss may grow with the unit of the targets, but the weights do not.
  if (loss.has_log_link()) strength *= spec.loss_scale();
  strength = std::min(strength, kMaxPenalty * rows);
  return parse_number<double>(fmt::format("{:.3g}", strength / rows)).value_or(0.0);
}

double min_revised_lambda(const RunSpec& spec) {
  if (!spec.initial || is_regression(spec.settings.loss)) return 0.0;
  return compute_class_dispersion(spec) * mean_squared_norm(spec) /
         (100 * count_learned_rows(spec));
}

double default_epochs(std::uint64_t nonzeros, std::uint32_t outputs) {
  constexpr double kWorkBudget = 5e7;  // multiplications
  const double work_per_epoch = std::max(static_cast<double>(nonzeros) * outputs, 1.0);
  return std::clamp(std::round(kWorkBudget / work_per_epoch), kMinDefaultEpochs, 1000.0);
}

void apply_defaults(RunSpec& spec) {
  RunSettings& settings = spec.settings;
  settings.finish = choose_finish(spec);
  if (settings.is_lambda_automatic) settings.lambda = default_lambda(spec);
  if (spec.initial) {  // The shortest SGD that a run can have; see continuation.hpp.
    settings.epochs = 0;
    settings.updates = 1;
  }
  if (!settings.has_length() && spec.nonzeros > 0) {
    settings.epochs = choose_epochs(spec, measure_problem(spec));
  }
}

}  // namespace hogwild::sgd
