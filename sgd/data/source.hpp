#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sgd/data/data_source.hpp"
#include "sgd/data/dataset.hpp"
#include "sgd/data/loading.hpp"
#include "sgd/data/recipe.hpp"
#include "sgd/data/row_room.hpp"
#include "sgd/data/training_rows.hpp"

namespace hogwild::sgd {

/// How raw files become rows. One object reads all data of a model, the training rows first.
struct RecipeContext {
  std::optional<Recipe> recipe{};          ///< learned from the first raw file, if there is none
  std::optional<RecipeOptions> options{};  ///< by which it is learned; nothing: it may not be
  bool needs_labels = false;               ///< rows without a label are left out
  std::vector<std::string> notes{};        ///< what was decided for the user, a line each
  std::optional<TextBuffer> text{};              ///< if it is there: load_data() leaves the raw text here
};

/// How data are loaded. Any number of threads gives the same.
struct LoadOptions {
  LoadProgress* progress = nullptr;
  RecipeContext* recipe_context = nullptr;  ///< null: raw files are an error
  SpillPolicy spill{};
  // Of data sets.
  bool has_entries = true;  ///< else all that is kept of the rows is where each begins
  // Of training sets, see TrainingBuilder.
  std::optional<LabelKind> kind = LabelKind::kClasses;
  std::optional<int> file{};  ///< not for caches
};

/// About how many bytes the rows of text files take, judged by the beginning of the first file. 0
/// if that is surely less than `memory`, or if it cannot be known. Cost: some milliseconds.
[[nodiscard]] std::uint64_t estimate_row_bytes(const DataSource& source, std::uint64_t memory_bytes);

/// Reads or makes data, in the order of its source.
/// Throws std::bad_alloc if memory is short, and std::system_error if the disk is.
[[nodiscard]] Result<Dataset> load_data(const DataSource& source, unsigned threads,
                                        const LoadOptions& options = {});

/// The same, laid out for training as it comes, so that it is in memory once, or on disk if it is
/// too large. A cache is used where it is mapped. Features of raw data get their names.
/// Errors: those of load_data() and TrainingBuilder::finish(); a cache whose labels are not of the
/// wanted kind.
[[nodiscard]] Result<TrainingSet> load_training(const DataSource& source, unsigned threads,
                                                const LoadOptions& options = {});

/// The same for all rows but about `share` of them, which are returned to test with; see
/// HoldingOut. Error, too: no row on one of the sides.
[[nodiscard]] Result<std::pair<TrainingSet, Dataset>> load_with_holdout(const DataSource& source,
                                                                   double test_fraction, unsigned threads,
                                                                   const LoadOptions& options = {});

}  // namespace hogwild::sgd
