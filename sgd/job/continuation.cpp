#include "sgd/job/continuation.hpp"

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>

#include "sgd/data/training/feature_totals.hpp"
#include "sgd/finish/methods/laplace_prior.hpp"
#include "sgd/finish/passes/pass_layout.hpp"
#include "sgd/job/exact_finish.hpp"

namespace hogwild::sgd {
namespace {

float to_finite_float(double value) {
  constexpr double kMax = std::numeric_limits<float>::max();
  return static_cast<float>(std::clamp(value, -kMax, kMax));
}

float to_stored_share(double share) { return static_cast<float>(std::clamp(share, 0.0, 1.0)); }

/// Returns the ids that the `features` of `model` have under `recipe`. The ids shift if an update
/// starts to use a column that the model's recipe has ignored.
std::vector<std::uint32_t> to_present_ids(std::vector<std::uint32_t> features,
                                          const LinearModel& model, const SharedRecipe& recipe) {
  if (!model.recipe || !recipe) return features;
  return translate_features(std::move(features), *model.recipe, *recipe);
}

/// Rebuilds the column statistics of the rows that an --init model was trained on. Its `profile`
/// has a sketch for each of the leading features among `ids`: a list of values, each with the share
/// of the rows that it stands for.
ColumnSummary restore_columns(const DataProfile& profile, std::span<const std::uint32_t> ids) {
  ColumnSummary columns{.max_norm = profile.max_norm};
  for (const std::uint32_t id : ids) columns.features.push_back({id});

  std::size_t first = 0;  // The sketches lie one after the other in profile.values.
  for (std::uint32_t j = 0; j < profile.sizes.size(); ++j) {
    ColumnSketch& sketch = columns.sketches.emplace_back(ColumnSketch{j});
    Moments nonzeros;
    for (std::size_t i = first; i < first + profile.sizes[j]; ++i) {
      const float value = profile.values[i];
      sketch.values.push_back({value, profile.shares[i]});
      if (value != 0.0F) nonzeros.add(value, profile.shares[i]);
      keep_extreme(columns.features[j].extreme, value);
    }
    first += profile.sizes[j];

    // The stored shares are rounded, and need not add up to 1. Dividing by their actual total gives
    // a column without zeros a share of exactly 1.
    const double total_share = measure_moments(sketch.values).weight();
    columns.entries.push_back(to_entry_stats(nonzeros, total_share));
    columns.features[j].root_mean_square =
        to_finite_float(std::sqrt(columns.entries[j].mean_square()));
  }
  return columns;
}

/// Rebuilds the label statistics from the `profile` of `model`,
/// for so many `rows` with this `total_weight`.
LabelSummary restore_label_summary(const LinearModel& model, const DataProfile& profile,
                                   double rows, double total_weight) {
  LabelSummary labels{.is_multilabel = model.is_multilabel};
  for (std::size_t i = 0; i < profile.labels.size(); ++i) {
    if (model.is_regression()) {
      labels.targets.push_back({profile.labels[i], rows * profile.label_shares[i]});
    } else {
      labels.classes.push_back(
          {.label = profile.labels[i], .weight = total_weight * profile.label_shares[i]});
    }
  }
  return labels;
}

/// Returns the index in the run `spec` of each of the `features` of its initial model, or
/// FeatureIndex::kNoIndex for a feature that the run lacks.
Array<std::uint32_t> find_indices_in_run(const std::vector<std::uint32_t>& features,
                                         const RunSpec& spec) {
  return FeatureIndex::make_compact(spec.constants.feature_ids)
      .to_indices(to_present_ids(features, spec.initial->model, spec.recipe));
}

/// Returns the expansion of the initial model, or null if it has none for the loss of the run.
const LossExpansion* find_expansion(const RunSpec& spec) {
  const LinearModel& model = spec.initial->model;
  const bool has_intercept = !model.intercept.empty();
  const bool has_same_form =
      model.loss == spec.settings.loss && has_intercept == spec.settings.bias;
  return model.state && has_same_form ? &model.state->expansion : nullptr;
}

/// Returns the share of the new rows in the total sample weight of the earlier and the new rows.
double compute_new_share(const RunSpec& spec) {
  const double new_weight = spec.constants.total_weight();
  return new_weight / (new_weight + spec.initial->weigh(new_weight));
}

/// Returns TrainingState::guessed_share for the earlier and the new rows of `spec` together.
double compute_guessed_share(const RunSpec& spec) {
  if (!spec.initial) return 0.0;
  const double share_of_earlier_rows =
      find_expansion(spec) != nullptr ? spec.initial->model.state->guessed_share : 1.0;
  return share_of_earlier_rows * (1.0 - compute_new_share(spec));
}

/// Returns true if the residuals of the new rows alone may set the width of a robust loss.
bool can_revise_width(const RunSpec& spec) {
  // The share is a judgement: a lower one adapts sooner, but lets a few rows decide for all.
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
/// of the loss cancels that of the L2 penalty, so slope = −λ·w/(scale²·unit).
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

    // The last stored scale also holds for all further features. A group without a scale has 1.
    const double feature_scale = state.scales[std::min(j, state.scales.size() - 1)];
    const double group_scale = groups[j] < penalty_scales.size() ? penalty_scales[groups[j]] : 1.0;
    const double scale = feature_scale * group_scale;
    const double penalty = model.settings->lambda / (scale * scale * expansion.unit);
    for (std::size_t c = 0; c < outputs; ++c) {
      const std::size_t parameter = (j + 1) * outputs + c;  // The intercepts come first.
      // orientation() is ±1, and restores the sign that the weight had in training.
      expansion.slopes[parameter] = to_finite_float(-penalty * model.orientation() *
                                                    model.weight[weight_rows[j] * outputs + c]);
    }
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
  // and keep their places. The weight of feature j for output c is at (j + 1)·outputs + c.
  std::vector<double> head_scales(saved.head_size);
  for (std::size_t from = 0; from < saved.slopes.size(); ++from) {
    std::size_t to = from;
    double scale = 1.0;
    if (from >= outputs) {
      const std::size_t j = indices[from / outputs - 1];
      if (j == FeatureIndex::kNoIndex) continue;
      to = (j + 1) * outputs + from % outputs;
      scale = constants.total_scale(j);
      prior.slopes.data()[to] = unit_ratio * scale * saved.slopes[from];
      prior.centres.data()[to] = scale * (saved.centres[from] - constants.subtracted_mean(j));
    }
    prior.diagonal.data()[to] = std::pow(scale * saved.spreads[from], 2);

    // The leading parameters also have a dense block of the Hessian, called the head.
    if (from >= saved.head_size) continue;
    prior.head_index[to] = static_cast<int>(from);
    head_scales[from] = scale;
  }

  // Unpack the head from its lower triangle, and rescale it. Its rows keep their saved order.
  prior.head.resize(saved.head_size, saved.head_size);
  for (std::uint32_t a = 0; a < saved.head_size; ++a) {
    for (std::uint32_t b = 0; b < saved.head_size; ++b) {
      prior.head(b, a) = head_scales[a] * head_scales[b] * saved.head[packed_index(a, b)];
    }
  }
}

/// Guesses the slopes and a minimum curvature of the earlier rows' loss, and stores them in
/// `prior`. This is for an initial model that has saved no expansion of its loss.
void guess_expansion(const RunSpec& spec, const Problem& problem, LaplacePrior& prior) {
  const ObjectiveSettings old = spec.initial->model.settings.value_or(
      ObjectiveSettings{spec.settings.lambda, spec.settings.l1});
  const double scale = std::ldexp(1.0, spec.constants.scale_exponent);

  // The solver will assume that the earlier rows have the curvature of the new ones. A few new rows
  // have none in most directions, so add that of some imagined rows with independent columns. The
  // second derivative is 1 for the squared loss, and at most 1/4 for the logistic loss. The number
  // of rows is a judgement: more of them would hide the curvature of the real rows.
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

    // The weight was at a minimum, so the slope of the loss cancelled that of the penalties:
    // slope = −(λ + λ₁/|w|)·w, here in the solver's units. That slope keeps the weight in place
    // even if no new row has its feature.
    const double penalty = scale *
                           (scale * old.lambda + old.l1 / problem.target.unit / std::abs(w)) /
                           problem.target.rate;
    prior.slopes.data()[i] = -penalty * w;
    const float root_mean_square = spec.constants.preconditioner[i / outputs - 1];
    prior.diagonal.data()[i] = penalty + curvature * std::pow(root_mean_square, 2);
  }
}

/// Returns Problem::scales for a run whose initial model has these `scales`.
///
/// A scale below 1 penalizes a term that the earlier rows found useless. A large model cannot test
/// whether such a term has begun to matter, as the calendar does after its first days. So the scale
/// moves back towards 1, and becomes scale^(share of the earlier rows).
/// Test: test_daily_tables_are_as_good_as_all_at_once.
std::vector<double> inherit_penalty_scales(std::vector<double> scales, const RunSpec& spec) {
  if (!spec.settings.is_lambda_automatic || spec.settings.l1 > 0.0 ||
      plan_selection(spec) == L2Selection::kEvidence) {
    return {};
  }
  if (is_small_model(spec.layout().features(), spec.layout().outputs())) return scales;

  for (double& scale : scales) {
    scale = std::max(scale, std::pow(scale, 1.0 - compute_new_share(spec)));
  }
  return scales;
}

/// Returns TrainingState::scales: the scales of the features, without repetitions of the last one.
std::vector<float> list_stored_scales(const RunConstants& constants) {
  if (!constants.is_standardized()) return {1.0F};
  const auto scales = std::span(constants.feature_scale).first(constants.find_uniform_tail() + 1);
  return std::vector<float>(scales.begin(), scales.end());
}

}  // namespace

