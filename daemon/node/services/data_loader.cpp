#include "daemon/node/services/data_loader.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cassert>
#include <filesystem>

#include "daemon/load/joiner_options.hpp"
#include "daemon/log/console.hpp"
#include "daemon/log/load_display.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/memory_limits.hpp"
#include "daemon/os/messages.hpp"
#include "sgd/cluster/start/compatibility.hpp"
#include "sgd/input/formats/row_file.hpp"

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

}  // namespace

void DataLoader::load(const sgd::JobOptions& job) {
  assert(!is_loading());
  data_.reset();
  // With training data, this looks at their files, which the network thread must not do.
  auto create_loader = [this, job, own = context_.options.learn, inputs = inputs_,
                        files = context_.options.optional_files(),
                        handlers = read_monitor_.make_handlers()]() mutable -> DataResult<void> {
    const auto learn = adopt_reading_options(job, own, inputs, handlers);
    if (!learn) return std::unexpected(learn.error());
    rows_.emplace(*learn, inputs,
                  LoadContext{.progress = &progress_, .handlers = handlers, .files = files});
    return {};
  };
  if (context_.options.learn.train.empty() || context_.options.mode == NodeMode::kIdle) {
    if (const auto created = create_loader(); !created) return reject_data(created.error());
    // Test data without training data are loaded later, once the run's recipe is known.
    return context_.call_run(&sgd::Run::on_data_loaded, sgd::LocalData{});
  }
  steps_.emplace_back([this, create_loader]() mutable -> DataResult<void> {
    if (auto created = create_loader(); !created) return created;
    if (const auto opened = rows_->open(); !opened) return std::unexpected(opened.error());
    return {};
  });
  run_next_step();
}

void DataLoader::start_loading(LoadStep step) {
  steps_.emplace_back([this, step = std::move(step)] { return step(rows_.value()); });
  run_next_step();
}

void DataLoader::run_next_step() {
  if (is_loading() || steps_.empty()) return;
  loading_since_ = Clock::now();
  log_progress(*loading_since_);
  load_thread_ = std::jthread([this, step = std::move(steps_.front())] {
    const auto load = [&]() -> DataResult<TrainingData> {
      if (const auto done = step(); !done) return std::unexpected(done.error());
      return rows_->take_data();
    };
    context_.run_and_post_result(load, [this](auto loaded) {
      on_loaded(std::move(loaded));
      run_next_step();
    });
  });
  steps_.pop_front();
}

