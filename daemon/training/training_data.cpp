#include "daemon/training/training_data.hpp"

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

#include "daemon/host/exit_code.hpp"
#include "daemon/host/memory_allowance.hpp"
#include "daemon/host/messages.hpp"
#include "sgd/data/cache.hpp"
#include "sgd/data/data_source.hpp"
#include "sgd/data/recipe.hpp"
#include "sgd/data/source.hpp"
#include "sgd/learn/sums_layout.hpp"
#include "sgd/replica/part.hpp"

namespace hogwild::daemon {
namespace {

using Clock = std::chrono::steady_clock;

/// Returns `data` with the time that has passed since `start`, unless loading it has failed.
DataResult<TrainingData> finished(TrainingData data, const DataResult<void>& done,
                                  Clock::time_point start) {
  if (!done) return std::unexpected(done.error());
  data.load_s = std::chrono::duration<double>(Clock::now() - start).count();
  return data;
}

/// A source, and how it is to be loaded.
struct NamedSource {
  sgd::DataSource source;
  sgd::LoadOptions options;

  [[nodiscard]] std::unexpected<DataFailure> failure(const sgd::DataError& error) const {
    return data_failure(kBadData, sgd::explained(error, source));
  }
};

/// Gives `raw` the recipe of `learn`, unless it has one. Rows without a label teach nothing and
/// test nothing, so they are left out.
DataResult<NamedSource> open_data(const LearnOptions& learn, sgd::DataPart part,
                                  sgd::LoadProgress* progress, sgd::RawReading& raw) {
  const bool is_train = part == sgd::DataPart::kTrain;
  const auto source = sgd::parse_data_source(is_train ? learn.train : learn.test, learn.from, part);
  if (!source) return data_failure(kUsage, source.error());
  raw.needs_labels = true;
  if (!raw.recipe && !learn.recipe_text.empty()) {
    auto recipe = sgd::parse_recipe(learn.recipe_text, "the recipe of the training data");
    if (!recipe) return bad_data(recipe.error());
    raw.recipe = std::move(*recipe);
  }
  auto room = room_for_rows(*source);
  if (!room) return data_failure(kFailed, room.error());
  room->on_damage = end_without_rows;
  return NamedSource{
      *source, {.progress = progress, .raw = &raw, .room = *room, .kind = learn.label_kind()}};
}

DataResult<sgd::Dataset> read_test_as(const LearnOptions& learn, sgd::LoadProgress* progress,
                                      sgd::RawReading& raw) {
  const auto test = open_data(learn, sgd::DataPart::kTest, progress, raw);
  if (!test) return std::unexpected(test.error());
  auto rows = sgd::load_data(test->source, learn.threads, test->options);
  if (!rows) return test->failure(rows.error());
  // Later, only the numbers of the classes are known.
  if (test->source.kind == sgd::DataSource::Kind::kRaw && raw.recipe->classes.size() == 2) {
    const auto row =
        static_cast<std::uint64_t>(std::ranges::find(rows->label, 3.0F) - rows->label.begin());
    if (row < rows->row_count()) {
      return bad_data({learn.test, rows->lines.line_of(row), 1,
                       fmt::format("a third class; expected {}, the classes of the training data",
                                   fmt::join(raw.recipe->classes, " or "))});
    }
  }
  return std::move(*rows);
}

/// Whether classes look like numbers that were measured: names are numbered without gaps.
bool look_measured(const sgd::LabelEncoding& labels) {
  if (labels.is_multilabel || labels.labels.size() <= 2) return false;
  const auto is_whole = [](float label) { return label == std::nearbyint(label); };
  const float span = labels.labels.back() - labels.labels.front();
  return !std::ranges::all_of(labels.labels, is_whole) ||
         (labels.labels.size() > 20 && span > 2.0F * static_cast<float>(labels.labels.size()));
}

/// Gives `data` the `test` rows, laid out as those of `like` are.
DataResult<void> add_test(DataResult<sgd::Dataset> test, const sgd::TrainingSet& like,
                          unsigned threads, TrainingData& data) {
  if (!test) return std::unexpected(test.error());
  data.test_fingerprint = test->fingerprint;
  data.test_source = test->shared_source;
  const std::uint64_t entries = test->rows.nonzero_count();
  auto rows = sgd::prepare_scoring(std::move(*test), like, threads);
  if (!rows) return bad_data(rows.error());
  data.unknown_test_entries = entries - rows->nonzero_count();
  data.unknown_test_labels = rows->labels().unseen_count();
  data.test = std::move(*rows);
  return {};
}

/// The same for the test data that `learn` names, if any, and the training rows of `data`.
DataResult<void> add_named_test(const LearnOptions& learn, sgd::LoadProgress* progress,
                                TrainingData& data) {
  if (learn.test.empty()) return {};
  return add_test(read_test(learn, progress), *data.train, learn.threads, data);
}

/// As many values, all of them the mean.
std::vector<double> all_alike(const std::vector<double>& values) {
  const double sum = std::accumulate(values.begin(), values.end(), 0.0);
  return std::vector<double>(values.size(), sum / static_cast<double>(values.size()));
}

std::unexpected<DataFailure> other_data(std::string_view what) {
  return data_failure(kBadData,
                      fmt::format("the {} that came from other members is not the run's", what));
}

sgd::RowRoom room_for_change() {
  return {.memory = available_bytes() / 2,
          .new_file = room_for_rows().new_file,
          .on_damage = end_without_rows};
}

/// Whether test data of these labels are of a run with those: they may have more.
bool has_labels_of(const sgd::LabelEncoding& test, const sgd::LabelEncoding& run) {
  if (run.column_count() == 1 || test.column_count() == 1) return test == run;
  return test.is_multilabel == run.is_multilabel && std::ranges::includes(test.labels, run.labels);
}

/// The test rows as a set, with all labels that they have as columns. It is made from what every
/// node with these rows has, so that all give the same bytes.
sgd::TrainingSet test_set_of(const TrainingData& data, const sgd::RunConstants& constants) {
  sgd::TrainingSet set = layout_of(constants);
  set.rows = *data.test;
  set.scale.factor = data.train->scale.factor;
  set.mean_square.resize(constants.file_index.size());
  set.fingerprint = data.test_fingerprint;
  sgd::LabelEncoding all = constants.labels;
  std::ranges::copy(data.test->labels().unseen(), std::back_inserter(all.labels));
  std::ranges::sort(all.labels);
  set.relabel(std::move(all));
  return set;
}

/// The inverse: gives `data` the test rows in a cache of such a set.
DataResult<void> add_fetched_test(const std::string& path, const sgd::RunConstants& constants,
                                  unsigned threads, sgd::LoadProgress* progress,
                                  TrainingData& data) {
  auto test = sgd::open_cache(path, threads, progress);
  if (!test) return bad_data(test.error());
  if (test->fingerprint != constants.test_fingerprint ||
      !has_labels_of(test->labels, constants.labels) ||
      test->scale.factor != data.train->scale.factor ||
      !std::ranges::equal(test->order.features(), constants.file_index)) {
    return other_data("test data");
  }
  test->relabel(constants.labels);
  data.test = std::move(test->rows);
  data.test_fingerprint = test->fingerprint;
  return {};
}

/// Returns how the columns of `data` are to be changed, and sets data.column_warning.
sgd::Standardization plan_columns(const sgd::RunSettings& settings, TrainingData& data) {
  const sgd::TrainingSet& train = *data.train;
  auto columns = sgd::standardization_of(train, settings.bias, !settings.init.empty());
  if (settings.l1 <= 0 && !settings.is_sharded) {
    if (const auto feature = sgd::feature_with_outlier(train.rows)) {
      data.column_warning = fmt::format(
          "one value of feature {} dwarfs all its others, so the feature hardly counts; correct or "
          "remove that value",
          train.order.feature_of(*feature) + 1);
    }
    return columns;
  }
  if (const std::size_t count = columns.unlike.size(); count > 0) {
    data.column_warning = fmt::format(
        "feature {}{} is far from zero or of another size than the rest, so the model may be poor; "
        "centre and scale it yourself, since {}",
        train.order.feature_of(columns.unlike.front()) + 1,
        count > 1 ? fmt::format(" (and {} more)", count - 1) : "",
        settings.l1 > 0 ? "--l1 is one strength for all weights"
                        : "no member of --shard knows the columns of the others");
  }
  return {};
}

void apply_columns(sgd::Standardization columns, const sgd::RunSettings& settings, unsigned threads,
                   TrainingData& data) {
  if (data.test) sgd::standardize(*data.test, columns, threads, room_for_change());
  sgd::RowRoom room = room_for_change();
  if (settings.is_split) room.memory = 0;  // only this node's share is read
  sgd::standardize(*data.train, columns, threads, room);
  data.columns = std::move(columns);
}

}  // namespace

std::unexpected<DataFailure> data_failure(int exit_code, std::string message) {
  return std::unexpected(DataFailure{exit_code, std::move(message)});
}

std::unexpected<DataFailure> bad_data(const sgd::DataError& error) {
  return data_failure(kBadData, error.message());
}

void end_without_rows(const sgd::DataError& error) {
  say(stderr, "hogwild: {}\n", error.message());
  ::_exit(kBadData);
}

DataResult<void> check_memory(const std::string& what, const sgd::TrainingSet& train,
                              const LearnOptions& learn) {
  const std::uint64_t features = train.rows.feature_count();
  const std::uint64_t columns = train.labels.column_count();
  const std::string complaint = memory_complaint(
      fmt::format("training on {} with {} features and {} threads", what, features, learn.threads),
      sgd::learner_bytes(features, columns, learn.threads), available_bytes());
  if (complaint.empty()) return {};
  return data_failure(kFailed, complaint + "; expected fewer threads or features");
}

sgd::TrainingSet layout_of(const sgd::RunConstants& constants) {
  return {.order = sgd::FeatureOrder::of_features(constants.file_index),
          .labels = constants.labels,
          .scale = {.factor = std::ldexp(1.0F, constants.scale_exponent)}};
}

sgd::Standardization column_change_of(const sgd::RunConstants& constants) {
  sgd::Standardization change{.mean = constants.column_mean, .factor = constants.column_factor};
  for (float& mean : change.mean) mean = std::ldexp(mean, constants.scale_exponent);
  return change;
}

std::unexpected<DataFailure> hardly_classes(const std::string& data, std::uint64_t labels,
                                            std::uint64_t rows) {
  return bad_data({.file = data,
                   .reason = fmt::format("{} different labels in {} rows; expected --loss squared "
                                         "to predict numbers, or a few classes",
                                         labels, rows)});
}

DataResult<sgd::Dataset> read_test(const LearnOptions& learn, sgd::LoadProgress* progress) {
  sgd::RawReading raw;
  return read_test_as(learn, progress, raw);
}

DataResult<NamedData> read_named_data(const LearnOptions& learn, sgd::LoadProgress* progress) {
  sgd::RawReading raw{.options = learn.raw};
  raw.options->needs_labels = true;
  raw.options->labels_are_numbers = sgd::is_numeric(learn.loss);
  const auto train = open_data(learn, sgd::DataPart::kTrain, progress, raw);
  if (!train) return std::unexpected(train.error());
  NamedData named{.recipe = learn.recipe_text};
  if (const auto share = learn.held_out_share()) {
    auto sides = sgd::load_divided(train->source, *share, learn.threads, train->options);
    if (!sides) return train->failure(sides.error());
    std::tie(named.train, named.test) = std::move(*sides);
  } else {
    auto set = sgd::load_training(train->source, learn.threads, train->options);
    if (!set) return train->failure(set.error());
    named.train = std::move(*set);
  }
  if (!named.test && !learn.test.empty()) {
    raw.options.reset();  // test data never decide how they are read
    auto test = read_test_as(learn, progress, raw);
    if (!test) return std::unexpected(test.error());
    named.test = std::move(*test);
  }
  if (named.recipe.empty() && raw.recipe) named.recipe = sgd::to_text(*raw.recipe);
  named.notes.assign(raw.notes.begin(), raw.notes.end());
  return named;
}

DataResult<TrainingData> load_training_data(const LearnOptions& learn,
                                            sgd::LoadProgress* progress) {
  const Clock::time_point start = Clock::now();
  auto named = read_named_data(learn, progress);
  if (!named) return std::unexpected(named.error());
  TrainingData data{.train = std::move(named->train),
                    .recipe = std::move(named->recipe),
                    .notes = std::move(named->notes)};
  sgd::TrainingSet& train = *data.train;
  if (auto declared = sgd::declare(learn.shape, train); !declared) {
    return data_failure(kBadData, learn.train + " has " + declared.error());
  }
  if (auto added = sgd::add_features(learn.more_features, train); !added) {
    return data_failure(kBadData, learn.train + " and the model of --init have " + added.error());
  }
  const auto complaint =
      sgd::class_weight_complaint(learn.class_weight, train.labels, sgd::classes_of(data.recipe));
  if (!complaint.empty()) return data_failure(kUsage, complaint);
  const std::size_t labels = train.labels.labels.size();
  if (!train.labels.is_multilabel && learn.shape.labels.empty() &&
      sgd::are_hardly_classes(labels, train.rows.row_count())) {
    return hardly_classes(learn.train, labels, train.rows.row_count());
  }
  if (look_measured(train.labels)) {
    data.notes.push_back(
        fmt::format("the labels are {} different numbers, each taken for a class; --loss squared "
                    "predicts numbers",
                    labels));
  }
  auto done = check_memory(learn.train, train, learn);
  if (done && named->test) done = add_test(std::move(*named->test), train, learn.threads, data);
  return finished(std::move(data), done, start);
}

DataResult<TrainingData> load_all_training_data(const LearnOptions& learn,
                                                sgd::LoadProgress* progress) {
  auto data = load_training_data(learn, progress);
  if (!data || !learn.shape.labels.empty() || data->train->labels.is_numeric()) return data;
  const std::vector<float> labels = sgd::seen_labels(*data->train);
  if (labels.size() > 1) return data;
  return data_failure(kBadData,
                      fmt::format("{}: all {} rows have the label {}; expected two classes, or the "
                                  "missing ones named by --labels",
                                  learn.train, data->train->rows.row_count(),
                                  sgd::label_text(labels.front(), sgd::classes_of(data->recipe))));
}

DataResult<TrainingData> load_test_data(const LearnOptions& learn,
                                        const sgd::RunConstants& constants,
                                        sgd::LoadProgress* progress) {
  const Clock::time_point start = Clock::now();
  TrainingData data;
  const auto done = add_test(read_test(learn, progress), layout_of(constants), learn.threads, data);
  if (done && constants.has_changed_columns()) {
    sgd::standardize(*data.test, column_change_of(constants), learn.threads, room_for_change());
  }
  return finished(std::move(data), done, start);
}

DataResult<TrainingData> load_fetched_data(const FetchedData& fetched, const LearnOptions& learn,
                                           const sgd::RunInfo& info, sgd::LoadProgress* progress) {
  const Clock::time_point start = Clock::now();
  const sgd::RunConstants& constants = info.constants;
  TrainingData data;
  if (fetched.train_cache.empty()) {
    LearnOptions train_only = learn;
    train_only.test.clear();
    // Features of the model that the run started from may be in no row.
    if (!info.settings.init.empty()) train_only.more_features = constants.file_index;
    auto loaded = load_training_data(train_only, progress);
    if (!loaded) return loaded;
    data = std::move(*loaded);
  } else {
    auto train = sgd::open_cache(fetched.train_cache, learn.threads, progress);
    if (!train) return bad_data(train.error());
    const auto fits = check_memory("the run's data", data.train.emplace(std::move(*train)), learn);
    if (!fits) return std::unexpected(fits.error());
  }
  auto done = fetched.test_cache.empty()
                  ? add_named_test(learn, progress, data)
                  : add_fetched_test(fetched.test_cache, constants, learn.threads, progress, data);
  if (done && constants.has_changed_columns()) {
    auto changed = change_columns(data, info.settings, learn.threads);
    if (changed) data.changed = std::make_shared<const TrainingData>(std::move(*changed));
    data.column_warning = {};  // the members that named the data have logged it
  }
  if (done && !fetched.train_cache.empty()) {
    sgd::RunConstants own = run_constants(data.changed ? *data.changed : data);
    own.test_fingerprint = constants.test_fingerprint;
    if (own != constants) done = other_data("training data");
  }
  return finished(std::move(data), done, start);
}

DataResult<TrainingData> lay_out_part(const TrainingData& own, const LearnOptions& learn,
                                      const sgd::RunConstants& constants,
                                      sgd::LoadProgress* progress) {
  const Clock::time_point start = Clock::now();
  const sgd::NewFile new_file = room_for_rows().file_for(own.train->rows.unchecked().byte_count());
  auto part = sgd::laid_out_for(*own.train, constants, new_file);
  if (!part) return data_failure(kBadData, learn.train + ": " + part.error());
  TrainingData data{.train = std::move(*part), .part = own.part};
  auto done = check_memory(learn.train, *data.train, learn);
  if (done) done = add_named_test(learn, progress, data);
  return finished(std::move(data), done, start);
}

std::optional<sgd::OfferedData> offered_data(std::shared_ptr<const TrainingData> data,
                                             const sgd::RunConstants& constants,
                                             sgd::DataPart part) {
  const bool is_train = part == sgd::DataPart::kTrain;
  if (is_train ? !data->train.has_value() : !data->test.has_value()) return std::nullopt;
  const auto set = is_train
                       ? std::shared_ptr<const sgd::TrainingSet>(data, &*data->train)
                       : std::make_shared<const sgd::TrainingSet>(test_set_of(*data, constants));
  // Without names, which the run has: not all donors may know them.
  const auto image = std::make_shared<const sgd::CacheImage>(
      *set, std::ranges::max(constants.file_index) + 1, "", 1);
  return sgd::OfferedData{
      image->id(), image->file_bytes(),
      [set, image](std::uint64_t offset, std::span<std::byte> out) { image->read(offset, out); }};
}

void change_columns_in_place(const sgd::RunSettings& settings, unsigned threads,
                             TrainingData& data) {
  sgd::Standardization columns = plan_columns(settings, data);
  if (columns.changes_rows()) apply_columns(std::move(columns), settings, threads, data);
}

std::optional<TrainingData> change_columns(TrainingData& data, const sgd::RunSettings& settings,
                                           unsigned threads) {
  sgd::Standardization columns = plan_columns(settings, data);
  if (!columns.changes_rows()) return std::nullopt;
  TrainingData changed = data;
  apply_columns(std::move(columns), settings, threads, changed);
  return changed;
}

sgd::RunConstants run_constants(const TrainingData& data) {
  const sgd::TrainingSet& train = *data.train;
  sgd::RunConstants constants;
  constants.rows = train.rows.row_count();
  constants.scale_exponent = std::ilogb(train.scale.factor);
  constants.train_fingerprint = train.fingerprint;
  constants.test_fingerprint = data.test_fingerprint;
  constants.labels = train.labels;
  if (train.labels.is_numeric()) {
    constants.positives = {0};
    constants.numbers = sgd::range_of(train.rows);
  } else {
    constants.positives = sgd::count_positives(train.rows.labels());
  }
  constants.mean_weight = train.rows.labels().mean_weight();
  constants.metric = sgd::is_wide_table(train.rows)
                         ? sgd::metric_of(all_alike(train.mean_square), constants.rows)
                         : sgd::metric_of(train.mean_square, constants.rows);
  constants.file_index.assign(train.order.features().begin(), train.order.features().end());
  if (const sgd::Standardization& columns = data.columns; columns.changes_rows()) {
    constants.column_factor = columns.factor;
    for (float& factor : constants.column_factor) factor /= columns.common_factor;
    constants.column_mean = columns.mean;
    for (float& mean : constants.column_mean) mean *= columns.common_factor / train.scale.factor;
  }
  return constants;
}

sgd::RowSpan held_back(const sgd::RunInfo& info) {
  return {info.trained_rows(), info.constants.rows};
}

std::string held_back_complaint(const LearnOptions& learn, std::uint64_t rows) {
  const bool wants = learn.probabilities && learn.loss != sgd::Loss::kLogistic;
  if (!wants || sgd::held_back_rows(learn.loss, true, rows) > 0) return {};
  return "--probabilities: " + std::to_string(rows) +
         " rows are too few to keep a tenth back; expected 10 or more, or --loss logistic";
}

}  // namespace hogwild::daemon
