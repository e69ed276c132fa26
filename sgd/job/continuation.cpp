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

/// Returns the ids that the `features` of `model` have in the rows of `recipe`.
std::vector<std::uint32_t> to_present_ids(std::vector<std::uint32_t> features,
                                          const LinearModel& model, const SharedRecipe& recipe) {
  if (!model.recipe || !recipe) return features;
  return translate_features(std::move(features), *model.recipe, *recipe);
}

/// Returns the entries and the sketches in `profile`, whose features have these `ids`.
ColumnSummary restore_columns(const DataProfile& profile, std::span<const std::uint32_t> ids) {
  ColumnSummary columns{.max_norm = profile.max_norm};
  for (const std::uint32_t id : ids) columns.features.push_back({id});
  std::size_t next = 0;
  for (std::uint32_t j = 0; j < profile.sizes.size(); ++j) {
    ColumnSketch& sketch = columns.sketches.emplace_back(ColumnSketch{j});
    Moments entries;
    for (const std::size_t end = next + profile.sizes[j]; next < end; ++next) {
      sketch.values.push_back({profile.values[next], profile.shares[next]});
      if (profile.values[next] != 0.0F) entries.add(profile.values[next], profile.shares[next]);
      keep_extreme(columns.features[j].extreme, profile.values[next]);
    }
    // The shares are rounded, but a column without zeros must have the share 1.
    columns.entries.push_back(to_entry_stats(entries, measure_moments(sketch.values).weight()));
    columns.features[j].root_mean_square =
        to_finite_float(std::sqrt(columns.entries[j].mean_square()));
  }
  return columns;
}

/// Returns the expansion of the initial model, or null if it has none for the loss of the run.
const LossExpansion* find_expansion(const RunSpec& spec) {
  const LinearModel& model = spec.initial->model;
  const bool fits =
      model.loss == spec.settings.loss && model.intercept.empty() != spec.settings.bias;
  return model.state && fits ? &model.state->expansion : nullptr;
}

double compute_new_share(const RunSpec& spec) {
  const double weight = spec.constants.total_weight();
  return weight / (weight + spec.initial->weigh(weight));
}

