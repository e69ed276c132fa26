#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>

#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/rows/dataset/row_batch.hpp"

namespace hogwild::sgd {

/// Describes how an input identifies its features: by names or words, by position in an array, or
/// by sparse ids. The first field that is set determines which of these applies.
struct InputSchema {
  /// The input format. Set only for CSV and text, which are converted by a Recipe.
  std::optional<InputFormat> format{};
  /// The number of columns if the input is an array, and 0 otherwise.
  std::uint32_t array_columns = 0;
  std::uint32_t feature_count = 0;  ///< The highest one-based id, or 0 if it is unknown.
  /// The number of rows. It is used with `nonzeros` to detect sparse rows that are really a dense
  /// table.
  std::uint64_t rows = 0;
  std::uint64_t nonzeros = 0;

  /// Adds the rows of `batch`, which are already numeric.
  void add(const RowBatch& batch) {
    array_columns = batch.array_columns;
    feature_count = std::max(feature_count, batch.feature_count);
    rows += batch.row_count();
    nonzeros += batch.rows.nonzero_count();
  }
  /// Returns the schema of `batches`.
  [[nodiscard]] static InputSchema from_rows(std::span<const RowBatch> batches) {
    InputSchema schema;
    for (const RowBatch& batch : batches) schema.add(batch);
    return schema;
  }
};

/// Checks that a model trained on the schema `trained` can read the schema `given`. If not, returns
/// an error message that describes both schemas. Column names are checked later, when RowConverter
/// looks them up.
///
///   trained on     accepts
///   CSV or text    the same format, and sparse rows if `is_converted` by its recipe
///   an array       an array of the same width, and sparse rows with no id beyond that width
///   sparse rows    sparse rows, and an array with a column for each id
[[nodiscard]] std::expected<void, std::string> validate_input(const InputSchema& trained,
                                                              const InputSchema& given,
                                                              bool is_converted = false);

/// Returns a note about any unverifiable assumption that validate_input() makes when it accepts
/// `given`.
[[nodiscard]] std::optional<std::string> describe_input_assumption(const InputSchema& trained,
                                                                   const InputSchema& given);

}  // namespace hogwild::sgd
