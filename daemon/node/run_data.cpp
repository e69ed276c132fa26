#include "daemon/node/run_data.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "daemon/host/exit_code.hpp"
#include "daemon/host/load_display.hpp"
#include "daemon/host/messages.hpp"
#include "daemon/report/run_files.hpp"
#include "daemon/training/split_text.hpp"
#include "sgd/data/data_source.hpp"

namespace hogwild::daemon {
namespace {

using std::chrono::seconds;

/// Between lines about data that take long to load.
constexpr seconds kLoadNews{3};
constexpr std::uint32_t kMostBadFetches = 5;
constexpr std::array kParts = {sgd::DataPart::kTrain, sgd::DataPart::kTest};

std::string_view name_of(sgd::DataPart part) {
  return part == sgd::DataPart::kTrain ? "train" : "test";
}

/// Adds a note if this node has read all rows in spite of --split.
void note_whole_reading(const LearnOptions& learn, const std::string& obstacle,
                        TrainingData& data) {
  if (learn.held_out_share()) {
    data.notes.emplace_back(
        "--split: each node reads all rows to hold some out; name a file in --test to avoid this");
  } else if (!sgd::is_cache_file(learn.train)) {
    data.notes.push_back("--split: each node reads all rows, because " + obstacle +
                         "; train on a cache to avoid this, see hogwild data convert");
  }
}

}  // namespace

void RunData::load(const sgd::RunSettings& settings) {
  LearnOptions learn = node_.options.learn;
  if (learn.train.empty() || node_.options.mode == NodeMode::kIdle) {
    // Test data alone is laid out once the run's feature order is known.
    return node_.call_run(&sgd::Run::data_loaded, sgd::LocalData{});
  }
  begin([learn = std::move(learn), initial = initial_,
         settings](sgd::LoadProgress* progress) -> std::expected<TrainingData, DataFailure> {
    const std::string obstacle = settings.is_split ? obstacle_to_split(learn, settings) : "";
    if (settings.is_split && obstacle.empty()) return list_text(learn, progress);
    auto data = settings.is_sharded ? load_training_data(learn, progress)
                                    : load_all_training_data(learn, progress);
    if (!data) return data;
    if (settings.is_sharded && !data->train->rows.weights().empty()) {
      return std::unexpected(DataFailure{
          kBadData, learn.train +
                        " has weights of rows, which no member of --shard can compare with those "
                        "of the others; expected rows without weights, or no --shard"});
    }
    if (settings.is_sharded) {
      data->part = std::make_shared<const sgd::PartSummary>(
          sgd::summary_of(*data->train, data->test_fingerprint));
    }
    if (settings.is_split) note_whole_reading(learn, obstacle, *data);
    auto changed = change_columns(*data, settings, learn.threads);
    if (initial != nullptr) {
      TrainingData& trained = changed ? *changed : *data;
      const auto added = add_initial(*initial, settings, trained);
      if (!added) return std::unexpected(added.error());
      if (!trained.column_warning.text.empty()) data->column_warning = trained.column_warning;
    }
    if (changed) data->changed = std::make_shared<const TrainingData>(std::move(*changed));
    return data;
  });
}

void RunData::begin(LoadJob job) {
  loading_since_ = NodeBase::Clock::now();
  log_progress(*loading_since_);
  loader_ = std::jthread([this, job = std::move(job)] {
    const auto load = [this, &job] { return job(&progress_); };
    node_.give_result(load, [this](auto loaded) { arrived(std::move(loaded)); });
  });
}

/// Logs how far loading is, every few seconds until it has ended.
void RunData::log_progress(Instant start) {
  node_.after(kLoadNews, [this, start] {
    if (loading_since_ != start) return;
    const double seconds = std::chrono::duration<double>(NodeBase::Clock::now() - start).count();
    node_.log.event(LogLevel::kEvaluations, "data_loading",
                    {{"bytes", progress_.bytes.load()},
                     {"total_bytes", progress_.total_bytes.load()},
                     {"percent", percent_loaded(progress_)},
                     {"rows", progress_.rows.load()},
                     {"seconds", seconds}});
    log_progress(start);
  });
}

void RunData::refuse(const DataText& reason, int exit_code) {
  node_.log.show_data_text(LogLevel::kMinimal, "data_unusable", "reason", reason);
  node_.leave(exit_code, "data");
}

void RunData::arrived(std::expected<TrainingData, DataFailure> loaded) {
  loading_since_.reset();
  if (!loaded) {
    if (!may_fetch_again()) refuse(loaded.error().message, loaded.error().exit_code);
    return;
  }
  // Test data without training data are read after this node was admitted to the run.
  if (const sgd::RunInfo* run = node_.run().info(); run != nullptr) {
    const auto why = sgd::contradiction_of_test(loaded->test_fingerprint, *run);
    if (!why.empty()) return refuse(why, kRefused);
  }
  for (const DataText& note : loaded->notes) {
    if (node_.options.log.is_watched) {
      say(stdout, "\r\x1b[K{}\n", note.text);  // over the run's live line
    } else {
      node_.log.show_data_text(LogLevel::kEvaluations, "raw_data", "note", note);
    }
  }
  if (loaded->train) {
    const sgd::TrainingRows& rows = loaded->train->rows;
    node_.log.event(LogLevel::kMembership, "data_loaded",
                    {{"rows", rows.row_count()},
                     {"nonzeros", rows.nonzero_count()},
                     {"features", rows.feature_count()},
                     {"fingerprint", sgd::hex(loaded->train->fingerprint)},
                     {"seconds", loaded->load_s}});
    const auto complaint = held_back_complaint(node_.options.learn, rows.row_count());
    if (!complaint.empty()) return refuse(complaint, kBadData);
    const auto too_wide =
        model_complaint(node_.options.model, loaded->train->order.id_count(), rows.column_count());
    if (!too_wide.empty()) return refuse(too_wide, kBadData);
  }
  if (!loaded->column_warning.text.empty()) {
    node_.log.show_data_text(LogLevel::kMinimal, "columns_unlike", "reason",
                             loaded->column_warning);
  }
  if (loaded->unknown_test_entries > 0) {
    node_.log.event(LogLevel::kMembership, "test_entries_unknown",
                    {{"count", loaded->unknown_test_entries}});
  }
  sgd::LocalData data = describe(*loaded);
  data_ = std::make_shared<const TrainingData>(std::move(*loaded));
  node_.call_run(&sgd::Run::data_loaded, std::move(data));
  offer();
  // Two islands may have met while a part was laid out for the run of one.
  const sgd::RunInfo* info = node_.run().info();
  if (info != nullptr && info->is_of_parts()) get_part(*info);
  survey();  // the members may have changed meanwhile
}

void RunData::survey() {
  const sgd::SurveyShare share = node_.run().wanted_share();
  if (is_loading() || share.count == 0 || (data_->part && data_->part->share == share)) return;
  node_.log.event(LogLevel::kMembership, "surveying_text",
                  {{"share", share.index + 1}, {"of", share.count}});
  begin([listed = data_, share, learn = node_.options.learn](sgd::LoadProgress* progress) {
    return survey_text(*listed, share, learn, progress);
  });
}

/// What the run has to know of the rows.
sgd::LocalData RunData::describe(const TrainingData& loaded) {
  sgd::LocalData data{.has_train = loaded.train || !loaded.text.empty(),
                      .has_test = loaded.test_fingerprint != 0,
                      .test_fingerprint = loaded.test_fingerprint,
                      .text_id = text_id_of(loaded.text),
                      .part = loaded.part,
                      .laid_out_for = laid_out_for_,
                      .test_source = loaded.test_source,
                      .recipe = loaded.recipe};
  if (loaded.train && laid_out_for_ == 0) {
    const TrainingData& trained = loaded.changed ? *loaded.changed : loaded;
    data.constants = run_constants(loaded);
    if (loaded.changed) data.changed = run_constants(*loaded.changed);
    data.nonzeros = trained.train->rows.nonzero_count();
    data.train_source = loaded.train->shared_source;
    if (!node_.options.shard) data.names = loaded.train->names;
    data.initial = trained.initial;
  }
  return data;
}

// ── From members of the run ──

void RunData::enter_run() {
  get_missing();
  offer();
}

void RunData::get_missing() {
  const sgd::RunInfo& info = *node_.run().info();
  if (info.is_of_parts()) return get_part(info);
  if (data_ || is_loading() || !node_.options.learn.train.empty()) return;
  learn_of_run_ = learn_of(info);
  learn_of_run_.train = info.settings.train_source;
  fetched_ = {};
  if (learn_of_run_.train.empty()) begin_fetch(sgd::DataPart::kTrain);
  if (learn_of_run_.test.empty() && info.constants.test_fingerprint != 0) {
    begin_fetch(sgd::DataPart::kTest);
  }
  load_what_was_fetched();
}

bool RunData::is_fetching() const {
  return std::ranges::any_of(fetched_, [](const auto& part) { return part && part->path.empty(); });
}

LearnOptions RunData::learn_of(const sgd::RunInfo& info) const {
  LearnOptions learn = node_.options.learn;
  if (learn.test.empty()) learn.test = info.settings.test_source;
  learn.shape = info.settings.shape;
  learn.recipe_text = info.recipe;
  return learn;
}

// Each member has its own rows, and gives none away. A member without rows holds the state, and may
// measure it.
void RunData::get_part(const sgd::RunInfo& info) {
  if (is_loading() || laid_out_for_ == info.id) return;
  if (data_ && !data_->text.empty()) {
    laid_out_for_ = info.id;
    const auto members =
        std::max<std::size_t>(node_.run().peers().size() + 1, info.settings.expect);
    if (const auto reason = warning_about(info.constants.segments, members); !reason.empty()) {
      node_.log.warning("shares_unlike", {{"reason", reason},
                                          {"hint", "train on a cache, see hogwild data convert"}});
    }
    return begin([listed = data_, learn = learn_of(info), constants = info.constants,
                  members](sgd::LoadProgress* progress) {
      return lay_out_text(*listed, learn, constants, members, progress);
    });
  }
  if (!data_ || !data_->train) {
    learn_of_run_ = learn_of(info);
    if (data_ || learn_of_run_.test.empty() || !node_.options.learn.train.empty()) return;
    laid_out_for_ = info.id;
    return begin([learn = learn_of_run_, constants = info.constants](sgd::LoadProgress* progress) {
      return load_test_data(learn, constants, progress);
    });
  }
  laid_out_for_ = info.id;
  begin([own = data_, learn = learn_of(info),
         constants = info.constants](sgd::LoadProgress* progress) {
    return lay_out_part(*own, learn, constants, progress);
  });
}

void RunData::begin_fetch(sgd::DataPart part) {
  const sgd::RunConstants& constants = node_.run().info()->constants;
  const std::uint64_t fingerprint =
      part == sgd::DataPart::kTrain ? constants.train_fingerprint : constants.test_fingerprint;
  FetchedPart& fetched = fetched_[static_cast<std::size_t>(part)].emplace();
  std::string name;
  if (!node_.options.state.empty()) {  // to be found by the next process
    name = fmt::format("{}-{:016x}.hwd", name_of(part), fingerprint);
    if (std::filesystem::exists(node_.options.state / name)) {
      fetched.path = (node_.options.state / name).string();
      return;
    }
  }
  auto file = FetchedFile::open(
      node_.options.state.empty() ? node_.options.out : node_.options.state, name);
  if (!file) return node_.fail(file.error());
  node_.log.event(LogLevel::kMembership, "fetching_data",
                  {{"part", name_of(part)},
                   {"fingerprint", sgd::hex(fingerprint)},
                   {"have_bytes", (*file)->have_bytes}});
  node_.run().fetch_data(part, (*file)->cache_id, (*file)->have_bytes, NodeBase::Clock::now());
  fetched.file = std::move(*file);
}

void RunData::store(sgd::Arrival piece) {
  const auto part =
      piece.content == sgd::Content::kTrain ? sgd::DataPart::kTrain : sgd::DataPart::kTest;
  const auto& fetched = fetched_[static_cast<std::size_t>(part)];
  if (!fetched || !fetched->file) return;
  const std::uint64_t end = piece.offset + piece.bytes.size();
  const bool is_last = piece.is_last;
  node_.in_background(
      [file = fetched->file, piece = std::move(piece)] { return file->store(piece); },
      [this, part, end, is_last, file = fetched->file](const auto& stored) {
        auto& current = fetched_[static_cast<std::size_t>(part)];
        if (!current || current->file != file) return;  // of another run
        if (!stored) return node_.fail(stored.error());
        if (!is_last) return;
        node_.log.event(LogLevel::kMembership, "data_fetched",
                        {{"part", name_of(part)}, {"bytes", end}});
        current->path = file->path();
        load_what_was_fetched();
      });
}

void RunData::load_what_was_fetched() {
  FetchedData fetched;
  for (const sgd::DataPart part : kParts) {
    const auto& have = fetched_[static_cast<std::size_t>(part)];
    if (!have) continue;
    if (have->path.empty()) return;  // more is to come
    (part == sgd::DataPart::kTrain ? fetched.train_cache : fetched.test_cache) = have->path;
  }
  begin([fetched, learn = learn_of_run_, info = *node_.run().info()](sgd::LoadProgress* progress) {
    return load_fetched_data(fetched, learn, info, progress);
  });
}

// What lies in --state may be damaged, and what members gave may be no data: it is then fetched
// again.
bool RunData::may_fetch_again() {
  const auto is_stored = [](const auto& part) { return part && !part->file; };
  const auto is_given = [](const auto& part) { return part && part->file; };
  if (std::ranges::any_of(fetched_, is_given)) {
    if (++fetched_badly_ == kMostBadFetches) return false;
    node_.log.warning("fetched_data_unusable",
                      {{"hint", "it is fetched again, from others first"}});
    for (const sgd::DataPart part : kParts) node_.run().fetched_badly(part, NodeBase::Clock::now());
  } else if (std::ranges::any_of(fetched_, is_stored)) {
    node_.log.warning("stored_data_unusable", {{"directory", node_.options.state.string()}});
  } else {
    return false;
  }
  for (const sgd::DataPart part : kParts) {
    const auto& have = fetched_[static_cast<std::size_t>(part)];
    std::error_code ignored;
    if (have && !node_.options.state.empty()) std::filesystem::remove(have->path, ignored);
  }
  get_missing();
  return true;
}

std::shared_ptr<const TrainingData> RunData::of_run() const {
  const bool is_changed = node_.run().info()->constants.has_changed_columns();
  return data_ && data_->changed && is_changed ? data_->changed : data_;
}

// Data that every node can generate are not offered.
void RunData::offer() {
  const sgd::RunInfo* info = node_.run().info();
  if (info == nullptr || !data_ || offered_run_ == info->id || info->is_of_parts()) return;
  offered_run_ = info->id;
  const bool is_train_needed = info->settings.train_source.empty();
  const bool is_test_needed = info->settings.test_source.empty();
  if (!is_train_needed && !is_test_needed) return;
  node_.in_background(
      [data = data_, constants = info->constants, is_train_needed, is_test_needed] {
        std::array<std::optional<sgd::OfferedData>, 2> offers;
        for (const sgd::DataPart part : kParts) {
          const bool is_needed = part == sgd::DataPart::kTrain ? is_train_needed : is_test_needed;
          if (is_needed) {
            offers[static_cast<std::size_t>(part)] = offered_data(data, constants, part);
          }
        }
        return offers;
      },
      [this, run = info->id](auto offers) {
        if (node_.run().info() == nullptr || node_.run().info()->id != run) return;
        for (const sgd::DataPart part : kParts) {
          auto& offer = offers[static_cast<std::size_t>(part)];
          if (offer) node_.run().offer_data(part, std::move(*offer));
        }
      });
}

}  // namespace hogwild::daemon
