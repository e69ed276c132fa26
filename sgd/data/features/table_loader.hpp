#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/data/dataset/dataset.hpp"
#include "sgd/data/dataset/spill.hpp"
#include "sgd/data/features/feature_names.hpp"
#include "sgd/data/features/input_schema.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/data/features/row_converter.hpp"
#include "sgd/data/features/table_stream.hpp"

namespace hogwild::sgd {

/// The state for converting CSV or text files into rows. Use one context for all data of a model,
/// and load the training data first, so that the test data is converted by the same Recipe.
struct RecipeContext {
  /// If unset, it is fitted on the next input, unless `use` is TableUse::kTest.
  std::optional<Recipe> recipe{};
  RecipeOptions
      options{};  ///< With a given recipe, only `csv`, `needs_labels` and `label_kind` apply.
  TableUse use = TableUse::kTrain;   ///< The purpose of the next input. Never kFit or kPredict.
  std::vector<std::string> notes{};  ///< Output: notes for the user, one line each.
  std::size_t first_warning = 0;     ///< Output: the notes before this one only list the columns.
  /// The training data of the model that the next input is for, if any. `recipe` overrides it.
  std::optional<InputSchema> trained{};

  /// Returns what the next input must fit, or nullopt if it starts a new model.
  [[nodiscard]] std::optional<InputSchema> expected_input() const {
    if (recipe) return InputSchema{recipe->format};
    return use == TableUse::kTest ? trained.value_or(InputSchema()) : trained;
  }
};

/// Returns an empty sink for the rows of an input, and discards the sink of any earlier call.
using SinkFactory = std::function<RowSink&()>;

/// The settings of feed_table() that do not concern the recipe.
struct TableFeedOptions {
  unsigned threads = 1;
  LoadProgress* progress = nullptr;
  TempFileFactory create_file{};  ///< Stores a large pipe while a recipe is fitted on it.
  bool finds_names = false;       ///< If true, FedTable::names is set.
};

/// The result of feed_table().
struct FedTable {
  std::vector<SourceFile> files{};  ///< The files that the rows' line numbers refer to.
  std::optional<FeatureNames> names{};
};

/// Converts the CSV or text files that `path` expands to, and passes their rows to a sink.
///
/// Fits context.recipe first if it is unset. That may take more than one pass, and each pass gets a
/// new sink. Memory does not grow with the input, and the rows do not depend on the thread count.
/// Errors: unreadable or malformed input; no rows; those of RecipeFitter and RowConverter.
[[nodiscard]] Result<FedTable> feed_table(const std::string& path, InputFormat format,
                                          RecipeContext& context, const TableFeedOptions& options,
                                          const SinkFactory& make_sink);

/// Converts independent segments of CSV or text files with a given recipe, for --split.
/// Thread safety: all members may be called concurrently.
class TableSegmentReader {
 public:
  /// Creates a reader for the files that `path` expands to. Rows without a label are left out.
  TableSegmentReader(const std::string& path, Recipe recipe, const CsvOptions& csv);

  /// Converts the records that start in `segment` on the calling thread, passes their rows to
  /// `sink`, numbered from 0, and returns their statistics. Fails if it is cancelled, or like
  /// RowConverter::convert(); line numbers then refer to the file.
  [[nodiscard]] Result<TableStats> feed(const TextSegment& segment, RowSink& sink,
                                        const CancelCheck& is_cancelled = {}) const;

  [[nodiscard]] const Recipe& recipe() const { return recipe_; }

 private:
  [[nodiscard]] Result<std::shared_ptr<const TableFile>> inspect(const std::string& file) const;

  TableInput input_;
  Recipe recipe_;
  TableHints hints_;
  RowConverter converter_;
  mutable std::mutex mutex_;  ///< Guards files_.
  mutable std::map<std::string, std::shared_ptr<const TableFile>> files_;
};

}  // namespace hogwild::sgd
