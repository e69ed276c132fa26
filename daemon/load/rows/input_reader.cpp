#include "daemon/load/rows/input_reader.hpp"

#include <utility>

namespace hogwild::daemon {

InputReader::InputReader(sgd::DataSplit split, const LoadOptions& options,
                         const MemoryBudget& budget)
    : split_(split),
      options_(options),
      budget_(budget),
      located_{.source = {},
               .was_present = is_train() ? options.inputs.was_train_present
                                         : options.inputs.was_test_present} {}

DataResult<void> InputReader::locate() {
  const LearnOptions& learn = options_.learn;
  auto input = locate_input(is_train() ? learn.train : learn.test, learn.job.table.format, split_,
                            located_.was_present, options_.handlers);
  if (!input) return std::unexpected(input.error());
  located_ = std::move(*input);
  if (!is_train()) sgd::inherit_topic(learn.train, located_.source);
  return {};
}

sgd::SourceOptions InputReader::make_options(sgd::SharedRecipe recipe,
                                             sgd::Extension extension) const {
  sgd::SourceOptions source_options{
      .recipe = std::move(recipe),
      .fitting = sgd::resolve_recipe_options(options_.learn.job),
      .use = is_train() ? sgd::TableUse::kTrain : sgd::TableUse::kTest,
      .threads = options_.learn.threads,
      .storage = budget_.limits(),
      .progress = options_.context.progress};
  source_options.fitting.holdout = options_.holdout();
  source_options.fitting.memory_bytes = budget_.initial_bytes() / options_.count_trainers();
  const std::optional<SavedReading>& saved = options_.inputs.saved;
  source_options.fitting.keeps_literal_classes = saved && saved->has_literal_classes();

  if (is_train()) source_options.fitted_recipe = options_.saved_recipe();
  if (is_train() && options_.learn.job.init) {
    source_options.initial_recipe = options_.given_recipe();
    source_options.extension = extension;

    // This pointer to the recipe shares the whole model, and so keeps its features alive.
    const auto& initial = options_.inputs.initial;
    if (initial && initial->model.recipe) {
      source_options.initial_recipe = sgd::SharedRecipe(initial, initial->model.recipe.get());
      source_options.model_features = initial->model.feature;
    }
  }
  return source_options;
}

DataResult<std::unique_ptr<sgd::Source>> InputReader::open(
    const sgd::SourceOptions& source_options, const std::optional<sgd::InputSchema>& trained) {
  if (const auto found = locate(); !found) return std::unexpected(found.error());

  // Only the first training rows of a model may fit a recipe. If any other table comes without a
  // recipe, the model's rows were numeric, and validate_input() explains the mismatch.
  const sgd::DataSource& input = located_.source;
  const bool may_fit_recipe = is_train() && !trained;
  if (input.kind == sgd::DataSource::Kind::kTableOrText && !source_options.recipe &&
      !may_fit_recipe) {
    const auto mismatch = sgd::validate_input(trained.value_or(sgd::InputSchema()), {input.format});
    return bad_data({.file = input.path, .reason = mismatch.error()});
  }

  sgd::begin_stage(options_.context.progress, sgd::JobStage::kExamining);
  auto source = open_input(located_, source_options, options_.handlers);
  if (!source) return explain(source.error());
  located_.was_present = true;
  return std::move(*source);
}

DataResult<InputRows> InputReader::read(std::unique_ptr<sgd::Source> source) const {
  const LoadContext& context = options_.context;
  auto batches = sgd::read_all_rows(*source, located_.source.path, budget_.make_store(split_),
                                    {.threads = options_.learn.threads,
                                     .progress = context.progress,
                                     .hashes_rows = context.needs_fingerprint || !is_train()});
  if (!batches) return explain(batches.error());

  sgd::begin_stage(context.progress, sgd::JobStage::kSummarizing, batches->size());
  return InputRows{std::move(*batches), std::move(source->findings())};
}

DataResult<void> InputReader::validate_schema(const sgd::InputSchema& given,
                                              const sgd::SharedRecipe& recipe,
                                              std::optional<sgd::InputSchema> trained,
                                              LoadNotes& notes) const {
  const sgd::DataSource& input = located_.source;
  if (recipe) trained = sgd::InputSchema{recipe->format};
  if (!trained || input.kind == sgd::DataSource::Kind::kTableOrText) return {};

  // By passing --recipe, the user asserts that the rows were converted with that recipe. A node
  // without --train has only test rows, whose fingerprint is compared with the run's test
  // fingerprint.
  const bool is_converted = !options_.learn.recipe.empty() || options_.learn.train.empty();
  if (const auto valid = sgd::validate_input(*trained, given, is_converted); !valid) {
    return bad_data({.file = input.name(), .reason = valid.error()});
  }
  if (const auto note = sgd::describe_input_assumption(*trained, given)) {
    notes.add_warning(input.name() + ": " + *note);
  }
  return {};
}

std::unexpected<DataFailure> InputReader::explain(const sgd::DataError& error) const {
  return std::unexpected(
      DataFailure{to_exit_code(error), sgd::explain_error(error, located_.source), error});
}

}  // namespace hogwild::daemon
