#include "sgd/input/table/table_source.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <cassert>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "sgd/base/strings.hpp"
#include "sgd/input/table/features/file_date_orders.hpp"
#include "sgd/input/table/features/key_checks.hpp"
#include "sgd/input/table/features/table_notes.hpp"
#include "sgd/input/table/fitting/placeholders.hpp"
#include "sgd/input/table/fitting/recipe_fitter.hpp"
#include "sgd/input/table/fitting/undecided_columns.hpp"
#include "sgd/input/table/parquet/parquet_table.hpp"
#include "sgd/input/table/readers/column_names.hpp"
#include "sgd/input/table/readers/frame_file.hpp"
#include "sgd/input/table/readers/text_table.hpp"
#include "sgd/input/table/recipe/input_schema.hpp"
#include "sgd/input/table/stats/row_evidence.hpp"
#include "sgd/input/table/stats/segment_stats.hpp"
#include "sgd/rows/io/file_type.hpp"

namespace hogwild::sgd {
namespace {

/// Fails if a test set has a label that a model of two classes does not know. That nearly always
/// means that the files spell a label differently.
Result<void> reject_third_class(const Recipe& recipe, const TableStats& stats) {
  if (recipe.has_tags || recipe.classes.size() != 2 || stats.labels.empty()) return {};
  const Occurrences& first = stats.labels.begin()->second;
  return first.error(
      fmt::format("found the label {}; expected {} or {}, the classes of the training data",
                  quote_value(first.value), recipe.classes[0], recipe.classes[1]));
}

/// Returns the reader for the format of `input`. Both arguments must outlive the reader.
Result<std::unique_ptr<TableReader>> make_table_reader(TableInput& input,
                                                       const SourceOptions& options,
                                                       bool will_sample) {
  // If a stray file lies beside Parquet files, the reader of Parquet names it.
  const auto is_named_parquet = [](const TableInput::File& file) {
    return file.path.ends_with(".parquet");
  };
  if (is_parquet(input.files.front().path) || std::ranges::any_of(input.files, is_named_parquet)) {
    return make_parquet_reader(input,
                               (options.recipe ? options.recipe : options.fitted_recipe).get());
  }

  const TableHints hints{options.fitting.format, options.fitting.csv, options.recipe.get(),
                         options.fitting.label_column, options.fitting.keeps_literal_classes};
  if (read_file_prefix(input.name, kFrameFileMagic.size()) == kFrameFileMagic) {
    return make_frame_reader(input.name, hints);
  }

  // Taking a sample means reading twice, so a pipe must be copied first.
  if (will_sample) {
    const auto copied = input.make_seekable(options.storage, options.progress);
    if (!copied) return std::unexpected(copied.error());
  }
  return make_text_reader(input, hints, options.is_divided, options.threads);
}

/// The Source of a table or of text. It obtains a recipe, and applies it to the chunks of a reader.
class TableSource final : public Source {
 public:
  TableSource(const std::string& path, SourceOptions options)
      : input_(path), options_(std::move(options)) {}

  /// Opens the files and fits a recipe unless one is given.
  Result<void> open() {
    if (auto opened = open_reader(); !opened) return opened;
    if (options_.initial_recipe) use_initial_recipe(*options_.initial_recipe);

    return choose_first_recipe();
  }

  Result<void> validate_header() override {
    const auto inspect = [&](const TableReader::ChunkStream& next,
                             const TextSegment& origin) -> Result<void> {
      const std::optional<TableChunk> chunk = next();
      if (!chunk || chunk->file->names.empty()) return {};
      const Result<void> valid = converter_->validate_columns(*chunk);
      if (!valid) return std::unexpected(locate_error(origin, valid.error()));

      // Labels may still come from another file, or from later rows of JSON.
      const TableFile& file = *chunk->file;
      const bool needs_label_column = options_.fitting.needs_labels &&
                                      file.format == InputFormat::kTable && !file.is_json &&
                                      input_.files.size() == 1;
      if (needs_label_column && !has_column(file, recipe_->label_column)) {
        return std::unexpected(no_labels_error(input_.name));
      }
      return {};
    };

    // Each check reads a chunk, so only the first files are checked. Parquet files share one
    // schema.
    constexpr std::size_t kMaxCheckedFiles = 16;
    const std::size_t limit = is_parquet(input_.files.front().path) ? 1 : kMaxCheckedFiles;
    const std::set<std::string> columns = converter_->list_needed_columns();
    for (std::size_t i = 0; i < std::min(limit, segment_bytes().size()); ++i) {
      const Result<void> valid = reader_->read(i, {*recipe_, &columns, ReadOptions()}, inspect);
      if (!valid) return valid;
    }
    return {};
  }

