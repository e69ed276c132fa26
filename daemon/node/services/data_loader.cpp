#include "daemon/node/services/data_loader.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cassert>
#include <filesystem>

#include "daemon/load/joiner_options.hpp"
#include "daemon/load/rows/download.hpp"
#include "daemon/log/console.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/memory_limits.hpp"
#include "daemon/os/messages.hpp"
#include "sgd/cluster/start/compatibility.hpp"
#include "sgd/input/formats/row_file.hpp"

namespace hogwild::daemon {
namespace {

/// The number of invalid downloads after which the node gives up.
constexpr std::uint32_t kMaxBadDownloads = 5;
constexpr std::array kSplits = {sgd::DataSplit::kTrain, sgd::DataSplit::kTest};

std::string_view split_name(sgd::DataSplit split) {
  return split == sgd::DataSplit::kTrain ? "train" : "test";
}

/// Returns a response body that reads `image` piece by piece, so the file is never built in memory.
sgd::Body make_row_file_body(std::shared_ptr<const sgd::RowFileImage> image) {
  return sgd::Body([image, buffer = sgd::Bytes()](std::uint64_t offset) mutable {
    constexpr std::uint64_t kMaxReadBytes = 1U << 20U;
    offset = std::min(offset, image->file_bytes());
    buffer.resize(std::min(kMaxReadBytes, image->file_bytes() - offset));
    image->read(offset, buffer);
    return std::span<const std::byte>(buffer);
  });
}

}  // namespace

// Starts to load this node's files on the loader thread; on_loaded() receives the result. On a node
// that joins, `job` has the cluster's settings, which say how to parse the files.
void DataLoader::load(const sgd::JobOptions& job) {
  assert(!is_loading());
  data_.reset();

  // Creating the RowLoader inspects the training files, if there are any. That may block, so it is
  // wrapped in a function that the loader thread can run.
  auto create_loader =
      [this, job, own = context_.options.learn, inputs = inputs_,
       files = context_.options.optional_files(),
       handlers = read_monitor_.make_handlers()](bool repeats_saved_reading) -> DataResult<void> {
    const auto learn = adopt_reading_options(job, own, inputs, handlers);
    if (!learn) return std::unexpected(learn.error());

    JobInputs own_inputs = inputs;
    LoadContext load_context{.progress = &progress_,
                             .handlers = handlers,
                             .files = files,
                             .repeats_saved_reading = repeats_saved_reading};
    if (repeats_saved_reading) own_inputs.loaded.reset();
    rows_.emplace(*learn, std::move(own_inputs), std::move(load_context));
    return {};
  };

  // Without training files, there is nothing to load yet, and nothing blocks. Any test data are
  // loaded later, once the run has decided how columns become features.
  if (context_.options.learn.train.empty() || context_.options.mode == NodeMode::kIdle) {
    if (const auto created = create_loader(/*repeats_saved_reading=*/false)) {
      context_.call_run(&sgd::Run::on_data_loaded, sgd::LocalData{});
    } else {
      reject_data(created.error());
    }
    return;
  }

  const auto open = [this, create_loader](bool repeats_saved_reading) -> DataResult<void> {
    if (auto created = create_loader(repeats_saved_reading); !created) return created;
    if (const auto opened = rows_->open(); !opened) return std::unexpected(opened.error());
    return {};
  };
  steps_.emplace_back([this, open]() -> DataResult<void> {
    DataResult<void> opened = open(/*repeats_saved_reading=*/false);

    // A new fit may also refuse rows that the saved recipe can read.
    const bool may_retry = opened || (rows_ && opened.error().exit_code == kBadData);
    if (!may_retry || !rows_->may_need_saved_reading(opened.has_value())) return opened;
    if (open(/*repeats_saved_reading=*/true) && rows_->has_saved_rows()) return {};
    return open(/*repeats_saved_reading=*/false);  // The files have changed since the checkpoint.
  });
  run_next_step();
}

void DataLoader::start_loading(LoadStep step) {
  steps_.emplace_back([this, step = std::move(step)] { return step(rows_.value()); });
  run_next_step();
}

// Starts the oldest queued step on the loader thread, unless a step is running. When the step ends,
// the network thread receives the data, and starts the next step.
void DataLoader::run_next_step() {
  if (is_loading() || steps_.empty()) return;
  loading_since_ = Clock::now();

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

bool DataLoader::claim_message(const SensitiveText& message) const {
  return !context_.hooks.claim_message || context_.hooks.claim_message(message.text);
}

void DataLoader::reject_data(const DataFailure& failure) {
  if (is_failure(context_.exit_code)) return;  // The first failure has been reported.
  if (claim_message(failure.message)) {
    context_.log.log_sensitive(kLogError, "data_load_failed", "reason", failure.message);
  }
  context_.leave(failure.exit_code, redact_data_failure(failure));
}

void DataLoader::log_note(const SensitiveText& note) {
  // A user who watches the progress display gets plain sentences in place of log lines.
  if (!context_.options.log.is_watched) {
    context_.log.log_sensitive(LogLevel::kEvaluations, "data_note", "note", note);
  } else if (context_.options.log.level > 0) {
    print_note(note);
  }
}

void DataLoader::print_note(const SensitiveText& note) const {
  if (!claim_message(note)) return;

  // On a terminal, the note overwrites the live status line.
  if (terminal_width(STDOUT_FILENO)) redraw_line(stdout);
  print_prose(stdout, note.text);
  std::fflush(stdout);  // Another process prints the summary, which must come last.
}

void DataLoader::log_posted_notes(bool with_previews) {
  for (const std::string& note : progress_.take_notes(with_previews)) log_note(note);
}

// Tells the user how the data were interpreted, and what looks wrong about them.
void DataLoader::log_notes(const TrainingData& data) {
  for (std::string& warning : data.notes.list_warnings()) {
    const bool is_new = !std::ranges::contains(context_.data_warnings, warning);
    if (is_new) context_.data_warnings.push_back(std::move(warning));
  }

  // The notes below include these warnings. This separate event lets a program recognize them.
  for (const SensitiveText& warning : data.notes.warnings) {
    context_.log.log_sensitive({LogLevel::kMembership, Severity::kWarn}, "data_warning", "reason",
                               warning);
    // `hogwild local` prints the warnings at every log level.
    if (context_.hooks.claim_message && context_.options.log.level == 0) print_note(warning);
  }

  for (const SensitiveText& note : data.notes.lines) log_note(note);
  log_posted_notes(/*with_previews=*/false);

  if (!data.notes.feature_warning.text.empty()) {
    context_.log.log_sensitive(kLogWarning, "features_badly_scaled", "reason",
                               data.notes.feature_warning);
  }
  if (data.notes.unknown_test_entries > 0) {
    context_.log.event(LogLevel::kMembership, "test_entries_unknown",
                       {{"count", data.notes.unknown_test_entries}});
  }
}

// Logs the size of the training rows in `data`, which took `load_s` seconds to load.
void DataLoader::log_training_rows(const TrainingData& data, double load_s) {
  const sgd::RunSpec* run = context_.run().spec();
  const std::uint64_t fingerprint =
      run != nullptr ? run->constants.train_fingerprint : data.description.summary->fingerprint;
  const sgd::TrainingRows& rows = *data.train;
  context_.log.event(LogLevel::kMembership, "data_loaded",
                     {{"rows", rows.row_count()},
                      {"nonzeros", rows.nonzero_count()},
                      {"features", rows.feature_count()},
                      {"fingerprint", sgd::hex(fingerprint)},
                      {"seconds", load_s}});
}

// Receives the result of a loading step, and passes the description of the data on to the run.
void DataLoader::on_loaded(DataResult<TrainingData> loaded) {
  const double load_s = sgd::seconds_between(*loading_since_, Clock::now());
  loading_since_.reset();
  context_.reading_s += load_s;
  if (!loaded) {
    if (!retry_download(loaded.error())) reject_data(loaded.error());
    return;
  }

  // Data that are loaded after the node has joined a run must still be checked against that run.
  if (const sgd::RunSpec* run = context_.run().spec(); run != nullptr) {
    const auto valid = sgd::validate_test_data(loaded->description.test_fingerprint, *run);
    if (!valid) {
      reject_data({kRefused, valid.error()});
      return;
    }
  }

  context_.reading_s += loaded->reading_s;  // Nonzero if `hogwild local` has read the rows.
  log_notes(*loaded);
  const bool had_training_rows = data_ && data_->train;
  if (loaded->train && !had_training_rows) log_training_rows(*loaded, load_s);

  sgd::LocalData description = loaded->description;
  data_ = std::make_shared<const TrainingData>(std::move(*loaded));
  description.memory_bytes = available_memory_bytes();
  context_.call_run(&sgd::Run::on_data_loaded, std::move(description));
  exchange_rows();  // Offers the rows to other nodes, and fetches missing test rows.
}

void DataLoader::run_statistics_pass(const sgd::command::ComputeStatistics& command) {
  // A request is one round of the agreement on the recipe of a table.
  if (command.request) {
    start_loading(
        [command](RowLoader& rows) { return rows.shard_input().answer_round(*command.request); });
    return;
  }

  if (command.segments.empty() && !command.evidence.empty()) {
    start_loading(
        [command](RowLoader& rows) { return rows.split_input().review(command.evidence); });
    return;
  }

  if (command.segments.empty()) {
    start_loading([](RowLoader& rows) { return rows.shard_input().add_class_pairs(); });
    return;
  }

  const std::vector<std::uint32_t>& segments = command.segments;
  context_.log.event(
      LogLevel::kMembership, "statistics_pass_started",
      {{"segments", segments.size()}, {"total", data_->description.segment_bytes.size()}});
  start_loading([command](RowLoader& rows) {
    if (auto done = rows.split_input().review(command.evidence); !done) return done;
    return rows.split_input().summarize(command.segments, command.segment_starts,
                                        command.needs_class_pairs);
  });
}

void DataLoader::read(const std::vector<std::uint32_t>& segments) {
  context_.log.event(LogLevel::kMembership, "segments_taken", {{"count", segments.size()}});
  const std::size_t readers = 1 + context_.count_peers_with_rows();
  const sgd::RunState* const run = context_.run().state();
  const auto spec = run != nullptr ? run->shared_spec() : nullptr;
  start_loading([segments, readers, spec](RowLoader& rows) {
    if (spec) {
      if (auto done = rows.split_input().adopt_recipe(*spec); !done) return done;
    }
    return rows.split_input().read_ahead(segments, readers);
  });
}

void DataLoader::encode_rows() {
  const auto spec = context_.run().state()->shared_spec();
  const auto members = std::max<std::size_t>(context_.run().list_peers(Clock::now()).size() + 1,
                                             spec->settings.expect);
  if (data_ && sgd::has_too_few_segments(spec->constants.segments, members)) {
    context_.log.warning(
        "split_unbalanced",
        {{"reason", "there are too few files to divide the data evenly among the nodes"},
         {"hint", "convert the data to a row file with hogwild data convert"}});
  }

  start_loading([spec](RowLoader& rows) { return rows.encode(*spec); });
}

// ── Data exchange with peers ──

void DataLoader::obtain_rows() {
  const sgd::RunSpec& spec = *context_.run().spec();
  if (context_.is_leaving || downloads_run_ == spec.id) return;
  downloads_run_ = spec.id;
  downloads_ = {};
  downloads_began_at_ = Clock::now();

  if (!data_ || !data_->train) start_download(sgd::DataSplit::kTrain);
  if (context_.options.learn.test.empty() && spec.constants.test_fingerprint != 0) {
    start_download(sgd::DataSplit::kTest);
  }
  load_downloads();  // A complete file may already be in --state.
}

bool DataLoader::is_fetching() const {
  return !data_ && std::ranges::any_of(downloads_, [](const auto& split) {
    return split && !split->is_complete();
  });
}

// Starts or resumes the download of the run's training or test rows, unless --state has them.
void DataLoader::start_download(sgd::DataSplit split) {
  const sgd::RunState& run = *context_.run().state();
  const std::uint64_t id = make_download_id(run.spec().constants, run.encoding_key(), split);
  SplitDownload& download = downloads_[static_cast<std::size_t>(split)].emplace(SplitDownload{});

  // In --state, the file has a name, so that a restarted node can reuse it. Otherwise it has none.
  std::string name;
  if (!context_.options.state.empty()) {
    name = fmt::format("{}-{:016x}.hwd", split_name(split), id);
    if (std::filesystem::exists(context_.options.state / name)) {
      download.path = (context_.options.state / name).string();  // Marks the download as complete.
      return;
    }
  }

  auto file = DownloadFile::open(
      context_.options.state.empty() ? context_.options.out : context_.options.state, name);
  if (!file) {
    context_.fail(file.error());
    return;
  }

  context_.log.event(
      LogLevel::kMembership, "fetching_data",
      {{"part", split_name(split)}, {"id", sgd::hex(id)}, {"have_bytes", (*file)->stored_bytes}});
  context_.run().row_transfers().start_download(split, (*file)->stored_bytes, Clock::now());
  download.file = std::move(*file);
}

void DataLoader::store_chunk(sgd::FetchedRows chunk) {
  const sgd::DataSplit split = chunk.split;
  const auto& download = downloads_[static_cast<std::size_t>(split)];
  if (!download || !download->file) return;

  for (const sgd::Bytes& bytes : chunk.chunks) fetched_bytes_ += bytes.size();
  const bool is_last = chunk.is_last;
  context_.run_on(
      context_.disk_thread,
      [file = download->file, chunk = std::move(chunk)] { return file->store(chunk); },
      [this, split, is_last, file = download->file](const auto& stored) {
        const auto& current = downloads_[static_cast<std::size_t>(split)];
        if (!current || current->file != file) return;  // The download was restarted.
        if (!stored) {
          context_.fail(stored.error());
          return;
        }
        context_.run().row_transfers().on_chunk_stored(split, Clock::now());
        if (is_last) complete_download(split);
      });
}

void DataLoader::complete_download(sgd::DataSplit split) {
  SplitDownload& download = *downloads_[static_cast<std::size_t>(split)];
  context_.log.event(LogLevel::kMembership, "data_fetched",
                     {{"part", split_name(split)}, {"bytes", download.file->stored_bytes}});
  download.path = download.file->path();
  load_downloads();
}

// Loads the complete downloads that are not loaded yet. The test rows wait for the training rows.
// The training rows do not wait for the test rows, because the only node with those may be gone.
void DataLoader::load_downloads() {
  std::vector<std::pair<sgd::DataSplit, std::string>> files;
  for (const sgd::DataSplit split : kSplits) {
    auto& download = downloads_[static_cast<std::size_t>(split)];
    if (!download) continue;
    if (!download->is_complete()) break;  // kTrain comes first, so this also holds back kTest.
    if (!download->is_loaded) files.emplace_back(split, download->path);
    download->is_loaded = true;
  }
  if (files.empty()) return;

  // The download counts as reading time only if the node had no rows to work on meanwhile.
  if (!data_) context_.reading_s += sgd::seconds_between(downloads_began_at_, Clock::now());

  // A path may refer to a file descriptor, so `open_files` keeps the files open during the step.
  start_loading([files, open_files = downloads_,
                 spec = context_.run().state()->shared_spec()](RowLoader& rows) {
    DataResult<void> done = rows.encode(*spec);  // add_download() needs the encoding of the run.
    for (const auto& [split, path] : files) {
      if (done) done = rows.add_download(path, split, *spec);
    }
    return done;
  });
}

// If `failure` is about a downloaded file, downloads the data again and returns true. That file has
// either just come from a peer, or an earlier process has left it in --state.
bool DataLoader::retry_download(const DataFailure& failure) {
  const auto invalid = std::ranges::find_if(downloads_, [&](const auto& download) {
    return download && failure.cause && failure.cause->file == download->path;
  });
  if (invalid == downloads_.end()) return false;

  const bool is_from_peer = (*invalid)->file != nullptr;
  if (is_from_peer) {
    ++bad_downloads_;
    if (bad_downloads_ == kMaxBadDownloads) return false;
    context_.log.warning(
        "fetched_data_unusable",
        {{"hint", "the data will be downloaded again, from another node if possible"}});
    for (const sgd::DataSplit split : kSplits) {
      context_.run().row_transfers().report_corrupt_data(split, Clock::now());
    }
  } else {
    context_.log.warning("stored_data_unusable", {{"directory", context_.options.state.string()}});
  }

  // Delete the stored files of both splits, and start over.
  for (const sgd::DataSplit split : kSplits) {
    const auto& download = downloads_[static_cast<std::size_t>(split)];
    std::error_code ignored;
    if (download && !context_.options.state.empty()) {
      std::filesystem::remove(download->path, ignored);
    }
  }
  downloads_run_ = 0;  // Otherwise obtain_rows() would do nothing a second time for this run.
  obtain_rows();
  return true;
}

std::shared_ptr<const sgd::FeatureIndex> DataLoader::feature_order() const {
  assert(context_.run().joined());
  if (!context_.has_encoded_rows()) return nullptr;

  // The pointer to the index shares the ownership of the whole encoding.
  return {data_->encoding, &data_->encoding->index};
}

// No row of a run with shards ever leaves its node.
void DataLoader::exchange_rows() {
  const sgd::RunState* run = context_.run().state();
  if (!context_.has_encoded_rows() || run->spec().settings.is_sharded) {
    return;
  }

  if (data_->train && !run->spec().is_read_in_parts()) offer(sgd::DataSplit::kTrain, *data_->train);

  const bool has_shared_test_rows = run->spec().constants.test_fingerprint != 0;
  if (!has_shared_test_rows) return;
  if (data_->test) {
    offer(sgd::DataSplit::kTest, *data_->test);
  } else if (data_->train && !context_.run().final_record()) {
    obtain_rows();
  }
}

// Lets other members download `rows` as a row file. The offer is prepared on the protocol thread,
// and dropped if the node has entered another run by then.
void DataLoader::offer(sgd::DataSplit split, const sgd::TrainingRows& rows) {
  const auto spec = context_.run().state()->shared_spec();
  const std::uint64_t id =
      make_download_id(spec->constants, context_.run().state()->encoding_key(), split);

  const auto make_offer = [id, rows, spec] {
    return make_row_file_body(
        std::make_shared<const sgd::RowFileImage>(rows, spec->constants.labels, id));
  };
  context_.run_on(context_.protocol_thread, make_offer, [this, split, spec](sgd::Body offered) {
    if (context_.run().spec()->id == spec->id) {
      context_.run().row_transfers().offer(split, std::move(offered));
    }
  });
}

}  // namespace hogwild::daemon
