#include "daemon/training/training_data.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <numeric>
#include <span>
#include <vector>

#include "daemon/host/exit_code.hpp"
#include "daemon/host/memory_allowance.hpp"
#include "daemon/host/messages.hpp"
#include "sgd/data/cache.hpp"
#include "sgd/data/data_source.hpp"
#include "sgd/data/parallel.hpp"
#include "sgd/data/recipe.hpp"
#include "sgd/data/source.hpp"
#include "sgd/learn/sums_layout.hpp"
#include "sgd/replica/part.hpp"

namespace hogwild::daemon {
namespace {

using Clock = std::chrono::steady_clock;

double seconds_since(Clock::time_point start) {
  return std::chrono::duration<double>(Clock::now() - start).count();
}

std::unexpected<DataFailure> bad_source(const sgd::DataError& error,
                                        const sgd::DataSource& source) {
  return std::unexpected(DataFailure{kBadData, sgd::explained(error, source)});
}

/// How `learn` has raw data read. Rows without a label teach nothing and test nothing.
std::expected<sgd::RawReading, DataFailure> reading_of(const LearnOptions& learn) {
  sgd::RawReading raw{.left_out = sgd::UnlabelledRows{}};
  if (learn.recipe_text.empty()) return raw;
  auto recipe = sgd::parse_recipe(learn.recipe_text, "the recipe of the training data");
  if (!recipe) return bad_data(recipe.error());
  raw.recipe = std::move(*recipe);
  return raw;
}

/// Notes the rows of `data` that were left out, if any.
void note_left_out(const std::string& data, sgd::RawReading& raw) {
  const sgd::UnlabelledRows left_out = std::exchange(*raw.left_out, {});
  if (left_out.count == 0) return;
  raw.notes.push_back(
      fmt::format("{}: rows without a label are left out: {}, the first is in line {}", data,
                  left_out.count, left_out.first_line));
}

std::expected<sgd::Dataset, DataFailure> read_test_as(const LearnOptions& learn, unsigned threads,
                                                      sgd::LoadProgress* progress,
                                                      sgd::RawReading& raw) {
  const auto source = sgd::parse_data_source(learn.test, learn.from);
  if (!source) return std::unexpected(DataFailure{kUsage, source.error()});
  auto room = room_for_rows(*source);
  if (!room) return std::unexpected(DataFailure{kFailed, std::move(room.error())});
  auto dataset = sgd::load_data(*source, sgd::DataPart::kTest, threads, progress, &raw,
                                {.room = std::move(*room)});
  if (!dataset) return bad_source(dataset.error(), *source);
  note_left_out(learn.test, raw);
  // Later, only the numbers of the classes are known.
  if (source->is_raw() && raw.recipe->classes.size() == 2) {
    const auto& classes = raw.recipe->classes;
    const auto row = static_cast<std::uint64_t>(std::ranges::find(dataset->label, 3.0F) -
                                                dataset->label.begin());
    if (row < dataset->row_count()) {
      return bad_data(
          {learn.test, dataset->lines.line_of(row), 1,
           fmt::format("a third class; expected {} or {}, the classes of the training data",
                       classes[0], classes[1])});
    }
  }
  return std::move(*dataset);
}

/// Whether classes look like numbers that were measured: names are numbered without gaps.
bool look_measured(const sgd::LabelEncoding& labels) {
  if (labels.is_multilabel || labels.labels.size() <= 2) return false;
  const auto is_whole = [](float label) { return label == std::nearbyint(label); };
  const float span = labels.labels.back() - labels.labels.front();
  return !std::ranges::all_of(labels.labels, is_whole) ||
         (labels.labels.size() > 20 && span > 2.0F * static_cast<float>(labels.labels.size()));
}

/// Lays test rows out for training data that is there.
std::expected<void, DataFailure> add_test(sgd::Dataset test, const sgd::FeatureOrder& order,
                                          const sgd::LabelEncoding& labels,
                                          const sgd::RowScale& scale, unsigned threads,
                                          TrainingData& data) {
  data.test_fingerprint = test.fingerprint;
  data.test_source = test.shared_source;
  auto scoring = sgd::prepare_scoring(std::move(test), order, labels, scale, threads);
  if (!scoring) return bad_data(scoring.error());
  data.unknown_test_entries = scoring->unknown_entries;
  data.unknown_test_labels = scoring->unknown_labels;
  data.test = std::move(scoring->rows);
  return {};
}

/// The test data that `learn` names, if any, laid out for the training data that is there.
std::expected<void, DataFailure> add_named_test(const LearnOptions& learn, unsigned threads,
                                                sgd::LoadProgress* progress, TrainingData& data) {
  if (learn.test.empty()) return {};
  auto test = read_test(learn, progress);
  if (!test) return std::unexpected(test.error());
  const sgd::TrainingSet& train = *data.train;
  return add_test(std::move(*test), train.order, train.labels, train.scale, threads, data);
}

/// As many values, all of them the mean.
std::vector<double> all_alike(const std::vector<double>& values) {
  const double sum = std::accumulate(values.begin(), values.end(), 0.0);
  return std::vector<double>(values.size(), sum / static_cast<double>(values.size()));
}

std::expected<sgd::TrainingSet, DataFailure> open_cache(const std::string& path, unsigned threads,
                                                        sgd::LoadProgress* progress) {
  const auto cache = sgd::Cache::open(path, threads, progress);
  if (!cache) return bad_data(cache.error());
  return cache->training_set();
}

std::unexpected<DataFailure> other_data(std::string_view what) {
  return std::unexpected(DataFailure{
      kBadData, "the " + std::string(what) + " that came from other members is not the run's"});
}

sgd::ChangeRoom room_for_change() {
  return {available_bytes() / 2, room_for_rows().new_file, end_without_rows};
}

sgd::RowScale scale_of(const sgd::RunConstants& constants) {
  return {.factor = std::ldexp(1.0F, constants.scale_exponent)};
}

/// Whether test data of these labels are of a run with those: they may have more.
bool has_labels_of(const sgd::LabelEncoding& test, const sgd::LabelEncoding& run) {
  if (run.column_count() == 1 || test.column_count() == 1) return test == run;
  return test.is_multilabel == run.is_multilabel && std::ranges::includes(test.labels, run.labels);
}

/// The test rows as a set, with all labels that they have as columns. It is made from what every
/// node with these rows has, so that all give the same bytes.
sgd::TrainingSet test_set_of(const TrainingData& data, const sgd::RunConstants& constants) {
  sgd::TrainingSet set{.rows = *data.test,
                       .order = sgd::FeatureOrder::of_features(constants.file_index),
                       .labels = constants.labels,
                       .scale = {.factor = data.train->scale.factor},
                       .mean_square = std::vector<double>(constants.file_index.size()),
                       .fingerprint = data.test_fingerprint};
  const sgd::RowLabels& labels = data.test->labels();
  std::ranges::copy(labels.unseen(), std::back_inserter(set.labels.labels));
  std::ranges::sort(set.labels.labels);
  set.rows.reshape(sgd::labels_anew(labels, constants.labels, set.labels),
                   set.rows.feature_count());
  return set;
}

}  // namespace

std::unexpected<DataFailure> bad_data(const sgd::DataError& error) {
  return std::unexpected(DataFailure{kBadData, error.message()});
}

void end_without_rows(const sgd::DataError& error) {
  say(stderr, "hogwild: {}\n", error.message());
  ::_exit(kBadData);
}

std::expected<void, DataFailure> check_memory(const std::string& what,
                                              const sgd::TrainingSet& train,
                                              const LearnOptions& learn, unsigned threads) {
  const std::uint64_t columns = learn.lambda.size() * train.labels.column_count();
  const std::uint64_t needed = sgd::learner_bytes(train.rows.feature_count(), columns, threads);
  auto complaint = memory_complaint("training on " + what + " with " +
                                        std::to_string(train.rows.feature_count()) +
                                        " features and " + std::to_string(threads) + " threads",
                                    needed, available_bytes());
  if (complaint.empty()) return {};
  return std::unexpected(DataFailure{kFailed, complaint + "; expected fewer threads or features"});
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

std::expected<sgd::Dataset, DataFailure> read_test(const LearnOptions& learn,
                                                   sgd::LoadProgress* progress) {
  auto raw = reading_of(learn);
  if (!raw) return std::unexpected(raw.error());
  return read_test_as(learn, learn.threads, progress, *raw);
}

std::expected<NamedData, DataFailure> read_named_data(const LearnOptions& learn, unsigned threads,
                                                      sgd::LoadProgress* progress) {
  const auto source = sgd::parse_data_source(learn.train, learn.from);
  if (!source) return std::unexpected(DataFailure{kUsage, source.error()});
  auto raw = reading_of(learn);
  if (!raw) return std::unexpected(raw.error());
  if (source->is_raw()) {
    raw->options = learn.raw;
    raw->options->needs_labels = true;
    raw->options->labels_are_numbers = sgd::is_numeric(learn.loss);
  }
  NamedData named{.recipe = learn.recipe_text};
  raw->names.emplace();
  const auto take_train = [&](sgd::TrainingSet train) {
    named.train = std::move(train);
    if (!raw->names->empty()) {
      named.train.names = sgd::join_names(*raw->names, named.train.order);
    }
    raw->names.reset();  // of training data alone
  };
  auto room = room_for_rows(*source);
  if (!room) return std::unexpected(DataFailure{kFailed, std::move(room.error())});
  const sgd::TrainingForm form{
      .kind = learn.label_kind(), .room = std::move(*room), .on_damage = end_without_rows};
  if (const auto share = learn.held_out_share()) {
    auto divided = sgd::load_divided(*source, *share, threads, progress, &*raw, form);
    if (!divided) return bad_source(divided.error(), *source);
    take_train(std::move(divided->train));
    named.test = std::move(divided->test);
    note_left_out(learn.train, *raw);
  } else {
    auto train = sgd::load_training(*source, threads, progress, &*raw, form);
    if (!train) return bad_source(train.error(), *source);
    take_train(std::move(*train));
    note_left_out(learn.train, *raw);
    raw->options.reset();  // test data never decide how they are read
    if (!learn.test.empty()) {
      auto test = read_test_as(learn, threads, progress, *raw);
      if (!test) return std::unexpected(test.error());
      named.test = std::move(*test);
    }
  }
  if (named.recipe.empty() && raw->recipe) named.recipe = sgd::to_text(*raw->recipe);
  named.notes.assign(raw->notes.begin(), raw->notes.end());
  return named;
}

std::expected<TrainingData, DataFailure> load_training_data(const LearnOptions& learn,
                                                            unsigned threads,
                                                            sgd::LoadProgress* progress) {
  const Clock::time_point start = Clock::now();
  auto named = read_named_data(learn, threads, progress);
  if (!named) return std::unexpected(named.error());
  if (auto declared = sgd::declare(learn.shape, named->train); !declared) {
    return std::unexpected(DataFailure{kBadData, learn.train + " has " + declared.error()});
  }
  if (auto added = sgd::add_features(learn.more_features, named->train); !added) {
    return std::unexpected(
        DataFailure{kBadData, learn.train + " and the model of --init have " + added.error()});
  }
  auto complaint = sgd::class_weight_complaint(learn.class_weight, named->train.labels,
                                               sgd::classes_of(named->recipe));
  if (!complaint.empty()) return std::unexpected(DataFailure{kUsage, std::move(complaint)});
  TrainingData data{.recipe = std::move(named->recipe), .notes = std::move(named->notes)};
  const std::size_t labels = named->train.labels.labels.size();
  if (!named->train.labels.is_multilabel && learn.shape.labels.empty() &&
      sgd::are_hardly_classes(labels, named->train.rows.row_count())) {
    return hardly_classes(learn.train, labels, named->train.rows.row_count());
  }
  if (look_measured(named->train.labels)) {
    data.notes.push_back(fmt::format(
        "the labels are {} different numbers, each taken for a class; --loss squared predicts "
        "numbers",
        labels));
  }
  data.train = std::move(named->train);
  if (const auto fits = check_memory(learn.train, *data.train, learn, threads); !fits) {
    return std::unexpected(fits.error());
  }
  if (named->test) {
    const sgd::TrainingSet& train = *data.train;
    const auto added =
        add_test(std::move(*named->test), train.order, train.labels, train.scale, threads, data);
    if (!added) return std::unexpected(added.error());
  }
  data.load_s = seconds_since(start);
  return data;
}

std::expected<TrainingData, DataFailure> load_all_training_data(const LearnOptions& learn,
                                                                sgd::LoadProgress* progress) {
  auto data = load_training_data(learn, learn.threads, progress);
  if (!data || !learn.shape.labels.empty() || data->train->labels.is_numeric()) return data;
  const std::vector<float> labels = sgd::seen_labels(*data->train);
  if (labels.size() > 1) return data;
  return std::unexpected(
      DataFailure{kBadData, learn.train + ": all " + std::to_string(data->train->rows.row_count()) +
                                " rows have the label " +
                                sgd::label_text(labels.front(), sgd::classes_of(data->recipe)) +
                                "; expected two classes, or the missing ones named by --labels"});
}

std::expected<TrainingData, DataFailure> load_test_data(const LearnOptions& learn,
                                                        const sgd::RunConstants& constants,
                                                        unsigned threads,
                                                        sgd::LoadProgress* progress) {
  const Clock::time_point start = Clock::now();
  TrainingData data;
  auto test = read_test(learn, progress);
  if (!test) return std::unexpected(test.error());
  const auto order = sgd::FeatureOrder::of_features(constants.file_index);
  const auto added =
      add_test(std::move(*test), order, constants.labels, scale_of(constants), threads, data);
  if (!added) return std::unexpected(added.error());
  if (constants.has_changed_columns())
    sgd::standardize(*data.test, column_change_of(constants), threads, room_for_change());
  data.load_s = seconds_since(start);
  return data;
}

std::expected<TrainingData, DataFailure> load_fetched_data(const FetchedData& fetched,
                                                           const LearnOptions& learn,
                                                           const sgd::RunInfo& info,
                                                           unsigned threads,
                                                           sgd::LoadProgress* progress) {
  const Clock::time_point start = Clock::now();
  const sgd::RunConstants& constants = info.constants;
  TrainingData data;
  if (fetched.train_cache.empty()) {
    LearnOptions train_only = learn;
    train_only.test.clear();
    // Features of the model that the run started from may be in no row.
    if (!info.settings.init.empty()) train_only.more_features = constants.file_index;
    auto loaded = load_training_data(train_only, threads, progress);
    if (!loaded) return loaded;
    data = std::move(*loaded);
  } else {
    auto train = open_cache(fetched.train_cache, threads, progress);
    if (!train) return std::unexpected(train.error());
    data.train = std::move(*train);
    if (const auto fits = check_memory("the run's data", *data.train, learn, threads); !fits) {
      return std::unexpected(fits.error());
    }
  }
  if (!fetched.test_cache.empty()) {
    auto test = open_cache(fetched.test_cache, threads, progress);
    if (!test) return std::unexpected(test.error());
    const auto features = test->order.features();
    if (test->fingerprint != constants.test_fingerprint ||
        !has_labels_of(test->labels, constants.labels) ||
        test->scale.factor != data.train->scale.factor ||
        !std::equal(features.begin(), features.end(), constants.file_index.begin(),
                    constants.file_index.end())) {
      return other_data("test data");
    }
    test->rows.reshape(sgd::labels_anew(test->rows.labels(), test->labels, constants.labels),
                       test->rows.feature_count());
    data.test = std::move(test->rows);
    data.test_fingerprint = test->fingerprint;
  } else if (const auto added = add_named_test(learn, threads, progress, data); !added) {
    return std::unexpected(added.error());
  }
  if (constants.has_changed_columns()) {
    if (auto change = change_columns(data, info.settings, threads); change.data) {
      data.changed = std::make_shared<const TrainingData>(std::move(*change.data));
    }
  }
  if (!fetched.train_cache.empty()) {
    sgd::RunConstants own = run_constants(data.changed ? *data.changed : data);
    own.test_fingerprint = constants.test_fingerprint;
    if (own != constants) return other_data("training data");
  }
  data.load_s = seconds_since(start);
  return data;
}

std::expected<TrainingData, DataFailure> lay_out_part(const TrainingData& own,
                                                      const LearnOptions& learn,
                                                      const sgd::RunConstants& constants,
                                                      unsigned threads,
                                                      sgd::LoadProgress* progress) {
  const Clock::time_point start = Clock::now();
  TrainingData data;
  const sgd::RowRoom room = room_for_rows();
  const bool has_room = own.train->rows.unchecked().byte_count() <= room.memory;
  auto part = sgd::laid_out_for(*own.train, constants, has_room ? sgd::NewFile() : room.new_file);
  if (!part) {
    return std::unexpected(DataFailure{kBadData, learn.train + ": " + part.error()});
  }
  if (const auto fits = check_memory(learn.train, *part, learn, threads); !fits) {
    return std::unexpected(fits.error());
  }
  data.train = std::move(*part);
  data.part = own.part;
  if (const auto added = add_named_test(learn, threads, progress, data); !added) {
    return std::unexpected(added.error());
  }
  data.load_s = seconds_since(start);
  return data;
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

namespace {

/// How columns are to be changed, or why they stay as they are.
struct ColumnPlan {
  sgd::Standardization columns{};
  std::string warning{};
};

ColumnPlan plan_columns(const sgd::TrainingSet& train, const sgd::RunSettings& settings) {
  std::string_view obstacle;
  if (settings.l1 > 0) {
    obstacle = "--l1 is one strength for all weights";
  } else if (settings.is_sharded) {
    obstacle = "no member of --shard knows the columns of the others";
  }
  sgd::Standardization columns =
      sgd::standardization_of(train, settings.bias, !settings.init.empty());
  if (!obstacle.empty()) {
    if (columns.unlike.empty()) return {};
    const std::size_t others = columns.unlike.size() - 1;
    return {.warning =
                fmt::format("feature {}{} is far from zero or of another size than the rest, so "
                            "the model may be poor; centre and "
                            "scale it yourself, since {}",
                            train.order.feature_of(columns.unlike.front()) + 1,
                            others > 0 ? fmt::format(" (and {} more)", others) : "", obstacle)};
  }
  ColumnPlan plan{.columns = std::move(columns)};
  if (const auto feature = sgd::feature_with_outlier(train.rows)) {
    plan.warning = fmt::format(
        "one value of feature {} dwarfs all its others, so the feature hardly counts; correct or "
        "remove that value",
        train.order.feature_of(*feature) + 1);
  }
  return plan;
}

void apply_columns(sgd::Standardization columns, const sgd::RunSettings& settings, unsigned threads,
                   TrainingData& data) {
  if (data.test) sgd::standardize(*data.test, columns, threads, room_for_change());
  sgd::ChangeRoom room = room_for_change();
  if (settings.is_split) room.memory = 0;  // only this node's share is read
  sgd::standardize(*data.train, columns, threads, room);
  data.columns = std::move(columns);
}

}  // namespace

void change_columns_in_place(const sgd::RunSettings& settings, unsigned threads,
                             TrainingData& data) {
  ColumnPlan plan = plan_columns(*data.train, settings);
  data.column_warning = std::move(plan.warning);
  if (plan.columns.changes_rows()) apply_columns(std::move(plan.columns), settings, threads, data);
}

ColumnChange change_columns(const TrainingData& data, const sgd::RunSettings& settings,
                            unsigned threads) {
  ColumnPlan plan = plan_columns(*data.train, settings);
  ColumnChange change{.warning = std::move(plan.warning)};
  if (plan.columns.changes_rows())
    apply_columns(std::move(plan.columns), settings, threads, change.data.emplace(data));
  return change;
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
