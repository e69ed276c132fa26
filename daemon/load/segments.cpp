#include "daemon/load/segments.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <cmath>
#include <expected>
#include <filesystem>
#include <memory>
#include <optional>
#include <span>
#include <utility>

#include "daemon/load/read_retry.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/memory_limits.hpp"
#include "sgd/base/parallel.hpp"
#include "sgd/data/features/recipe_fitter.hpp"
#include "sgd/data/formats/svmlight_files.hpp"
#include "sgd/data/io/input_file.hpp"
#include "sgd/data/load.hpp"
#include "sgd/data/training/training_rows.hpp"
#include "sgd/job/summary_collector.hpp"

namespace hogwild::daemon {
namespace {

/// Sets data.recipe for CSV or plain text. Unless a recipe is given, it is fitted on a sample of
/// all files, so that every node gets the same one without reading them in full.
sgd::Result<void> prepare_recipe(const LearnOptions& learn, TrainingData& data) {
  const auto format = sgd::parse_data_source(learn.train, learn.from).value().format;
  if (!format) return {};
  if (learn.fitted_recipe) {
    const auto valid = sgd::validate_input({learn.fitted_recipe->format}, {format});
    if (!valid) return sgd::file_error(learn.train, valid.error());
    return {};
  }
  sgd::RecipeOptions options = learn.fitting_options();
  options.format = *format;
  sgd::RecipeFitter fitter(options, learn.train);
  const auto sample = sgd::sample_table(sgd::TableInput(learn.train), {*format, options.csv});
  if (!sample) return std::unexpected(sample.error());
  if (auto fitted = fitter.fit(*sample, learn.threads); !fitted) return fitted;
  data.recipe = std::make_shared<const sgd::Recipe>(fitter.make_provisional_recipe());
  for (const std::string& note : sample->chunks.front().file->notes)
    data.notes.emplace_back(learn.train + ": " + note);
  std::ranges::move(fitter.summary(), std::back_inserter(data.notes));
  std::ranges::move(fitter.warnings(), std::back_inserter(data.notes));
  return {};
}

/// Returns true if the training rows are CSV with a column of weights.
bool has_weight_column(const LearnOptions& learn) {
  const sgd::SharedRecipe& recipe = learn.fitted_recipe;
  return std::ranges::count(learn.recipe_options.columns, sgd::ColumnKind::kWeight,
                            &sgd::DeclaredColumn::kind) > 0 ||
         (recipe && std::ranges::count(recipe->columns, sgd::ColumnKind::kWeight,
                                       &sgd::RecipeColumn::kind) > 0);
}

// ── The statistics pass ──

/// A row without a label. Finding its line in the file is expensive, and may not be needed.
struct UnlabelledRow {
  std::uint32_t segment;
  sgd::DataError error;
};

/// Validates and summarizes segments, and leaves their rows with the source. Each thread needs its
/// own.
class SegmentScanner {
 public:
  SegmentScanner(SegmentSource& source, sgd::LabelKind kind)
      : source_(source), kind_(kind), collector_(kind) {}

  /// Reads the segment `index`, adds it to the statistics and returns its summary. Fails at the
  /// first malformed line. For CSV and plain text, also sets `table_stats`.
  sgd::Result<sgd::SegmentSummary> read(std::uint32_t index, sgd::TableStats& table_stats) {
    auto rows = source_.read(index, table_stats);
    if (!rows) return std::unexpected(rows.error());
    if (auto valid = validate_labels(*rows, index); !valid) return std::unexpected(valid.error());
    collector_.add(*rows, source_.share(index));
    const sgd::SegmentSummary summary{rows->row_count(), rows->rows.nonzero_count(),
                                      rows->fingerprint, index};
    source_.keep(index, std::move(*rows));
    return summary;
  }

  /// Returns the first row without a label, which is an error unless the data are multilabel.
  [[nodiscard]] const std::optional<UnlabelledRow>& unlabelled() const { return unlabelled_; }
  /// Returns the statistics of all segments that were read.
  [[nodiscard]] sgd::DataSummary finish() && { return std::move(collector_).finish(); }

 private:
  sgd::Result<void> validate_labels(const sgd::Dataset& rows, std::uint32_t index) {
    if (rows.label.empty()) return {};
    const auto labels = sgd::infer_label_encoding(rows, kind_);
    if (labels) return {};
    // A row without a label is valid in multilabel data, which another segment may reveal.
    if (kind_ == sgd::LabelKind::kRegression ||
        labels.error().cause != sgd::DataError::Cause::kMissingLabel)
      return std::unexpected(source_.locate(index, labels.error()));
    if (!unlabelled_) unlabelled_ = {index, labels.error()};
    return {};
  }

