#include "sgd/job/defaults.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "sgd/base/decimal.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/job/exact_finish.hpp"

namespace hogwild::sgd {
namespace {

constexpr Interval kDefaultRoundLength{false, 20};

/// The kinds of features that a run has. A table may have both.
struct FeatureKinds {
  bool has_words = false;
  bool has_columns = false;  ///< Numbers, dates or categories.
};

/// Returns the mean squared norm of the standardized rows. No feature counts as more than 1.
double mean_squared_norm(const RunSpec& spec) {
  double sum = 0.0;
  for (const double square : spec.mean_squares()) {
    sum += std::min(1.0, std::ldexp(square, -2 * spec.constants.scale_exponent));
  }
  return sum;
}

FeatureKinds find_feature_kinds(const RunSpec& spec) {
  const auto recipe = parse_recipe(spec.recipe, "recipe");
  if (!recipe) {  // Text is usually scaled to unit norm, and is not standardized.
    constexpr double kMaxTextSquaredNorm = 1.5;
    const bool is_text = mean_squared_norm(spec) <= kMaxTextSquaredNorm;
    return {.has_words = is_text, .has_columns = !is_text && spec.constants.is_standardized()};
  }
  FeatureKinds kinds{.has_words = recipe->format == InputFormat::kText};
  for (const RecipeColumn& column : recipe->columns) {
    kinds.has_words |= column.kind == ColumnKind::kText;
    kinds.has_columns |= column.is_number() || column.kind == ColumnKind::kCategorical;
  }
  return kinds;
}

/// Returns true if the solver's 240 bytes per weight are few, or fewer than the dense rows take.
bool can_afford_solver(const ProblemSize& size) {
  constexpr std::uint64_t kFewWeights = 1U << 19U;
  constexpr std::uint64_t kValuesPerWeight = 60;
  return size.features * size.outputs <= kFewWeights ||
         kValuesPerWeight * size.outputs <= size.rows;
}

Finish choose_finish(const RunSpec& spec, const ProblemSize& size) {
  const RunSettings& settings = spec.settings;
  if (settings.solver == SolverKind::kSgd || size.nonzeros == 0 || !settings.init.empty() ||
      settings.is_split || settings.is_sharded) {
    return Finish::kNone;
  }
  const LabelEncoding& labels = spec.constants.labels;
  const bool has_smooth_loss = is_smooth(settings.loss, size.outputs > 1 && !labels.is_multilabel);
  // The passes that each kind of problem typically needs.
  constexpr std::uint64_t kRoundedHingePasses = 100;
  constexpr std::uint64_t kLbfgsPasses = 30;
  constexpr std::uint64_t kMaxLbfgsOutputs = 128;
  const std::uint64_t passes = max_finish_passes(size);
  const bool may_choose_lambda = settings.lambda == kAutomaticLambda && settings.l1 == 0;
  if (size.is_small()) {
    if (!has_smooth_loss && passes < kRoundedHingePasses) return Finish::kNone;
    return may_choose_lambda ? Finish::kExactWithLambda : Finish::kExact;
  }
  if (is_large_and_dense(size)) {
    if (settings.l1 > 0 || !can_afford_solver(size)) return Finish::kNone;
    return may_choose_lambda ? Finish::kExactWithLambda : Finish::kExact;
  }
  // On text, SGD gets as close as matters.
  if (!has_smooth_loss || settings.l1 > 0 || passes < kLbfgsPasses ||
      size.outputs > kMaxLbfgsOutputs ||
      !(size.is_dense() || find_feature_kinds(spec).has_columns)) {
    return Finish::kNone;
  }
  return may_choose_lambda && passes >= kPassesPerFold ? Finish::kExactWithLambda : Finish::kExact;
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
    // On many dense rows, a pass of the finish costs as much as an epoch and achieves more.
    return size.is_dense() && max_finish_passes(size) < kPassesPerFold ? 1 : kMinDefaultEpochs;
  }
  const double epochs =
      std::max(min_epochs(size), default_epochs(spec.extrapolate_nonzeros(size.nonzeros),
                                                spec.constants.labels.output_count()));
  const auto prior_rows = static_cast<double>(spec.settings.init_rows().value_or(0));
  if (prior_rows == 0) return epochs;
  // More epochs would outweigh the rows of the --init model, whose anchoring is capped.
  return std::clamp(std::floor(kMaxAnchorUpdates / prior_rows), kMinDefaultEpochs, epochs);
}

}  // namespace

double default_lambda(const RunSpec& spec, const InitialWeights* initial) {
  if (spec.settings.l1 > 0) return 0.0;
  const double rows = (static_cast<double>(spec.trained_rows()) + spec.prior_rows()) *
                      std::max(1.0, spec.constants.mean_weight);
  // The rule for text is stated for rows of unit norm. Longer rows reach the same scores with
  // smaller weights, so they need a larger λ, and shorter rows a smaller one.
  constexpr double kLogisticStrength = 0.1;
  constexpr double kMinUsualSquaredNorm = 0.25;
  constexpr double kMaxSparseDensity = 0.1;
  const double norm = mean_squared_norm(spec);
  double strength = 1.0;
  if (spec.settings.loss == Loss::kLogistic) {
    if (find_feature_kinds(spec).has_words) strength = kLogisticStrength;
    if (norm < kMaxSparseDensity * spec.layout().features() && norm > 1.0 / kLogisticStrength) {
      strength = kLogisticStrength * norm;
    }
  }
  if (spec.recipe.empty() && norm > 0.0) strength *= std::min(1.0, norm / kMinUsualSquaredNorm);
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
  const ProblemSize size{spec.trained_rows(), nonzeros, spec.layout().features(),
                         spec.constants.labels.output_count()};
  settings.finish = choose_finish(spec, size);
  settings.is_lambda_automatic = settings.lambda == kAutomaticLambda;
  if (settings.is_lambda_automatic) settings.lambda = default_lambda(spec, initial);
  if (!settings.has_length() && nonzeros > 0) settings.epochs = choose_epochs(spec, size);
}

}  // namespace hogwild::sgd
