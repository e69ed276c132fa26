#pragma once

// sgd/data/ turns input files into rows that the learner can train on. This header has the entry
// points, and each subfolder implements one stage:
//
//   DATA argument
//     | parse_data_source()    decides the format from the name and the magic number
//     v
//   io/         lists, opens and decompresses the files
//     v
//   formats/    parses svmlight, NumPy, CSR and RCV1, or generates synthetic rows
//   features/   or, for CSV and plain text, extracts features with a Recipe
//     | batches of rows, pushed into a RowSink from several threads
//     v
//   dataset/    load_data() collects them into a Dataset, in source order (for test and predict)
//   training/   load_training() shuffles, renumbers and scales them into a TrainingSet
//
// load_with_holdout() does both, and divides the rows between the two by their index. A cache file
// (`.hwd`) is a stored TrainingSet, so load_training() just maps it and skips all stages.
//
// Results never depend on the number of threads, so all nodes that load the same data get the same
// rows. Rows beyond the memory limit of the SpillPolicy go to temporary files. Invalid input gives
// a DataError with its position; running out of memory or disk space throws.

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/data/data_source.hpp"
#include "sgd/data/dataset/dataset.hpp"
#include "sgd/data/dataset/holdout.hpp"
#include "sgd/data/dataset/spill.hpp"
#include "sgd/data/features/table_loader.hpp"
#include "sgd/data/training/training_rows.hpp"

namespace hogwild::sgd {

/// The options of load_data(), load_training() and load_with_holdout().
struct LoadOptions {
  LoadProgress* progress = nullptr;         ///< optional counters for a progress display
  RecipeContext* recipe_context = nullptr;  ///< if null, CSV or text input is an error
  SpillPolicy spill{};
  /// If false, load_data() keeps only labels, weights and row offsets, and drops the entries.
  bool has_entries = true;
  /// How to interpret the labels of a training set; nullopt infers it.
  std::optional<LabelKind> kind = LabelKind::kClasses;
  /// A file descriptor in which to build the training rows; see TrainingSetBuilder::finish(). It is
  /// ignored if the source is a cache.
  std::optional<int> file{};
  /// If true, load_with_holdout() succeeds even if no row is held out.
  bool allows_empty_holdout = false;
  /// If false, the fingerprint of a training set may be 0. Only nodes and caches need it.
  bool needs_fingerprint = true;
};

/// Estimates the in-memory size in bytes of the rows of an svmlight source, by parsing the first
/// 8 MiB of text, which takes milliseconds. Returns 0 if the rows certainly fit in `memory_bytes`,
/// or if no estimate is possible, as for caches and standard input. For CSV, text and NumPy
/// arrays, the estimate is the size of the files.
[[nodiscard]] std::uint64_t estimate_row_bytes(const DataSource& source,
                                               std::uint64_t memory_bytes);

/// Reads or generates the rows of `source`, and returns them in source order. Returns an error for
/// unreadable or invalid input. Throws std::bad_alloc, or std::system_error if the disk is full.
[[nodiscard]] Result<Dataset> load_data(const DataSource& source, unsigned threads,
                                        const LoadOptions& options = {});

/// Reads or generates the rows of `source`, and returns them prepared for training.
///
/// Rows are streamed into their final layout, so they are in memory only once, or on disk if they
/// exceed the limit. A cache is mapped without copying. For CSV and text, feature names are set.
/// Errors: those of load_data() and TrainingSetBuilder::finish(); a cache whose labels cannot be
/// used as options.kind.
[[nodiscard]] Result<TrainingSet> load_training(const DataSource& source, unsigned threads,
                                                const LoadOptions& options = {});

/// Loads `source` and holds out some of its rows (see TrainTestSplitter). Returns
/// the training set and the held-out rows. Fails like load_training(), or if either split is empty.
[[nodiscard]] Result<std::pair<TrainingSet, Dataset>> load_with_holdout(
    const DataSource& source, Holdout holdout, unsigned threads, const LoadOptions& options = {});

}  // namespace hogwild::sgd