DataProfile make_profile(const DataSummary& summary, const LabelEncoding& encoding) {
  const ColumnSummary& columns = summary.columns;
  const auto rows = static_cast<double>(columns.rows);
  DataProfile profile{.rows = rows,
                      .weight = columns.total_weight(),
                      .row_length = static_cast<double>(columns.nonzeros) / rows,
                      .max_norm = columns.max_norm};

  // Store the distribution of the labels.
  if (encoding.is_regression()) {
    for (const auto [target, count] : summary.labels.targets) {
      profile.labels.push_back(target);
      profile.label_shares.push_back(to_stored_share(count / rows));
    }
  } else {
    profile.labels.assign(encoding.labels.begin(), encoding.labels.end());
    profile.label_shares.resize(profile.labels.size());
    for (const ClassCount& count : summary.labels.classes) {
      profile.label_shares[encoding.find_output(static_cast<float>(count.label))] =
          to_stored_share(count.weight / profile.weight);
    }
  }

  // Store a sketch of each feature's values, from which --init derives the scales. The rare
  // features of text come last, and need no sketch because they are not scaled.
  std::size_t count = columns.entries.size();
  while (count > kMaxSparseTableColumns && columns.entries[count - 1].density < kRareFraction) {
    --count;
  }
  for (std::uint32_t j = 0; j < count; ++j) {
    const ValueSketch sketch = columns.describe(j);
    profile.sizes.push_back(static_cast<std::uint32_t>(sketch.size()));
    for (const auto [value, share] : sketch) {
      profile.values.push_back(to_finite_float(value));
      profile.shares.push_back(to_stored_share(share));
    }
  }
  return profile;
}

