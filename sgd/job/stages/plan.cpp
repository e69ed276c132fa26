#include "sgd/job/stages/plan.hpp"

#include <algorithm>
#include <utility>

#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/job/data_summary.hpp"
#include "sgd/job/defaults.hpp"
#include "sgd/job/stages/pattern_rule.hpp"
#include "sgd/model/term_layout.hpp"

namespace hogwild::sgd {
namespace {

/// Marks the columns of `recipe` whose listed categories are not all among the `kept` features.
void note_dropped_categories(std::span<const std::uint32_t> kept, Recipe& recipe) {
  const TermLayout layout(recipe);
  std::vector<std::uint32_t> counts(recipe.columns.size());
  for (const std::uint32_t feature : kept) {
    if (feature < layout.features().first_cell) ++counts[layout.locate(feature).term];
  }

  for (std::size_t i = 0; i < counts.size(); ++i) {
    Column& column = recipe.columns[i];
    if (counts[i] < column.count_features().listed) column.note_dropped_categories();
  }
}

}  // namespace

std::expected<RunSpec, std::string> derive_spec(
    const RunSettings& settings, const LocalData& data,
    std::span<const std::shared_ptr<const DataSummary>> summaries) {
  // Add up the summaries. A copy of the recipe takes the ranges of values that any of them has
  // seen.
  const auto recipe = data.recipe ? std::make_shared<Recipe>(*data.recipe) : nullptr;
  std::vector<const DataSummary*> parts;
  std::uint64_t rows = 0;
  std::uint64_t nonzeros = 0;
  for (const auto& summary : summaries) {
    parts.push_back(summary.get());
    rows += summary->rows();
    nonzeros += summary->columns.nonzeros;
    if (recipe) widen_ranges(summary->ranges, *recipe);
  }

  auto constants =
      merge_summaries(parts, settings, recipe, data.label_kind(settings), data.initial.get());
  if (!constants) return std::unexpected(constants.error());
  if (recipe && constants->dropped.features > 0) {
    note_dropped_categories(constants->feature_ids, *recipe);
  }

  constants->files_id = data.files_id;
  for (SegmentSummary& segment : constants->segments) {
    segment.bytes = data.segment_bytes.at(segment.index);
  }

  // Count only the nonzeros that are trained on. The summaries include the features that
  // --min-count has dropped, and with --split also the held-out rows, which are taken to have the
  // mean length.
  nonzeros -= std::min(nonzeros, constants->dropped.nonzeros);
  const std::uint64_t held_out_rows = rows - constants->rows;
  nonzeros -= nonzeros / rows * held_out_rows;

  RunSpec spec{.settings = settings,
               .constants = std::move(*constants),
               .initial_members = {},
               .recipe = recipe,
               .feature_names = data.names,
               .initial = data.initial,
               .nonzeros = nonzeros,
               .update_test = data.update_test};

  // Choose the pairs of a feature and a class that get a weight.
  if (const auto pairs = combine_class_pairs(parts)) {
    spec.constants.pattern = choose_pattern(spec, *pairs);
  }
  if (auto valid = validate_model_size(spec); !valid) return std::unexpected(valid.error());

  // Complete the settings that depend on the labels.
  const LabelEncoding& labels = spec.constants.labels;
  spec.settings.positive =
      labels.is_binary() ? format_label(labels.labels[spec.constants.positive]) : "";
  if (data.guesses_task) spec.settings.loss = default_loss(spec.constants.labels.is_regression());
  return spec;
}

std::expected<RunSpec, std::string> plan_job(RunSpec spec) {
  spec.settings.recipe = hash_recipe(spec.recipe);
  apply_defaults(spec);
  if (auto valid = validate_run_spec(spec); !valid) return std::unexpected(valid.error());
  return spec;
}

}  // namespace hogwild::sgd