  Result<void> read(std::size_t index, const ReadOptions& options, const BatchSink& sink) override {
    const std::set<std::string> columns = converter_->list_needed_columns();
    TableStats stats;
    JsonKeys keys(columns);
    const auto consume = [&](const TableReader::ChunkStream& next, const TextSegment& origin) {
      DatedChunks chunks(next, index, origin, *converter_, *date_orders_);
      const auto convert = [&](TableChunk chunk, OrderedTicket& ticket) {
        return convert_chunk(chunk, chunks.make_finder(chunk), origin, sink, ticket, stats, keys);
      };
      const Result<void> done =
          parallel_for_ordered(options.threads, [&chunks] { return chunks.next(); }, convert);
      return done ? check_file_keys(origin, keys) : done;
    };

    const bool needs_all_columns = options_.keeps_records && options_.kept_columns.empty();
    const TableReader::Request request{
        .recipe = *recipe_, .columns = needs_all_columns ? nullptr : &columns, .options = options};
    const Result<void> done = reader_->read(index, request, consume);

    const std::lock_guard lock(mutex_);
    keys_.add(keys.list());
    if (!done) return done;

    if (!is_confirmed_in_rounds()) {
      segment_stats_.add(index, std::move(stats));
    } else if (findings().is_recipe_provisional) {
      segment_evidence_.add(index, std::move(stats));
    }
    return done;
  }

  /// Checks the recipe against the rows that were read. Returns true if the rows stand, and false
  /// if the recipe was corrected, so that they must be read again.
  Result<bool> confirm() override {
    if (is_confirmed_in_rounds()) return true;  // review() does the work.
    if (is_revising_) return revise_recipe();   // An error has interrupted that correction.
    return confirm_recipe(
        {.stats = segment_stats_.take(), .late_keys = list_late_keys(*recipe_, keys_)});
  }

  SharedEvidence collect_evidence(std::span<const std::uint32_t> segments) override {
    if (!findings().is_recipe_provisional) return nullptr;
    RowEvidence evidence = segment_evidence_.collect(segments);
    evidence.late_keys = list_late_keys(*recipe_, keys_);
    evidence.memory_bytes = options_.fitting.memory_bytes;
    return std::make_shared<const RowEvidence>(std::move(evidence));
  }

  Result<bool> review(std::span<const SharedEvidence> rounds) override {
    if (!is_confirmed_in_rounds()) return true;

    // Another creator of the run has started over, or has merged other evidence.
    const bool is_continued = reviewed_rounds_ <= rounds.size() &&
                              identify_rounds(rounds.first(reviewed_rounds_)) == reviewed_id_;
    if (!is_continued) {
      options_.fitting.late_keys.clear();
      is_revising_ = true;
      fitter_.reset();
      passes_ = 0;
      reviewed_rounds_ = reviewed_id_ = 0;
    }
    if (is_revising_) {
      if (const auto revised = revise_recipe(); !revised) return revised;
    }

    for (const SharedEvidence& evidence : rounds.subspan(reviewed_rounds_)) {
      if (auto valid = validate_evidence(*evidence); !valid) return std::unexpected(valid.error());
      ++reviewed_rounds_;
      reviewed_id_ = evidence->id;
      if (const auto judged = confirm_recipe(*evidence); !judged) return judged;
    }
    return !std::exchange(are_rows_outdated_, false);
  }

  Result<InputVersion> fetch_version() const override { return reader_->fetch_version(); }

  DataError no_rows_error(const std::string& name) const override {
    if (!segment_stats_.has_unlabeled_records()) {
      return empty_table_error(name, recipe_->format, reader_->has_columns());
    }
    return no_labels_error(name);
  }