/// Returns true if the residuals of the new rows alone may set the width of a robust loss.
bool can_revise_width(const RunSpec& spec) {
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

/// Returns the expansion of the initial model with its slopes, which the model may omit.
/// REQUIRES: `model` has a state.
LossExpansion restore_expansion(const LinearModel& model) {
  const TrainingState& state = *model.state;
  LossExpansion expansion = state.expansion;
  if (state.scales.empty()) return expansion;
  const std::size_t outputs = model.output_count();
  const auto rows = FeatureIndex::make_compact(model.feature).to_indices(state.features);
  expansion.slopes.resize(expansion.spreads.size());
  const std::vector<double>& penalty_scales = expansion.penalty_scales;
  const auto groups = model.recipe ? find_penalty_groups(*model.recipe, state.features)
                                   : std::vector<std::uint32_t>(rows.size());
  for (std::size_t j = 0; j < rows.size(); ++j) {
    if (rows[j] == FeatureIndex::kNoIndex) continue;
    const double scale = state.scales[std::min(j, state.scales.size() - 1)] *
                         (groups[j] < penalty_scales.size() ? penalty_scales[groups[j]] : 1.0);
    const double penalty = model.settings->lambda / (scale * scale * expansion.unit);
    for (std::size_t c = 0; c < outputs; ++c) {
      expansion.slopes[(j + 1) * outputs + c] =
          to_finite_float(-penalty * model.orientation() * model.weight[rows[j] * outputs + c]);
    }
  }
  return expansion;
}

/// Converts the `saved` expansion of the initial model to the run, whose targets have this `unit`.
void import_expansion(const LossExpansion& saved, const RunSpec& spec, double unit,
                      LaplacePrior& prior) {
  const RunConstants& constants = spec.constants;
  const LinearModel& model = spec.initial->model;
  const std::size_t outputs = constants.labels.output_count();
  const auto indices = FeatureIndex::make_compact(constants.feature_ids)
                           .to_indices(to_present_ids(model.state->features, model, spec.recipe));
  const double ratio = saved.unit / unit;
  prior.is_measured = true;
  prior.loss = ratio * ratio * saved.loss;
  prior.squared_slope = ratio * ratio * saved.squared_slope;
  std::vector<double> scales(saved.head_size);
  for (std::size_t from = 0; from < saved.slopes.size(); ++from) {
    std::size_t to = from;
    double scale = 1.0;
    if (from >= outputs) {
      const std::size_t j = indices[from / outputs - 1];
      if (j == FeatureIndex::kNoIndex) continue;
      to = (j + 1) * outputs + from % outputs;
      scale = constants.total_scale(j);
      prior.slopes.data()[to] = ratio * scale * saved.slopes[from];
      prior.centres.data()[to] = scale * (saved.centres[from] - constants.subtracted_mean(j));
    }
    prior.diagonal.data()[to] = std::pow(scale * saved.spreads[from], 2);
    if (from >= saved.head_size) continue;
    prior.head_index[to] = static_cast<int>(from);
    scales[from] = scale;
  }
  prior.head.resize(saved.head_size, saved.head_size);
  for (std::uint32_t a = 0; a < saved.head_size; ++a) {
    for (std::uint32_t b = 0; b < saved.head_size; ++b) {
      prior.head(b, a) = scales[a] * scales[b] * saved.head[packed_index(a, b)];
    }
  }
}

/// Sets the slopes and a least curvature of `prior`, for an initial model without an expansion.
void guess_expansion(const RunSpec& spec, const Problem& problem, LaplacePrior& prior) {
  const ObjectiveSettings old = spec.initial->model.settings.value_or(
      ObjectiveSettings{spec.settings.lambda, spec.settings.l1});
  const double scale = std::ldexp(1.0, spec.constants.scale_exponent);
  // A few new rows have no curvature in most directions, so rows of independent columns join them.
  constexpr double kAssumedRows = 100;
  const std::size_t outputs = problem.size.outputs;
  const double curvature =
      (is_regression(problem.loss) ? 1.0 : 0.25 / static_cast<double>(outputs)) * kAssumedRows /
      (kAssumedRows + static_cast<double>(problem.size.rows));
  std::fill_n(prior.diagonal.data(), outputs, curvature);
  for (std::size_t i = outputs; i < problem.size.parameters(); ++i) {
    const double w = prior.origin.data()[i];
    if (w == 0.0) continue;
    // The earlier rows have held the weight against the penalty, even if no new row has its
    // feature.
    const double penalty = scale *
                           (scale * old.lambda + old.l1 / problem.target.unit / std::abs(w)) /
                           problem.target.rate;
    prior.slopes.data()[i] = -penalty * w;
    prior.diagonal.data()[i] =
        penalty + curvature * std::pow(spec.constants.preconditioner[i / outputs - 1], 2);
  }
}

/// Returns Problem::scales for a run whose initial model has these `scales`.
///
/// A wide model gains features with each update, and cannot test whether a useless term has begun
/// to matter, as the calendar does after its first days. So the verdict of the earlier rows counts
/// only for their share. Test: test_daily_tables_are_as_good_as_all_at_once.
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

}  // namespace

