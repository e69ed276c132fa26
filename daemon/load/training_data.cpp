#include "daemon/load/training_data.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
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
#include "sgd/data/dataset/dataset_builder.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/data/features/recipe_fitter.hpp"
#include "sgd/data/formats/cache_file.hpp"
#include "sgd/data/load.hpp"
#include "sgd/job/defaults.hpp"
#include "sgd/job/outlier_warning.hpp"
#include "sgd/job/stages/plan.hpp"
#include "sgd/job/summary_collector.hpp"
#include "sgd/learn/rule/sums_layout.hpp"

namespace hogwild::daemon {
namespace {

using Clock = std::chrono::steady_clock;

/// Returns the error in `done` if there is one. Otherwise returns `data` with load_s set.
DataResult<TrainingData> finish_load(TrainingData data, const DataResult<void>& done,
                                     Clock::time_point start) {
  if (!done) return std::unexpected(done.error());
  data.load_s = std::chrono::duration<double>(Clock::now() - start).count();
  return data;
}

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
  if (!recipe_context.recipe && !learn.recipe_text.empty()) {
    auto recipe = sgd::parse_recipe(learn.recipe_text, "the recipe of the training data");
    if (!recipe) return bad_data(recipe.error());
    recipe_context.recipe = std::move(*recipe);
  }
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
  if (!learn.bias) offset = 0.0;  // Only an intercept can take it up.
  if (offset != train.labels.offset) train.relabel(sgd::LabelEncoding::regression(offset));
}

/// Converts the `test` rows to the feature order, scale and labels of `reference`, and stores them
/// in `data`.
DataResult<void> add_test(DataResult<sgd::Dataset> test, const sgd::TrainingSet& reference,
                          unsigned threads, TrainingData& data) {
  if (!test) return std::unexpected(test.error());
  data.test_fingerprint = test->fingerprint;
  data.test_source = test->shared_source;
  const std::uint64_t entries = test->rows.nonzero_count();
  auto rows = sgd::prepare_scoring(std::move(*test), reference, threads, make_spill_policy());
  if (!rows) return bad_data(rows.error());
  data.unknown_test_entries = entries - rows->nonzero_count();
  data.unknown_test_labels = rows->labels().unseen_count();
  data.test = std::move(*rows);
  return {};
}

/// Reads the test data named in `learn`, if any, and converts them to match data.train.
DataResult<void> load_and_add_test(const LearnOptions& learn, sgd::LoadProgress* progress,
                                   TrainingData& data) {
  if (learn.test.empty()) return {};
  return add_test(read_test_data(learn, describe_input(*data.train), progress), *data.train,
                  learn.threads, data);
}

std::unexpected<DataFailure> mismatched_data(std::string_view what) {
  return data_failure(
      kBadData, fmt::format("the {} downloaded from other members do not match the run", what));
}

sgd::SpillPolicy standardization_spill_policy(const ReadHandlers& handlers) {
  sgd::SpillPolicy spill = with_read_handlers(make_spill_policy(), handlers);
  spill.memory_bytes = available_memory_bytes() / 2;
  return spill;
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

/// Returns the standardization to apply to `data`, and sets data.feature_warning if needed.
sgd::Standardization plan_standardization(const sgd::RunSettings& settings, TrainingData& data) {
  auto standardization = sgd::fit_standardization(
      *data.train, sgd::make_standardization_options(settings, data.recipe));
  if (data.feature_warning.text.empty())
    data.feature_warning = sgd::describe_outliers(
        standardization.outliers, data.train->feature_index.features(), data.recipe);
  return standardization;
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

/// Converts a copy of data.held_out to match data.train, and stores it as data.test.
DataResult<void> add_held_out(unsigned threads, TrainingData& data) {
  sgd::DatasetBuilder copy(make_spill_policy());
  sgd::feed_dataset(*data.held_out, threads, copy);
  const auto done =
      add_test(std::move(copy).finish(data.held_out->name, threads), *data.train, threads, data);
  data.test_fingerprint = 0;  // Private rows are not compared.
  return done;
}

/// Returns a copy of a shard's `data` with the columns standardized as in the run with `constants`.
TrainingData standardize_shard(TrainingData data, const sgd::RunConstants& constants,
                               unsigned threads) {
  data.standardization = make_standardization(constants);
  if (data.test)
    sgd::standardize(*data.test, data.standardization, threads,
                     standardization_spill_policy(data.read_handlers));
  sgd::TrainingRows& rows = data.train->rows;
  sgd::RowLabels labels = rows.labels();  // A copy of the rows would get their own mean weight.
  sgd::standardize(rows, data.standardization, threads,
                   standardization_spill_policy(data.read_handlers));
  rows.reshape(std::move(labels), rows.feature_count());
  return data;
}

void apply_standardization(sgd::Standardization standardization, const sgd::RunSettings& settings,
                           unsigned threads, TrainingData& data) {
  if (data.test) {
    sgd::standardize(*data.test, standardization, threads,
                     standardization_spill_policy(data.read_handlers));
  }
  sgd::SpillPolicy spill = standardization_spill_policy(data.read_handlers);
  if (settings.is_split) spill.memory_bytes = 0;  // Only this node's segments will be read.
  sgd::standardize(*data.train, standardization, threads, spill);
  data.standardization = std::move(standardization);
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

void choose_loss(const LearnOptions& learn, const sgd::LabelEncoding& labels, TrainingData& data) {
  data.loss = learn.loss.value_or(sgd::default_loss(labels.is_regression()));
  const bool has_numbered_classes = labels.output_count() > 1 && !labels.is_multilabel &&
                                    sgd::parse_class_names(data.recipe).empty();
  const auto has_fraction = [](float label) { return label != std::nearbyint(label); };
  if (has_numbered_classes && (!learn.loss || std::ranges::any_of(labels.labels, has_fraction))) {
    data.notes.push_back(
        fmt::format("the labels are {} different numbers, each taken for a class; --loss squared "
                    "predicts numbers",
                    labels.labels.size()));
  } else if (!learn.loss) {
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

sgd::Standardization make_standardization(const sgd::RunConstants& constants) {
  sgd::Standardization standardization{.mean = constants.feature_mean,
                                       .factor = constants.feature_scale};
  for (float& mean : standardization.mean) mean = std::ldexp(mean, constants.scale_exponent);
  return standardization;
}

std::unexpected<DataFailure> too_many_classes(const std::string& data, std::uint64_t labels,
                                              std::uint64_t rows) {
  return bad_data({.file = data,
                   .reason = fmt::format("{} different labels in {} rows; expected --loss squared "
                                         "to predict numbers, or a few classes",
                                         labels, rows)});
}

DataResult<sgd::Dataset> read_test_data(const LearnOptions& learn, const sgd::InputSchema& trained,
                                        sgd::LoadProgress* progress) {
  sgd::RecipeContext recipe_context{.trained = trained};
  return read_test_with_recipe(learn, progress, recipe_context);
}

DataResult<InputData> read_input_data(const LearnOptions& learn, sgd::LoadProgress* progress) {
  sgd::RecipeContext recipe_context{.trained = learn.init_input};
  const auto train = open_data(learn, sgd::DataSplit::kTrain, progress, recipe_context);
  if (!train) return std::unexpected(train.error());
  InputData input;
  if (const auto fraction = learn.holdout_fraction()) {
    auto splits = sgd::load_with_holdout(train->source, *fraction, learn.threads, train->options);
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
  if (!input.test && !learn.test.empty()) {
    recipe_context.trained = describe_input(input.train);
    auto test = read_test_with_recipe(learn, progress, recipe_context);
    // The cause is dropped, so that empty test data are not taken for empty training data.
    if (!test) return data_failure(test.error().exit_code, test.error().message.text);
    input.test = std::move(*test);
  }
  if (learn.is_shard && recipe_context.recipe) sgd::forget_ranges(*recipe_context.recipe);
  if (recipe_context.recipe) input.recipe = sgd::format_recipe(*recipe_context.recipe);
  input.notes.assign(recipe_context.notes.begin(), recipe_context.notes.end());
  input.warnings.assign(
      input.notes.begin() + static_cast<std::ptrdiff_t>(recipe_context.first_warning),
      input.notes.end());
  return input;
}

DataResult<TrainingData> load_training_data(const LearnOptions& learn,
                                            sgd::LoadProgress* progress) {
  const Clock::time_point start = Clock::now();
  auto input = read_input_data(learn, progress);
  if (!input) return std::unexpected(input.error());
  TrainingData data{.train = std::move(input->train),
                    .recipe = std::move(input->recipe),
                    .notes = std::move(input->notes),
                    .warnings = std::move(input->warnings),
                    .read_handlers = learn.read_handlers};
  sgd::TrainingSet& train = *data.train;
  if (auto declared = sgd::apply_schema(learn.schema, train); !declared) {
    return data_failure(kBadData, learn.train + " has " + declared.error());
  }
  if (auto added = sgd::add_features(learn.extra_features, train); !added) {
    return data_failure(kBadData, learn.train + " and the model of --init have " + added.error());
  }
  // A shard may lack some classes. The run checks the weights against the classes of all shards.
  const auto valid = sgd::validate_class_weights(learn.class_weight, train.labels,
                                                 sgd::parse_class_names(data.recipe));
  if (!valid && !learn.is_shard) return data_failure(kUsage, valid.error());
  const std::size_t labels = train.labels.labels.size();
  if (!train.labels.is_multilabel && learn.schema.labels.empty() &&
      sgd::has_too_many_classes(labels, train.rows.row_count())) {
    return too_many_classes(learn.train, labels, train.rows.row_count());
  }
  choose_loss(learn, train.labels, data);
  if (train.labels.is_regression()) adjust_label_offset(learn, train);
  auto done = check_memory(learn.train, train, learn);
  if (input->test && learn.is_shard) {
    keep_shard_test(std::move(*input->test), learn, data);
  } else if (done && input->test) {
    done = add_test(std::move(*input->test), train, learn.threads, data);
  }
  return finish_load(std::move(data), done, start);
}

DataResult<TrainingData> load_full_training_data(const LearnOptions& learn,
                                                 sgd::LoadProgress* progress) {
  auto data = load_training_data(learn, progress);
  if (!data || !learn.schema.labels.empty() || data->train->labels.is_regression()) return data;
  const std::vector<float> labels = sgd::find_present_labels(*data->train);
  if (labels.size() > 1) return data;
  return data_failure(
      kBadData,
      fmt::format("{}: all {} rows have the label {}; add rows of another class, or "
                  "list all classes with --labels",
                  learn.train, data->train->rows.row_count(),
                  sgd::format_label(labels.front(), sgd::parse_class_names(data->recipe))));
}

DataResult<TrainingData> load_test_data(const LearnOptions& learn,
                                        const sgd::RunConstants& constants,
                                        sgd::LoadProgress* progress) {
  const Clock::time_point start = Clock::now();
  TrainingData data;
  const sgd::TrainingSet reference = make_empty_set(constants);
  const auto done = add_test(read_test_data(learn, describe_input(reference), progress), reference,
                             learn.threads, data);
  if (done && constants.is_standardized()) {
    sgd::standardize(*data.test, make_standardization(constants), learn.threads,
                     standardization_spill_policy(learn.read_handlers));
  }
  return finish_load(std::move(data), done, start);
}

DataResult<TrainingData> load_fetched_data(const FetchedData& fetched, const LearnOptions& learn,
                                           const sgd::RunSpec& spec, sgd::LoadProgress* progress) {
  const Clock::time_point start = Clock::now();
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
                  ? load_and_add_test(learn, progress, data)
                  : add_fetched_test(fetched.test_cache, constants, learn.threads, progress, data);
  if (done && constants.is_standardized()) {
    data.recipe = spec.recipe;
    auto standardized = standardize_copy(data, spec.settings, learn.threads);
    if (standardized)
      data.standardized = std::make_shared<const TrainingData>(std::move(*standardized));
    data.feature_warning = {};  // The members that loaded the files have logged it.
  }
  if (done && !fetched.train_cache.empty()) {
    sgd::RunConstants local = compute_run_constants(data.standardized ? *data.standardized : data);
    local.test_fingerprint = constants.test_fingerprint;
    local.array_columns = constants.array_columns;  // The donor may have read another format.
    if (local != constants) done = mismatched_data("training data");
  }
  return finish_load(std::move(data), done, start);
}

DataResult<TrainingData> load_shard(LearnOptions learn, sgd::LoadProgress* progress) {
  learn.is_shard = true;
  auto data = load_training_data(learn, progress);
  if (!data && data.error().cause && data.error().cause->cause == sgd::DataError::Cause::kNoRows) {
    return TrainingData{.notes = {learn.train + " has no rows, so this node does not train"}};
  }
  if (!data) return data;
  auto summary = sgd::summarize_shard(*data->train, data->test_fingerprint, data->held_out.get());
  summary.fingerprint += learn.shard_id.value_or(0);
  data->summary = std::make_shared<const sgd::DataSummary>(std::move(summary));
  return data;
}

DataResult<TrainingData> prepare_shard(const TrainingData& local, const LearnOptions& learn,
                                       const sgd::RunConstants& constants,
                                       sgd::LoadProgress* progress) {
  const Clock::time_point start = Clock::now();
  auto shard = sgd::remap_shard(*local.train, constants, learn.threads, make_spill_policy());
  if (!shard) return data_failure(kBadData, learn.train + ": " + shard.error());
  TrainingData data{
      .train = std::move(*shard), .summary = local.summary, .held_out = local.held_out};
  data.read_handlers = learn.read_handlers;
  data.feature_warning =
      sgd::describe_outliers(constants.outliers, constants.feature_ids, learn.recipe_text);
  auto done = check_memory(learn.train, *data.train, learn);
  if (done && data.held_out) done = add_held_out(learn.threads, data);
  if (done && !learn.holdout_fraction()) done = load_and_add_test(learn, progress, data);
  if (done && constants.is_standardized()) {
    data.standardized =
        std::make_shared<const TrainingData>(standardize_shard(data, constants, learn.threads));
  }
  return finish_load(std::move(data), done, start);
}

void standardize_in_place(const sgd::RunSettings& settings, unsigned threads, TrainingData& data) {
  sgd::Standardization standardization = plan_standardization(settings, data);
  if (standardization.changes_rows())
    apply_standardization(std::move(standardization), settings, threads, data);
}

std::optional<TrainingData> standardize_copy(TrainingData& data, const sgd::RunSettings& settings,
                                             unsigned threads) {
  sgd::Standardization standardization = plan_standardization(settings, data);
  if (!standardization.changes_rows()) return std::nullopt;
  TrainingData standardized = data;
  apply_standardization(std::move(standardization), settings, threads, standardized);
  return standardized;
}

sgd::RunConstants compute_run_constants(const TrainingData& data) {
  return sgd::compute_run_constants(*data.train, data.standardization, data.test_fingerprint);
}

std::expected<void, std::string> validate_calibration_rows(const LearnOptions& learn,
                                                           sgd::Loss loss, std::uint64_t rows) {
  constexpr std::uint64_t kMinRows = 10;
  if (!learn.probabilities || loss == sgd::Loss::kLogistic || rows >= kMinRows) return {};
  return std::unexpected(fmt::format(
      "--probabilities: {} rows are too few for calibration; use {} or more, or --loss logistic",
      rows, kMinRows));
}

}  // namespace hogwild::daemon
