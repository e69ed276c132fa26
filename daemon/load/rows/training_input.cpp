#include "daemon/load/rows/training_input.hpp"

#include <utility>
#include <vector>

#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/job/data_summary.hpp"

namespace hogwild::daemon {

DataResult<void> validate_before_reading(sgd::Source& source, const LoadOptions& options,
                                         TestInput& test) {
  const sgd::SharedRecipe& recipe = source.findings().recipe;
  const auto valid =
      sgd::validate_settings(options.settings, recipe, source.findings().may_gain_tags);
  if (!valid) return data_failure(kBadData, valid.error());
  return test.validate_header(recipe, source);
}

void record_recipe(const sgd::SourceFindings& findings, const LoadOptions& options,
                   sgd::LocalData& description) {
  description.has_train = true;

  // Rows that are converted already do not show which dates and categories they had, so their
  // recipe must not clamp or drop any.
  description.recipe =
      findings.recipe ? findings.recipe : sgd::copy_without_ranges(options.given_recipe());

  // Named classes and fastText's labels decide the task, unless the recipe is still being fitted.
  const sgd::SharedRecipe& recipe = description.recipe;
  const bool has_classes =
      recipe && (!recipe->classes.empty() || recipe->is_fasttext) && !findings.fitter;
  description.guesses_task =
      options.learn.job.label_kind() == sgd::LabelKind::kGuess && !has_classes;
  description.loss = description.guesses_task ? std::nullopt : std::optional(options.settings.loss);
}

DataResult<void> record_summary(sgd::DataSummary summary, const LoadOptions& options,
                                sgd::LocalData& description) {
  const sgd::RunSettings& settings = options.settings;
  if (const auto valid = sgd::validate_declared_labels(summary.labels, settings.labels); !valid) {
    return data_failure(kBadData, options.learn.train + " has " + valid.error());
  }

  // A cluster whose merged labels are invalid waits for more shards, which cannot cure rates.
  const bool infers_classes = sgd::to_label_kind(description.loss) == sgd::LabelKind::kClasses &&
                              settings.labels.empty() && settings.init.empty();
  if (infers_classes && !summary.labels.is_multilabel) {
    std::vector<float> classes;
    for (const sgd::ClassCount& count : summary.labels.classes) {
      classes.push_back(static_cast<float>(count.label));
    }
    if (const auto valid = sgd::reject_rates(classes); !valid) {
      return bad_data({.file = options.learn.train, .reason = valid.error()});
    }
  }

  if (description.recipe) summary.ranges = sgd::list_ranges(*description.recipe);
  summary.test_fingerprint = description.test_fingerprint;
  description.summary = std::make_shared<const sgd::DataSummary>(std::move(summary));
  return {};
}

DataResult<void> validate_row_count(const sgd::TrainingRows& rows, const sgd::RunSpec& spec,
                                    const std::string& name) {
  if (rows.row_count() == spec.constants.rows) return {};
  return bad_data({.file = name, .reason = "contains rows that differ from the run's data"});
}

}  // namespace hogwild::daemon
