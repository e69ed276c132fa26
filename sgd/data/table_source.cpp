#include "sgd/data/table_source.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "sgd/data/features/input_schema.hpp"
#include "sgd/data/features/recipe_fitter.hpp"
#include "sgd/data/features/table_stream.hpp"
#include "sgd/data/parquet/parquet_table.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the error for a class that a test set has, but a model of two classes has not. It nearly
/// always means that the files spell a label differently.
Result<void> reject_third_class(const Recipe& recipe, const TableStats& stats) {
  if (recipe.classes.size() != 2 || stats.labels.empty()) return {};
  const Occurrences& first = stats.labels.begin()->second;
  return first.error(
      fmt::format("found the label {}; expected {} or {}, the classes of the training data",
                  quote_value(first.value), recipe.classes[0], recipe.classes[1]));
}

class TableSource final : public Source {
 public:
  TableSource(const std::string& path, SourceOptions options)
      : input_(path), options_(std::move(options)) {}

  Result<void> open() {
    if (is_parquet(input_.files.front().path)) {
      if (auto opened = open_parquet(); !opened) return opened;
    }
    if (options_.recipe) {
      use_recipe(options_.recipe);
    } else if (const auto fitted = fit_recipe(); !fitted) {
      return fitted;
    }
    if (parquet_) return {};
    std::vector<std::string> paths;
    for (const TableInput::File& file : input_.files) paths.push_back(file.path);
    for (std::size_t files = 0;
         TextSegment & text : list_text_segments(paths, options_.is_divided)) {
      if (text.first == 0) ++files;
      add_segment(text.bytes);
      segments_.push_back({std::move(text), files - 1});
    }
    return {};
  }

  Result<void> read(std::size_t index, const ReadOptions& options, const BatchSink& sink) override {
    if (parquet_) return read_parquet(index, options, sink);
    Segment& segment = segments_[index];
    const auto known =
        segment.text.is_whole ? find_first_header(segment.file) : inspect(segment.file);
    if (!known) return std::unexpected(known.error());
    const auto text =
        segment.text.is_whole ? segment.text : align_to_records(segment.text, **known);
    if (!text) return std::unexpected(text.error());
    TableFileReader reader =
        text->is_whole ? open_file(segment.file, known->get(), options.progress)
                       : TableFileReader(*known, *text, LineReader::kChunkBytes, options.progress);
    if (!reader.status()) return reader.status();

    const auto next = [&] { return reader.next(); };
    const Result<void> done =
        reader.finish(convert_chunks(next, *text, segment, options.threads, sink));
    const std::lock_guard lock(mutex_);
    segment.syntax = reader.file();
    return done;
  }

  Result<bool> confirm() override {
    if (needs_sample_) return revise_recipe();
    TableStats stats;
    for (Segment& segment : segments_) stats.merge(std::exchange(segment.stats, {}));
    if (fitter_) {
      const Result<bool> is_confirmed = confirm_recipe(stats);
      if (!is_confirmed || !*is_confirmed) return is_confirmed;
    } else if (const auto valid = observe(stats); !valid) {
      return std::unexpected(valid.error());
    }
    if (names_) findings().names = names_->list();
    warn_of_syntax();
    warn_of_values(stats);
    return true;
  }

  Result<InputVersion> fetch_version() const override {
    return parquet_ ? parquet_->fetch_version() : Source::fetch_version();
  }

  DataError no_rows_error(const std::string& name) const override {
    const auto has_header = [](const Segment& segment) {
      return segment.syntax && !segment.syntax->names.empty();
    };
    const auto has_records = [](const Segment& segment) {
      return segment.stats.unlabeled.count > 0;
    };
    if (std::ranges::none_of(segments_, has_records))
      return empty_table_error(name, recipe_->format, std::ranges::any_of(segments_, has_header));
    const std::string expected =
        recipe_->format == InputFormat::kText
            ? "lines of LABEL<TAB>TEXT"
            : fmt::format(R"(values in the column "{}")", recipe_->label_column);
    return {.file = name, .reason = "no row has a label; expected " + expected};
  }

 private:
  using SharedFile = std::shared_ptr<const TableFile>;

  struct Segment {
    TextSegment text;
    std::size_t file;     ///< An index of input_.files.
    TableStats stats{};   ///< From the last read().
    SharedFile syntax{};  ///< From the last read().
  };

