#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/data/dataset/dataset.hpp"
#include "sgd/data/features/feature_names.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/data/features/table_file.hpp"
#include "sgd/data/features/table_stats.hpp"

namespace hogwild::sgd {

/// The purpose for which a table is converted. It decides how to treat what the recipe lacks.
///
///                an unknown class          an invalid number     a date outside the range
///   kFit         is recorded               is recorded           is used as it is
///   kTrain       is an error               is an error (1)       is used as it is
///   kTrainShare  is an error               is an error (1)       is clamped
///   kTest        is classes.size() + 1     is an error (1)       is clamped
///   kPredict     is classes.size() + 1     is an error (1)       is clamped
///
/// (1) In a column with RecipeColumn::is_lenient, it counts as missing and is recorded.
///     A value of another ValueType also needs RecipeColumn::has_mixed_types, except in a share.
enum class TableUse : std::uint8_t {
  kFit,         ///< Training rows on which the recipe is being fitted.
  kTrain,       ///< All training rows, for a given recipe whose ranges are then widened.
  kTrainShare,  ///< Some training rows, for a recipe that must stay as it is, as with --split.
  kTest,        ///< Rows on which a model is evaluated.
  kPredict,     ///< Rows to predict. Every record gives a row, even an empty one.
};

/// The settings of a RowConverter.
struct ConversionOptions {
  TableUse use = TableUse::kPredict;
  bool skips_unlabeled = false;  ///< If true, records without a label are counted but give no row.
  bool is_regression = false;    ///< For kFit: if true, a label that is not a number is an error.
  /// If true, ConvertedChunk::terms is filled in, and categories go to ColumnValues, not to rows.
  bool is_sample = false;
  bool lists_numbers = false;  ///< For a sample: if true, ColumnValues::numbers is filled in.
  /// For kPredict, the ascending features of the model. If they are given, categories that are
  /// neither among them nor in Recipe::unweighted_features are recorded as novel.
  std::optional<std::span<const std::uint32_t>> model_features{};
};

/// The values of one column in the rows whose weight is not 0, for fitting a recipe.
struct ColumnValues {
  std::vector<double> numbers{};
  std::string categories{};  ///< All values, concatenated.
  std::vector<std::uint32_t> category_sizes{};
  /// For a text column, the distinct terms of each row. Parallel to ConvertedChunk::terms.
  std::vector<std::uint32_t> term_counts{};

  void add_category(std::string_view value) {
    categories += value;
    category_sizes.push_back(static_cast<std::uint32_t>(value.size()));
  }
};

/// Returns the kMaxCategories most frequent categories in `values`, in ascending order. The result
/// does not depend on the order of the rows.
[[nodiscard]] std::vector<std::string> choose_categories(const ColumnValues& values);

/// The rows of one TableChunk, and what was observed while converting it.
struct ConvertedChunk {
  Dataset rows{};
  TableStats stats{};
  NameVotes names{};
  /// For each row, the hash buckets of the distinct terms of each text; none if its weight is 0.
  std::vector<std::vector<std::uint32_t>> terms{};
  std::vector<ColumnValues> values{};  ///< Parallel to Recipe::columns, or empty.
};

/// Applies a Recipe to chunks of CSV or text. Create it once per recipe: it precomputes tables.
///
/// Columns are matched by name, in any order, and unknown columns are ignored. The label column and
/// weight columns are optional.
/// Thread safety: all members are const, and may be called concurrently.
class RowConverter {
 public:
  /// Creates a converter for `recipe`, which must outlive it and must not change.
  RowConverter(const Recipe& recipe, const ConversionOptions& options);
  ~RowConverter();

  /// Converts all records of `chunk`. If `names` is not null, also proposes names for the hashed
  /// features that it has not decided. Takes O(bytes) time.
  /// Errors: malformed CSV; a missing column; an invalid number, date, weight or label.
  [[nodiscard]] Result<ConvertedChunk> convert(const TableChunk& chunk,
                                               const FeatureNames* names = nullptr) const;

  [[nodiscard]] const Recipe& recipe() const { return recipe_; }

 private:
  class ChunkConversion;
  struct CategoryTable;

  const Recipe& recipe_;
  ConversionOptions options_;
  FeatureLayout layout_;
  std::vector<float> idf_;                 ///< Per hash bucket. Empty if the recipe has no text.
  std::vector<float> min_text_norms_;      ///< Per column; lines of text are one column.
  std::vector<bool> is_known_;             ///< Per feature. Empty unless categories are checked.
  std::vector<CategoryTable> categories_;  ///< Parallel to Recipe::columns.
  std::map<std::string_view, std::size_t, KeyLess> class_indices_;  ///< Into Recipe::classes.
};

}  // namespace hogwild::sgd
