// Derives the hyperparameters of the update rule from a RunSpec. See docs/internals/algorithm.md.
//
// SGD does not see the values of the input. A table's recipe standardizes each number column, and
// then the run centres and scales the features. That matters when the run selects the validation
// rows, on which it chooses λ.
//
// A hash of a row's original values decides whether it is a validation row, so that the format of
// the input does not change the choice; see validation_rows.hpp. The selector therefore needs the
// inverse of both steps for each feature: original = scale·value + offset.
//
// For example, a recipe with the mean 30 and the divisor 10 turns the age 50 into 2. If the run
// subtracts nothing and multiplies by 0.25, SGD sees the value 0.5. The scale is 10/0.25 = 40 and
// the offset is 30, which restores the age: 40·0.5 + 30 = 50.

#include <algorithm>
#include <cmath>
#include <utility>

#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/job/refinement.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/learn/rule/validation_rows.hpp"
#include "sgd/model/initial_model.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the selector of the rows on which `spec` chooses λ, or null if it needs none.
std::shared_ptr<const ValidationRows> select_validation_rows(const RunSpec& spec) {
  if (spec.validation_share() == 0.0) return nullptr;
  const RunConstants& constants = spec.constants;
  const std::vector<const Column*> columns = list_number_columns(spec.recipe);
  const auto rows =
      std::make_shared<ValidationRows>(spec.validation_share(), constants.feature_ids.size());

  // Undo both standardization steps: the run's own, and the recipe's earlier standardization of a
  // table's numeric columns, which have the lowest feature ids.
  const double common_scale = std::ldexp(1.0, constants.scale_exponent);
  const NumberScale unchanged{.deviation = 1.0};
  std::vector<bool> is_feature(columns.size());
  for (std::size_t j = 0; j < constants.feature_ids.size(); ++j) {
    const std::uint32_t id = constants.feature_ids[j];
    if (id < columns.size()) is_feature[id] = true;
    const NumberScale& column = id < columns.size() ? *columns[id]->scale() : unchanged;
    const double scale = column.divisor() / constants.total_scale(j);
    rows->add_feature({.id = id,
                       .scale = scale,
                       .offset = column.mean + column.divisor() * constants.subtracted_mean(j),
                       .spread = scale * common_scale});
  }

  // A constant column of a table has no feature, but would have one in a format such as svmlight.
  // Add its value, so that the selector sees the same row in both cases.
  for (std::uint32_t id = 0; id < columns.size(); ++id) {
    const double value = columns[id]->scale()->mean;
    if (!is_feature[id]) rows->add_feature({.id = id, .offset = value, .spread = std::abs(value)});
  }
  return rows;
}

}  // namespace

double RunSpec::loss_scale() const {
  // For counts, the scale is rate·E[y²]/E[y]² = rate·(1 + (stddev/mean)²).
  if (traits(settings.loss).has_log_link()) {
    const TargetStats& stats = constants.target_stats;
    const double relative_variance =
        stats.mean > 0.0 ? std::pow(stats.stddev / stats.mean, 2) : 0.0;
    return target().rate * (1.0 + relative_variance);
  }

  if (is_regression(settings.loss)) return target().unit * target().unit;

  // For classes, the scale is the largest class weight times the slope of the loss at the score 0.
  float largest = 0.0F;
  for (const ClassWeight class_weight : class_weights()) {
    largest = std::max({largest, class_weight.positive, class_weight.negative});
  }
  const double slope = std::max(1.0, -evaluate_loss(settings.loss, 1.0, 0.0).gradient);
  return slope * (largest > 0.0F ? static_cast<double>(largest) : 1.0);
}

std::vector<ClassWeight> RunSpec::class_weights() const {
  return compute_class_weights(settings.class_weight, constants.labels, constants.positive_shares,
                               constants.rows, list_class_names(recipe));
}

TargetScale RunSpec::target() const {
  return make_target_scale(constants.target_stats, settings.loss, settings.bias);
}

double RunSpec::learned_weight() const {
  const double new_weight = constants.total_weight();
  return initial ? new_weight + initial->weigh(new_weight) : new_weight;
}

double RunSpec::validation_share() const {
  // These values are heuristics: more validation rows compare the trials more precisely, but leave
  // fewer rows to fit them.
  constexpr double kEnoughRows = 5'000;
  constexpr double kMinShare = 0.05;
  constexpr double kMaxShare = 0.2;
  if (plan_selection(*this) != L2Selection::kValidation) return 0.0;
  if (constants.has_groups) return kMaxShare;
  return std::clamp(kEnoughRows / static_cast<double>(constants.rows), kMinShare, kMaxShare);
}

UpdateRule RunSpec::rule() const {
  // Convert the user's settings to the hyperparameters of SGD, which works on scaled rows.
  const double scale = loss_scale();
  const TargetScale target = this->target();

  // The trained weights equal the weights for the standardized features divided by
  // c = 2^scale_exponent·unit, and the loss is divided by `scale`. So λ becomes λ·c²/scale, and λ₁
  // becomes λ₁·c/scale.
  const double lambda =
      std::ldexp(settings.lambda, 2 * constants.scale_exponent) * target.unit * target.unit / scale;
  const double l1 = std::ldexp(settings.l1, constants.scale_exponent) * target.unit / scale;

  // A feature with outliers was scaled by the spread of its typical values, and its true standard
  // deviation is `ratio` times as large. Raising its preconditioner by that factor shortens its
  // steps to match.
  std::vector<float> preconditioner = constants.preconditioner;
  for (const OutlierFeature& outlier : constants.outliers) {
    preconditioner[outlier.index] *= outlier.ratio;
  }

  return {
      .loss = settings.loss,
      .has_bias = settings.bias,
      .lambda = lambda,
      .delta = initial_denominator(settings.loss, std::min(initial_members.size(), max_trainers())),
      .preconditioner = std::move(preconditioner),
      .l1 = l1,
      .class_weight = class_weights(),
      .loss_scale = scale,
      .target = target,
      .total_updates = max_updates(),
      .epoch_updates = static_cast<double>(constants.rows),
      .validation = select_validation_rows(*this),
      .pattern = constants.pattern};
}

}  // namespace hogwild::sgd