  /// Converts the chunks of `segment`, which `next` reads from `text`, and passes them to `sink`.
  Result<void> convert_chunks(const std::function<std::optional<TableChunk>()>& next,
                              const TextSegment& text, Segment& segment, unsigned threads,
                              const BatchSink& sink) {
    TableStats stats;
    const auto convert = [&](TableChunk chunk, OrderedTicket& ticket) -> Result<void> {
      if (chunk.file->names.empty()) return {};  // The file has only blank lines.
      auto converted = converter_->convert(chunk, names_ ? &*names_ : nullptr);
      if (!converted) return std::unexpected(locate_error(text, converted.error()));
      converted->rows.first_byte = text.first;
      if (options_.keeps_records)
        converted->rows.records = std::make_shared<const TableChunk>(std::move(chunk));
      const Result<void> taken = sink(std::move(converted->rows), ticket);
      if (!taken || !ticket.wait()) return taken;
      stats.merge(std::move(converted->stats));
      const std::lock_guard lock(mutex_);
      if (names_) names_->add(converted->names);
      return {};
    };
    const Result<void> done = parallel_for_ordered(threads, next, convert);
    const std::lock_guard lock(mutex_);
    segment.stats = std::move(stats);
    return done;
  }

  // ── Parquet ──

  Result<void> open_parquet() {
    const auto sizes = parquet_.emplace(input_).open(findings());
    if (!sizes) return std::unexpected(sizes.error());
    if (sizes->empty()) return std::unexpected(Source::no_rows_error(input_.name));
    for (const std::uint64_t bytes : *sizes) add_segment(bytes);
    segments_.resize(sizes->size());
    options_.fitting.csv.has_header = true;
    return {};
  }

  Result<void> read_parquet(std::size_t index, const ReadOptions& options, const BatchSink& sink) {
    auto rows = parquet_->read(index, *recipe_, options_.keeps_records, options.threads);
    const auto next = [&] { return parquet_->next_chunk(rows); };
    const Result<void> done = convert_chunks(next, {}, segments_[index], options.threads, sink);
    if (options.progress != nullptr && rows.status())
      options.progress->bytes += segment_bytes()[index];
    return done ? rows.status() : done;
  }

  // ── The recipe ──

  [[nodiscard]] Result<TableSample> read_sample() {
    if (parquet_) return parquet_->sample(options_.fitting.columns);
    return sample_table(input_, {options_.fitting.format, options_.fitting.csv});
  }

  Result<void> fit_recipe() {
    if (!parquet_) {
      if (auto copied = input_.make_seekable(options_.create_file); !copied) return copied;
    }
    const auto sample = read_sample();
    if (!sample) return std::unexpected(sample.error());
    fitter_.emplace(options_.fitting, input_.name);
    if (auto fitted = fitter_->fit(*sample, options_.threads); !fitted) return fitted;
    const auto recipe = std::make_shared<const Recipe>(
        options_.is_divided ? fitter_->make_provisional_recipe() : fitter_->recipe());
    if (options_.is_divided) finish_fitting();
    use_recipe(recipe);
    return {};
  }

  void finish_fitting() {
    findings().summary = fitter_->summary();
    add_warnings("", fitter_->warnings());
    fitter_.reset();
  }

  void use_recipe(const SharedRecipe& recipe) {
    findings().recipe = recipe;
    // The ranges do not cover the segments of other nodes yet, so they must not clamp any value.
    recipe_ = options_.is_divided ? copy_without_ranges(recipe) : recipe;
    const ConversionOptions given{.use = options_.is_divided ? TableUse::kTrainShare : options_.use,
                                  .skips_unlabeled = options_.fitting.needs_labels,
                                  .model_features = options_.model_features};
    converter_.emplace(*recipe_, fitter_ ? fitter_->conversion_options() : given);
    if (options_.finds_names) names_.emplace(*recipe_);
  }

  Result<bool> confirm_recipe(const TableStats& stats) {
    // A new kind of a column changes its scale, and new classes change the set of rows. No table
    // needs more passes than this, unless it changes while it is read.
    constexpr int kMaxPasses = 6;
    const Result<bool> is_confirmed = fitter_->confirm(stats);
    if (!is_confirmed) return is_confirmed;
    if (*is_confirmed) {
      findings().recipe = std::make_shared<const Recipe>(fitter_->recipe());
      finish_fitting();
      return true;
    }
    if (++passes_ == kMaxPasses)
      return file_error(input_.name,
                        "the rows differ each time they are read; the files must not change");
    needs_sample_ = true;
    return revise_recipe();
  }

  /// Completes a correction of the recipe. Returns false, like confirm().
  Result<bool> revise_recipe() {
    const auto sample = read_sample();  // Reading it again saves its memory during the pass.
    if (!sample) return std::unexpected(sample.error());
    needs_sample_ = false;
    if (auto listed = fitter_->observe_sample(*sample, options_.threads); !listed)
      return std::unexpected(listed.error());
    use_recipe(std::make_shared<const Recipe>(fitter_->recipe()));
    return false;
  }

