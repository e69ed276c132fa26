#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "sgd/data/dataset/row_vector.hpp"
#include "sgd/table/recipe/recipe.hpp"

namespace hogwild::sgd {

/// The settings of a RowConverter.
struct ConversionOptions {
  TableUse use = TableUse::kPredict;
  bool skips_unlabeled = false;  ///< If true, records without a label are counted but give no row.
  bool is_regression = false;    ///< For kFit: if true, a label that is not a number is an error.
  /// If true, the rows get no features. ConvertedChunk::values has what a recipe is fitted on.
  bool is_sample = false;
  /// For a sample, empty or parallel to Recipe::columns. It selects ColumnValues::numbers.
  std::vector<NumberUses> number_uses{};
  /// If true, the rows get no features, and ConvertedChunk::positions is filled in.
  bool lists_positions = false;
  /// For kPredict, the ascending features of the model. If they are given, categories that are
  /// neither among them nor in Recipe::unweighted_features are recorded as novel.
  std::optional<std::span<const std::uint32_t>> model_features{};
  bool keeps_records = false;  ///< If true, the rows of a TableChunk get RowBatch::kept.
  std::vector<std::string> kept_columns{};  ///< The columns of RowBatch::kept, or empty for all.
};

/// The index of each name in Recipe::classes.
using ClassIndices = std::map<std::string_view, std::size_t, KeyLess>;

/// Converts the label column of one chunk, and decides which records give a row.
/// Thread safety: not thread-safe.
class LabelReader {
 public:
  /// Creates a reader that adds to `stats`. All arguments must outlive it. `has_labels` says that
  /// the file has a label column.
  LabelReader(const Recipe& recipe, const ClassIndices& classes, const ConversionOptions& options,
              bool has_labels, TableStats& stats);
  ~LabelReader();

  /// Reads the labels of `batch` from `input`, to which it also reports errors. Sets `rows` to the
  /// records that give a row, and appends the label of each to `labels`, or kNoLabel.
  void read(const RecordBatch& batch, ColumnInput& input, std::vector<std::uint32_t>& rows,
            RowVector<double>& labels);

 private:
  struct KnownLabel;
  struct Cache;

  /// Returns true if each distinct label is counted, so that the fitter can decide on the classes.
  [[nodiscard]] bool counts_all_labels() const {
    return options_.use == TableUse::kFit && !options_.is_regression;
  }
  /// Returns the label of `row`, or nullopt if it has none.
  [[nodiscard]] std::optional<double> convert(std::size_t row, ColumnInput& input);
  [[nodiscard]] KnownLabel look_up(std::string_view text, std::size_t row, ColumnInput& input);
  [[nodiscard]] double read_numeric_label(std::string_view text, std::size_t row,
                                          ColumnInput& input) const;
  [[nodiscard]] std::optional<double> parse_number(std::string_view text, char separator) const;
  void measure_targets(std::span<const double> targets, std::span<const std::uint32_t> rows,
                       const ColumnInput& input);

  const Recipe& recipe_;
  const ClassIndices& classes_;
  const ConversionOptions& options_;
  bool has_labels_;
  TableStats& stats_;
  std::unique_ptr<Cache> cache_;
};

}  // namespace hogwild::sgd
