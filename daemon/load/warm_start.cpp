#include "daemon/load/warm_start.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <iterator>
#include <limits>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "daemon/os/exit_code.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/job/defaults.hpp"
#include "sgd/job/initial_gradients.hpp"
#include "sgd/learn/metrics/evaluate.hpp"
#include "sgd/learn/rule/loss.hpp"
#include "sgd/learn/workers/worker.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::daemon {
namespace {

std::unexpected<DataFailure> init_failure(int exit_code, std::string_view path,
                                          std::string_view reason) {
  return data_failure(exit_code, fmt::format("--init {}: {}", path, reason));
}

std::string format_labels(const std::vector<float>& labels) {
  constexpr std::size_t kMaxListedLabels = 8;
  std::string text;
  for (std::size_t i = 0; i < std::min(kMaxListedLabels, labels.size()); ++i) {
    text += (i > 0 ? ", " : "") + sgd::format_label(labels[i]);
  }
  return text + (labels.size() > kMaxListedLabels ? ", …" : "");
}

/// Calls `visit(index, position)` for each feature of the run whose id is in the sorted list
/// `features`. `index` is the run's feature index, and `position` is the position in the list.
template <class Visit>
void for_each_common_feature(const sgd::RunConstants& constants,
                             const std::vector<std::uint32_t>& features, const Visit& visit) {
  for (std::size_t index = 0; index < constants.feature_ids.size(); ++index) {
    const auto found = std::ranges::lower_bound(features, constants.feature_ids[index]);
    if (found == features.end() || *found != constants.feature_ids[index]) continue;
    visit(index, static_cast<std::size_t>(found - features.begin()));
  }
}

/// Returns true if `weights` have more than twice the loss of a constant prediction on the first
/// 100 rows. Returns false if there are fewer rows.
bool is_worse_than_baseline(const sgd::Weights& weights, const sgd::UpdateRule& rule,
                            const sgd::TrainingRows& rows) {
  constexpr std::uint64_t kSampleRows = 100;
  if (rows.row_count() < kSampleRows) return false;
  const auto sample_loss = [&](const sgd::Weights& model) {
    return sgd::sum_metrics(model, rows, {0, kSampleRows}, {rule.loss}).loss;
  };
  return sample_loss(weights) >
         2 * sample_loss({.w = std::vector<double>(weights.w.size()),
                          .bias = std::vector<double>(weights.output_count(), rule.target.centre)});
}

/// Converts the `state` saved by --keep-state to the run's feature order and units, and stores it
/// in `start`.
void import_training_state(const sgd::TrainingState& state, const sgd::RunConstants& constants,
                           sgd::InitialWeights& start) {
  if (state.feature.empty()) return;
  const std::size_t outputs = state.subgradient.empty() ? 0 : constants.labels.output_count();
  start.preconditioner.resize(constants.preconditioner.size());
  start.weights.subgradient.resize(constants.preconditioner.size() * outputs);
  for_each_common_feature(constants, state.feature, [&](std::size_t index, std::size_t position) {
    start.preconditioner[index] = sgd::TrainingState::to_scale(
        static_cast<double>(state.scale[position]) * constants.total_scale(index));
    for (std::size_t c = 0; c < outputs; ++c) {
      start.weights.subgradient[index * outputs + c] = state.subgradient[position * outputs + c];
    }
  });
}

/// Gives `learn` the settings of `model` that the user has not given.
std::expected<void, std::string> keep_settings(const sgd::LinearModel& model,
                                               const ExplicitOptions& given, LearnOptions& learn) {
  if (!learn.settings.given_loss()) learn.settings.set_loss(model.loss);
  if (!learn.settings.threshold) learn.settings.threshold = model.threshold;
  if (!given.contains("bias")) learn.settings.bias = !model.intercept.empty();
  if (!given.contains("keep-state")) learn.settings.keeps_state = !model.state.feature.empty();
  if (!model.settings) return {};
  if (!given.contains("lambda") && !model.settings->is_lambda_automatic) {
    learn.settings.lambda = model.settings->lambda;
  }
  if (!given.contains("l1")) learn.settings.l1 = model.settings->l1;
  if (!learn.settings.class_weight.empty()) return {};
  auto weights = sgd::ClassWeightSetting::parse(model.settings->class_weight);
  if (!weights) return std::unexpected(weights.error());
  learn.settings.class_weight = std::move(*weights);
  return {};
}

}  // namespace

std::string_view find_conflicting_option(const sgd::SharedRecipe& recipe,
                                         const sgd::SharedRecipe& given,
                                         const LearnOptions& learn) {
  if (given) return sgd::hash_recipe(given) == sgd::hash_recipe(recipe) ? "" : "--recipe";
  const sgd::RecipeOptions& recipe_options = learn.recipe_options;
  const sgd::RecipeOptions unset;
  const bool is_last =
      recipe_options.label_column == "last" && recipe->label_position == recipe->columns.size();
  if (!recipe_options.label_column.empty() && recipe_options.label_column != recipe->label_column &&
      !is_last)
    return "--label";
  for (const std::string& cross : recipe_options.crosses) {
    const auto is_it = [&](auto pair) {
      return cross == recipe->columns[pair.first].name + ':' + recipe->columns[pair.second].name;
    };
    if (std::ranges::none_of(recipe->crosses, is_it)) return "--cross";
  }
  const auto has_knots = [](const sgd::RecipeColumn& column) { return !column.knots.empty(); };
  if (recipe_options.has_splines && std::ranges::none_of(recipe->columns, has_knots))
    return "--splines";
  if (recipe_options.hash_bits != unset.hash_bits && recipe_options.hash_bits != recipe->hash_bits)
    return "--hash";
  if (recipe_options.ngrams != unset.ngrams && recipe_options.ngrams != recipe->ngrams)
    return "--ngrams";
  for (const sgd::DeclaredColumn& declared : recipe_options.columns) {
    const auto column = std::ranges::find(recipe->columns, declared.name, &sgd::RecipeColumn::name);
    const bool is_known = column != recipe->columns.end();
    if (!declared.matches(is_known ? *column : sgd::RecipeColumn())) return "--columns";
  }
  return {};
}