  /// Checks `stats` against a recipe that cannot be corrected, and widens its ranges.
  Result<void> observe(const TableStats& stats) {
    if (options_.use == TableUse::kTest) return reject_third_class(*recipe_, stats);
    if (options_.use == TableUse::kPredict) {
      for (const auto& [label, rows] : stats.labels) findings().unknown_classes.push_back(label);
    }
    if (options_.use == TableUse::kTrain) {
      const auto widened = std::make_shared<Recipe>(*findings().recipe);
      widen_ranges(stats, *widened);
      findings().recipe = widened;
    }
    return options_.recipe ? Result<void>()
                           : validate_column_kinds(*recipe_, stats, options_.fitting);
  }

  // ── Files ──

  [[nodiscard]] TableFileReader open_file(std::size_t file, const TableFile* first,
                                          LoadProgress* progress) const {
    return {input_.files[file],
            {recipe_->format, options_.fitting.csv, recipe_.get()},
            first,
            input_.files.size() > 1,
            progress};
  }

  /// Returns the first file before `file` that has columns, or null. A file without a header has
  /// these.
  Result<SharedFile> find_first_header(std::size_t file) {
    for (std::size_t earlier = 0; earlier < file; ++earlier) {
      const auto stamp = stamp_file(input_.files[earlier].path);
      if (!stamp) return std::unexpected(stamp.error());
      if (!stamp->is_regular || stamp->bytes == 0) continue;
      if (auto found = inspect(earlier); !found || !(*found)->names.empty()) return found;
    }
    return nullptr;
  }

  Result<SharedFile> inspect(std::size_t file) {
    if (const std::lock_guard lock(mutex_); inspected_.contains(file)) return inspected_.at(file);
    const auto first = find_first_header(file);
    if (!first) return first;
    const TableFileReader head = open_file(file, first->get(), nullptr);
    if (!head.status()) return std::unexpected(head.status().error());
    const std::lock_guard lock(mutex_);
    return inspected_[file] = head.file();
  }

  // ── Warnings ──

  void add_warnings(const std::string& prefix, const std::vector<std::string>& lines) {
    for (const std::string& line : lines) findings().warnings.push_back(prefix + line);
  }

  /// Adds the notes on the syntax of the files. A note that they share appears once.
  void warn_of_syntax() {
    std::set<std::string> seen;
    for (const Segment& segment : segments_) {
      if (!segment.syntax) continue;
      for (const std::string& note : segment.syntax->notes) {
        if (seen.insert(note).second) add_warnings(segment.syntax->name + ": ", {note});
      }
    }
  }

  void warn_of_values(const TableStats& stats) {
    const Recipe& recipe = *findings().recipe;
    const bool is_test = options_.use == TableUse::kTest;
    const std::string place = options_.is_divided ? "in this node's share, " : input_.name + ": ";
    const std::string prefix = is_test || options_.is_divided ? place : "";
    add_warnings(prefix, describe_invalid_values(recipe, stats));
    if (options_.use == TableUse::kPredict)
      return add_warnings(prefix, describe_novel_values(recipe, stats));
    if (is_test) add_warnings(prefix, describe_novel_values(recipe, stats));
    const bool needs_labels = options_.fitting.needs_labels;
    const Occurrences& unlabeled = stats.unlabeled;
    if (unlabeled.count == 0 || (!needs_labels && unlabeled.count == stats.rows)) return;
    add_warnings(place, {fmt::format("rows without a label{}: {}, the first is in {}",
                                     needs_labels ? " are left out" : "", unlabeled.count,
                                     unlabeled.format_place())});
  }

  TableInput input_;
  SourceOptions options_;
  std::optional<ParquetTable> parquet_;
  std::optional<RecipeFitter> fitter_;  ///< Set while the rows may still correct the recipe.
  int passes_ = 0;
  bool needs_sample_ = false;  ///< True while a correction of the recipe awaits the sample.
  SharedRecipe recipe_;        ///< The recipe of `converter_`.
  std::optional<RowConverter> converter_;

  std::mutex mutex_;  ///< Guards the changes that read() makes to the members below.
  std::vector<Segment> segments_;
  std::optional<FeatureNames> names_;
  std::map<std::size_t, SharedFile> inspected_;
};

}  // namespace

Result<std::unique_ptr<Source>> open_table(const std::string& path, InputFormat format,
                                           SourceOptions options) {
  if (options.recipe) {
    if (auto valid = validate_input({options.recipe->format}, {format}); !valid)
      return file_error(path, valid.error());
  }
  options.fitting.format = format;
  auto source = std::make_unique<TableSource>(path, std::move(options));
  if (const auto opened = source->open(); !opened) return std::unexpected(opened.error());
  return source;
}

}  // namespace hogwild::sgd