 private:
  [[nodiscard]] DataError no_labels_error(const std::string& name) const {
    const std::string reason = "no row has a label; expected ";
    if (recipe_->format == InputFormat::kText) {
      return {.file = name,
              .reason = reason + "lines of LABEL<TAB>TEXT or of __label__NAME TEXT",
              .cause = DataError::Cause::kMissingLabel};
    }
    return empty_input_error(
        name, fmt::format(R"({}values in the column "{}")", reason, recipe_->label_column));
  }

  /// Returns true if `file` has the column `name` of the recipe or of --keep, in any spelling.
  [[nodiscard]] bool has_column(const TableFile& file, const std::string& name) const {
    return file.match_field(name, converter_->column_names()) != kNoField;
  }
  /// Works like the overload above, but for the `keys` that the converter has found.
  [[nodiscard]] bool has_column(const JsonKeys& keys, const std::string& name) const {
    return keys.has_column(name) || keys.has_column(converter_->column_names().respell(name));
  }

  /// Creates the reader for the format of the input, and registers its segments.
  Result<void> open_reader() {
    const bool will_sample = !options_.recipe || may_extend_recipe() || may_gain_placeholders();
    auto reader = make_table_reader(input_, options_, will_sample);
    if (!reader) return std::unexpected(reader.error());
    reader_ = std::move(*reader);

    const auto sizes = reader_->open(findings());
    if (!sizes) return std::unexpected(sizes.error());
    for (const std::uint64_t bytes : *sizes) add_segment(bytes);
    return {};
  }

  /// Converts `chunk`, passes its rows to `sink`, and adds to `stats` and `keys`. Several threads
  /// call this concurrently, and `ticket` lets them merge their results in input order.
  Result<void> convert_chunk(const TableChunk& chunk, const DateOrderFinder& find_order,
                             const TextSegment& origin, const BatchSink& sink,
                             OrderedTicket& ticket, TableStats& stats, JsonKeys& keys) {
    if (chunk.file->names.empty()) return {};  // The file has only blank lines.

    auto converted =
        converter_->convert(chunk, names_ ? &*names_ : nullptr, options_.keeps_terms, find_order);
    if (!converted) return std::unexpected(locate_error(origin, converted.error()));
    converted->rows.first_byte = origin.first;

    // A run with --init first tests the old model on the new rows. That test has the features
    // and the checks of prediction, so the chunk is converted twice.
    if (init_model_converter_) {
      const Result<void> added = add_rows_as_predicted(chunk, find_order, *converted);
      if (!added) return std::unexpected(locate_error(origin, added.error()));
    }
    converted->rows.may_be_empty = options_.use == TableUse::kPredict;

    const Result<void> taken = sink(std::move(converted->rows), ticket);
    if (!taken || !ticket.wait()) return taken;

    stats.merge(std::move(converted->stats));
    keys.add(converted->json_keys);
    const std::lock_guard lock(mutex_);
    if (!first_file_) first_file_ = chunk.file;
    if (names_) names_->add(converted->names);
    return {};
  }

  /// Returns true if training rows with these `stats` have a value that the --init model has not
  /// seen. Only such values get other features in prediction than in training.
  [[nodiscard]] bool has_new_values(const TableStats& stats) const {
    for (std::size_t i = 0; i < recipe_->columns.size(); ++i) {
      const Column& old = options_.initial_recipe->columns[i];
      const bool is_taken_up = old.traits().name != recipe_->columns[i].traits().name;
      const bool has_moved_features =
          old.count_features().missing != recipe_->columns[i].count_features().missing;
      if (is_taken_up || has_moved_features || stats.unlisted[i] > 0) return true;

      if (old.scale() == nullptr || !old.scale()->range) continue;
      const NumberRange known = *old.scale()->range;
      const NumberRange seen = stats.numbers[i].range;
      if (seen.min < known.min || seen.max > known.max) return true;
    }
    return false;
  }

