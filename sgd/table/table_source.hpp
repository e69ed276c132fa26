#pragma once

#include <memory>
#include <string>

#include "sgd/data/dataset/source.hpp"
#include "sgd/table/recipe/recipe.hpp"

namespace hogwild::sgd {

/// One of the rounds in which private shards agree on a recipe; see shard_statistics.hpp. The
/// answer is in SourceFindings::evidence: at once in rounds 2 and 3, and after confirm() in
/// round 1. The source of round 2 cannot be read.
struct ShardRound {
  std::shared_ptr<const ShardStatistics> request{};  ///< Null in round 1.
  std::shared_ptr<const RecipeFitter> fitter{};      ///< SourceFindings::fitter of round 1.
};

/// Says which undecided columns of a given recipe are taken up; see take_up_columns().
enum class Extension : std::uint8_t { kNone, kDeclared, kByValues };

/// How an input is to be read. Formats with numeric features need only `is_divided`.
struct SourceOptions {
  /// True if each node reads only some segments. Large files are then cut into several, and the
  /// rows cannot correct a recipe, because all nodes must have the same.
  bool is_divided = false;
  SharedRecipe recipe{};  ///< If null, a recipe is fitted on a sample of the input.
  /// With a given recipe and no `extension`, only `csv` and `needs_labels` apply.
  RecipeOptions fitting{};
  TableUse use = TableUse::kTrain;  ///< The purpose of the rows. Never kFit.
  bool keeps_records = false;       ///< If true, RowBatch::records has the unused columns too.
  bool keeps_terms = false;         ///< If true, RowBatch::term_entries is filled in.
  bool finds_names = false;         ///< If true, SourceFindings::names is filled in.
  unsigned threads = 1;             ///< For fitting.
  TempFileFactory create_file{};  ///< Stores a large pipe, which fitting must read more than once.
  std::optional<std::span<const std::uint32_t>> model_features{};  ///< See ConversionOptions.
  std::optional<ShardRound> shard{};  ///< Set if the recipe is fitted together with other shards.
  Extension extension = Extension::kNone;  ///< For the training rows of an update.
  /// For the training rows of an update, the recipe that gives RowBatch::rows_as_predicted.
  SharedRecipe initial_recipe{};
};

/// Returns the source of the CSV, Parquet, frame or text files that `path` expands to. Its findings
/// have the recipe at once, and Source::confirm() widens the ranges in it by those of the training
/// rows. Errors: unreadable or malformed input; a recipe for another format; those of RecipeFitter.
[[nodiscard]] Result<std::unique_ptr<Source>> open_table(const std::string& path,
                                                         InputFormat format, SourceOptions options);

}  // namespace hogwild::sgd
