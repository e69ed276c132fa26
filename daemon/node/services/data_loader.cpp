#include "daemon/node/services/data_loader.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cassert>
#include <filesystem>

#include "daemon/load/partitions.hpp"
#include "daemon/load/segments.hpp"
#include "daemon/log/console.hpp"
#include "daemon/log/load_display.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/memory_limits.hpp"
#include "daemon/os/messages.hpp"
#include "sgd/data/data_source.hpp"
#include "sgd/data/formats/cache_file.hpp"
#include "sgd/run/steps/compatibility.hpp"

namespace hogwild::daemon {
namespace {

using std::chrono::seconds;

/// The interval between log lines about a slow load.
constexpr seconds kProgressLogInterval{3};
constexpr std::uint32_t kMaxBadDownloads = 5;
constexpr std::array kSplits = {sgd::DataSplit::kTrain, sgd::DataSplit::kTest};

std::string_view split_name(sgd::DataSplit split) {
  return split == sgd::DataSplit::kTrain ? "train" : "test";
}

/// Wraps the test rows in a TrainingSet, with one output for each label that they have, so that
/// they can be sent as a cache. Every node with these rows produces the same bytes.
sgd::TrainingSet make_test_set(const TrainingData& data, const sgd::RunConstants& constants) {
  sgd::TrainingSet set = make_empty_set(constants);
  set.rows = *data.test;
  set.scale.factor = data.train->scale.factor;
  set.mean_square.resize(constants.feature_ids.size());
  set.fingerprint = data.test_fingerprint;
  sgd::LabelEncoding all = constants.labels;
  std::ranges::copy(data.test->labels().unseen(), std::back_inserter(all.labels));
  std::ranges::sort(all.labels);
  set.relabel(std::move(all));
  return set;
}

/// Makes the training or test rows of `data` available for download, as the bytes of a cache file
/// that are generated on demand. Returns nullopt if `data` has no such rows. Test rows use the
/// feature order of the training rows.
std::optional<sgd::OfferedData> make_data_offer(std::shared_ptr<const TrainingData> data,
                                                const sgd::RunConstants& constants,
                                                sgd::DataSplit split) {
  const bool is_train = split == sgd::DataSplit::kTrain;
  if (is_train ? !data->train.has_value() : !data->test.has_value()) return std::nullopt;
  const auto set = is_train
                       ? std::shared_ptr<const sgd::TrainingSet>(data, &*data->train)
                       : std::make_shared<const sgd::TrainingSet>(make_test_set(*data, constants));
  // Omit the feature names. The run's spec has them, and not every donor knows them.
  const auto cache = std::make_shared<const sgd::VirtualCacheFile>(
      *set, std::ranges::max(constants.feature_ids) + 1, "", 1);
  return sgd::OfferedData{cache->id(), cache->file_bytes(),
                          [set, cache](std::uint64_t offset, std::span<std::byte> out) {
                            set->rows.guard([&] { cache->read(offset, out); });
                          }};
}

/// Describes the `loaded` data to the run. They have the feature order of the
/// run `indexed_for_run`, or their own order if it is 0.
sgd::LocalData describe_data(const TrainingData& loaded, sgd::RunId indexed_for_run) {
  sgd::LocalData data{.has_train = loaded.train || loaded.segments,
                      .has_test = loaded.test_fingerprint != 0 || loaded.held_out,
                      .test_fingerprint = loaded.test_fingerprint,
                      .text_id = loaded.segments ? loaded.segments->id() : 0,
                      .summary = loaded.summary,
                      .indexed_for_run = indexed_for_run,
                      .test_source = loaded.test_source,
                      .recipe = loaded.recipe,
                      .loss = loaded.loss};
  if (loaded.segments) {
    data.segment_bytes = loaded.segments->sizes();
    data.text_changed_unix_ms = loaded.segments->changed_unix_ms();
  }
  data.speed = loaded.speed;
  data.guesses_task = !loaded.constants && !loaded.loss;
  if (loaded.constants) {
    const TrainingData& trained = loaded.standardized ? *loaded.standardized : loaded;
    data.constants = loaded.constants;
    data.nonzeros = std::max<std::uint64_t>(1, trained.train->rows.nonzero_count());
    data.train_source = loaded.train->shared_source;
    data.names = loaded.train->names;
    data.initial_model = trained.initial;
  }
  return data;
}

}  // namespace

void DataLoader::load(const sgd::RunSettings& settings) {
  LearnOptions learn = context_.options.learn;
  if (learn.train.empty() || context_.options.mode == NodeMode::kIdle) {
    // Test data without training data are loaded later, once the run's feature order is known.
    return context_.call_run(&sgd::Run::on_data_loaded, sgd::LocalData{});
  }
  start_loading([learn = std::move(learn), initial_model = initial_model_,
                 settings](sgd::LoadProgress* progress) {
    return open_partitions(learn, settings, initial_model.get(), progress);
  });
}

void DataLoader::start_loading(LoadJob job) {
  loading_since_ = NodeContext::Clock::now();
  log_progress(*loading_since_);
  load_thread_ = std::jthread([this, job = std::move(job), run = laid_out_for_run_] {
    const auto load = [&] {
      DataResult<TrainingData> loaded;
      try {
        loaded = job(&progress_);
      } catch (const sgd::UnreadableRows& error) {
        loaded = data_failure(kBadData, error.what());
      }
      sgd::LocalData description = loaded ? describe_data(*loaded, run) : sgd::LocalData();
      return std::pair(std::move(loaded), std::move(description));
    };
    context_.run_and_post_result(load, [this](auto result) {
      on_loaded(std::move(result.first), std::move(result.second));
    });
  });
}

// Logs the progress periodically, until the load that began at `start` has ended.
void DataLoader::log_progress(Instant start) {
  context_.schedule(kProgressLogInterval, [this, start] {
    if (loading_since_ != start) return;
    const double seconds = std::chrono::duration<double>(NodeContext::Clock::now() - start).count();
    context_.log.event(LogLevel::kEvaluations, "data_loading",
                       {{"bytes", progress_.bytes.load()},
                        {"total_bytes", progress_.total_bytes.load()},
                        {"percent", format_percent_loaded(progress_)},
                        {"rows", progress_.rows.load()},
                        {"seconds", seconds}});
    log_progress(start);
  });
}

void DataLoader::reject_data(const DataFailure& failure) {
  if (is_failure(context_.exit_code)) return;  // The first failure has been reported.
  context_.log.log_sensitive(LogLevel::kMinimal, "data_unusable", "reason", failure.message);
  context_.leave(failure.exit_code, redact_data_failure(failure));
}

void DataLoader::on_loaded(std::expected<TrainingData, DataFailure> loaded,
                           sgd::LocalData description) {
  const double load_s =
      sgd::seconds_between(*std::exchange(loading_since_, {}), NodeContext::Clock::now());
  context_.reading_s += load_s;
  if (!loaded) {
    if (!retry_download()) reject_data(loaded.error());
    return;
  }
  // Data that are loaded after the node has joined a run must still be checked against that run.
  if (const sgd::RunSpec* run = context_.run().spec(); run != nullptr) {
    const auto valid = sgd::validate_test_data(loaded->test_fingerprint, *run);
    if (!valid) return reject_data({kRefused, valid.error()});
  }
  // People see the warnings among the notes. This event lets a program tell them apart.
  for (const SensitiveText& warning : loaded->warnings) {
    context_.log.log_sensitive(LogLevel::kMembership, "data_warning", "reason", warning);
  }
  for (const SensitiveText& note : loaded->notes) {
    if (!context_.options.log.is_watched) {
      context_.log.log_sensitive(LogLevel::kEvaluations, "raw_data", "note", note);
    } else if (context_.options.log.prints_notes && context_.options.log.level > 0) {
      // On a terminal, the note overwrites the live status line.
      if (terminal_size(STDOUT_FILENO)) redraw_line(stdout);  // Erase the live line.
      print_prose(stdout, note.text);
      std::fflush(stdout);  // Another process prints the summary, which must come last.
    }
  }
  if (loaded->train) {
    const sgd::TrainingRows& rows = loaded->train->rows;
    context_.log.event(LogLevel::kMembership, "data_loaded",
                       {{"rows", rows.row_count()},
                        {"nonzeros", rows.nonzero_count()},
                        {"features", rows.feature_count()},
                        {"fingerprint", sgd::hex(loaded->train->fingerprint)},
                        {"seconds", load_s}});
  }
  if (!loaded->feature_warning.text.empty()) {
    context_.log.log_sensitive(LogLevel::kMinimal, "features_badly_scaled", "reason",
                               loaded->feature_warning);
  }
  if (loaded->unknown_test_entries > 0) {
    context_.log.event(LogLevel::kMembership, "test_entries_unknown",
                       {{"count", loaded->unknown_test_entries}});
  }
  loaded->constants = nullptr;  // The description keeps them for as long as they are needed.
  data_ = std::make_shared<const TrainingData>(std::move(*loaded));
  description.memory_bytes = available_memory_bytes();
  context_.call_run(&sgd::Run::on_data_loaded, std::move(description));
  offer_data();
}

void DataLoader::run_statistics_pass(const std::vector<std::uint32_t>& segments) {
  context_.log.event(LogLevel::kMembership, "statistics_pass_started",
                     {{"segments", segments.size()}, {"of", data_->segments->sizes().size()}});
  start_loading(
      [listed = data_, segments, learn = context_.options.learn](sgd::LoadProgress* progress) {
        return summarize_segments(*listed, segments, learn, progress);
      });
}

// ── Data exchange with peers ──

void DataLoader::obtain_rows() {
  if (data_ || is_loading() || context_.is_leaving) return;
  const sgd::RunSpec& spec = *context_.run().spec();
  run_learn_options_ = merged_learn_options(spec);
  run_learn_options_.train = spec.settings.train_source;
  downloads_ = {};
  downloads_began_at_ = NodeContext::Clock::now();
  if (run_learn_options_.train.empty()) start_download(sgd::DataSplit::kTrain);
  if (run_learn_options_.test.empty() && spec.constants.test_fingerprint != 0) {
    start_download(sgd::DataSplit::kTest);
  }
  load_downloads();
}

bool DataLoader::is_fetching() const {
  return std::ranges::any_of(downloads_,
                             [](const auto& split) { return split && split->path.empty(); });
}

LearnOptions DataLoader::merged_learn_options(const sgd::RunSpec& spec) const {
  LearnOptions learn = context_.options.learn;
  if (learn.test.empty()) learn.test = spec.settings.test_source;
  learn.settings.set_loss(spec.settings.loss);
  learn.settings.bias = spec.settings.bias;
  learn.label_offset = spec.constants.labels.offset;
  learn.settings.labels = spec.settings.labels;
  learn.fitted_recipe = spec.recipe;
  learn.is_recipe_from_run = true;
  return learn;
}

// Each member keeps its own rows and never sends them. A member without training rows only
// replicates the state, and can evaluate it if it has test data.
void DataLoader::index_rows() {
  const auto shared_spec = context_.run().joined()->shared_spec();
  const sgd::RunSpec& spec = *shared_spec;
  laid_out_for_run_ = spec.id;
  if (data_ && data_->segments) {
    const auto members =
        std::max<std::size_t>(context_.run().peers().size() + 1, spec.settings.expect);
    if (sgd::has_too_few_segments(spec.constants.segments, members)) {
      context_.log.warning("split_unbalanced",
                           {{"reason", "there are too few files to give all nodes equal shares"},
                            {"hint", "train on a cache, see hogwild data convert"}});
    }
  }
  start_loading([opened = data_ ? data_ : std::make_shared<const TrainingData>(),
                 stated = context_.options.learn, learn = merged_learn_options(spec),
                 shared_spec](sgd::LoadProgress* progress) {
    auto data = convert_partitions(*opened, learn, shared_spec->constants, progress);
    if (data && data->train && !shared_spec->job.contains("task"))
      note_task(stated, shared_spec->constants.labels, shared_spec->recipe, *data);
    return data;
  });
}

void DataLoader::start_download(sgd::DataSplit split) {
  const sgd::RunConstants& constants = context_.run().spec()->constants;
  const std::uint64_t fingerprint =
      split == sgd::DataSplit::kTrain ? constants.train_fingerprint : constants.test_fingerprint;
  SplitDownload& download = downloads_[static_cast<std::size_t>(split)].emplace();
  std::string name;
  if (!context_.options.state.empty()) {  // A restarted node can reuse a file in --state.
    name = fmt::format("{}-{:016x}.hwd", split_name(split), fingerprint);
    if (std::filesystem::exists(context_.options.state / name)) {
      download.path = (context_.options.state / name).string();
      return;
    }
  }
  auto file = DownloadFile::open(
      context_.options.state.empty() ? context_.options.out : context_.options.state, name);
  if (!file) return context_.fail(file.error());
  context_.log.event(LogLevel::kMembership, "fetching_data",
                     {{"part", split_name(split)},
                      {"fingerprint", sgd::hex(fingerprint)},
                      {"have_bytes", (*file)->existing_bytes}});
  context_.run().fetch_data(split, (*file)->cache_id, (*file)->existing_bytes,
                            NodeContext::Clock::now());
  download.file = std::move(*file);
}

void DataLoader::store_chunk(sgd::FetchResult chunk) {
  const auto split =
      chunk.kind == sgd::TransferKind::kTrain ? sgd::DataSplit::kTrain : sgd::DataSplit::kTest;
  const auto& download = downloads_[static_cast<std::size_t>(split)];
  if (!download || !download->file) return;
  const std::uint64_t size = chunk.size();
  const std::uint64_t end = chunk.offset + size;
  const bool is_last = chunk.is_last;
  context_.run_on(
      context_.disk_thread,
      [file = download->file, chunk = std::move(chunk)] { return file->store(chunk); },
      [this, split, size, end, is_last, file = download->file](const auto& stored) {
        auto& current = downloads_[static_cast<std::size_t>(split)];
        if (!current || current->file != file) return;  // The download was restarted.
        if (!stored) return context_.fail(stored.error());
        context_.run().on_chunk_stored(split, size, NodeContext::Clock::now());
        if (!is_last) return;
        context_.log.event(LogLevel::kMembership, "data_fetched",
                           {{"part", split_name(split)}, {"bytes", end}});
        current->path = file->path();
        load_downloads();
      });
}

void DataLoader::load_downloads() {
  FetchedData fetched;
  for (const sgd::DataSplit split : kSplits) {
    const auto& download = downloads_[static_cast<std::size_t>(split)];
    if (!download) continue;
    if (download->path.empty()) return;  // This split is still incomplete.
    (split == sgd::DataSplit::kTrain ? fetched.train_cache : fetched.test_cache) = download->path;
  }
  context_.reading_s += sgd::seconds_between(downloads_began_at_, NodeContext::Clock::now());
  start_loading([fetched, learn = run_learn_options_,
                 spec = context_.run().joined()->shared_spec()](sgd::LoadProgress* progress) {
    return load_fetched_data(fetched, learn, *spec, progress);
  });
}

// A file in --state may be corrupt, and a peer may have sent invalid data.
bool DataLoader::retry_download() {
  const auto is_stored = [](const auto& split) { return split && !split->file; };
  const auto is_downloaded = [](const auto& split) { return split && split->file; };
  if (std::ranges::any_of(downloads_, is_downloaded)) {
    if (++bad_downloads_ == kMaxBadDownloads) return false;
    context_.log.warning(
        "fetched_data_unusable",
        {{"hint", "the data are downloaded again, from another node if possible"}});
    for (const sgd::DataSplit split : kSplits)
      context_.run().report_corrupt_data(split, NodeContext::Clock::now());
  } else if (std::ranges::any_of(downloads_, is_stored)) {
    context_.log.warning("stored_data_unusable", {{"directory", context_.options.state.string()}});
  } else {
    return false;
  }
  for (const sgd::DataSplit split : kSplits) {
    const auto& download = downloads_[static_cast<std::size_t>(split)];
    std::error_code ignored;
    if (download && !context_.options.state.empty())
      std::filesystem::remove(download->path, ignored);
  }
  obtain_rows();
  return true;
}

std::shared_ptr<const TrainingData> DataLoader::run_data() const {
  assert(context_.run().joined());
  const bool is_changed = context_.run().spec()->constants.is_standardized();
  return data_ && data_->standardized && is_changed ? data_->standardized : data_;
}

std::shared_ptr<const sgd::FeatureIndex> DataLoader::feature_order() const {
  assert(context_.run().joined());
  const sgd::RunContext& run = *context_.run().joined();
  if (run.spec().is_built_from_summaries() || !run.can_train()) return nullptr;
  return {data_, &data_->train->feature_index};
}

// Synthetic data are not offered, because every node can generate them.
void DataLoader::offer_data() {
  const sgd::RunSpec* spec = context_.run().spec();
  if (spec == nullptr || !data_ || offered_for_run_ == spec->id || spec->is_built_from_summaries())
    return;
  offered_for_run_ = spec->id;
  const bool is_train_needed = spec->settings.train_source.empty();
  const bool is_test_needed = spec->settings.test_source.empty();
  if (!is_train_needed && !is_test_needed) return;
  context_.run_on(
      context_.protocol_thread,
      [data = data_, shared_spec = context_.run().joined()->shared_spec(), is_train_needed,
       is_test_needed] {
        std::array<std::optional<sgd::OfferedData>, 2> offers;
        for (const sgd::DataSplit split : kSplits) {
          const bool is_needed = split == sgd::DataSplit::kTrain ? is_train_needed : is_test_needed;
          if (is_needed) {
            offers[static_cast<std::size_t>(split)] =
                make_data_offer(data, shared_spec->constants, split);
          }
        }
        return offers;
      },
      [this, run = spec->id](auto offers) {
        if (context_.run().spec() == nullptr || context_.run().spec()->id != run) return;
        for (const sgd::DataSplit split : kSplits) {
          auto& offer = offers[static_cast<std::size_t>(split)];
          if (offer) context_.run().offer_data(split, std::move(*offer));
        }
      });
}

}  // namespace hogwild::daemon