  /// Converts `chunk` once more, as the --init model would, and adds the rows and their novel
  /// values to `converted`. The old and the new recipe have the same order of columns.
  Result<void> add_rows_as_predicted(const TableChunk& chunk, const DateOrderFinder& find_order,
                                     ConvertedChunk& converted) const {
    auto predicted =
        init_model_converter_->convert(chunk, /*names=*/nullptr, /*keeps_terms=*/false, find_order);
    if (!predicted) return std::unexpected(predicted.error());
    assert(predicted->rows.row_count() == converted.rows.row_count());

    if (has_new_values(converted.stats)) {
      converted.rows.rows_as_predicted = std::move(predicted->rows.rows);
    }

    // Values that are merely clamped are left out, because the update extends the ranges to them.
    for (auto& [column, values] : predicted->stats.unexpected) {
      UnexpectedValues& unexpected = converted.stats.unexpected[column];
      unexpected.novel = std::move(values.novel);
      unexpected.novel_missing = std::move(values.novel_missing);
      unexpected.empty = std::move(values.empty);
      unexpected.small = std::move(values.small);
      converted.rows.has_clamped_outliers |= values.clamped_outliers.count > 0;
    }
    return {};
  }

  // ── The recipe ──

  /// Returns true if the recipe only serves to collect statistics, and is not reported to the user.
  [[nodiscard]] bool is_preliminary() const { return options_.fitting.is_shard; }

  /// Returns true if several nodes read the rows, and confirm the recipe together.
  [[nodiscard]] bool is_confirmed_in_rounds() const {
    if (!options_.is_divided) return false;
    return options_.recipe ? may_gain_placeholders() : options_.fitted_recipe == nullptr;
  }

  /// Starts to use the recipe that no rows have corrected yet, apart from those of the sample.
  Result<void> choose_first_recipe() {
    if (may_extend_recipe()) return extend_recipe();
    if (!options_.recipe && !options_.fitted_recipe) return fit_recipe();
    use_recipe(options_.recipe ? options_.recipe : options_.fitted_recipe);
    return {};
  }

  /// Fits a recipe on a sample of the input, and starts to use it.
  Result<void> fit_recipe() {
    const auto sample = reader_->sample(options_.fitting);
    if (!sample) return std::unexpected(sample.error());

    // All nodes must fit the same recipe, so their memory counts only as part of the evidence.
    options_.fitting = respell_columns(options_.fitting, sample->chunks.front().file->names);
    RecipeOptions fitting = options_.fitting;
    if (options_.is_divided) fitting.memory_bytes = UINT64_MAX;

    RecipeFitter fitter(std::move(fitting), input_.name, is_preliminary());
    if (auto fitted = fitter.fit(*sample, options_.threads); !fitted) return fitted;
    if (auto done = complete_recipe(fitter, *sample); !done) return done;
    fitter_.emplace(std::move(fitter));
    use_fitted_recipe();
    return {};
  }

  /// Lets `fitter` make the decisions that need the fitted columns.
  Result<void> complete_recipe(RecipeFitter& fitter, const TableSample& sample) {
    const Result<void> chosen =
        fitter.choose_auto_features(sample, *reader_, segment_bytes().size(), options_.threads);
    return chosen ? fitter.fit_hash_bits(sample, options_.threads) : chosen;
  }

  /// Starts to use the recipe of the fitter, which the rows have yet to confirm.
  void use_fitted_recipe() {
    use_recipe(std::make_shared<const Recipe>(fitter_->recipe()));
    findings().may_gain_tags = fitter_->may_gain_tags();
    if (!options_.is_divided) return;

    // The nodes read their test rows with this recipe, and compare it before any of them reads on.
    findings().recipe = std::make_shared<const Recipe>(fitter_->make_provisional_recipe());
  }

  [[nodiscard]] bool may_extend_recipe() const {
    return options_.recipe && options_.extension != Extension::kNone &&
           std::ranges::any_of(options_.recipe->columns, &Column::is_undecided);
  }

  /// Uses the given recipe, extended by the ignored columns that the new rows make usable.
  Result<void> extend_recipe() {
    options_.fitting = respell_columns(options_.fitting, list_column_names(*options_.recipe));
    const auto sample = reader_->sample(options_.fitting);
    if (!sample) return std::unexpected(sample.error());

    const bool is_shard = options_.extension == Extension::kDeclared;
    auto extended =
        take_up_columns(*options_.recipe, *sample, options_.fitting, is_shard, options_.threads);
    if (!extended) return std::unexpected(extended.error());

    add_warnings("", extended->notes);
    use_recipe(std::make_shared<const Recipe>(std::move(extended->recipe)));
    return {};
  }