DataResult<JobInputs> load_job_inputs(LearnOptions& learn, const ExplicitOptions& given) {
  JobInputs inputs;
  if (!learn.recipe.empty()) {
    const auto recipe = sgd::load_recipe(learn.recipe.string());
    if (!recipe) return bad_data(recipe.error());
    inputs.recipe = *recipe;
  }
  if (learn.init.empty()) return inputs;
  const std::string path = learn.init.string();
  auto model = sgd::load_model(path);
  if (!model) return data_failure(kBadData, "--init: " + model.error().message());
  if (!learn.train.empty() && learn.label_kind() != sgd::LabelKind::kGuess &&
      model->is_regression() != (learn.label_kind() == sgd::LabelKind::kRegression)) {
    return init_failure(kBadData, path,
                        model->is_regression()
                            ? "it predicts numbers; use --loss squared or --loss huber"
                            : "it predicts classes; use a classification --loss, such as hinge");
  }
  if (const auto kept = keep_settings(*model, given, learn); !kept) {
    return init_failure(kBadData, path, kept.error());
  }
  // The weights are valid only for features that are scaled and numbered by the same recipe.
  if (model->recipe) {
    if (const auto option = find_conflicting_option(model->recipe, inputs.recipe, learn);
        !option.empty()) {
      return init_failure(
          kUsage, path,
          fmt::format("it was trained with another {0}; omit {0} to use the model's", option));
    }
    if (!inputs.recipe) inputs.recipe = model->recipe;
  }
  if (learn.settings.labels.empty()) learn.settings.labels = model->ascending_labels();
  std::string& id = learn.settings.init = sgd::compute_model_digest(sgd::serialize_model(*model));
  if (learn.forget)
    model->rows = std::min(*learn.forget, model->rows > 0 ? model->rows : *learn.forget);
  if (model->rows > 0 || learn.forget) id += fmt::format(":{}", model->rows);
  inputs.initial = std::make_shared<const WarmStartModel>(WarmStartModel{path, std::move(*model)});
  return inputs;
}

void add_to_summary(const sgd::LinearModel& model, sgd::DataSummary& summary) {
  std::vector<std::uint32_t> ids;
  for (const sgd::FeatureSize& feature : summary.columns.features) ids.push_back(feature.id);
  const auto present = sgd::FeatureIndex::from_features(std::exchange(ids, {}));
  std::ranges::set_union(model.feature, model.state.feature, std::back_inserter(ids));
  for (const std::uint32_t id : ids) {
    if (present.to_index(id) == sgd::FeatureIndex::kNoIndex)
      summary.columns.features.push_back({id});
  }
  if (summary.array_columns == 0) summary.array_columns = model.array_columns;
  summary.labels.prior_offset = model.find_label_offset();
}

DataResult<WarmStart> prepare_warm_start(const WarmStartModel& initial, sgd::RunSpec spec,
                                         const sgd::TrainingRows& rows) {
  const sgd::LinearModel& model = initial.model;
  const sgd::RunSettings& settings = spec.settings;
  if (settings.lambda == sgd::kAutomaticLambda) spec.settings.lambda = sgd::default_lambda(spec);
  const sgd::RunConstants& constants = spec.constants;
  const sgd::UpdateRule rule = spec.rule();
  if (model.is_multilabel != constants.labels.is_multilabel ||
      model.ascending_labels() != constants.labels.labels) {
    return init_failure(
        kBadData, initial.path,
        fmt::format("the model has the labels {}, but the training rows have {}; they "
                    "must be the same",
                    format_labels(model.labels), format_labels(constants.labels.labels)));
  }
  if (!model.intercept.empty() && !settings.bias) {
    return init_failure(kUsage, initial.path, "it has an intercept; add --bias");
  }

  const std::size_t outputs = model.output_count();
  sgd::Weights weights{.w = std::vector<double>(constants.preconditioner.size() * outputs),
                       .bias = std::vector<double>(outputs)};
  for_each_common_feature(constants, model.feature, [&](std::size_t index, std::size_t position) {
    for (std::size_t c = 0; c < outputs; ++c) {
      const double w = model.weight[position * outputs + c];
      weights.w[index * outputs + c] = w / constants.total_scale(index);
      weights.bias[c] += w * constants.subtracted_mean(index);
    }
  });
  for (std::size_t c = 0; c < outputs && !model.intercept.empty(); ++c) {
    weights.bias[c] += model.intercept[c] - constants.labels.offset;
  }

  std::string warning;
  if (is_worse_than_baseline(weights, rule, rows)) {
    warning =
        "the model of --init is worse on these rows than no model; if columns or labels have "
        "changed, train on all files again, or use --forget";
  }
  sgd::InitialWeights start{std::move(weights), {}};
  if (model.settings && model.settings->is_lambda_automatic) start.lambda = model.settings->lambda;
  import_training_state(model.state, constants, start);
  spec.prior_preconditioner = start.preconditioner;
  start.mean_squared_gradient = sgd::compute_squared_slopes(start.weights, spec, rows);
  if (!sgd::make_initial_sums(start, spec.rule())) {
    return init_failure(kBadData, initial.path,
                        "its weights are too large to continue training; use a model that was "
                        "trained on similar rows");
  }
  return WarmStart{std::make_shared<const sgd::InitialWeights>(std::move(start)), warning};
}

}  // namespace hogwild::daemon
