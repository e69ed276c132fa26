#pragma once

// sgd/input/table/features/ applies a Recipe: it converts the records of a table into sparse rows.
//
// RowConverter passes each batch from a BatchReader through these steps:
//
//   LabelReader     converts the labels, and decides which records become rows
//   ColumnEncoder   adds the features of one column to a FeatureBlock, and fills in TableStats
//   CrossEncoder    adds the features of one cross
//   FeatureBlock    transposes the features into rows
//
// During the conversion, FeatureNames finds readable names for the hashed features. Afterwards,
// table_notes.hpp turns the TableStats into warnings for the user.

#include <memory>
#include <set>
#include <string>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/input/table/features/feature_names.hpp"
#include "sgd/input/table/features/label_reader.hpp"
#include "sgd/input/table/readers/batch_reader.hpp"
#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/input/table/values/date_order.hpp"
#include "sgd/rows/dataset/row_batch.hpp"

namespace hogwild::sgd {

class JsonBatchReader;

/// The rows converted from one TableChunk, and the statistics collected during the conversion.
struct ConvertedChunk {
  RowBatch rows{};
  TableStats stats{};
  NameVotes names{};
  /// The values collected from each of Recipe::columns. Only filled in for a sample.
  std::vector<ColumnValues> values{};
  /// The CrossValue::position values, indexed by column, lane and row.
  std::vector<std::vector<std::vector<double>>> positions{};
  std::vector<JsonKey> json_keys{};  ///< See BatchReader::json_keys().
};

/// Applies a Recipe to batches of records. The constructor precomputes lookup tables, so create
/// only one converter per recipe.
///
/// Columns are matched by name, in any order, and unknown columns are ignored. The label column and
/// weight columns are optional.
/// Thread safety: all members are const, and may be called concurrently.
class RowConverter {
 public:
  /// Creates a converter for `recipe`, which must outlive it and must not change.
  RowConverter(const Recipe& recipe, const ConversionOptions& options);
  RowConverter(const RowConverter&) = delete;  // The encoders refer to a member.

  /// Converts all records of `chunk` in O(bytes) time. If `names` is not null, also proposes names
  /// for the hashed features whose names are still undecided. If `keeps_terms` is true, also fills
  /// in RowBatch::term_entries and RowBatch::texts. If `find_order` is empty, the chunk counts as a
  /// whole file. Errors: a malformed chunk; a missing column; an invalid number, date, weight or
  /// label.
  [[nodiscard]] Result<ConvertedChunk> convert(const TableChunk& chunk,
                                               const FeatureNames* names = nullptr,
                                               bool keeps_terms = false,
                                               DateOrderFinder find_order = {}) const;
  /// Like the overload above, but converts all records of `reader`. Line numbers start at 1.
  [[nodiscard]] Result<ConvertedChunk> convert(JsonBatchReader& reader,
                                               bool keeps_terms = false) const;
  /// Adds the values that `chunk` has in the date column Recipe::columns[column] to `vote`.
  void vote_on_dates(const TableChunk& chunk, std::size_t column, DateOrderVote& vote) const;
  /// Checks that the file of `chunk` has all required columns. If not, returns the same error as
  /// convert().
  [[nodiscard]] Result<void> validate_columns(const TableChunk& chunk) const;

  [[nodiscard]] const Recipe& recipe() const { return recipe_; }
  /// Returns the names of the recipe's columns, of its label, and of other kept columns.
  [[nodiscard]] const NameIndex& column_names() const { return column_names_; }
  /// Returns the names of the columns that the conversion reads, including the label.
  [[nodiscard]] std::set<std::string> list_needed_columns() const;

 private:
  class Conversion;

  void vote_on_dates(BatchReader& reader, std::size_t column, DateOrderVote& vote) const;

  const Recipe& recipe_;
  ConversionOptions options_;
  NameIndex column_names_;
  FeatureLayout layout_;
  TermWeights term_weights_;
  /// The encoder for each column, or null if the column is not read.
  std::vector<std::unique_ptr<ColumnEncoder>> encoders_;
  std::vector<CrossEncoder> cross_encoders_;
  std::vector<bool> is_crossed_;  ///< For each column, true if a cross or their search reads it.
  ClassIndex classes_;
};

}  // namespace hogwild::sgd