  /// Returns true for an update that has numbers or dates.
  [[nodiscard]] bool may_gain_placeholders() const {
    return options_.extension == Extension::kByValues &&
           !list_number_columns(options_.recipe).empty();
  }

  /// Adds the placeholders that first occur in the rows of an update to the recipe. Returns true if
  /// there are any, so that the rows must be read again.
  bool take_up_placeholders(const TableStats& stats) {
    if (!may_gain_placeholders()) return false;
    std::optional<Recipe> extended = add_new_placeholders(
        *findings().recipe, stats, respell_columns(options_.fitting, list_column_names(*recipe_)));
    if (!extended) return false;

    add_warnings("", {describe_placeholders(extended->columns, recipe_->columns).value()});
    use_recipe(std::make_shared<const Recipe>(std::move(*extended)));
    return true;
  }

  /// Prepares the conversion of rows for the test of the --init model. `recipe` must stay alive.
  void use_initial_recipe(const Recipe& recipe) {
    init_model_converter_.emplace(
        recipe, ConversionOptions{.use = TableUse::kPredict,
                                  .skips_unlabeled = options_.fitting.needs_labels,
                                  .model_features = options_.model_features});
  }

  /// Publishes `recipe` in the findings, and prepares the conversion of rows with it.
  void use_recipe(const SharedRecipe& recipe) {
    findings().recipe = recipe;
    findings().is_recipe_provisional = is_confirmed_in_rounds();
    are_rows_outdated_ = recipe_ != nullptr;
    // The ranges do not cover the segments of other nodes yet, so they must not clamp any value.
    recipe_ = options_.is_divided && !fitter_ ? copy_without_ranges(recipe) : recipe;

    if (options_.initial_recipe) {
      hiding_recipe_ = hide_new_placeholders(*options_.initial_recipe, *recipe_);
      if (hiding_recipe_) use_initial_recipe(*hiding_recipe_);
    }

    const auto features = init_model_converter_ ? std::nullopt : options_.model_features;
    const ConversionOptions given{.use = options_.is_divided ? TableUse::kTrainShare : options_.use,
                                  .skips_unlabeled = options_.fitting.needs_labels,
                                  .model_features = features,
                                  .keeps_records = options_.keeps_records,
                                  .kept_columns = options_.kept_columns};
    converter_.emplace(*recipe_, fitter_ ? fitter_->conversion_options() : given);
    date_orders_.emplace(*reader_, segment_bytes().size(), *converter_);
    segment_stats_.clear();
    segment_evidence_.clear();
    keys_ = JsonKeys(converter_->list_needed_columns());
    if (fitter_ && !is_preliminary()) findings().summary = fitter_->summary();
    if (options_.finds_names) names_.emplace(*recipe_);
  }

  /// Fails if `evidence`, which has come from other nodes, cannot be used with the present recipe.
  [[nodiscard]] Result<void> validate_evidence(const RowEvidence& evidence) {
    const TableStats& stats = evidence.stats;
    if (stats.rows == 0) {
      return std::unexpected(stats.unlabeled.count > 0 ? no_labels_error(input_.name)
                                                       : no_rows_error(input_.name));
    }
    const bool has_same_columns = stats.numbers.size() == recipe_->columns.size();
    if (findings().is_recipe_provisional && has_same_columns) return {};
    return file_error(input_.name,
                      "the nodes derived different recipes from the same statistics; use the same "
                      "files, options and version of tzdata on all nodes");
  }

  /// Checks the recipe against the `evidence` of all rows. Returns true if the recipe is final, and
  /// false if it was corrected.
  Result<bool> confirm_recipe(const RowEvidence& evidence) {
    Result<bool> is_confirmed =
        fitter_ ? confirm_fitted_recipe(evidence) : confirm_given_recipe(evidence.stats);
    if (is_confirmed.value_or(false)) {
      findings().is_recipe_provisional = false;
      segment_evidence_.clear();
    }
    return is_confirmed;
  }

