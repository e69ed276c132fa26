#include "sgd/job/earlier_rows.hpp"

#include <cmath>
#include <utility>

#include "sgd/model/initial_model.hpp"
#include "sgd/rows/training/feature_index.hpp"
#include "sgd/rows/training/feature_totals.hpp"
#include "sgd/rows/training/standardization.hpp"

namespace hogwild::sgd {
namespace {

float to_stored_share(double share) { return static_cast<float>(std::clamp(share, 0.0, 1.0)); }

/// Rebuilds the column statistics of the rows that an --init model was trained on. Its `profile`
/// has a sketch for each of the leading features among `ids`: a list of values, each with the
/// fraction of the rows that it represents.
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

/// Sets the counts in `columns` for the given number of `rows` like those of `profile`.
void set_row_count(const DataProfile& profile, double rows, ColumnSummary& columns) {
  rows = std::clamp(rows, 1.0, double{kMaxRunRows});
  columns.rows = columns.sampled_rows = static_cast<std::uint64_t>(rows);
  columns.nonzeros = static_cast<std::uint64_t>(std::min(rows * profile.row_length, 0x1p62));
}

/// Rebuilds the label statistics from the `profile` of `model`, for the given number of `rows` and
/// their `total_weight`.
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

  set_row_count(profile, rows, columns);
  columns.mean_weight = total_weight / rows;
  columns.scale_exponent = new_rows.columns.scale_exponent;
  return summary;
}

std::vector<std::uint32_t> to_present_ids(std::vector<std::uint32_t> features,
                                          const LinearModel& model, const SharedRecipe& recipe) {
  if (!model.recipe || !recipe) return features;
  return translate_features(std::move(features), *model.recipe, *recipe);
}

double measure_scale_growth(const RunSpec& spec) {
  // Only numeric rows with few features can be scaled either as a table or as text.
  const LinearModel& model = spec.initial->model;
  const bool is_matrix = !model.recipe || model.recipe->is_plain_matrix();
  if (!is_matrix || !model.state || model.state->features.size() > kMaxSparseTableColumns) {
    return 1.0;
  }

  // Repeat the standardization of the earlier rows.
  const DataProfile& profile = model.state->profile;
  ColumnSummary columns = restore_columns(profile, model.state->features);
  set_row_count(profile, profile.rows, columns);
  const Standardization earlier =
      fit_standardization(columns, {.has_intercept = !model.intercept.empty()});

  const RunConstants& constants = spec.constants;
  const auto indices = find_indices_in_run(model.state->features, spec);
  ValueSketch ratios;
  for (std::size_t i = 0; i < profile.sizes.size(); ++i) {
    if (indices[i] == FeatureIndex::kNoIndex) continue;
    const double before = earlier.changes_rows() ? earlier.factor[i] / earlier.common_factor : 1.0;
    const double now = constants.is_standardized() ? constants.feature_scale[indices[i]] : 1.0;
    if (std::isnormal(now / before)) ratios.push_back({now / before, 1.0});
  }
  return ratios.empty() ? 1.0 : find_weighted_median(ratios);
}

Array<std::uint32_t> find_indices_in_run(const std::vector<std::uint32_t>& features,
                                         const RunSpec& spec) {
  return FeatureIndex::make_compact(spec.constants.feature_ids)
      .to_indices(to_present_ids(features, spec.initial->model, spec.recipe));
}

const LossExpansion* find_expansion(const RunSpec& spec) {
  const LinearModel& model = spec.initial->model;
  const bool has_intercept = !model.intercept.empty();
  const bool has_same_form =
      model.loss == spec.settings.loss && has_intercept == spec.settings.bias;
  return model.state && has_same_form ? &model.state->expansion : nullptr;
}

double compute_new_share(const RunSpec& spec) {
  const double new_weight = spec.constants.total_weight();
  return new_weight / (new_weight + spec.initial->weigh(new_weight));
}

double compute_guessed_share(const RunSpec& spec) {
  if (!spec.initial) return 0.0;
  const double share_of_earlier_rows =
      find_expansion(spec) != nullptr ? spec.initial->model.state->guessed_share : 1.0;
  return share_of_earlier_rows * (1.0 - compute_new_share(spec));
}

bool can_revise_lambda(const RunSpec& spec) {
  // A guessed expansion holds the old weights in place, but it is no evidence about λ.
  const bool is_mostly_measured = compute_guessed_share(spec) <= 0.5;
  return find_expansion(spec) != nullptr && is_mostly_measured;
}

}  // namespace hogwild::sgd
