#include "daemon/load/warm_start.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <expected>
#include <numeric>
#include <set>
#include <string_view>
#include <utility>

#include "daemon/load/input.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/permissions/output_access.hpp"
#include "sgd/input/data_source.hpp"
#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/input/table/stats/table_stats.hpp"
#include "sgd/learn/losses/loss.hpp"
#include "sgd/model/initial_model.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/model/positive_class.hpp"

namespace hogwild::daemon {
namespace {

std::unexpected<DataFailure> init_failure(int exit_code, std::string_view path,
                                          std::string_view reason) {
  return data_failure(exit_code, fmt::format("--init {}: {}", path, reason));
}

/// Returns the `given` options of a run with --init, completed by those with which its `model` was
/// trained. Returns a message if the model's class weights are invalid.
std::expected<sgd::JobOptions, std::string> continue_options(const sgd::JobOptions& given,
                                                             const sgd::LinearModel& model) {
  sgd::JobOptions kept{
      .loss = model.loss, .bias = !model.intercept.empty(), .threshold = model.threshold};
  if (!model.is_regression()) kept.labels = model.ascending_labels();

  // A guessed class must not pass for a given one. The run takes it from the model instead.
  if (model.is_binary() && !model.is_positive_guessed) {
    const std::vector<std::string> names = sgd::list_class_names(model.recipe);
    kept.positive = sgd::format_label(model.labels[0], names);
    // The threshold is a probability of the positive class, so it flips if --positive swaps the
    // classes.
    const bool swaps_classes =
        given.positive && sgd::is_label(*given.positive, model.labels[1], names);
    if (kept.threshold && swaps_classes) {
      kept.threshold = sgd::complement_threshold(*kept.threshold);
    }
  }

  if (const auto& settings = model.settings) {
    // In older models, --l1 set the automatic λ to 0. Such a model remains a lasso.
    const bool is_lasso = settings->l1 > 0 && settings->lambda == 0;
    if (!settings->is_lambda_automatic || is_lasso) kept.lambda = {settings->lambda};
    kept.l1 = settings->l1;
    auto class_weights = sgd::ClassWeightSetting::parse(settings->class_weight);
    if (!class_weights) return std::unexpected(class_weights.error());
    if (!class_weights->empty()) kept.class_weight = std::move(*class_weights);
  }
  return given.or_else(kept);
}

/// Checks that --labels, if `given`, lists exactly the classes of a model or a recipe, which have
/// the ascending `labels` and the `names`. Another list would number the classes differently.
std::expected<void, std::string> validate_listed_classes(const sgd::JobOptions& given,
                                                         std::span<const float> labels,
                                                         std::span<const std::string> names) {
  if (!given.labels) return {};

  std::vector<std::string> listed;
  for (const float label : *given.labels) {
    listed.push_back(sgd::format_label(label, given.table.classes));
  }
  std::vector<std::string> known;
  for (const float label : labels) known.push_back(sgd::format_label(label, names));

  const std::set<std::string, sgd::KeyLess> listed_keys(listed.begin(), listed.end());
  const auto is_listed = [&](const std::string& name) { return listed_keys.contains(name); };
  if (listed.size() == known.size() && std::ranges::all_of(known, is_listed)) return {};
  return std::unexpected(fmt::format("it has the classes {}, but --labels lists {}; omit --labels",
                                     sgd::format_name_list(known), sgd::format_name_list(listed)));
}

/// Checks that the job of `learn` can continue from its --init `model`.
DataResult<void> validate_init_model(const sgd::LinearModel& model, const LearnOptions& learn) {
  const std::string path = learn.init.string();
  const sgd::JobOptions& given = learn.job;
  const sgd::LossTraits& trained = sgd::traits(model.loss);

  // The loss may change, as long as the scores keep their meaning.
  if (given.loss && sgd::traits(*given.loss).has_log_link() != trained.has_log_link()) {
    return init_failure(
        kBadData, path,
        fmt::format("the model was trained with --loss {}; keep that loss, or train a new model",
                    sgd::to_string(model.loss)));
  }

  const bool changes_task = given.label_kind() != sgd::LabelKind::kGuess &&
                            model.is_regression() != sgd::is_regression(given.label_kind());
  if (!learn.train.empty() && changes_task) {
    const auto is_similar = [&](const sgd::LossTraits& each) {
      return each.is_regression() && each.link == trained.link;
    };
    return init_failure(
        kBadData, path,
        model.is_regression()
            ? "the model predicts numbers; use " + sgd::list_losses(is_similar)
            : "the model predicts classes; use a classification --loss, such as hinge");
  }

  if (!model.is_regression()) {
    const auto valid = validate_listed_classes(given, model.ascending_labels(),
                                               sgd::list_class_names(model.recipe));
    if (!valid) return init_failure(kBadData, path, valid.error());
  }

  if (!model.intercept.empty() && given.bias == false) {
    return init_failure(kUsage, path, "the model has an intercept; add --bias");
  }

  // The weights are valid only for features that are scaled and numbered by the same recipe.
  const sgd::Job of_model{.options = {.table = {.recipe = model.recipe}}};
  if (const auto conflict = sgd::find_conflict({.options = given}, of_model)) {
    return init_failure(
        kUsage, path,
        fmt::format(
            "the model was trained with a different {0}; omit {0} to use the model's setting",
            conflict->option));
  }
  return {};
}

/// Returns the format of the inputs of `learn`, if it follows only from its --init `model`. With
/// --recipe, the user states that they have been converted to numbers.
std::optional<sgd::InputFormat> find_implied_format(const sgd::LinearModel& model,
                                                    const LearnOptions& learn) {
  if (learn.job.table.format || !learn.recipe.empty()) return std::nullopt;
  const std::string test = learn.job.holdout ? "" : learn.test;
  const std::optional<sgd::InputFormat> format = model.input().format;

  if (format == sgd::InputFormat::kTable && sgd::needs_table_format(learn.train, test)) {
    return format;
  }
  const bool are_lines = format == sgd::InputFormat::kText && may_be_lines_of_text(learn.train) &&
                         (test.empty() || may_be_lines_of_text(test));
  return are_lines ? format : std::nullopt;
}

}  // namespace

DataResult<JobInputs> load_job_inputs(LearnOptions& learn, bool defines_job) {
  sgd::JobOptions& job = learn.job;
  JobInputs inputs;
  inputs.was_train_present = is_input_present(learn.train);
  inputs.was_test_present = is_input_present(learn.test);

  if (!learn.recipe.empty()) {
    const auto recipe = read_with_retries([&] { return sgd::load_recipe(learn.recipe.string()); });
    if (!recipe) return bad_data(recipe.error());
    record_input_file(learn.recipe);
    job.table.recipe = *recipe;

    const std::vector<std::string>& names = job.table.recipe->classes;
    std::vector<float> labels(names.size());
    std::iota(labels.begin(), labels.end(), 1.0F);
    if (const auto valid = validate_listed_classes(job, labels, names); !valid && !names.empty()) {
      return data_failure(kBadData,
                          fmt::format("--recipe {}: {}", learn.recipe.string(), valid.error()));
    }
  }
  if (learn.init.empty()) return inputs;

  // Load the --init model, and check that this job can continue from it.
  const std::string path = learn.init.string();
  if (job.solver == sgd::SolverKind::kSgd) {
    return init_failure(
        kUsage, path,
        "--solver sgd would make the model forget its earlier training rows; omit --solver");
  }
  auto model = read_with_retries([&] { return sgd::load_model(path); });
  if (!model) {
    return data_failure(to_exit_code(model.error()), "--init: " + model.error().message());
  }
  record_input_file(learn.init);
  if (const auto valid = validate_init_model(*model, learn); !valid) {
    return std::unexpected(valid.error());
  }

  // Options that the user omitted default to the model's values. This applies only if this command
  // line defines the job; a node that merely joins a cluster gets them from the cluster.
  auto continued = continue_options(job, *model);
  if (!continued) return init_failure(kBadData, path, continued.error());
  if (defines_job) job = std::move(*continued);
  if (const auto format = find_implied_format(*model, learn)) job.table.format = format;
  // Prefer the model's recipe even to an equal --recipe, which may not include the value ranges.
  if (model->recipe) job.table.recipe = model->recipe;
  job.init = sgd::compute_model_digest(sgd::serialize_model(*model));

  inputs.initial = std::make_shared<const sgd::InitialModel>(
      sgd::InitialModel{std::move(*model), job.forget.value_or(UINT64_MAX)});
  return inputs;
}

}  // namespace hogwild::daemon