  Result<bool> confirm_given_recipe(const TableStats& stats) {
    if (auto valid = validate_all_keys(); !valid) return std::unexpected(valid.error());
    if (take_up_placeholders(stats)) return false;
    if (auto valid = check_and_widen_recipe(stats); !valid) return std::unexpected(valid.error());
    report_rows(stats);
    return true;
  }

  Result<bool> confirm_fitted_recipe(const RowEvidence& evidence) {
    // The sample has missed some keys of JSON Lines. Fit anew, on a sample that has them.
    if (!evidence.late_keys.empty() && options_.fitting.late_keys.empty()) {
      options_.fitting.late_keys = evidence.late_keys;
      fitter_.reset();
      return revise_recipe();
    }
    if (auto valid = validate_all_keys(); !valid) return std::unexpected(valid.error());

    const Result<bool> is_confirmed = fitter_->confirm(evidence.stats);
    if (!is_confirmed) return is_confirmed;
    const bool needs_fewer_bits = fitter_->limit_memory(evidence.memory_bytes);
    if (*is_confirmed && !needs_fewer_bits) {
      finish_fitting(evidence.stats);
      return true;
    }

    // One correction can cause another: a new kind of a column changes its scale, and new classes
    // change the set of rows. No table needs more passes than this, unless it changes while it is
    // read.
    constexpr int kMaxPasses = 6;
    ++passes_;
    if (passes_ == kMaxPasses) {
      return file_error(input_.name,
                        "the rows changed between two reads of the input; do not modify the files "
                        "while they are being read");
    }
    return revise_recipe();
  }

  /// Publishes the recipe that `stats` have confirmed, and gives up the fitter.
  void finish_fitting(const TableStats& stats) {
    findings().recipe = std::make_shared<const Recipe>(fitter_->recipe());

    // With a preliminary recipe, the warnings would be premature.
    if (is_preliminary()) {
      count_skipped_records(stats);
      findings().fitter = std::make_shared<const RecipeFitter>(std::move(*fitter_));
    } else {
      findings().summary = fitter_->summary();
      add_warnings("", fitter_->warnings());
      report_rows(stats);
    }
    fitter_.reset();
  }

  /// Refits the recipe to the sample after a correction, from scratch if the fitter has been given
  /// up. Returns false, which tells the caller of confirm() to read the rows again.
  Result<bool> revise_recipe() {
    is_revising_ = true;  // After an error, the next confirm() or review() calls this again.
    const Result<void> done = fitter_ ? refit_parameters() : choose_first_recipe();
    if (!done) return std::unexpected(done.error());
    is_revising_ = false;
    return false;
  }

  /// Refits the parameters, the crosses and the hash bits to the corrected columns and labels.
  Result<void> refit_parameters() {
    // The sample is read again, because keeping it would take memory during the pass over all rows.
    const auto sample = reader_->sample(options_.fitting);
    if (!sample) return std::unexpected(sample.error());

    if (auto listed = fitter_->observe_sample(*sample, options_.threads); !listed) return listed;
    if (auto done = complete_recipe(*fitter_, *sample); !done) return done;
    use_fitted_recipe();
    return {};
  }

  /// Checks `stats` against a recipe that cannot be corrected, and widens its ranges.
  Result<void> check_and_widen_recipe(const TableStats& stats) {
    if (options_.use == TableUse::kTest) return reject_third_class(*recipe_, stats);
    if (options_.use == TableUse::kPredict) {
      for (const auto& [label, rows] : stats.labels) findings().unknown_classes.push_back(label);
    }
    if (options_.use == TableUse::kTrain) {
      const auto widened = std::make_shared<Recipe>(*findings().recipe);
      widen_ranges(stats, *widened);
      findings().recipe = widened;
    }
    return {};
  }

  // ── The keys of JSON Lines ──

