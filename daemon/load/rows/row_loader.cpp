#include "daemon/load/rows/row_loader.hpp"

#include <utility>

#include "daemon/load/rows/download.hpp"
#include "sgd/job/advice/outlier_warning.hpp"

namespace hogwild::daemon {

RowLoader::RowLoader(LearnOptions learn, JobInputs inputs, LoadContext context)
    : options_{std::move(learn), std::move(inputs), std::move(context)},
      budget_({.threads = options_.learn.threads,
               .is_node = options_.is_node(),
               .files = options_.context.files,
               .local_nodes = options_.context.local_nodes},
              options_.context.progress),
      test_(options_, budget_, data_.notes) {}

TrainingInput& RowLoader::input() {
  return std::visit([](TrainingInput& mode) -> TrainingInput& { return mode; }, input_);
}

DataResult<std::optional<sgd::RunSpec>> RowLoader::open() {
  // `hogwild local` loads the rows before it starts its nodes.
  if (const auto& loaded = options_.inputs.loaded) {
    data_ = *loaded;
    encoding_key_ = loaded->description.encoding_key;
    input_.emplace<WholeInput>(options_, budget_, test_, data_.notes, loaded->description);
    return std::nullopt;
  }

  if (const auto valid = validate_arguments(); !valid) return std::unexpected(valid.error());
  const DataResult<bool> is_split = should_split();
  if (!is_split) return std::unexpected(is_split.error());
  if (!*is_split && !options_.settings.is_sharded) return load_whole_input();

  // A node with only some of the rows must wait for the summaries of the other nodes.
  const DataResult<void> opened =
      *is_split ? input_.emplace<SplitInput>(options_, budget_, test_, data_.notes).open()
                : input_.emplace<ShardInput>(options_, budget_, test_, data_.notes).open();
  if (!opened) return std::unexpected(opened.error());
  return std::nullopt;
}

bool RowLoader::may_need_saved_reading(bool has_opened) {
  const std::optional<SavedReading>& saved = options_.inputs.saved;
  if (!saved || !saved->has_options(options_.learn.job)) return false;
  if (has_opened && !saved->may_be_refitted(input().description())) return false;

  InputReader reader(sgd::DataSplit::kTrain, options_, budget_);
  return reader.locate() && reader.located().can_divide();
}

bool RowLoader::has_saved_rows() {
  const std::optional<SavedReading>& saved = options_.inputs.saved;
  return saved && saved->matches(input().description());
}

/// Reports the mistakes that can be found without opening the training files.
DataResult<void> RowLoader::validate_arguments() {
  const auto valid = sgd::validate_settings(options_.settings, options_.given_recipe());
  if (!valid) return data_failure(kBadData, valid.error());

  // If the training files are missing too, as in a wrong directory, report those first.
  const DataResult<void> has_test = test_.locate();
  if (has_test) return {};
  const DataResult<void> has_train =
      InputReader(sgd::DataSplit::kTrain, options_, budget_).locate();
  return has_train ? has_test : has_train;
}

/// Returns true if this process is a node with --split, and its input can be divided.
DataResult<bool> RowLoader::should_split() const {
  if (!options_.settings.is_split || !options_.is_node()) return false;
  // In stored runs of `hogwild local`, the nodes may have all rows despite --split.
  if (options_.context.repeats_saved_reading && !options_.inputs.saved->is_divided()) return false;
  InputReader reader(sgd::DataSplit::kTrain, options_, budget_);
  if (const auto found = reader.locate(); !found) return std::unexpected(found.error());
  return reader.located().can_divide();
}

/// Reads all rows, derives a run from them, and encodes them for that run.
DataResult<sgd::RunSpec> RowLoader::load_whole_input() {
  WholeInput& whole = input_.emplace<WholeInput>(options_, budget_, test_, data_.notes);
  auto spec = whole.open();
  if (!spec) return spec;
  if (const auto done = encode(*spec); !done) return std::unexpected(done.error());
  spec->update_test = whole.description().update_test;

  if (options_.is_node()) data_.notes.add(list_notes_on_split(*spec, whole.located().can_divide()));
  return spec;
}

DataResult<void> RowLoader::encode(const sgd::RunSpec& spec) {
  const std::uint64_t key = sgd::hash_encoding(spec.constants);
  if (encoding_key_ == key) return {};
  if (auto done = input().adopt_recipe(spec); !done) return done;

  // Drop the rows of any earlier encoding.
  data_.train = data_.test = std::nullopt;
  data_.majority_accuracy.reset();
  data_.encoding.reset();

  // Check that the model fits into memory before spending time on the rows. Even a node without
  // rows will train, after downloading them, unless the rows are divided among the nodes.
  const bool has_rows = input().description().has_train;
  const bool will_train = has_rows || !spec.is_read_in_parts();
  budget_.set_model(spec);
  if (will_train) {
    const auto fits =
        budget_.validate_model(spec, has_rows ? options_.learn.train : "the run's data",
                               input().count_resident_bytes() + test_.count_resident_bytes());
    if (!fits) return data_failure(kFailed, fits.error());
  }
  data_.encoding = std::make_shared<const sgd::Encoding>(
      sgd::make_encoding(spec.constants, options_.learn.threads));

  // Rows take memory before additional threads do, unless they can be loaded again on demand.
  const bool threads_come_first = input().loads_on_demand();
  if (threads_come_first) choose_threads();
  if (has_rows) {
    if (auto done = encode_training_rows(spec); !done) return done;
  }
  if (test_.exists()) {
    auto rows = test_.encode(spec, *data_.encoding);
    if (!rows) return std::unexpected(rows.error());
    set_test_rows(std::move(*rows), spec);
  }
  if (will_train && !threads_come_first) choose_threads();

  encoding_key_ = key;
  return {};
}

DataResult<void> RowLoader::encode_training_rows(const sgd::RunSpec& spec) {
  auto encoded = input().encode(spec, data_.encoding, data_.limit_threads(options_.learn.threads));
  if (!encoded) return std::unexpected(encoded.error());
  data_.train = std::move(encoded->rows);
  if (encoded->held_out.row_count() > 0) set_test_rows(std::move(encoded->held_out), spec);

  LoadNotes& notes = data_.notes;
  notes.unknown_test_entries = encoded->unknown_entries;
  notes.feature_warning =
      sgd::describe_outliers(spec.constants.outliers, spec.constants.feature_ids, spec.recipe);
  notes.add(list_notes_on_run(spec, options_.learn.job.table));
  return {};
}

void RowLoader::set_test_rows(sgd::TrainingRows rows, const sgd::RunSpec& spec) {
  // Test rows that are spread over many segments have no labels in one place.
  const sgd::RowLabels& labels = rows.labels();
  const bool has_classes = !spec.constants.labels.is_regression() && !labels.is_multilabel();
  if (has_classes && labels.row_count() > 0) data_.majority_accuracy = labels.majority_fraction();
  data_.test = std::move(rows);
}

/// Sets TrainingData::max_threads, and warns if not all threads fit into memory.
void RowLoader::choose_threads() {
  const ThreadCount threads = budget_.choose_threads();
  data_.max_threads.reset();
  if (threads.is_reduced()) {
    data_.max_threads = threads.count();
    data_.notes.add_warning(threads.describe_reduction());
  }
}

DataResult<void> RowLoader::add_download(const std::string& path, sgd::DataSplit split,
                                         const sgd::RunSpec& spec) {
  budget_.set_model(spec);
  const unsigned threads = options_.learn.threads;
  const std::uint64_t memory_bytes = budget_.find_memory_for_rows(data_.limit_threads(threads));
  auto rows = load_download(path, split, spec, budget_.make_store(split).limit_to(memory_bytes),
                            {threads, options_.context.progress});
  if (!rows) return std::unexpected(rows.error());

  if (split == sgd::DataSplit::kTrain) {
    data_.train = std::move(*rows);
  } else {
    set_test_rows(std::move(*rows), spec);
  }
  return {};
}

TrainingData RowLoader::take_data() {
  sgd::LocalData description = input().description();
  if (test_.fingerprint() != 0) {
    description.has_test = true;
    description.test_fingerprint = test_.fingerprint();
  }
  if (encoding_key_ != 0) {
    description.encoding_key = encoding_key_;
    description.has_train = data_.train.has_value();
    description.has_test = data_.test.has_value();
  }

  TrainingData taken = data_;
  taken.description = std::move(description);
  data_.notes = {};
  data_.reading_s = 0;
  return taken;
}

}  // namespace hogwild::daemon
