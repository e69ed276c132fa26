#include "daemon/load/split_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <cmath>
#include <expected>
#include <filesystem>
#include <memory>
#include <optional>
#include <ranges>
#include <span>
#include <system_error>
#include <utility>

#include "daemon/load/read_retry.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/memory_limits.hpp"
#include "sgd/base/parallel.hpp"
#include "sgd/data/dataset/dataset_builder.hpp"
#include "sgd/data/features/recipe_fitter.hpp"
#include "sgd/data/formats/svmlight.hpp"
#include "sgd/data/io/input_file.hpp"
#include "sgd/data/load.hpp"
#include "sgd/data/training/training_rows.hpp"
#include "sgd/job/outlier_warning.hpp"
#include "sgd/job/summary_collector.hpp"

namespace hogwild::daemon {
namespace {

/// Reads segments of the training files, whether they are svmlight text, CSV or plain text.
/// Thread safety: all members may be called concurrently.
class SegmentSource {
 public:
  /// Opens the files in `learn`. `recipe_text` is the recipe with which to read CSV or plain text.
  static sgd::Result<SegmentSource> open(const LearnOptions& learn,
                                         const std::string& recipe_text) {
    SegmentSource source;
    if (!sgd::parse_data_source(learn.train, learn.from).value().format) return source;
    auto recipe = sgd::parse_recipe(recipe_text, "the recipe of the run");
    if (!recipe) return std::unexpected(recipe.error());
    source.table_ = std::make_shared<const sgd::TableSegmentReader>(learn.train, std::move(*recipe),
                                                                    learn.recipe_options.csv);
    return source;
  }

  /// Passes the rows of `segment` to `sink`. The statistics are empty for svmlight text.
  sgd::Result<sgd::TableStats> feed(const sgd::TextSegment& segment, sgd::RowSink& sink,
                                    const sgd::CancelCheck& is_cancelled = {}) const {
    if (table_) return table_->feed(segment, sink, is_cancelled);
    if (auto fed = sgd::feed_segment(segment, sink, is_cancelled); !fed)
      return std::unexpected(fed.error());
    return sgd::TableStats();
  }

  /// Returns a sample of the rows of all `segments`, which is the same on all nodes.
  [[nodiscard]] sgd::Result<sgd::Dataset> sample(
      const std::vector<sgd::TextSegment>& segments) const {
    return table_ ? table_->convert_sample() : sgd::sample_segments(segments);
  }

  /// Returns the recipe of CSV or plain text, or null.
  [[nodiscard]] const sgd::Recipe* recipe() const { return table_ ? &table_->recipe() : nullptr; }

 private:
  std::shared_ptr<const sgd::TableSegmentReader> table_;
};

/// Sets data.recipe for CSV or plain text. Unless a recipe is given, it is fitted on a sample of
/// all files, so that every node gets the same one without reading them in full.
sgd::Result<void> prepare_recipe(const LearnOptions& learn, TrainingData& data) {
  const auto format = sgd::parse_data_source(learn.train, learn.from).value().format;
  if (!format) return {};
  if (!learn.recipe_text.empty()) {
    auto recipe = sgd::parse_recipe(learn.recipe_text, "--recipe");
    if (!recipe) return std::unexpected(recipe.error());
    sgd::forget_ranges(*recipe);
    data.recipe = sgd::format_recipe(*recipe);
    const auto valid = sgd::validate_input({recipe->format}, {format});
    if (!valid) return sgd::file_error(learn.train, valid.error());
    return {};
  }
  sgd::RecipeOptions options = learn.fitting_options();
  options.format = *format;
  sgd::RecipeFitter fitter(options, learn.train);
  const auto sample = sgd::sample_table(sgd::TableInput(learn.train), {*format, options.csv});
  if (!sample) return std::unexpected(sample.error());
  if (auto fitted = fitter.fit(*sample, learn.threads); !fitted) return fitted;
  data.recipe = sgd::format_recipe(fitter.make_provisional_recipe());
  for (const std::string& note : sample->chunks.front().file->notes)
    data.notes.emplace_back(learn.train + ": " + note);
  std::ranges::move(fitter.summary(), std::back_inserter(data.notes));
  std::ranges::move(fitter.warnings(), std::back_inserter(data.notes));
  return {};
}

/// Returns the labels of a sample of all files if the task has to be guessed, and otherwise two
/// classes.
sgd::Result<sgd::LabelEncoding> sample_labels(const LearnOptions& learn, const TrainingData& data) {
  if (learn.label_kind() != sgd::LabelKind::kGuess || !sgd::parse_class_names(data.recipe).empty())
    return sgd::LabelEncoding();
  const auto source = SegmentSource::open(learn, data.recipe);
  if (!source) return std::unexpected(source.error());
  // The statistics pass reports errors in the rows, with their lines.
  const auto rows = source->sample(data.segments);
  if (!rows) return sgd::LabelEncoding();
  return sgd::infer_label_encoding(*rows, sgd::LabelKind::kGuess).value_or(sgd::LabelEncoding());
}

/// Returns true if the training rows are CSV with a column of weights.
bool has_weight_column(const LearnOptions& learn) {
  const auto recipe = sgd::parse_recipe(learn.recipe_text, {});
  return std::ranges::count(learn.recipe_options.columns, sgd::ColumnKind::kWeight,
                            &sgd::DeclaredColumn::kind) > 0 ||
         (recipe && std::ranges::count(recipe->columns, sgd::ColumnKind::kWeight,
                                       &sgd::RecipeColumn::kind) > 0);
}

// ── The statistics pass ──

/// The number of entries that all threads together keep as a sample of the rows.
constexpr std::uint64_t kMaxSampledEntries = std::uint64_t{1} << 21U;

/// Validates segments of text and passes their rows to a SummaryCollector. Each thread needs its
/// own.
class SegmentScanner : public sgd::RowSink {
 public:
  /// The location of a row without a label, and the error to report for it.
  using UnlabelledRow = std::pair<sgd::TextSegment, sgd::DataError>;