  /// Records which columns of a given recipe, and which --keep columns, are missing from the `keys`
  /// of `origin`. Fails if the file seems to use different names for all inputs. No conclusion is
  /// drawn from only part of a file.
  Result<void> check_file_keys(const TextSegment& origin, const JsonKeys& keys) {
    if (!options_.recipe || !origin.is_whole || keys.list().empty()) return {};
    const auto valid = validate_keys(*recipe_, keys);
    if (!valid && !list_late_keys(*recipe_, keys).empty()) {
      return file_error(origin.file, valid.error());
    }

    const std::lock_guard lock(mutex_);
    for (const auto& names : {list_input_keys(*recipe_), options_.kept_columns}) {
      for (const std::string& name : names) {
        if (!has_column(keys, name)) files_without_key_[name].insert(origin.file);
      }
    }
    return {};
  }

  /// Fails if no row has an input of a given recipe, or if none has one of the keys of --keep. Only
  /// the end of the input can show that.
  [[nodiscard]] Result<void> validate_all_keys() const {
    if (const auto valid = validate_keys(*recipe_, keys_); !valid && options_.recipe) {
      return file_error(input_.name, valid.error());
    }

    for (const std::string& name : options_.kept_columns) {
      if (keys_.list().empty() || has_column(keys_, name)) continue;
      return file_error(
          input_.name,
          fmt::format(
              R"(no column "{}", which is listed in --keep; the rows have {})", name,
              format_keys(find_similar_names(name, keys_.list_columns(), JsonKeys::kMaxKeys))));
    }
    return {};
  }

  /// Warns of columns that no row has, and of keys that came too late for the recipe or the output.
  void warn_of_keys() {
    if (keys_.list().empty()) return;
    const std::string prefix = input_.name + ": ";

    if (options_.recipe) {
      if (const auto absent = describe_absent_keys(*recipe_, keys_)) {
        add_warnings(options_.is_divided ? "in this node's part of the data, " : prefix, {*absent});
      }
    } else if (const auto late = list_late_keys(*recipe_, keys_); !late.empty()) {
      add_warnings(prefix,
                   {fmt::format("these keys are ignored, because they were not in the sampled "
                                "rows: {}; use --columns '{}=KIND' to include a key",
                                format_keys(late), late.front())});
    }

    // Many files lack a sparse column, as most rows did in training.
    for (const Column& column : recipe_->columns) {
      if (column.is_sparse()) files_without_key_.erase(column.name);
    }
    for (const auto& [name, files] : files_without_key_) {
      if (!has_column(keys_, name)) continue;  // That was reported above.
      add_warnings("", {fmt::format("column \"{}\" is absent from {} of {} files (for example, "
                                    "{}); its values are treated as missing in those files",
                                    name, files.size(), input_.files.size(), *files.begin())});
    }

    if (!options_.keeps_records || !options_.kept_columns.empty()) return;
    std::vector<std::string> uncopied = keys_.list_columns();
    std::erase_if(uncopied,
                  [&](const std::string& name) { return has_column(*first_file_, name); });
    if (uncopied.empty()) return;
    add_warnings(prefix, {fmt::format("these keys are omitted from the output, because the first "
                                      "rows do not have them: {}; use --keep to choose the columns",
                                      format_keys(uncopied))});
  }

  // ── Warnings ──

  void count_skipped_records(const TableStats& stats) {
    findings().skipped_records = options_.fitting.needs_labels ? stats.unlabeled.count : 0;
  }

  /// Publishes the warnings about the rows with these `stats`, and the readable names of the hashed
  /// features, if they were collected.
  void report_rows(const TableStats& stats) {
    count_skipped_records(stats);
    if (names_) findings().names = names_->list(options_.threads);
    add_warnings("", reader_->list_guesses());
    warn_of_keys();
    warn_of_values(stats);
  }

  void add_warnings(const std::string& prefix, const std::vector<std::string>& lines) {
    for (const std::string& line : lines) findings().warnings.push_back(prefix + line);
  }