DataSummary summarize_earlier_rows(const InitialModel& initial, const DataSummary& new_rows,
                                   const SharedRecipe& recipe) {
  // The rows that the --init model was trained on are gone. Rebuild their summary from the profile
  // in the model, so that it can be merged with the summary of the `new_rows`.
  const LinearModel& model = initial.model;

  // If the model has no summary of its rows, assume that they resemble the new rows.
  TrainingState assumed;
  if (!model.state) {
    for (const FeatureSize& feature : new_rows.columns.features) {
      assumed.features.push_back(feature.id);
    }
    assumed.profile = make_profile(new_rows, {model.ascending_labels(), model.is_multilabel});
  }
  const TrainingState& state = model.state ? *model.state : assumed;
  const DataProfile& profile = state.profile;

  // --forget may limit the total sample weight. The number of rows shrinks in proportion.
  const double total_weight = initial.weigh(new_rows.columns.total_weight());
  const double rows = std::clamp(std::round(profile.rows * total_weight / profile.weight), 1.0,
                                 double{kMaxRunRows});

  const auto ids = model.state ? to_present_ids(state.features, model, recipe) : state.features;
  DataSummary summary{.columns = restore_columns(profile, ids),
                      .labels = restore_label_summary(model, profile, rows, total_weight),
                      .array_columns = model.array_columns};
  ColumnSummary& columns = summary.columns;

  // The features of the model get the largest count, so that --min-count keeps them.
  if (model.state) {
    for (FeatureSize& feature : columns.features) feature.count = FeatureSize::kMaxCount;
  }
  // Make sure that every feature with a weight is listed. combine_columns() merges the duplicates.
  for (const std::uint32_t id : to_present_ids(model.feature, model, recipe)) {
    columns.features.push_back({.id = id, .count = FeatureSize::kMaxCount});
  }

  columns.rows = columns.sampled_rows = static_cast<std::uint64_t>(rows);
  columns.nonzeros = static_cast<std::uint64_t>(std::min(rows * profile.row_length, 0x1p62));
  columns.mean_weight = total_weight / rows;
  columns.scale_exponent = new_rows.columns.scale_exponent;
  return summary;
}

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
    for (std::size_t i = (j + 1) * outputs; i < (j + 2) * outputs; ++i) {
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
          .profile = constants.profile,
          .expansion = scale_loss(std::move(expansion), spec.target().rate),
          .scales = has_slopes ? std::vector<float>() : list_stored_scales(constants),
          .guessed_share = compute_guessed_share(spec)};
}

