#include "daemon/load/training_data.hpp"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cassert>
#include <expected>

#include "daemon/os/thread_limits.hpp"
#include "sgd/base/block_hash.hpp"
#include "sgd/data/io/input_file.hpp"
#include "sgd/data/training/row_sampler.hpp"
#include "sgd/input/formats/row_file.hpp"
#include "sgd/job/advice/outlier_warning.hpp"
#include "sgd/job/stages/plan.hpp"
#include "sgd/job/update/initial_model_tester.hpp"
#include "sgd/job/update/update_check.hpp"
#include "sgd/table/fitting/shard_statistics.hpp"

namespace hogwild::daemon {
namespace {

constexpr const char* kChangedRowsMessage = "the rows have changed since they were first read";

/// Fails if the model has several outputs, and none of the labels in the test rows `batches` is
/// among its classes. Such labels are probably regression targets, or come from the wrong file.
sgd::Result<void> validate_known_labels(const sgd::Batches& batches,
                                        const sgd::LabelEncoding& encoding) {
  if (encoding.output_count() == 1) return {};

  std::optional<sgd::SampledRow> first_labelled;
  bool has_known_label = false;
  for (const sgd::RowBatch& batch : batches) {
    for (std::size_t row = 0; row < batch.row_count() && !has_known_label; ++row) {
      batch.for_each_label(row, [&](double label) {
        has_known_label |=
            encoding.find_output(static_cast<float>(label)) != sgd::LabelEncoding::kNoOutput;
        if (!first_labelled) first_labelled = {&batch, row};
      });
    }
  }
  if (has_known_label || !first_labelled) return {};

  const std::vector<float>& known = encoding.labels;
  const auto [batch, row] = *first_labelled;
  return batch->row_error(
      row,
      fmt::format("label {} is not in the training data, nor is any other label here; expected "
                  "some of its {} labels from {} to {}{}",
                  sgd::format_label(static_cast<float>(batch->label[row])), known.size(),
                  sgd::format_label(known.front()), sgd::format_label(known.back()),
                  sgd::kRegressionHint));
}

/// Checks that the labels of the test rows `batches` suit the classes and the loss of `spec`.
sgd::Result<void> validate_test_labels(const sgd::Batches& batches, const sgd::RunSpec& spec) {
  if (auto valid = validate_known_labels(batches, spec.constants.labels); !valid) return valid;

  const sgd::LabelKind kind = sgd::traits(spec.settings.loss).targets;
  for (const sgd::RowBatch& batch : batches) {
    if (auto valid = sgd::validate_targets(batch, kind); !valid) return valid;
  }
  return {};
}

}  // namespace

std::uint64_t make_download_id(const sgd::RunConstants& constants, std::uint64_t encoding_key,
                               sgd::DataSplit split) {
  const std::uint64_t test_hash = split == sgd::DataSplit::kTest ? constants.test_fingerprint : 0;
  return sgd::mix64(encoding_key + test_hash) | 1U;  // The id is never 0.
}

/// Returns the rule that takes test rows out of the training rows, if there is one.
std::optional<sgd::Holdout> RowLoader::find_holdout(const sgd::RunSettings& settings) const {
  if (context_.fold) return context_.fold;
  return settings.holdout > 0 ? std::optional(settings.holdout) : std::nullopt;
}

/// Returns true if the test rows come from an input of their own.
bool RowLoader::has_test_file() const {
  return !options_.test.empty() && !options_.job.holdout && !context_.fold;
}

/// Returns true if the training input can be divided into segments, and read more than once.
bool RowLoader::can_divide() const {
  const LocatedInput& input = located_.at(sgd::DataSplit::kTrain);
  if (input.files.empty()) return sgd::is_bucket_url(input.source.path);
  // Cutting large files adds at most as many segments again.
  return input.files.size() <= sgd::kMaxSegments / 2 && input.is_repeatable();
}

std::uint64_t RowLoader::compute_fingerprint(const sgd::Batches& batches) const {
  return context_.needs_fingerprint ? sgd::compute_fingerprint(batches, options_.threads) : 0;
}

TrainingData RowLoader::take_data() {
  TrainingData taken = data_;
  data_.notes = data_.warnings = data_.suspicious_values = {};
  data_.feature_warning = {};
  data_.unknown_test_entries = 0;
  data_.reading_s = 0;
  return taken;
}

// ── Reading ──

DataResult<std::optional<sgd::RunSpec>> RowLoader::open() {
  // Do all the loading that needs no other node. The result is the spec of a run if this call reads
  // all rows, and otherwise nullopt.

  // `hogwild local` has loaded the rows before it started this node.
  if (inputs_.loaded) {
    data_ = *inputs_.loaded;
    return std::nullopt;
  }

  description_.initial = inputs_.initial;
  if (inputs_.initial) expected_schema_ = inputs_.initial->model.input();

  if (settings_.is_split) {
    if (const auto found = locate(sgd::DataSplit::kTrain); !found) {
      return std::unexpected(found.error());
    }
  }
  const bool is_node = context_.handlers.has_value();
  const bool divides = settings_.is_split && is_node && can_divide();
  const auto opened = divides ? open_segments() : read_own_rows();
  if (!opened) return std::unexpected(opened.error());

  // A process with only a part of the rows must wait for the summaries of the other parts.
  if (divides || settings_.is_sharded) return std::nullopt;

  // This process has all rows, so it can derive the constants of the run and encode at once.
  description_.names = std::make_shared<const sgd::HashedNames>(std::exchange(feature_names_, {}));
  auto spec = derive_own_spec();
  if (!spec) return std::unexpected(spec.error());
  if (const auto done = encode(*spec); !done) return std::unexpected(done.error());
  spec->update_test = description_.update_test;

  if (is_node) add_notes(list_notes_on_split(*spec, can_divide()));
  return std::move(*spec);
}

DataResult<void> RowLoader::locate(sgd::DataSplit split) {
  const bool is_train = split == sgd::DataSplit::kTrain;
  bool was_present = is_train ? inputs_.was_train_present : inputs_.was_test_present;
  if (located_.contains(split)) was_present = located_.at(split).was_present;

  auto input = locate_input(is_train ? options_.train : options_.test, options_.job.table.format,
                            split, was_present, handlers_);
  if (!input) return std::unexpected(input.error());
  located_[split] = std::move(*input);
  return {};
}

/// Opens the input of `split`, which locate() has found. A table or text is converted to features
/// by `recipe`. If that is null, the source fits a new recipe.
DataResult<std::unique_ptr<sgd::Source>> RowLoader::open_source(sgd::DataSplit split,
                                                                const sgd::SharedRecipe& recipe,
                                                                bool is_divided) {
  const bool is_train = split == sgd::DataSplit::kTrain;
  LocatedInput& located = located_.at(split);
  const sgd::DataSource& input = located.source;

  // Test rows, and the new rows of a run with --init, need the recipe of the rows that the model
  // was trained on. If there is none, those rows were numeric,
  // and validate_input() explains the mismatch.
  const bool is_table = input.kind == sgd::DataSource::Kind::kTableOrText;
  const bool is_fitting_with_shards = shard_round_.request != nullptr;
  const bool is_first_training_input = is_train && !expected_schema_;
  const bool may_fit_recipe = is_fitting_with_shards || is_first_training_input;
  if (is_table && !recipe && !may_fit_recipe) {
    const auto mismatch =
        sgd::validate_input(expected_schema_.value_or(sgd::InputSchema()), {input.format});
    return bad_data({.file = input.path, .reason = mismatch.error()});
  }

  sgd::SourceOptions options{.is_divided = is_divided,
                             .recipe = recipe,
                             .fitting = sgd::resolve_recipe_options(options_.job),
                             .use = is_train ? sgd::TableUse::kTrain : sgd::TableUse::kTest,
                             .finds_names = is_train && !is_divided && !settings_.is_sharded,
                             .threads = options_.threads,
                             .storage = budget_.limits(),
                             .progress = context_.progress};
  options.fitting.holdout = find_holdout(settings_);

  // With --init, the model's recipe may take up columns whose type the earlier rows left undecided.
  // Only the first reading, which still uses the given recipe, may do so, because the same rows
  // must not count as new evidence twice.
  if (is_train && options_.job.init) options.initial_recipe = given_recipe_;
  if (is_train && options_.job.init && recipe == given_recipe_) {
    options.extension =
        settings_.is_sharded ? sgd::Extension::kDeclared : sgd::Extension::kByValues;
  }
  if (settings_.is_sharded && !recipe) options.shard = shard_round_;

  sgd::begin_stage(context_.progress, sgd::JobStage::kExamining);
  auto source = open_input(located, options, handlers_);
  if (!source) return explain(source.error(), split);
  located.was_present = true;
  return std::move(*source);
}

/// Reads all rows of `split`, and collects the notes of their source.
/// See open_source() for `recipe`.
DataResult<sgd::Batches> RowLoader::read(sgd::DataSplit split, sgd::SharedRecipe recipe) {
  if (const auto found = locate(split); !found) return std::unexpected(found.error());
  const auto source = open_source(split, recipe, /*is_divided=*/false);
  if (!source) return std::unexpected(source.error());

  auto batches = sgd::read_all_rows(
      **source, located_.at(split).source.path, budget_.make_store(split),
      {.threads = options_.threads,
       .progress = context_.progress,
       .hashes_rows = context_.needs_fingerprint || split == sgd::DataSplit::kTest});
  if (!batches) return explain(batches.error(), split);
  sgd::begin_stage(context_.progress, sgd::JobStage::kSummarizing, batches->size());
  adopt_findings((*source)->findings(), split);
  return std::move(*batches);
}

/// Opens the training files of a --split run, and lists their segments for later reading.
DataResult<void> RowLoader::open_segments() {
  const std::string& directory = budget_.limits().directory;
  if (::access(directory.c_str(), W_OK | X_OK) != 0) {
    return data_failure(
        kFailed,
        fmt::format("this node's share of {} is kept in {}, which is not writable; set TMPDIR",
                    options_.train, directory));
  }

  auto source = open_source(sgd::DataSplit::kTrain, given_recipe_, /*is_divided=*/true);
  if (!source) return std::unexpected(source.error());
  const auto is_empty = [](std::uint64_t bytes) { return bytes == 0; };
  if (std::ranges::all_of((*source)->segment_bytes(), is_empty)) {
    return bad_data((*source)->no_rows_error(options_.train));
  }
  adopt_findings((*source)->findings(), sgd::DataSplit::kTrain);

  segments_ = std::make_shared<SplitSegments>(
      std::move(*source), options_.train, options_.threads, find_holdout(settings_), handlers_,
      budget_.make_split_limits(handlers_.on_disk_full), *context_.progress);
  segments_->describe(description_);
  description_.has_test = settings_.holdout > 0;
  return fingerprint_test_file(description_.recipe, /*is_read_in_parts=*/true);
}

/// Returns the rows of `raw_train_` that are not held out.
sgd::RowSelection RowLoader::select_training_rows() const {
  return sgd::RowSelection(raw_train_, find_holdout(settings_), sgd::DataSplit::kTrain,
                           /*first_row=*/0, options_.threads, sgd::RowStore(budget_.limits()));
}

/// Reads, validates and summarizes the training rows of this process: all rows, or its shard.
DataResult<void> RowLoader::read_own_rows() {
  const bool is_shard = settings_.is_sharded;
  auto batches = read(sgd::DataSplit::kTrain, given_recipe_);
  if (!batches) {
    const auto& cause = batches.error().cause;
    const bool is_empty_shard = is_shard && cause && cause->cause == sgd::DataError::Cause::kNoRows;
    if (!is_empty_shard) return std::unexpected(batches.error());
    data_.notes.emplace_back(options_.train + " has no rows, so this node does not train");
    return {};
  }
  raw_train_ = std::move(*batches);

  const sgd::InputSchema schema = sgd::InputSchema::from_rows(raw_train_);
  if (auto valid = validate_schema(schema, sgd::DataSplit::kTrain, given_recipe_); !valid) {
    return valid;
  }
  expected_schema_ = schema;

  // Check the number of held-out rows.
  // A small shard may have none, and leave testing to the others.
  const auto holdout = find_holdout(settings_);
  const sgd::RowSelection rows = select_training_rows();
  description_.has_test = rows.row_count() < schema.rows;
  if (holdout && (description_.has_test || !is_shard)) {
    const std::uint64_t test_rows = schema.rows - rows.row_count();
    const auto valid = sgd::validate_holdout(test_rows, schema.rows, rows.has_groups());
    if (!valid) return bad_data({.file = options_.train, .reason = valid.error()});
  }

  return summarize_own_rows(rows);
}

/// Summarizes `rows`, the part of `raw_train_` that is not held out. Also computes the fingerprints
/// (hashes) by which nodes compare their training data and their test data.
DataResult<void> RowLoader::summarize_own_rows(const sgd::RowSelection& rows) {
  const bool is_shard = settings_.is_sharded;
  auto summary =
      sgd::summarize_rows(rows, label_kind(), options_.threads, /*share=*/1, context_.progress);
  if (!summary) return explain(summary.error(), sgd::DataSplit::kTrain);
  if (summary->columns.features.empty() && !is_shard) {  // Other shards may have features.
    auto failure = bad_data({.file = options_.train, .reason = sgd::kNoFeaturesMessage});
    // The notes say why each column of a table was ignored.
    for (const SensitiveText& note : data_.notes) failure.error().message.text += "; " + note.text;
    return failure;
  }

  // Identify the training data. This node keeps the plain hash, to notice if a later reading gives
  // other rows. Its peers see the hash plus any shard id, which tells apart shards with equal rows.
  raw_train_hash_ = compute_fingerprint(raw_train_);
  summary->fingerprint = raw_train_hash_ + options_.shard_id.value_or(0);

  // A shard of a table without a given recipe must first agree on one with the other shards.
  if (fits_recipe_with_other_shards()) return publish_shard_statistics(std::move(*summary));

  warn_of_held_out_outliers(rows);
  if (is_shard) description_.shard = {summary->fingerprint, summary->rows()};

  // Identify the test data, which are either held-out rows or a file. Held-out rows need no hash of
  // their own, because they follow from the input and from the number of rows that remain.
  if (find_holdout(settings_) && !is_shard) {
    description_.test_fingerprint = sgd::mix64(summary->fingerprint + summary->rows());
  }
  if (auto done = fingerprint_test_file(description_.recipe, is_shard); !done) return done;
  return set_summary(std::move(*summary));
}

/// Names the held-out values that lie far from those of the training `rows`.
void RowLoader::warn_of_held_out_outliers(const sgd::RowSelection& rows) {
  if (!find_holdout(settings_)) return;
  for (const std::string& text :
       sgd::describe_held_out_outliers(rows, description_.recipe, options_.threads)) {
    add_warning(text);
  }
}

/// Publishes the profile of a shard's table, for round 1 of shard_statistics.hpp. Drops the rows,
/// which will be read again with the common recipe, as will any test rows.
///
/// The shard keeps the fingerprint of this first reading, which a restarted node can repeat alone.
DataResult<void> RowLoader::publish_shard_statistics(sgd::DataSummary summary) {
  if (!can_divide()) {
    return data_failure(kUsage, "--shard reads CSV or text twice; use regular files, or --recipe");
  }

  // The features of this reading mean nothing to the other shards, and may reveal ignored columns.
  summary = {
      .columns = {.rows = summary.rows()},
      .fingerprint = summary.fingerprint + sgd::hash_chunk(sgd::hash_recipe(description_.recipe)),
      .shard_statistics = shard_statistics_};
  description_.shard = {summary.fingerprint, summary.rows()};
  description_.summary = std::make_shared<const sgd::DataSummary>(std::move(summary));

  shard_records_ = sgd::RowSelection(raw_train_).row_count() + skipped_records_;
  raw_train_.clear();
  return {};
}

DataResult<void> RowLoader::answer_round(sgd::SharedShardStatistics request) {
  assert(description_.shares_shard_statistics());
  shard_round_.request = std::move(request);

  // Round 3: the request has all that is needed to fit the common recipe,
  // and to read the rows by it.
  if (shard_round_.request->sample) return read_shard_again(/*recipe=*/nullptr);

  // Round 2: opening the source summarizes a sample of the rows, which is the answer.
  if (const auto found = locate(sgd::DataSplit::kTrain); !found) return found;
  const auto source = open_source(sgd::DataSplit::kTrain, /*recipe=*/nullptr, /*is_divided=*/false);
  if (!source) return std::unexpected(source.error());
  shard_statistics_ = (*source)->findings().shard_statistics;

  const auto summary = std::make_shared<sgd::DataSummary>(*description_.summary);
  summary->shard_statistics = shard_statistics_;
  description_.summary = summary;
  return {};
}

DataResult<void> RowLoader::read_shard_again(const sgd::SharedRecipe& recipe) {
  // The first reading of this shard used a recipe fitted on its rows alone. Read it again with the
  // recipe that all shards have in common, and check that it still has as many records.
  has_common_recipe_ = true;
  auto batches = read(sgd::DataSplit::kTrain, recipe);
  if (!batches) return std::unexpected(batches.error());
  raw_train_ = std::move(*batches);
  raw_train_hash_ = compute_fingerprint(raw_train_);
  if (sgd::RowSelection(raw_train_).row_count() + skipped_records_ != shard_records_) {
    return bad_data({.file = options_.train, .reason = kChangedRowsMessage});
  }

  const sgd::RowSelection rows = select_training_rows();
  auto summary =
      sgd::summarize_rows(rows, label_kind(), options_.threads, /*share=*/1, context_.progress);
  if (!summary) return explain(summary.error(), sgd::DataSplit::kTrain);
  warn_of_held_out_outliers(rows);

  // The shard keeps its identity. Its number of rows may change, because the other shards may have
  // shown that a label such as "NA" is a class, or that it marks a row without a label.
  summary->fingerprint = description_.summary->fingerprint;
  summary->shard_statistics = shard_statistics_;
  description_.shard->rows = summary->rows();

  if (auto done = fingerprint_test_file(description_.recipe, /*is_read_in_parts=*/true); !done) {
    return done;
  }
  return set_summary(std::move(*summary));
}

/// Reads the test file, if there is one, and sets the fingerprint by which the nodes compare it.
DataResult<void> RowLoader::fingerprint_test_file(const sgd::SharedRecipe& recipe,
                                                  bool is_read_in_parts) {
  if (!has_test_file()) return {};

  // A node that reads only a part of a table does not yet know the dates and categories of all
  // training rows, to which test rows are clamped. So it hashes the test rows without clamping.
  const bool is_provisional =
      is_read_in_parts && recipe && recipe->format == sgd::InputFormat::kTable;
  const std::pair earlier_notes(data_.notes, data_.warnings);
  auto batches =
      read(sgd::DataSplit::kTest, is_provisional ? sgd::copy_without_ranges(recipe) : recipe);
  if (!batches) return std::unexpected(batches.error());
  description_.has_test = true;
  description_.test_fingerprint = sgd::compute_fingerprint(*batches, options_.threads);

  // Provisional rows will be read again for the run, so discard them and their notes.
  if (is_provisional) {
    std::tie(data_.notes, data_.warnings) = earlier_notes;
  } else {
    raw_test_ = std::move(*batches);
  }
  return {};
}

/// Checks that numeric rows of `split` with the `given` schema fit `recipe`, or else the input that
/// the model is trained on. A table needs no such check, because its columns are matched by name.
DataResult<void> RowLoader::validate_schema(const sgd::InputSchema& given, sgd::DataSplit split,
                                            const sgd::SharedRecipe& recipe) {
  const sgd::DataSource& input = located_.at(split).source;
  const auto trained = recipe ? sgd::InputSchema{recipe->format} : expected_schema_;
  if (!trained || input.kind == sgd::DataSource::Kind::kTableOrText) return {};

  // With --recipe, the user says that the rows were converted by it. A node without --train has
  // only test rows, whose fingerprint is compared with that of the run.
  const bool is_converted = !options_.recipe.empty() || options_.train.empty();
  if (const auto valid = sgd::validate_input(*trained, given, is_converted); !valid) {
    return bad_data({.file = input.name(), .reason = valid.error()});
  }
  if (const auto note = sgd::describe_input_assumption(*trained, given)) {
    add_warning(input.name() + ": " + *note);
  }
  return {};
}

/// Moves the messages for the user from `findings` to `data_`.
void RowLoader::collect_notes(sgd::SourceFindings& findings) {
  // If the reading took long, the user has seen the columns already.
  const std::vector<std::string> columns = std::exchange(findings.summary, {});
  for (const std::string& line : columns) {
    if (context_.progress == nullptr || context_.progress->claim_note(line)) {
      data_.notes.emplace_back(line);
    }
  }
  if (!columns.empty() && !settings_.is_sharded) {
    add_notes(list_notes_on_features(*findings.recipe));
  }

  for (const std::string& line : std::exchange(findings.warnings, {})) add_warning(line);
  for (const std::string& line : std::exchange(findings.suspicious_values, {})) {
    add_suspicious_value(line);
  }
}

/// Takes over what the source of `split` has found: its notes, and for training rows also the
/// recipe and the names of the features.
void RowLoader::adopt_findings(sgd::SourceFindings& findings, sgd::DataSplit split) {
  collect_notes(findings);
  if (split == sgd::DataSplit::kTest) return;

  description_.has_train = true;
  feature_names_ = std::move(findings.names);
  skipped_records_ = findings.skipped_records;
  if (findings.shard_statistics) shard_statistics_ = findings.shard_statistics;
  if (findings.fitter) shard_round_.fitter = findings.fitter;

  // Rows that are converted already do not show which dates and categories they had, so their
  // recipe must not clamp or drop any.
  description_.recipe = findings.recipe ? findings.recipe : sgd::copy_without_ranges(given_recipe_);

  // Named classes in the recipe decide the task, unless the recipe is from one shard alone.
  const bool has_classes = !sgd::list_class_names(description_.recipe).empty() &&
                           (!fits_recipe_with_other_shards() || has_common_recipe_);
  description_.guesses_task = options_.job.label_kind() == sgd::LabelKind::kGuess && !has_classes;
  if (!description_.guesses_task) description_.loss = settings_.loss;
}

void RowLoader::add_notes(const std::vector<DataNote>& notes) {
  for (const DataNote& note : notes) {
    data_.notes.emplace_back(note.text);
    if (note.is_warning) data_.warnings.emplace_back(note.text);
  }
}

void RowLoader::add_warning(const std::string& text) {
  add_notes({{.text = text, .is_warning = true}});
}

void RowLoader::add_suspicious_value(const std::string& text) {
  add_warning(text);
  data_.suspicious_values.emplace_back(text);
}

/// Converts `error` to a failure, with any hints that suit the input of `split`.
std::unexpected<DataFailure> RowLoader::explain(const sgd::DataError& error,
                                                sgd::DataSplit split) const {
  return std::unexpected(DataFailure{to_exit_code(error),
                                     sgd::explain_error(error, located_.at(split).source), error});
}

// ── Summarizing and deciding ──

DataResult<void> RowLoader::read_ahead(std::span<const std::uint32_t> segments,
                                       std::size_t readers) {
  const auto done = segments_->read(segments, readers);
  if (!done) return explain(done.error(), sgd::DataSplit::kTrain);
  return {};
}

DataResult<void> RowLoader::summarize(std::span<const std::uint32_t> segments,
                                      const std::vector<std::uint64_t>& starts) {
  description_.segment_starts = starts;
  auto summary = settings_.needs_segment_starts() && starts.empty()
                     ? segments_->count_rows(segments)
                     : segments_->summarize(segments, starts, label_kind());
  if (!summary) return explain(summary.error(), sgd::DataSplit::kTrain);

  adopt_findings(segments_->source().findings(), sgd::DataSplit::kTrain);
  if (auto valid = validate_schema(summary->schema(), sgd::DataSplit::kTrain, given_recipe_);
      !valid) {
    return valid;
  }
  return set_summary(std::move(*summary));
}

/// Checks the labels of `summary`, completes it, and stores it in the description of the rows.
DataResult<void> RowLoader::set_summary(sgd::DataSummary summary) {
  if (const auto valid = sgd::validate_declared_labels(summary.labels, settings_.labels); !valid) {
    return data_failure(kBadData, options_.train + " has " + valid.error());
  }

  // A cluster whose merged labels are invalid waits for more shards, which cannot cure rates.
  const bool infers_classes = label_kind() == sgd::LabelKind::kClasses &&
                              settings_.labels.empty() && settings_.init.empty();
  if (infers_classes && !summary.labels.is_multilabel) {
    std::vector<float> classes;
    for (const sgd::ClassCount& count : summary.labels.classes) {
      classes.push_back(static_cast<float>(count.label));
    }
    if (const auto valid = sgd::reject_rates(classes); !valid) {
      return bad_data({.file = options_.train, .reason = valid.error()});
    }
  }

  if (description_.recipe) summary.ranges = sgd::list_ranges(*description_.recipe);
  summary.test_fingerprint = description_.test_fingerprint;
  description_.summary = std::make_shared<const sgd::DataSummary>(std::move(summary));
  return {};
}

/// Derives the constants of a run from this process's own summary, which must cover all rows.
DataResult<sgd::RunSpec> RowLoader::derive_own_spec() {
  auto spec = sgd::derive_spec(settings_, description_, std::array{description_.summary});
  if (!spec) return bad_data({.file = options_.train, .reason = spec.error()});
  const auto valid = sgd::validate_class_weights(
      spec->settings.class_weight, spec->constants.labels, sgd::list_class_names(spec->recipe));
  if (!valid) return data_failure(kUsage, valid.error());
  description_.loss = spec->settings.loss;
  description_.guesses_task = false;
  return std::move(*spec);
}

// ── Encoding ──

DataResult<void> RowLoader::encode(const sgd::RunSpec& spec) {
  // Convert this process's rows to the feature order and the scales of the run `spec`, and store
  // them in `data_`, unless they are encoded that way already.
  const sgd::RunConstants& constants = spec.constants;
  const std::uint64_t key = sgd::hash_encoding(constants);
  if (description_.encoding_key == key) return {};

  // All shards must convert their tables to features by the same recipe. Read this shard again if
  // it was read by a preliminary recipe of its own, or by that of another run.
  const bool has_other_recipe =
      fits_recipe_with_other_shards() &&
      (!has_common_recipe_ || sgd::hash_recipe(description_.recipe) != spec.settings.recipe);
  if (has_other_recipe) {
    if (auto done = read_shard_again(spec.recipe); !done) return done;
  }

  // Drop the rows of any earlier encoding. Input that is read from now on must fit this run.
  data_.train = data_.test = std::nullopt;
  data_.majority_accuracy.reset();
  data_.encoding =
      std::make_shared<const sgd::Encoding>(sgd::make_encoding(constants, options_.threads));
  expected_schema_ = {.array_columns = constants.array_columns,
                      .feature_count = data_.encoding->index.id_count()};

  // Check that the model fits into memory, before any time goes into the rows. Even a node without
  // rows will train, after downloading them, unless the rows are divided among the nodes.
  const bool has_training_rows = reads_segments_on_demand() || description_.summary != nullptr;
  const bool will_train = has_training_rows || !spec.is_read_in_parts();
  budget_.set_model(spec);
  if (will_train) {
    const auto fits = budget_.validate_model(
        spec, has_training_rows ? options_.train : "the run's data", count_unencoded_bytes());
    if (!fits) return data_failure(kFailed, fits.error());
  }

  // Segments that are read on demand get the memory that the threads leave. Other rows come first.
  if (reads_segments_on_demand()) choose_threads();

  // Encode the rows that this process has, and note in the description which kinds these are.
  if (has_training_rows) {
    if (auto done = encode_training_rows(spec); !done) return done;
  }
  if (has_test_file()) {
    if (auto done = encode_test_rows(spec); !done) return done;
  }
  description_.has_train = data_.train.has_value();
  description_.has_test = data_.test.has_value();

  if (will_train && !reads_segments_on_demand()) choose_threads();
  description_.encoding_key = key;
  return {};
}

DataResult<std::shared_ptr<const sgd::TrainingSums>> RowLoader::test_initial_model(
    const sgd::RunSpec& spec) {
  if (!spec.initial || reads_segments_on_demand()) return nullptr;
  const sgd::InitialModelTester tester(spec);
  auto sums = tester.measure(raw_train_, options_.threads, context_.progress);
  if (!sums) return bad_data(sums.error());

  // With shards, the sums of all shards decide on a refusal. A shard's own verdict serves only to
  // name a suspicious row.
  const sgd::UpdateTest test = sgd::judge_update(spec, *sums);
  if (!spec.is_read_in_parts()) description_.update_test = test;
  if (test.is_suspicious) {
    const auto culprit = tester.describe_worst_row(raw_train_, sums->metrics.loss);
    if (culprit) add_suspicious_value(*culprit);
  }
  return std::make_shared<const sgd::TrainingSums>(std::move(*sums));
}

/// Encodes the training input for the run `spec`, and returns its training and its held-out rows.
DataResult<sgd::EncodedRows> RowLoader::encode_own_rows(const sgd::RunSpec& spec) {
  // Encoding consumes the batches. If that has happened for an earlier run, read them again.
  if (!reads_segments_on_demand() && raw_train_.empty()) {
    auto batches = read(sgd::DataSplit::kTrain, description_.recipe);
    if (!batches) return std::unexpected(batches.error());
    if (compute_fingerprint(*batches) != raw_train_hash_) {
      return bad_data({.file = options_.train, .reason = kChangedRowsMessage});
    }
    raw_train_ = std::move(*batches);
  }

  // With --init, measure that model on the rows while they are unencoded. The sums stay attached to
  // the rows, so that the coordinator can add them up over all shards.
  const auto initial_sums = test_initial_model(spec);
  if (!initial_sums) return std::unexpected(initial_sums.error());

  const auto encode_batches = [&] {
    sgd::RowStore store =
        budget_.make_store(sgd::DataSplit::kTrain, sgd::count_resident_bytes(raw_train_));
    return sgd::encode_rows(std::exchange(raw_train_, {}), *data_.encoding, store,
                            {.holdout = find_holdout(spec.settings),
                             .threads = options_.threads,
                             .progress = context_.progress});
  };
  const auto encode_segments = [&] {
    const unsigned threads = data_.limit_threads(options_.threads);
    return segments_->encode(
        spec, data_.encoding,
        budget_.find_memory_for_rows(threads, segments_->count_resident_bytes()));
  };
  auto encoded = reads_segments_on_demand() ? encode_segments() : encode_batches();
  if (!encoded) return bad_data(encoded.error());

  if (!description_.shard && encoded->rows.row_count() != spec.constants.rows) {
    return bad_data({.file = options_.train, .reason = "has other rows than the run"});
  }
  encoded->rows.set_initial_sums(*initial_sums);
  return std::move(*encoded);
}

/// Stores the result of encode_own_rows() in `data_`.
DataResult<void> RowLoader::encode_training_rows(const sgd::RunSpec& spec) {
  auto encoded = encode_own_rows(spec);
  if (!encoded) return std::unexpected(encoded.error());
  if (spec.settings.holdout > 0 && !spec.is_read_in_parts() &&
      encoded->held_out.labels().mean_weight() == 0) {
    return bad_data({.file = "--test " + options_.test, .reason = sgd::kNoWeightMessage});
  }

  data_.train = std::move(encoded->rows);
  if (encoded->held_out.row_count() > 0) set_test_rows(std::move(encoded->held_out), spec);
  data_.unknown_test_entries = encoded->unknown_entries;
  data_.feature_warning =
      sgd::describe_outliers(spec.constants.outliers, spec.constants.feature_ids, spec.recipe);
  add_notes(list_notes_on_run(spec, options_.job.table));
  return {};
}

void RowLoader::set_test_rows(sgd::TrainingRows rows, const sgd::RunSpec& spec) {
  // Test rows that are spread over many segments have no labels in one place.
  const sgd::RowLabels& labels = rows.labels();
  const bool has_classes = !spec.constants.labels.is_regression() && !labels.is_multilabel();
  if (has_classes && labels.row_count() > 0) data_.majority_accuracy = labels.majority_fraction();
  data_.test = std::move(rows);
}

/// Validates the rows of the test file, and encodes them for the run `spec`.
DataResult<void> RowLoader::encode_test_rows(const sgd::RunSpec& spec) {
  const bool has_fingerprint = description_.test_fingerprint != 0;
  if (!has_fingerprint) {
    if (auto done = fingerprint_test_file(spec.recipe, spec.is_read_in_parts()); !done) return done;
  }

  // Use the rows that fingerprint_test_file() has kept, or else read them.
  DataResult<sgd::Batches> batches = std::exchange(raw_test_, {});
  if (batches->empty()) batches = read(sgd::DataSplit::kTest, spec.recipe);
  if (!batches) return std::unexpected(batches.error());

  const sgd::InputSchema schema = sgd::InputSchema::from_rows(*batches);
  if (auto valid = validate_schema(schema, sgd::DataSplit::kTest, spec.recipe); !valid) {
    return valid;
  }
  if (const auto valid = validate_test_labels(*batches, spec); !valid) {
    return bad_data(valid.error());
  }

  sgd::RowStore store =
      budget_.make_store(sgd::DataSplit::kTest, sgd::count_resident_bytes(*batches));
  auto encoded = sgd::encode_rows(
      std::move(*batches), *data_.encoding, store,
      {.split = sgd::DataSplit::kTest, .threads = options_.threads, .progress = context_.progress});
  if (!encoded) return bad_data(encoded.error());
  if (encoded->rows.labels().mean_weight() == 0) {
    return bad_data({.file = options_.test, .reason = sgd::kNoWeightMessage});
  }

  set_test_rows(std::move(encoded->rows), spec);
  data_.unknown_test_entries = encoded->unknown_entries;
  return {};
}

DataResult<void> RowLoader::add_download(const std::string& path, sgd::DataSplit split,
                                         const sgd::RunSpec& spec) {
  // The file `path` has training or test rows that another member has sent. The id in its header
  // must show that they were encoded for this run.
  const sgd::RunConstants& constants = spec.constants;
  const auto source =
      sgd::open_row_file(path, /*is_divided=*/false,
                         make_download_id(constants, sgd::hash_encoding(constants), split));
  if (!source) return bad_data(source.error());

  budget_.set_model(spec);
  const unsigned threads = data_.limit_threads(options_.threads);
  sgd::RowStore store = budget_.make_store(split).limit_to(budget_.find_memory_for_rows(threads));
  auto batches = sgd::read_all_rows(**source, path, store, {options_.threads, context_.progress});
  if (!batches) return bad_data(batches.error());

  // The sender has encoded and shuffled the rows. Encoding them by the identity changes nothing,
  // but makes sure that all indices and labels are valid for the run.
  const sgd::Encoding identity{
      .index = sgd::FeatureIndex::from_features(
          sgd::make_consecutive_features(constants.feature_ids.size()).span()),
      .labels = {constants.labels.labels, constants.labels.is_multilabel},
      .mean_weight = constants.mean_weight,
      .mean_squared_weight = constants.mean_squared_weight};
  auto encoded = sgd::encode_rows(std::move(*batches), identity, store,
                                  {.split = split,
                                   .is_shuffled = true,
                                   .threads = options_.threads,
                                   .progress = context_.progress});
  if (!encoded) return bad_data(encoded.error());

  if (split == sgd::DataSplit::kTrain) {
    if (encoded->rows.row_count() != constants.rows) {
      return bad_data({.file = path, .reason = "has other rows than the run"});
    }
    data_.train = std::move(encoded->rows);
    description_.has_train = true;
  } else {
    set_test_rows(std::move(encoded->rows), spec);
    description_.has_test = true;
  }
  return {};
}

/// Returns the memory that the rows take until they are encoded.
std::uint64_t RowLoader::count_unencoded_bytes() const {
  return sgd::count_resident_bytes(raw_train_) + sgd::count_resident_bytes(raw_test_) +
         (segments_ ? segments_->count_resident_bytes() : 0);
}

/// Sets TrainingData::max_threads, and warns if not all threads fit into memory.
void RowLoader::choose_threads() {
  const ThreadCount threads = budget_.choose_threads();
  data_.max_threads.reset();
  if (threads.is_reduced()) {
    data_.max_threads = threads.count();
    add_warning(threads.describe_reduction());
  }
}

}  // namespace hogwild::daemon
