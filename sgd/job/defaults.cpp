#include "sgd/job/defaults.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "sgd/base/decimal.hpp"
#include "sgd/job/exact_finish.hpp"
#include "sgd/learn/solver/lambda_search.hpp"

namespace hogwild::sgd {
namespace {

constexpr Interval kDefaultRoundLength{false, 20};

/// Returns the mean squared norm of the standardized rows. No feature counts as more than 1.
double mean_squared_norm(const RunSpec& spec) {
  double sum = 0.0;
  for (const double square : spec.mean_squares()) {
    sum += std::min(1.0, std::ldexp(square, -2 * spec.constants.scale_exponent));
  }
  return sum;
}

Finish choose_finish(const RunSpec& spec) {
  const RunSettings& settings = spec.settings;
  if (settings.solver == SolverKind::kSgd || spec.nonzeros == 0 ||
      !explain_missing_finish(spec).empty())
    return Finish::kNone;
  return settings.lambda == kAutomaticLambda && settings.l1 == 0 ? Finish::kExactWithLambda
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
  const double epochs =
      std::max(min_epochs(size),
               default_epochs(spec.extrapolate_nonzeros(), spec.constants.labels.output_count()));
  const auto prior_rows = static_cast<double>(spec.settings.init_rows().value_or(0));
  if (prior_rows == 0) return epochs;
  // More epochs would outweigh the rows of the --init model, whose anchoring is capped.
  return std::clamp(std::floor(kMaxAnchorUpdates / prior_rows), kMinDefaultEpochs, epochs);
}

}  // namespace

std::string_view explain_missing_finish(const RunSpec& spec) {
  if (spec.settings.solver == SolverKind::kSgd) return {};
  if (!spec.settings.init.empty()) return "they would forget the rows of the --init model";
  return {};
}

double default_lambda(const RunSpec& spec, const InitialWeights* initial) {
  if (spec.settings.l1 > 0) return 0.0;
  double rows = static_cast<double>(spec.constants.rows) + spec.prior_rows();
  // With --init, the weights say how much these rows count beside the earlier ones.
  if (spec.prior_rows() > 0) rows *= std::max(1.0, spec.constants.mean_weight);
  // Longer rows reach the same scores with smaller weights, so they need a larger λ.
  const double norm = mean_squared_norm(spec);
  const bool is_provisional = spec.settings.finish == Finish::kExactWithLambda;
  double strength = is_provisional || spec.settings.loss == Loss::kLogistic
                        ? norm / 10.0
                        : std::min(1.0, 4.0 * norm);
  // The hinge needs smaller scores than the logistic loss, so its search starts a step higher.
  if (spec.validation_share() > 0 && spec.settings.loss == Loss::kHinge)
    strength *= LambdaSearch::kFactor;
  if (norm == 0.0) strength = 1.0;
  const double lambda = parse_number<double>(fmt::format("{:.3g}", strength / rows)).value_or(0.0);
  return initial != nullptr ? std::min(lambda, initial->lambda.value_or(lambda)) : lambda;
}

double default_epochs(std::uint64_t nonzeros, std::uint32_t outputs) {
  constexpr double kWorkBudget = 5e7;  // multiplications
  const double work_per_epoch = std::max(static_cast<double>(nonzeros) * outputs, 1.0);
  return std::clamp(std::round(kWorkBudget / work_per_epoch), kMinDefaultEpochs, 1000.0);
}

void apply_defaults(const SettingValues& explicit_settings, std::uint64_t nonzeros, RunSpec& spec,
                    const InitialWeights* initial) {
  RunSettings& settings = spec.settings;
  if (settings.is_sync() && !explicit_settings.contains("broadcast-interval")) {
    settings.broadcast_interval = kDefaultRoundLength;
  }
  spec.nonzeros = nonzeros;
  settings.finish = choose_finish(spec);
  settings.is_lambda_automatic = settings.lambda == kAutomaticLambda;
  if (settings.is_lambda_automatic) settings.lambda = default_lambda(spec, initial);
  if (!settings.has_length() && nonzeros > 0)
    settings.epochs = choose_epochs(spec, measure_problem(spec));
}

}  // namespace hogwild::sgd