  SegmentScanner(sgd::LabelKind kind, std::uint64_t max_sample_entries)
      : kind_(kind), collector_(kind == sgd::LabelKind::kRegression, max_sample_entries) {}

  /// Reads `segment`, adds it to the statistics and returns its summary. Fails at the first
  /// malformed line. For CSV and plain text, also sets `table_stats`.
  sgd::Result<sgd::SegmentSummary> read(const SegmentSource& source,
                                        const sgd::TextSegment& segment,
                                        sgd::TableStats& table_stats) {
    metadata_.emplace();
    nonzeros_ = 0;
    auto fed = source.feed(segment, *this);
    if (!fed) return std::unexpected(fed.error());
    table_stats = std::move(*fed);
    const sgd::Dataset label_rows = std::move(*metadata_).finish(segment.file);
    if (!label_rows.label.empty()) {
      if (auto valid = validate_labels(label_rows, segment); !valid)
        return std::unexpected(valid.error());
    }
    return sgd::SegmentSummary{label_rows.label.size(), nonzeros_, label_rows.fingerprint};
  }

  void take(sgd::Dataset batch, std::uint64_t first_row) override {
    metadata_->add(batch, first_row);
    nonzeros_ += batch.rows.nonzero_count();
    collector_.add(batch);
  }

  /// Returns the first row without a label, which is an error unless the data are multilabel.
  [[nodiscard]] const std::optional<UnlabelledRow>& unlabelled() const { return unlabelled_; }
  /// Returns the statistics of all segments that were read.
  [[nodiscard]] sgd::DataSummary finish() && { return std::move(collector_).finish(); }

 private:
  sgd::Result<void> validate_labels(const sgd::Dataset& label_rows,
                                    const sgd::TextSegment& segment) {
    const auto is_missing = [](double label) { return std::isnan(label); };
    if (const auto labels = sgd::infer_label_encoding(label_rows, kind_); !labels) {
      // A row without a label is valid in multilabel data, which another segment may reveal.
      const bool may_be_multilabel = kind_ == sgd::LabelKind::kClasses &&
                                     label_rows.extra_labels.empty() &&
                                     std::ranges::any_of(label_rows.label, is_missing);
      if (!may_be_multilabel) return std::unexpected(sgd::locate_error(segment, labels.error()));
      if (!unlabelled_) unlabelled_.emplace(segment, labels.error());
    }
    return {};
  }

