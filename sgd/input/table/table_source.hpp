#pragma once

// sgd/input/table/ converts tables and plain text into sparse numeric rows for the learner. Its
// entry point is open_table(), which returns a Source. The subfolders are:
//
//   values/     typed batches of values, and the parsers of numbers, dates and words
//   csv/        the syntax of CSV
//   json/       the flattening of JSON
//   stats/      the statistics that the columns collect
//   columns/    one class for each kind of column, with its features
//   crosses/    the products and bins of columns
//   recipe/     Recipe, the fitted description of the whole conversion
//   readers/    the readers of CSV, JSON Lines, text and frame files
//   parquet/    the reader of Parquet files
//   features/   RowConverter, which applies a recipe
//   search/     the search for the crosses of --auto-features
//   fitting/    RecipeFitter, which fits a recipe on a sample
//
// Training, testing and prediction all take the same path, one chunk at a time:
//
//   files -> TableReader -> TableChunk -> BatchReader -> RowConverter -> rows and TableStats
//            CSV, Parquet   about 1 MiB   batches of     applies a
//            or frames      of whole      typed          Recipe
//                           records       columns
//
// A chunk's rows depend only on the chunk and the recipe. As a result, threads can convert chunks
// in parallel, nodes can read different parts of a file, and memory use does not grow with the
// input.
//
// Unless a recipe is given, open_table() fits one on a sample. If the statistics of all rows later
// contradict the recipe, Source::confirm() corrects it, and the caller reads the rows again.

#include <memory>
#include <string>

#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/rows/dataset/source.hpp"

namespace hogwild::sgd {

struct TableSample;

/// Selects which undecided columns of an existing recipe are assigned a kind; see
/// take_up_columns().
enum class Extension : std::uint8_t { kNone, kDeclared, kByValues };

/// Options for reading an input. Formats with numeric features use only `is_divided` and `storage`.
struct SourceOptions {
  /// True if each node reads only some segments. Large files are then split into several segments,
  /// and a fitted recipe is corrected by Source::review(), so that it stays equal on all nodes.
  bool is_divided = false;
  /// The recipe to apply. If it is null, a recipe is fitted on a sample of the input.
  SharedRecipe recipe{};
  /// The options for fitting a recipe. If a recipe is given and there is no `extension`, only `csv`
  /// and `needs_labels` are used.
  RecipeOptions fitting{};
  TableUse use = TableUse::kTrain;  ///< What the rows will be used for. Must not be kFit.
  bool keeps_records = false;       ///< If true, RowBatch::kept is filled in.
  bool keeps_terms = false;         ///< If true, RowBatch::term_entries is filled in.
  bool finds_names = false;         ///< If true, SourceFindings::names is filled in.
  unsigned threads = 1;             ///< The number of threads used for fitting.
  /// Storage limits for svmlight weights and for buffering large piped input. Piped input is
  /// buffered because fitting reads it more than once.
  StorageLimits storage{};
  ProgressMeter* progress = nullptr;  ///< Reports progress while a pipe is being copied.
  /// See ConversionOptions. If `initial_recipe` is set, these are the features of its model.
  std::optional<std::span<const std::uint32_t>> model_features{};
  /// A recipe that the caller has already fitted on this input. It is used only if `recipe` is
  /// null. Unlike `recipe`, it does not require the input to have any particular keys.
  SharedRecipe fitted_recipe{};
  /// Selects which undecided columns are assigned a kind when an update reads its training rows.
  Extension extension = Extension::kNone;
  /// When the training rows of an update are read, this recipe is used to compute
  /// RowBatch::rows_as_predicted.
  SharedRecipe initial_recipe{};
  /// The columns to keep if `keeps_records` is true. If empty, all columns are kept.
  std::vector<std::string> kept_columns{};
};

/// Returns a Source that reads the CSV, Parquet, frame or text files that `path` expands to. The
/// recipe is available in the source's findings immediately, and Source::confirm() widens its
/// ranges to include the training rows.
/// Errors: unreadable or malformed input; a recipe for another format; any error from RecipeFitter.
[[nodiscard]] Result<std::unique_ptr<Source>> open_table(const std::string& path,
                                                         InputFormat format, SourceOptions options);

/// Returns the sample on which open_table() would fit a recipe. Fails for unreadable or malformed
/// input.
[[nodiscard]] Result<TableSample> read_table_sample(const std::string& path, InputFormat format,
                                                    SourceOptions options);

}  // namespace hogwild::sgd
