#include "daemon/load/partitions.hpp"

#include <atomic>
#include <chrono>
#include <utility>

#include "daemon/load/segments.hpp"
#include "daemon/os/memory_limits.hpp"
#include "sgd/base/mix64.hpp"
#include "sgd/base/parallel.hpp"
#include "sgd/data/dataset/dataset_builder.hpp"
#include "sgd/data/formats/cache_file.hpp"
#include "sgd/job/outlier_warning.hpp"
#include "sgd/job/summary_collector.hpp"

namespace hogwild::daemon {
namespace {

// The test rows are not converted yet, because they may have features and classes of other shards.
DataResult<TrainingData> open_shard(LearnOptions learn, sgd::LoadProgress* progress) {
  learn.is_shard = true;
  auto data = load_training_data(learn, progress);
  if (!data && data.error().cause && data.error().cause->cause == sgd::DataError::Cause::kNoRows) {
    return TrainingData{.notes = {learn.train + " has no rows, so this node does not train"}};
  }
  if (!data) return data;
  data->loss = find_stated_loss(learn, data->recipe);
  auto summary = sgd::summarize_rows(*data->train, data->test_fingerprint, data->held_out.get(),
                                     /*guesses_task=*/!data->loss);
  summary.fingerprint += learn.shard_id.value_or(0);
  if (data->recipe) summary.ranges = sgd::list_ranges(*data->recipe);
  data->summary = std::make_shared<const sgd::DataSummary>(std::move(summary));
  return data;
}

DataResult<TrainingData> open_all_rows(const LearnOptions& learn, const sgd::RunSettings& settings,
                                       const WarmStartModel* initial, sgd::LoadProgress* progress) {
  auto data = load_full_training_data(learn, progress);
  if (!data) return data;
  derive_constants(settings, *data);
  // Other members may download the rows as they are, so training gets a copy.
  TrainingData trained = *data;
  standardize_rows(*data->constants, learn.threads, trained, /*is_lazy=*/settings.is_split);
  if (initial != nullptr) {
    const auto added = prepare_warm_start(*initial, settings, trained);
    if (!added) return std::unexpected(added.error());
  }
  if (!data->constants->is_standardized()) return trained;
  data->feature_warning = trained.feature_warning;
  trained.constants = nullptr;
  data->standardized = std::make_shared<const TrainingData>(std::move(trained));
  return data;
}

/// Returns the amount of arithmetic that `threads` threads get done in a fixed time. It reflects
/// the cores, a CPU quota and other processes, but not the speed of the storage.
std::uint32_t measure_speed(unsigned threads) {
  constexpr std::chrono::milliseconds kDuration{100};  // The usual period of a CPU quota.
  constexpr int kStepsPerUnit = 10'000;
  const auto end = std::chrono::steady_clock::now() + kDuration;
  std::atomic<std::uint32_t> units{1};
  sgd::parallel_for(threads, threads, [&](std::size_t thread) {
    volatile std::uint64_t state = thread;  // The compiler must not drop the work.
    for (; std::chrono::steady_clock::now() < end; ++units) {
      for (int step = 0; step < kStepsPerUnit; ++step) state = sgd::mix64(state);
    }
  });
  return units;
}

/// Returns a note if this node has read all rows, although its share of them might have sufficed.
/// `divisible` is the result of validate_split().
std::optional<std::string> advise_on_split(const LearnOptions& learn,
                                           const sgd::RunSettings& settings,
                                           const std::expected<void, std::string>& divisible,
                                           const sgd::TrainingRows& rows) {
  constexpr std::uint64_t kManyValues = 10'000'000;  // Parsing them takes about a second.
  if (!settings.is_split) {
    if (!divisible || settings.expect < 2 || rows.nonzero_count() < kManyValues) return {};
    return "each node reads all rows; with --split, each reads and keeps only its share";
  }
  if (learn.holdout_fraction()) {
    return "--split: each node reads all rows to hold out a test set; name a file in --test to "
           "avoid this";
  }
  if (sgd::is_cache_file(learn.train)) return {};  // Its rows are read when they are needed.
  return "--split: each node reads all rows, because " + divisible.error() +
         "; train on a cache to avoid this, see hogwild data convert";
}

/// Adds the rows of --test to `data`, with the hash that the run knows them by.
DataResult<void> load_shared_test_rows(const LearnOptions& learn, const sgd::TrainingSet& layout,
                                       sgd::LoadProgress* progress, TrainingData& data) {
  const auto loaded = load_test_rows(learn, layout, progress, data);
  if (!loaded || !learn.fitted_recipe || learn.fitted_recipe->format != sgd::InputFormat::kCsv)
    return loaded;
  const auto unclamped = read_unclamped_test_data(learn, progress);
  if (!unclamped) return std::unexpected(unclamped.error());
  data.test_fingerprint = unclamped->fingerprint;
  return {};
}

/// Adds the private test rows of a shard to `data`, or else the rows of --test.
DataResult<void> convert_test_rows(const LearnOptions& learn, const sgd::RunConstants& constants,
                                   sgd::LoadProgress* progress, TrainingData& data) {
  if (learn.test.empty() || (learn.holdout_fraction() && !data.held_out)) return {};
  const sgd::TrainingSet layout = make_empty_set(constants);
  if (!data.held_out) return load_shared_test_rows(learn, layout, progress, data);
  sgd::DatasetBuilder copy(make_spill_policy());
  sgd::feed_dataset(*data.held_out, learn.threads, copy);
  sgd::Dataset rows = std::move(copy).finish(data.held_out->name, learn.threads);
  rows.fingerprint = 0;  // Private rows are not compared.
  return add_test_rows(std::move(rows), layout, learn.threads, data);
}

}  // namespace

DataResult<TrainingData> open_partitions(const LearnOptions& learn,
                                         const sgd::RunSettings& settings,
                                         const WarmStartModel* initial,
                                         sgd::LoadProgress* progress) {
  if (settings.is_sharded) return open_shard(learn, progress);
  const auto divisible = validate_split(learn, settings);
  if (settings.is_split && divisible) {
    // Smaller files take less time to read than the measurement could save.
    constexpr std::uint64_t kMinBalancedBytes = std::uint64_t{64} << 20U;
    auto data = open_segments(learn, progress);
    if (data && data->segments->total_bytes() >= kMinBalancedBytes && !settings.is_reproducible())
      data->speed = measure_speed(learn.threads);
    return data;
  }
  auto data = open_all_rows(learn, settings, initial, progress);
  if (!data) return data;
  if (const auto note = advise_on_split(learn, settings, divisible, data->train->rows))
    data->notes.emplace_back(*note);
  return data;
}

DataResult<TrainingData> convert_partitions(const TrainingData& opened, const LearnOptions& learn,
                                            const sgd::RunConstants& constants,
                                            sgd::LoadProgress* progress) {
  TrainingData data{.segments = opened.segments,
                    .held_out = opened.held_out,
                    .read_handlers = learn.read_handlers,
                    .speed = opened.speed};
  if (const auto added = convert_test_rows(learn, constants, progress, data); !added)
    return std::unexpected(added.error());
  if (opened.train && !opened.segments) {
    auto shard = sgd::remap_shard(*opened.train, constants, learn.threads, make_spill_policy());
    if (!shard) return data_failure(kBadData, learn.train + ": " + shard.error());
    data.train = std::move(*shard);
    data.summary = opened.summary;
    add_standardized_copy(constants, learn.threads, data);
  } else {
    standardize_rows(constants, learn.threads, data);
  }
  if (opened.segments) {
    auto rows = convert_segments(opened.segments, learn, constants);
    if (!rows) return std::unexpected(rows.error());
    data.train = std::move(*rows);
  }
  if (data.train) {
    if (const auto fits = check_memory(learn.train, *data.train, learn); !fits)
      return std::unexpected(fits.error());
    data.feature_warning =
        sgd::describe_outliers(constants.outliers, constants.feature_ids, learn.fitted_recipe);
  }
  return data;
}

}  // namespace hogwild::daemon