  SegmentSource& source_;
  sgd::LabelKind kind_;
  sgd::SummaryCollector collector_;
  std::optional<UnlabelledRow> unlabelled_;
};

/// Returns the summary of the segments `indexes`, and sets the `table_stats` of each.
sgd::Result<sgd::DataSummary> scan_segments(SegmentSource& source,
                                            std::span<const std::uint32_t> indexes,
                                            sgd::LabelKind kind, unsigned threads,
                                            std::span<sgd::TableStats> table_stats,
                                            sgd::LoadProgress& progress) {
  for (const std::uint32_t index : indexes) progress.total_bytes += source.sizes()[index];
  // Each thread has fixed segments, so that floating-point sums are reproducible.
  std::vector<sgd::DataSummary> summaries(std::min<std::size_t>(threads, indexes.size()));
  std::vector<std::optional<UnlabelledRow>> unlabelled(summaries.size());
  std::vector<sgd::Result<sgd::SegmentSummary>> found(indexes.size());
  std::atomic<bool> has_failed{false};
  sgd::parallel_for(summaries.size(), threads, [&](std::size_t thread) {
    SegmentScanner scanner(source, kind);
    for (std::size_t i = thread; i < indexes.size() && !has_failed; i += summaries.size()) {
      found[i] = scanner.read(indexes[i], table_stats[i]);
      if (!found[i]) has_failed = true;
      progress.bytes += source.sizes()[indexes[i]];
      progress.rows += found[i] ? found[i]->rows : 0;
    }
    unlabelled[thread] = scanner.unlabelled();
    summaries[thread] = std::move(scanner).finish();
  });
  std::vector<const sgd::DataSummary*> parts;
  for (const sgd::DataSummary& summary : summaries) parts.push_back(&summary);
  sgd::DataSummary all =
      parts.size() == 1 ? std::move(summaries.front()) : sgd::combine_summaries(parts);
  for (const auto& segment : found) {
    if (!segment) return std::unexpected(segment.error());
    all.segments.push_back(*segment);
  }
  for (const auto& row : unlabelled) {
    if (row && !all.labels.is_multilabel)
      return std::unexpected(source.locate(row->segment, row->error));
  }
  return all;
}

// ── Converting segments on demand ──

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

/// Verifies segments against their summaries, and converts them to a run's feature order and scale.
/// Thread-safe.
struct SegmentConverter {
  std::shared_ptr<SegmentSource> source;
  std::vector<sgd::SegmentSummary> summaries;
  sgd::TrainingSet layout;  ///< Has no rows; defines feature order, labels and scale.
  sgd::Standardization standardization;