// Logs the progress periodically, until the load that began at `start` has ended.
void DataLoader::log_progress(Instant start) {
  context_.schedule(kProgressLogInterval, [this, start] {
    if (loading_since_ != start) return;
    const double seconds = sgd::seconds_between(start, Clock::now());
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

void DataLoader::log_notes(const TrainingData& data) {
  // People see the warnings among the notes. This event lets a program tell them apart.
  for (const SensitiveText& warning : data.warnings) {
    context_.log.log_sensitive(LogLevel::kMembership, "data_warning", "reason", warning);
  }
  for (const SensitiveText& note : data.notes) {
    if (!context_.options.log.is_watched) {
      context_.log.log_sensitive(LogLevel::kEvaluations, "raw_data", "note", note);
    } else if (context_.options.log.level > 0) {
      // On a terminal, the note overwrites the live status line.
      if (terminal_width(STDOUT_FILENO)) redraw_line(stdout);  // Erase the live line.
      print_prose(stdout, note.text);
      std::fflush(stdout);  // Another process prints the summary, which must come last.
    }
  }
  if (!data.feature_warning.text.empty()) {
    context_.log.log_sensitive(LogLevel::kMinimal, "features_badly_scaled", "reason",
                               data.feature_warning);
  }
  if (data.unknown_test_entries > 0) {
    context_.log.event(LogLevel::kMembership, "test_entries_unknown",
                       {{"count", data.unknown_test_entries}});
  }
}

void DataLoader::on_loaded(DataResult<TrainingData> loaded) {
  const double load_s = sgd::seconds_between(*std::exchange(loading_since_, {}), Clock::now());
  context_.reading_s += load_s;
  if (!loaded) {
    if (!retry_download(loaded.error())) reject_data(loaded.error());
    return;
  }
  // Data that are loaded after the node has joined a run must still be checked against that run.
  if (const sgd::RunSpec* run = context_.run().spec(); run != nullptr) {
    const auto valid = sgd::validate_test_data(loaded->description.test_fingerprint, *run);
    if (!valid) return reject_data({kRefused, valid.error()});
  }
  context_.reading_s += loaded->reading_s;
  log_notes(*loaded);
  if (loaded->train && !(data_ && data_->train)) {
    const sgd::RunSpec* run = context_.run().spec();
    const std::uint64_t fingerprint = run != nullptr ? run->constants.train_fingerprint
                                                     : loaded->description.summary->fingerprint;
    const sgd::TrainingRows& rows = *loaded->train;
    context_.log.event(LogLevel::kMembership, "data_loaded",
                       {{"rows", rows.row_count()},
                        {"nonzeros", rows.nonzero_count()},
                        {"features", rows.feature_count()},
                        {"fingerprint", sgd::hex(fingerprint)},
                        {"seconds", load_s}});
  }
  sgd::LocalData description = loaded->description;
  data_ = std::make_shared<const TrainingData>(std::move(*loaded));
  description.memory_bytes = available_memory_bytes();
  context_.call_run(&sgd::Run::on_data_loaded, std::move(description));
  exchange_rows();
}

void DataLoader::run_statistics_pass(const sgd::command::ComputeStatistics& command) {
  if (command.request) {
    return start_loading([command](RowLoader& rows) { return rows.answer_round(command.request); });
  }
  const std::vector<std::uint32_t>& segments = command.segments;
  context_.log.event(
      LogLevel::kMembership, "statistics_pass_started",
      {{"segments", segments.size()}, {"of", data_->description.segment_bytes.size()}});
  start_loading([command](RowLoader& rows) {
    return rows.summarize(command.segments, command.segment_starts);
  });
}

void DataLoader::read(const std::vector<std::uint32_t>& segments) {
  context_.log.event(LogLevel::kMembership, "segments_taken", {{"count", segments.size()}});
  start_loading([segments](RowLoader& rows) { return rows.read_ahead(segments); });
}

void DataLoader::encode_rows() {
  const auto spec = context_.run().joined()->shared_spec();
  const auto members =
      std::max<std::size_t>(context_.run().peers().size() + 1, spec->settings.expect);
  if (data_ && sgd::has_too_few_segments(spec->constants.segments, members)) {
    context_.log.warning("split_unbalanced",
                         {{"reason", "there are too few files to give all nodes equal shares"},
                          {"hint", "train on a row file, see hogwild data convert"}});
  }
  start_loading([spec](RowLoader& rows) { return rows.encode(*spec); });
}

// ── Data exchange with peers ──

void DataLoader::obtain_rows() {
  const sgd::RunSpec& spec = *context_.run().spec();
  if (context_.is_leaving || std::exchange(downloads_run_, spec.id) == spec.id) return;
  downloads_ = {};
  downloads_began_at_ = Clock::now();
  if (!data_ || !data_->train) start_download(sgd::DataSplit::kTrain);
  if (context_.options.learn.test.empty() && spec.constants.test_fingerprint != 0) {
    start_download(sgd::DataSplit::kTest);
  }
  load_downloads();
}

bool DataLoader::is_fetching() const {
  return !data_ && std::ranges::any_of(
                       downloads_, [](const auto& split) { return split && split->path.empty(); });
}

void DataLoader::start_download(sgd::DataSplit split) {
  const sgd::RunContext& run = *context_.run().joined();
  const std::uint64_t id = make_download_id(run.spec().constants, run.encoding_key(), split);
  SplitDownload& download = downloads_[static_cast<std::size_t>(split)].emplace(SplitDownload{});
  std::string name;
  if (!context_.options.state.empty()) {  // A restarted node can reuse a file in --state.
    name = fmt::format("{}-{:016x}.hwd", split_name(split), id);
    if (std::filesystem::exists(context_.options.state / name)) {
      download.path = (context_.options.state / name).string();
      return;
    }
  }
  auto file = DownloadFile::open(
      context_.options.state.empty() ? context_.options.out : context_.options.state, name);
  if (!file) return context_.fail(file.error());
  context_.log.event(
      LogLevel::kMembership, "fetching_data",
      {{"part", split_name(split)}, {"id", sgd::hex(id)}, {"have_bytes", (*file)->stored_bytes}});
  context_.run().fetch_data(split, (*file)->stored_bytes, Clock::now());
  download.file = std::move(*file);
}

void DataLoader::store_chunk(sgd::FetchedRows chunk) {
  const sgd::DataSplit split = chunk.split;
  const auto& download = downloads_[static_cast<std::size_t>(split)];
  if (!download || !download->file) return;
  const bool is_last = chunk.is_last;
  context_.run_on(
      context_.disk_thread,
      [file = download->file, chunk = std::move(chunk)] { return file->store(chunk); },
      [this, split, is_last, file = download->file](const auto& stored) {
        auto& current = downloads_[static_cast<std::size_t>(split)];
        if (!current || current->file != file) return;  // The download was restarted.
        if (!stored) return context_.fail(stored.error());
        context_.run().on_chunk_stored(split, Clock::now());
        if (!is_last) return;
        context_.log.event(LogLevel::kMembership, "data_fetched",
                           {{"part", split_name(split)}, {"bytes", file->stored_bytes}});
        current->path = file->path();
        load_downloads();
      });
}

// Training does not wait for the test rows, whose only donor may be gone.
void DataLoader::load_downloads() {
  std::vector<std::pair<sgd::DataSplit, std::string>> files;
  for (const sgd::DataSplit split : kSplits) {
    auto& download = downloads_[static_cast<std::size_t>(split)];
    if (!download) continue;
    if (download->path.empty()) break;  // This split is still incomplete.
    if (!std::exchange(download->is_loaded, true)) files.emplace_back(split, download->path);
  }
  if (files.empty()) return;
  if (!data_) context_.reading_s += sgd::seconds_between(downloads_began_at_, Clock::now());
  start_loading([files, open_files = downloads_,
                 spec = context_.run().joined()->shared_spec()](RowLoader& rows) {
    DataResult<void> done = rows.encode(*spec);
    for (const auto& [split, path] : files) {
      if (done) done = rows.add_download(path, split, *spec);
    }
    return done;
  });
}

// A file in --state may be corrupt, and a peer may have sent invalid data.
bool DataLoader::retry_download(const DataFailure& failure) {
  const auto invalid = std::ranges::find_if(downloads_, [&](const auto& download) {
    return download && failure.cause && failure.cause->file == download->path;
  });
  if (invalid == downloads_.end()) return false;
  if ((*invalid)->file) {
    if (++bad_downloads_ == kMaxBadDownloads) return false;
    context_.log.warning(
        "fetched_data_unusable",
        {{"hint", "the data are downloaded again, from another node if possible"}});
    for (const sgd::DataSplit split : kSplits) {
      context_.run().report_corrupt_data(split, Clock::now());
    }
  } else {
    context_.log.warning("stored_data_unusable", {{"directory", context_.options.state.string()}});
  }
  for (const sgd::DataSplit split : kSplits) {
    const auto& download = downloads_[static_cast<std::size_t>(split)];
    std::error_code ignored;
    if (download && !context_.options.state.empty()) {
      std::filesystem::remove(download->path, ignored);
    }
  }
  downloads_run_ = 0;
  obtain_rows();
  return true;
}

std::shared_ptr<const sgd::FeatureIndex> DataLoader::feature_order() const {
  assert(context_.run().joined());
  if (!context_.run().joined()->has_encoded_rows()) return nullptr;
  return {data_->encoding, &data_->encoding->index};
}

// No row of a run with shards ever leaves its node.
void DataLoader::exchange_rows() {
  const sgd::RunContext* run = context_.run().joined();
  if (run == nullptr || !run->has_encoded_rows() || run->spec().settings.is_sharded) return;
  if (data_->train && !run->spec().is_read_in_parts()) offer(sgd::DataSplit::kTrain, *data_->train);
  if (run->spec().constants.test_fingerprint == 0) return;
  if (data_->test) return offer(sgd::DataSplit::kTest, *data_->test);
  if (data_->train && !run->final_record()) obtain_rows();
}

void DataLoader::offer(sgd::DataSplit split, const sgd::TrainingRows& rows) {
  const auto spec = context_.run().joined()->shared_spec();
  const std::uint64_t id =
      make_download_id(spec->constants, context_.run().joined()->encoding_key(), split);
  const auto make_offer = [id, rows, spec] {
    const auto image = std::make_shared<const sgd::RowFileImage>(rows, spec->constants.labels, id);
    return sgd::Body([image, buffer = sgd::Bytes()](std::uint64_t offset) mutable {
      constexpr std::uint64_t kMaxReadBytes = 1U << 20U;
      offset = std::min(offset, image->file_bytes());
      buffer.resize(std::min(kMaxReadBytes, image->file_bytes() - offset));
      image->read(offset, buffer);
      return std::span<const std::byte>(buffer);
    });
  };
  context_.run_on(context_.protocol_thread, make_offer, [this, split, spec](sgd::Body offered) {
    if (context_.run().spec()->id == spec->id) context_.run().offer_data(split, std::move(offered));
  });
}

}  // namespace hogwild::daemon
