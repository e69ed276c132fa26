#include "sgd/data/load.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <expected>
#include <filesystem>
#include <set>

#include "sgd/data/dataset/dataset_builder.hpp"
#include "sgd/data/formats/cache_file.hpp"
#include "sgd/data/formats/csr_file.hpp"
#include "sgd/data/formats/npy_file.hpp"
#include "sgd/data/formats/rcv1.hpp"
#include "sgd/data/formats/svmlight.hpp"
#include "sgd/data/formats/svmlight_files.hpp"
#include "sgd/data/formats/synthetic.hpp"
#include "sgd/data/io/line_reader.hpp"
#include "sgd/data/training/declared_schema.hpp"
#include "sgd/data/training/training_set_builder.hpp"

namespace hogwild::sgd {
namespace {

/// Dispatches a DataSource to the reader of its format, and then finishes the builder that it fed.
class SourceLoader {
 public:
  SourceLoader(const DataSource& source, unsigned threads, const LoadOptions& options)
      : source_(source), threads_(threads), options_(options) {}

  /// Passes all rows to a sink from `make_sink`. `table` applies only to CSV and text.
  Result<void> feed(const SinkFactory& make_sink, TableFeedOptions table = {}) {
    using enum DataSource::Kind;
    if (source_.kind == kSvmlight || source_.kind == kCsvOrText) note_subdirectory();
    if (source_.kind == kCsvOrText) return feed_csv_or_text(make_sink, std::move(table));
    RowSink& sink = make_sink();
    if (source_.kind == kSvmlight) return feed_svmlight(sink);
    if (source_.kind == kCsr) return feed_csr_file(source_.path, threads_, options_.progress, sink);
    if (source_.kind == kNpy)
      return feed_npy_files(source_.arrays, threads_, options_.progress, sink);
    if (source_.kind == kLyrl2004)
      return feed_lyrl2004(source_.path, source_.split, source_.topic, threads_, options_.progress,
                           sink);
    if (source_.kind == kSynthetic) {
      feed_synthetic_rcv1(source_.rows, source_.seed, source_.split, threads_, sink);
      return {};
    }
    const auto cache = open_cache(source_.path, threads_, options_.progress);
    if (!cache) return std::unexpected(cache.error());
    feed_dataset(to_dataset(*cache, threads_, options_.spill), threads_, sink);
    return {};
  }

  /// Returns how to read the labels. For a table, call it once the recipe has been fitted.
  [[nodiscard]] std::optional<LabelKind> label_kind() const {
    const RecipeContext* const context = options_.recipe_context;
    return options_.kind == LabelKind::kGuess && context != nullptr ? context->options.label_kind
                                                                    : options_.kind;
  }

  Dataset finish(DatasetBuilder& builder) const {
    Dataset dataset = std::move(builder).finish(source_.name(), threads_);
    dataset.files = files_;
    return dataset;
  }

  Result<TrainingSet> finish(TrainingSetBuilder& builder) const {
    auto set =
        std::move(builder).finish(source_.name(), threads_, options_.file, options_.progress);
    if (!set) return std::unexpected(locate_error(files_, set.error()));
    if (names_) set->names = names_->join(set->feature_index.features());
    return set;
  }

 private:
  void note_subdirectory() const {
    std::error_code error;
    for (const auto& entry : std::filesystem::directory_iterator(source_.path, error)) {
      if (options_.recipe_context == nullptr || !entry.is_directory(error)) continue;
      return options_.recipe_context->notes.push_back(fmt::format(
          "subdirectories such as {} are not read; use a glob pattern to include their files",
          entry.path().string()));
    }
  }

  Result<void> feed_svmlight(RowSink& sink) {
    auto files = feed_text_files(source_.path, threads_, options_.spill.memory_bytes / 16,
                                 options_.progress, sink);
    if (!files) return std::unexpected(files.error());
    files_ = std::move(*files);
    for (const SourceFile& file : files_) {
      if (options_.recipe_context == nullptr || !has_weight_file(file.name)) continue;
      options_.recipe_context->notes.push_back(
          fmt::format("rows have the weights in {}{}", file.name, kWeightSuffix));
    }
    return {};
  }