  /// Returns the rows of a segment, shuffled and stored for training.
  [[nodiscard]] sgd::Result<sgd::TrainingRows> load(std::size_t index,
                                                    const sgd::CancelCheck& is_cancelled) const {
    const auto rows = source->take(
        index, is_cancelled,
        [&](sgd::Dataset parsed, const sgd::SpillPolicy& limit) -> sgd::Result<sgd::TrainingRows> {
          const auto mismatch = std::unexpected(source->describe_mismatch(index));
          if (parsed.fingerprint != summaries[index].fingerprint ||
              parsed.row_count() != summaries[index].rows)
            return mismatch;
          auto renumbered = sgd::prepare_scoring(std::move(parsed), layout, 1, limit);
          if (!renumbered || !renumbered->labels().unseen().empty()) return mismatch;
          return renumbered;
        });
    if (!rows) return rows;
    const std::vector<std::size_t> order = shuffled_order(rows->row_count());
    sgd::SpillPolicy spill = source->storage(index);
    spill.create_file = spill.factory_if_too_large(rows->matrix().byte_count());
    return sgd::TrainingRows::build_segment(spill, [&](const sgd::TempFileFactory& create_file) {
      return sgd::copy_standardized(*rows, order, standardization, 1, create_file);
    });
  }
};

}  // namespace

std::expected<void, std::string> validate_split(const LearnOptions& learn,
                                                const sgd::RunSettings& settings) {
  const auto source = sgd::parse_data_source(learn.train, learn.from);
  using enum sgd::DataSource::Kind;
  if (!source || (source->kind != kSvmlight && source->kind != kCsvOrText && source->kind != kNpy))
    return std::unexpected("the data are neither text nor arrays");
  if ((source->format && has_weight_column(learn)) || !source->arrays.weights.empty())
    return std::unexpected("the rows have weights");
  std::vector<std::string> files = sgd::list_files(source->path);
  if (source->kind == kNpy)
    std::ranges::move(sgd::list_files(source->arrays.labels), std::back_inserter(files));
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

DataResult<TrainingData> open_segments(const LearnOptions& learn, sgd::LoadProgress* progress) {
  TrainingData data{.recipe = learn.fitted_recipe};
  if (const auto usable = check_temporary_directory(learn); !usable)
    return std::unexpected(usable.error());
  if (const auto prepared = prepare_recipe(learn, data); !prepared)
    return bad_data(prepared.error());
  auto source = SegmentSource::open(learn, data.recipe);
  if (!source) return bad_data(source.error());
  data.segments = std::move(*source);
  data.loss = find_stated_loss(learn, data.recipe);
  if (learn.test.empty()) return data;
  LearnOptions with_recipe = learn;
  with_recipe.fitted_recipe = data.recipe;
  const auto test = read_unclamped_test_data(with_recipe, progress);
  if (!test) return std::unexpected(test.error());
  data.test_fingerprint = test->fingerprint;
  data.test_source = test->shared_source;
  return data;
}

DataResult<TrainingData> summarize_segments(TrainingData opened,
                                            std::span<const std::uint32_t> indexes,
                                            const LearnOptions& learn,
                                            sgd::LoadProgress* progress) {
  std::vector<sgd::TableStats> table_stats(indexes.size());
  auto summary = scan_segments(*opened.segments, indexes, sgd::to_label_kind(opened.loss),
                               learn.threads, table_stats, *progress);
  if (!summary) return bad_data(summary.error());
  opened.notes.clear();  // They have been shown.
  if (const sgd::Recipe* recipe = opened.segments->recipe()) {
    sgd::TableStats all;
    for (sgd::TableStats& stats : table_stats) all.merge(std::move(stats));
    const auto valid = !learn.fitted_recipe
                           ? sgd::validate_column_kinds(*recipe, all, learn.recipe_options)
                           : sgd::Result<void>();
    if (!valid) return bad_data(valid.error());
    sgd::Recipe widened = *opened.recipe;
    sgd::widen_ranges(all, widened);
    summary->ranges = sgd::list_ranges(widened);
    for (const std::string& note : sgd::describe_invalid_values(*recipe, all))
      opened.notes.emplace_back("in this node's share, " + note);
    if (all.unlabeled.count > 0)
      opened.notes.emplace_back(fmt::format(
          "in this node's share, rows without a label are left out: {}", all.unlabeled.count));
  }
  summary->fingerprint = indexes.empty() ? 0 : indexes.front();
  summary->test_fingerprint = opened.test_fingerprint;
  opened.summary = std::make_shared<const sgd::DataSummary>(std::move(*summary));
  return opened;
}

DataResult<sgd::TrainingSet> convert_segments(std::shared_ptr<SegmentSource> source,
                                              const LearnOptions& learn,
                                              const sgd::RunConstants& constants) {
  if (source->recipe() != nullptr &&
      source->recipe_hash() !=
          sgd::hash_recipe(learn.fitted_recipe)) {  // The run's recipe applies.
    auto reopened = SegmentSource::open(learn, learn.fitted_recipe);
    if (!reopened) return bad_data(reopened.error());
    source = std::move(*reopened);
  }
  if (source->sizes().size() != constants.segments.size()) {
    return bad_data(
        {.file = learn.train,
         .reason = "the files differ from the run's data; all nodes need the same files"});
  }
  std::vector<std::uint64_t> rows;
  std::uint64_t nonzeros = 0;
  for (const sgd::SegmentSummary& segment : constants.segments) {
    rows.push_back(segment.rows);
    nonzeros += segment.nonzeros;
  }
  const auto converter = std::make_shared<SegmentConverter>(
      SegmentConverter{source, constants.segments, make_empty_set(constants), {}});
  converter->standardization =
      sgd::make_standardization(constants, converter->layout.scale.factor).without_uniform_tail();
  const auto load = [converter, handlers = learn.read_handlers](
                        std::size_t index, const sgd::CancelCheck& is_cancelled) {
    return read_with_retries([&] { return converter->load(index, is_cancelled); }, handlers,
                             is_cancelled);
  };
  const sgd::TrainingRows no_rows({}, *sgd::encode_labels({}, constants.labels),
                                  converter->layout.feature_index.size());
  return sgd::TrainingSet{.rows = {no_rows, rows, nonzeros, load, source->storage(0).on_corruption},
                          .labels = constants.labels,
                          .fingerprint = constants.train_fingerprint};
}

}  // namespace hogwild::daemon
