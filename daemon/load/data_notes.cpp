#include "daemon/load/data_notes.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <optional>
#include <utility>

#include "daemon/options/feature_options.hpp"
#include "sgd/job/advice/advice.hpp"
#include "sgd/model/incomplete_model.hpp"
#include "sgd/model/initial_model.hpp"

namespace hogwild::daemon {
namespace {

/// Returns a note on how the labels of `spec` were interpreted, if that was a guess or looks like a
/// mistake. The note names the option that changes it.
std::optional<std::string> describe_task(const sgd::RunSpec& spec, bool is_loss_given) {
  const sgd::LabelEncoding& labels = spec.constants.labels;
  const bool has_numbered_classes = labels.output_count() > 1 && !labels.is_multilabel &&
                                    sgd::list_class_names(spec.recipe).empty();
  const auto has_fraction = [](float label) { return label != std::nearbyint(label); };
  if (has_numbered_classes &&
      (!is_loss_given || std::ranges::any_of(labels.labels, has_fraction))) {
    return fmt::format(
        "the labels have {} distinct numeric values, and each is treated as a class; use --loss "
        "squared "
        "to predict numbers, or --loss poisson to predict counts",
        labels.labels.size());
  }

  if (is_loss_given) return std::nullopt;
  if (labels.is_multilabel) {
    return "the labels are tags, so each gets a logistic regression; use --loss to choose another "
           "model";
  }
  if (!labels.is_regression()) {
    return "the labels are classes, so this is a logistic regression; use --loss to choose another "
           "model";
  }

  return "the labels are many different numbers, so this is a regression with the squared loss. "
         "You "
         "can also use --loss poisson for counts, prices and amounts, or --loss logistic for "
         "classes";
}

}  // namespace

std::vector<std::string> LoadNotes::list_warnings() const {
  std::vector<std::string> texts;
  for (const SensitiveText& warning : shown_warnings) texts.push_back(warning.text);
  for (const SensitiveText& warning : warnings) texts.push_back(warning.text);
  if (!feature_warning.text.empty()) texts.push_back(feature_warning.text);
  return texts;
}

void LoadNotes::add(const std::vector<DataNote>& notes) {
  for (const DataNote& note : notes) {
    lines.emplace_back(note.text);
    if (note.is_warning) warnings.emplace_back(note.text);
  }
}

void LoadNotes::add_warning(const std::string& text) { add({{.text = text, .is_warning = true}}); }

void LoadNotes::add_suspicious_value(const std::string& text) {
  add_warning(text);
  suspicious_values.emplace_back(text);
}

void LoadNotes::take_columns(sgd::SourceFindings& findings, sgd::ProgressMeter* progress) {
  for (const std::string& line : std::exchange(findings.summary, {})) {
    if (progress == nullptr || progress->claim_note(line)) lines.emplace_back(line);
  }
}

void LoadNotes::take_warnings(sgd::SourceFindings& findings) {
  for (const std::string& line : std::exchange(findings.warnings, {})) add_warning(line);
  for (const std::string& line : std::exchange(findings.suspicious_values, {})) {
    add_suspicious_value(line);
  }
}

void LoadNotes::take_all(sgd::SourceFindings& findings, sgd::ProgressMeter* progress) {
  const bool has_new_recipe = !findings.summary.empty();
  take_columns(findings, progress);
  if (has_new_recipe) add(list_notes_on_features(*findings.recipe));
  take_warnings(findings);
}

std::vector<DataNote> list_notes_on_features(const sgd::Recipe& recipe) {
  if (recipe.has_auto_features) return {{.text = describe_chosen_features(recipe)}};

  // Each new feature has a weight for each class, so with more classes, the option takes gigabytes.
  constexpr std::size_t kMaxClasses = 100;
  const bool has_inputs =
      std::ranges::any_of(recipe.columns, &sgd::ColumnTraits::is_input, &sgd::Column::traits);
  if (!has_inputs || !list_feature_options(recipe).empty() || recipe.classes.size() > kMaxClasses) {
    return {};
  }
  return {{.text = "--auto-features often finds a better model, but takes longer"}};
}

std::vector<DataNote> list_notes_on_run(const sgd::RunSpec& spec, const sgd::TableOptions& table) {
  std::vector<DataNote> notes;
  if (spec.constants.is_task_unclear && spec.constants.labels.is_regression()) {
    notes.push_back({.text = "the data do not show whether the labels are quantities or the codes "
                             "of classes, so this is a regression. Use --loss logistic for "
                             "classes, or --loss squared for quantities",
                     .is_warning = true});
  } else if (const auto task = describe_task(spec, !spec.settings.is_loss_automatic)) {
    notes.push_back({*task});
  }

  // The second class is positive by default. If the first is, and neither --positive nor the names
  // of the classes have chosen it, then it was chosen for being rarer.
  const std::vector<std::string> classes = sgd::list_class_names(spec.recipe);
  const bool is_new_guess = spec.constants.is_positive_guessed && spec.settings.init.empty();
  if (is_new_guess && spec.constants.positive == 0 && !classes.empty()) {
    notes.push_back(
        {fmt::format("\"{}\" is the positive class, because it is rarer; use --positive to choose "
                     "the other class",
                     classes[0])});
  }

  if (const auto hint = sgd::suggest_min_count(spec)) {
    notes.push_back({.text = *hint, .is_warning = true});
  }

  // A given recipe fixes the number of bits. A user who has lowered it wants a small model.
  const bool is_recipe_given = table.recipe || spec.initial;
  if (const auto hint = is_recipe_given ? std::nullopt : sgd::suggest_more_hash_bits(spec)) {
    notes.push_back(
        {.text = *hint, .is_warning = spec.recipe->hash_bits >= sgd::RecipeOptions().hash_bits});
  }

  if (spec.initial && !spec.initial->model.shortfall.empty()) {
    notes.push_back({.text = "--init: " + sgd::describe_incomplete_model(spec.initial->model),
                     .is_warning = true});
  }
  if (spec.initial && !spec.initial->model.state) {
    notes.push_back({.text = "the --init model has no summary of its training rows, so those rows "
                             "are assumed to resemble the new rows. This happens if the model was "
                             "exported, or trained without exact passes",
                     .is_warning = true});
  }
  return notes;
}

std::vector<DataNote> list_notes_on_split(const sgd::RunSpec& spec, bool can_divide) {
  if (spec.settings.is_split && can_divide) {
    return {{.text = "--split: each node reads all rows, because the run in --state began so"}};
  }
  if (spec.settings.is_split) {
    return {{.text = "--split: each node reads all rows, because the data is not in regular files "
                     "or is spread over too many files; see hogwild data convert"}};
  }

  constexpr std::uint64_t kManyValues = 10'000'000;  // Parsing them takes about a second.
  if (spec.settings.expect <= 1 || spec.nonzeros < kManyValues || !can_divide) return {};
  return {{.text = "each node reads all rows; with --split, each node would read and keep only its "
                   "own part"}};
}

}  // namespace hogwild::daemon