  /// Adds warnings about invalid values, values unlike the training data, and missing labels.
  void warn_of_values(const TableStats& stats) {
    const Recipe& recipe = *findings().recipe;
    const bool is_test = options_.use == TableUse::kTest;
    // Say where the values are if that is not evident: in the test file, or in the part of the
    // input that this node reads under --split.
    const bool is_part = options_.is_divided && !is_confirmed_in_rounds();
    const std::string place = is_part ? "in this node's part of the data, " : input_.name + ": ";
    const std::string prefix = is_test || is_part ? place : "";

    add_warnings(prefix, describe_invalid_values(recipe, stats));
    if (options_.use == TableUse::kPredict) {
      add_warnings(prefix, describe_novel_values(recipe, stats));
      return;
    }
    if (const auto kept =
            describe_kept_placeholders(recipe, stats, options_.initial_recipe.get())) {
      add_warnings(prefix, {*kept});
    }
    if (is_test) {
      // Every random split leaves a few rare categories to the test rows.
      constexpr double kMinNewShare = 0.01;
      add_warnings(prefix,
                   describe_novel_values(recipe, stats, Disclosure::kTrainingValues, kMinNewShare));
    } else if (init_model_converter_) {
      // A run with --init also tests the old model on these training rows.
      for (const std::string& line : describe_novel_values(*options_.initial_recipe, stats)) {
        findings().suspicious_values.push_back(prefix + "when testing the old model, " + line);
      }
    } else if (const auto hashed = describe_hashed_categories(recipe, stats)) {
      add_warnings(prefix, {*hashed});
    }

    const bool needs_labels = options_.fitting.needs_labels;
    const Occurrences& unlabeled = stats.unlabeled;
    const bool is_unlabeled_table = !needs_labels && unlabeled.count == stats.rows;
    if (unlabeled.count == 0 || is_unlabeled_table) return;
    add_warnings(place, {fmt::format("some rows have no label{} ({} in total, the first in {})",
                                     needs_labels ? " and are left out" : "", unlabeled.count,
                                     unlabeled.format_place())});
  }

  TableInput input_;
  SourceOptions options_;
  std::unique_ptr<TableReader> reader_;
  std::optional<RecipeFitter> fitter_;  ///< Set while the rows may still correct the recipe.
  int passes_ = 0;
  bool is_revising_ = false;        ///< True while a correction of the recipe awaits the sample.
  bool are_rows_outdated_ = false;  ///< True if the recipe has changed since review() returned.
  std::size_t reviewed_rounds_ = 0;
  std::uint64_t reviewed_id_ = 0;  ///< The result of identify_rounds() for these rounds.
  SharedRecipe recipe_;            ///< The recipe of `converter_`.
  std::optional<RowConverter> converter_;
  std::optional<Recipe> hiding_recipe_;               ///< See hide_new_placeholders().
  std::optional<RowConverter> init_model_converter_;  ///< Applies SourceOptions::initial_recipe.
  std::optional<FileDateOrders> date_orders_;

  std::mutex mutex_;  ///< Guards the changes that read() makes to the members below.
  SegmentStats segment_stats_{/*expects_gaps=*/options_.is_divided};
  SegmentEvidence segment_evidence_;  ///< Replaces `segment_stats_` if is_confirmed_in_rounds().
  std::optional<FeatureNames> names_;
  JsonKeys keys_;  ///< Of all rows that were read with `recipe_`.
  std::map<std::string, std::set<std::string>> files_without_key_;
  std::shared_ptr<const TableFile> first_file_;  ///< Gives a table of predictions its columns.
};

}  // namespace

Result<std::unique_ptr<Source>> open_table(const std::string& path, InputFormat format,
                                           SourceOptions options) {
  if (options.recipe) {
    if (auto valid = validate_input({options.recipe->format}, {format}); !valid) {
      return file_error(path, valid.error());
    }
  }
  options.fitting.format = format;
  auto source = std::make_unique<TableSource>(path, std::move(options));
  if (const auto opened = source->open(); !opened) return std::unexpected(opened.error());
  return source;
}

Result<TableSample> read_table_sample(const std::string& path, InputFormat format,
                                      SourceOptions options) {
  options.fitting.format = format;
  TableInput input(path);
  const auto reader = make_table_reader(input, options, /*will_sample=*/true);
  if (!reader) return std::unexpected(reader.error());

  SourceFindings ignored;
  if (const auto opened = (*reader)->open(ignored); !opened) return std::unexpected(opened.error());
  return (*reader)->sample(options.fitting);
}

}  // namespace hogwild::sgd