  Result<void> feed_csv_or_text(const SinkFactory& make_sink, TableFeedOptions table) {
    table.threads = threads_;
    table.progress = options_.progress;
    table.create_file = options_.spill.create_file;
    RecipeContext no_recipe{.use = TableUse::kTest};
    RecipeContext& context = options_.recipe_context ? *options_.recipe_context : no_recipe;
    auto fed = feed_table(source_.path, *source_.format, context, table, make_sink);
    if (!fed) return std::unexpected(fed.error());
    files_ = std::move(fed->files);
    names_ = std::move(fed->names);
    return {};
  }

  const DataSource& source_;
  unsigned threads_;
  const LoadOptions& options_;
  std::vector<SourceFile> files_;  ///< the text files that were read, to locate errors
  std::optional<FeatureNames> names_;
};

}  // namespace

std::uint64_t estimate_row_bytes(const DataSource& source, std::uint64_t memory_bytes) {
  constexpr std::uint64_t kMaxSampleBytes = std::uint64_t{1} << 23U;
  constexpr std::uint64_t kMaxExpansion = 16;  // bytes of rows per byte of input
  const bool is_table = source.kind == DataSource::Kind::kCsvOrText;
  const bool is_array = source.kind == DataSource::Kind::kNpy;
  const bool is_svmlight = source.kind == DataSource::Kind::kSvmlight;
  if ((!is_svmlight && !is_table && !is_array) || source.path == "-") return 0;
  std::uint64_t bytes = 0;
  const std::vector<std::string> files = list_files(source.path);
  for (const std::string& file : files) bytes += regular_file_size(file);
  if (bytes == 0 || bytes < memory_bytes / kMaxExpansion) return 0;
  // A field or a word takes about as many bytes as its entry, but nothing is known before fitting.
  if (!is_svmlight) return bytes;
  LoadProgress read;
  LineReader reader(files.front(), &read);
  std::uint64_t row_bytes = 0;
  for (std::uint64_t bytes_read = 0; bytes_read < kMaxSampleBytes;) {
    const auto chunk = reader.next();
    if (!chunk) break;
    const auto rows = parse_svmlight_lines(*chunk, {});
    if (!rows) break;
    row_bytes += rows->rows.byte_count();
    bytes_read += chunk->size();
  }
  const double fraction_read = static_cast<double>(read.bytes) / static_cast<double>(bytes);
  return fraction_read == 0.0
             ? 0
             : static_cast<std::uint64_t>(static_cast<double>(row_bytes) / fraction_read);
}

Result<Dataset> load_data(const DataSource& source, unsigned threads, const LoadOptions& options) {
  if (source.kind == DataSource::Kind::kCache) {
    const auto never = [](const DataError&) {};  // unreachable, because no entry is read
    const auto set = open_cache(source.path, threads, options.progress,
                                options.has_entries ? CorruptionHandler() : never);
    if (!set) return std::unexpected(set.error());
    Dataset dataset = options.has_entries ? to_dataset(*set, threads, options.spill)
                                          : to_dataset_without_entries(*set);
    dataset.name = source.path;
    return dataset;
  }
  SourceLoader loader(source, threads, options);
  std::optional<DatasetBuilder> builder;
  const auto fed = loader.feed(
      [&]() -> RowSink& { return builder.emplace(options.spill, options.has_entries); });
  if (!fed) return std::unexpected(fed.error());
  Dataset dataset = loader.finish(*builder);
  if (source.kind == DataSource::Kind::kSynthetic) dataset.shared_source = source.name();
  return dataset;
}

Result<TrainingSet> load_training(const DataSource& source, unsigned threads,
                                  const LoadOptions& options) {
  if (source.kind == DataSource::Kind::kCache) {
    auto set = open_cache(source.path, threads, options.progress, options.spill.on_corruption);
    if (!set || !options.kind) return set;
    const LabelEncoding& stored = set->labels;
    if (options.kind == LabelKind::kClasses && stored.is_regression())
      return file_error(source.text,
                        "its labels are numbers, too many for classes; expected --loss squared");
    if (options.kind == LabelKind::kRegression && stored.is_multilabel)
      return file_error(source.text, "rows have several labels; expected one number each");
    const bool is_open =
        options.kind == LabelKind::kGuess && !stored.is_binary() && !stored.is_multilabel;
    if (stored.is_regression() || (options.kind != LabelKind::kRegression && !is_open)) return set;
    const auto wanted =
        infer_label_encoding(decode_labels(set->rows.labels(), stored), options.kind);
    if (wanted && wanted->is_regression()) set->relabel(*wanted);
    return set;
  }
  SourceLoader loader(source, threads, options);
  std::optional<TrainingSetBuilder> builder;
  const auto make_sink = [&]() -> RowSink& {
    return builder.emplace(loader.label_kind(), options.spill, options.needs_fingerprint);
  };
  if (const auto fed = loader.feed(make_sink, {.finds_names = true}); !fed)
    return std::unexpected(fed.error());
  auto set = loader.finish(*builder);
  if (set && source.kind == DataSource::Kind::kSynthetic) set->shared_source = source.name();
  return set;
}

Result<std::pair<TrainingSet, Dataset>> load_with_holdout(const DataSource& source, Holdout holdout,
                                                          unsigned threads,
                                                          const LoadOptions& options) {
  const Fold* const fold = std::get_if<Fold>(&holdout);
  const double test_fraction = fold ? 1.0 / fold->count : std::get<double>(holdout);
  // Both splits are in memory at the same time, so they divide the limit between them.
  const auto scaled_policy = [&options](double fraction) {
    SpillPolicy spill = options.spill;
    spill.memory_bytes =
        static_cast<std::uint64_t>(fraction * static_cast<double>(spill.memory_bytes));
    return spill;
  };
  if (options.recipe_context != nullptr) options.recipe_context->options.holdout = holdout;
  SourceLoader loader(source, threads, options);
  std::optional<TrainingSetBuilder> train;
  std::optional<DatasetBuilder> test;
  std::optional<TrainTestSplitter> splitter;
  const auto make_sink = [&]() -> RowSink& {
    return splitter.emplace(holdout,
                            train.emplace(loader.label_kind(), scaled_policy(1 - test_fraction),
                                          options.needs_fingerprint),
                            test.emplace(scaled_policy(test_fraction)));
  };
  const auto fed = loader.feed(make_sink, {.finds_names = true});
  if (!fed) return std::unexpected(fed.error());
  if (splitter->train_rows() == 0 ||
      (splitter->test_rows() == 0 && !options.allows_empty_holdout)) {
    return file_error(
        source.name(),
        fmt::format(
            "{} of {} rows would be held out; use more rows, a different fraction, or --test DATA",
            splitter->test_rows(), splitter->train_rows() + splitter->test_rows()));
  }
  auto set = loader.finish(*train);
  if (!set) return std::unexpected(set.error());
  Dataset held_out = loader.finish(*test);
  // All rows of a rare class may have been held out, but the model still needs an output for it.
  std::set<float> labels =
      set->labels.is_regression() ? std::set<float>() : distinct_labels(held_out);
  for (const float label : find_present_labels(*set)) labels.insert(label);
  if (labels.size() > 1) {
    const auto declared = declare_labels({labels.begin(), labels.end()}, *set);
    if (!declared) return file_error(source.name(), declared.error());
  }
  return std::pair(std::move(*set), std::move(held_out));
}

}  // namespace hogwild::sgd
