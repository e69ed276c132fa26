#include "daemon/load/training_data.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <iterator>
#include <numeric>
#include <span>
#include <string_view>
#include <tuple>
#include <utility>

#include "daemon/os/exit_code.hpp"
#include "daemon/os/memory_limits.hpp"
#include "daemon/os/messages.hpp"
#include "sgd/data/data_source.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/data/features/recipe_fitter.hpp"
#include "sgd/data/formats/cache_file.hpp"
#include "sgd/data/load.hpp"
#include "sgd/job/defaults.hpp"
#include "sgd/job/outlier_warning.hpp"
#include "sgd/job/summary_collector.hpp"
#include "sgd/learn/rule/sums_layout.hpp"

namespace hogwild::daemon {
namespace {

/// A parsed data source, with the options for loading it.
struct OpenedSource {
  sgd::DataSource source;
  sgd::LoadOptions options;

  [[nodiscard]] std::unexpected<DataFailure> failure(const sgd::DataError& error) const {
    std::string message = sgd::explain_error(error, source);
    if (error.cause == sgd::DataError::Cause::kNoFeatures) {
      // The notes say why each column of a table was ignored.
      for (const std::string& note : options.recipe_context->notes) message += "; " + note;
    }
    return std::unexpected(DataFailure{kBadData, std::move(message), error});
  }