  sgd::LabelKind kind_;
  // State for the current segment.
  std::optional<sgd::MetadataCollector> metadata_;
  std::uint64_t nonzeros_ = 0;
  // Totals over all segments.
  sgd::SummaryCollector collector_;
  std::optional<UnlabelledRow> unlabelled_;
};

/// Returns the statistics of the rows that all `scanners` have read, and consumes them. Fails if a
/// row has no label and the data are not multilabel.
sgd::Result<sgd::DataSummary> combine_scanners(std::span<std::optional<SegmentScanner>> scanners) {
  std::vector<sgd::DataSummary> summaries;
  std::optional<SegmentScanner::UnlabelledRow> unlabelled;
  for (std::optional<SegmentScanner>& scanner : scanners) {
    if (!unlabelled) unlabelled = scanner->unlabelled();
    summaries.push_back(std::move(*scanner).finish());
    scanner.reset();
  }
  std::vector<const sgd::DataSummary*> parts;
  for (const sgd::DataSummary& summary : summaries) parts.push_back(&summary);
  sgd::DataSummary all = sgd::combine_summaries(parts);
  if (unlabelled && !all.is_multilabel)
    return std::unexpected(sgd::locate_error(unlabelled->first, unlabelled->second));
  return all;
}

// ── Reading segments on demand ──

DataResult<void> check_temporary_directory(const LearnOptions& learn) {
  const auto valid = validate_disk_space("this node's share of " + learn.train, 0);
  if (valid) return {};
  return data_failure(kFailed, valid.error());
}

/// Returns a pseudorandom order for the rows of a segment. It shuffles up to 4,096 runs of
/// consecutive rows, then the rows within windows of kShuffleWindow. This keeps accesses local,
/// because the segment may be larger than memory.
std::vector<std::size_t> shuffled_order(std::size_t rows) {
  constexpr std::size_t kShuffleWindow = std::size_t{1} << 18U;
  const std::size_t runs = std::min<std::size_t>(rows, 4096);
  std::vector<std::size_t> order;
  for (const std::size_t run : sgd::training_order(runs)) {
    for (std::size_t row = rows * run / runs; row < rows * (run + 1) / runs; ++row)
      order.push_back(row);
  }
  for (std::size_t i = 0; i < rows; ++i) {
    std::swap(order[i], order[i - sgd::row_key(i) % (i % kShuffleWindow + 1)]);
  }
  return order;
}

/// Reads one segment, verifies it against its summary, and converts it to the run's feature order
/// and scale. Thread-safe.
struct SegmentReader {
  SegmentSource source;
  std::vector<sgd::TextSegment> segments;
  std::vector<sgd::SegmentSummary> summaries;
  sgd::TrainingSet layout;  ///< Has no rows; defines feature order, labels and scale.
  sgd::Standardization standardization;
  sgd::SpillPolicy spill;  ///< The memory limit for one thread.

  /// Returns the rows of a segment, shuffled and stored for training.
  [[nodiscard]] sgd::Result<sgd::TrainingRows> load(std::size_t index,
                                                    const sgd::CancelCheck& is_cancelled) const {
    auto rows = read(index, is_cancelled);
    if (!rows) return rows;
    const std::vector<std::size_t> order = shuffled_order(rows->row_count());
    return sgd::TrainingRows::build_segment(spill, [&](const sgd::TempFileFactory& create_file) {
      return sgd::copy_standardized(*rows, order, standardization, 1, create_file);
    });
  }

  /// Returns the rows of a segment in the order of the file, without standardization.
  [[nodiscard]] sgd::Result<sgd::TrainingRows> read(std::size_t index,
                                                    const sgd::CancelCheck& is_cancelled) const {
    try {
      return parse(index, spill, is_cancelled);
    } catch (const std::system_error& error) {  // A large segment is spilled while it is parsed.
      // The limit in `spill` is cautious, and reflects only the moment at which it was set.
      constexpr std::uint64_t kBytesPerEntry = 2 * 8;  // The rows, and their shuffled copy.
      const sgd::SegmentSummary& size = summaries[index];
      if (kBytesPerEntry * (size.nonzeros + size.rows) < available_memory_bytes())
        return parse(index, sgd::SpillPolicy(), is_cancelled);
      return std::unexpected(sgd::DataError{
          .file = segments[index].file,
          .reason = fmt::format("does not fit into memory or into TMPDIR ({}): {}",
                                temporary_directory().string(), error.code().message()),
          .cause = sgd::DataError::Cause::kUnreadable});
    }
  }

