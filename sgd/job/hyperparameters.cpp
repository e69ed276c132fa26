// Derives the hyperparameters of the update rule from a RunSpec. See docs/algorithm.md.
#include <algorithm>
#include <cmath>
#include <utility>

#include "sgd/data/features/recipe.hpp"
#include "sgd/job/defaults.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/learn/rule/validation_rows.hpp"

namespace hogwild::sgd {
namespace {

/// The number of epochs that an --init model counts as if its row count is unknown. A larger value
/// better preserves a model that is already optimal. A smaller value adapts faster if the data or
/// settings have changed.
constexpr double kInitialEpochs = 2.0;
/// With more initial updates than this, the integer sums would overflow during training.
constexpr double kMaxInitialUpdates = 1e8;
/// These factors set how strongly the rows of the --init model anchor the weights at their initial
/// values (docs/algorithm.md, "Training that continues"). They were tuned by experiment, as a
/// compromise between text and tabular data.
constexpr double kAnchorFactor = 0.0075;
constexpr double kSquareAnchorFactor = 0.15;

/// Returns the validation rows of `spec`, or null if it needs none.
std::shared_ptr<const ValidationRows> select_validation_rows(const RunSpec& spec) {
  if (spec.validation_share() == 0.0) return nullptr;
  const RunConstants& constants = spec.constants;
  const std::vector<RecipeColumn> columns = list_number_columns(spec.recipe);
  const auto rows =
      std::make_shared<ValidationRows>(spec.validation_share(), constants.feature_ids.size());
  const double common_scale = std::ldexp(1.0, constants.scale_exponent);
  const RecipeColumn unchanged{.deviation = 1.0};
  std::vector<bool> is_feature(columns.size());
  for (std::size_t j = 0; j < constants.feature_ids.size(); ++j) {
    const std::uint32_t id = constants.feature_ids[j];
    if (id < columns.size()) is_feature[id] = true;
    const RecipeColumn& column = id < columns.size() ? columns[id] : unchanged;
    const double scale = column.deviation / constants.total_scale(j);
    rows->add_feature({.id = id,
                       .scale = scale,
                       .offset = column.mean + column.deviation * constants.subtracted_mean(j),
                       .spread = scale * common_scale});
  }
  // A recipe leaves out constant columns, which other formats keep.
  for (std::uint32_t id = 0; id < columns.size(); ++id) {
    const double value = columns[id].mean;
    if (!is_feature[id]) rows->add_feature({.id = id, .offset = value, .spread = std::abs(value)});
  }
  return rows;
}

}  // namespace

double RunSpec::loss_scale() const {
  if (is_regression(settings.loss)) return target().unit * target().unit;
  float largest = 0.0F;
  for (const ClassWeight weight : class_weights()) {
    largest = std::max({largest, weight.positive, weight.negative});
  }
  const double slope = settings.loss == Loss::kSquaredHinge ? 2.0 : 1.0;
  return slope * (largest > 0.0F ? static_cast<double>(largest) : 1.0);
}

std::vector<ClassWeight> RunSpec::class_weights() const {
  return compute_class_weights(settings.class_weight, constants.labels, constants.positive_shares,
                               constants.rows, list_class_names(recipe));
}

double RunSpec::prior_rows() const {
  return static_cast<double>(settings.init_rows().value_or(0)) / constants.mean_weight;
}

std::uint64_t RunSpec::extrapolate_nonzeros() const {
  const double factor = 1 + prior_rows() / static_cast<double>(constants.rows);
  return static_cast<std::uint64_t>(std::min(static_cast<double>(nonzeros) * factor, 0x1p62));
}

TargetScale RunSpec::target() const {
  // With --init, few or identical new targets say nothing about the spread of all targets, so the
  // unit is estimated from their magnitude instead.
  const bool is_unknown = !settings.init.empty() &&
                          (constants.rows < 10 || constants.target_stats.stddev <=
                                                      1e-9 * std::abs(constants.target_stats.mean));
  return make_target_scale(constants.target_stats, settings.loss, settings.bias && !is_unknown);
}

// The new rows are trained on once per epoch, so the prior rows are counted once per epoch too.
double RunSpec::initial_updates() const {
  if (settings.init.empty()) return 0.0;
  if (!settings.init_rows()) return kInitialEpochs * static_cast<double>(constants.rows);
  const double epochs = max_updates() / static_cast<double>(constants.rows);
  return std::min(kMaxInitialUpdates,
                  prior_rows() * (epochs > 0.0 ? std::max(epochs, 1.0) : kMinDefaultEpochs));
}

std::uint64_t RunSpec::rows_learned() const {
  const double weighted_rows = static_cast<double>(constants.rows) * constants.mean_weight;
  constexpr double kMaxCount = 0x1p62;
  return static_cast<std::uint64_t>(std::clamp(std::nearbyint(weighted_rows), 1.0, kMaxCount)) +
         std::min(settings.init_rows().value_or(0), static_cast<std::uint64_t>(kMaxCount));
}

std::vector<double> RunSpec::mean_squares() const {
  const float absent_value = compute_preconditioner({0.0}, constants.rows).front();
  const double prior_fraction = prior_rows() / (prior_rows() + static_cast<double>(constants.rows));
  std::vector<double> squares;
  for (const float preconditioner : constants.preconditioner) {
    const double sv = preconditioner > absent_value ? static_cast<double>(preconditioner) : 0.0;
    const double prior = prior_preconditioner.empty()
                             ? sv
                             : static_cast<double>(prior_preconditioner[squares.size()]);
    squares.push_back(std::fma(prior_fraction, prior * prior, (1 - prior_fraction) * sv * sv));
  }
  return squares;
}

double RunSpec::validation_share() const {
  constexpr double kEnoughRows = 5'000;
  if (settings.finish != Finish::kExactWithLambda ||
      is_small_model(layout().features(), layout().outputs()))
    return 0.0;
  return std::clamp(kEnoughRows / static_cast<double>(constants.rows), 0.05, 0.2);
}

UpdateRule RunSpec::rule() const {
  const double scale = loss_scale();
  const TargetScale target = this->target();
  const double prior_updates = initial_updates();
  const double lambda =
      std::ldexp(settings.lambda, 2 * constants.scale_exponent) * target.unit * target.unit / scale;
  double squared_gradient_sum = prior_updates;
  std::vector<float> preconditioner =
      prior_preconditioner.empty()
          ? constants.preconditioner
          : compute_preconditioner(
                mean_squares(),
                constants.rows + static_cast<std::uint64_t>(std::min(prior_rows(), 0x1p62)));
  if (settings.init_rows() && prior_updates > 0) {
    const double one_pass = std::min(prior_updates, prior_rows());
    // Without --keep-state, step sizes are estimated from few rows and are noisy, so the anchor is
    // stronger.
    const double anchor_updates =
        prior_preconditioner.empty() ? prior_updates + one_pass : prior_updates;
    squared_gradient_sum = std::max(prior_updates, std::pow(kAnchorFactor * anchor_updates, 2.0));
    const double square_anchor =
        is_regression(settings.loss) ? 2 * kSquareAnchorFactor : kSquareAnchorFactor;
    const double factor = square_anchor * std::min(prior_updates - one_pass, kMaxAnchorUpdates) /
                          std::sqrt(squared_gradient_sum + max_updates());
    for (float& sv : preconditioner) sv = std::fma(static_cast<float>(factor) * sv, sv, sv);
  }
  // These features then take the steps that they would take with their deviation as their unit.
  for (const OutlierFeature& outlier : constants.outliers)
    preconditioner[outlier.index] *= outlier.ratio;
  return {
      .loss = settings.loss,
      .has_bias = settings.bias,
      .lambda = lambda,
      .delta = initial_denominator(settings.loss, std::min(initial_members.size(), max_trainers())),
      .preconditioner = std::move(preconditioner),
      .l1 = std::ldexp(settings.l1, constants.scale_exponent) * target.unit / scale,
      .class_weight = class_weights(),
      .loss_scale = scale,
      .target = target,
      .initial_updates = prior_updates,
      .initial_gradient_count = squared_gradient_sum,
      // With --init, the last updates keep their full weight, because further runs may follow.
      .total_updates = settings.init.empty() ? max_updates() : 0.0,
      .validation = select_validation_rows(*this)};
}

}  // namespace hogwild::sgd