  /// Checks the loaded rows, which have the schema `given`, against the model that they are for.
  [[nodiscard]] DataResult<void> validate(const sgd::InputSchema& given,
                                          const LearnOptions& learn) const {
    const auto trained = options.recipe_context->expected_input();
    // A table has been checked before its conversion.
    if (!trained || source.kind == sgd::DataSource::Kind::kCsvOrText) return {};
    const bool is_converted = !learn.recipe.empty() || learn.is_recipe_from_run;
    if (const auto valid = sgd::validate_input(*trained, given, is_converted); !valid) {
      return bad_data({.file = source.name(), .reason = valid.error()});
    }
    const auto note = sgd::describe_input_assumption(*trained, given);
    if (note) options.recipe_context->notes.push_back(source.name() + ": " + *note);
    return {};
  }
};

sgd::InputSchema describe_input(const sgd::TrainingSet& train) {
  return {.array_columns = train.array_columns,
          .feature_count = train.feature_index.id_count(),
          .rows = train.rows.row_count(),
          .nonzeros = train.rows.nonzero_count()};
}

/// Parses the source of the training or test data, and prepares the options for loading it. Gives
/// `raw` the recipe of `learn`, unless it has one. Rows without a label are useless for both
/// training and testing, so they will be skipped.
DataResult<OpenedSource> open_data(const LearnOptions& learn, sgd::DataSplit split,
                                   sgd::LoadProgress* progress,
                                   sgd::RecipeContext& recipe_context) {
  const bool is_train = split == sgd::DataSplit::kTrain;
  const auto source =
      sgd::parse_data_source(is_train ? learn.train : learn.test, learn.from, split);
  if (!source) return data_failure(kUsage, source.error());
  recipe_context.options = learn.fitting_options();
  recipe_context.use = is_train ? sgd::TableUse::kTrain : sgd::TableUse::kTest;
  if (!recipe_context.recipe && learn.fitted_recipe) recipe_context.recipe = *learn.fitted_recipe;
  auto spill = make_spill_policy(*source);
  if (!spill) return data_failure(kFailed, spill.error());
  return OpenedSource{*source,
                      {.progress = progress,
                       .recipe_context = &recipe_context,
                       .spill = with_read_handlers(*spill, learn.read_handlers),
                       .kind = learn.label_kind(),
                       .allows_empty_holdout = learn.is_shard,
                       .needs_fingerprint = learn.needs_fingerprint}};
}

DataResult<sgd::Dataset> read_test_with_recipe(const LearnOptions& learn,
                                               sgd::LoadProgress* progress,
                                               sgd::RecipeContext& recipe_context) {
  const auto test = open_data(learn, sgd::DataSplit::kTest, progress, recipe_context);
  if (!test) return std::unexpected(test.error());
  auto rows = sgd::load_data(test->source, learn.threads, test->options);
  if (!rows) return test->failure(rows.error());
  if (auto valid = test->validate(sgd::InputSchema::from_rows(*rows), learn); !valid)
    return std::unexpected(valid.error());
  return std::move(*rows);
}

/// Replaces the offset that the regression targets of `train` suggest, if it does not suit `learn`.
void adjust_label_offset(const LearnOptions& learn, sgd::TrainingSet& train) {
  constexpr std::size_t kMinTargets = 10;
  const std::span<const float> targets = train.rows.targets();
  const bool shows_spread =
      targets.size() >= kMinTargets &&
      std::ranges::adjacent_find(targets, std::not_equal_to()) != targets.end();
  double offset = train.labels.offset;
  if (!shows_spread) offset = learn.label_offset.value_or(offset);
  if (!learn.settings.bias) offset = 0.0;  // Only an intercept can take it up.
  if (offset != train.labels.offset) train.relabel(sgd::LabelEncoding::regression(offset));
}

std::unexpected<DataFailure> mismatched_data(std::string_view what) {
  return data_failure(
      kBadData, fmt::format("the {} downloaded from other members do not match the run", what));
}

/// Returns true if test data with the labels `test` can belong to a run with the labels `run`. The
/// test data may have additional labels, unless the problem is binary or a regression.
bool are_labels_compatible(const sgd::LabelEncoding& test, const sgd::LabelEncoding& run) {
  if (run.output_count() == 1 || test.output_count() == 1) return test == run;
  return test.is_multilabel == run.is_multilabel && std::ranges::includes(test.labels, run.labels);
}

/// Loads the test rows from a downloaded cache into `data`. The cache has the feature order of the
/// training rows.
DataResult<void> add_fetched_test(const std::string& path, const sgd::RunConstants& constants,
                                  unsigned threads, sgd::LoadProgress* progress,
                                  TrainingData& data) {
  auto test = sgd::open_cache(path, threads, progress, data.read_handlers.on_failure,
                              /*verifies_now=*/true);
  if (!test) return bad_data(test.error());
  if (test->fingerprint != constants.test_fingerprint ||
      !are_labels_compatible(test->labels, constants.labels) ||
      test->scale.factor != data.train->scale.factor ||
      !std::ranges::equal(test->feature_index.features(), constants.feature_ids)) {
    return mismatched_data("test data");
  }
  test->relabel(constants.labels);
  data.test = std::move(test->rows);
  data.test_fingerprint = test->fingerprint;
  return {};
}

DataResult<void> validate_classes(const LearnOptions& learn, const TrainingData& data) {
  const sgd::LabelEncoding& labels = data.train->labels;
  auto valid = sgd::validate_class_weights(learn.settings.class_weight, labels,
                                           sgd::list_class_names(data.recipe));
  if (!valid) return data_failure(kUsage, valid.error());
  if (labels.is_multilabel || !learn.settings.labels.empty()) return {};
  valid = sgd::validate_class_count(labels.labels.size(), data.train->rows.row_count());
  if (!valid) return bad_data({.file = learn.train, .reason = valid.error()});
  return {};
}

/// Keeps the hash of a shard's `test` rows in `data`, or the rows themselves if they are private.
void keep_shard_test(sgd::Dataset test, const LearnOptions& learn, TrainingData& data) {
  if (!learn.holdout_fraction()) {
    data.test_fingerprint = test.fingerprint;
    data.test_source = test.shared_source;
  } else if (test.row_count() > 0) {
    data.held_out = std::make_shared<const sgd::Dataset>(std::move(test));
  }
}

}  // namespace

std::unexpected<DataFailure> data_failure(int exit_code, std::string message) {
  return std::unexpected(DataFailure{exit_code, std::move(message)});
}

std::unexpected<DataFailure> bad_data(const sgd::DataError& error) {
  return std::unexpected(DataFailure{kBadData, error.message(), error});
}

void exit_on_read_error(const sgd::DataError& error) {
  print_to(stderr, "hogwild: {}\n", error.message());
  ::_exit(kBadData);
}

sgd::SpillPolicy with_read_handlers(sgd::SpillPolicy spill, const ReadHandlers& handlers) {
  spill.on_corruption = handlers.on_failure ? handlers.on_failure : exit_on_read_error;
  spill.on_disk_full = handlers.on_disk_full;
  return spill;
}

DataResult<void> check_memory(const std::string& data_name, const sgd::TrainingSet& train,
                              const LearnOptions& learn) {
  const std::uint64_t features = train.rows.feature_count();
  const std::uint64_t outputs = train.labels.output_count();
  const auto valid = validate_memory(fmt::format("training on {} with {} features and {} threads",
                                                 data_name, features, learn.threads),
                                     sgd::estimate_learner_bytes(features, outputs, learn.threads),
                                     available_memory_bytes());
  if (valid) return {};
  return data_failure(kFailed, valid.error() + "; use fewer threads or features");
}

std::optional<sgd::Loss> find_stated_loss(const LearnOptions& learn,
                                          const sgd::SharedRecipe& recipe) {
  if (learn.label_kind() == sgd::LabelKind::kGuess && sgd::list_class_names(recipe).empty())
    return std::nullopt;
  return learn.settings.given_loss().value_or(sgd::default_loss(/*is_regression=*/false));
}

void note_task(const LearnOptions& learn, const sgd::LabelEncoding& labels,
               const sgd::SharedRecipe& recipe, TrainingData& data) {
  const bool has_numbered_classes =
      labels.output_count() > 1 && !labels.is_multilabel && sgd::list_class_names(recipe).empty();
  const auto has_fraction = [](float label) { return label != std::nearbyint(label); };
  if (has_numbered_classes &&
      (!learn.settings.given_loss() || std::ranges::any_of(labels.labels, has_fraction))) {
    data.notes.push_back(
        fmt::format("the labels are {} different numbers, each taken for a class; --loss squared "
                    "predicts numbers",
                    labels.labels.size()));
  } else if (!learn.settings.given_loss()) {
    data.notes.emplace_back(labels.is_regression()
                                ? "the labels are many different numbers, so this is a regression "
                                  "with the squared loss; --loss logistic treats them as classes"
                                : "the labels are classes, so this is a logistic regression; "
                                  "--loss chooses another model");
  }
}

sgd::TrainingSet make_empty_set(const sgd::RunConstants& constants) {
  return {.feature_index = sgd::FeatureIndex::from_features(constants.feature_ids),
          .labels = constants.labels,
          .scale = {.factor = std::ldexp(1.0F, constants.scale_exponent)},
          .array_columns = constants.array_columns};
}

DataResult<sgd::Dataset> read_test_data(const LearnOptions& learn, const sgd::InputSchema& trained,
                                        sgd::LoadProgress* progress) {
  sgd::RecipeContext recipe_context{.trained = trained};
  return read_test_with_recipe(learn, progress, recipe_context);
}

DataResult<sgd::Dataset> read_unclamped_test_data(LearnOptions learn, sgd::LoadProgress* progress) {
  learn.fitted_recipe = sgd::copy_without_ranges(learn.fitted_recipe);
  return read_test_data(learn, /*trained=*/{}, progress);
}

DataResult<InputData> read_input_data(const LearnOptions& learn, sgd::LoadProgress* progress) {
  sgd::RecipeContext recipe_context{.trained = learn.init_input};
  const auto train = open_data(learn, sgd::DataSplit::kTrain, progress, recipe_context);
  if (!train) return std::unexpected(train.error());
  InputData input;
  std::optional<sgd::Holdout> holdout = learn.fold;
  if (!holdout) holdout = learn.holdout_fraction();
  if (holdout) {
    auto splits = sgd::load_with_holdout(train->source, *holdout, learn.threads, train->options);
    if (!splits) return train->failure(splits.error());
    std::tie(input.train, input.test) = std::move(*splits);
  } else {
    auto set = sgd::load_training(train->source, learn.threads, train->options);
    if (!set) return train->failure(set.error());
    input.train = std::move(*set);
  }
  if (auto valid = train->validate(describe_input(input.train), learn); !valid)
    return std::unexpected(valid.error());
  if (learn.init_input && input.train.array_columns == 0)
    input.train.array_columns = learn.init_input->array_columns;
  if (recipe_context.recipe)
    input.recipe = std::make_shared<const sgd::Recipe>(*recipe_context.recipe);
  // A shard reads the test rows only for their hash; see read_unclamped_test_data().
  if (learn.is_shard && recipe_context.recipe) sgd::forget_ranges(*recipe_context.recipe);
  if (!input.test && !learn.test.empty()) {
    recipe_context.trained = describe_input(input.train);
    auto test = read_test_with_recipe(learn, progress, recipe_context);
    // The cause is dropped, so that empty test data are not taken for empty training data.
    if (!test) return data_failure(test.error().exit_code, test.error().message.text);
    input.test = std::move(*test);
  }
  input.notes.assign(recipe_context.notes.begin(), recipe_context.notes.end());
  input.warnings.assign(
      input.notes.begin() + static_cast<std::ptrdiff_t>(recipe_context.first_warning),
      input.notes.end());
  return input;
}

DataResult<TrainingData> load_training_data(const LearnOptions& learn,
                                            sgd::LoadProgress* progress) {
  auto input = read_input_data(learn, progress);
  if (!input) return std::unexpected(input.error());
  TrainingData data{.train = std::move(input->train),
                    .recipe = std::move(input->recipe),
                    .notes = std::move(input->notes),
                    .warnings = std::move(input->warnings),
                    .read_handlers = learn.read_handlers};
  sgd::TrainingSet& train = *data.train;
  if (auto declared = sgd::declare_labels(learn.settings.labels, train); !declared) {
    return data_failure(kBadData, learn.train + " has " + declared.error());
  }
  if (auto added = sgd::add_features(learn.extra_features, train); !added) {
    return data_failure(kBadData, learn.train + " and the model of --init have " + added.error());
  }
  // A shard may lack some classes, so the run checks the labels of all shards together.
  if (!learn.is_shard) {
    if (const auto valid = validate_classes(learn, data); !valid)
      return std::unexpected(valid.error());
    data.loss =
        learn.settings.given_loss().value_or(sgd::default_loss(train.labels.is_regression()));
    note_task(learn, train.labels, data.recipe, data);
  }
  if (train.labels.is_regression()) adjust_label_offset(learn, train);
  auto done = check_memory(learn.train, train, learn);
  if (input->test && learn.is_shard) {
    keep_shard_test(std::move(*input->test), learn, data);
  } else if (done && input->test) {
    done = add_test_rows(std::move(*input->test), train, learn.threads, data);
  }
  if (!done) return std::unexpected(done.error());
  return data;
}

DataResult<TrainingData> load_full_training_data(const LearnOptions& learn,
                                                 sgd::LoadProgress* progress) {
  auto data = load_training_data(learn, progress);
  if (!data || !learn.settings.labels.empty() || data->train->labels.is_regression()) return data;
  const std::vector<float> labels = sgd::find_present_labels(*data->train);
  if (labels.size() > 1) return data;
  return data_failure(
      kBadData,
      fmt::format("{}: all {} rows have the label {}; add rows of another class, or "
                  "list all classes with --labels",
                  learn.train, data->train->rows.row_count(),
                  sgd::format_label(labels.front(), sgd::list_class_names(data->recipe))));
}

DataResult<void> add_test_rows(sgd::Dataset test, const sgd::TrainingSet& reference,
                               unsigned threads, TrainingData& data) {
  data.test_fingerprint = test.fingerprint;
  data.test_source = test.shared_source;
  const std::uint64_t entries = test.rows.nonzero_count();
  auto rows = sgd::prepare_scoring(std::move(test), reference, threads, make_spill_policy());
  if (!rows) return bad_data(rows.error());
  data.unknown_test_entries = entries - rows->nonzero_count();
  data.unknown_test_labels = rows->labels().unseen_count();
  data.test = std::move(*rows);
  return {};
}

DataResult<void> load_test_rows(const LearnOptions& learn, const sgd::TrainingSet& reference,
                                sgd::LoadProgress* progress, TrainingData& data) {
  if (learn.test.empty()) return {};
  auto test = read_test_data(learn, describe_input(reference), progress);
  if (!test) return std::unexpected(test.error());
  return add_test_rows(std::move(*test), reference, learn.threads, data);
}

DataResult<TrainingData> load_fetched_data(const FetchedData& fetched, const LearnOptions& learn,
                                           const sgd::RunSpec& spec, sgd::LoadProgress* progress) {
  const sgd::RunConstants& constants = spec.constants;
  TrainingData data{.read_handlers = learn.read_handlers};
  if (fetched.train_cache.empty()) {
    LearnOptions train_only = learn;
    train_only.test.clear();
    // The run includes the features of its --init model, even those that occur in no row.
    if (!spec.settings.init.empty()) train_only.extra_features = constants.feature_ids;
    auto loaded = load_training_data(train_only, progress);
    if (!loaded) return loaded;
    data = std::move(*loaded);
  } else {
    auto train = sgd::open_cache(fetched.train_cache, learn.threads, progress,
                                 learn.read_handlers.on_failure, /*verifies_now=*/true);
    if (!train) return bad_data(train.error());
    const auto fits = check_memory("the run's data", data.train.emplace(std::move(*train)), learn);
    if (!fits) return std::unexpected(fits.error());
  }
  auto done = fetched.test_cache.empty()
                  ? load_test_rows(learn, *data.train, progress, data)
                  : add_fetched_test(fetched.test_cache, constants, learn.threads, progress, data);
  if (!done) return std::unexpected(done.error());
  data.recipe = spec.recipe;
  derive_constants(spec.settings, data);
  data.feature_warning = {};  // The members that loaded the files have logged it.
  if (!fetched.train_cache.empty()) {
    sgd::RunConstants local = *data.constants;
    local.test_fingerprint = constants.test_fingerprint;
    local.array_columns = constants.array_columns;  // The donor may have read another format.
    if (local != constants) return mismatched_data("training data");
  }
  add_standardized_copy(*data.constants, learn.threads, data, /*is_lazy=*/spec.settings.is_split);
  return data;
}

void derive_constants(const sgd::RunSettings& settings, TrainingData& data) {
  const sgd::DataSummary summary = sgd::summarize_rows(*data.train, data.test_fingerprint);
  data.constants = std::make_shared<const sgd::RunConstants>(
      sgd::derive_constants(summary, data.train->labels, settings, data.recipe));
  data.feature_warning =
      sgd::describe_outliers(data.constants->outliers, data.constants->feature_ids, data.recipe);
}

void standardize_rows(const sgd::RunConstants& constants, unsigned threads, TrainingData& data,
                      bool is_lazy) {
  if (!constants.is_standardized()) return;
  const float run_scale = std::ldexp(1.0F, constants.scale_exponent);
  const sgd::Standardization standardization = sgd::make_standardization(
      constants, data.train ? std::exchange(data.train->scale.factor, run_scale) : run_scale);
  const auto standardize = [&](sgd::TrainingRows& rows, bool may_use_memory) {
    sgd::SpillPolicy spill = with_read_handlers(make_spill_policy(), data.read_handlers);
    spill.memory_bytes = may_use_memory ? available_memory_bytes() / 2 : 0;
    sgd::standardize(rows, standardization, threads, spill);
  };
  if (data.test) standardize(*data.test, true);
  if (data.train) standardize(data.train->rows, !is_lazy);
}

void add_standardized_copy(const sgd::RunConstants& constants, unsigned threads, TrainingData& data,
                           bool is_lazy) {
  if (!constants.is_standardized()) return;
  const auto copy = std::make_shared<TrainingData>(data);
  standardize_rows(constants, threads, *copy, is_lazy);
  copy->constants = nullptr;
  data.standardized = copy;
}

}  // namespace hogwild::daemon