DataProfile make_profile(const DataSummary& summary, const LabelEncoding& encoding) {
  const ColumnSummary& columns = summary.columns;
  const auto rows = static_cast<double>(columns.rows);
  DataProfile profile{rows, columns.total_weight(), static_cast<double>(columns.nonzeros) / rows,
                      columns.max_norm};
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
  // The rare features of text are not scaled.
  std::size_t count = columns.entries.size();
  while (count > kMaxSparseTableColumns && columns.entries[count - 1].share < kRareFraction) {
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
  const LinearModel& model = initial.model;
  TrainingState assumed;
  if (!model.state) {
    for (const FeatureSize& feature : new_rows.columns.features) {
      assumed.features.push_back(feature.id);
    }
    assumed.profile = make_profile(new_rows, {model.ascending_labels(), model.is_multilabel});
  }
  const TrainingState& state = model.state ? *model.state : assumed;
  const DataProfile& profile = state.profile;
  const double weight = initial.weigh(new_rows.columns.total_weight());
  const double rows =
      std::clamp(std::round(profile.rows * weight / profile.weight), 1.0, double{kMaxRunRows});
  const auto ids = model.state ? to_present_ids(state.features, model, recipe) : state.features;
  DataSummary summary{.columns = restore_columns(profile, ids),
                      .labels = {.is_multilabel = model.is_multilabel},
                      .array_columns = model.array_columns};
  ColumnSummary& columns = summary.columns;

  // The features of the model get the largest count, so that --min-count keeps them.
  if (model.state) {
    for (FeatureSize& feature : columns.features) feature.count = FeatureSize::kMaxCount;
  }
  // Each weight needs its feature. combine_columns() merges the duplicates.
  for (const std::uint32_t id : to_present_ids(model.feature, model, recipe)) {
    columns.features.push_back({.id = id, .count = FeatureSize::kMaxCount});
  }

  columns.rows = columns.sampled_rows = static_cast<std::uint64_t>(rows);
  columns.nonzeros = static_cast<std::uint64_t>(std::min(rows * profile.row_length, 0x1p62));
  columns.mean_weight = weight / rows;
  columns.scale_exponent = new_rows.columns.scale_exponent;
  for (std::size_t i = 0; i < profile.labels.size(); ++i) {
    if (model.is_regression()) {
      summary.labels.targets.push_back({profile.labels[i], rows * profile.label_shares[i]});
    } else {
      summary.labels.classes.push_back(
          {.label = profile.labels[i], .weight = weight * profile.label_shares[i]});
    }
  }
  return summary;
}

bool keeps_slopes(const RunSpec& spec) {
  return is_small_model(spec.layout().features(), spec.layout().outputs()) || spec.settings.l1 > 0;
}

TrainingState export_state(LossExpansion expansion, const RunSpec& spec) {
  const RunConstants& constants = spec.constants;
  std::vector<float> scales;
  if (!keeps_slopes(spec)) {
    scales = {1.0F};
    if (constants.is_standardized()) {
      const auto first = constants.feature_scale.begin();
      scales.assign(first, first + static_cast<std::ptrdiff_t>(constants.find_uniform_tail() + 1));
    }
  }
  const std::size_t outputs = constants.labels.output_count();
  std::vector<double> units(expansion.head_size, 1.0);
  for (std::size_t j = 0; j < constants.feature_ids.size(); ++j) {
    const double unit = 1.0 / constants.total_scale(j);
    for (std::size_t i = (j + 1) * outputs; i < (j + 2) * outputs; ++i) {
      if (scales.empty()) expansion.slopes[i] = to_finite_float(unit * expansion.slopes[i]);
      expansion.spreads[i] = to_finite_float(unit * expansion.spreads[i]);
      expansion.centres[i] =
          to_finite_float(unit * expansion.centres[i] + constants.subtracted_mean(j));
      if (i < units.size()) units[i] = unit;
    }
  }
  for (std::size_t a = 0; a < units.size(); ++a) {
    for (std::size_t b = 0; b <= a; ++b) expansion.head[packed_index(a, b)] *= units[a] * units[b];
  }
  return {constants.feature_ids, constants.profile,
          scale_loss(std::move(expansion), spec.target().rate), std::move(scales)};
}

bool can_revise_lambda(const RunSpec& spec) { return find_expansion(spec) != nullptr; }

Weights import_weights(const RunSpec& spec) {
  const LinearModel& model = spec.initial->model;
  const RunConstants& constants = spec.constants;
  const std::size_t outputs = model.output_count();
  Weights weights{std::vector<double>(spec.layout().sum_count()), model.intercept,
                  spec.target().unit};
  weights.bias.resize(outputs);
  weights.bias[0] = model.orientation() * weights.bias[0] - constants.labels.offset;
  const auto indices = FeatureIndex::make_compact(constants.feature_ids)
                           .to_indices(to_present_ids(model.feature, model, spec.recipe));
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
  for (std::uint32_t c = 0; c < weights.output_count(); ++c) {
    prior.origin[c] = (weights.bias[c] - centre) / unit;
  }
  prior.origin.tail(count) = Eigen::VectorXd::Map(weights.w.data(), count) / unit;
  if (const LossExpansion* saved = find_expansion(spec)) {
    import_expansion(scale_loss(restore_expansion(spec.initial->model), 1.0 / rate), spec, unit,
                     prior);
    problem.scales = inherit_penalty_scales(saved->penalty_scales, spec);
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

  const auto indices = FeatureIndex::make_compact(spec.constants.feature_ids)
                           .to_indices(to_present_ids(model.state->features, model, spec.recipe));
  std::vector<float> reordered(moments.features.size());
  for (std::size_t i = 0; i < earlier.features.size(); ++i) {
    if (indices[i] != FeatureIndex::kNoIndex) reordered[indices[i]] = earlier.features[i];
  }

  const auto mix = [share = compute_new_share(spec)](double before, double now) {
    return to_finite_float(std::lerp(before, now, share));
  };
  std::ranges::transform(reordered, moments.features, moments.features.begin(), mix);
  std::ranges::transform(earlier.pairs, moments.pairs, moments.pairs.begin(), mix);
}

}  // namespace hogwild::sgd
