#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/rows/dataset/row_batch.hpp"

namespace hogwild::sgd {

/// The settings of a RowConverter.
struct ConversionOptions {
  TableUse use = TableUse::kPredict;
  bool skips_unlabeled = false;  ///< If true, unlabeled records are counted and then skipped.
  bool is_regression = false;    ///< For kFit: if true, a label that is not a number is an error.
  /// If true, no features are produced. Instead, ConvertedChunk::values receives the data used to
  /// fit a recipe.
  bool is_sample = false;
  /// Selects the columns that collect ColumnValues::numbers when a sample is converted. It is
  /// either empty or parallel to Recipe::columns.
  std::vector<NumberUses> number_uses{};
  /// If true, no features are produced, and ConvertedChunk::positions is filled in.
  bool lists_positions = false;
  /// The model's sorted feature ids, used only for kTest and kPredict. If set, a value is recorded
  /// as novel if its feature is neither in this list nor in Recipe::unweighted_features.
  std::optional<std::span<const std::uint32_t>> model_features{};
  bool keeps_records = false;  ///< If true, RowBatch::kept is filled in for a TableChunk.
  /// The columns to store in RowBatch::kept. If empty, all columns are stored.
  std::vector<std::string> kept_columns{};
  /// The conversion fails soon after the nonzero features and the kept fields exceed this number.
  /// The size of the input does not bound them: even an empty field can produce many features.
  std::size_t max_values = SIZE_MAX;
};

/// Converts the label column of one chunk, and decides which records become rows.
///
///   field        with Recipe::has_tags   without
///   a, ["a"]     the tag a               the label a
///   ["a", "b"]   both tags               an unknown class, from which the fitter detects tags
///   []           a row without tags      a missing label
///   (empty)      a missing label         a missing label
///
/// Thread safety: not thread-safe.
class LabelReader {
 public:
  /// Creates a reader that accumulates its statistics in `stats`. All arguments must outlive the
  /// reader. `has_labels` is true if the file has a label column.
  LabelReader(const Recipe& recipe, const ClassIndex& classes, const ConversionOptions& options,
              bool has_labels, TableStats& stats);
  ~LabelReader();

  /// Reads the labels of `batch` from `input`, and reports errors to `input`. Sets `rows` to the
  /// indices of the records that become rows. Appends each row's labels to `out`, using kNoLabel
  /// for a row without any.
  void read(const RecordBatch& batch, ColumnInput& input, std::vector<std::uint32_t>& rows,
            RowBatch& out);
  /// Completes `out` after the last batch, when it has the sample weights of all rows.
  void finish(RowBatch& out) const;

 private:
  struct KnownLabel;
  struct Cache;

  /// Returns true if each distinct label is counted, so that the fitter can decide on the classes.
  [[nodiscard]] bool counts_all_labels() const {
    return options_.use == TableUse::kFit && !options_.is_regression;
  }
  /// Returns the label of `row`, or nullopt if it has none.
  [[nodiscard]] std::optional<double> convert(std::size_t row, ColumnInput& input);
  [[nodiscard]] std::optional<double> convert_tags(std::size_t row, ColumnInput& input,
                                                   RowBatch& out);
  [[nodiscard]] std::optional<double> convert_text(std::string_view text, std::size_t row,
                                                   ColumnInput& input);
  [[nodiscard]] std::optional<std::vector<std::string>> split_list(std::string_view text,
                                                                   std::size_t row,
                                                                   ColumnInput& input);
  [[nodiscard]] KnownLabel look_up_field(std::string_view text, std::size_t row,
                                         ColumnInput& input);
  [[nodiscard]] KnownLabel look_up(std::string_view text, std::size_t row, ColumnInput& input);
  [[nodiscard]] Occurrences& find_counter(std::string_view text);
  [[nodiscard]] double read_numeric_label(std::string_view text, std::size_t row,
                                          ColumnInput& input) const;
  [[nodiscard]] std::optional<double> parse_number(std::string_view text, char separator) const;
  void measure_targets(std::span<const double> targets, std::span<const std::uint32_t> rows,
                       const ColumnInput& input);

  const Recipe& recipe_;
  const ClassIndex& classes_;
  const ConversionOptions& options_;
  bool has_labels_;
  TableStats& stats_;
  std::unique_ptr<Cache> cache_;
  std::vector<double> tags_;  ///< The tags of the current row.
  /// The rows to predict whose tags are unknown, as opposed to none.
  std::vector<std::size_t> unlabeled_rows_;
};

}  // namespace hogwild::sgd