  /// Does the work of read(). Throws std::system_error if a temporary file fails.
  [[nodiscard]] sgd::Result<sgd::TrainingRows> parse(std::size_t index,
                                                     const sgd::SpillPolicy& limit,
                                                     const sgd::CancelCheck& is_cancelled) const {
    const sgd::TextSegment& segment = segments[index];
    const auto mismatch = sgd::file_error(
        segment.file,
        fmt::format("the rows from byte {} on differ from the run's data; all nodes need the "
                    "same files, and the files must not change",
                    segment.first));
    sgd::DatasetBuilder builder(limit);
    if (auto fed = source.feed(segment, builder, is_cancelled); !fed)
      return std::unexpected(fed.error());
    sgd::Dataset rows = std::move(builder).finish(segment.file, 1);
    if (rows.fingerprint != summaries[index].fingerprint ||
        rows.row_count() != summaries[index].rows) {
      return mismatch;
    }
    auto remapped = sgd::prepare_scoring(std::move(rows), layout, 1, limit);
    if (!remapped || !remapped->labels().unseen().empty()) return mismatch;
    return remapped;
  }
};

}  // namespace

std::expected<void, std::string> validate_split(const LearnOptions& learn,
                                                const sgd::RunSettings& settings) {
  const auto source = sgd::parse_data_source(learn.train, learn.from);
  if (!source || (source->kind != sgd::DataSource::Kind::kSvmlight &&
                  source->kind != sgd::DataSource::Kind::kCsvOrText))
    return std::unexpected("the data are not in text files");
  if (source->format && has_weight_column(learn)) return std::unexpected("the rows have weights");
  const std::vector<std::string> files = sgd::list_files(source->path);
  std::error_code ignored;
  for (const std::string& file : files) {
    if (!std::filesystem::is_regular_file(file, ignored))
      return std::unexpected("the data are not in regular files");
    if (sgd::has_weight_file(file)) return std::unexpected("the rows have weights");
  }
  if (sgd::split_text_files(files).size() > sgd::kMaxTextSegments)
    return std::unexpected("there are too many files");
  if (learn.holdout_fraction()) return std::unexpected("--test " + learn.test + " needs all rows");
  if (!settings.init.empty()) return std::unexpected("--init needs all rows");
  return {};
}

std::uint64_t compute_text_id(const std::vector<sgd::TextSegment>& segments) {
  std::uint64_t hash = 0;
  for (const sgd::TextSegment& segment : segments) hash = sgd::mix64(hash + segment.bytes);
  return segments.empty() ? 0 : hash % sgd::ByteReader::kMaxCounter + 1;
}

DataResult<TrainingData> list_text_segments(const LearnOptions& learn,
                                            sgd::LoadProgress* progress) {
  TrainingData data{.recipe = learn.recipe_text,
                    .segments = sgd::split_text_files(sgd::list_files(learn.train))};
  if (data.segments.empty()) return bad_data(sgd::no_rows_error(learn.train));
  if (const auto usable = check_temporary_directory(learn); !usable)
    return std::unexpected(usable.error());
  if (const auto prepared = prepare_recipe(learn, data); !prepared)
    return bad_data(prepared.error());
  const auto labels = sample_labels(learn, data);
  if (!labels) return bad_data(labels.error());
  choose_loss(learn, *labels, data);
  if (learn.test.empty()) return data;
  LearnOptions with_recipe = learn;
  with_recipe.recipe_text = data.recipe;
  const auto test = read_test_data(with_recipe, /*trained=*/{}, progress);
  if (!test) return std::unexpected(test.error());
  data.test_fingerprint = test->fingerprint;
  data.test_source = test->shared_source;
  return data;
}

DataResult<TrainingData> run_statistics_pass(TrainingData listed,
                                             std::vector<std::uint32_t> indexes,
                                             const LearnOptions& learn,
                                             sgd::LoadProgress* progress) {
  const auto source = SegmentSource::open(learn, listed.recipe);
  if (!source) return bad_data(source.error());
  std::vector<sgd::TextSegment> assigned;
  for (const std::uint32_t i : indexes) {
    progress->total_bytes += assigned.emplace_back(listed.segments[i]).bytes;
  }
  // Each thread has fixed segments, so that floating-point sums are reproducible.
  std::vector<std::optional<SegmentScanner>> scanners(learn.threads);
  std::vector<sgd::Result<sgd::SegmentSummary>> found(assigned.size());
  std::vector<sgd::TableStats> table_stats(assigned.size());
  std::atomic<bool> has_failed{false};
  sgd::parallel_for(scanners.size(), learn.threads, [&](std::size_t thread) {
    SegmentScanner& scanner = scanners[thread].emplace(
        sgd::is_regression(*listed.loss) ? sgd::LabelKind::kRegression : sgd::LabelKind::kClasses,
        kMaxSampledEntries / scanners.size());
    for (std::size_t i = thread; i < assigned.size() && !has_failed; i += scanners.size()) {
      found[i] = scanner.read(*source, assigned[i], table_stats[i]);
      if (!found[i]) has_failed = true;
      progress->bytes += assigned[i].bytes;
      progress->rows += found[i] ? found[i]->rows : 0;
    }
  });
  std::vector<sgd::SegmentSummary> segments;
  for (const auto& segment : found) {
    if (!segment) return bad_data(segment.error());
    segments.push_back(*segment);
    segments.back().index = indexes[segments.size() - 1];
  }
  listed.notes.clear();  // They have been shown.
  if (const sgd::Recipe* recipe = source->recipe()) {
    sgd::TableStats all;
    for (sgd::TableStats& stats : table_stats) all.merge(std::move(stats));
    const auto valid = learn.recipe_text.empty()
                           ? sgd::validate_column_kinds(*recipe, all, learn.recipe_options)
                           : sgd::Result<void>();
    if (!valid) return bad_data(valid.error());
    for (const std::string& note : sgd::describe_invalid_values(*recipe, all))
      listed.notes.emplace_back("in this node's share, " + note);
    if (all.unlabeled.count > 0)
      listed.notes.emplace_back(fmt::format(
          "in this node's share, rows without a label are left out: {}", all.unlabeled.count));
  }
  auto combined = combine_scanners(scanners);
  if (!combined) return bad_data(combined.error());
  sgd::DataSummary& summary = *combined;
  summary.fingerprint = indexes.front();
  summary.test_fingerprint = listed.test_fingerprint;
  summary.segments = std::move(segments);
  if (summary.labels.size() > sgd::kMaxOutputs ||
      (!summary.is_multilabel && learn.schema.labels.empty() &&
       sgd::has_too_many_classes(summary.labels.size(), summary.rows))) {
    return too_many_classes(learn.train, summary.labels.size(), summary.rows);
  }
  listed.summary = std::make_shared<const sgd::DataSummary>(std::move(summary));
  return listed;
}

DataResult<TrainingData> open_text_segments(const TrainingData& listed, const LearnOptions& learn,
                                            const sgd::RunConstants& constants,
                                            sgd::LoadProgress* progress) {
  if (listed.segments.size() != constants.segments.size()) {
    return bad_data(
        {.file = learn.train,
         .reason = "the files differ from the run's data; all nodes need the same files"});
  }
  auto data = learn.test.empty() ? TrainingData{} : load_test_data(learn, constants, progress);
  if (!data) return data;
  data->segments = listed.segments;
  std::vector<std::uint64_t> rows;
  std::uint64_t nonzeros = 0;
  for (const sgd::SegmentSummary& segment : constants.segments) {
    rows.push_back(segment.rows);
    nonzeros += segment.nonzeros;
  }
  const auto source = SegmentSource::open(learn, learn.recipe_text);
  if (!source) return bad_data(source.error());
  sgd::SpillPolicy spill = with_read_handlers(make_spill_policy(), learn.read_handlers);
  // The model and the other segments need memory, too.
  spill.memory_bytes /= 4 * learn.threads;
  const auto reader = std::make_shared<const SegmentReader>(
      SegmentReader{.source = *source,
                    .segments = listed.segments,
                    .summaries = constants.segments,
                    .layout = make_empty_set(constants),
                    .standardization = make_standardization(constants),
                    .spill = spill});
  data->feature_warning =
      sgd::describe_outliers(constants.outliers, constants.feature_ids, learn.recipe_text);
  const auto load = [reader, handlers = learn.read_handlers](std::size_t index,
                                                             const sgd::CancelCheck& is_cancelled) {
    return read_with_retries([&] { return reader->load(index, is_cancelled); }, handlers,
                             is_cancelled);
  };
  const sgd::TrainingRows no_rows_error({}, *sgd::encode_labels({}, constants.labels),
                                        reader->layout.feature_index.size());
  data->train = {.rows = {no_rows_error, rows, nonzeros, load, spill.on_corruption},
                 .labels = constants.labels,
                 .fingerprint = constants.train_fingerprint};
  const auto fits = check_memory(learn.train, *data->train, learn);
  if (!fits) return std::unexpected(fits.error());
  return data;
}

}  // namespace hogwild::daemon