bool can_revise_lambda(const RunSpec& spec) {
  // A guessed expansion holds the old weights in place, but it is no evidence about λ.
  const bool is_mostly_measured = compute_guessed_share(spec) <= 0.5;
  return find_expansion(spec) != nullptr && is_mostly_measured;
}

Weights import_weights(const RunSpec& spec) {
  // Convert the --init model to the feature order and the units of the run.
  const LinearModel& model = spec.initial->model;
  const RunConstants& constants = spec.constants;
  const std::size_t outputs = model.output_count();

  Weights weights{std::vector<double>(spec.layout().sum_count()), model.intercept,
                  spec.target().unit};
  weights.bias.resize(outputs);
  // orientation() is −1 if a binary model's scores have the opposite sign to those of training.
  // `offset` is subtracted from a regression's targets. Both cases have only one output.
  weights.bias[0] = model.orientation() * weights.bias[0] - constants.labels.offset;

  // The run trains on z = (x − mean)·scale, and w·x = (w/scale)·z + w·mean.
  const auto indices = find_indices_in_run(model.feature, spec);
  for (std::size_t i = 0; i < model.weight.size(); ++i) {
    const std::uint32_t j = indices[i / outputs];
    if (j == FeatureIndex::kNoIndex) continue;
    const double weight = model.orientation() * model.weight[i];
    weights.w[j * outputs + i % outputs] = weight / constants.total_scale(j);
    weights.bias[i % outputs] += weight * constants.subtracted_mean(j);
  }
  return weights;
}

void add_earlier_rows(const RunSpec& spec, const Weights& weights, Problem& problem) {
  // The rows that the --init model was trained on are gone. A quadratic approximation of their
  // loss, the prior, stands in for them. The profile counts them together with the new rows.
  const auto [centre, unit, rate] = problem.target;
  const Eigen::Index count = std::ssize(weights.w);
  const Eigen::VectorXd zeros = Eigen::VectorXd::Zero(std::ssize(weights.bias) + count);
  LaplacePrior prior{
      .rows = spec.constants.profile.rows - static_cast<double>(spec.constants.rows),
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
