#include "daemon/load/warm_start.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <expected>
#include <string_view>
#include <utility>

#include "daemon/load/input.hpp"
#include "daemon/os/exit_code.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/learn/losses/loss.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::daemon {
namespace {

std::unexpected<DataFailure> init_failure(int exit_code, std::string_view path,
                                          std::string_view reason) {
  return data_failure(exit_code, fmt::format("--init {}: {}", path, reason));
}

/// Gives `learn` the settings of `model` that the user has not given.
std::expected<void, std::string> keep_settings(const sgd::LinearModel& model,
                                               const ExplicitOptions& given, LearnOptions& learn) {
  if (!learn.settings.given_loss()) learn.settings.set_loss(model.loss);
  if (!learn.settings.threshold) learn.settings.threshold = model.threshold;
  if (!given.contains("bias")) learn.settings.bias = !model.intercept.empty();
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
  const auto has_knots = [](const sgd::Column& column) {
    return column.scale() && column.count_features().listed > 0;
  };
  if (recipe_options.has_splines && std::ranges::none_of(recipe->columns, has_knots))
    return "--splines";
  if (recipe_options.hash_bits != unset.hash_bits && recipe_options.hash_bits != recipe->hash_bits)
    return "--hash";
  if (recipe_options.ngrams != unset.ngrams && recipe_options.ngrams != recipe->ngrams)
    return "--ngrams";
  for (const sgd::DeclaredColumn& declared : recipe_options.columns) {
    const auto column = std::ranges::find(recipe->columns, declared.name, &sgd::Column::name);
    const bool is_known = column != recipe->columns.end();
    if (!declared.matches(is_known ? *column : sgd::Column())) return "--columns";
  }
  return {};
}

DataResult<JobInputs> load_job_inputs(LearnOptions& learn, const ExplicitOptions& given) {
  JobInputs inputs;
  inputs.was_train_present = is_input_present(learn.train);
  inputs.was_test_present = is_input_present(learn.test);
  if (!learn.recipe.empty()) {
    const auto recipe = read_with_retries([&] { return sgd::load_recipe(learn.recipe.string()); });
    if (!recipe) return bad_data(recipe.error());
    inputs.recipe = *recipe;
  }
  if (learn.init.empty()) return inputs;
  const std::string path = learn.init.string();
  if (learn.settings.solver == sgd::SolverKind::kSgd)
    return init_failure(kUsage, path, "--solver sgd would forget its rows; omit --solver");
  auto model = read_with_retries([&] { return sgd::load_model(path); });
  if (!model)
    return data_failure(to_exit_code(model.error()), "--init: " + model.error().message());
  const sgd::LossTraits& trained = sgd::traits(model->loss);
  if (const auto loss = learn.settings.given_loss();
      loss && sgd::traits(*loss).has_log_link() != trained.has_log_link()) {
    return init_failure(
        kBadData, path,
        fmt::format("its weights are for --loss {}; keep that loss, or train a new model",
                    sgd::to_string(model->loss)));
  }
  if (!learn.train.empty() && learn.label_kind() != sgd::LabelKind::kGuess &&
      model->is_regression() != sgd::is_regression(learn.label_kind())) {
    const auto is_similar = [&](const sgd::LossTraits& each) {
      return each.is_regression() && each.link == trained.link;
    };
    return init_failure(kBadData, path,
                        model->is_regression()
                            ? "it predicts numbers; use " + sgd::list_losses(is_similar)
                            : "it predicts classes; use a classification --loss, such as hinge");
  }
  if (const auto kept = keep_settings(*model, given, learn); !kept) {
    return init_failure(kBadData, path, kept.error());
  }
  if (!model->intercept.empty() && !learn.settings.bias)
    return init_failure(kUsage, path, "it has an intercept; add --bias");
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
  if (learn.forget) id += fmt::format(":{}", *learn.forget);
  inputs.initial = std::make_shared<const sgd::InitialModel>(
      sgd::InitialModel{std::move(*model), learn.forget.value_or(UINT64_MAX)});
  return inputs;
}

}  // namespace hogwild::daemon
