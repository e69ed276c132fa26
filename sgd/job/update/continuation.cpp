#include "sgd/job/update/continuation.hpp"

#include <algorithm>
#include <cmath>
#include <optional>
#include <utility>

#include "sgd/job/class_dispersion.hpp"
#include "sgd/job/earlier_rows.hpp"
#include "sgd/job/refinement.hpp"
#include "sgd/model/initial_model.hpp"
#include "sgd/refinement/methods/laplace_prior.hpp"
#include "sgd/refinement/methods/temperature.hpp"
#include "sgd/refinement/passes/pass_layout.hpp"
#include "sgd/rows/training/feature_index.hpp"

namespace hogwild::sgd {
namespace {

/// Returns true if the residuals of the new rows alone may set the width of a robust loss.
bool can_revise_width(const RunSpec& spec) {
  // The threshold is a heuristic: a lower value adapts sooner, but lets a few rows determine the
  // width for all rows.
  constexpr double kMinShare = 0.25;
  return compute_new_share(spec) >= kMinShare;
}

/// Returns the expansion of `factor` times the loss.
LossExpansion scale_loss(LossExpansion expansion, double factor) {
  expansion.loss *= factor;
  expansion.squared_slope *= factor * factor;
  for (float& slope : expansion.slopes) slope = to_finite_float(factor * slope);
  for (float& spread : expansion.spreads) spread = to_finite_float(std::sqrt(factor) * spread);
  for (double& entry : expansion.head) entry *= factor;
  return expansion;
}

/// Returns the quadratic expansion of the loss that `model` has saved, including its slopes.
///
/// A large model omits the slopes, because they follow from its weights: at the minimum, the slope
/// of the loss cancels the slope of the L2 penalty, so slope = −λ·w/(scale²·unit·score factor).
/// REQUIRES: `model` has a state.
LossExpansion restore_expansion(const LinearModel& model) {
  const TrainingState& state = *model.state;
  LossExpansion expansion = state.expansion;
  if (state.scales.empty()) return expansion;  // The slopes were saved.

  const std::size_t outputs = model.output_count();
  const auto weight_rows = FeatureIndex::make_compact(model.feature).to_indices(state.features);
  expansion.slopes.resize(expansion.spreads.size());
  const std::vector<double>& penalty_scales = expansion.penalty_scales;
  const auto groups = model.recipe ? find_penalty_groups(*model.recipe, state.features)
                                   : std::vector<std::uint32_t>(weight_rows.size());

  for (std::size_t j = 0; j < weight_rows.size(); ++j) {
    if (weight_rows[j] == FeatureIndex::kNoIndex) continue;  // Its weights and slopes are 0.

    // The last stored scale also applies to all remaining features. A group without a scale has 1.
    const double feature_scale = state.scales[std::min(j, state.scales.size() - 1)];
    const double group_scale = groups[j] < penalty_scales.size() ? penalty_scales[groups[j]] : 1.0;
    const double scale = feature_scale * group_scale;
    const double penalty =
        model.settings->lambda / (scale * scale * expansion.unit * model.settings->score_factor);
    state.pattern.row(j, outputs).for_each([&](std::size_t at, std::size_t c) {
      // The intercepts come first. orientation() is ±1, and restores the sign that the weight had
      // in training.
      expansion.slopes[outputs + at] =
          to_finite_float(-penalty * model.orientation() * model.find_weight(weight_rows[j], c));
    });
  }
  return expansion;
}

/// Fills `prior` with the `saved` quadratic approximation of the --init model's loss on its own
/// rows. Converts it to the feature order and the scales of the run `spec`, which divides its
/// targets by `unit`.
///
/// If a feature is multiplied by s, the slope of its weight grows by s, and the curvature by s².
void import_expansion(const LossExpansion& saved, const RunSpec& spec, double unit,
                      LaplacePrior& prior) {
  const RunConstants& constants = spec.constants;
  const LinearModel& model = spec.initial->model;
  const std::size_t outputs = constants.labels.output_count();
  const auto indices = find_indices_in_run(model.state->features, spec);

  const double unit_ratio = saved.unit / unit;
  prior.is_measured = true;
  prior.loss = unit_ratio * unit_ratio * saved.loss;
  prior.squared_slope = unit_ratio * unit_ratio * saved.squared_slope;

  // Move each parameter from its position in `saved` to that in the run. The intercepts come first,
  // and keep their places.
  std::vector<double> head_scales(saved.head_size);
  const auto move_curvature = [&](std::size_t from, std::size_t to, double scale) {
    prior.diagonal.data()[to] = std::pow(scale * saved.spreads[from], 2);

    // The leading parameters also have a dense block of the Hessian, called the head.
    if (from >= saved.head_size) return;
    prior.head_index[to] = static_cast<int>(from);
    head_scales[from] = scale;
  };
  for (std::size_t c = 0; c < outputs; ++c) move_curvature(c, c, 1.0);

  for (std::size_t i = 0; i < indices.size(); ++i) {
    const std::size_t j = indices[i];
    if (j == FeatureIndex::kNoIndex) continue;
    const double scale = constants.total_scale(j);
    const WeightPattern::Row in_run = constants.pattern.row(j, outputs);
    model.state->pattern.row(i, outputs).for_each([&](std::size_t at, std::uint32_t c) {
      const std::optional<std::size_t> position = in_run.find(c);
      if (!position) return;  // Only a forged run lacks a pair of its initial model.
      const std::size_t from = outputs + at;
      const std::size_t to = outputs + *position;
      prior.slopes.data()[to] = unit_ratio * scale * saved.slopes[from];
      prior.centres.data()[to] = scale * (saved.centres[from] - constants.subtracted_mean(j));
      move_curvature(from, to, scale);
    });
  }

  // Unpack the head from its lower triangle, and rescale it. Its rows keep their saved order.
  prior.head.resize(saved.head_size, saved.head_size);
  for (std::uint32_t a = 0; a < saved.head_size; ++a) {
    for (std::uint32_t b = 0; b < saved.head_size; ++b) {
      prior.head(b, a) = head_scales[a] * head_scales[b] * saved.head[packed_index(a, b)];
    }
  }
}

/// Gives each weight in `prior` at least the curvature that cancels its slope within one unit, or
/// within two for the Huber loss, whose signals a larger minimum would hide.
///
/// A hinge and the Huber loss have no curvature in their linear parts, which end about that far
/// away. Without this minimum, the earlier rows would promise unlimited gains from a lower penalty.
void limit_linear_slopes(Loss loss, LaplacePrior& prior) {
  const double reach = traits(loss).is_robust() ? 2.0 : 1.0;
  for (Eigen::Index i = 0; i < prior.slopes.size(); ++i) {
    const int row = prior.head_index.data()[i];
    const double in_head = row == LaplacePrior::kNotInHead ? 0.0 : prior.head(row, row);
    prior.diagonal[i] = std::max(prior.diagonal[i], std::abs(prior.slopes[i]) / reach - in_head);
  }
}

/// Returns the share of each class in the loss of the rows of `profile`.
Eigen::ArrayXd list_class_shares(const DataProfile& profile, const RunSpec& spec) {
  const std::vector<ClassWeight> class_weights = spec.class_weights();
  std::vector<double> shares(profile.label_shares.begin(), profile.label_shares.end());
  if (class_weights.size() == 1) {
    shares[0] *= class_weights[0].negative;
    shares[1] *= class_weights[0].positive;
  } else {
    for (std::size_t k = 0; k < class_weights.size(); ++k) shares[k] *= class_weights[k].positive;
  }
  const auto weighted = Eigen::ArrayXd::Map(shares.data(), std::ssize(shares));
  return weighted / weighted.sum();
}

/// Raises the curvature in `prior` if the new rows make a rare class more frequent.
///
/// The logistic curvature between two classes is proportional to the product of their
/// probabilities. If the new rows multiply the product of their shares by f, the curvature of the
/// earlier rows grows by f too, and on the way there it is on average (f − 1)/ln f times as large.
/// REQUIRES: follows_class_shares(spec).
void follow_class_shares(const RunSpec& spec, LaplacePrior& prior) {
  // Smaller factors are mostly chance, and a series of tiny updates would accumulate them. The
  // limit is judged by the `growing-class` and `steady-class` jobs of `bench table`.
  constexpr double kMinGrowth = 1.2;
  const Eigen::ArrayXd before = list_class_shares(spec.initial->model.state->profile, spec);
  const Eigen::ArrayXd after = list_class_shares(spec.constants.profile, spec);
  const Eigen::ArrayXd growth = (before > 0).select(after / before, 1.0);
  const auto mean_growth = [&](Eigen::Index k, Eigen::Index l) {
    const double f = growth[k] * growth[l];
    return f > kMinGrowth ? (f - 1) / std::log(f) : 1.0;
  };

  const auto outputs = static_cast<Eigen::Index>(spec.layout().outputs());
  if (outputs == 1) {
    prior.head *= mean_growth(0, 1);
    return;
  }

  // The Hessian of the softmax is a sum over the pairs of classes. Its rows must still add up to 0.
  for (Eigen::Index b = 0; b < prior.head.cols(); ++b) {
    for (Eigen::Index a = 0; a < prior.head.rows(); ++a) {
      const Eigen::Index k = a % outputs;
      const Eigen::Index l = b % outputs;
      if (k == l) continue;
      const double change = (mean_growth(k, l) - 1) * prior.head(a, b);
      prior.head(a, b) += change;
      prior.head(a, b - l + k) -= change;
    }
  }
}

/// Guesses the slopes and a minimum curvature of the earlier rows' loss, and stores them in
/// `prior`. This is for an initial model that has saved no expansion of its loss.
void guess_expansion(const RunSpec& spec, const Problem& problem, LaplacePrior& prior) {
  const ObjectiveSettings old = spec.initial->model.settings.value_or(
      ObjectiveSettings{spec.settings.lambda, spec.settings.l1});
  const double scale = std::ldexp(1.0, spec.constants.scale_exponent);

  // The solver will assume that the earlier rows have the same curvature as the new rows. A small
  // number of new rows has no curvature in most directions, so add the curvature of some imaginary
  // rows with independent columns. The second derivative is 1 for the squared loss, and at most 1/4
  // for the logistic loss. The number of rows is a heuristic: a larger number would hide the
  // curvature of the real rows.
  constexpr double kAssumedRows = 100;
  const std::size_t outputs = problem.size.outputs;
  const double row_curvature =
      is_regression(problem.loss) ? 1.0 : 0.25 / static_cast<double>(outputs);
  const double curvature =
      row_curvature * kAssumedRows / (kAssumedRows + static_cast<double>(problem.size.rows));
  std::fill_n(prior.diagonal.data(), outputs, curvature);  // The intercepts come first.

  for (std::size_t i = outputs; i < problem.size.parameters(); ++i) {
    const double w = prior.origin.data()[i];
    if (w == 0.0) continue;

    // The weight was at a minimum, so the slope of the loss cancelled the slope of the penalties:
    // slope = −(λ + λ₁/|w|)·w, here in the solver's units. That slope keeps the weight in place
    // even if no new row has its feature.
    const double penalty = scale *
                           (scale * old.lambda + old.l1 / problem.target.unit / std::abs(w)) /
                           problem.target.rate;
    prior.slopes.data()[i] = -penalty * w;
    const std::size_t feature = problem.size.pattern.find_feature(i - outputs, outputs);
    const float root_mean_square = spec.constants.preconditioner[feature];
    prior.diagonal.data()[i] = penalty + curvature * std::pow(root_mean_square, 2);
  }
}

/// Returns Problem::scales for a run whose initial model has these `scales`.
///
/// A small scale penalizes a term that the earlier rows found useless. A large model cannot test
/// whether such a term has begun to matter, as the calendar does after its first days. So the scale
/// moves back towards its first value f, and becomes f·(scale/f)^(share of the earlier rows).
/// Test: test_daily_tables_are_as_good_as_all_at_once.
std::vector<double> inherit_penalty_scales(std::vector<double> scales, const RunSpec& spec) {
  if (!spec.settings.is_lambda_automatic || plan_selection(spec) == L2Selection::kEvidence) {
    return {};
  }
  if (is_small_model(spec.layout().features(), spec.layout().outputs())) return scales;

  const std::vector<double> first_scales = choose_first_scales(spec);
  for (std::size_t i = 0; i < scales.size(); ++i) {
    const double first = i < first_scales.size() ? first_scales[i] : 1.0;
    scales[i] =
        std::max(scales[i], first * std::pow(scales[i] / first, 1.0 - compute_new_share(spec)));
  }
  return scales;
}

/// Removes the score factor from the `weights` of the initial model. The factor passes to
/// `problem`, unless the user has given a λ or changed the loss.
void separate_score_factor(const RunSpec& spec, Weights& weights, Problem& problem) {
  const LinearModel& model = spec.initial->model;
  if (!model.settings) return;

  const double factor = model.settings->score_factor;
  scale_scores(1.0 / factor, to_log_priors(model.settings->class_priors, model.is_multilabel),
               weights);
  if (spec.settings.is_lambda_automatic && problem.loss == model.loss) {
    problem.score_factor = factor;
  }
}

/// Returns the factor by which the new rows raise the Gini impurity of the classes, or 1. The
/// earlier rows lack that much curvature, so the weights then grow even without a signal.
double measure_impurity_growth(const RunSpec& spec) {
  const LinearModel& model = spec.initial->model;
  if (!model.state || model.is_regression() || model.is_multilabel) return 1.0;

  const auto compute_impurity = [](const DataProfile& profile) {
    double impurity = 0.0;
    for (const double share : profile.label_shares) impurity += share * (1 - share);
    return impurity;
  };
  const double before = compute_impurity(model.state->profile);
  return before > 0 ? std::max(1.0, compute_impurity(spec.constants.profile) / before) : 1.0;
}

/// Returns the factor by which unequal sample weights raise the dispersion of the classes. They
/// count as fewer rows (Kish), unless they are exposures, which reduce the noise.
double compute_weight_dispersion(const RunSpec& spec) {
  if (spec.recipe && spec.recipe->has_column(&ColumnTraits::needs_counts)) return 1.0;

  const RunConstants& constants = spec.constants;
  const double kish = std::max(compute_kish_dispersion(spec),
                               constants.mean_squared_weight / std::pow(constants.mean_weight, 2));
  return kish / compute_class_dispersion(spec);
}

/// Returns TrainingState::is_few_shot. It also covers downsampled rows, because the weights of a
/// later file do not reveal the downsampling if that file has no rows of the rare class.
bool must_updates_avoid_evidence(const RunSpec& spec) {
  const ClassSampling sampling = infer_class_sampling(spec);
  return is_few_shot(spec) || (sampling.is_downsampled && !sampling.may_have_counts);
}

/// Returns TrainingState::scales: the scales of the features, without repetitions of the last one.
std::vector<float> list_stored_scales(const RunConstants& constants) {
  if (!constants.is_standardized()) return {1.0F};
  const auto scales = std::span(constants.feature_scale).first(constants.find_uniform_tail() + 1);
  return std::vector<float>(scales.begin(), scales.end());
}

}  // namespace

bool keeps_slopes(const RunSpec& spec) {
  return is_small_model(spec.layout().features(), spec.layout().outputs()) || spec.settings.l1 > 0;
}

TrainingState export_state(LossExpansion expansion, const RunSpec& spec) {
  // `expansion` is a quadratic approximation of the loss around the final weights. The model stores
  // it in the units of the input, so that a later run with --init can use it in place of the rows.
  const RunConstants& constants = spec.constants;
  const std::size_t outputs = constants.labels.output_count();
  const bool has_slopes = keeps_slopes(spec);

  // Undo the standardization of each feature. Its parameters follow the `outputs` intercepts.
  std::vector<double> head_units(expansion.head_size, 1.0);
  for (std::size_t j = 0; j < constants.feature_ids.size(); ++j) {
    const double unit = 1.0 / constants.total_scale(j);
    const WeightPattern::Row row = constants.pattern.row(j, outputs);
    for (std::size_t i = outputs + row.first; i < outputs + row.first + row.size; ++i) {
      if (has_slopes) expansion.slopes[i] = to_finite_float(unit * expansion.slopes[i]);
      expansion.spreads[i] = to_finite_float(unit * expansion.spreads[i]);
      expansion.centres[i] =
          to_finite_float(unit * expansion.centres[i] + constants.subtracted_mean(j));
      if (i < head_units.size()) head_units[i] = unit;
    }
  }

  // The head is the dense block of the Hessian, so each entry has the units of two parameters.
  for (std::size_t a = 0; a < head_units.size(); ++a) {
    for (std::size_t b = 0; b <= a; ++b) {
      expansion.head[packed_index(a, b)] *= head_units[a] * head_units[b];
    }
  }

  // Undo the solver's division of the loss by `rate`. A model without slopes stores the features'
  // scales instead, from which restore_expansion() recomputes the slopes.
  return {.features = constants.feature_ids,
          .pattern = constants.pattern,
          .profile = constants.profile,
          .expansion = scale_loss(std::move(expansion), spec.target().rate),
          .scales = has_slopes ? std::vector<float>() : list_stored_scales(constants),
          .guessed_share = compute_guessed_share(spec),
          .is_few_shot = must_updates_avoid_evidence(spec)};
}

Weights import_weights(const RunSpec& spec) {
  // Convert the --init model to the feature order and the units of the run.
  const LinearModel& model = spec.initial->model;
  const RunConstants& constants = spec.constants;
  const std::size_t outputs = model.output_count();

  Weights weights{std::vector<double>(spec.layout().sum_count()), model.intercept,
                  spec.target().unit, constants.pattern};
  weights.bias.resize(outputs);
  // orientation() is −1 if a binary model's scores have the opposite sign to the scores in
  // training. `offset` is subtracted from a regression's targets. Both cases have only one output.
  weights.bias[0] = model.orientation() * weights.bias[0] - constants.labels.offset;

  // The run trains on z = (x − mean)·scale, and w·x = (w/scale)·z + w·mean.
  const auto indices = find_indices_in_run(model.feature, spec);
  for (std::size_t i = 0; i < indices.size(); ++i) {
    const std::uint32_t j = indices[i];
    if (j == FeatureIndex::kNoIndex) continue;
    model.row(i).for_each([&](std::size_t at, std::uint32_t c) {
      const std::optional<std::size_t> position = weights.row(j).find(c);
      if (!position) return;
      const double weight = model.orientation() * model.weight[at];
      weights.w[*position] = weight / constants.total_scale(j);
      weights.bias[c] += weight * constants.subtracted_mean(j);
    });
  }
  return weights;
}

bool follows_class_shares(const RunSpec& spec) {
  const LinearModel& model = spec.initial->model;
  const LossExpansion* const saved = find_expansion(spec);
  if (saved == nullptr || !traits(model.loss).has_probabilities() || model.is_multilabel) {
    return false;
  }

  // A wide model fits the new rows with their own features, which leaves the earlier rows alone.
  // With balanced class weights, the earlier rows would need other weights, not another curvature.
  const bool is_small = saved->head_size == saved->spreads.size();
  return is_small && !spec.settings.class_weight.is_balanced &&
         model.state->profile.labels == spec.constants.profile.labels;
}

void add_earlier_rows(const RunSpec& spec, Weights& weights, Problem& problem) {
  separate_score_factor(spec, weights, problem);

  // The rows that the --init model was trained on are gone. A quadratic approximation of their
  // loss, the prior, stands in for them. The profile counts them together with the new rows.
  const auto [centre, unit, rate] = problem.target;
  const Eigen::Index count = std::ssize(weights.w);
  const Eigen::VectorXd zeros = Eigen::VectorXd::Zero(std::ssize(weights.bias) + count);
  LaplacePrior prior{
      .rows = spec.constants.profile.rows - static_cast<double>(spec.constants.rows),
      .extra_dispersion = compute_weight_dispersion(spec) * measure_impurity_growth(spec),
      .origin = zeros,
      .slopes = zeros,
      .diagonal = zeros,
      .centres = zeros,
      .head_index = std::vector(problem.size.parameters(), LaplacePrior::kNotInHead)};

  // The prior is a quadratic around the initial model: its intercepts, and then its weights.
  for (std::uint32_t c = 0; c < weights.output_count(); ++c) {
    prior.origin[c] = (weights.bias[c] - centre) / unit;
  }
  prior.origin.tail(count) = Eigen::VectorXd::Map(weights.w.data(), count) / unit;

  if (const LossExpansion* saved = find_expansion(spec)) {
    import_expansion(scale_loss(restore_expansion(spec.initial->model), 1.0 / rate), spec, unit,
                     prior);
    if (traits(problem.loss).width != WidthKind::kNone) limit_linear_slopes(problem.loss, prior);
    if (follows_class_shares(spec)) follow_class_shares(spec, prior);
    problem.scales = inherit_penalty_scales(saved->penalty_scales, spec);

    // The saved expansion holds for one width of the loss's quadratic zone, so keep that width. For
    // a hinge, the zone is its smoothed corner. For the robust (Huber) loss, the width is in units
    // of the targets, and is chosen afresh if the new rows are a large enough part of all rows.
    if (!traits(problem.loss).is_robust()) {
      problem.fixed_width = std::min(1.0, saved->width);
    } else if (!can_revise_width(spec)) {
      problem.fixed_width = saved->width * saved->unit / unit;
    }
  } else {
    guess_expansion(spec, problem, prior);
  }

  problem.prior = std::make_shared<const LaplacePrior>(std::move(prior));
  problem.new_share = compute_new_share(spec);
}

void add_earlier_moments(const RunSpec& spec, RowMoments& moments) {
  const LinearModel& model = spec.initial->model;
  if (!model.state) return;
  const RowMoments& earlier = model.state->moments;
  if (earlier.features.empty() || earlier.pairs.size() != moments.pairs.size()) return;

  const auto indices = find_indices_in_run(model.state->features, spec);
  std::vector<float> reordered(moments.features.size());
  for (std::size_t i = 0; i < earlier.features.size(); ++i) {
    if (indices[i] != FeatureIndex::kNoIndex) reordered[indices[i]] = earlier.features[i];
  }

  // mean of all rows = (1 − share)·earlier mean + share·new mean
  const auto mix = [share = compute_new_share(spec)](double before, double now) {
    return to_finite_float(std::lerp(before, now, share));
  };
  std::ranges::transform(reordered, moments.features, moments.features.begin(), mix);
  std::ranges::transform(earlier.pairs, moments.pairs, moments.pairs.begin(), mix);
}

}  // namespace hogwild::sgd
